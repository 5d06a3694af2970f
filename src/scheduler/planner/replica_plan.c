/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/replica_plan.h"

#include <stdio.h>

#include "scheduler/planner/placement.h"
#include "scheduler/state/drain.h"

#define CANDIDATES_MAX 256   /* machines that one search judges */
#define FAILING_MS     60000 /* A secondary that has no disk for so long is replaced. */
#define UNTURNED_MS    3000  /* in which the tasks that waited fail, and so count against their version */
#define PERCENT_NEWS   5
#define SIZE_NEWS      32 /* a size is news when it has changed by this part */

struct side_seen {
    const struct agent *agent; /* NULL: there is none, or the cluster does not know it */
    struct agent_sides all;
    const struct replica_report *any, *now; /* its report of the volume, and that if it is of this epoch */
};

struct look {
    const struct replica_scene *scene;
    const struct state *state;
    const struct volume *v;
    struct side_seen primary, secondary;
};

static bool is_named(const struct replica_view *view, const char *role, const char *name) {
    return !strcmp(view->name, name) && !strcmp(view->role, role);
}

static struct side_seen side_find(const struct replica_scene *scene, const struct volume *v,
                                  const struct agent *agent) {
    struct side_seen ret = {.agent = agent, .all.unheard_ms = UINT64_MAX};
    if (agent) ret.all = scene->sides_of(scene->ctx, agent);
    for (size_t i = 0; i < ret.all.count && !ret.any; i++)
        if (uuid_same(ret.all.reports[i].view.mark, v->mark)) ret.any = &ret.all.reports[i];
    if (ret.any && ret.any->view.epoch == v->epoch && ret.any->view.origin == state_origin(scene->state))
        ret.now = ret.any;
    return ret;
}

static struct look look_at(const struct replica_scene *scene, const struct volume *v) {
    return (struct look){scene, scene->state, v, side_find(scene, v, volume_agent(scene->state, v)),
                         side_find(scene, v, volume_secondary(scene->state, v))};
}

static bool is_tended(const struct volume *v) {
    return volume_replicated(v) && (v->phase <= VOLUME_MOVING || v->phase == VOLUME_ASIDE);
}

static bool plan(const struct look *l, Conclave__Log__ReplicaStep__What what, const char *why,
                 struct replica_plan *ret) {
    conclave__log__replica_step__init(&ret->step);
    ret->hands_over = false;
    ret->step.volume = l->v->number;
    ret->step.epoch = l->v->epoch;
    ret->step.what = what;
    if (why && why != ret->why) (void)snprintf(ret->why, sizeof ret->why, "%s", why);
    ret->step.why = why ? ret->why : NULL;
    return true;
}

/* ---- after a restore ---- */

static bool is_accounted_for(const struct look *l, const struct side_seen *side) {
    return side->any && side->any->view.epoch <= l->v->epoch;
}

static bool confirmation_plan(const struct look *l, struct replica_plan *ret) {
    const struct volume *v = l->v;
    if (!l->primary.all.reported || !l->scene->all_reported) return false;
    if (!l->primary.any && (v->stage == STAGE_FILLING || v->found == FOUND(KEPT)))
        return plan(l, REPLICA_STEP(PLAIN), NULL, ret);
    return is_accounted_for(l, &l->primary) && (!uuid_is_set(v->secondary) || is_accounted_for(l, &l->secondary)) &&
           plan(l, REPLICA_STEP(CONFIRM), NULL, ret);
}

/* ---- what the primary asks for ---- */

static const char *stale_cause(const struct replica_report *p) {
    if (!p->connected) return "the link between its sides was lost";
    return p->peer_disk == DISK_NONE ? "the disk of its secondary has failed" : "its secondary has to catch up";
}

static bool secondary_name(const struct look *l, const struct agent *agent, const char *why, struct replica_plan *ret) {
    (void)plan(l, REPLICA_STEP(SECONDARY), why, ret);
    ret->step.has_agent = agent != NULL;
    ret->step.agent = agent ? agent->number : 0;
    return true;
}

