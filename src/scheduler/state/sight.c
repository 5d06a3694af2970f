/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/sight.h"

#include <string.h>

#include "scheduler/state/batches/batches.h"

bool caller_owns_framework(const struct caller *caller, const struct framework *f) {
    if (caller_may(caller, RIGHT_ADMIN)) return true;
    if (!f || !caller_may(caller, RIGHT_RUN) || caller_is_job(caller)) return false;
    return f->status == FRAMEWORK_INNER ? caller_runs(caller, f->roles[0], NULL)
                                        : *f->principal && !strcmp(f->principal, caller->name);
}

bool caller_reads_logs(const struct caller *caller, const struct framework *f) {
    if (caller_owns_framework(caller, f)) return true;
    if (!f) return false;
    for (uint32_t i = 0; i < f->role_count; i++)
        if (!caller_reads_role_logs(caller, f->roles[i])) return false;
    return f->role_count > 0;
}

bool caller_sees_framework(const struct caller *caller, const struct framework *f) {
    if (caller_may(caller, RIGHT_VIEW) || caller_owns_framework(caller, f)) return true;
    if (!f) return false;
    if (caller_is_job(caller)) return f->number == caller->job.framework;
    for (uint32_t i = 0; i < f->role_count; i++)
        if (!caller_views_role(caller, f->roles[i])) return false;
    return f->role_count > 0;
}

bool caller_sees_role(const struct caller *caller, const char *role) {
    return caller_may(caller, RIGHT_VIEW) || caller_views_role(caller, role) || caller_runs(caller, role, NULL);
}

bool caller_sees_task(const struct caller *caller, const struct state *state, const struct task *task) {
    if (task->is_executor) return false; /* It is in no list of tasks. */
    if (caller_is_job(caller)) {
        const struct batch *batch = batch_of_task(state, task);
        return batch && caller_sees_batch(caller, state, batch);
    }
    return caller_may(caller, RIGHT_VIEW) || caller_sees_framework(caller, state_framework(state, task->framework));
}

bool caller_sees_batch(const struct caller *caller, const struct state *state, const struct batch *batch) {
    if (caller_is_job(caller) && caller->job.identity != JOB_IDENTITY_SUBMIT) return batch->number == caller->job.batch;
    return caller_sees_framework(caller, state_framework(state, batch->framework));
}

bool caller_owns_batch(const struct caller *caller, const struct state *state, const struct batch *batch) {
    if (!caller_is_job(caller)) return caller_owns_framework(caller, state_framework(state, batch->framework));
    return batch->number == caller->job.batch ||
           (caller->job.identity == JOB_IDENTITY_SUBMIT && batch->parent == caller->job.batch);
}
