/* SPDX-License-Identifier: Apache-2.0 */
#include "base/bits.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

struct bits_word { /* sorted by index */
    uint64_t index, mask;
};

#define INDEX(number) ((number) >> 6)
#define BIT(number)   (UINT64_C(1) << ((number) % 64))

/* Returns the place of the first word whose index is not smaller. */
static uint32_t place_of(const struct bits *set, uint64_t index) {
    uint32_t low = 0, high = set->used;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (set->words[middle].index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static uint64_t mask_at(const struct bits *set, uint64_t index) {
    uint32_t at = place_of(set, index);
    return at < set->used && set->words[at].index == index ? set->words[at].mask : 0;
}

static struct bits_word *word_make(struct bits *set, uint64_t index) {
    uint32_t at = place_of(set, index);
    if (at < set->used && set->words[at].index == index) return &set->words[at];
    if (set->used == set->cap) {
        set->cap = set->cap ? set->cap * 2 : 1;
        set->words = realloc(set->words, set->cap * sizeof *set->words);
    }
    CHECK(set->words);
    memmove(&set->words[at + 1], &set->words[at], (set->used++ - at) * sizeof *set->words);
    set->words[at] = (struct bits_word){index, 0};
    return &set->words[at];
}

void bits_clear(struct bits *set) {
    free(set->words);
    *set = (struct bits){0};
}

bool bits_has(const struct bits *set, uint64_t number) {
    return mask_at(set, INDEX(number)) & BIT(number);
}

bool bits_add(struct bits *set, uint64_t number) {
    CHECK(number > 0);
    struct bits_word *word = word_make(set, INDEX(number));
    if (word->mask & BIT(number)) return false;
    word->mask |= BIT(number);
    set->count++;
    return true;
}

bool bits_drop(struct bits *set, uint64_t number) {
    uint32_t at = place_of(set, INDEX(number));
    if (at == set->used || set->words[at].index != INDEX(number) || !(set->words[at].mask & BIT(number))) return false;
    set->words[at].mask &= ~BIT(number);
    set->count--;
    if (!set->words[at].mask) memmove(&set->words[at], &set->words[at + 1], (--set->used - at) * sizeof *set->words);
    return true;
}

void bits_add_all(struct bits *set, const struct bits *more) {
    for (uint32_t i = 0; i < more->used; i++) {
        struct bits_word *word = word_make(set, more->words[i].index);
        set->count += (uint64_t)__builtin_popcountll(more->words[i].mask & ~word->mask);
        word->mask |= more->words[i].mask;
    }
}

uint64_t bits_next_except(const struct bits *set, const struct bits *except, uint64_t after) {
    uint64_t from = after + 1;
    for (uint32_t at = place_of(set, INDEX(from)); at < set->used; at++) {
        const struct bits_word *word = &set->words[at];
        uint64_t mask = word->index == INDEX(from) ? word->mask & ~(BIT(from) - 1) : word->mask;
        if (mask && except) mask &= ~mask_at(except, word->index);
        if (mask) return word->index * 64 + (uint64_t)__builtin_ctzll(mask);
    }
    return 0;
}

uint64_t bits_next(const struct bits *set, uint64_t after) {
    return bits_next_except(set, NULL, after);
}

uint64_t bits_take(struct bits *set, uint64_t *cursor) {
    uint64_t number = bits_next(set, *cursor);
    if (!number) number = bits_next(set, 0);
    if (number) (void)bits_drop(set, number);
    return *cursor = number;
}
