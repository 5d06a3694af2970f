/* SPDX-License-Identifier: Apache-2.0
 * A want is a demand in the pool, with the slots that it stands for. Slots that may go anywhere share one with the
 * others of their version and kind. A slot that has a home or a reservation has one of its own.
 *
 * A copy stands best in the zone, and then on the machine, where its service has the fewest copies. Those that are
 * being replaced do not count. A tie goes to a machine where it did not last fail, and where it leaves room for a
 * failover. Machines whose maintenance is near come behind all those, as do machines that lack the image of a lost copy
 * with x-failover. From the second failure in a row on, the machines of the last failures come last. Behind them
 * come only machines on which the copy would write the volume of another file. The pool decides what that leaves open.
 */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/planner/copy_launch.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/global.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/standby_images.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/authority.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_replicas.h"
#include "wire/resources_use.h"

#define RANK_ZONE_SHIFT 20
#define RANK_ZONE_MAX   ((UINT64_C(1) << 19) - 1)
#define RANK_VACATING   (UINT64_C(1) << 39)
#define RANK_NO_IMAGE   RANK_VACATING
#define RANK_AVOIDED    (UINT64_C(1) << 40)
#define RANK_FOREIGN    (UINT64_C(1) << 41)

#define AVOIDANCES_MIN 16
#define AVOIDANCE_WORK 20000

enum want_kind {
    WANT_PLAIN,
    WANT_SUCCESSOR, /* of a copy that is being replaced */
    WANT_STAND_IN   /* for a copy on an unreachable machine */
};

struct want {
    struct planner *planner;
    struct service_note *note;
    struct demand *demand;
    const struct version *version; /* wants end with the revision, before a version can be dropped */
    enum want_kind kind;
    uint64_t flees_ms; /* placement_flees */
    uint32_t claim;
    uint32_t pulled_on; /* pull_agent */
    uint32_t leaves;    /* the agent on which its displaced copy makes room; 0: it is not displaced */
    bool pinned;
    bool fails_over; /* as in struct demand_terms */
    bool grows;      /* beyond the slot's last copy */
    bool barred;     /* a machine has refused it for a time */
    struct bits slots;
    uint64_t cursor; /* the next slot is the one behind it */
    uint64_t own;    /* the slot, if it is not shared */
    struct queue in_service;
    /* of the last search */
    struct volume_affinity affinity;
    struct rivals rivals;
    uint64_t searched_ms;
    uint64_t avoidances_left;
};

static const struct slot *next_slot(const struct want *w) {
    uint64_t number = bits_next(&w->slots, w->cursor);
    return state_slot(w->planner->view.state, number ? number : bits_next(&w->slots, 0));
}

/* ---- where ---- */

static bool want_meets(void *ctx, const struct agent *agent) {
    return !placement_unmet(((const struct want *)ctx)->version, agent);
}

/* Whether a copy would share a directory there with the service of another file. */
static bool has_foreign_volume(const struct want *w, const struct service *service, const struct agent *agent) {
    const struct state *state = w->planner->view.state;
    const struct policy *policy = &w->version->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume *volume =
            state_volume_at(state, service_role(state, service), policy->mounts[i].name, agent->uuid);
        if (volume && policy->mounts[i].writes && volume_foreign_writer(state, volume, service->source)) return true;
    }
    return false;
}

/* A copy that fails repeatedly tries other machines, even at the cost of an even spread. One may lack its program. */
static uint64_t failures_rank(const struct want *w, const struct slot *slot, const struct agent *agent) {
    for (unsigned i = 0; i < slot->failures && i < SLOT_ENDS; i++) {
        const struct task *end = slot_end(w->planner->view.state, slot, i);
        if (end && end->agent == agent->number) return slot->failures > 1 ? RANK_AVOIDED | (i == 0) : RANK_MINOR;
    }
    return w->version->parsed->schedule && suspects_avoid(w->planner, slot, agent->number) ? RANK_AVOIDED : 0;
}

static bool home_refuses(const struct state *state, const struct slot *slot, const struct agent *agent) {
    enum misfit misfit = placement_of_slot(state, slot, agent, true, NULL).misfit;
    return (misfit != MISFIT_NONE && misfit != MISFIT_FULL) || slot_earlier_writer(state, slot, agent);
}

