/* SPDX-License-Identifier: Apache-2.0
 * Hold, release, cancel, retry, update and remove. A command does a bounded piece of the work itself, and the leader's
 * sweeps do the rest. */
#include <inttypes.h>
#include <string.h>

#include "scheduler/apply/batches/batches.h"

#define SWEEP_PARTS  (65536 / BATCH_PART_PLACES) /* with failures, that one piece of a retry passes */
#define SWEEP_INPUTS 16

const struct batch *apply_batch_named(struct apply *a, uint64_t number) {
    const struct batch *batch = state_batch(a->state, number);
    if (batch && !batch->removed) return batch;
    (void)apply_refuse(a, "Batch %" PRIu64 " not found: see conclave batch ls", number);
    return NULL;
}

const struct batch *batch_open_dependent(const struct state *state, const struct batch *batch) {
    for (uint64_t number = 0; (number = batch_dependent_after(batch, number));)
        if (!batch_has_ended(state_batch(state, number))) return state_batch(state, number);
    return NULL;
}

/* ---- sweeps ---- */

/* A gang runs again as a whole. */
static void part_retry(struct state *state, struct batch *batch, const struct batch_part *part) {
    for (uint32_t place = part->first; place < part->first + batch_part_places(batch, part->first); place++) {
        const struct batch_cell cell = batch_cell(batch, place);
        if ((cell.state == PLACE_FAILED || batch->parsed->gang) && cell.attempts < BATCH_ATTEMPTS_MAX)
            batch_cell_set(state, batch, place, (struct batch_cell){.state = PLACE_WAITING, .attempts = cell.attempts});
    }
}

static void retry_sweep(struct state *state, struct batch *batch) {
    for (uint32_t left = SWEEP_PARTS; left > 0 && batch->retry_next <= batch->part_count; batch->retry_next++) {
        const struct batch_part *part = batch->parts[batch->retry_next - 1];
        if (!part || part->counts[PLACE_FAILED] == 0) continue;
        part_retry(state, batch, part);
        left--;
    }
    if (batch->retry_next > batch->part_count) batch->retry_next = 0;
    for (const struct batch_note *note = batch_note_after(state, batch, NULL), *next; note; note = next) {
        next = batch_note_after(state, batch, note);
        if (note->cause && batch_cell(batch, note->place).state != PLACE_FAILED)
            batch_note_drop(state, batch, note->number);
    }
}

/* An inner framework goes with its last batch. */
static void batch_forget(struct apply *a, const struct batch *batch) {
    uint32_t framework = batch->framework;
    batch_drop(a->state, batch->number);
    for (const struct batch *b = NULL; (b = state_batch_next(a->state, b ? b->number : 0));)
        if (b->framework == framework) return;
    apply_framework_remove(a, framework_get(a->state, framework));
}

enum outcome_code apply_batch_sweep(struct apply *a, const Conclave__Log__BatchSweep *c) {
    const struct batch *known = state_batch(a->state, c->batch);
    if (!known || !batch_sweep_due(a->state, known, a->state->cluster_ms)) return OUTCOME_NO_CHANGE;
    if (known->removed && known->input_count == 0) {
        batch_forget(a, known);
        return OUTCOME_OK;
    }
    struct batch *batch = batch_change(a->state, known->number);
    enum batch_phase phase = batch_phase(batch);
    if (batch->retry_next) {
        retry_sweep(a->state, batch);
    } else if (batch_has_ended(batch)) {
        for (uint32_t left = SWEEP_INPUTS; left > 0 && batch->input_count > 0; left--)
            batch_input_drop_last(a->state, batch);
    } else if (phase == BATCH_RECEIVING) {
        batch->cancelled = batch->removed = true;
    } else if (phase == BATCH_CANCELLING) {
        batch_tasks_stop(a, batch);
    } else {
        batch->broken_by = batch_waits_in_vain(a->state, batch)->number;
    }
    return OUTCOME_OK;
}

/* ---- what users want ---- */

static struct batch *batch_revise(const struct apply *a, const struct batch *known) {
    struct batch *batch = batch_change(a->state, known->number);
    batch->revision++;
    batch->since_ms = a->state->cluster_ms;
    return batch;
}

