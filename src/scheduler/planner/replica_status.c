/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/replica_status.h"

#include "scheduler/planner/placement.h"
#include "wire/health/volumes.h"

struct side_status side_status_of(const struct replica_scene *scene, const struct volume *v,
                                  const struct agent *agent) {
    struct side_status ret = {.agent = agent, .all.unheard_ms = UINT64_MAX};
    if (agent) ret.all = scene->sides_of(scene->ctx, agent);
    for (size_t i = 0; i < ret.all.count && !ret.any; i++)
        if (uuid_same(ret.all.reports[i].view.mark, v->mark)) ret.any = &ret.all.reports[i];
    if (!ret.any) return ret;
    const struct replica_view *view = &ret.any->view;
    if (view->epoch == v->epoch && view->origin == state_origin(scene->state)) ret.now = ret.any;
    ret.evidence = ret.any->evidence;
    ret.paired = (uuid_same(view->primary, v->home) && uuid_same(view->secondary, v->secondary)) ||
                 (uuid_same(view->primary, v->secondary) && uuid_same(view->secondary, v->home));
    return ret;
}

/* Keeps each entry with its agent when the roles change, and clears that of an agent that no longer has a side. */
static void witnesses_align(struct replica_witnesses *w, const struct volume *v) {
    if (uuid_same(w->secondary.agent, v->home) || uuid_same(w->primary.agent, v->secondary))
        *w = (struct replica_witnesses){.primary = w->secondary, .secondary = w->primary};
    if (!uuid_same(w->primary.agent, v->home)) w->primary.stamp = (struct replica_stamp){0};
    if (!uuid_same(w->secondary.agent, v->secondary)) w->secondary.stamp = (struct replica_stamp){0};
    memcpy(w->primary.agent, v->home, sizeof v->home);
    memcpy(w->secondary.agent, v->secondary, sizeof v->secondary);
}

/* A side finds out by itself, from its next order. Until then its report must not count, because a machine that was
 * restored with its memory still calls its disk complete. */
static void side_judge(struct side_status *side, const struct side_status *peer, struct replica_stamp *seen) {
    const struct replica_evidence *e = &side->evidence;
    if (e->durable) stamp_raise(seen, e->for_leader);
    side->leader_saw = *seen;
    bool behind = stamp_less(e->for_leader, *seen) || (peer->paired && stamp_less(e->for_peer, peer->evidence.of_peer));
    side->suspect = e->given && behind && !is_rolled_back(side);
    if (side->suspect) side->now = NULL;
}

struct volume_status volume_status_of(const struct replica_scene *scene, const struct volume *v) {
    struct volume_status ret = {scene, scene->state, v, side_status_of(scene, v, volume_agent(scene->state, v)),
                                side_status_of(scene, v, volume_secondary(scene->state, v))};
    struct replica_witnesses *witnesses = scene->witnesses_of(scene->ctx, v);
    witnesses_align(witnesses, v);
    side_judge(&ret.primary, &ret.secondary, &witnesses->primary.stamp);
    side_judge(&ret.secondary, &ret.primary, &witnesses->secondary.stamp);
    return ret;
}

static struct side_fault side_fault_of(const struct side_status *side) {
    return (struct side_fault){side, volume_side_fault(side->paired && !side->suspect ? side->any : NULL)};
}

struct side_fault volume_unlogged_fault(const struct volume_status *vs) {
    const struct volume *v = vs->v;
    if (v->phase > VOLUME_MOVING || v->stage != STAGE_READY || v->unconfirmed || v->waits ||
        !volume_secondary_is_current(v))
        return (struct side_fault){0};
    const struct side_fault secondary = side_fault_of(&vs->secondary);
    return secondary.text && vs->primary.any ? secondary : side_fault_of(&vs->primary);
}

/* What is only full may get room, and is better than a machine that is dead. */
static bool could_run_on(const struct volume_status *vs, const struct volume *v, const struct agent *agent) {
    enum misfit misfit = placement_of_standby(vs->state, v, agent, NULL).misfit;
    return misfit == MISFIT_NONE || misfit == MISFIT_FULL;
}

bool companions_are_ready(const struct volume_status *vs) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    if (volume_swap_hindrance(vs->state, vs->v)) return false;
    for (uint32_t i = 0, count = volume_companions(vs->state, vs->v, all); i < count; i++) {
        const struct replica_report *s = volume_status_of(vs->scene, all[i]).secondary.now;
        if (!s || !s->complete || !could_run_on(vs, all[i], vs->secondary.agent)) return false;
    }
    return true;
}

/* ---- growth ---- */

static bool has_disk(const struct side_status *side) {
    return side->any && side->any->disk > DISK_DISKLESS;
}

bool side_lacks_room(const struct side_status *side, uint64_t bytes) {
    return has_disk(side) && side->all.room < bytes;
}

/* A size cannot be taken back, so the log gets none that a machine is known to have no room for. Nor does it get one
 * that the primary cannot apply now. */
enum growth_wait volume_growth_wait(const struct volume_status *vs, uint64_t bytes) {
    const struct replica_report *p = vs->primary.any;
    if (!has_disk(&vs->primary) || vs->v->waits || vs->v->unconfirmed) return GROWTH_PRIMARY_DOWN;
    if (side_lacks_room(&vs->primary, bytes)) return GROWTH_PRIMARY_FULL;
    if (!uuid_is_set(vs->v->secondary)) return GROWTH_READY;
    if (side_lacks_room(&vs->secondary, bytes)) return GROWTH_SECONDARY_FULL;
    if (p->syncing) return GROWTH_SYNCING;
    if (vs->v->secondary_current) return has_disk(&vs->secondary) ? GROWTH_READY : GROWTH_SECONDARY_SILENT;
    if (p->connected && p->peer_disk > DISK_DISKLESS) return GROWTH_SYNCING;
    return p->evidence.device_bytes ? GROWTH_READY : GROWTH_OLD_AGENT;
}

