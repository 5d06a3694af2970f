/* SPDX-License-Identifier: Apache-2.0
 * Plans a host removal: its steps, losses and downtimes, and the reasons to refuse it. */
#include <inttypes.h>
#include <string.h>

#include "scheduler/agents/agents.h"
#include "scheduler/operations/removal/certificate.h"
#include "scheduler/operations/removal/host_find.h"
#include "scheduler/operations/removal/membership.h"
#include "scheduler/operations/removal/survey.h"
#include "scheduler/planner/drain_group.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/volumes/replicas.h"

#define ROWS_MAX           50 /* of losses, and of downtimes */
#define JUDGED_VOLUMES_MAX 16 /* each takes a pass over the services */
#define JUDGED_AGENTS_MAX  256

struct planner {
    const struct master_parts *parts;
    const struct state *state;
    struct found_host host;
    struct host_survey survey;
    RemovalPlan *plan;
    struct arena *arena;
};

static void step_add(const struct planner *p, Conclave__HostRemoval__Phase phase, const char *name,
                     const char *detail) {
    Conclave__HostRemoval__Step *step = builder_message(p->arena, &conclave__host_removal__step__descriptor);
    step->phase = phase;
    step->name = (char *)name;
    step->detail = (char *)detail;
    FIELD_APPEND(p->arena, p->plan, steps, step);
}

static void note_add(const struct planner *p, const char *text) {
    FIELD_APPEND(p->arena, p->plan, notes, (char *)text);
}

/* ---- the agent ---- */

static void downtime_add(const struct planner *p, const char *service, const char *prediction) {
    for (size_t i = 0; i < p->plan->n_downtimes; i++)
        if (!strcmp(p->plan->downtimes[i]->service, service)) return;
    if (p->plan->n_downtimes == ROWS_MAX) return;
    Conclave__HostRemoval__Downtime *row = builder_message(p->arena, &conclave__host_removal__downtime__descriptor);
    row->service = (char *)service;
    row->prediction = (char *)prediction;
    FIELD_APPEND(p->arena, p->plan, downtimes, row);
}

static const char *downtime_text(const struct planner *p, const struct volume *v) {
    if (volume_replicated(v)) return builder_text(p->arena, "while volume %.64s switches to its secondary", v->name);
    if (p->survey.is_live && !volume_stays(v)) return builder_text(p->arena, "while volume %.64s is copied", v->name);
    return builder_text(p->arena, "until volume %.100s is restored or abandoned", v->name);
}

static void downtimes_plan(const struct planner *p) {
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(p->state, p->host.agent), v));)
        for (const struct claim *claim = NULL; (claim = volume_claim_after(v, claim));)
            if (claim->slot) downtime_add(p, claim->service, downtime_text(p, v));
}

static bool takes_work(const struct planner *p, const struct agent *agent) {
    return agent != p->host.agent && agent->status == AGENT_ACTIVE && !agent_drains(agent);
}

static bool has_destination(const struct planner *p, const struct volume *volume) {
    struct drain_group group;
    unsigned judged = 0;
    drain_group_find(p->state, volume, &group);
    for (const struct agent *a = NULL; (a = state_agent_next(p->state, a ? a->number : 0));) {
        if (!takes_work(p, a)) continue;
        const struct drain_candidate candidate = {a, true, agents_free_bytes(p->parts->agents, a)};
        if (++judged > JUDGED_AGENTS_MAX || drain_group_judge(p->state, &group, volume, candidate).is_allowed)
            return true;
    }
    return false;
}

static const char *drain_refusal(const struct planner *p) {
    const struct agent *other = state_agent_next(p->state, 0);
    unsigned judged = 0;
    while (other && !takes_work(p, other))
        other = state_agent_next(p->state, other->number);
    if (!other && p->survey.pending > p->survey.finishing + p->survey.movable_pending)
        return "no other machine can take its copies and volumes; add a machine, or remove them first";
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(p->state, p->host.agent), v));) {
        if (!volume_movable(v) || volume_replicated(v) || ++judged > JUDGED_VOLUMES_MAX || has_destination(p, v))
            continue;
        return builder_text(
            p->arena, "no other machine can take volume %.64s; to see why, run conclave volume move %.64s MACHINE",
            v->name, v->name);
    }
    return NULL;
}

