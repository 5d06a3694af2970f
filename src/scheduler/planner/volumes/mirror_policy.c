/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/volumes/mirror_policy.h"

#include <sys/param.h>

#include "scheduler/planner/volumes/point_placement.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/command.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/points/evicted_points.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/stock.h"
#include "scheduler/state/volumes/replicas.h"

#define SCAN_WORK      2000 /* points that one run examines */
#define STEP_WORK      100  /* a proposal counts as this many */
#define TRASH_WORK     20   /* and a search among the points of a name as this many */
#define CANDIDATES_MAX 256  /* machines that one search judges */

struct review {
    struct mirror_policy *policy;
    const struct state *state;
    const struct point *point;
    const struct agent *home;    /* may be NULL */
    const struct volume *volume; /* point_mirrored_volume */
    const struct point *trash;   /* without a volume: the replicas of the removed one, or NULL */
    int *work;
};

static struct mirror_machine machine_of(const struct review *r, const struct agent *agent) {
    if (!agent || agent->status != AGENT_ACTIVE || agent->silent) return (struct mirror_machine){0};
    return r->policy->machine_of(r->policy->ctx, agent);
}

/* Returns true. */
static bool step_propose(const struct review *r, Conclave__Log__PointMirror__What what, const uint8_t machine[16]) {
    *r->work -= STEP_WORK;
    r->policy->propose(r->policy->ctx, COMMAND(point_mirror, .point = r->point->id, .what = what,
                                               .machine = {16, (uint8_t *)(uintptr_t)machine}));
    return true;
}

static bool is_side(const struct review *r, const uint8_t machine[16]) {
    return r->volume && (uuid_same(r->volume->home, machine) || uuid_same(r->volume->secondary, machine));
}

static bool is_stored_at(const struct state *state, const struct point *point, const uint8_t machine[16]) {
    const struct mirror *mirror = point_mirror_at(state, point, machine);
    return uuid_same(point->home, machine) || (mirror && mirror_has_data(state, mirror));
}

static bool belongs_at(const struct review *r, const uint8_t machine[16]) {
    return r->trash ? is_stored_at(r->state, r->trash, machine) : is_side(r, machine);
}

/* A machine that is drained together with its volumes may be retired. Scheduled snapshots are taken again elsewhere,
 * and the points of a replicated volume follow its replicas. */
static bool is_evacuated(const struct review *r) {
    if (!r->home || !r->home->drained || !r->home->move_volumes) return false;
    return r->point->cause != POINT_CAUSE(SCHEDULE) && !r->point->replicated_bytes &&
           point_is_only_copy(r->state, r->point);
}

/* A host removal takes all points away, including the scheduled snapshots. */
static bool is_on_removed_host(const struct review *r) {
    const struct cluster_op *op = r->home && r->home->held ? state_op_running(r->state) : NULL;
    return op && op->kind == OP_HOST_REMOVE && !r->volume && r->point->cause != POINT_CAUSE(EXPORT) &&
           !point_is_mirrored(r->state, r->point);
}

static bool is_leaving(const struct review *r) {
    return r->point->leaving || is_evacuated(r) || is_on_removed_host(r);
}

/* ---- the home ---- */

static bool is_being_uploaded(const struct review *r) {
    const struct backup_repository *repository = state_backup_repository(r->state, r->point->role);
    return repository && repository->lease && repository->point == r->point->id;
}

/* Agents reconnect one by one after an election, so a missing link alone counts only if a restore is waiting. */
static bool home_is_away(const struct review *r) {
    if (!r->home || r->home->status != AGENT_ACTIVE || r->home->silent) return true;
    return !machine_of(r, r->home).is_connected && point_is_in_use(r->state, r->point);
}

static bool promotion_plan(const struct review *r) {
    const bool is_away = home_is_away(r);
    for (const struct mirror *m = NULL; (m = point_mirror_after(r->state, r->point, m));) {
        if (m->phase != MIRROR_STORED || !machine_of(r, mirror_agent(r->state, m)).is_connected) continue;
        const bool is_primary = r->volume && uuid_same(r->volume->home, m->home);
        const bool is_better = is_primary || (is_side(r, m->home) && !is_side(r, r->point->home));
        if (is_away || (is_better && !is_being_uploaded(r))) return step_propose(r, MIRROR_STEP(PROMOTE), m->home);
    }
    return false;
}

