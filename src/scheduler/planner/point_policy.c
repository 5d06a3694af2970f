/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/point_policy.h"

#include <string.h>
#include <sys/param.h>

#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/backups/backup_groups.h"
#include "scheduler/state/command.h"
#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/replicas.h"

#define OPERATION_WAIT_MS 3600000
#define POINT_WORK        20000 /* records that one run examines */
#define VOLUME_WORK       500
#define PROTECTION_WORK   100

/* ---- expiry ---- */

/* A volume that was restored from the trash has a new mark, but the same writers. */
static bool are_of_one_volume(const struct point *a, const struct point *b) {
    return uuid_same(a->mark, b->mark) || (*a->writers && !strcmp(a->writers, b->writers));
}

/* Whether `stack rollback --with-data` would use the point to undo a revision that is still in the history. */
static bool precedes_revision(const struct state *state, const struct point *point) {
    const struct stack_record *stack = point->ticket ? state_stack(state, point->role, point->stack) : NULL;
    for (const struct revision *r = stack ? stack_latest(stack) : NULL; r; r = stack_revision(stack, r->ordinal - 1))
        if (r->ticket == point->ticket || r->data_ticket == point->ticket) return true;
    return false;
}

/* Only snapshots that could be restored now count, so failures never push out the last good one. A successor must be
 * later both in the log and by its clock, because either order alone can be wrong. The snapshots of one-off commands
 * have no revision, and do not push out those that have one. */
static bool is_superseded(const struct state *state, const struct point *point, uint64_t cluster_ms, int *work) {
    if (!point->keep) return false;
    uint32_t keep = snapshot_keep(state, point), successors = 0;
    if (point->keep > keep) keep = point->keep;
    bool is_recent = cluster_ms < time_add(point->since_ms, DEPLOYMENT_SNAPSHOT_KEEP_MS);
    if (point->cause == POINT_CAUSE(DEPLOYMENT) && is_recent && keep < STACK_REVISIONS) keep = STACK_REVISIONS;
    const bool has_revision = precedes_revision(state, point);
    for (const struct point *p = point; successors < keep && (p = point_of_name_after(state, p->role, p->name, p));
         (*work)--) {
        if (p->cause != point->cause || !point_is_usable(p) || !point_is_newer(p, point) ||
            !are_of_one_volume(p, point))
            continue;
        if (has_revision && !precedes_revision(state, p)) continue;
        const struct agent *agent = point_agent(state, p);
        successors += agent && agent->status == AGENT_ACTIVE;
    }
    return successors >= keep;
}

static bool is_being_uploaded(const struct state *state, const struct point *point) {
    const struct backup_repository *r = state_backup_repository(state, point->role);
    return r && r->lease && r->point == point->id;
}

static bool has_expired(const struct state *state, const struct point *point, uint64_t cluster_ms, int *work) {
    const struct volume_list *family = point->orphaned ? state_family(state, point->role, point->name) : NULL;
    if (family) *work -= (int)family->count;
    bool expired = cluster_ms >= point_expiry_ms(state, point) || is_superseded(state, point, cluster_ms, work);
    if (expired) *work -= VOLUME_JOBS_ACTIVE_MAX;
    return expired && !point_is_in_use(state, point) && !is_being_uploaded(state, point);
}

static void points_scan(struct point_policy *policy, const struct state *state, uint64_t cluster_ms) {
    uint64_t expired[COMMAND_POINTS_MAX], gone[COMMAND_POINTS_MAX];
    size_t expired_count = 0, gone_count = 0;
    for (int work = POINT_WORK; work > 0 && expired_count + gone_count < COMMAND_POINTS_MAX; work -= 10) {
        const struct point *point = state_point_next(state, policy->last_point);
        policy->last_point = point ? point->number : 0;
        if (!point) break;
        if (point_is_backup(point)) continue;
        const struct agent *agent = point_agent(state, point);
        if (!agent || agent_given_up(agent))
            gone[gone_count++] = point->id;
        else if (!point->removing && has_expired(state, point, cluster_ms, &work))
            expired[expired_count++] = point->id;
    }
    if (expired_count)
        policy->propose(policy->ctx, COMMAND(point_remove, .points = expired, .n_points = expired_count,
                                             .reason = POINT_REMOVAL(EXPIRY)));
    if (gone_count)
        policy->propose(policy->ctx, COMMAND(point_remove, .points = gone, .n_points = gone_count,
                                             .reason = POINT_REMOVAL(AGENT_GONE)));
}