static bool last_secondary_plan(const struct look *l, struct replica_plan *ret) {
    const struct agent *last = state_agent_by_uuid(l->state, l->primary.now->view.secondary);
    if (last && !agent_given_up(last)) return secondary_name(l, last, "it may have writes that the primary lacks", ret);
    return !l->v->waits && plan(l, REPLICA_STEP(WAIT), NULL, ret);
}

static bool ask_plan(const struct look *l, struct replica_plan *ret) {
    const struct replica_report *p = l->primary.now;
    if (p && !uuid_same(p->view.secondary, l->v->secondary)) return last_secondary_plan(l, ret);
    switch (p ? p->ask : ASK_NOTHING) {
    case ASK_ALONE:
        return plan(l, REPLICA_STEP(ALONE), l->v->secondary_current ? stale_cause(p) : NULL, ret);
    case ASK_CURRENT:
        return plan(l, REPLICA_STEP(CURRENT), NULL, ret);
    case ASK_WAIT:
        return plan(l, REPLICA_STEP(WAIT), NULL, ret);
    case ASK_TURNED:
        return plan(l, REPLICA_STEP(TURNED), NULL, ret);
    case ASK_UNTURNED:
        return l->primary.all.steady_ms >= UNTURNED_MS && plan(l, REPLICA_STEP(UNTURNED), p->error, ret);
    case ASK_NOTHING:
        break;
    }
    return false;
}

/* ---- changing roles ---- */

/* Returns why the secondary should take over, or NULL. Its report is of this epoch. */
static const char *swap_cause(const struct look *l) {
    const struct replica_report *p = l->primary.now, *s = l->secondary.now;
    bool unheard = l->primary.all.unheard_ms >= REPLICA_UNHEARD_MS;
    if (!l->primary.agent || agent_given_up(l->primary.agent)) return "the machine of its primary was given up";
    if (unheard && !s->connected) return "neither the masters nor its secondary hear its primary";
    if (p ? p->disk == DISK_NONE && (p->primary || *p->error) : unheard && s->peer_disk == DISK_NONE)
        return "the disk of its primary has failed";
    if (p && l->v->waits && !p->complete) return "its primary has restarted, and cannot reach its secondary";
    bool arrives = l->v->phase == VOLUME_MOVING && uuid_same(l->v->target, l->v->secondary);
    return arrives && !volume_task_after(l->state, l->v, NULL) ? "it was moved" : NULL;
}

/* What is only full may get room, and is better than a machine that is dead. */
static bool could_run_on(const struct look *l, const struct volume *v, const struct agent *agent) {
    enum misfit misfit = placement_of_standby(l->state, v, agent, NULL).misfit;
    return misfit == MISFIT_NONE || misfit == MISFIT_FULL;
}

static bool companions_are_ready(const struct look *l) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    if (volume_swap_hindrance(l->state, l->v)) return false;
    for (uint32_t i = 0, count = volume_companions(l->state, l->v, all); i < count; i++) {
        const struct replica_report *s = side_find(l->scene, all[i], l->secondary.agent).now;
        if (!s || !s->complete || !could_run_on(l, all[i], l->secondary.agent)) return false;
    }
    return true;
}

static bool companions_are_at_rest(const struct look *l) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    for (uint32_t i = 0, count = volume_companions(l->state, l->v, all); i < count; i++)
        if (volume_task_after(l->state, all[i], NULL)) return false;
    return true;
}

static bool swap_plan(const struct look *l, struct replica_plan *ret) {
    if (!l->v->secondary_current || !l->secondary.now || !l->secondary.now->complete) return false;
    const char *why = swap_cause(l);
    if (!why || !companions_are_ready(l)) return false;
    bool is_planned = l->v->phase == VOLUME_MOVING && l->primary.now && l->primary.now->complete;
    return (!is_planned || companions_are_at_rest(l)) && plan(l, REPLICA_STEP(SWAP), why, ret);
}