static enum outcome_code held_set(struct apply *a, const struct batch *batch, bool held) {
    if (batch->held == held) return OUTCOME_NO_CHANGE;
    if (held && batch_has_ended(batch))
        return apply_refuse(a, "Cannot hold batch %" PRIu64 ": it has already finished", batch->number);
    batch_revise(a, batch)->held = held;
    return OUTCOME_OK;
}

static enum outcome_code cancel(struct apply *a, const struct batch *known) {
    if (batch_phase(known) >= BATCH_CANCELLING) return OUTCOME_NO_CHANGE;
    struct batch *batch = batch_revise(a, known);
    batch->cancelled = true;
    batch_tasks_stop(a, batch);
    return OUTCOME_OK;
}

static enum outcome_code indices_check(struct apply *a, const struct batch *batch,
                                       const Conclave__Log__BatchChange *c) {
    if (strcmp(c->what, "cancel") != 0 || c->n_indices > BATCH_CANCEL_MAX)
        return apply_refuse(a, "Task indices can only be specified for the cancel action, with at most %d per request",
                            BATCH_CANCEL_MAX);
    if (batch->parsed->gang)
        return apply_refuse(
            a, "Batch %" PRIu64 " is a gang, so its members cannot be canceled individually: cancel the whole batch",
            batch->number);
    if (batch->received < batch->parsed->lines || batch->retry_next)
        return apply_refuse(
            a, "Batch %" PRIu64 " has incomplete input or a retry in progress: try again, or cancel the whole batch",
            batch->number);
    for (size_t i = 0; i < c->n_indices; i++)
        if (batch_place(batch, c->indices[i]) == BATCH_NO_PLACE)
            return apply_refuse(a, "Batch %" PRIu64 " has no task with index %" PRIu32 ": see conclave batch tasks",
                                batch->number, c->indices[i]);
    return OUTCOME_OK;
}

