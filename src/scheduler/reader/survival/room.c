/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/room.h"

#include "scheduler/planner/displacement.h"
#include "scheduler/planner/planner.h"
#include "scheduler/planner/standby_images.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_failover.h"
#include "wire/pushed_image.h"
#include "wire/resources_reserved.h"

#define BUDGET_LEAST 200000
#define BUDGET_EACH  8 /* for each slot */

struct room {
    struct resources whole, left;
    const struct agent *lost; /* `left` belongs to the loss of this one */
};

void rooms_init(struct rooms *rooms, const struct view *view, const char *lost_zone) {
    *rooms = (struct rooms){.view = view,
                            .lost_zone = lost_zone,
                            .budget = BUDGET_LEAST + BUDGET_EACH * (int64_t)state_slot_count(view->state)};
    slab_init(&rooms->of_agent, sizeof(struct room));
}

void rooms_done(struct rooms *rooms) {
    uint64_t number = 0;
    for (struct room *room; (room = slab_next(&rooms->of_agent, number + 1, &number));) {
        resources_done(&room->whole);
        resources_done(&room->left);
    }
    slab_done(&rooms->of_agent);
    bits_clear(&rooms->displaced);
    bits_clear(&rooms->standbys);
}

void rooms_lose(struct rooms *rooms, const struct agent *lost) {
    rooms->lost = lost;
    rooms->cursor = lost->number;
    bits_clear(&rooms->displaced);
    bits_clear(&rooms->standbys);
    const struct state *state = rooms->view->state;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, lost), v));) {
        const struct agent *secondary = volume_secondary(state, v);
        if (secondary) (void)bits_add(&rooms->standbys, secondary->number);
    }
}

bool rooms_in_lost_zone(const struct rooms *rooms, const struct agent *agent) {
    return *rooms->lost_zone && agent && !strcmp(agent->zone, rooms->lost_zone);
}

static struct room *room_get(struct rooms *rooms, const struct agent *agent) {
    struct room *room = slab_get(&rooms->of_agent, agent->number);
    if (!room) {
        room = slab_put(&rooms->of_agent, agent->number);
        room_with_evictions(rooms->view->state, agent, &room->whole);
        pinned_slots_subtract(rooms->view->state, agent, &room->whole);
    }
    if (room->lost != rooms->lost) resources_copy(&room->left, &room->whole);
    room->lost = rooms->lost;
    return room;
}

/* Returns the resource that the agent lacks, or NULL. A copy that `fails_over` has a certain right to evict. For any
 * other the right depends on the shares at that moment, and is assumed. */
static const char *room_take(struct rooms *rooms, const struct version *version, const struct agent *agent,
                             bool fails_over) {
    const struct state *state = rooms->view->state;
    struct resources *left = &room_get(rooms, agent)->left, own = {0}, taken;
    resources_copy(&own, left);
    if (fails_over && state_quota_roles(state)) room_restrict(state, agent, version, true, &own);
    resources_keep_for(&own, service_role(state, state_service(state, version->service)));
    const char *missing = resources_need_short(&version->policy.need, &own);
    if (!missing && resources_need_take(&version->policy.need, &own, &taken)) {
        resources_remain(left, &taken);
        resources_done(&taken);
    }
    resources_done(&own);
    return missing;
}

/* ---- displacement ---- */

static bool is_lost(const struct rooms *rooms, const struct agent *agent) {
    return agent == rooms->lost || rooms_in_lost_zone(rooms, agent);
}

static bool room_of(void *ctx, const struct agent *agent, struct resources *ret) {
    struct rooms *rooms = ctx;
    const struct soft *soft = rooms->view->soft;
    resources_copy(ret, &room_get(rooms, agent)->left);
    return !is_lost(rooms, agent) && (!soft->current || soft_agent(soft, agent->number)->offerable);
}

static bool has_image(void *ctx, const struct version *version, const struct agent *agent) {
    const struct view *view = ((const struct rooms *)ctx)->view;
    size_t count;
    const struct soft_standby *all = soft_standbys(view->soft, version->number, &count);
    for (size_t i = 0; i < count; i++)
        if (all[i].agent == agent->number && all[i].state == PREPULL_READY) return true;
    return image_is_pushed(version->parsed->image) || agent_runs_version(view->state, agent, version);
}

static bool is_displaced(void *ctx, const struct slot *slot) {
    return bits_has(&((const struct rooms *)ctx)->displaced, slot->number);
}

/* Moves copies away as the leader would. Returns how long they may take to leave, or 0 if that would not help. */
static uint64_t room_make(struct rooms *rooms, const struct version *version, const struct agent *agent) {
    const struct state *state = rooms->view->state;
    const struct displacement_scene scene = {.state = state,
                                             .version = version,
                                             .agent = agent,
                                             .needs_images = spec_has_failover(version->parsed),
                                             .room_of = room_of,
                                             .has_image = has_image,
                                             .is_taken = is_displaced,
                                             .ctx = rooms};
    struct displacement plan;
    uint64_t longest_ms = 0;
    bool fits = displacement_plan(&scene, &plan);
    rooms->budget -= plan.judgements;
    if (!fits) return 0;
    for (const struct displaced_copy *c = plan.copies; c < plan.copies + plan.count; c++) {
        const struct version *moved = state_version(state, c->slot->version);
        const struct policy *policy = &moved->policy;
        struct resources freed = task_resources(c->task);
        (void)room_take(rooms, moved, c->target, false);
        (void)resources_add(&room_get(rooms, agent)->left, &freed);
        resources_done(&freed);
        (void)bits_add(&rooms->displaced, c->slot->number);
        uint64_t ms = time_add(time_add(policy->update.monitor_ms, policy->drain_ms), policy->stop_grace_ms);
        if (ms > longest_ms) longest_ms = ms;
    }
    return time_add(PLANNER_PATIENCE_MS, longest_ms);
}

