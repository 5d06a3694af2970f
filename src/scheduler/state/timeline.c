/* SPDX-License-Identifier: Apache-2.0
 * Each list is an array of (ID, value) pairs of little-endian u64, oldest first. The value of a term is its first
 * index, and the value of a removal is an epoch. */
#include "scheduler/state/timeline.h"

#include <string.h>

#include "base/hash.h"
#include "scheduler/state/state_private.h"

#define ENTRY_BYTES       ((size_t)16)
#define FINAL_EPOCH_LEVEL 6
#define COVERS_ALL        (UINT64_C(1) << 63) /* in the value of a removal; the other bits are then the final epoch */

struct entry {
    uint64_t id, value;
};

static size_t entry_count(const struct bytes *list) {
    return list->len / ENTRY_BYTES;
}

static struct entry entry_at(const struct bytes *list, size_t i) {
    const uint8_t *at = list->data + i * ENTRY_BYTES;
    return (struct entry){load_u64(at), load_u64(at + 8)};
}

static void list_append(struct bytes *list, struct entry entry) {
    uint8_t bytes[TIMELINE_ENTRIES_MAX * ENTRY_BYTES];
    size_t count = entry_count(list);
    size_t kept = count < TIMELINE_ENTRIES_MAX ? count : TIMELINE_ENTRIES_MAX - 1;
    if (kept) memcpy(bytes, list->data + (count - kept) * ENTRY_BYTES, kept * ENTRY_BYTES);
    store_u64(bytes + kept * ENTRY_BYTES, entry.id);
    store_u64(bytes + kept * ENTRY_BYTES + 8, entry.value);
    bytes_set(list, bytes, (kept + 1) * ENTRY_BYTES);
}

/* ---- terms ---- */

static struct entry current_term(const struct state *state) {
    uint8_t seed[24];
    store_u64(seed, state->leader.term);
    store_u64(seed + 8, state->leader.index);
    store_u64(seed + 16, state->leader.wall_ms);
    return (struct entry){hash64_of(seed, sizeof seed), state->leader.index};
}

struct timeline_position timeline_now(const struct state *state) {
    return (struct timeline_position){current_term(state).id, state->applied_index};
}

bool timeline_lacks(const struct state *state, struct timeline_position position) {
    if (!position.index) return false;
    if (position.index > state->applied_index) return true;
    struct entry term = current_term(state);
    for (size_t i = entry_count(&state->earlier_terms); i > 0 && position.index < term.value; i--)
        term = entry_at(&state->earlier_terms, i - 1);
    return position.index >= term.value && position.term_id != term.id;
}

bool timeline_forgot(const struct state *state, struct timeline_position position) {
    const struct bytes *terms = &state->earlier_terms;
    return position.index && position.index < (entry_count(terms) ? entry_at(terms, 0) : current_term(state)).value;
}

void timeline_end_term(struct state *state) {
    if (!state->leader.index) return;
    list_append(&state->earlier_terms, current_term(state));
    if (state->config.level >= TIMELINE_LEVEL) list_append(&state->leader.earlier_terms, current_term(state));
}

/* ---- removed volumes ---- */

/* A restore revives the volumes that were being removed, so a removal counts only within its incarnation. */
static uint64_t removal_id(const struct state *state, const uint8_t mark[16]) {
    return hash64_of(mark, 16) + state->incarnation;
}

void timeline_add_removal(struct state *state, const uint8_t mark[16], uint64_t epoch) {
    const struct entry removal = {removal_id(state, mark), epoch};
    list_append(&state->removed_volumes, removal);
    if (state->config.level >= TIMELINE_LEVEL) list_append(&state->leader.removed_volumes, removal);
}

void timeline_add_replicated_removal(struct state *state, const uint8_t mark[16], uint64_t final_epoch) {
    struct entry removal = {removal_id(state, mark), COVERS_ALL | final_epoch};
    list_append(&state->removed_volumes, removal);
    if (state->config.level < FINAL_EPOCH_LEVEL) removal.value = EVERY_EPOCH;
    if (state->config.level >= TIMELINE_LEVEL) list_append(&state->leader.removed_volumes, removal);
}

/* Further facts about a removal are entries of their own. Their IDs are that of the removal, XOR one of these masks. */
#define FACT_REMOVAL     UINT64_C(0)
#define FACT_PURGE       UINT64_MAX
#define FACT_TRASH_PURGE (UINT64_C(1) << 63)
#define FACT_DISCARD     (UINT64_C(1) << 62)

static void fact_add(struct state *state, const uint8_t mark[16], uint64_t fact, uint64_t value) {
    const struct entry entry = {removal_id(state, mark) ^ fact, value};
    list_append(&state->removed_volumes, entry);
    list_append(&state->leader.removed_volumes, entry);
}

/* Returns the highest value, or 0 if there is no such entry. */
static uint64_t fact_value(const struct state *state, const uint8_t mark[16], uint64_t fact) {
    uint64_t id = removal_id(state, mark) ^ fact, epoch = 0;
    for (size_t i = 0; i < entry_count(&state->removed_volumes); i++) {
        const struct entry removal = entry_at(&state->removed_volumes, i);
        if (removal.id == id && removal.value > epoch) epoch = removal.value;
    }
    return epoch;
}

uint64_t timeline_removed_epoch(const struct state *state, const uint8_t mark[16]) {
    uint64_t value = fact_value(state, mark, FACT_REMOVAL);
    return value & COVERS_ALL ? EVERY_EPOCH : value;
}

uint64_t timeline_final_epoch(const struct state *state, const uint8_t mark[16]) {
    uint64_t value = fact_value(state, mark, FACT_REMOVAL);
    if (value == EVERY_EPOCH) return value;
    return value & COVERS_ALL ? value & ~COVERS_ALL : 0;
}

void timeline_add_purge(struct state *state, const uint8_t mark[16]) {
    fact_add(state, mark, FACT_PURGE, EVERY_EPOCH);
}

bool timeline_has_purge(const struct state *state, const uint8_t mark[16]) {
    return fact_value(state, mark, FACT_PURGE) != 0;
}

void timeline_add_trash_purge(struct state *state, const uint8_t mark[16]) {
    fact_add(state, mark, FACT_TRASH_PURGE, EVERY_EPOCH);
}

bool timeline_has_trash_purge(const struct state *state, const uint8_t mark[16]) {
    return fact_value(state, mark, FACT_TRASH_PURGE) != 0;
}

void timeline_add_discard(struct state *state, const uint8_t mark[16], uint64_t discard_epoch) {
    fact_add(state, mark, FACT_DISCARD, discard_epoch);
}

uint64_t timeline_discard_epoch(const struct state *state, const uint8_t mark[16]) {
    return fact_value(state, mark, FACT_DISCARD);
}

/* ---- snapshots ---- */

void timeline_load(struct state *state) {
    bytes_set(&state->earlier_terms, state->leader.earlier_terms.data, state->leader.earlier_terms.len);
    bytes_set(&state->removed_volumes, state->leader.removed_volumes.data, state->leader.removed_volumes.len);
}

void timeline_done(struct state *state) {
    bytes_done(&state->earlier_terms);
    bytes_done(&state->removed_volumes);
}
