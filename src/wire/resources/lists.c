/* SPDX-License-Identifier: Apache-2.0
 * Set algebra on the two kinds of list: sorted, separated, closed ranges of numbers, and sorted items. */
#include <stdlib.h>

#include "base/check.h"
#include "wire/resources/private.h"

/* ---- ranges ---- */

/* Room for `count` ranges, which the caller fills. */
static struct range *ranges_new(size_t count) {
    struct range *made = malloc((count ? count : 1) * sizeof *made);
    CHECK(made);
    return made;
}

static void ranges_give(struct range *made, uint32_t count, struct amount *ret) {
    if (count == 0) free(made);
    *ret = (struct amount){.ranges = count ? made : NULL, .count = count};
}

/* Appends `next` to sorted ranges, joining it to the last one if they touch. False if it overlaps the last one. */
static bool range_push(struct range *out, uint32_t *count, struct range next) {
    if (*count > 0) {
        struct range *last = &out[*count - 1];
        CHECK(last->begin <= next.begin);
        if (next.begin <= last->end) return false;
        if (next.begin == last->end + 1) {
            last->end = next.end;
            return true;
        }
    }
    out[(*count)++] = next;
    return true;
}

static int range_compare(const void *a, const void *b) {
    const struct range *x = a, *y = b;
    return x->begin != y->begin ? (x->begin < y->begin ? -1 : 1) : (x->end > y->end) - (x->end < y->end);
}

int ranges_make(const struct range *ranges, size_t count, struct amount *ret) {
    CHECK(count <= RESOURCES_RANGES_MAX);
    struct range *sorted = ranges_new(count);
    uint32_t n = 0;
    bool apart = true;
    if (count > 0) memcpy(sorted, ranges, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, range_compare);
    for (size_t i = 0; i < count && apart; i++) /* in place: n never passes i */
        apart = sorted[i].begin <= sorted[i].end && range_push(sorted, &n, sorted[i]);
    if (!apart) {
        free(sorted);
        return ERR_INVALID;
    }
    ranges_give(sorted, n, ret);
    return 0;
}

bool ranges_contain(const struct amount *whole, const struct amount *part) {
    uint32_t w = 0;
    for (uint32_t i = 0; i < part->count; i++) {
        while (w < whole->count && whole->ranges[w].end < part->ranges[i].begin)
            w++;
        if (w == whole->count) return false;
        if (whole->ranges[w].begin > part->ranges[i].begin || whole->ranges[w].end < part->ranges[i].end) return false;
    }
    return true;
}

bool ranges_overlap(const struct amount *a, const struct amount *b) {
    for (uint32_t i = 0, k = 0; i < a->count && k < b->count;) {
        if (a->ranges[i].end < b->ranges[k].begin)
            i++;
        else if (b->ranges[k].end < a->ranges[i].begin)
            k++;
        else
            return true;
    }
    return false;
}

int ranges_add(const struct amount *a, const struct amount *b, struct amount *ret) {
    struct range *out = ranges_new((size_t)a->count + b->count);
    uint32_t n = 0, i = 0, k = 0;
    bool apart = true;
    while (apart && (i < a->count || k < b->count)) {
        bool from_a = k == b->count || (i < a->count && a->ranges[i].begin <= b->ranges[k].begin);
        apart = range_push(out, &n, from_a ? a->ranges[i++] : b->ranges[k++]);
    }
    if (!apart || n > RESOURCES_RANGES_MAX) {
        free(out);
        return apart ? ERR_LIMIT : ERR_INVALID;
    }
    ranges_give(out, n, ret);
    return 0;
}

void ranges_cut(const struct amount *a, const struct amount *b, struct amount *ret, bool *ret_all) {
    struct range *out = ranges_new((size_t)a->count + b->count);
    uint32_t n = 0, k = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        uint64_t begin = a->ranges[i].begin, end = a->ranges[i].end;
        while (k < b->count && b->ranges[k].end < begin)
            k++;
        for (uint32_t cut = k; cut < b->count && b->ranges[cut].begin <= end && begin <= end; cut++) {
            if (b->ranges[cut].begin > begin) out[n++] = (struct range){begin, b->ranges[cut].begin - 1};
            begin = b->ranges[cut].end + 1;
        }
        if (begin <= end) out[n++] = (struct range){begin, end};
    }
    *ret_all = n <= RESOURCES_RANGES_MAX;
    ranges_give(out, *ret_all ? n : RESOURCES_RANGES_MAX, ret);
}

/* ---- items ---- */

static struct item *items_new(size_t count) {
    struct item *made = malloc((count ? count : 1) * sizeof *made);
    CHECK(made);
    return made;
}

static void items_give(struct item *made, uint32_t count, struct amount *ret) {
    if (count == 0) free(made);
    *ret = (struct amount){.items = count ? made : NULL, .count = count};
}

static int item_compare(const void *a, const void *b) {
    return strcmp(((const struct item *)a)->text, ((const struct item *)b)->text);
}

int items_make(const struct item *items, size_t count, struct amount *ret) {
    CHECK(count <= RESOURCES_ITEMS_MAX);
    struct item *sorted = items_new(count);
    if (count > 0) memcpy(sorted, items, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, item_compare);
    for (size_t i = 1; i < count; i++)
        if (item_compare(&sorted[i - 1], &sorted[i]) == 0) {
            free(sorted);
            return ERR_INVALID;
        }
    items_give(sorted, (uint32_t)count, ret);
    return 0;
}

/* How many items of `b` are in `a`. */
static uint32_t items_common(const struct amount *a, const struct amount *b) {
    uint32_t common = 0;
    for (uint32_t i = 0, k = 0; i < a->count && k < b->count;) {
        int order = item_compare(&a->items[i], &b->items[k]);
        common += order == 0;
        i += order <= 0;
        k += order >= 0;
    }
    return common;
}

bool items_contain(const struct amount *whole, const struct amount *part) {
    return items_common(whole, part) == part->count;
}

bool items_overlap(const struct amount *a, const struct amount *b) {
    return items_common(a, b) > 0;
}

int items_add(const struct amount *a, const struct amount *b, struct amount *ret) {
    if (items_overlap(a, b)) return ERR_INVALID;
    if (a->count + b->count > RESOURCES_ITEMS_MAX) return ERR_LIMIT;
    struct item *out = items_new((size_t)a->count + b->count);
    uint32_t n = 0, i = 0, k = 0;
    while (i < a->count || k < b->count) {
        bool from_a = k == b->count || (i < a->count && item_compare(&a->items[i], &b->items[k]) < 0);
        out[n++] = from_a ? a->items[i++] : b->items[k++];
    }
    items_give(out, n, ret);
    return 0;
}

void items_cut(const struct amount *a, const struct amount *b, struct amount *ret) {
    struct item *out = items_new(a->count);
    uint32_t n = 0, k = 0;
    for (uint32_t i = 0; i < a->count; i++) {
        while (k < b->count && item_compare(&b->items[k], &a->items[i]) < 0)
            k++;
        if (k == b->count || item_compare(&b->items[k], &a->items[i]) != 0) out[n++] = a->items[i];
    }
    items_give(out, n, ret);
}
