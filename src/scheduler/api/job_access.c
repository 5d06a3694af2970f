/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/job_access.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/node/job_token.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/batches/identity.h"
#include "services/spec/authority.h"

/* The least identity that each operation needs. A job cannot use an operation that is not listed. */
static const struct {
    enum api_id id;
    enum job_identity least;
} job_operations[] = {
    {API_get_current_user, JOB_IDENTITY_JOB},
    {API_get_status, JOB_IDENTITY_JOB},
    {API_list_agents, JOB_IDENTITY_JOB},
    {API_list_batches, JOB_IDENTITY_JOB},
    {API_get_batch, JOB_IDENTITY_JOB},
    {API_explain_batch, JOB_IDENTITY_JOB},
    {API_list_batch_tasks, JOB_IDENTITY_JOB},
    {API_get_batch_task, JOB_IDENTITY_JOB},
    {API_list_tasks, JOB_IDENTITY_JOB},
    {API_exec_in_task, JOB_IDENTITY_JOB},
    {API_read_file, JOB_IDENTITY_JOB},
    {API_list_files, JOB_IDENTITY_JOB},
    {API_download_file, JOB_IDENTITY_JOB},
    {API_get_log_timestamps, JOB_IDENTITY_JOB},
    {API_list_sandboxes, JOB_IDENTITY_JOB},
    {API_create_batch, JOB_IDENTITY_SUBMIT},
    {API_add_batch_lines, JOB_IDENTITY_SUBMIT},
    {API_hold_batch, JOB_IDENTITY_SUBMIT},
    {API_release_batch, JOB_IDENTITY_SUBMIT},
    {API_cancel_batch, JOB_IDENTITY_SUBMIT},
    {API_retry_batch, JOB_IDENTITY_SUBMIT},
    {API_delete_batch, JOB_IDENTITY_SUBMIT},
    {API_count_fitting_agents, JOB_IDENTITY_SUBMIT},
    {API_update_batch, JOB_IDENTITY_SUBMIT},
};

bool job_may_use(const struct caller *job, const struct api_operation *operation, struct refusal *ret_refusal) {
    for (size_t i = 0; operation && i < sizeof job_operations / sizeof *job_operations; i++) {
        if (job_operations[i].id != operation->id) continue;
        return job->job.identity >= job_operations[i].least ||
               refusal_set(ret_refusal, 403,
                           "Task %s cannot submit or change batches: submit its batch with --identity submit. If "
                           "another job submitted it, that job must still be running",
                           job->job.task);
    }
    return refusal_set(ret_refusal, 403,
                       "A job's credential does not permit this request: use the API token of a user");
}

void job_submitter_find(const struct state *state, uint64_t number, struct caller *ret) {
    const struct batch *batch = state_batch(state, number);
    const struct principal *user = batch ? state_principal(state, batch->owner) : NULL;
    if (batch && author_has_full_access(batch->owner))
        caller_init(ret, batch->owner, "admin");
    else if (user && (!user->expires_wall_ms || clock_wall_ms() < user->expires_wall_ms))
        caller_init(ret, user->name, user->rights);
    else
        caller_init(ret, "", "");
}

/* The text is the same for every cause, because the sender is not authenticated yet. */
static bool token_refuse(struct refusal *ret) {
    return refusal_set(ret, 401,
                       "The job's credential is not valid: its task has ended, or its submitter was removed, lost "
                       "permission to run it, or has a revoked or expired API token");
}

/* A task can start before a follower has applied its launch. */
static bool may_be_ahead(const struct leader *lead, const char *task_id) {
    if (lead->current) return false;
    const struct batch *batch = state_batch(lead->state, batch_number_in(task_id));
    return !batch || (!batch_has_ended(batch) && !state_task_by_id(lead->state, batch->framework, task_id));
}

static const struct task *attempt_find(const struct leader *lead, const char *task_id, struct refusal *ret_refusal) {
    const struct task *task = job_attempt_find(lead->state, task_id);
    if (job_identity_now(lead->state, task) != JOB_IDENTITY_NONE) return task;
    if (may_be_ahead(lead, task_id))
        (void)refusal_set(ret_refusal, 503, "This master does not know the job's task: try again, or ask the leader");
    else
        (void)token_refuse(ret_refusal);
    return NULL;
}

/* The submitter must still be allowed to submit the same batch. */
static bool caller_of(const struct state *state, const struct task *task, struct caller *ret,
                      struct refusal *ret_refusal) {
    const struct batch *batch = batch_of_task(state, task);
    struct caller_job job = {batch->number, batch->framework, job_identity_now(state, task), ""};
    struct caller submitter;
    char name[CREDENTIAL_NAME_BYTES];
    job_submitter_find(state, batch->number, &submitter);
    if (run_rights_spec(&submitter, batch_role(state, batch), batch->parsed->spec, NULL))
        return token_refuse(ret_refusal);
    (void)snprintf(job.task, sizeof job.task, "%s", task->id);
    job_name_make(task->id, name);
    /* A batch from before the first user has no owner, but an authenticated caller needs a name. */
    caller_init_job(ret, *batch->owner ? batch->owner : name, &job);
    return true;
}

bool job_caller_find(const struct leader *lead, const char *task_id, struct caller *ret, struct refusal *ret_refusal) {
    const struct task *task = attempt_find(lead, task_id, ret_refusal);
    return task && caller_of(lead->state, task, ret, ret_refusal);
}

bool job_authenticate(const struct leader *lead, const struct credential *credential, struct caller *ret,
                      struct refusal *ret_refusal) {
    char token[CREDENTIAL_SECRET_BYTES];
    uint8_t hash[16];
    const struct task *task = attempt_find(lead, job_name_task(credential->name), ret_refusal);
    if (!task) return false;
    if (job_token_make(lead->state, keyring_keys(lead->keyring), task, token))
        return refusal_set(ret_refusal, 503,
                           "This master lacks the key that verifies the job's credential: try another master");
    credential_hash(credential->name, token, hash);
    explicit_bzero(token, sizeof token);
    if (!credential_has_hash(credential, hash)) return token_refuse(ret_refusal);
    return caller_of(lead->state, task, ret, ret_refusal);
}
