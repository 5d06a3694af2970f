/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/replica_secondary.h"

#include "scheduler/planner/mount_groups.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/trashed_replicas.h"

#define CANDIDATES_MAX 256   /* machines that one search judges */
#define FAILING_MS     60000 /* A secondary that has no disk for so long is replaced. */
#define RECONNECT_MS   10000
#define START_MS       15000 /* for a service to start after a switch */
#define AVOID_MS       3600000

#define TOGETHER "volumes that are mounted together must be on the same machine"

/* ---- one volume ---- */

/* A side of the same name may be overwritten only if the log accounts for it. */
static bool has_unknown_side(const struct state *state, const struct volume *v, const struct agent_sides *sides) {
    for (size_t i = 0; i < sides->count; i++) {
        const struct replica_view *view = &sides->reports[i].view;
        if (is_named(view, v->role, v->name) &&
            !(uuid_same(view->mark, v->mark) && volume_accounts_for(state, v, view)))
            return true;
    }
    return false;
}

const char *replica_move_obstacle(const struct replica_scene *scene, const struct volume *v) {
    if (v->phase != VOLUME_MOVING || !volume_on_device(v) || v->unconfirmed) return NULL;
    const struct agent *target = state_agent_by_uuid(scene->state, v->target);
    if (!target || volume_has_side_on(v, target)) return NULL;
    const struct agent_sides sides = scene->sides_of(scene->ctx, target);
    return has_unknown_side(scene->state, v, &sides)
               ? "the target holds another replica of that name; see conclave volume ls --unknown"
               : NULL;
}

static bool may_stand_by(const struct volume_status *vs, const struct agent *agent) {
    const struct volume *v = vs->v;
    if (agent == vs->primary.agent || agent == vs->secondary.agent || !agent_replicates(agent)) return false;
    const struct agent_sides sides = vs->scene->sides_of(vs->scene->ctx, agent);
    if (!sides.reported || sides.count >= AGENT_REPLICAS_MAX) return false;
    for (size_t i = 0; i < sides.count; i++)
        if (sides.reports[i].evidence.probe == PROBE_HUNG) return false;
    if (has_unknown_side(vs->state, v, &sides)) return false;
    return !state_volume_at(vs->state, v->role, v->name, agent->uuid) &&
           !volume_standing_by(vs->state, v->role, v->name, agent);
}

/* Lower is better, and UINT32_MAX is impossible: a trashed image, another zone, room, then few sides. */
static uint32_t candidate_cost(const struct volume_status *vs, const struct agent *agent) {
    if (!may_stand_by(vs, agent) || agent_drains(agent) || agent->vacating || agent->shutdown_wall_ms)
        return UINT32_MAX;
    const struct side_status side = side_status_of(vs->scene, vs->v, agent);
    const bool has_image = volume_trashed_image(vs->state, vs->v, agent) != 0;
    if (!side.any && !has_image &&
        (side.all.room < vs->v->size || space_lacking(vs->state, agent, side.all.room, vs->v->size)))
        return UINT32_MAX;
    enum misfit misfit = placement_of_standby(vs->state, vs->v, agent, NULL).misfit;
    if (misfit != MISFIT_NONE && misfit != MISFIT_FULL) return UINT32_MAX;
    uint32_t same_zone = !strcmp(agent->zone, vs->primary.agent->zone), full = misfit == MISFIT_FULL;
    return has_image ? 0 : 1 + (2 * same_zone + full) * AGENT_REPLICAS_MAX + (uint32_t)side.all.count;
}

static const struct agent *candidate_find(const struct volume_status *vs, uint32_t *cursor) {
    const struct agent *best = NULL;
    uint32_t least = UINT32_MAX;
    for (unsigned n = 0; n < CANDIDATES_MAX; n++) {
        const struct agent *agent = state_agent_next(vs->state, *cursor);
        *cursor = agent ? agent->number : 0;
        if (!agent) break;
        uint32_t cost = candidate_cost(vs, agent);
        if (cost < least) best = agent, least = cost;
    }
    return best;
}

static bool is_given_up(const struct volume_status *vs) {
    return uuid_is_set(vs->v->secondary) && (!vs->secondary.agent || agent_given_up(vs->secondary.agent));
}

static bool has_starting_copy(const struct volume_status *vs) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(vs->v, claim));) {
        const struct slot *slot = claim->slot ? state_slot(vs->state, claim->slot) : NULL;
        const struct service *service = slot ? state_service(vs->state, slot->service) : NULL;
        if (service && !service->job && !service->stopped && !slot_endpoint(vs->state, slot)) return true;
    }
    return false;
}

/* A drain switches the volume first, and then replaces the old primary. That replacement suspends writes and begins a
 * full sync, so it would prolong the start of the service. */
static bool drain_awaits_start(const struct volume_status *vs) {
    struct replica_witnesses *w = vs->scene->witnesses_of(vs->scene->ctx, vs->v);
    if (!vs->secondary.agent->move_volumes || !vs->v->secondary_current) {
        w->drained_until_ms = 0;
        return false;
    }
    if (!w->drained_until_ms) w->drained_until_ms = vs->scene->cluster_ms + START_MS;
    return vs->scene->cluster_ms < w->drained_until_ms && has_starting_copy(vs);
}

