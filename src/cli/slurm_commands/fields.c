/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/slurm_commands/fields.h"

#include <inttypes.h>
#include <time.h>

#include "base/clock.h"
#include "base/reason_codes.h"
#include "base/released_text.h"
#include "cli/slurm_commands/program.h"
#include "cli/term/plain.h"
#include "wire/resources_use.h"

struct out {
    struct job *job;
    bool accounts; /* it is for sacct */
    struct buf *text;
};

static void text_put(const struct out *o, const char *text, const char *in_squeue, const char *in_sacct) {
    (void)buf_append_str(o->text, text && *text ? text : o->accounts ? in_sacct : in_squeue);
}

static void number_put(const struct out *o, uint64_t number) {
    (void)buf_printf(o->text, "%" PRIu64, number);
}

/* ---- times ---- */

static bool has_ended(const struct job *job) {
    return !(JOBS_ACTIVE & 1u << job->state);
}

/* Each is 0 where it is not known. The history forgets a task, and then only a batch of one knows its times. */
static uint64_t started_wall_ms(const struct job *job) {
    if (job->state == JOB_PENDING || !job->task) return 0;
    return job->task->has_started_wall_ms ? job->task->started_wall_ms : job->indices ? 0 : job->batch->started_wall_ms;
}

static uint64_t ended_wall_ms(const struct job *job) {
    if (!has_ended(job)) return 0;
    return job->task && job->task->has_ended_wall_ms ? job->task->ended_wall_ms : job->batch->ended_wall_ms;
}

static uint64_t elapsed_s(const struct job *job) {
    uint64_t from = started_wall_ms(job), to = has_ended(job) ? ended_wall_ms(job) : clock_wall_ms();
    return from && to > from ? (to - from) / 1000 : 0;
}

static void moment_put(const struct out *o, uint64_t wall_ms) {
    const time_t seconds = (time_t)(wall_ms / 1000);
    char text[40] = "";
    struct tm local;
    if (wall_ms && localtime_r(&seconds, &local)) (void)strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &local);
    text_put(o, text, "N/A", "Unknown");
}

static void duration_put(const struct out *o, uint64_t s) {
    unsigned hours = (unsigned)(s / 3600 % 24), minutes = (unsigned)(s / 60 % 60), seconds = (unsigned)(s % 60);
    if (s >= 86400) (void)buf_printf(o->text, "%" PRIu64 "-", s / 86400);
    if (o->accounts || s >= 86400)
        (void)buf_printf(o->text, "%02u:%02u:%02u", hours, minutes, seconds);
    else if (hours)
        (void)buf_printf(o->text, "%u:%02u:%02u", hours, minutes, seconds);
    else
        (void)buf_printf(o->text, "%u:%02u", minutes, seconds);
}

static void limit_put(const struct out *o, enum job_field field) {
    uint64_t limit_s = job_details(o->job)->time_limit_ms / 1000,
             used_s = field == JOB_TIME_LEFT ? elapsed_s(o->job) : 0;
    if (!limit_s)
        (void)buf_append_str(o->text, "UNLIMITED");
    else if (field == JOB_TIME_LIMIT_RAW)
        number_put(o, (limit_s + 59) / 60);
    else
        duration_put(o, limit_s > used_s ? limit_s - used_s : 0);
}

/* ---- the rest ---- */

static uint64_t nodes_of(const struct job *job) {
    return batch_is_array(job->batch) ? 1 : job->batch->count;
}

/* Of one task, rounded up. */
static uint64_t amount_of(struct job *job, enum resources_axis axis) {
    static const char *const names[AXES] = {RESOURCES_AXIS_NAMES};
    const char *text = job_details(job)->resources;
    struct resources_amounts amounts;
    struct err err;
    int64_t milli =
        text && !resources_amounts_parse(text, &amounts, &err) ? resources_amounts_get(&amounts, names[axis]) : 0;
    return milli > 0 ? ((uint64_t)milli + 999) / 1000 : 0;
}

