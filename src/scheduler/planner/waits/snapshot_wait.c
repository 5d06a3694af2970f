/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/waits/snapshot_wait.h"

#include <string.h>

#include "scheduler/state/points/volume_jobs.h"
#include "wire/health_check.h"

#define REPORT_MS 2000 /* for the next check to pass and be reported, and because `wall_s` has whole seconds */

/* The distance also limits the wait if the wall clock was set back. */
static bool has_ended_within(const struct volume_job *job, uint64_t wall_ms, uint64_t ms) {
    return (wall_ms > job->ended_wall_ms ? wall_ms - job->ended_wall_ms : job->ended_wall_ms - wall_ms) < ms;
}

bool snapshot_delays_cure(const struct state *state, const struct slot *slot, const struct planner_now *now) {
    const char *role = service_role(state, state_service(state, slot->service));
    /* A check that began in the pause may still time out, so only the one after it counts. */
    uint64_t recovery_ms =
        state_version(state, slot->version)->policy.health.timeout_ms + HEALTH_RECHECK_MS + REPORT_MS;
    for (const struct volume_job *job = NULL; (job = state_volume_job_next(state, job ? job->number : 0));) {
        if (volume_job_restores(job) || strcmp(job->role, role) != 0) continue;
        if (now->cluster_ms >= time_add(time_add(slot->spent_ms, job->max_pause_ms), recovery_ms)) continue;
        if (volume_job_is_active(job) || has_ended_within(job, now->wall_s * 1000, recovery_ms)) return true;
    }
    return false;
}