/* ---- the schedule ---- */

/* A snapshot waits for a move, conversion or restore to end, and for a machine to return. */
static bool is_ready(const struct point_policy *policy, const struct state *state, const struct volume *v) {
    if (v->phase != VOLUME_KEPT || volume_awaited(v, VOLUME_TO_SCHEDULE)) return false;
    const struct agent *agent = volume_agent(state, v);
    return agent && agent->capabilities && agent->status == AGENT_ACTIVE && !agent->silent &&
           policy->is_connected(policy->ctx, agent);
}

/* A reboot would interrupt the upload. A step that hangs must not stop the backups, so the wait is limited. */
static bool waits_for_operation(const struct state *state, const struct volume *v, uint64_t wall_ms) {
    const struct cluster_op *op = volume_agent(state, v)->held ? state_op_running(state) : NULL;
    return op && wall_ms >= op->held_wall_ms && wall_ms - op->held_wall_ms < OPERATION_WAIT_MS;
}

static bool is_due(const struct point_policy *policy, const struct state *state, const struct volume *v,
                   uint64_t wall_ms) {
    return volume_has_data(v) && wall_ms >= volume_snapshot_due_ms(state, v, wall_ms) && is_ready(policy, state, v) &&
           !waits_for_operation(state, v, wall_ms);
}

/* A new snapshot replaces those that await their upload. If the schedule is faster than the uploads, a group would then
 * never be complete, so the schedule waits for a group that is partly uploaded and has not failed. */
static bool group_is_uploading(const struct state *state, const struct volume *volume, int *work) {
    bool has_begun = false;
    unsigned members = 0, remaining = 0;
    if (backups_suspension(state)) return false;
    const struct backup_target *target = state_backup_target(state);
    if (backup_run_is_active(target) && volume->snapshot_run < target->run) return false; /* the run needs its own */
    if ((!volume->upload_point && !volume->staged_backup) || backup_limit_fault(state, volume->role)) return false;
    *work -= (int)volume->neighbours->count / 10;
    for (const struct volume *v = NULL; (v = neighbour_after(volume->neighbours, v));) {
        if (!volumes_share_backup_group(state, volume, v)) continue;
        const struct point *point = volume_upload_point(state, v);
        bool is_running = point && is_being_uploaded(state, point);
        if (v->upload_point && !is_running && (!point || v->backup_retry_ms || !uuid_same(point->home, v->home)))
            return false;
        members++;
        remaining += point != NULL;
        has_begun |= is_running || !point;
    }
    return members > 1 && remaining && has_begun;
}

/* A running upload keeps its snapshot on the disk. If two copies do not fit, the next snapshot waits for the upload
 * here, because a job that waited on the agent would delay the other volumes of that machine. */
static bool group_lacks_space(const struct point_policy *policy, const struct state *state, const struct volume *volume,
                              int *work) {
    const uint64_t space = policy->snapshot_space ? policy->snapshot_space(policy->ctx, volume) : UINT64_MAX;
    const struct backup_repository *r = state_backup_repository(state, volume->role);
    if (space == UINT64_MAX || !r || !r->lease || r->work != BACKUP_WORK(UPLOAD_VOLUME)) return false;
    bool is_uploading = false;
    uint64_t bytes = 0;
    *work -= (int)volume->neighbours->count / 10;
    for (const struct volume *v = NULL; (v = neighbour_after(volume->neighbours, v));) {
        if (v != volume && !volumes_share_backup_group(state, volume, v)) continue;
        bytes += v->bytes;
        is_uploading |= v->number == r->subject;
    }
    const struct point *uploaded = is_uploading ? state_point(state, r->point) : NULL;
    return uploaded && MAX(bytes, uploaded->bytes) + uploaded->bytes > space;
}