/* The machine may take the want later, without any change that the pool would notice. */
static uint64_t bar(struct want *w) {
    if (!w->barred) (void)bits_add(&w->planner->due, w->note->number);
    w->barred = w->note->barred = true;
    return RANK_NEVER;
}

/* A new volume would pin its copy to the machine, so the copy rather waits for one with space. */
static bool lacks_disk_space(const struct want *w, const struct agent *agent) {
    const struct planner *p = w->planner;
    uint64_t bytes = w->pinned ? 0 : version_space_needed(p->view.state, w->version, agent);
    for (const struct creation *c = p->creations; bytes && c < p->creations + CREATIONS_MAX; c++) {
        const struct service_note *launcher = slab_get(&p->services, c->launch.service);
        if (c->launch.agent == agent->number && launcher && bits_has(&launcher->launching, c->launch.slot))
            bytes += c->bytes;
    }
    return bytes && space_lacking(p->view.state, agent, free_space_of(p->view.space, agent), bytes);
}

static uint64_t preference_rank(const struct want *w, const struct slot *slot, const struct agent *agent,
                                uint32_t promised, uint32_t grouped) {
    struct planner *p = w->planner;
    const struct service *service = state_service(p->view.state, w->note->number);
    uint64_t staying =
        service_copies_on(service, agent->number) - service_old_copies_on(service, agent->number) + promised;
    bool blind = version_lacks_digest(w->version) && !agent_pins_images(agent); /* it could not tell what it runs */
    /* x-failover also replicates volumes that no file names. They must not keep a copy from starting without DRBD. */
    bool unprotected = !agent_replicates(agent) && policy_replicated_mount(&w->version->policy);
    uint64_t crowding = zone_crowding(p, w->note, slot->number, agent) + grouped;
    if (crowding > RANK_ZONE_MAX) crowding = RANK_ZONE_MAX;
    return staying << 1 | crowding << RANK_ZONE_SHIFT | (agent->vacating ? RANK_VACATING : 0) |
           (blind || unprotected ? RANK_AVOIDED : 0) | failures_rank(w, slot, agent) |
           (!w->pinned && takes_standby_room(p, w->version, agent, promised) ? RANK_MINOR : 0) |
           (has_foreign_volume(w, service, agent) ? RANK_FOREIGN : 0);
}

static uint64_t image_rank(const struct want *w, const struct slot *slot, const struct agent *agent) {
    const struct planner_view *view = &w->planner->view;
    const struct pull_targets *pulls = &w->note->pulls;
    if (pulls->unfit_version == w->version->number && bits_has(&pulls->unfit_agents, agent->number))
        return RANK_AVOIDED;
    bool replaces_lost = w->kind != WANT_SUCCESSOR && (slot->task || slot->end0);
    if (replaces_lost && view->prepulls && version_has_standbys(w->version))
        return agent_stands_by(view->state, view->prepulls, agent, w->version) ? 0 : RANK_NO_IMAGE;
    return w->pulled_on && w->pulled_on != agent->number ? RANK_MINOR : 0;
}

/* A copy that fails over, or for which resources have been set aside, gives way to nobody. */
static uint32_t want_prepare(void *ctx) {
    struct want *w = ctx;
    const struct slot *slot = next_slot(w);
    w->rivals = (struct rivals){0};
    w->searched_ms = w->planner->now.mono_ms;
    if (!slot || w->pinned) return 0;
    if (!w->own && !w->fails_over && !demand_nominated(w->demand))
        rivals_find(w->planner, w->note, w->version, &w->rivals);
    w->avoidances_left = AVOIDANCES_MIN + AVOIDANCE_WORK / state_service_count(w->planner->view.state);
    w->affinity = volume_affinity_find(w->planner, slot);
    return w->affinity.agent;
}

/* Each avoided machine makes the search longer, and to rank one may take a pass over all services. */
static uint64_t stack_rank(struct want *w, const struct agent *agent) {
    if (w->avoidances_left == 0) return 0;
    bool avoided = volume_affinity_avoids(w->planner, &w->affinity, agent) ||
                   rivals_need_agent(w->planner, &w->rivals, w->version, agent);
    w->avoidances_left -= avoided;
    return avoided ? RANK_MINOR : 0;
}

