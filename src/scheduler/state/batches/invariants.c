/* SPDX-License-Identifier: Apache-2.0
 * What the records of batches must be, and how those of a snapshot join. */
#include <string.h>

#include "scheduler/state/batches/change.h"
#include "scheduler/state/batches/environment.h"
#include "scheduler/state/batches/identity.h"

/* ---- single records ---- */

static const char *terms_fault(const struct state *state, const struct batch *batch) {
    const struct framework *framework = framework_get(state, batch->framework);
    if (state->config.level < BATCH_LEVEL) return "a batch below feature level 2";
    if (!framework || framework->status != FRAMEWORK_INNER || !framework->of_batches) return "the framework of a batch";
    if (!batch_text_valid(batch->name) || !batch_text_valid(batch->key) || !batch_text_valid(batch->owner) ||
        strlen(batch->peers) >= BATCH_PEERS_BYTES)
        return "a text of a batch";
    if (batch->environment.len && !batch_environment_fits(batch->environment.len)) return "the environment of a batch";
    if (batch->identity && batch->identity != JOB_IDENTITY_JOB && batch->identity != JOB_IDENTITY_SUBMIT)
        return "the identity of a batch";
    if (batch->parent >= batch->number || !batch->parent != !batch->parent_task) return "the parent of a batch";
    if ((batch->identity || batch->parent) && state->config.level < JOB_IDENTITY_LEVEL)
        return "a job identity below its feature level";
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        const Conclave__Batches__After *after = batch->parsed->after[i];
        const struct batch *earlier = state_batch(state, after->batch);
        if (after->batch >= batch->number) return "a batch waits for one that is not earlier";
        if (earlier && !bits_has(&earlier->dependents, batch->number)) return "a batch does not know its dependent";
        if (earlier && after->condition == AFTER(SAME_INDEX) && !batch_indices_equal(batch, earlier))
            return "a batch waits for the same index in one with other indices";
    }
    return NULL;
}

static bool cell_sound(const struct batch *batch, struct batch_cell cell) {
    if (cell.cause == CAUSE_CANCELLED && cell.state == PLACE_RUNNING) cell.cause = CAUSE_NONE;
    if (cell.cause >= BATCH_CAUSES || (cell.cause != CAUSE_NONE) != (cell.state == PLACE_FAILED)) return false;
    if (cell.failures > batch->parsed->retries + (cell.state == PLACE_FAILED) || cell.attempts > batch->attempts_most)
        return false;
    if (cell.state == PLACE_WAITING) return cell.attempts < BATCH_ATTEMPTS_MAX;
    return cell.attempts > 0 || cell.cause == CAUSE_CANCELLED;
}

static const char *part_fault(const struct batch *batch, const struct batch_part *part) {
    bool open = part->cells.len == 0;
    if (!batch || part->first >= batch->count || part->first % BATCH_PART_PLACES) return "the place of a batch's part";
    if (part->cells.len && part->cells.len != (size_t)batch_part_places(batch, part->first) * CELL_BYTES)
        return "the size of a batch's part";
    for (size_t at = 0; at < part->cells.len; at += CELL_BYTES) {
        const struct batch_cell cell = cell_load(part->cells.data + at);
        if (!cell_sound(batch, cell)) return "a cell of a batch";
        open |= cell.state != PLACE_SUCCEEDED;
    }
    return open ? NULL : "a part that has succeeded keeps its cells";
}

static const char *note_fault(const struct batch *batch, const struct batch_note *note) {
    if (!batch || note->place >= batch->count || note->output.len > BATCH_OUTPUT_MAX) return "a note of a batch";
    return note->cause && note->cause != batch_cell(batch, note->place).cause ? "a note of a failure that is none"
                                                                              : NULL;
}

static uint32_t lines_kept(const struct batch *batch) {
    const struct batch_input *last = batch->input_count ? batch->inputs[batch->input_count - 1] : NULL;
    return last ? last->first + last->count : 0;
}

/* Invariant one_attempt_per_index. Two live tasks cannot have one id, so the counts of both sides suffice. */
static const char *attempt_fault(const struct batch_attempt *of) {
    if (!of->batch) return "a task without its batch";
    const struct batch_cell cell = batch_cell(of->batch, of->place);
    return cell.state == PLACE_RUNNING && cell.attempts == of->attempt ? NULL
                                                                       : "a task is not the attempt of its place";
}

static const char *progress_fault(const struct state *state, const struct batch *batch) {
    const Conclave__Batches__Terms *terms = batch->parsed;
    bool sheds_input = batch->removed || batch_phase(batch) == BATCH_SUCCEEDED;
    if (batch->running != batch->tasks.count) return "a place runs without a task";
    if (terms->max_running && !batch->has_new_max_running && batch->running > terms->max_running)
        return "more tasks run than their batch allows";
    if ((batch->elastic || batch->has_new_time_limit || batch->has_new_max_running) &&
        state_config(state)->level < BATCH_UPDATE_LEVEL)
        return "a batch that is elastic or updated below its feature level";
    if (batch->new_time_limit_ms > BATCH_TIME_MAX_MS) return "the updated time limit of a batch";
    if (batch->received > terms->lines || lines_kept(batch) > batch->received ||
        (lines_kept(batch) < batch->received && !sheds_input))
        return "the lines of a batch";
    if (batch->received < terms->lines && batch->part_count) return "a batch has begun before its last line";
    if (batch_has_ended(batch) ? !batch->ended_wall_ms || batch->running : batch->ended_wall_ms || batch->removed)
        return "the end of a batch";
    if (batch->retry_next > batch->part_count || batch->attempts_most > BATCH_ATTEMPTS_MAX ||
        batch->since_ms > state->cluster_ms)
        return "the progress of a batch";
    if (batch->breaking && (!terms->gang || !batch->running || batch->alive.count)) return "the end of a gang";
    if (terms->gang && !batch->breaking && batch_waiting(batch) % batch->count)
        return "a gang runs in part"; /* invariant gang_is_whole */
    return NULL;
}

