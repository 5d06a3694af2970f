/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/misfits.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/planner/constraint_advice.h"
#include "scheduler/planner/groups.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/locks.h"
#include "wire/resources_reserved.h"
#include "wire/resources_use.h"

static const struct {
    const char *name, *one, *many; /* `what` follows the last two */
} words[] = {
    [MISFIT_NONE] = {"fits", "has capacity for a copy", "have capacity for a copy"},
    [MISFIT_UNREACHABLE] = {"unreachable", "is unreachable", "are unreachable"},
    [MISFIT_CONSTRAINT] = {"constraint", "does not meet ", "do not meet "},
    [MISFIT_TOO_SMALL] = {"too-small", "does not have enough ", "do not have enough "},
    [MISFIT_DRAINED] = {"drained", "is drained", "are drained"},
    [MISFIT_VACATING] = {"maintenance", "is being drained for maintenance", "are being drained for maintenance"},
    [MISFIT_WINDOW] = {"maintenance", "has maintenance scheduled within the task's time limit",
                       "have maintenance scheduled within the task's time limit"},
    [MISFIT_DRAINING] = {"drained", "is draining", "are draining"},
    [MISFIT_PER_MACHINE] = {"per-machine", "has reached the limit of copies per machine",
                            "have reached the limit of copies per machine"},
    [MISFIT_FULL] = {"full", "does not have enough free ", "do not have enough free "},
    [MISFIT_NOT_READY] = {"not-ready", "cannot start tasks now (see conclave status)",
                          "cannot start tasks now (see conclave status)"},
    [MISFIT_TOO_OLD] = {"too-old", "has an agent that is too old to ", "have agents that are too old to "},
    [MISFIT_EPHEMERAL] = {"ephemeral", "is ephemeral and cannot store volumes",
                          "are ephemeral and cannot store volumes"},
    [MISFIT_VOLUME] = {"volume", "has a conflicting directory for volume ", "have conflicting directories for volume "},
    [MISFIT_NO_ADDRESS] = {"no-address", "cannot get an address because network_pool is exhausted",
                           "cannot get addresses because network_pool is exhausted"},
    [MISFIT_UNENCRYPTED] = {"unencrypted", "cannot encrypt ", "cannot encrypt "},
    [MISFIT_NO_HOST] = {"no-host", "cannot provide the shared network because it runs no available copy of ",
                        "cannot provide the shared network because they run no available copy of "},
    [MISFIT_PORT_IN_USE] = {"port-in-use", "has already allocated the host-mode port to ",
                            "have already allocated the host-mode port to "},
    [MISFIT_GROUP] = {"rule", "cannot run another copy without violating the rule ",
                      "cannot run another copy without violating the rule "},
    [MISFIT_SHUT_DOWN] = {"shut-down", "is shut down", "are shut down"},
    [MISFIT_DOWN] = {"maintenance", "is down for maintenance", "are down for maintenance"},
    [MISFIT_REMOTE] = {"remote", "is in another region, which requires a constraint on node.attributes.region",
                       "are in other regions, which requires a constraint on node.attributes.region"},
    [MISFIT_NO_DRBD] = {"no-drbd",
                        "needs drbd-utils, e2fsprogs and the drbd kernel module (see REPLICATED-VOLUMES.md) to ",
                        "need drbd-utils, e2fsprogs and the drbd kernel module (see REPLICATED-VOLUMES.md) to "},
    [MISFIT_SECONDARY] = {"volume", "hosts the secondary replica of ", "host secondary replicas of "},
    [MISFIT_NO_REPLICA] = {"volume", "cannot replicate the volume, because ", "cannot replicate the volume, because "},
    [MISFIT_DISK] = {"full", "does not have enough free disk space for the x-size of its volumes",
                     "do not have enough free disk space for the x-size of its volumes"},
    [MISFIT_KEPT] = {"kept", "is reserved for a restarting copy", "are reserved for restarting copies"},
    [MISFIT_HELD] = {"held", "is reserved for a large task that has waited longer",
                     "are reserved for large tasks that have waited longer"},
    [MISFIT_RESERVED] = {"reserved", "does not have enough unreserved ", "do not have enough unreserved "},
    [MISFIT_ELSEWHERE] = {"elsewhere", "does not have the volume ", "do not have the volume "},
};