static uint64_t want_rank(void *ctx, const struct agent *agent) {
    struct want *w = ctx;
    const struct planner *p = w->planner;
    const struct state *state = p->view.state;
    const struct service *service = state_service(state, w->note->number);
    const struct slot *slot = next_slot(w); /* NULL for a probe */
    uint32_t promised = pool_planned_tasks(p->view.pool, service->number, agent->number, w->own);
    const bool overlaps = slot && slot_overlap_agent(state, slot) == agent;
    enum misfit misfit = placement_beside(state, w->version, agent, (int)promised - overlaps).misfit;
    if (misfit == MISFIT_NO_HOST || misfit == MISFIT_NO_ADDRESS || misfit == MISFIT_PORT_IN_USE ||
        misfit == MISFIT_UNENCRYPTED)
        return bar(w);
    if (misfit != MISFIT_NONE) return RANK_NEVER;
    /* The masters' hosts change without a registration, so the pool's cache of constraints cannot hold this one. */
    if (spec_proxy_hosts(w->version->parsed) && placement_unmet(w->version, agent)) return bar(w);
    if (!placement_shelters(agent, w->flees_ms) || agent->number == w->leaves) return RANK_NEVER;
    if (!slot) return 0;
    if (policy_has_home(&w->version->policy) &&
        (w->pinned ? home_refuses(state, slot, agent) : !slot_may_start_at(state, slot, agent)))
        return RANK_NEVER;
    if (lacks_disk_space(w, agent)) return bar(w);
    const struct task *unreachable = state_task(state, slot->task);
    if (unreachable && placement_awaits_return(state, unreachable, agent, p->now.cluster_ms)) return bar(w);
    uint32_t grouped = 0;
    if (!w->pinned && !group_admits(w->note, w->version, agent, &grouped)) return RANK_NEVER;
    /* Any other machine may be the one that was planned for another displaced copy. */
    if (w->leaves && w->pulled_on) return w->pulled_on == agent->number ? 0 : RANK_AVOIDED;
    return preference_rank(w, slot, agent, promised, grouped) | image_rank(w, slot, agent) | stack_rank(w, agent);
}

/* The old copy may be what makes a placement rule refuse the agent, so a refusal only ranks it last. */
uint64_t want_forecast(struct planner *p, struct service_note *note, const struct slot *slot, const struct agent *agent,
                       uint32_t planned) {
    const struct want w = {.planner = p, .note = note, .version = state_version(p->view.state, slot->version)};
    uint32_t grouped = 0;
    bool admitted = group_admits(note, w.version, agent, &grouped);
    return preference_rank(&w, slot, agent, planned, grouped) | (admitted ? 0 : RANK_FOREIGN);
}

/* ---- the launch ---- */

bool want_awaits_digest(const struct planner *p, const struct service_note *note, const struct slot *slot) {
    const struct version *version = state_version(p->view.state, slot->version);
    return version_lacks_digest(version) &&
           (bits_has(&note->launching, note->scouting) || version_awaits_scout(p->view.state, version));
}

/* The slot was last looked at some commands ago. */
static bool is_still_due(const struct want *w, const struct slot *slot, const struct agent *agent, bool *ret_claims) {
    const struct planner *p = w->planner;
    if (p->now.mono_ms < w->note->retry_ms || slot_step(p->view.state, slot, p->now.cluster_ms) != STEP_launch)
        return false;
    if (want_awaits_digest(p, w->note, slot)) return false;
    if (!w->pinned && !group_admits(w->note, w->version, agent, &(uint32_t){0})) return false;
    if (!policy_has_home(&w->version->policy)) return true;
    const struct home home = placement_home(p->view.state, slot);
    *ret_claims = home.kind == HOME_AT && !home.claimed;
    if (!home.claimed && (p->now.volumes_unknown || w->note->claiming)) return false;
    if (home.kind == HOME_ANY && p->now.volumes_lost) return false;
    return w->pinned ? home.kind == HOME_AT && home.agent == agent : home.kind == HOME_ANY;
}