static void memory_put(const struct out *o) {
    uint64_t mb = amount_of(o->job, AXIS_MEMORY);
    (void)buf_printf(o->text, "%" PRIu64 "%c", mb && mb % 1024 == 0 ? mb / 1024 : mb, mb && mb % 1024 == 0 ? 'G' : 'M');
}

static void gpus_put(const struct out *o) {
    uint64_t count = amount_of(o->job, AXIS_DEVICES);
    (void)(count ? buf_printf(o->text, "gres:gpu:%" PRIu64, count) : buf_append_str(o->text, "N/A"));
}

static const char *reason_of(struct job *job) {
    if (job->state == JOB_TIMEOUT) return "TimeLimit";
    if (job->state == JOB_FAILED) return "NonZeroExitCode";
    if (job->state == JOB_OUT_OF_MEMORY) return "OutOfMemory";
    if (job->state != JOB_PENDING) return "None";
    if (!strcmp(job->batch->state, "held")) return "JobHeldUser";
    const Batch *whole = job_details(job);
    if (whole->max_running && whole->running >= whole->max_running) return "JobArrayTaskLimit";
    return whole->n_after && !whole->attempts->started ? "Dependency" : "Resources";
}

static void node_list_put(const struct out *o) {
    const struct job *job = o->job;
    const char *peers = job->state != JOB_PENDING && nodes_of(job) > 1 ? job_details(o->job)->peers : NULL;
    if (peers && job_machines_append(o->job, o->text)) return;
    if (!peers) text_put(o, job->state != JOB_PENDING && job->task ? job->task->machine : NULL, "", "None assigned");
    for (size_t len; peers && *peers; peers += len + (peers[len] == ',')) {
        len = strcspn(peers, ",");
        const char *colon = memrchr(peers, ':', len);
        (void)buf_printf(o->text, "%s%.*s", o->text->len ? "," : "", (int)(colon ? (size_t)(colon - peers) : len),
                         peers);
    }
}

/* STATUS:SIGNAL */
static void exit_code_put(const struct out *o) {
    const struct job *job = o->job;
    const BatchTask *task = job->task;
    bool signalled = task && task->exit_status > 128 &&
                     !strcmp(released_task_cause(task->cause_code, task->cause), TASK_CAUSE_SIGNAL);
    if (signalled)
        (void)buf_printf(o->text, "0:%" PRIu32, task->exit_status - 128);
    else if (job->state == JOB_OUT_OF_MEMORY)
        (void)buf_append_str(o->text, "0:125");
    else
        (void)buf_printf(o->text, "%d:0", job->state == JOB_FAILED ? job_shell_status(job) : 0);
}

static void id_put(const struct out *o, enum job_field field) {
    const struct job *job = o->job;
    const char *indices = job->indices;
    if (field == JOB_ARRAY_INDEX && indices && !job->task)
        (void)buf_append(o->text, indices + 1, strlen(indices) - 2);
    else if (field == JOB_ARRAY_INDEX)
        text_put(o, indices, "N/A", "N/A");
    else if (field == JOB_ID_RAW && indices && job->task)
        number_put(o, job->batch->number * JOB_ID_FACTOR + job->task->index);
    else
        number_put(o, job->batch->number);
    if (field == JOB_ID && indices) (void)buf_printf(o->text, "_%s", indices);
}

static void directory_put(const struct out *o) {
    const Conclave__Services__Spec *spec = job_details(o->job)->spec;
    text_put(o, spec && spec->working_dir ? spec->working_dir : job_variable(o->job, "SLURM_SUBMIT_DIR"), "(null)", "");
}