/* ---- whether a replica can be used ---- */

static const char *side_refusal(const struct side_status *side) {
    const struct replica_report *r = side->any;
    if (!side->all.reported) return "its agent is not connected, so its data cannot be checked";
    if (!r) return "it has no replica of the volume (if neither machine has one, run conclave volume rm)";
    if (side->evidence.probe == PROBE_HUNG) return "its disk is hung";
    if (r->disk == DISK_DISKLESS && *r->error && !is_rolled_back(side)) return "its disk has failed";
    if (r->disk == DISK_INCONSISTENT && !side->evidence.usable)
        return "its replica is inconsistent because a resync has not finished";
    return NULL;
}

/* The log knows only when a secondary was named, so the replica's own record of its age counts first. */
struct replica_condition replica_condition_of(const struct volume_status *vs, enum replica_choice choice) {
    const struct volume *v = vs->v;
    const struct side_status previous = side_status_of(vs->scene, v, volume_side_agent(vs->state, v, CHOICE_PREVIOUS));
    const struct side_status *side = choice == CHOICE_PRIMARY ? &vs->primary : &vs->secondary;
    const struct side_status *peer = choice == CHOICE_PRIMARY ? &vs->secondary : &vs->primary;
    if (choice == CHOICE_PREVIOUS) side = &previous;
    const bool is_linked = choice != CHOICE_PREVIOUS && peer->any && peer->any->connected;
    struct replica_condition ret = {
        .agent = side->agent, .is_reported = side->all.reported, .fault = side_refusal(side)};
    ret.is_dead = !side->agent || agent_given_up(side->agent) || (is_unheard(side) && !is_linked);
    if (choice == CHOICE_SECONDARY)
        ret.can_take_over = v->secondary_current && side->now && side->now->complete && !is_stalled(side);
    ret.is_outdated =
        choice == CHOICE_PREVIOUS || is_rolled_back(side) || (choice == CHOICE_SECONDARY && !v->secondary_current);
    if (!ret.is_outdated) return ret;
    if (choice == CHOICE_PREVIOUS) ret.current_wall_ms = v->previous_wall_ms;
    if (side->any && side->any->current_wall_ms) ret.current_wall_ms = side->any->current_wall_ms;
    return ret;
}

bool volume_can_fail_over(const struct volume_status *vs) {
    return replica_condition_of(vs, CHOICE_SECONDARY).can_take_over && companions_are_ready(vs);
}

struct replica_condition replica_best_standby(const struct volume_status *vs) {
    const struct replica_condition secondary = replica_condition_of(vs, CHOICE_SECONDARY);
    const struct replica_condition previous = replica_condition_of(vs, CHOICE_PREVIOUS);
    if (secondary.fault && previous.fault) return (struct replica_condition){0};
    if (secondary.fault) return previous;
    const bool is_newer = secondary.is_outdated && previous.current_wall_ms > secondary.current_wall_ms;
    return !previous.fault && is_newer ? previous : secondary;
}

/* ---- requests of operators ---- */

/* Apply knows only the log. It would call a primary well that has just stopped, and it would take a fault of the
 * secondary for one of the primary. */
const char *replica_choice_refusal(const struct replica_scene *scene, const struct volume *v,
                                   enum replica_choice choice) {
    const struct volume_status vs = volume_status_of(scene, v);
    const struct side_status *primary = &vs.primary;
    bool in_doubt = v->waits || v->unconfirmed || is_rolled_back(primary);
    if (!volume_on_device(v) || (choice == CHOICE_PRIMARY && !in_doubt)) return NULL;
    const char *fault = replica_condition_of(&vs, choice).fault;
    if (fault || in_doubt) return fault;
    if (!primary->agent || primary->agent->status != AGENT_ACTIVE || primary->agent->silent) return NULL;
    if (primary->now && !is_stalled(primary)) {
        bool serves = *v->trouble && primary->now->open && !*primary->now->error;
        return serves ? "the primary is still active, and its newer writes would be lost" : NULL;
    }
    if (*v->trouble) return NULL;
    const bool is_dead = replica_condition_of(&vs, CHOICE_PRIMARY).is_dead;
    if (is_unheard(primary) && !is_dead)
        return "the primary's agent is not responding, but its replica is still connected; start that agent, or retry "
               "shortly";
    if (volume_can_fail_over(&vs))
        return "the primary has only just stopped responding; wait for a failover, or retry shortly";
    if (!is_dead) return "the primary may still be running; retry shortly";
    if (state_keeps_replica_images(scene->state)) return NULL;
    return "below feature level 6, the primary's agent must be marked as unreachable first; retry in a minute";
}

const char *replica_repair_refusal(const struct replica_scene *scene, const struct volume *v) {
    const struct side_status primary = side_status_of(scene, v, volume_agent(scene->state, v));
    if (!primary.any) return "the primary's agent is not connected";
    if (!primary.evidence.given) return "the primary's agent is older than 0.4.0 and must be upgraded first";
    return primary.any->primary && !is_stalled(&primary) ? NULL : "its primary is not ready";
}