bool replica_plan_urgent(const struct replica_scene *scene, const struct volume *volume, struct replica_plan *ret) {
    const struct look l = look_at(scene, volume);
    const struct replica_report *p = l.primary.now, *s = l.secondary.now;
    if (!is_tended(volume)) return false;
    if (volume->unconfirmed) return confirmation_plan(&l, ret);
    if (ask_plan(&l, ret) || swap_plan(&l, ret)) return true;
    /* The primary has not written since WAIT, which this report is newer than. */
    return volume->waits && p && s && replica_sides_same(&p->view, &s->view) && !s->connected &&
           s->disk == DISK_INCONSISTENT && plan(&l, REPLICA_STEP(TRUST), NULL, ret);
}

/* ---- the secondary's machine ---- */

static bool may_stand_by(const struct look *l, const struct agent *agent) {
    const struct volume *v = l->v;
    if (agent == l->primary.agent || agent == l->secondary.agent || !agent_replicates(agent)) return false;
    const struct agent_sides sides = l->scene->sides_of(l->scene->ctx, agent);
    if (!sides.reported || sides.count >= AGENT_REPLICAS_MAX) return false;
    for (size_t i = 0; i < sides.count; i++) { /* Of its own, only a side that is accounted for may be overwritten. */
        const struct replica_view *view = &sides.reports[i].view;
        bool is_known = view->origin == state_origin(l->state) || view->epoch <= v->restored;
        if (is_named(view, v->role, v->name) && !(is_known && uuid_same(view->mark, v->mark))) return false;
    }
    return !state_volume_at(l->state, v->role, v->name, agent->uuid) &&
           !volume_standing_by(l->state, v->role, v->name, agent);
}

/* Lower is better, and UINT32_MAX is impossible: another zone, then room, then few sides. */
static uint32_t candidate_cost(const struct look *l, const struct agent *agent) {
    if (!may_stand_by(l, agent) || agent_drains(agent) || agent->vacating || agent->shutdown_wall_ms) return UINT32_MAX;
    const struct side_seen side = side_find(l->scene, l->v, agent);
    if (!side.any && side.all.room < l->v->size) return UINT32_MAX;
    enum misfit misfit = placement_of_standby(l->state, l->v, agent, NULL).misfit;
    if (misfit != MISFIT_NONE && misfit != MISFIT_FULL) return UINT32_MAX;
    uint32_t same_zone = !strcmp(agent->zone, l->primary.agent->zone), full = misfit == MISFIT_FULL;
    return (2 * same_zone + full) * AGENT_REPLICAS_MAX + (uint32_t)side.all.count;
}

static const struct agent *candidate_find(const struct look *l, uint32_t *cursor) {
    const struct agent *best = NULL;
    uint32_t least = UINT32_MAX;
    for (unsigned n = 0; n < CANDIDATES_MAX; n++) {
        const struct agent *agent = state_agent_next(l->state, *cursor);
        *cursor = agent ? agent->number : 0;
        if (!agent) break;
        uint32_t cost = candidate_cost(l, agent);
        if (cost < least) best = agent, least = cost;
    }
    return best;
}

static bool is_given_up(const struct look *l) {
    return uuid_is_set(l->v->secondary) && (!l->secondary.agent || agent_given_up(l->secondary.agent));
}