/* A running place only gets its cause now. It fails with that when its attempt ends, also if that is lost. */
static enum outcome_code places_cancel(struct apply *a, const struct batch *known,
                                       const Conclave__Log__BatchChange *c) {
    struct batch *batch = NULL;
    if (indices_check(a, known, c) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (batch_phase(known) >= BATCH_CANCELLING) return OUTCOME_NO_CHANGE;
    for (size_t i = 0; i < c->n_indices; i++) {
        uint32_t place = batch_place(known, c->indices[i]);
        struct batch_cell cell = batch_cell(known, place);
        if (cell.state == PLACE_SUCCEEDED || cell.cause != CAUSE_NONE) continue;
        if (!batch) batch = batch_revise(a, known);
        if (cell.state == PLACE_RUNNING) batch_attempt_stop(a, batch, place);
        if (cell.state == PLACE_WAITING) cell.state = PLACE_FAILED;
        cell.cause = CAUSE_CANCELLED;
        batch_cell_set(a->state, batch, place, cell);
    }
    return batch ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

static enum outcome_code retry(struct apply *a, const struct batch *known) {
    if (!known->failed && !known->broken_by && (!known->cancelled || known->succeeded == known->count))
        return OUTCOME_NO_CHANGE;
    if (known->received < known->parsed->lines)
        return apply_refuse(a, "Batch %" PRIu64 " did not receive all of its input: submit it again", known->number);
    if (known->breaking)
        return apply_refuse(a, "Members of batch %" PRIu64 " are still stopping: try again after they exit",
                            known->number);
    const struct batch *cause = state_batch(a->state, known->broken_by);
    if (known->broken_by && (!cause || cause->removed))
        return apply_refuse(
            a, "Batch %" PRIu64 " depended on batch %" PRIu64 ", which failed and was removed: submit a new batch",
            known->number, known->broken_by);
    cause = known->failed ? NULL : batch_waits_in_vain(a->state, known);
    if (cause)
        return apply_refuse(
            a, "Batch %" PRIu64 " depends on batch %" PRIu64 ", which has not succeeded: retry the dependency first",
            known->number, cause->number);
    struct batch *batch = batch_revise(a, known);
    if (batch_has_ended(batch)) batch->held = false;
    batch->cancelled = false;
    batch->broken_by = 0;
    batch->retry_next = 1;
    retry_sweep(a->state, batch);
    return OUTCOME_OK;
}

static enum outcome_code update(struct apply *a, const struct batch *known, const Conclave__Log__BatchChange *c) {
    const bool sets_time = c->has_time_limit_ms && c->time_limit_ms != batch_time_limit_ms(known);
    const bool sets_running = c->has_max_running && c->max_running != batch_max_running(known);
    if (!sets_time && !sets_running) return OUTCOME_NO_CHANGE;
    if (batch_phase(known) == BATCH_SUCCEEDED)
        return apply_refuse(a, "Cannot update batch %" PRIu64 ": it has already succeeded", known->number);
    if (sets_time && c->time_limit_ms > BATCH_TIME_MAX_MS)
        return apply_refuse(a, "The time limit must not exceed 365 days");
    if (sets_time && !c->may_extend && batch_time_limit_grows(known, c->time_limit_ms))
        return apply_refuse(a, "Raising or removing a time limit requires the operate permission: ask an operator");
    if (sets_running && c->max_running && c->max_running < known->parsed->gang)
        return apply_refuse(
            a, "The concurrency limit cannot be lower than the gang size, because all members run together");
    struct batch *batch = batch_revise(a, known);
    if (sets_time) {
        batch->has_new_time_limit = true;
        batch->new_time_limit_ms = c->time_limit_ms;
    }
    if (sets_running) {
        batch->has_new_max_running = true;
        batch->new_max_running = c->max_running;
    }
    return OUTCOME_OK;
}

/* A batch that is gone holds up nobody. So those that still needed its success remember that they cannot have it. */
static void dependents_break(struct state *state, const struct batch *gone) {
    for (uint64_t number = 0; gone->succeeded < gone->count && (number = batch_dependent_after(gone, number));) {
        const Conclave__Batches__Terms *terms = state_batch(state, number)->parsed;
        for (size_t i = 0; i < terms->n_after; i++)
            if (terms->after[i]->batch == gone->number && terms->after[i]->condition != AFTER(ENDED))
                batch_change(state, number)->broken_by = gone->number;
    }
}

static enum outcome_code discard(struct apply *a, const struct batch *known) {
    const struct batch *dependent = batch_open_dependent(a->state, known);
    bool receiving = batch_phase(known) == BATCH_RECEIVING;
    if (!batch_has_ended(known) && !receiving)
        return apply_refuse(a, "Batch %" PRIu64 " has not finished: wait, or cancel it with conclave batch cancel",
                            known->number);
    if (dependent)
        return apply_refuse(
            a, "Batch %" PRIu64 " depends on batch %" PRIu64 ": wait for the dependent batch to finish first",
            dependent->number, known->number);
    struct batch *batch = batch_revise(a, known);
    batch->cancelled |= receiving;
    batch->removed = true;
    dependents_break(a->state, batch);
    return OUTCOME_OK;
}

enum outcome_code apply_batch_change(struct apply *a, const Conclave__Log__BatchChange *c) {
    const struct batch *batch = apply_batch_named(a, c->batch);
    if (!batch) return OUTCOME_NOT_FOUND;
    if (c->has_if_revision && c->if_revision != batch->revision) {
        (void)apply_refuse(
            a, "Batch revision mismatch (current %" PRIu64 ", expected %" PRIu64 "): review the changes and try again",
            batch->revision, c->if_revision);
        return OUTCOME_CONFLICT;
    }
    if (c->n_indices) return places_cancel(a, batch, c);
    if (!strcmp(c->what, "hold")) return held_set(a, batch, true);
    if (!strcmp(c->what, "release")) return held_set(a, batch, false);
    if (!strcmp(c->what, "cancel")) return cancel(a, batch);
    if (!strcmp(c->what, "retry")) return retry(a, batch);
    if (!strcmp(c->what, "update") && a->state->config.level >= BATCH_UPDATE_LEVEL) return update(a, batch, c);
    if (!strcmp(c->what, "remove")) return discard(a, batch);
    return apply_refuse(a, "Invalid batch action '%.20s': expected hold, release, cancel, retry or remove", c->what);
}
