/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/batches/change.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/bounds.h"
#include "wire/utf8.h"

#define TERMS_PACKED_MAX 65536

_Static_assert(BATCH_CAUSES <= 512 && BATCH_RETRIES_MAX < 127 && BATCH_ATTEMPTS_MAX < 1 << 14, "they fit a cell");

static void *resized(void *items, size_t count, size_t size) {
    void *ret = realloc(items, count * size);
    CHECK(ret);
    return ret;
}

/* ---- batches ---- */

void batch_range_places(const Conclave__Batches__Terms *terms, uint32_t *ret) {
    for (uint32_t i = 0, place = 0; i < terms->n_array; place += batch_indices_count(terms->array[i++]))
        ret[i] = place;
}

bool batch_join(struct state *state, struct batch *batch) {
    if (batch->terms.len == 0 || batch->terms.len > TERMS_PACKED_MAX) return false;
    batch->parsed = conclave__batches__terms__unpack(NULL, batch->terms.len, batch->terms.data);
    if (!batch->parsed || batch_terms_read(batch->parsed, &batch->policy, NULL)) return false;
    batch->count = batch_terms_count(batch->parsed);
    batch->range_places = resized(NULL, batch->parsed->n_array + 1, sizeof *batch->range_places);
    batch_range_places(batch->parsed, batch->range_places);
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        struct batch *earlier = slab_get(&state->batches, batch->parsed->after[i]->batch);
        if (earlier) (void)bits_add(&earlier->dependents, batch->number);
    }
    return true;
}

struct batch *batch_change(struct state *state, uint64_t number) {
    struct batch *batch = slab_get(&state->batches, number);
    if (!batch->tally.touched) batch->phase_before = batch_phase(batch);
    return tally_touch(state, RECORD_BATCH, number);
}

void batch_task_join(struct batch *batch, struct task *task) {
    task->in_batch = true;
    (void)bits_add(&batch->tasks, task->number);
    if (batch_task_alive(task)) (void)bits_add(&batch->alive, task->number);
}

void batch_task_leave(struct batch *batch, struct task *task) {
    task->in_batch = false;
    CHECK(bits_drop(&batch->tasks, task->number));
    (void)bits_drop(&batch->alive, task->number);
}

void batches_begin_incarnation(struct state *state) {
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        if (batch_phase(b) < BATCH_HELD) batch_change(state, b->number)->held = true;
    state_settle(state);
}

/* ---- parts ---- */

/* Counts the part's i-th place in (1) or out (-1). */
static void place_count(struct batch_part *part, uint32_t i, enum place_state state, int by) {
    part->counts[state] += (uint32_t)by;
    if (state == PLACE_WAITING) part->waiting[i / 64] ^= UINT64_C(1) << i % 64;
    if (state == PLACE_SUCCEEDED) part->succeeded[i / 64] ^= UINT64_C(1) << i % 64;
}

static void part_count(struct batch *batch, const struct batch_part *part, int by) {
    batch->running += part->counts[PLACE_RUNNING] * (uint32_t)by;
    batch->succeeded += part->counts[PLACE_SUCCEEDED] * (uint32_t)by;
    batch->failed += part->counts[PLACE_FAILED] * (uint32_t)by;
}

static void waiting_follow(struct batch *batch, const struct batch_part *changed) {
    uint32_t *from = &batch->waiting_from;
    if (changed->counts[PLACE_WAITING] && changed->first / BATCH_PART_PLACES < *from)
        *from = changed->first / BATCH_PART_PLACES;
    while (*from < batch->part_count && batch->parts[*from] && !batch->parts[*from]->counts[PLACE_WAITING])
        ++*from;
}

void batch_part_derive(const struct batch *batch, struct batch_part *part) {
    for (uint32_t i = 0; i < batch_part_places(batch, part->first); i++)
        place_count(part, i,
                    part->cells.len ? cell_load(part->cells.data + (size_t)i * CELL_BYTES).state : PLACE_SUCCEEDED, 1);
}

void batch_part_join(struct batch *batch, struct batch_part *part) {
    uint32_t nth = part->first / BATCH_PART_PLACES;
    if (nth >= batch->part_count) batch->parts = resized(batch->parts, nth + 1, sizeof(struct batch_part *));
    while (batch->part_count <= nth)
        batch->parts[batch->part_count++] = NULL;
    batch->parts[nth] = part;
    batch_part_derive(batch, part);
    part_count(batch, part, 1);
    waiting_follow(batch, part);
}

static struct batch_part *part_change(struct state *state, struct batch *batch, uint32_t place) {
    static const uint8_t untouched[BATCH_PART_PLACES * CELL_BYTES];
    struct batch_part *part = batch_part_at(batch, place);
    if (part) return tally_touch(state, RECORD_BATCH_PART, part->number);
    part = record_put(state, RECORD_BATCH_PART, ++state->batch_part_last);
    part->batch = batch->number;
    part->first = place - place % BATCH_PART_PLACES;
    bytes_set(&part->cells, untouched, (size_t)batch_part_places(batch, part->first) * CELL_BYTES);
    batch_part_join(batch, part);
    return part;
}

