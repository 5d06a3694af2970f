/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/replica_plan.h"

#include <stdio.h>

#include "scheduler/planner/mount_groups.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/replica_secondary.h"
#include "scheduler/planner/replica_status.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/drain.h"

#define CONVERSION_FAILURE_MS 3000   /* in which the tasks that waited fail, and so count against their version */
#define BLOCKED_MS            30000  /* An agent that has not responded for this long may be blocked by its disk. */
#define FOLLOW_MS             120000 /* after a failover, in which the volumes that are mounted with it follow */
#define PERCENT_NEWS          5
#define SIZE_NEWS             32 /* a size is news when it has changed by this part */

static bool plan(const struct volume_status *vs, Conclave__Log__ReplicaStep__What what, const char *why,
                 struct replica_plan *ret) {
    conclave__log__replica_step__init(&ret->step);
    ret->hands_over = false;
    ret->step.volume = vs->v->number;
    ret->step.epoch = vs->v->epoch;
    ret->step.what = what;
    if (why && why != ret->why) (void)snprintf(ret->why, sizeof ret->why, "%s", why);
    ret->step.why = why ? ret->why : NULL;
    return true;
}

/* ---- after a restore ---- */

/* A view of this incarnation means that the masters were rolled back. The volume may then have had two histories, so
 * the highest epoch is not enough: the side must itself have accepted the primary. */
static bool is_accounted_for(const struct volume_status *vs, const struct side_status *side) {
    const struct replica_view *view = side->any ? &side->any->view : NULL;
    if (!view || view->epoch > vs->v->epoch) return false;
    if (view->origin != state_origin(vs->state)) return true;
    if (side == &vs->primary && vs->v->secondary_current && !view->current) return false;
    return uuid_same(view->primary, vs->v->home);
}

static bool confirmation_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct volume *v = vs->v;
    if (!vs->primary.all.reported || !vs->scene->all_reported) return false;
    if (!vs->primary.any && (v->stage == STAGE_FILLING || v->found == FOUND(KEPT)))
        return plan(vs, REPLICA_STEP(PLAIN), NULL, ret);
    return is_accounted_for(vs, &vs->primary) && (!uuid_is_set(v->secondary) || is_accounted_for(vs, &vs->secondary)) &&
           plan(vs, REPLICA_STEP(CONFIRM), NULL, ret);
}

/* ---- what the primary asks for ---- */

static const char *stale_cause(const struct volume_status *vs) {
    const struct replica_report *p = vs->primary.now;
    if (is_rolled_back(&vs->secondary)) return "the secondary's disk was rolled back";
    if (is_stalled(&vs->secondary)) return "the secondary's disk is not completing writes";
    if (!p->connected) return "the connection between the replicas was lost";
    return p->peer_disk == DISK_DISKLESS ? "the secondary's disk failed" : "its secondary has to catch up";
}

static bool secondary_name(const struct volume_status *vs, const struct agent *agent, const char *why,
                           struct replica_plan *ret) {
    (void)plan(vs, REPLICA_STEP(SECONDARY), why, ret);
    ret->step.has_agent = agent != NULL;
    ret->step.agent = agent ? agent->number : 0;
    return true;
}

static bool last_secondary_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct agent *last = state_agent_by_uuid(vs->state, vs->primary.now->view.secondary);
    if (last && !agent_given_up(last))
        return secondary_name(vs, last, "it may have writes that the primary lacks", ret);
    return !vs->v->waits && plan(vs, REPLICA_STEP(WAIT), NULL, ret);
}

static bool ask_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct replica_report *p = vs->primary.now;
    if (p && !uuid_same(p->view.secondary, vs->v->secondary)) return last_secondary_plan(vs, ret);
    switch (p ? p->ask : ASK_NOTHING) {
    case ASK_ALONE:
        /* Its disk may be hung, and then only the secondary can serve. */
        if (vs->v->secondary_current && is_stalled(&vs->primary)) return false;
        return plan(vs, REPLICA_STEP(ALONE), vs->v->secondary_current ? stale_cause(vs) : NULL, ret);
    case ASK_CURRENT:
        return !vs->secondary.suspect && plan(vs, REPLICA_STEP(CURRENT), NULL, ret);
    case ASK_WAIT:
        return plan(vs, REPLICA_STEP(WAIT), NULL, ret);
    case ASK_CONVERTED:
        return plan(vs, STEP_CONVERTED, NULL, ret);
    case ASK_CONVERSION_FAILED:
        return vs->primary.all.steady_ms >= CONVERSION_FAILURE_MS && plan(vs, STEP_CONVERSION_FAILED, p->error, ret);
    case ASK_NOTHING:
        break;
    }
    return false;
}

/* ---- changing roles ---- */