/* The resources stay reserved until the command is applied, as those of any ACCEPT (invariant no_overcommit). */
static void launch_propose(struct want *w, const struct slot *slot, const struct agent *agent,
                           const struct resources *taken, bool claims) {
    struct planner *p = w->planner;
    const struct state *state = p->view.state;
    struct accept_walk walk = {0};
    struct arena arena;
    arena_init(&arena, COPY_LAUNCH_ARENA_BYTES);
    Conclave__Log__Accept *accept = copy_launch(state, slot, agent, taken, &arena);
    uint64_t bytes = growth_of_launch(accept_next(accept, &walk));
    bool fits = agent_fits(agent, taken) && !growth_refusal(state, state_framework(state, accept->framework), bytes);
    const struct planner_ticket ticket = {.slot = slot->number,
                                          .offer = pool_next_offer(p->view.pool),
                                          .claims = claims,
                                          .extra = (uint32_t)(bytes / PLANNER_COMMAND_BYTES)};
    if (version_lacks_digest(w->version)) w->note->scouting = agent_pins_images(agent) ? slot->number : 0;
    if (planner_propose(p, w->note, fits ? COMMAND_OF(accept, accept) : NULL, ticket)) {
        CHECK(pool_allocate(w->demand, slot->service, agent->number, taken)->number == ticket.offer);
        zone_slot_set(p, w->note, slot->number, agent);
        group_slot_set(p, w->note, slot, agent);
        if (!w->pinned) volume_affinity_note_launch(p, slot, agent);
        const struct creation creation = {{slot->service, slot->number, agent->number},
                                          version_space_needed(state, w->version, agent)};
        if (creation.bytes) p->creations[p->creation_count++ % CREATIONS_MAX] = creation;
    }
    arena_done(&arena);
}

/* Each attempt gets other ports. So a client with an old address does not reach another service. And a port that a
 * foreign process holds does not fail every attempt. */
static bool want_grant(void *ctx, const struct agent *agent, const struct resources *free_now) {
    struct want *w = ctx;
    struct planner *p = w->planner;
    struct service_note *note = w->note;
    const struct slot *slot = next_slot(w);
    const uint64_t seed[] = {slot->number, slot->attempt};
    struct resources taken = {0};
    bool claims = false;
    if (p->under_way >= PLANNER_UNDER_WAY_MAX) return false;
    bool due = is_still_due(w, slot, agent, &claims);
    if (due && w->searched_ms == p->now.mono_ms && rivals_go_first(p, note, &w->rivals, w->version, agent))
        service_retry_later(p, note);
    else if (due && resources_need_take_from(&w->version->policy.need, free_now, hash64_of(seed, sizeof seed), &taken))
        launch_propose(w, slot, agent, &taken, claims);
    else if (due)
        (void)planner_propose(p, note, NULL, (struct planner_ticket){0});
    resources_done(&taken);
    want_leave(p, note, slot->number);
    if (!bits_has(&note->launching, slot->number)) slot_mark(p, note, slot->number);
    return true;
}

/* ---- coming and going ---- */

static struct want *want_new(struct planner *p, struct service_note *note, const struct want *like) {
    static const struct demand_callbacks callbacks = {want_meets, want_rank, want_grant};
    struct want *w = malloc(sizeof *w);
    CHECK(w);
    *w = *like;
    w->planner = p;
    w->note = note;
    const struct demand_terms terms = {.framework = state_service(p->view.state, note->number)->framework,
                                       .need = &w->version->policy.need,
                                       .constraints = placement_constraints_hash(w->version->parsed),
                                       .weight = judgement_weight(w->version->parsed),
                                       .packed = placement_states_size(&w->version->policy),
                                       .preferred = w->claim,
                                       .hint = w->pulled_on,
                                       .slot = w->own,
                                       .pinned = w->pinned,
                                       .fails_over = w->fails_over,
                                       .grows = w->grows,
                                       .service = note->number,
                                       .prepare = want_prepare};
    w->demand = demand_new(p->view.pool, &terms, &callbacks, w);
    queue_push(w->own ? &note->singles : &note->groups, &w->in_service);
    p->work -= WORK_MACHINE;
    return w;
}