/* ---- mirrors that are no longer needed ---- */

/* The mirror on an earlier secondary stays until both of the volume's machines have the point. */
static bool is_obsolete(const struct review *r, const struct mirror *m) {
    const struct agent *agent = mirror_agent(r->state, m);
    if (!agent || agent_given_up(agent)) return true;
    switch ((enum mirror_phase)m->phase) {
    case MIRROR_FETCHING:
        return !belongs_at(r, m->home) || r->point->damaged || point_is_spare(r->state, r->point);
    case MIRROR_MOVING:
        return r->point->damaged || point_is_in_use(r->state, r->point) || agent->status != AGENT_ACTIVE ||
               (*m->error && !is_leaving(r));
    case MIRROR_STORED:
        return r->volume && !is_side(r, m->home) && is_stored_at(r->state, r->point, r->volume->home) &&
               is_stored_at(r->state, r->point, r->volume->secondary) && machine_of(r, r->home).is_connected;
    case MIRROR_REMOVING:
        break;
    }
    return false;
}

static bool drop_plan(const struct review *r) {
    for (const struct mirror *m = NULL; (m = point_mirror_after(r->state, r->point, m));)
        if (is_obsolete(r, m)) return step_propose(r, MIRROR_STEP(DROP), m->home);
    return false;
}

/* ---- new mirrors ---- */

static bool may_be_fetched(const struct review *r) {
    return point_is_usable(r->point) && r->point->measured && machine_of(r, r->home).has_mirrors &&
           !point_is_spare(r->state, r->point) && !point_is_in_use(r->state, r->point);
}

static bool side_plan(const struct review *r, const uint8_t machine[16]) {
    if (uuid_same(r->point->home, machine) || point_mirror_at(r->state, r->point, machine)) return false;
    return point_mirror_count(r->state, r->point) < POINT_MIRRORS_MAX &&
           machine_of(r, state_agent_by_uuid(r->state, machine)).has_mirrors && may_be_fetched(r) &&
           step_propose(r, MIRROR_STEP(ADD), machine);
}

/* The points of a removed volume stay as redundant as its replicas in the trash. The entry has no mirror if the other
 * replica was discarded, and the discarded writes are then the points that need one. */
static bool trash_sides_plan(const struct review *r) {
    if (side_plan(r, r->trash->home)) return true;
    for (const struct mirror *m = NULL; (m = point_mirror_after(r->state, r->trash, m));)
        if (mirror_has_data(r->state, m) && side_plan(r, m->home)) return true;
    return false;
}

/* ---- moves ---- */

/* Constraints that are no longer known may have confined the data to its machine. */
static bool may_receive(const struct review *r, const struct agent *agent) {
    if (agent == r->home || agent->ephemeral || agent->vacating || agent_drains(agent)) return false;
    return agent_is_remote(r->state, agent) == agent_is_remote(r->state, r->home) &&
           !agent_is_reserved_for_others(agent, r->point->role) &&
           point_constraints(r->state, r->point, agent) == CONSTRAINTS_MET;
}

/* Whether the point may soon be lost where it is. Otherwise it leaves only because it blocks a backup. */
static bool is_endangered(const struct review *r) {
    if (!machine_of(r, r->home).bytes || is_evacuated(r)) return true;
    return r->point->kind == POINT_KIND(TRASH) && !uuid_is_set(r->point->moved_from);
}

/* A point must not block the backups of its target as well, or it would move back and forth. */
static uint64_t space_offered(const struct review *r, const struct agent *agent) {
    const struct mirror_machine machine = machine_of(r, agent);
    uint64_t largest = 0;
    if (!machine.snapshot_space || is_endangered(r)) return machine.bytes;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(r->state, agent), v)); (*r->work)--)
        if (v->bytes > largest && volume_current(v) && volume_protection(r->state, v)) largest = v->bytes;
    return MIN(machine.bytes, machine.snapshot_space - MIN(machine.snapshot_space, largest));
}