/* ---- a snapshot ---- */

static const char *record_link(struct state *state, enum record_kind kind, void *record) {
    const char *fault = NULL;
    if (kind == RECORD_BATCH) return batch_join(state, record) ? terms_fault(state, record) : "the terms of a batch";
    if (kind == RECORD_BATCH_PART) {
        struct batch_part *part = record;
        struct batch *batch = slab_get(&state->batches, part->batch);
        if ((fault = part_fault(batch, part))) return fault;
        if (batch_part_at(batch, part->first)) return "a part of a batch is there twice";
        batch_part_join(batch, part);
    } else if (kind == RECORD_BATCH_INPUT) {
        struct batch_input *input = record;
        struct batch *batch = slab_get(&state->batches, input->batch);
        uint32_t count = batch_lines_count(input->lines);
        if (!batch || count == 0 || input->first != lines_kept(batch)) return "an input of a batch";
        batch_input_join(batch, input, count);
    } else {
        const struct batch_note *note = record;
        struct batch *batch = slab_get(&state->batches, note->batch);
        if (!(fault = note_fault(batch, note))) batch_note_join(batch, note);
    }
    return fault;
}

static const char *task_link(struct state *state, struct task *task) {
    const struct framework *framework = framework_get(state, task->framework);
    if (task->completed || task_state_terminal(task->state) || !framework || !framework->of_batches) return NULL;
    if (agent_get(state, task->agent) && batch_task_away(state, task)) return NULL;
    const struct batch_attempt of = batch_attempt_of(state, task);
    const char *fault = attempt_fault(&of);
    if (!fault) batch_task_join(slab_get(&state->batches, of.batch->number), task);
    return fault;
}

const char *batches_link(struct state *state) {
    const char *fault = NULL;
    void *record;
    for (enum record_kind kind = RECORD_BATCH; kind <= RECORD_BATCH_NOTE; kind++)
        for (uint64_t number = 0; !fault && (record = slab_next(table_of(state, kind), number, &number)); number++)
            fault = record_link(state, kind, record);
    if (state_batch_count(state) == 0) return fault;
    for (uint64_t number = 0; !fault && (record = slab_next(&state->tasks, number, &number)); number++)
        fault = task_link(state, record);
    for (const struct batch *b = NULL; !fault && (b = state_batch_next(state, b ? b->number : 0));)
        fault = progress_fault(state, b);
    return fault;
}

/* ---- what is derived ---- */

static const char *parts_fault(const struct batch *batch, uint64_t *records) {
    uint32_t counts[PLACE_FAILED + 1] = {0};
    for (uint32_t i = 0; i < batch->part_count; i++) {
        const struct batch_part *part = batch->parts[i];
        if (i < batch->waiting_from && (!part || part->counts[PLACE_WAITING]))
            return "a place that waits is passed over";
        if (!part) continue;
        const char *fault = part_fault(batch, part);
        if (fault) return fault;
        struct batch_part anew = {.first = part->first, .cells = part->cells};
        batch_part_derive(batch, &anew);
        if (memcmp(anew.waiting, part->waiting, sizeof anew.waiting) != 0 ||
            memcmp(anew.succeeded, part->succeeded, sizeof anew.succeeded) != 0 ||
            memcmp(anew.counts, part->counts, sizeof anew.counts) != 0)
            return "a part miscounts its cells";
        for (size_t k = 0; k <= PLACE_FAILED; k++)
            counts[k] += part->counts[k];
        ++*records;
    }
    bool counted = counts[PLACE_RUNNING] == batch->running && counts[PLACE_SUCCEEDED] == batch->succeeded &&
                   counts[PLACE_FAILED] == batch->failed;
    return counted ? NULL : "a batch miscounts its places";
}

static const char *tasks_fault(const struct state *state, const struct batch *batch) {
    uint64_t alive = 0;
    for (uint64_t number = 0; (number = bits_next(&batch->tasks, number));) {
        const struct task *task = state_task(state, number);
        if (!task || !task->in_batch || task_state_terminal(task->state)) return "a batch has a task that has ended";
        const struct batch_attempt of = batch_attempt_of(state, task);
        if (of.batch != batch || attempt_fault(&of)) return "a task is not the attempt of its place";
        if (batch_task_alive(task) && !bits_has(&batch->alive, number))
            return "a batch would not kill one of its tasks";
        alive += batch_task_alive(task);
    }
    return alive == batch->alive.count ? NULL : "a batch miscounts its tasks";
}

const char *batches_fault(const struct state *state) {
    const char *fault = NULL;
    uint64_t records = 0;
    for (const struct batch *b = NULL; !fault && (b = state_batch_next(state, b ? b->number : 0));) {
        fault = terms_fault(state, b);
        if (!fault) fault = parts_fault(b, &records);
        if (!fault) fault = tasks_fault(state, b);
        if (!fault) fault = progress_fault(state, b);
        for (const struct batch_note *note = NULL; !fault && (note = batch_note_after(state, b, note));)
            fault = note_fault(b, note);
        records += b->input_count + b->failure_notes + b->loss_notes;
    }
    bool owned =
        records == slab_count(&state->batch_parts) + slab_count(&state->batch_inputs) + slab_count(&state->batch_notes);
    return fault || owned ? fault : "a record has outlived its batch";
}
