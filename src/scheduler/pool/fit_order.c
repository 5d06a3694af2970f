/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/fit_order.h"

#include "scheduler/pool/work.h"

#define SHORTCUT_SKIPS 8 /* A walk that skips this many entries leaves a shortcut. */

void fit_order_remove(struct fit_order *order, struct fit_entry *entry) {
    for (struct shortcut *s = order->shortcuts; s < order->shortcuts + order->shortcut_count; s++)
        if (s->start == &entry->ranked) s->start = ranked_next(s->start);
    ranking_remove(&order->entries, &entry->ranked);
}

void fit_order_put(struct fit_order *order, struct fit_entry *entry, uint64_t key, struct resources_size size) {
    const bool stays = ranked_is_in(&entry->ranked) && entry->ranked.key == key;
    if (!stays) {
        fit_order_remove(order, entry);
        ranking_put(&order->entries, &entry->ranked, key);
    }
    for (struct shortcut *s = order->shortcuts; s < order->shortcuts + order->shortcut_count; s++) {
        if (!resources_size_within(&size, &s->size) || (stays && resources_size_within(&entry->size, &s->size)))
            continue;
        if (!s->start || key < s->start->key)
            s->start = &entry->ranked;
        else if (stays && key == s->start->key) /* The entry has shrunk, and may be on either side of the start. */
            s->start = ranking_from(&order->entries, key);
    }
    entry->size = size;
}

/* Among shortcuts that start at equal keys, the newest one wins, because it was made when the others fell short. */
static struct ranked *walk_begin(const struct fit_order *order, const struct resources_size *size) {
    struct ranked *start = NULL;
    for (uint32_t i = 0; i < order->shortcut_count; i++) {
        const struct shortcut *s = &order->shortcuts[(order->shortcut_next + i) % order->shortcut_count];
        if (!resources_size_within(size, &s->size)) continue;
        if (!s->start) return NULL;
        if (!start || s->start->key >= start->key) start = s->start;
    }
    return start ? start : ranking_from(&order->entries, 0);
}

/* Narrows `wide` so that it still covers `size` and not `misfit`. It does so where the misfit is furthest off. */
static void shortcut_narrow(struct resources_size *wide, const struct resources_size *size,
                            const struct resources_size *misfit) {
    unsigned worst = AXES;
    if (!resources_size_within(misfit, wide)) return;
    for (unsigned axis = 0; axis < AXES; axis++) {
        if (misfit->milli[axis] <= size->milli[axis]) continue;
        if (worst == AXES ||
            (__int128)misfit->milli[axis] * size->milli[worst] > (__int128)misfit->milli[worst] * size->milli[axis])
            worst = axis;
    }
    if (worst < AXES) wide->milli[worst] = misfit->milli[worst] - 1;
}

/* The shortcut is made as wide as possible, because no two machines have exactly the same free resources. */
static void shortcut_make(struct fit_order *order, const struct resources_size *size, struct ranked *end,
                          int64_t *work) {
    struct shortcut made = {{{INT64_MAX, INT64_MAX, INT64_MAX}}, end};
    for (const struct ranked *at = ranking_from(&order->entries, 0); at && at != end; at = ranked_next(at)) {
        shortcut_narrow(&made.size, size, &fit_entry_of(at)->size);
        *work -= WORK_VISIT;
    }
    order->shortcuts[order->shortcut_next++ % SHORTCUTS] = made;
    if (order->shortcut_count < SHORTCUTS) order->shortcut_count++;
}

struct fit_entry *fit_order_next(struct fit_order *order, const struct fit_entry *after,
                                 const struct resources_size *size, int64_t *work) {
    struct ranked *at = after ? ranked_next(&after->ranked) : walk_begin(order, size);
    int64_t skipped = 0;
    for (; at && !resources_size_within(&fit_entry_of(at)->size, size); skipped++)
        at = ranked_next(at);
    *work -= skipped * WORK_VISIT;
    if (!after && skipped >= SHORTCUT_SKIPS) shortcut_make(order, size, at, work);
    return fit_entry_of(at);
}
