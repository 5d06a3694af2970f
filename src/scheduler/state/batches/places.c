/* SPDX-License-Identifier: Apache-2.0
 * Reads the places of a batch: their indices, cells and lines. */
#include <string.h>

#include "scheduler/state/batches/change.h"

/* ---- indices ---- */

/* Returns the last of `count` items whose key is not above `wanted`, or 0. The keys ascend. */
static uint32_t last_up_to(const struct batch *batch, size_t count, uint32_t (*key)(const struct batch *, uint32_t),
                           uint32_t wanted) {
    uint32_t low = 0, high = (uint32_t)count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        *(key(batch, middle) <= wanted ? &low : &high) = middle;
    }
    return low;
}

static uint32_t range_place(const struct batch *batch, uint32_t i) {
    return batch->range_places[i];
}

static uint32_t range_index(const struct batch *batch, uint32_t i) {
    return batch->parsed->array[i]->first;
}

static uint32_t input_place(const struct batch *batch, uint32_t i) {
    return batch->inputs[i]->first;
}

uint32_t batch_index(const struct batch *batch, uint32_t place) {
    const Conclave__Batches__Terms *terms = batch->parsed;
    if (terms->n_array == 0) return terms->gang ? place : place + 1;
    uint32_t i = last_up_to(batch, terms->n_array, range_place, place);
    return terms->array[i]->first + (place - batch->range_places[i]) * batch_indices_step(terms->array[i]);
}

uint32_t batch_place(const struct batch *batch, uint32_t index) {
    const Conclave__Batches__Terms *terms = batch->parsed;
    uint32_t first = batch_index(batch, 0);
    if (index < first) return BATCH_NO_PLACE;
    if (terms->n_array == 0) return index - first < batch->count ? index - first : BATCH_NO_PLACE;
    uint32_t i = last_up_to(batch, terms->n_array, range_index, index);
    uint32_t offset = index - terms->array[i]->first, step = batch_indices_step(terms->array[i]);
    return index <= terms->array[i]->last && offset % step == 0 ? batch->range_places[i] + offset / step
                                                                : BATCH_NO_PLACE;
}

/* Whether both have the same index at the first and the last place of each range of `a`. */
static bool range_ends_agree(const struct batch *a, const struct batch *b) {
    for (size_t i = 0; i == 0 || i < a->parsed->n_array; i++) {
        uint32_t first = i ? a->range_places[i] : 0,
                 last = (i + 1 < a->parsed->n_array ? a->range_places[i + 1] : a->count) - 1;
        if (batch_index(a, first) != batch_index(b, first) || batch_index(a, last) != batch_index(b, last))
            return false;
    }
    return true;
}

/* Between two neighbouring ends of ranges both rise evenly, so those ends decide. */
bool batch_indices_equal(const struct batch *a, const struct batch *b) {
    return a->count == b->count && range_ends_agree(a, b) && range_ends_agree(b, a);
}

struct bytes batch_line(const struct batch *batch, uint32_t place) {
    if (batch->input_count == 0) return (struct bytes){0};
    const struct batch_input *input = batch->inputs[last_up_to(batch, batch->input_count, input_place, place)];
    uint32_t line = place - input->first;
    if (line >= input->count) return (struct bytes){0};
    uint8_t *at = input->lines.data + input->offsets[line / INPUT_OFFSET_STEP];
    for (line %= INPUT_OFFSET_STEP;; line--) {
        uint8_t *end = memchr(at, '\n', input->lines.len - (size_t)(at - input->lines.data));
        if (line == 0) return (struct bytes){at, (size_t)(end - at)};
        at = end + 1;
    }
}

/* ---- cells ---- */

struct batch_cell batch_cell(const struct batch *batch, uint32_t place) {
    const struct batch_part *part = batch_part_at(batch, place);
    if (!part || part->cells.len == 0) return (struct batch_cell){.state = part ? PLACE_SUCCEEDED : PLACE_WAITING};
    return cell_load(part->cells.data + (size_t)(place - part->first) * CELL_BYTES);
}

static bool part_has(const struct batch *batch, uint32_t place, enum place_state state) {
    const struct batch_part *part = batch_part_at(batch, place);
    return part ? part->counts[state] > 0 : state == PLACE_WAITING;
}

static uint32_t next_multiple(uint32_t place, uint32_t of) {
    return (place / of + 1) * of;
}

uint32_t batch_place_next(const struct batch *batch, enum place_state state, uint32_t from) {
    for (; from < batch->count; from = part_has(batch, from, state) ? from + 1 : next_multiple(from, BATCH_PART_PLACES))
        if (batch_cell(batch, from).state == state) return from;
    return BATCH_NO_PLACE;
}

/* ---- places that are ready ---- */

struct gates { /* the batches in which a place must have succeeded first */
    const struct batch *batches[BATCH_SAME_INDEX_MAX];
    size_t count;
};

static struct gates gates_of(const struct state *state, const struct batch *batch) {
    struct gates ret = {0};
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        const Conclave__Batches__After *after = batch->parsed->after[i];
        const struct batch *earlier = after->condition == AFTER(SAME_INDEX) ? batch_earlier(state, after) : NULL;
        if (earlier) ret.batches[ret.count++] = earlier;
    }
    return ret;
}

/* Returns the first ready place from `from` on within its part, or BATCH_NO_PLACE. */
static uint32_t ready_in_part(const struct batch *batch, const struct gates *gates, uint32_t from) {
    const struct batch_part *part = batch_part_at(batch, from);
    if (!part_has(batch, from, PLACE_WAITING)) return BATCH_NO_PLACE;
    for (size_t i = 0; i < gates->count; i++)
        if (!part_has(gates->batches[i], from, PLACE_SUCCEEDED)) return BATCH_NO_PLACE;
    for (uint32_t word = from % BATCH_PART_PLACES / 64; word < PART_WORDS; word++, from = next_multiple(from, 64)) {
        uint64_t ready = part ? part->waiting[word] : UINT64_MAX;
        for (size_t i = 0; i < gates->count; i++)
            ready &= gates->batches[i]->parts[from / BATCH_PART_PLACES]->succeeded[word];
        ready >>= from % 64;
        if (ready) return from + (uint32_t)__builtin_ctzll(ready);
    }
    return BATCH_NO_PLACE;
}

bool batch_place_ready(const struct state *state, const struct batch *batch, uint32_t place) {
    const struct gates gates = gates_of(state, batch);
    return place < batch->count && ready_in_part(batch, &gates, place) == place;
}

uint32_t batch_ready_next(const struct state *state, const struct batch *batch, uint32_t from) {
    const struct gates gates = gates_of(state, batch);
    uint32_t found = BATCH_NO_PLACE, end = batch->count;
    for (size_t i = 0; i < gates.count; i++)
        if (gates.batches[i]->part_count * BATCH_PART_PLACES < end)
            end = gates.batches[i]->part_count * BATCH_PART_PLACES;
    if (from < batch->waiting_from * BATCH_PART_PLACES) from = batch->waiting_from * BATCH_PART_PLACES;
    for (; from < end && found == BATCH_NO_PLACE; from = next_multiple(from, BATCH_PART_PLACES))
        found = ready_in_part(batch, &gates, from);
    return found;
}