/* Returns why another secondary is needed, or NULL. */
static const char *replacement_cause(const struct look *l) {
    const struct side_seen *s = &l->secondary;
    uint64_t stale_ms = l->v->secondary_current ? 0 : l->scene->cluster_ms - l->v->stale_ms;
    if (!uuid_is_set(l->v->secondary)) return "it had none";
    if (is_given_up(l)) return "the machine of the last one was given up";
    if (s->agent->move_volumes) return "the machine of the last one is drained";
    if (s->any && s->any->disk == DISK_NONE && *s->any->error && stale_ms >= FAILING_MS)
        return "the disk of the last one fails";
    if (stale_ms >= REPLICA_REPLACE_MS && !(l->primary.now->connected && l->primary.now->syncing))
        return "the last one has stayed away";
    bool is_misfit = s->agent->status == AGENT_ACTIVE &&
                     placement_of_standby(l->state, l->v, s->agent, NULL).misfit == MISFIT_CONSTRAINT;
    return is_misfit ? "its copies could not run on the machine of the last one" : NULL;
}

/* Returns the oldest of the volume and its companions that is replicated. */
static const struct volume *companion_leading(const struct look *l) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    for (uint32_t i = 0, count = volume_companions(l->state, l->v, all); i < count; i++)
        if (all[i]->stage == STAGE_READY) return all[i];
    return l->v;
}

static bool secondary_plan(const struct look *l, uint32_t *cursor, struct replica_plan *ret) {
    const struct replica_report *p = l->primary.now;
    if (l->v->stage != STAGE_READY || l->v->waits || !p || !p->open || !p->complete) return false;
    const struct volume *leading = companion_leading(l);
    const struct agent *next;
    const char *why;
    if (l->v->phase == VOLUME_MOVING) {
        next = state_agent_by_uuid(l->state, l->v->target);
        why = "it is being moved there";
    } else if (leading != l->v) {
        next = volume_secondary(l->state, leading);
        why = "it follows a volume that is mounted together with it";
    } else {
        why = replacement_cause(l);
        next = why ? candidate_find(l, cursor) : NULL;
    }
    return (next ? may_stand_by(l, next) : is_given_up(l)) && secondary_name(l, next, why, ret);
}

/* A move that has failed or was cancelled is not begun again. */
static bool hand_over_plan(const struct look *l, struct replica_plan *ret) {
    const struct agent *from = l->primary.agent, *to = l->secondary.agent;
    if (l->v->phase != VOLUME_KEPT || *l->v->failure || !l->primary.all.reported || !to) return false;
    if (!agent_sheds_copies(from, false) && !from->shutdown_wall_ms) return false;
    if (agent_drains(to) || to->vacating || to->shutdown_wall_ms || !companions_are_ready(l)) return false;
    ret->hands_over = placement_of_standby(l->state, l->v, to, NULL).misfit == MISFIT_NONE;
    return ret->hands_over;
}

/* ---- growing ---- */

static bool lacks_room(const struct look *l, const struct side_seen *side) {
    return side->any && side->all.room < l->v->growth;
}

static bool can_grow(const struct look *l, const struct side_seen *side) {
    return side->now && side->now->disk > DISK_NONE && !lacks_room(l, side);
}

/* A size cannot be taken back, so the log gets none that a machine could not hold. */
static bool growth_plan(const struct look *l, struct replica_plan *ret) {
    return l->v->growth && can_grow(l, &l->primary) && (!uuid_is_set(l->v->secondary) || can_grow(l, &l->secondary)) &&
           plan(l, REPLICA_STEP(GROW), NULL, ret);
}

/* ---- what people are shown ---- */

static const char *trouble_of(const struct look *l, const struct side_seen *side) {
    if (side->any && *side->any->error) return side->any->error;
    return lacks_room(l, side) ? "its disk has too little free space for the new x-size; make room, or lower that"
                               : NULL;
}

static void trouble_say(const struct look *l, char ret[VOLUME_FAILURE_MAX + 1]) {
    const struct side_seen *side = trouble_of(l, &l->primary) ? &l->primary : &l->secondary;
    const char *trouble = trouble_of(l, side);
    ret[0] = '\0';
    if (trouble) (void)snprintf(ret, VOLUME_FAILURE_MAX + 1, "%.64s: %s", side->agent->hostname, trouble);
}

