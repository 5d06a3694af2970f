/* SPDX-License-Identifier: Apache-2.0
 * Helps a slot that cannot start beside the primary of a replicated volume. Other copies leave the machine for it
 * (displacement.h), or the replicas change their roles back (failback.h). The pool evicts batches by itself.
 *
 * It also tells the placement of other copies how much room a failover would need on each secondary's machine. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/planner/displacement.h"
#include "scheduler/planner/failback.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/standby_images.h"
#include "scheduler/state/volumes/replicas.h"

#define REVIEW_MS   1000  /* between two plans for one slot */
#define DISPLACE_MS 15000 /* A failback leaves this long to the copies that are making room. */
#define SLOT_DIGITS 21

/* ---- displacement ---- */

struct waiting {
    struct planner *planner;
    const struct agent *home;
};

static bool room_of(void *ctx, const struct agent *agent, struct resources *ret) {
    const struct waiting *w = ctx;
    const struct planner_view *view = &w->planner->view;
    room_with_evictions(view->state, agent, ret);
    if (agent != w->home) pinned_slots_subtract(view->state, agent, ret);
    return view->places(view->ctx, agent->number) > 0;
}

static bool has_image(void *ctx, const struct version *version, const struct agent *agent) {
    const struct planner_view *view = &((const struct waiting *)ctx)->planner->view;
    return view->prepulls && agent_stands_by(view->state, view->prepulls, agent, version);
}

/* Proposes the moves of one service in one command. */
static void moves_propose(struct planner *p, const struct displacement *plan, const struct service *service,
                          uint64_t waiting) {
    struct service_note *note = slab_get(&p->services, service->number);
    Conclave__Log__Step all[DISPLACED_MAX], *steps[DISPLACED_MAX];
    char detail[SLOT_DIGITS];
    size_t count = 0;
    if (!note || note->commands) return;
    (void)snprintf(detail, sizeof detail, "%" PRIu64, waiting);
    for (const struct displaced_copy *c = plan->copies; c < plan->copies + plan->count; c++) {
        if (c->slot->service != service->number || c->slot->room_for) continue;
        Conclave__Log__Step *step = steps[count] = &all[count];
        conclave__log__step__init(step);
        step->what = (char *)step_name(STEP_move);
        step->has_slot = true;
        step->slot = c->slot->number;
        step->detail = detail;
        count++;
    }
    (void)planner_propose(
        p, note,
        COMMAND(service_step, .name = service->name, .revision = service->revision, .n_steps = count, .steps = steps),
        (struct planner_ticket){0});
}

void displacement_propose(struct planner *p, const struct displacement *plan, const struct slot *waiting) {
    for (const struct displaced_copy *c = plan->copies; c < plan->copies + plan->count; c++) {
        if (c->target) slot_note_make(p, c->slot->service, c->slot->number)->displaced_to = c->target->number;
        if (!c->slot->room_for) moves_propose(p, plan, state_service(p->view.state, c->slot->service), waiting->number);
    }
}

/* Returns whether the slot will have room on the agent. */
static bool room_make(struct planner *p, const struct slot *slot, const struct agent *home) {
    const struct state *state = p->view.state;
    struct waiting waiting = {p, home};
    const struct displacement_scene scene = {.state = state,
                                             .version = state_version(state, slot->version),
                                             .agent = home,
                                             .slot = slot->number,
                                             .tries_dependents = true,
                                             .room_of = room_of,
                                             .has_image = has_image,
                                             .ctx = &waiting};
    struct displacement plan;
    bool fits = displacement_plan(&scene, &plan);
    p->work -= WORK_MACHINE * (plan.judgements + 1);
    if (fits) displacement_propose(p, &plan, slot);
    return fits;
}

/* ---- failback ---- */