static void time_put(const struct out *o, enum job_field field) {
    struct job *job = o->job;
    const Batch *batch = job->batch;
    switch (field) {
    case JOB_SUBMITTED:
        moment_put(o, batch->created_wall_ms);
        break;
    case JOB_STARTED:
        moment_put(o, started_wall_ms(job));
        break;
    case JOB_ENDED:
        moment_put(o, ended_wall_ms(job));
        break;
    case JOB_ELAPSED:
        duration_put(o, elapsed_s(job));
        break;
    case JOB_ELAPSED_RAW:
        number_put(o, elapsed_s(job));
        break;
    case JOB_TIME_LIMIT:
    case JOB_TIME_LIMIT_RAW:
    case JOB_TIME_LEFT:
        limit_put(o, field);
        break;
    default: /* JOB_UNMEASURED */
        break;
    }
}

static void amount_put(const struct out *o, enum job_field field) {
    struct job *job = o->job;
    const Batch *batch = job->batch;
    switch (field) {
    case JOB_NODES:
        number_put(o, nodes_of(job));
        break;
    case JOB_CPUS:
        number_put(o, amount_of(job, AXIS_PROCESSORS) * nodes_of(job));
        break;
    case JOB_TASKS:
        text_put(o, job_variable(job, "SLURM_NTASKS"), "1", "1");
        break;
    case JOB_MEMORY:
        memory_put(o);
        break;
    case JOB_GPUS:
        gpus_put(o);
        break;
    case JOB_PEAK_MEMORY:
        if (batch->usage && !job->indices)
            (void)buf_printf(o->text, "%" PRIu64 "K", batch->usage->highest_peak_bytes >> 10);
        break;
    default:
        time_put(o, field);
        break;
    }
}

static void field_put(const struct out *o, enum job_field field) {
    struct job *job = o->job;
    const Batch *batch = job->batch;
    switch (field) {
    case JOB_ID:
    case JOB_ID_RAW:
    case JOB_ARRAY_ID:
    case JOB_ARRAY_INDEX:
        id_put(o, field);
        break;
    case JOB_NAME:
        text_put(o, batch->name, "(null)", "");
        break;
    case JOB_USER:
        text_put(o, batch->user ? batch->user : batch->owner, "(null)", "");
        break;
    case JOB_STATE:
    case JOB_STATE_SHORT:
        text_put(o, job_state_name(job->state, field == JOB_STATE_SHORT), "", "");
        break;
    case JOB_EXIT_CODE:
        exit_code_put(o);
        break;
    case JOB_REASON:
        text_put(o, reason_of(job), "", "");
        break;
    case JOB_NODES_OR_REASON:
        if (job->state == JOB_PENDING || job->state == JOB_FAILED || job->state == JOB_TIMEOUT)
            (void)buf_printf(o->text, "(%s)", reason_of(job));
        else
            node_list_put(o);
        break;
    case JOB_NODE_LIST:
        node_list_put(o);
        break;
    case JOB_PARTITION:
        text_put(o, job_variable(job, "SLURM_JOB_PARTITION"), SLURM_CLUSTER, SLURM_CLUSTER);
        break;
    case JOB_ACCOUNT:
        text_put(o, job_variable(job, "SLURM_JOB_ACCOUNT"), JOB_NO_ACCOUNT, "");
        break;
    case JOB_QOS:
        text_put(o, job_variable(job, "SLURM_JOB_QOS"), JOB_DEFAULT_QOS, JOB_DEFAULT_QOS);
        break;
    case JOB_CLUSTER:
        text_put(o, SLURM_CLUSTER, "", "");
        break;
    case JOB_PRIORITY:
        (void)buf_printf(o->text, "%" PRId32, batch->priority);
        break;
    case JOB_RESTARTS:
        number_put(o, job->task && job->task->attempt ? job->task->attempt - (job->state != JOB_PENDING) : 0);
        break;
    case JOB_DIRECTORY:
        directory_put(o);
        break;
    default:
        amount_put(o, field);
        break;
    }
}

const char *job_field_text(struct job *job, enum job_field field, enum field_style style, struct buf *ret) {
    buf_clear(ret);
    field_put(&(struct out){job, style == STYLE_SACCT, ret}, field);
    if (buf_append_byte(ret, '\0')) return "";
    text_plain((char *)ret->data);
    return (const char *)ret->data;
}