static enum misfit drain_refine(enum misfit misfit, const struct agent *agent) {
    return misfit == MISFIT_DRAINED && agent && agent_running_tasks(agent) ? MISFIT_DRAINING : misfit;
}

const char *misfit_words(enum misfit misfit, const struct agent *agent) {
    return words[drain_refine(misfit, agent)].one;
}

/* Returns the home of a single copy or of a job's last run. Several copies may each have another one. */
static struct home home_of(const struct state *state, const struct version *version) {
    const struct service *service = state_service(state, version->service);
    const struct slot *slot = service->job ? service_slot_last(service) : service_slot_after(service, NULL);
    return slot && service_single(service) && slot->version == version->number ? sharing_home(state, slot)
                                                                               : (struct home){.kind = HOME_ANY};
}

static enum misfit kept_judge(const struct soft_agent *soft, const struct agent *agent, const char *role,
                              const struct resources_need *need) {
    struct resources free_now = {0};
    agent_free_resources(agent, &free_now);
    resources_keep_for(&free_now, role);
    resources_remain(&free_now, &soft->kept);
    bool lacks = resources_need_short(need, &free_now) != NULL;
    resources_done(&free_now);
    return lacks ? MISFIT_KEPT : MISFIT_NONE;
}

enum misfit misfit_promised(const struct view *view, const struct version *version, const struct agent *agent) {
    const struct soft_agent *soft = soft_agent(view->soft, agent->number);
    if (soft->machine_reserved_for &&
        soft->machine_reserved_for != state_service(view->state, version->service)->framework)
        return MISFIT_HELD;
    if (!soft->slots_reserved_for || soft->slots_reserved_for >> version->service % 64 & 1) return MISFIT_NONE;
    return kept_judge(soft, agent, service_role(view->state, state_service(view->state, version->service)),
                      &version->policy.need);
}

struct placement misfit_refined(struct placement why, const struct agent *agent) {
    if (agent->shutdown_wall_ms && (why.misfit == MISFIT_UNREACHABLE || why.misfit == MISFIT_NOT_READY))
        why.misfit = MISFIT_SHUT_DOWN;
    if (!why.what) why.what = "";
    bool is_recent = agent->capabilities & CAPABILITY_HOLDS_LEASES; /* The same release has brought both. */
    if (why.misfit == MISFIT_TOO_OLD && is_recent && why.what == ABILITY_REPLICATE) why.misfit = MISFIT_NO_DRBD;
    return why;
}

static struct placement obstacle_refined(struct placement why, struct obstacle obstacle) {
    if (obstacle.kind == OBSTACLE_SECONDARY) why.misfit = MISFIT_SECONDARY;
    if (obstacle.kind == OBSTACLE_DISK_LIMIT)
        return (struct placement){MISFIT_NO_REPLICA, "x-size would exceed the role's disk limit; see conclave role ls"};
    if (obstacle.kind == OBSTACLE_REPLICATED_MAX)
        return (struct placement){MISFIT_NO_REPLICA, "the cluster has reached its limit of replicated volumes"};
    return why;
}

static bool lacks_disk_space(const struct view *view, const struct version *version, const struct agent *agent) {
    const struct soft_agent *soft = soft_agent(view->soft, agent->number);
    return soft->here &&
           space_lacking(view->state, agent, soft->disk_bytes, version_space_needed(view->state, version, agent));
}

/* A restore resets the capabilities of every agent, so they say nothing about one that has not connected since. */
static struct placement absence_refined(const struct view *view, struct placement why, const struct agent *agent) {
    bool is_absent = view->soft->current && !soft_agent(view->soft, agent->number)->here;
    if (why.misfit != MISFIT_TOO_OLD || !is_absent || agent->capabilities) return why;
    return (struct placement){MISFIT_NOT_READY, NULL};
}