/* ---- places ---- */

/* While the agent has only the secondary, placement_judge refuses it for that, and judges no further. */
static struct placement secondary_judge(const struct view *view, const struct version *version,
                                        const struct agent *agent, const struct volume *volume) {
    struct placement why = misfit_of(view, version, agent);
    if (volumes_obstacle(view->state, version, agent).kind != OBSTACLE_SECONDARY ||
        (why.misfit != MISFIT_VOLUME && why.misfit != MISFIT_SECONDARY))
        return why;
    if (view->soft->current && !soft_agent(view->soft, agent->number)->offerable)
        return (struct placement){MISFIT_NOT_READY, ""};
    const struct service *rival = local_port_rival(view->state, version, agent);
    if (rival) return (struct placement){MISFIT_PORT_IN_USE, rival->name};
    if (!guest_may_start(view->state, version, agent))
        return (struct placement){MISFIT_NO_HOST, version->parsed->network_of};
    why = placement_of_standby(view->state, volume, agent, NULL);
    return (struct placement){why.misfit, why.what ? why.what : ""};
}

/* Whether at most a lack of free resources keeps the copy away. */
static bool is_open(enum misfit misfit) {
    return misfit == MISFIT_NONE || misfit == MISFIT_FULL || misfit == MISFIT_KEPT || misfit == MISFIT_HELD;
}

bool room_before_loss(struct rooms *rooms, const struct version *version, const struct agent *agent,
                      struct resources *ret) {
    const struct state *state = rooms->view->state;
    if (is_lost(rooms, agent) || !is_open(misfit_of(rooms->view, version, agent).misfit)) return false;
    resources_copy(ret, &room_get(rooms, agent)->whole);
    if (state_quota_roles(state)) room_restrict(state, agent, version, true, ret);
    resources_keep_for(ret, service_role(state, state_service(state, version->service)));
    return resources_need_short(&version->policy.need, ret) == NULL;
}

struct place room_at(struct rooms *rooms, const struct version *version, const struct agent *agent,
                     const struct volume *volume, bool follows_host) {
    const struct placement why =
        volume ? secondary_judge(rooms->view, version, agent, volume) : misfit_of(rooms->view, version, agent);
    bool open = is_open(why.misfit) || (why.misfit == MISFIT_NO_HOST && follows_host);
    if (!open) return (struct place){.result = PLACE_NONE, .agent = agent, .why = why};
    const char *missing = room_take(rooms, version, agent, volume || spec_has_failover(version->parsed));
    if (!missing) return (struct place){.result = PLACE_FOUND, .agent = agent};
    if (volume && rooms->budget < 0) return (struct place){.result = PLACE_UNKNOWN};
    uint64_t wait_ms = volume ? room_make(rooms, version, agent) : 0;
    if (wait_ms && !room_take(rooms, version, agent, true))
        return (struct place){.result = PLACE_FOUND, .agent = agent, .wait_ms = wait_ms};
    return (struct place){.result = PLACE_NONE, .agent = agent, .why = {MISFIT_FULL, missing}};
}

/* The best example of a misfit is the machine that came closest. */
static int closeness(const struct place *place) {
    if (!place->agent) return 0;
    return place->why.misfit == MISFIT_FULL ? 3 : place->why.misfit == MISFIT_CONSTRAINT ? 1 : 2;
}

static struct place machines_search(struct rooms *rooms, const struct version *version, bool thorough,
                                    bool spares_standbys) {
    const struct state *state = rooms->view->state;
    const int64_t weight = judgement_weight(version->parsed);
    const uint32_t last = rooms->cursor;
    struct place best = {.result = PLACE_NONE};
    const struct agent *agent = state_agent(state, last);
    for (unsigned probes = 0; probes == 0 || agent->number != last; probes++) {
        if (probes >= ROOM_PROBES && (!thorough || (rooms->budget -= weight) < 0))
            return (struct place){.result = PLACE_UNKNOWN};
        if (!(agent = state_agent_next(state, agent->number))) agent = state_agent_next(state, 0);
        if (is_lost(rooms, agent) || agent_given_up(agent)) continue;
        if (spares_standbys && bits_has(&rooms->standbys, agent->number)) continue;
        const struct place place = room_at(rooms, version, agent, NULL, false);
        if (place.result == PLACE_FOUND) {
            rooms->cursor = agent->number;
            return place;
        }
        if (closeness(&place) > closeness(&best)) best = place;
    }
    return best;
}

/* The leader may put a lost copy on a secondary's machine before the volume has failed over. A movable copy is then
 * displaced again, so it ends up elsewhere if it can. Any other copy stays, so that is assumed for it. */
struct place room_search(struct rooms *rooms, const struct version *version, bool thorough) {
    const struct state *state = rooms->view->state;
    struct place place = {.result = PLACE_NONE};
    if (rooms->standbys.count == 0) return machines_search(rooms, version, thorough, false);
    if (state_config(state)->level >= DISPLACEMENT_LEVEL && version_is_movable(state, version))
        place = machines_search(rooms, version, thorough, true);
    for (uint64_t number = 0; place.result != PLACE_FOUND && (number = bits_next(&rooms->standbys, number));) {
        const struct agent *agent = state_agent(state, (uint32_t)number);
        if (!is_lost(rooms, agent)) place = room_at(rooms, version, agent, NULL, false);
    }
    return place.result == PLACE_FOUND ? place : machines_search(rooms, version, thorough, false);
}
