/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/test_stacks.h"

#include "base/check.h"
#include "scheduler/state/command.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/wall_time.h"
#include "services/spec/backup_test.h"

#define PROPOSALS_MAX 32 /* in one step */

static bool owns_volume(const struct protection *lease, const char *role, const char *name) {
    return !strncmp(name, lease->stack, strlen(lease->stack)) && !strcmp(role, lease->role);
}

static bool has_expired(const struct protection *lease, uint64_t since_wall_ms, uint64_t wall_ms) {
    return wall_ms >= time_add(since_wall_ms, lease->lease_ms) || wall_is_in_future(since_wall_ms, wall_ms);
}

/* The command does not renew its lease while it waits for a restore, which ends by itself. */
static bool is_restoring(const struct state *state, const struct protection *lease, uint64_t wall_ms) {
    for (const struct volume_job *job = NULL; (job = state_volume_job_next(state, job ? job->number : 0));) {
        if (!job->item_count || !owns_volume(lease, job->role, volume_job_item(state, job, 0)->name)) continue;
        if (volume_job_is_active(job) || !has_expired(lease, job->ended_wall_ms, wall_ms)) return true;
    }
    return false;
}

/* Each step returns whether it is complete. */
static bool services_remove(const struct point_policy *policy, const struct state *state,
                            const struct protection *lease) {
    unsigned left = 0, proposed = 0;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (strcmp(s->source, lease->stack) != 0 || strcmp(service_role(state, s), lease->role) != 0) continue;
        left++;
        if (!s->removed && proposed++ < PROPOSALS_MAX)
            policy->propose(policy->ctx, COMMAND(service_remove, .name = s->name, .has_if_revision = true,
                                                 .if_revision = s->revision));
    }
    return left == 0;
}

/* A volume that another service has mounted is kept. An absent machine deletes its volumes when it returns. */
static bool volumes_purge(const struct point_policy *policy, const struct state *state,
                          const struct protection *lease) {
    unsigned left = 0;
    CHECK(is_backup_test_stack(lease->stack));
    for (const struct volume *v = NULL; left < PROPOSALS_MAX && (v = state_volume_next(state, v ? v->number : 0));) {
        if (!owns_volume(lease, v->role, v->name) || v->holders || volume_task_after(state, v, NULL)) continue;
        const struct agent *agent = volume_agent(state, v);
        if (v->phase == VOLUME_REMOVING && (!agent || !policy->is_connected(policy->ctx, agent))) continue;
        left++;
        if (v->phase != VOLUME_REMOVING && v->phase != VOLUME_MOVING)
            policy->propose(policy->ctx, COMMAND(volume_remove, .volume = v->number, .has_purge = true, .purge = true));
    }
    return left == 0;
}

/* The lease goes last, so that a new leader finishes the removal. */
static void settings_remove(const struct point_policy *policy, const struct state *state,
                            const struct protection *lease) {
    char *names[COMMAND_PROTECTIONS_MAX];
    size_t count = 0;
    for (const struct protection *p = NULL;
         count < COMMAND_PROTECTIONS_MAX && (p = state_protection_next(state, p ? p->number : 0));)
        if (p != lease && !strcmp(p->stack, lease->stack) && !strcmp(p->role, lease->role)) names[count++] = p->name;
    if (count < COMMAND_PROTECTIONS_MAX) names[count++] = lease->name;
    policy->propose(policy->ctx, COMMAND(stack_purge, .stack = lease->stack, .role = lease->role));
    policy->propose(policy->ctx, COMMAND(protection_set, .role = lease->role, .stack = lease->stack, .cleared = names,
                                         .n_cleared = count));
}

static const struct protection *expired_after(const struct state *state, uint64_t number, uint64_t wall_ms) {
    for (const struct protection *p; (p = state_protection_next(state, number)); number = p->number)
        if (p->lease_ms && is_backup_test_stack(p->stack) && has_expired(p, p->since_wall_ms, wall_ms)) return p;
    return NULL;
}

void test_stacks_expire(const struct point_policy *policy, const struct state *state, uint64_t wall_ms,
                        uint64_t *cursor) {
    const struct protection *lease = expired_after(state, *cursor, wall_ms);
    if (!lease && *cursor) lease = expired_after(state, 0, wall_ms);
    *cursor = lease ? lease->number : 0;
    if (!lease || is_restoring(state, lease, wall_ms)) return;
    if (services_remove(policy, state, lease) && volumes_purge(policy, state, lease))
        settings_remove(policy, state, lease);
}