struct placement misfit_of(const struct view *view, const struct version *version, const struct agent *agent) {
    bool ready = !view->soft->current || soft_agent(view->soft, agent->number)->offerable;
    struct placement why = placement_judge(view->state, version, agent, ready, NULL);
    if (why.misfit == MISFIT_NONE && lacks_disk_space(view, version, agent)) why.misfit = MISFIT_DISK;
    if (why.misfit == MISFIT_NONE) why.misfit = misfit_promised(view, version, agent);
    if (why.misfit == MISFIT_VOLUME) why = obstacle_refined(why, volumes_obstacle(view->state, version, agent));
    return misfit_refined(absence_refined(view, why, agent), agent);
}

struct placement misfit_of_batch(const struct view *view, const struct batch *batch, const struct agent *agent) {
    const struct soft_agent *soft = soft_agent(view->soft, agent->number);
    struct placement why =
        placement_of_batch(view->state, batch, agent, !view->soft->current || soft->offerable, view->soft->wall_ms);
    if (why.misfit == MISFIT_NONE && soft->machine_reserved_for && soft->machine_reserved_for != batch->framework)
        why.misfit = MISFIT_HELD;
    if (why.misfit == MISFIT_NONE && soft->slots_reserved_for)
        why.misfit = kept_judge(soft, agent, batch_role(view->state, batch), &batch->policy.need);
    return misfit_refined(absence_refined(view, why, agent), agent);
}

static struct placement judge(const struct view *view, const struct misfits *m, struct groups *groups,
                              const struct agent *agent) {
    if (m->home.kind == HOME_AT && m->home.agent != agent)
        return (struct placement){MISFIT_ELSEWHERE, m->home.volume->name};
    struct placement why = misfit_of(view, m->version, agent);
    why.misfit = drain_refine(why.misfit, agent);
    bool open = m->home.kind != HOME_AT && (why.misfit == MISFIT_NONE || why.misfit == MISFIT_FULL);
    const char *rule = open ? groups_refuse(groups, m->version, agent, &(uint32_t){0}) : NULL;
    return rule ? (struct placement){MISFIT_GROUP, rule} : why;
}

static void machine_count(struct misfits *m, struct placement why, const struct agent *agent) {
    unsigned i = 0;
    m->machines++;
    resources_most_see(m->need, &agent->total, &m->most);
    m->fit += why.misfit == MISFIT_NONE;
    if (why.misfit == MISFIT_NONE) return;
    while (i < m->count && (m->kinds[i].why.misfit != why.misfit || strcmp(m->kinds[i].why.what, why.what) != 0))
        i++;
    if (i == MISFIT_KINDS) return;
    if (i == m->count) m->kinds[m->count++] = (struct misfit_kind){.why = why, .example = agent};
    m->kinds[i].machines++;
}

void misfits_count(const struct view *view, const struct version *version, bool until_fit, struct misfits *ret) {
    *ret = (struct misfits){
        .state = view->state, .version = version, .need = &version->policy.need, .home = home_of(view->state, version)};
    struct groups groups;
    groups_count(view->state, version, &groups);
    for (const struct agent *a = NULL;
         !(until_fit && ret->fit) && (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (!agent_given_up(a)) machine_count(ret, judge(view, ret, &groups, a), a);
    }
    groups_done(&groups);
}

void misfits_count_batch(const struct view *view, const struct batch *batch, struct misfits *ret) {
    *ret = (struct misfits){.state = view->state, .need = &batch->policy.need};
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (agent_given_up(a)) continue;
        const struct placement why = misfit_of_batch(view, batch, a);
        machine_count(ret, (struct placement){drain_refine(why.misfit, a), why.what}, a);
    }
}