static void want_free(struct want *w) {
    struct slot_note *own = w->own ? slab_get(&w->planner->slots, w->own) : NULL;
    if (own) own->want = NULL;
    if (own && !ranked_is_in(&own->reminder.due)) slab_drop(&w->planner->slots, w->own);
    demand_free(w->demand);
    queue_remove(&w->in_service);
    bits_clear(&w->slots);
    free(w);
}

static struct want *group_make(struct planner *p, struct service_note *note, const struct want *like) {
    for (struct queue *q = note->groups.next; q != &note->groups; q = q->next) {
        struct want *w = QUEUE_ENTRY(q, struct want, in_service);
        if (w->version == like->version && w->kind == like->kind && w->flees_ms == like->flees_ms) return w;
    }
    return want_new(p, note, like);
}

static struct want *want_of(const struct planner *p, const struct service_note *note, uint64_t slot) {
    const struct slot_note *own = slab_get(&p->slots, slot);
    if (own && own->want) return own->want;
    for (const struct queue *q = note->groups.next; q != &note->groups; q = q->next) {
        struct want *w = QUEUE_ENTRY(q, struct want, in_service);
        if (w->slots.count > 0 && bits_has(&w->slots, slot)) return w;
    }
    return NULL;
}

bool want_has(const struct planner *p, const struct service_note *note, uint64_t slot) {
    return want_of(p, note, slot) != NULL;
}

bool want_is_parked(const struct planner *p, const struct service_note *note, uint64_t slot) {
    const struct want *w = want_of(p, note, slot);
    return w && demand_unschedulable(w->demand);
}

bool want_admits(struct planner *p, struct service_note *note, uint64_t slot, const struct agent *agent) {
    struct want *w = want_of(p, note, slot);
    return w && want_rank(w, agent) != RANK_NEVER;
}

void want_leave(struct planner *p, struct service_note *note, uint64_t slot) {
    struct want *w = want_of(p, note, slot);
    struct slot_note *own = slab_get(&p->slots, slot);
    if (own) own->waiting_ms = 0;
    if (!w) return;
    (void)bits_drop(&w->slots, slot);
    demand_count(w->demand, (uint32_t)w->slots.count);
    if (w->own) want_free(w);
}

static bool slot_grows(const struct state *state, const struct slot *slot, const struct version *version) {
    const struct task *before = slot_end(state, slot, 0);
    if (!before) return true;
    struct resources had = task_resources(before);
    const struct resources_size size = resources_size(&had), needs = resources_size(&version->policy.need.amounts);
    resources_done(&had);
    return !resources_size_within(&needs, &size);
}

/* Only a copy that is down gets the right to evict: neither an update nor a run of a job is an outage. */
static bool follows_replica(const struct state *state, const struct slot *slot) {
    if (!state_replicated_count(state) || slot->old_task || state_service(state, slot->service)->job) return false;
    const struct volume *volume = placement_home(state, slot).volume;
    return volume && volume_on_device(volume);
}

bool want_join(struct planner *p, struct service_note *note, const struct slot *slot, const struct agent *home,
               uint32_t pulled_on) {
    handover_take(p, slot);
    struct want like = {.version = state_version(p->view.state, slot->version),
                        .kind = slot->task         ? WANT_STAND_IN
                                : slot->replace_ms ? WANT_SUCCESSOR
                                                   : WANT_PLAIN,
                        .flees_ms = slot->task || home ? 0 : placement_flees(p->view.state, slot),
                        .claim = home ? home->number : pool_slot_agent(p->view.pool, slot->number),
                        .pulled_on = home ? 0 : pulled_on,
                        .pinned = home != NULL};
    const struct task *displaced = slot->room_for ? state_task(p->view.state, slot->old_task) : NULL;
    like.leaves = displaced ? displaced->agent : 0;
    like.fails_over = home ? follows_replica(p->view.state, slot)
                           : like.kind == WANT_STAND_IN && spec_has_failover(like.version->parsed);
    if (!like.leaves) room_request_open(p, note);
    struct want *w = want_of(p, note, slot->number);
    if (w && w->leaves == like.leaves && w->fails_over == like.fails_over && w->version == like.version &&
        w->kind == like.kind && w->claim == like.claim && w->pinned == like.pinned && w->flees_ms == like.flees_ms &&
        w->pulled_on == like.pulled_on)
        return demand_unschedulable(w->demand);
    want_leave(p, note, slot->number);
    like.own = like.claim || like.pulled_on || like.leaves ? slot->number : 0;
    like.grows = like.claim && slot_grows(p->view.state, slot, like.version);
    w = like.own ? want_new(p, note, &like) : group_make(p, note, &like);
    if (like.own) slot_note_make(p, note->number, slot->number)->want = w;
    (void)bits_add(&w->slots, slot->number);
    demand_count(w->demand, (uint32_t)w->slots.count);
    return demand_unschedulable(w->demand);
}