/* Returns why the secondary should take over, or NULL. Its report is of this epoch. */
static const char *swap_cause(const struct volume_status *vs) {
    const struct replica_report *p = vs->primary.now, *s = vs->secondary.now;
    if (!vs->primary.agent || agent_given_up(vs->primary.agent)) return "the primary's machine was marked as gone";
    if (replica_condition_of(vs, CHOICE_PRIMARY).is_dead)
        return "neither the masters nor the secondary can reach the primary";
    if (vs->primary.evidence.probe == PROBE_HUNG) return "the primary's disk is hung";
    if (vs->primary.all.timed_out && vs->primary.all.unheard_ms >= BLOCKED_MS && s->evidence.idle)
        return "the primary's machine is not responding, and the secondary is receiving no writes from it";
    if (p && is_rolled_back(&vs->primary) && !p->connected) return "the primary's disk was rolled back";
    if (p && p->evidence.trust == TRUST_REBOOTED && !p->complete && !p->connected && !s->connected)
        return "the primary's machine rebooted";
    if (p ? p->disk == DISK_DISKLESS && (p->primary || *p->error)
          : is_unheard(&vs->primary) && s->peer_disk == DISK_DISKLESS)
        return "the primary's disk failed";
    if (p && vs->v->waits && !p->complete) return "its primary has restarted, and cannot reach its secondary";
    bool arrives = vs->v->phase == VOLUME_MOVING && uuid_same(vs->v->target, vs->v->secondary);
    return arrives && !volume_task_after(vs->state, vs->v, NULL) ? "it was moved" : NULL;
}

static bool companions_are_at_rest(const struct volume_status *vs) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    for (uint32_t i = 0, count = volume_companions(vs->state, vs->v, all); i < count; i++)
        if (volume_task_after(vs->state, all[i], NULL)) return false;
    return true;
}

static bool swap_plan(const struct volume_status *vs, struct replica_plan *ret) {
    if (!replica_condition_of(vs, CHOICE_SECONDARY).can_take_over) return false;
    const char *why = swap_cause(vs);
    if (!why || !companions_are_ready(vs)) return false;
    bool is_planned = vs->v->phase == VOLUME_MOVING && vs->primary.now && vs->primary.now->complete;
    return (!is_planned || companions_are_at_rest(vs)) && plan(vs, REPLICA_STEP(SWAP), why, ret);
}

/* Ends the wait of a primary whose secondary has nothing to offer. The primary has not written since WAIT, which both
 * reports are newer than. */
static bool trust_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct replica_report *p = vs->primary.now, *s = vs->secondary.now;
    if (!vs->v->waits || !p || !s || !replica_sides_same(&p->view, &s->view) || s->connected) return false;
    if (is_rolled_back(&vs->primary) || p->disk < DISK_OUTDATED) return false;
    if (!is_rolled_back(&vs->secondary))
        return s->disk == DISK_INCONSISTENT && plan(vs, REPLICA_STEP(TRUST), NULL, ret);
    /* If the primary's disk has failed, the restored side may have been the only one with the latest writes. */
    return p->evidence.trust == TRUST_REBOOTED && !s->evidence.ahead &&
           plan(vs, REPLICA_STEP(TRUST), "the secondary's disk was rolled back", ret);
}

/* The record names one side at a time, and keeps it until that side reports otherwise or is replaced. */
static bool rollback_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct side_status *side = is_rolled_back(&vs->primary) ? &vs->primary : &vs->secondary;
    const uint8_t *recorded = vs->v->rolled_back;
    if (!state_cares_for_replicas(vs->state)) return false;
    if (is_rolled_back(side) ? uuid_same(recorded, side->agent->uuid) : !uuid_is_set(recorded)) return false;
    if (uuid_is_set(recorded) && uuid_same(recorded, vs->v->home) && !vs->primary.now) return false;
    if (!is_rolled_back(side) && uuid_same(recorded, vs->v->secondary) && !vs->secondary.now) return false;
    (void)plan(vs, REPLICA_STEP(PROGRESS), NULL, ret);
    ret->step.has_rolled_back = true;
    ret->step.rolled_back = is_rolled_back(side) ? side->agent->number : 0;
    return true;
}

bool replica_plan_urgent(const struct replica_scene *scene, const struct volume *volume, struct replica_plan *ret) {
    const struct volume_status vs = volume_status_of(scene, volume);
    if (!volume_is_managed(volume) || volume_is_disputed(scene, volume)) return false;
    if (volume->unconfirmed) return confirmation_plan(&vs, ret);
    return rollback_plan(&vs, ret) || ask_plan(&vs, ret) || swap_plan(&vs, ret) || trust_plan(&vs, ret);
}