static void typo_say(const struct state *state, const char *constraint, struct buf *ret) {
    struct constraint_advice advice;
    int64_t budget = CONSTRAINT_ADVICE_AGENTS;
    if (constraint_advise(state, constraint, &budget, &advice) && *advice.meant)
        (void)buf_printf(ret, " (did you mean %s?)", advice.meant);
}

void misfits_say(const struct misfits *m, struct buf *ret) {
    if (m->machines == 0) {
        (void)buf_append_str(ret, "the cluster has no machines; start an agent");
        return;
    }
    if (resources_most_lacks(m->need, &m->most, ret)) return;
    for (unsigned i = 0; i < m->count; i++) {
        const struct misfit_kind *k = &m->kinds[i];
        if (i) (void)buf_append_str(ret, "; ");
        if (k->machines == 1)
            (void)buf_printf(ret, "%.64s %s%.100s", k->example->hostname, words[k->why.misfit].one, k->why.what);
        else
            (void)buf_printf(ret, "%" PRIu32 " machines, such as %.64s, %s%.100s", k->machines, k->example->hostname,
                             words[k->why.misfit].many, k->why.what);
        if (k->why.misfit == MISFIT_CONSTRAINT) typo_say(m->state, k->why.what, ret);
    }
}

static void verdict_write(struct json_writer *w, const struct misfits *m, const struct agent *agent,
                          struct placement why, bool held) {
    int64_t wanted = why.misfit < MISFIT_VOLUME ? resources_amount(&m->need->amounts, why.what) : 0,
            has = resources_amount(&agent->total, why.what);
    const char *unit = resources_base_units(why.what) > 1 ? " MB" : "";
    struct buf text;
    buf_init(&text, MISFIT_TEXT_BYTES);
    (void)buf_printf(&text, "It %s%.100s", words[why.misfit].one, why.what);
    if (why.misfit == MISFIT_FULL) has -= resources_amount(&agent->used, why.what);
    if (why.misfit == MISFIT_FULL && !resources_empty(&agent->stock)) wanted = 0; /* not all of that is for this role */
    if (wanted > 0) {
        (void)buf_append_str(&text, ": it has ");
        resources_print_milli(&text, has > 0 ? has : 0);
        (void)buf_printf(&text, "%s, and a %s needs ", unit, m->version ? "copy" : "task");
        resources_print_milli(&text, wanted);
        (void)buf_append_str(&text, unit);
    }
    (void)buf_append_byte(&text, '.');
    if (held && why.misfit == MISFIT_FULL)
        (void)buf_append_str(&text, " The machine is reserved for the waiting task, so resources that become free are "
                                    "not given to other tasks.");
    member_string(w, "kind", words[why.misfit].name);
    member_text(w, "text", &text);
    buf_done(&text);
}

void misfits_write(struct json_writer *w, const struct misfits *m) {
    member_array(w, "misfits");
    for (unsigned i = 0; i < m->count; i++) {
        const struct misfit_kind *k = &m->kinds[i];
        json_begin_object(w);
        verdict_write(w, m, k->example, k->why, false);
        if (*k->why.what) member_string(w, "what", k->why.what);
        member_u64(w, "machines", k->machines);
        member_string(w, "example", k->example->hostname);
        json_end_object(w);
    }
    json_end_array(w);
}

void misfit_machine_write(struct json_writer *w, const struct view *view, const struct misfits *m,
                          const struct agent *agent, bool avoided) {
    const struct version *version = m->version;
    struct groups groups;
    groups_count(view->state, version, &groups);
    json_begin_object(w);
    member_string(w, "agent", agent->id);
    member_string(w, "host", agent->hostname);
    verdict_write(w, m, agent, judge(view, m, &groups, agent),
                  soft_agent(view->soft, agent->number)->machine_reserved_for != 0);
    if (avoided) member_bool(w, "avoided", true);
    member_u64(w, "copies", service_copies_on(state_service(view->state, version->service), agent->number));
    json_end_object(w);
    groups_done(&groups);
}