void batch_cell_set(struct state *state, struct batch *batch, uint32_t place, struct batch_cell cell) {
    struct batch_part *part = part_change(state, batch, place);
    uint32_t i = place - part->first;
    CHECK(i < part->cells.len / CELL_BYTES && cell.attempts <= BATCH_ATTEMPTS_MAX);
    uint8_t *at = part->cells.data + (size_t)i * CELL_BYTES;
    part_count(batch, part, -1);
    place_count(part, i, cell_load(at).state, -1);
    store_u32(at, (uint32_t)cell.state | cell.cause << 2 | cell.failures << 11 | cell.attempts << 18);
    place_count(part, i, cell.state, 1);
    part_count(batch, part, 1);
    waiting_follow(batch, part);
    if (part->counts[PLACE_SUCCEEDED] == part->cells.len / CELL_BYTES) bytes_done(&part->cells);
}

/* ---- inputs and notes ---- */

static uint32_t lines_walk(struct bytes lines, uint32_t *ret_offsets) {
    uint32_t count = 0;
    for (size_t at = 0; at < lines.len; count++) {
        const uint8_t *end = memchr(lines.data + at, '\n', lines.len - at);
        if (!end || end - (lines.data + at) > BATCH_LINE_MAX) return 0;
        if (ret_offsets && count % INPUT_OFFSET_STEP == 0) ret_offsets[count / INPUT_OFFSET_STEP] = (uint32_t)at;
        at = (size_t)(end - lines.data) + 1;
    }
    return count;
}

uint32_t batch_lines_count(struct bytes lines) {
    if (lines.len == 0 || lines.len > BATCH_INPUT_MAX || memchr(lines.data, '\0', lines.len)) return 0;
    return utf8_text_valid(lines.data, lines.len) ? lines_walk(lines, NULL) : 0;
}

void batch_input_join(struct batch *batch, struct batch_input *input, uint32_t count) {
    input->offsets = resized(NULL, count / INPUT_OFFSET_STEP + 1, sizeof *input->offsets);
    input->count = lines_walk(input->lines, input->offsets);
    batch->inputs = resized(batch->inputs, batch->input_count + 1, sizeof(struct batch_input *));
    batch->inputs[batch->input_count++] = input;
    batch->input_bytes += bounds_count(RECORD_BATCH_INPUT, input->lines.len);
}

void batch_note_join(struct batch *batch, const struct batch_note *note) {
    (void)bits_add(&batch->notes, note->number);
    ++*(note->cause ? &batch->failure_notes : &batch->loss_notes);
}

/* ---- the end ---- */

void batch_note_drop(struct state *state, struct batch *batch, uint64_t number) {
    const struct batch_note *note = slab_get(&state->batch_notes, number);
    CHECK(bits_drop(&batch->notes, number));
    --*(note->cause ? &batch->failure_notes : &batch->loss_notes);
    record_drop(state, RECORD_BATCH_NOTE, number);
}

void batch_input_drop_last(struct state *state, struct batch *batch) {
    struct batch_input *input = batch->inputs[--batch->input_count];
    batch->input_bytes -= bounds_count(RECORD_BATCH_INPUT, input->lines.len);
    batch_input_release(input);
    record_drop(state, RECORD_BATCH_INPUT, input->number);
}

void batch_drop(struct state *state, uint64_t number) {
    struct batch *batch = slab_get(&state->batches, number);
    CHECK(batch->input_count == 0 && batch->running == 0);
    for (uint64_t note = 0; (note = bits_next(&batch->notes, note));)
        record_drop(state, RECORD_BATCH_NOTE, note);
    for (uint32_t i = 0; i < batch->part_count; i++)
        if (batch->parts[i]) record_drop(state, RECORD_BATCH_PART, batch->parts[i]->number);
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        struct batch *earlier = slab_get(&state->batches, batch->parsed->after[i]->batch);
        if (earlier) (void)bits_drop(&earlier->dependents, number);
    }
    batch_release(batch);
    record_drop(state, RECORD_BATCH, number);
}

void batch_release(void *record) {
    struct batch *batch = record;
    conclave__batches__terms__free_unpacked(batch->parsed, NULL);
    policy_done(&batch->policy);
    free(batch->range_places);
    free(batch->parts);
    free(batch->inputs);
    bits_clear(&batch->tasks);
    bits_clear(&batch->alive);
    bits_clear(&batch->notes);
    bits_clear(&batch->dependents);
}

void batch_input_release(void *record) {
    free(((struct batch_input *)record)->offsets);
}