/* Points that are on their way to the machine have not taken their space yet. */
static uint64_t space_left(const struct review *r, const struct agent *agent) {
    uint64_t bytes = space_offered(r, agent);
    for (const struct mirror *m = NULL; bytes && (m = agent_mirror_after(r->state, agent, m)); (*r->work)--) {
        const uint64_t needed = mirror_is_pending(m) && !*m->error ? state_point(r->state, m->point)->bytes : 0;
        bytes -= needed < bytes ? needed : bytes;
    }
    return bytes;
}

static const struct agent *target_find(const struct review *r) {
    const struct agent *best = NULL;
    uint64_t most = r->point->bytes;
    for (unsigned n = 0; n < CANDIDATES_MAX; n++, (*r->work)--) {
        const struct agent *agent = state_agent_next(r->state, r->policy->last_agent);
        r->policy->last_agent = agent ? agent->number : 0;
        if (!agent) break;
        if (machine_of(r, agent).bytes <= most || point_mirror_at(r->state, r->point, agent->uuid)) continue;
        const uint64_t bytes = space_left(r, agent);
        if (bytes <= most || !may_receive(r, agent)) continue;
        best = agent;
        most = bytes;
    }
    return best;
}

/* After a failure another machine is tried too, and the first that has the data becomes its home. */
static bool move_plan(const struct review *r) {
    const struct mirror *stored = NULL;
    for (const struct mirror *m = NULL; (m = point_mirror_after(r->state, r->point, m));) {
        if (m->phase == MIRROR_MOVING && !*m->error) return false;
        if (m->phase == MIRROR_STORED && machine_of(r, mirror_agent(r->state, m)).has_mirrors) stored = m;
    }
    if (!may_be_fetched(r)) return false;
    if (stored) return !r->volume && step_propose(r, MIRROR_STEP(MOVE), stored->home);
    const struct agent *target = point_mirror_count(r->state, r->point) < POINT_MIRRORS_MAX ? target_find(r) : NULL;
    return target && step_propose(r, MIRROR_STEP(MOVE), target->uuid);
}

bool mirror_policy_is_stranded(struct mirror_policy policy, const struct state *state, const struct point *point) {
    int work = 0;
    if (!point->leaving || !point->measured || point_mirror_after(state, point, NULL)) return false;
    policy.last_agent = 0;
    const struct review r = {&policy, state, point, point_agent(state, point), .work = &work};
    return !target_find(&r) && policy.last_agent == 0;
}

/* ---- the scan ---- */

static bool point_review(const struct review *r) {
    if (point_mirror_after(r->state, r->point, NULL) && (promotion_plan(r) || drop_plan(r))) return true;
    if (r->volume && (side_plan(r, r->volume->home) || side_plan(r, r->volume->secondary))) return true;
    if (is_leaving(r) && move_plan(r)) return true;
    return r->trash && trash_sides_plan(r);
}

bool mirror_policy_run(struct mirror_policy *policy, const struct state *state) {
    for (int work = SCAN_WORK; work > 0 && state_keeps_mirrors(state); work--) {
        const struct point *point = state_point_next(state, policy->last_point);
        policy->last_point = point ? point->number : 0;
        if (!point) break;
        if (point_is_backup(point)) continue;
        const struct volume_list *family = state_family(state, point->role, point->name);
        const bool may_be_replicated = family && family->replicated;
        const struct volume *volume = may_be_replicated ? point_mirrored_volume(state, point) : NULL;
        if (may_be_replicated) work -= (int)family->count;
        const struct point *trash = volume ? NULL : point_mirrored_trash(state, point);
        if (!volume && point_is_of_replicated_volume(point)) work -= TRASH_WORK;
        (void)point_review(&(struct review){policy, state, point, point_agent(state, point), volume, trash, &work});
    }
    return policy->last_point != 0;
}
