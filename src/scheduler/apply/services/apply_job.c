/* SPDX-License-Identifier: Apache-2.0
 * The runs of jobs. Only the leader knows clocks and time zones. Apply sees to it that due times only move forward, so
 * none gets two runs, whoever leads (invariant due_runs_once). The only exception is an explicit JobRewind. */
#include <inttypes.h>
#include <stdio.h>

#include "scheduler/apply/services/apply_services.h"

#define GAP_MERGE_S 600

static void runs_cancel(struct state *state, const struct service *job) {
    for (const struct slot *found = NULL; (found = service_slot_after(job, found));) {
        if (found->result != SLOT_OPEN || found->cancelled) continue;
        struct slot *run = slot_change(state, found->number);
        run->cancelled = true;
        slot_changed(state, run);
    }
}

/* A run on an unreachable machine does not count, because it is given up for the next one. */
static uint32_t runs_ahead(const struct state *state, const struct service *job) {
    for (const struct slot *run = NULL; job->open == 1 && (run = service_slot_before(job, run));)
        if (run->result == SLOT_OPEN)
            return !copy_unreachable(state, run->task) || slot_restarts(state, run, SLOT_LOST);
    return job->open;
}

static struct slot *run_add(struct apply *a, const struct service *job, uint64_t due) {
    enum overlap overlap = state_version(a->state, job->version)->policy.overlap;
    const struct slot *last = service_slot_last(job);
    bool skipped = runs_ahead(a->state, job) >= (overlap == OVERLAP_SKIP ? 1 : JOB_QUEUE_MAX);
    if (overlap == OVERLAP_REPLACE && !skipped) runs_cancel(a->state, job);
    struct slot *run = slot_put(a->state, ++a->state->slot_last);
    run->service = job->number;
    run->index = last ? last->index + 1 : 1;
    run->version = job->version;
    run->due = due;
    run->result = skipped ? SLOT_SKIPPED : SLOT_OPEN;
    slot_join(a->state, run);
    service_change(a->state, job->number)->progress_ms = slot_time(a->state->cluster_ms);
    return run;
}

void job_run_now(struct apply *a, const struct service *job) {
    char label[SLOT_LABEL_MAX + 1];
    struct slot *run = run_add(a, job, a->wall_ms / 1000);
    snprintf(label, sizeof label, "run-%" PRIu64, run->index);
    text_set(&run->label, label);
}

/* A clock that jumps ahead leaves a gap in the runs. If the clock later shows a time in that gap, the jump was a
 * mistake. Several jumps in a row count as one. */
static void gap_record(struct service *job, const Conclave__Log__JobRun *c) {
    bool is_rescheduled = job->next_due == 0 && job->due_after != 0;
    bool has_missed_runs = c->label && c->missed;
    if (!has_missed_runs && !is_rescheduled) return;
    if (!job->gap_until || job->due_after > time_add(job->gap_until, GAP_MERGE_S)) job->gap_from = job->due_after;
    job->gap_until = c->due_after;
}

enum outcome_code apply_job_run(struct apply *a, const Conclave__Log__JobRun *c) {
    const struct service *job = state_service_by_name(a->state, c->name);
    if (!job || !job->job || job->stopped || job->revision != c->revision || job->next_due != c->due)
        return OUTCOME_NO_CHANGE;
    if (c->due_after < job->due_after || c->next_due <= c->due_after)
        return apply_refuse(a, "A job's scheduled time cannot be earlier than its previous scheduled time");
    if (c->label) {
        const char *full = slot_growth_refusal(a->state);
        if (c->due == 0 || c->due_after < c->due) return apply_refuse(a, "The job is not scheduled to run yet");
        if (!slot_label_valid(c->label)) return apply_refuse(a, "Invalid run label");
        if (full) return apply_refuse(a, "%s", full);
        struct slot *run = run_add(a, job, c->due_after);
        text_set(&run->label, c->label);
        run->late = c->late;
        run->missed = c->missed;
        run->missed_from = c->missed ? c->due : 0;
    }
    struct service *changed = service_change(a->state, job->number);
    if (job->unknown_from && !job->unknown_until) changed->unknown_until = c->due_after;
    if (state_config(a->state)->level >= JOB_REWIND_LEVEL) gap_record(changed, c);
    changed->due_after = c->due_after;
    changed->next_due = c->next_due;
    return OUTCOME_OK;
}

enum outcome_code apply_job_rewind(struct apply *a, const Conclave__Log__JobRewind *c) {
    const struct service *job = state_service_by_name(a->state, c->name);
    if (!job || !job->job || job->stopped || job->revision != c->revision || job->due_after != c->if_due_after)
        return OUTCOME_NO_CHANGE;
    if (c->due_after >= job->due_after || c->next_due <= c->due_after)
        return apply_refuse(a, "A job's schedule can only be reset to an earlier time");
    struct service *changed = service_change(a->state, job->number);
    changed->rewound_from = job->due_after;
    changed->gap_from = changed->gap_until = 0;
    changed->due_after = c->due_after;
    changed->next_due = c->next_due;
    return OUTCOME_OK;
}