/* Returns why another secondary is needed, or NULL. */
static const char *replacement_cause(const struct volume_status *vs) {
    const struct side_status *s = &vs->secondary;
    uint64_t stale_ms = vs->v->secondary_current ? 0 : vs->scene->cluster_ms - vs->v->stale_ms;
    if (!uuid_is_set(vs->v->secondary)) return "the volume had no secondary";
    if (is_given_up(vs)) return "the previous secondary's machine was marked as gone";
    if (drain_awaits_start(vs)) return NULL;
    if (s->agent->move_volumes) return "the previous secondary's machine is drained";
    if (s->any && s->any->disk == DISK_DISKLESS && *s->any->error && stale_ms >= FAILING_MS)
        return "the previous secondary's disk is failing";
    if (s->evidence.probe == PROBE_HUNG && stale_ms >= FAILING_MS) return "the previous secondary's disk is hung";
    /* A long verify ends with a reconnect, which must not cost the secondary its place. */
    const struct replica_report *p = vs->primary.any;
    bool catching_up = p && p->connected ? p->syncing || p->peer_disk > DISK_DISKLESS
                                         : s->now && vs->primary.all.steady_ms < RECONNECT_MS &&
                                               s->evidence.proven_session && s->now->complete;
    if (stale_ms >= REPLICA_REPLACE_MS && !catching_up && !s->agent->held)
        return "the previous secondary did not reconnect";
    bool is_misfit = s->agent->status == AGENT_ACTIVE &&
                     placement_of_standby(vs->state, vs->v, s->agent, NULL).misfit == MISFIT_CONSTRAINT;
    return is_misfit ? "the service could not run on the previous secondary's machine" : NULL;
}

/* Returns the oldest of the volume and its companions that is replicated. */
static const struct volume *companion_leading(const struct volume_status *vs) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    for (uint32_t i = 0, count = volume_companions(vs->state, vs->v, all); i < count; i++)
        if (all[i]->stage == STAGE_READY) return all[i];
    return vs->v;
}

/* ---- volumes that are mounted together ---- */

struct member {
    struct volume_status status;
    const char *cause; /* replacement_cause */
};

struct group { /* the replicated volumes of a mount group that have their primaries on one machine, oldest first */
    struct member members[AGENT_REPLICAS_MAX];
    unsigned count;
};

static bool is_member(const struct volume_status *vs, const struct volume *other) {
    return (other->stage == STAGE_FILLING || other->stage == STAGE_READY) && other->phase == VOLUME_KEPT &&
           mount_groups_join(vs->scene->groups, vs->v, other);
}

static bool group_is_split(const struct volume_status *vs) {
    if (!is_member(vs, vs->v)) return false;
    for (const struct volume *other = NULL; (other = neighbour_after(vs->v->neighbours, other));)
        if (!uuid_same(other->secondary, vs->v->secondary) && is_member(vs, other)) return true;
    return false;
}

static void group_collect(const struct volume_status *vs, struct group *ret) {
    ret->count = 0;
    for (const struct volume *v = NULL;
         ret->count < AGENT_REPLICAS_MAX && (v = neighbour_after(vs->v->neighbours, v));) {
        if (!is_member(vs, v)) continue;
        struct member *m = &ret->members[ret->count++];
        m->status = volume_status_of(vs->scene, v);
        m->cause = replacement_cause(&m->status);
    }
}

static bool was_never_redundant(const struct volume *v) {
    return v->initial_sync && !uuid_is_set(v->previous);
}

/* A volume cannot fail over until its new secondary has synced. So it keeps a working one while that may be needed: for
 * a handover, or as the better of two replicas. */
static bool may_regroup(const struct volume_status *vs, const struct agent *to) {
    const struct volume *v = vs->v;
    const struct agent *home = vs->primary.agent;
    const struct replica_witnesses *w = vs->scene->witnesses_of(vs->scene->ctx, v);
    if (w->avoided_agent == to->number && vs->scene->cluster_ms < w->avoided_until_ms) return false;
    if (was_never_redundant(v)) return true;
    if (state_config(vs->state)->level < REPLICA_GROUP_LEVEL || !v->secondary_current) return false;
    if (*v->trouble || v->differing || v->verify != v->verified || uuid_is_set(v->rolled_back)) return false;
    return !agent_drains(home) && !home->vacating && !home->shutdown_wall_ms;
}

struct group_target {
    const struct agent *agent; /* NULL: no machine can hold all secondaries */
    bool same_zone;            /* as the primaries */
    bool unproven;             /* it has secondaries of the group, but none of them is current */
    uint64_t bytes;            /* of the secondaries that must be created there */
    uint32_t cost;             /* the highest candidate_cost */
};