static void drain_plan(const struct planner *p) {
    const char *name = builder_text(p->arena, "drain %.64s", p->plan->host);
    if (!p->survey.is_live) {
        note_add(p, builder_text(p->arena,
                                 "%.64s is not responding, so nothing can move. Make sure that it is powered off. If "
                                 "it returns before its removal, it is drained.",
                                 p->plan->host));
        return;
    }
    step_add(p, REMOVAL_PHASE(DRAIN), name, "move its copies, volumes, replicas, restore points and images");
    if (p->survey.finishing)
        note_add(p, builder_text(p->arena, "The drain waits for the running tasks of jobs and batches (%zu).",
                                 p->survey.finishing));
}

static void retirement_plan(const struct planner *p) {
    const struct agent *agent = p->host.agent;
    const bool revokes = certificate_is_revocable(p->state, agent);
    step_add(p, REMOVAL_PHASE(AGENT), builder_text(p->arena, "remove agent %.100s", agent->id),
             revokes ? "mark it as gone, and revoke its certificate" : "mark it as gone");
    if (!revokes && *agent->certificate)
        note_add(p, "The agent shares its certificate name, so that is not revoked. To lock the host out, run conclave "
                    "cert rotate.");
    if (p->plan->restore)
        step_add(p, REMOVAL_PHASE(RESTORE), "restore volumes", "replace those that could not move with their backups");
}

/* ---- the master ---- */

static const char *master_plan(const struct planner *p) {
    const uint64_t id = p->host.master;
    const struct departure d = departure_predict(p->parts->lead, id);
    const char *detail = d.is_voter ? "no standby is needed or available for its vote" : "it has no vote";
    if (d.successor) detail = builder_text(p->arena, "standby master %" PRIu64 " takes its vote", d.successor);
    if (id == p->parts->lead->leader_id) detail = builder_text(p->arena, "%s, and the leadership moves", detail);
    step_add(p, REMOVAL_PHASE(MASTER), builder_text(p->arena, "remove master %" PRIu64, id), detail);
    note_add(p, builder_text(p->arena,
                             "Master %" PRIu64 " held the CA key and the key of the secrets. Unless its disk is "
                             "erased, replace them with conclave cert rotate and conclave key rotate.",
                             id));
    if (d.is_last_voter) return "it has the last voting master; join another master first";
    if (d.tolerance_after < 0)
        return "too few healthy voters would remain for a quorum; see conclave status, and repair or remove the "
               "failed masters first";
    return NULL;
}

static void losses_plan(const struct planner *p) {
    const struct losses *losses = &p->survey.losses;
    for (size_t i = 0; i < losses->count && i < ROWS_MAX; i++)
        note_add(p, builder_text(p->arena, "Loss: %s.", loss_text(&losses->items[i], p->arena)));
    if (losses->count > ROWS_MAX) note_add(p, builder_text(p->arena, "Loss: %zu more.", losses->count - ROWS_MAX));
    losses_confirm(losses, &p->plan->losses, &p->plan->n_losses, p->arena);
}

int removal_plan(const struct master_parts *parts, const char *name, bool restore, struct arena *arena,
                 struct removal_request *ret, struct err *err) {
    struct planner p = {.parts = parts, .state = parts->lead->state, .arena = arena};
    int rc = host_find(parts->lead, name, &p.host, err);
    if (rc) return rc;
    const struct agent *agent = p.host.agent;
    p.plan = builder_message(arena, &conclave__host_removal__plan__descriptor);
    p.plan->host =
        agent ? builder_text(arena, "%.255s", agent->hostname) : builder_text(arena, "master %" PRIu64, p.host.master);
    if (agent) FIELD_SET(p.plan, agent, agent->number);
    if (p.host.master) FIELD_SET(p.plan, master, p.host.master);
    FIELD_SET(p.plan, restore, restore);
    p.survey = removal_survey(parts, p.plan, NULL, arena);

    *ret = (struct removal_request){.plan = p.plan};
    losses_plan(&p);
    if (p.survey.losses.count) ret->question = losses_question(p.plan->host, &p.survey.losses, arena);
    if (agent) drain_plan(&p);
    if (p.host.master) ret->refusal = master_plan(&p);
    if (agent) retirement_plan(&p);
    if (agent) downtimes_plan(&p);
    if (p.survey.is_live && !ret->refusal) ret->refusal = drain_refusal(&p);
    if (p.host.shares_address)
        note_add(&p, "Other agents or masters have the same address. They are not removed; name each by its ID.");
    return 0;
}