/* Each machine takes one scheduled snapshot at a time, and half of the job limits stay free for users. */
static bool has_capacity(const struct state *state, const struct volume *v) {
    uint32_t all = 0, of_role = 0;
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job)); all++) {
        const struct volume_job_item *first = volume_job_item(state, job, 0);
        if (job->cause == POINT_CAUSE(SCHEDULE) && first && uuid_same(first->home, v->home)) return false;
        of_role += !strcmp(job->role, v->role);
    }
    return all < VOLUME_JOBS_ACTIVE_MAX / 2 && of_role < VOLUME_JOBS_OF_ROLE_MAX / 2;
}

/* The due volumes of one stack on one machine share an instant. A lost snapshot is repeated for its whole group. */
static void snapshot_propose(const struct point_policy *policy, const struct state *state, const struct volume *first,
                             uint64_t wall_ms) {
    uint64_t volumes[VOLUME_JOB_ITEMS_MAX];
    const char *stack = volume_stack_name(first);
    size_t count = 0;
    const bool is_repeated = first->upload_point && !volume_upload_point(state, first);
    for (const struct volume *v = NULL; count < VOLUME_JOB_ITEMS_MAX && (v = neighbour_after(first->neighbours, v));) {
        if (strcmp(v->role, first->role) != 0 || strcmp(volume_stack_name(v), stack) != 0) continue;
        bool joins = is_repeated && volumes_share_backup_group(state, first, v) && is_ready(policy, state, v);
        if (joins || is_due(policy, state, v, wall_ms)) volumes[count++] = v->number;
    }
    policy->propose(policy->ctx, COMMAND(volume_snapshot, .job = policy->job_id(policy->ctx), .volumes = volumes,
                                         .n_volumes = count, .cause = POINT_CAUSE(SCHEDULE)));
}

static void volumes_scan(struct point_policy *policy, const struct state *state, uint64_t wall_ms) {
    for (int work = VOLUME_WORK; work > 0; work--) {
        const struct volume *v =
            state_protects_volumes(state) ? state_volume_next(state, policy->last_scheduled) : NULL;
        policy->last_scheduled = v ? v->number : 0;
        if (!v) return;
        if (!is_due(policy, state, v, wall_ms)) continue;
        work -= 10;
        if (!has_capacity(state, v) || volume_snapshot_job(state, v) || group_is_uploading(state, v, &work)) continue;
        if (group_lacks_space(policy, state, v, &work)) continue;
        snapshot_propose(policy, state, v, wall_ms);
        return;
    }
}

/* ---- settings that nothing uses ---- */

/* A stack that has not changed since level 4 has no stack record. */
static bool source_has_services(const struct state *state, const char *source) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (!strcmp(s->source, source)) return true;
    return false;
}

static void protections_scan(struct point_policy *policy, const struct state *state, uint64_t wall_ms) {
    for (int work = PROTECTION_WORK; work > 0; work--) {
        const struct protection *p = state_protection_next(state, policy->last_protection);
        policy->last_protection = p ? p->number : 0;
        if (!p) return;
        if (wall_ms < time_add(p->since_wall_ms, STACK_REMOVED_KEEP_MS) || state_stack(state, p->role, p->stack))
            continue;
        if (state_family(state, p->role, p->name) || point_of_name_after(state, p->role, p->name, NULL)) continue;
        if (source_has_services(state, p->stack)) return;
        char *name = p->name;
        policy->propose(policy->ctx,
                        COMMAND(protection_set, .role = p->role, .stack = p->stack, .cleared = &name, .n_cleared = 1));
        return;
    }
}

bool point_policy_run(struct point_policy *policy, const struct state *state, uint64_t cluster_ms, uint64_t wall_ms) {
    points_scan(policy, state, cluster_ms);
    volumes_scan(policy, state, wall_ms);
    protections_scan(policy, state, wall_ms);
    return policy->last_point || policy->last_scheduled;
}