/* ---- the secondary's machine ---- */

static bool secondary_plan(const struct volume_status *vs, uint32_t *cursor, struct replica_plan *ret) {
    const struct replica_report *p = vs->primary.now;
    if (vs->v->stage != STAGE_READY || vs->v->waits || !p || !p->open || !p->complete || is_stalled(&vs->primary))
        return false;
    const struct secondary_change change = secondary_change_find(vs, cursor);
    return change.why && secondary_name(vs, change.agent, change.why, ret);
}

/* Whether a volume that is mounted with this one has just failed over without it, and cannot fail back. A fault that
 * affects one device, or an idle volume on a failed disk, causes that. */
static bool is_left_behind(const struct volume_status *vs) {
    const struct volume_list *there = state_volumes_of(vs->state, vs->secondary.agent);
    if (!mount_groups_join(vs->scene->groups, vs->v, vs->v)) return false;
    for (const struct volume *other = NULL; (other = neighbour_after(there, other));) {
        if (!other->failover_ms || vs->scene->cluster_ms >= other->failover_ms + FOLLOW_MS) continue;
        if (other->secondary_current || other->syncing || other->phase != VOLUME_KEPT) continue;
        if (uuid_same(other->secondary, vs->v->home) && mount_groups_join(vs->scene->groups, vs->v, other))
            return vs->v->failover_ms < other->failover_ms;
    }
    return false;
}

/* A move that has failed or was cancelled is not begun again. */
static bool hand_over_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct agent *from = vs->primary.agent, *to = vs->secondary.agent;
    if (vs->v->phase != VOLUME_KEPT || *vs->v->failure || !vs->primary.all.reported || !to) return false;
    if (!agent_sheds_copies(from, false) && !from->shutdown_wall_ms && !is_left_behind(vs)) return false;
    if (agent_drains(to) || to->vacating || to->shutdown_wall_ms || !companions_are_ready(vs)) return false;
    ret->hands_over = placement_of_standby(vs->state, vs->v, to, NULL).misfit == MISFIT_NONE;
    return ret->hands_over;
}

/* ---- growing ---- */

static bool growth_plan(const struct volume_status *vs, struct replica_plan *ret) {
    if (!vs->v->growth || !vs->primary.now || (vs->v->secondary_current && !vs->secondary.now)) return false;
    /* The present size is logged first, so that the new one is not shown before it is real. */
    if (state_config(vs->state)->level >= REPLICA_SIZES_LEVEL && vs->primary.now->usable_size && !vs->v->usable_size)
        return false;
    return volume_growth_wait(vs, vs->v->growth) == GROWTH_READY && plan(vs, REPLICA_STEP(GROW), NULL, ret);
}

/* ---- verifies and repairs ---- */

static bool has_busy_side(const struct side_status *side) {
    for (size_t i = 0; i < side->all.count; i++)
        if (side->all.reports[i].syncing) return true;
    return false;
}

/* An older agent would not throttle it. Apply enforces the limit for each machine; the reports only spare it most of
 * the proposals. */
static bool verify_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct volume *v = vs->v;
    uint64_t configured_ms = state_config(vs->state)->volume_verify_ms;
    if (!state_cares_for_replicas(vs->state) || !v->secondary_current || v->verify != v->verified) return false;
    if (vs->scene->cluster_ms < v->verified_ms + (configured_ms ? configured_ms : VERIFY_INTERVAL_MS)) return false;
    const struct replica_report *p = vs->primary.now;
    if (!p || !p->evidence.given || !p->open || !p->connected || has_busy_side(&vs->primary) ||
        has_busy_side(&vs->secondary))
        return false;
    (void)plan(vs, REPLICA_STEP(VERIFY), NULL, ret);
    ret->step.has_verify_mode = true;
    ret->step.verify_mode = VERIFY_SCHEDULED;
    return true;
}

static bool repair_end_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct replica_report *p = vs->primary.now;
    if (!p || vs->v->repair == vs->v->repaired || p->repaired != vs->v->repair) return false;
    (void)plan(vs, REPLICA_STEP(PROGRESS), p->repair_failed ? p->error : NULL, ret);
    ret->step.has_repaired = true;
    ret->step.repaired = p->repaired;
    return true;
}

/* ---- what people are shown ---- */

static const char *trouble_of(const struct volume_status *vs, const struct side_status *side) {
    if (side->any && *side->any->error) return side->any->error;
    return side_lacks_room(side, vs->v->growth)
               ? "its disk has too little free space for the new x-size; make room, or lower that"
               : NULL;
}