static struct group_target target_judge(const struct group *g, const struct agent *agent) {
    const struct volume_status *first = &g->members[0].status;
    struct group_target ret = {.agent = agent, .same_zone = !strcmp(agent->zone, first->primary.agent->zone)};
    const struct agent_sides sides = first->scene->sides_of(first->scene->ctx, agent);
    size_t count = sides.count;
    uint64_t needed = 0;
    bool has_any = false, has_current = false;
    for (const struct member *m = g->members; m < g->members + g->count; m++) {
        const struct volume_status *vs = &m->status;
        if (!side_status_of(vs->scene, vs->v, agent).any) {
            needed += vs->v->size;
            count++;
        }
        if (vs->secondary.agent == agent && !m->cause) {
            has_any = true;
            has_current |= vs->v->secondary_current;
            continue;
        }
        uint32_t cost = m->cause || may_regroup(vs, agent) ? candidate_cost(vs, agent) : UINT32_MAX;
        if (cost == UINT32_MAX) return (struct group_target){0};
        if (cost > ret.cost) ret.cost = cost;
        ret.bytes += vs->v->size;
    }
    ret.unproven = has_any && !has_current;
    return needed <= sides.room && count <= AGENT_REPLICAS_MAX ? ret : (struct group_target){0};
}

/* Every member computes the same order, and each move makes its target better, so the secondaries converge. */
static bool target_is_better(const struct group_target *a, const struct group_target *b) {
    if (!a->agent || !b->agent) return a->agent != NULL;
    if (a->same_zone != b->same_zone) return b->same_zone;
    if (a->unproven != b->unproven) return b->unproven;
    return a->bytes < b->bytes;
}

static struct group_target target_among_secondaries(const struct group *g) {
    struct group_target best = {0};
    for (const struct member *m = g->members; m < g->members + g->count; m++) {
        const struct member *first = g->members;
        while (first->status.secondary.agent != m->status.secondary.agent)
            first++;
        if (m->cause || first != m) continue;
        const struct group_target target = target_judge(g, m->status.secondary.agent);
        if (target_is_better(&target, &best)) best = target;
    }
    return best;
}

static struct group_target target_search(const struct group *g, uint32_t cursor) {
    struct group_target best = {0};
    for (unsigned n = 0; n < CANDIDATES_MAX; n++) {
        const struct agent *agent = state_agent_next(g->members[0].status.state, cursor);
        if (!agent) break;
        cursor = agent->number;
        const struct group_target target = target_judge(g, agent);
        if (target.agent && (!best.agent || target.cost < best.cost)) best = target;
    }
    return best;
}

/* Whether every secondary can be judged. A machine that is only restarting must not drive the group to a third one. */
static bool group_is_reported(const struct group *g) {
    for (const struct member *m = g->members; m < g->members + g->count; m++)
        if (!m->status.secondary.any || !m->status.v->secondary_current) return false;
    return true;
}

/* Returns the machine for the volume's secondary, which is its present one if it must wait. NULL: the group does not
 * decide. A redundant volume follows only to a machine on which another member has shown that replication works. */
static const struct agent *group_machine(const struct volume_status *vs, bool must_move, uint32_t cursor) {
    struct group g;
    if (!must_move && !group_is_split(vs)) return NULL;
    group_collect(vs, &g);
    if (g.count < 2) return NULL;
    struct group_target target = target_among_secondaries(&g);
    if (!target.agent && (must_move || (g.members[0].status.v == vs->v && group_is_reported(&g))))
        target = target_search(&g, cursor);
    bool waits = target.unproven && !must_move && !was_never_redundant(vs->v) && companion_leading(vs) == vs->v;
    return waits ? vs->secondary.agent : target.agent;
}

/* ---- the choice ---- */

/* If no machine suits the whole group, redundancy comes first. Only companions cannot fail over separately. */
static struct secondary_change change_wanted(const struct volume_status *vs, uint32_t *cursor) {
    if (vs->v->phase == VOLUME_MOVING)
        return (struct secondary_change){state_agent_by_uuid(vs->state, vs->v->target),
                                         "the volume is being moved to that machine"};
    const char *cause = replacement_cause(vs);
    if (cause && vs->secondary.agent && !vs->v->secondary_current) {
        struct replica_witnesses *w = vs->scene->witnesses_of(vs->scene->ctx, vs->v);
        w->avoided_agent = vs->secondary.agent->number;
        w->avoided_until_ms = vs->scene->cluster_ms + AVOID_MS;
    }
    const struct agent *shared = group_machine(vs, cause != NULL, *cursor);
    if (shared) return (struct secondary_change){shared, cause ? cause : TOGETHER};
    const struct volume *leading = companion_leading(vs);
    if (leading != vs->v) return (struct secondary_change){volume_secondary(vs->state, leading), TOGETHER};
    return (struct secondary_change){cause ? candidate_find(vs, cursor) : NULL, cause};
}

struct secondary_change secondary_change_find(const struct volume_status *vs, uint32_t *cursor) {
    const struct secondary_change change = change_wanted(vs, cursor);
    bool possible = change.agent ? may_stand_by(vs, change.agent) : is_given_up(vs);
    return possible ? change : (struct secondary_change){0};
}
