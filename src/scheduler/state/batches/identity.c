/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/batches/identity.h"

#include "scheduler/state/principals.h"
#include "scheduler/state/quota.h"
#include "services/spec/authority.h"

_Static_assert(CALLER_TASK_BYTES == BATCH_ID_BYTES, "a caller holds the ID of its attempt");

/* Returns the task's batch if the task is the running attempt of its index, or NULL. */
static const struct batch *running_in(const struct state *state, const struct task *task) {
    if (!task || !task->holds) return NULL;
    const struct batch_attempt of = batch_attempt_of(state, task);
    if (!of.batch) return NULL;
    const struct batch_cell cell = batch_cell(of.batch, of.place);
    return cell.state == PLACE_RUNNING && cell.attempts == of.attempt ? of.batch : NULL;
}

const struct task *job_attempt_find(const struct state *state, const char *task_id) {
    const struct batch *batch = state_batch(state, batch_number_in(task_id));
    const struct task *task = batch ? state_task_by_id(state, batch->framework, task_id) : NULL;
    return running_in(state, task) ? task : NULL;
}

static bool owner_vouches(const struct state *state, const struct batch *batch) {
    if (author_has_full_access(batch->owner)) return true;
    const struct principal *owner = state_principal(state, batch->owner);
    return owner && batch->number > owner->batches_revoked;
}

static bool may_submit(const struct state *state, const struct batch *batch) {
    for (unsigned ancestors = 0; batch && ancestors <= JOB_ANCESTORS_MAX; ancestors++) {
        if (batch->identity != JOB_IDENTITY_SUBMIT || !owner_vouches(state, batch)) return false;
        if (!batch->parent) return true;
        batch = running_in(state, state_task(state, batch->parent_task));
    }
    return false;
}

enum job_identity job_identity_now(const struct state *state, const struct task *task) {
    const struct batch *batch = running_in(state, task);
    if (!batch || !batch->identity || !owner_vouches(state, batch)) return JOB_IDENTITY_NONE;
    return may_submit(state, batch) ? JOB_IDENTITY_SUBMIT : JOB_IDENTITY_JOB;
}

enum job_identity role_job_identity(const struct state *state, const char *name) {
    for (const struct role *role = role_nearest(state, name); role; role = state_role(state, role->above))
        if (role->identity) return (enum job_identity)role->identity;
    return JOB_IDENTITY_UNSET;
}