static void failback_propose(struct planner *p, struct service_note *note, const struct slot *slot,
                             const struct home *home) {
    const struct state *state = p->view.state;
    const struct failback failback = failback_judge(state, slot, home);
    char why[VOLUME_FAILURE_MAX + 1];
    if (failback.verdict > FAILBACK_NOT_CURRENT) p->work -= (int64_t)state_service_count(state);
    if (failback.verdict != FAILBACK_POSSIBLE || p->now.cluster_ms < failback.due_ms || note->commands) return;
    if (!p->view.places(p->view.ctx, failback.target->number)) return;
    (void)snprintf(why, sizeof why, "failback for %.63s, which %s", state_service(state, slot->service)->name,
                   home->kind == HOME_APART ? "also needs a volume on the secondary's machine"
                                            : "cannot start on the primary's machine");
    (void)planner_propose(p, note,
                          COMMAND(replica_step, .volume = failback.volume->number, .epoch = failback.volume->epoch,
                                  .what = REPLICA_STEP(SWAP), .why = why, .has_agent = true,
                                  .agent = failback.target->number),
                          (struct planner_ticket){0});
}

/* ---- a slot that waits ---- */

static bool is_replicated(const struct volume *volume) {
    return volume && volume_on_device(volume);
}

bool stranded_help(struct planner *p, struct service_note *note, const struct slot *slot, const struct home *home) {
    const struct state *state = p->view.state;
    if (!is_replicated(home->volume) && !is_replicated(home->other)) return false;
    if (state_config(state)->level < DISPLACEMENT_LEVEL || !slot_lacks_copy(state, slot)) return false;
    struct stranded *own = &slot_note_make(p, slot->service, slot->number)->stranded;
    if (!own->since_ms) *own = (struct stranded){p->now.mono_ms, p->now.mono_ms + PLANNER_PATIENCE_MS, 0};
    if (p->now.mono_ms < own->review_ms) return true;
    own->review_ms = p->now.mono_ms + REVIEW_MS;
    const enum misfit misfit = home->kind == HOME_AT ? placement_at_home(state, slot, home, true).misfit : MISFIT_NONE;
    bool displaces = misfit == MISFIT_FULL && !state_service(state, slot->service)->job;
    bool gets_room = displaces && room_make(p, slot, home->agent);
    if (misfit != MISFIT_NONE) own->room_on = gets_room ? home->agent->number : 0;
    reservation_follow(p, slot->number);
    if (gets_room && p->now.mono_ms < own->since_ms + DISPLACE_MS) return true;
    if (home->kind == HOME_APART || failback_applies(misfit)) failback_propose(p, note, slot, home);
    return true;
}

/* ---- room for a failover ---- */

void standby_needs_clear(struct planner *p) {
    struct resources *need;
    for (uint64_t agent = 0; (need = slab_next(&p->standby_needs, agent, &agent)); agent++)
        resources_done(need);
    slab_done(&p->standby_needs);
    p->standby_needs_known = false;
}

/* A slot with several replicated volumes counts at the first of them. */
static bool counts_at(const struct policy *policy, const struct volume *volume) {
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].replicated_bytes) return !strcmp(policy->mounts[i].name, volume->name);
    return policy_mount(policy, volume->name) != NULL;
}

static void standby_needs_derive(struct planner *p) {
    const struct state *state = p->view.state;
    standby_needs_clear(p);
    p->standby_needs_known = true;
    for (const struct volume *v = NULL; (v = state_replicated_after(state, v)); p->work--) {
        const struct agent *secondary = volume_secondary(state, v);
        for (const struct claim *claim = NULL; secondary && (claim = volume_claim_after(v, claim));) {
            const struct slot *slot = state_slot(state, claim->slot);
            const struct service *service = slot ? state_service(state, slot->service) : NULL;
            if (!service || service->job || !slot_wanted(service, slot)) continue;
            const struct policy *policy = &state_version(state, slot->version)->policy;
            if (!counts_at(policy, v)) continue;
            struct resources *need = slab_get(&p->standby_needs, secondary->number);
            resources_sum_add(need ? need : slab_put(&p->standby_needs, secondary->number), &policy->need.amounts);
        }
    }
}

bool takes_standby_room(struct planner *p, const struct version *version, const struct agent *agent, uint32_t planned) {
    if (!p->standby_needs_known) standby_needs_derive(p);
    const struct resources *need = slab_get(&p->standby_needs, agent->number);
    struct resources room = {0};
    if (!need) return false;
    room_with_evictions(p->view.state, agent, &room);
    for (uint32_t i = 0; i <= planned; i++)
        resources_remain(&room, &version->policy.need.amounts);
    bool takes = resources_need_short(&(struct resources_need){.amounts = *need}, &room) != NULL;
    resources_done(&room);
    return takes;
}