static bool differs_by(uint64_t a, uint64_t b, uint64_t least) {
    return (a > b ? a - b : b - a) > least;
}

static bool progress_plan(const struct look *l, struct replica_plan *ret) {
    const struct volume *v = l->v;
    const struct replica_report *p = l->primary.now;
    if (!p) return false;
    trouble_say(l, ret->why);
    bool verified = p->verified == v->verify && v->verified != v->verify;
    bool measured = p->bytes && differs_by(p->bytes, v->bytes, v->bytes / SIZE_NEWS);
    if (!verified && !measured && !strcmp(ret->why, v->trouble) && p->syncing == v->syncing &&
        !differs_by(p->percent, v->synced_percent, PERCENT_NEWS - 1))
        return false;
    (void)plan(l, REPLICA_STEP(PROGRESS), *ret->why ? ret->why : NULL, ret);
    ret->step.has_synced_percent = p->syncing;
    ret->step.synced_percent = p->percent;
    ret->step.has_bytes = measured;
    ret->step.bytes = p->bytes;
    ret->step.has_verified = ret->step.has_differing = verified;
    ret->step.verified = verified ? p->verified : 0;
    ret->step.differing = p->differing;
    return true;
}

bool replica_plan_routine(const struct replica_scene *scene, const struct volume *volume, uint32_t *cursor,
                          struct replica_plan *ret) {
    const struct look l = look_at(scene, volume);
    if (!is_tended(volume) || volume->unconfirmed) return false;
    return secondary_plan(&l, cursor, ret) || hand_over_plan(&l, ret) || growth_plan(&l, ret) || progress_plan(&l, ret);
}

/* ---- orders ---- */

static void order_make(const struct replica_scene *scene, const struct volume *v, const struct agent *agent,
                       struct replica_order *ret) {
    const struct look l = look_at(scene, v);
    const struct side_seen *own = agent == l.primary.agent ? &l.primary : &l.secondary;
    const struct side_seen *peer = own == &l.primary ? &l.secondary : &l.primary;
    memset(ret, 0, sizeof *ret);
    volume_view(scene->state, v, &ret->view);
    ret->waits = v->waits;
    ret->chosen = v->chosen;
    ret->verify = v->verify == v->verified ? 0 : v->verify;
    ret->peer_heard = peer->all.unheard_ms < REPLICA_UNHEARD_MS;
    ret->peer_serves = peer == &l.primary && peer->now && peer->now->open && peer->now->disk == DISK_UP_TO_DATE;
    ret->address = own->all.address;
    if (!peer->any || !peer->all.address || !replica_sides_same(&peer->any->view, &ret->view)) return;
    ret->peer_address = peer->all.address;
    ret->peer_port = peer->any->port;
    memcpy(ret->peer_key, peer->any->key, sizeof ret->peer_key);
}

size_t replica_orders_make(const struct replica_scene *scene, const struct agent *agent,
                           struct replica_order ret[2 * AGENT_REPLICAS_MAX]) {
    const struct agent_sides sides = scene->sides_of(scene->ctx, agent);
    size_t count = 0;
    for (size_t i = 0; i < sides.count && count < AGENT_REPLICAS_MAX; i++) {
        if (!side_is_left_over(scene->state, agent, &sides.reports[i].view)) continue;
        memset(&ret[count], 0, sizeof *ret);
        memcpy(&ret[count].view, &sides.reports[i].view, sizeof ret->view);
        ret[count++].removes = true;
    }
    size_t removals = count;
    for (const struct volume *v = NULL; (v = state_replicated_after(scene->state, v));) {
        bool waits = !volume_has_side_on(v, agent) || !is_tended(v) || v->unconfirmed;
        for (size_t i = 0; !waits && i < removals; i++)
            waits = is_named(&ret[i].view, v->role, v->name);
        if (!waits && count < (size_t)2 * AGENT_REPLICAS_MAX) order_make(scene, v, agent, &ret[count++]);
    }
    return count;
}