static void trouble_say(const struct volume_status *vs, char ret[VOLUME_FAILURE_MAX + 1]) {
    const struct side_status *side = trouble_of(vs, &vs->primary) ? &vs->primary : &vs->secondary;
    const char *trouble = trouble_of(vs, side);
    ret[0] = '\0';
    if (trouble) (void)snprintf(ret, VOLUME_FAILURE_MAX + 1, "%.64s: %s", side->agent->hostname, trouble);
}

static bool differs_by(uint64_t a, uint64_t b, uint64_t least) {
    return (a > b ? a - b : b - a) > least;
}

struct sizes {
    uint64_t usable, converted;
    enum growth_wait wait;
};

/* The last known size stays until the primary reports another, unless its agent is too old to ever do so. */
static struct sizes sizes_of(const struct volume_status *vs, const struct replica_report *p) {
    struct sizes ret = {0};
    if (state_config(vs->state)->level < REPLICA_SIZES_LEVEL) return ret;
    if (p->evidence.device_bytes || !p->open) ret.usable = p->usable_size ? p->usable_size : vs->v->usable_size;
    if (vs->v->stage != STAGE_READY) ret.converted = p->converted_bytes;
    if (volume_is_growing(vs->v)) ret.wait = volume_growth_wait(vs, vs->v->growth);
    return ret;
}

/* Apply and the readers see no reports. They need this to let a backup replace a volume, and to give the right advice.
 * The primary counts as unusable when it is dead and cannot fail over. Another replica whose agent is not connected
 * keeps its last judgment. */
static bool unusable_plan(const struct volume_status *vs, struct replica_plan *ret) {
    uint32_t unusable = 0;
    if (!state_keeps_replica_images(vs->state)) return false;
    const bool is_dead = replica_condition_of(vs, CHOICE_PRIMARY).is_dead;
    for (enum replica_choice side = CHOICE_SECONDARY; is_dead && side <= CHOICE_PREVIOUS; side++) {
        const struct replica_condition condition = replica_condition_of(vs, side);
        if (condition.is_reported ? condition.fault != NULL : volume_side_is_unusable(vs->v, side))
            unusable |= 1u << side;
    }
    if (is_dead && !volume_can_fail_over(vs)) unusable |= 1u << CHOICE_PRIMARY;
    if (unusable == vs->v->unusable) return false;
    (void)plan(vs, REPLICA_STEP(PROGRESS), NULL, ret);
    ret->step.has_unusable = true;
    ret->step.unusable = unusable;
    return true;
}

static bool progress_plan(const struct volume_status *vs, struct replica_plan *ret) {
    const struct volume *v = vs->v;
    /* A side with a hung disk may be unable to take a new epoch. */
    const struct replica_report *p = is_stalled(&vs->primary) ? vs->primary.any : vs->primary.now;
    if (!p) return false;
    trouble_say(vs, ret->why);
    bool verified = p->verified == v->verify && v->verified != v->verify;
    bool measured = p->bytes && differs_by(p->bytes, v->bytes, v->bytes / SIZE_NEWS);
    const struct sizes sizes = sizes_of(vs, p);
    bool resized =
        sizes.usable != v->usable_size || sizes.converted != v->converted_bytes || sizes.wait != v->growth_wait;
    if (!verified && !measured && !resized && !strcmp(ret->why, v->trouble) && p->syncing == v->syncing &&
        !differs_by(p->percent, v->synced_percent, PERCENT_NEWS - 1))
        return false;
    (void)plan(vs, REPLICA_STEP(PROGRESS), *ret->why ? ret->why : NULL, ret);
    ret->step.has_synced_percent = p->syncing;
    ret->step.synced_percent = p->percent;
    ret->step.has_bytes = measured;
    ret->step.bytes = p->bytes;
    ret->step.has_verified = ret->step.has_differing = verified;
    ret->step.verified = verified ? p->verified : 0;
    ret->step.differing = p->differing;
    ret->step.has_usable_size = sizes.usable != 0;
    ret->step.usable_size = sizes.usable;
    ret->step.has_converted_bytes = sizes.converted != 0;
    ret->step.converted_bytes = sizes.converted;
    ret->step.has_growth_wait = sizes.wait != GROWTH_READY;
    ret->step.growth_wait = sizes.wait;
    return true;
}

bool replica_plan_routine(const struct replica_scene *scene, const struct volume *volume, uint32_t *cursor,
                          struct replica_plan *ret) {
    const struct volume_status vs = volume_status_of(scene, volume);
    if (!volume_is_managed(volume) || volume_is_disputed(scene, volume) || volume->unconfirmed) return false;
    return unusable_plan(&vs, ret) || secondary_plan(&vs, cursor, ret) || hand_over_plan(&vs, ret) ||
           growth_plan(&vs, ret) || progress_plan(&vs, ret) || repair_end_plan(&vs, ret) || verify_plan(&vs, ret);
}