bool want_probe(struct planner *p, struct service_note *note, const struct slot *slot) {
    const struct want like = {.version = state_version(p->view.state, slot->version),
                              .kind = WANT_SUCCESSOR,
                              .flees_ms = placement_flees(p->view.state, slot)};
    return demand_could_schedule(group_make(p, note, &like)->demand);
}

/* ---- all of a service ---- */

uint64_t wants_plain(const struct service_note *note) {
    uint64_t count = 0;
    for (const struct queue *q = note->groups.next; q != &note->groups; q = q->next) {
        const struct want *w = QUEUE_ENTRY(q, struct want, in_service);
        if (w->kind == WANT_PLAIN) count += w->slots.count - demand_nominated(w->demand);
    }
    return count;
}

static uint64_t list_take_turn(struct queue *list) {
    for (struct queue *q = list->next; q != list; q = q->next) {
        const struct want *w = QUEUE_ENTRY(q, struct want, in_service);
        if (w->slots.count == 0) continue;
        queue_remove(q);
        queue_push(list, q);
        return bits_next(&w->slots, 0);
    }
    return 0;
}

uint64_t wants_take_turn(struct service_note *note) {
    note->singles_turn = !note->singles_turn;
    uint64_t slot = list_take_turn(note->singles_turn ? &note->singles : &note->groups);
    return slot ? slot : list_take_turn(note->singles_turn ? &note->groups : &note->singles);
}

void wants_retry(struct service_note *note) {
    struct queue *lists[] = {&note->groups, &note->singles};
    for (size_t i = 0; i < 2; i++)
        for (struct queue *q = lists[i]->next; q != lists[i]; q = q->next)
            demand_retry(QUEUE_ENTRY(q, struct want, in_service)->demand);
}

/* A barred want tries again with its next slot, whose machine may have been lost at another time. */
static bool bar_lift(const struct planner *p, struct want *w) {
    if (!w->barred || p->now.mono_ms < w->note->unbar_ms) return w->barred;
    w->barred = false;
    w->cursor = w->slots.count ? next_slot(w)->number : 0;
    demand_retry(w->demand);
    return false;
}

bool wants_tidy(struct planner *p, struct service_note *note, bool keep) {
    bool barred = false;
    if (note->regrouped) wants_retry(note);
    note->regrouped = false;
    for (struct queue *q = note->groups.next, *next; q != &note->groups; q = next) {
        struct want *w = QUEUE_ENTRY(q, struct want, in_service);
        next = q->next;
        if (w->slots.count == 0 && !keep)
            want_free(w);
        else
            barred |= bar_lift(p, w);
    }
    for (struct queue *q = note->singles.next; note->barred && q != &note->singles; q = q->next)
        barred |= bar_lift(p, QUEUE_ENTRY(q, struct want, in_service));
    note->barred = barred;
    if (p->now.mono_ms >= note->unbar_ms) note->unbar_ms = p->now.mono_ms + POLL_MS;
    return barred;
}

void wants_drop(struct service_note *note) {
    struct queue *lists[] = {&note->groups, &note->singles};
    for (size_t i = 0; i < 2; i++)
        for (struct queue *q = lists[i]->next, *next; q != lists[i]; q = next) {
            next = q->next;
            want_free(QUEUE_ENTRY(q, struct want, in_service));
        }
}
