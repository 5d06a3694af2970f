/* SPDX-License-Identifier: Apache-2.0
 * Arithmetic on sets. An operation judges every part first and changes the set after, so a failure leaves it alone. */
#include "wire/resources.h"

#include <stdlib.h>

#include "base/check.h"
#include "wire/resources/private.h"

#define SUM_PARTS_MAX 1024 /* of a set that others are added to */
#define PARTS_STEP    4    /* a set has room for a multiple of so many parts */

/* ---- parts ---- */

static void amount_done(enum resource_kind kind, struct amount *a) {
    if (kind == RESOURCE_RANGES) free(a->ranges);
    if (kind == RESOURCE_ITEMS) free(a->items);
}

static bool amount_empty(enum resource_kind kind, const struct amount *a) {
    return kind == RESOURCE_SCALAR ? a->milli == 0 : a->count == 0;
}

static void *list_copy(const void *list, size_t bytes) {
    void *made = malloc(bytes);
    CHECK(made);
    memcpy(made, list, bytes);
    return made;
}

static struct amount amount_copy(enum resource_kind kind, const struct amount *a) {
    struct amount made = *a;
    if (kind == RESOURCE_RANGES) made.ranges = list_copy(a->ranges, a->count * sizeof *a->ranges);
    if (kind == RESOURCE_ITEMS) made.items = list_copy(a->items, a->count * sizeof *a->items);
    return made;
}

static bool amount_equal(enum resource_kind kind, const struct amount *a, const struct amount *b) {
    if (kind == RESOURCE_SCALAR) return a->milli == b->milli;
    if (a->count != b->count) return false;
    if (kind == RESOURCE_RANGES) return memcmp(a->ranges, b->ranges, a->count * sizeof *a->ranges) == 0;
    return items_contain(a, b);
}

static bool amount_contains(enum resource_kind kind, const struct amount *whole, const struct amount *part) {
    if (kind == RESOURCE_SCALAR) return whole->milli >= part->milli;
    return kind == RESOURCE_RANGES ? ranges_contain(whole, part) : items_contain(whole, part);
}

static bool amount_overlaps(enum resource_kind kind, const struct amount *a, const struct amount *b) {
    return kind == RESOURCE_RANGES ? ranges_overlap(a, b) : items_overlap(a, b);
}

/* A shared volume is there for any number of takers. */
static bool part_contains(const struct resource *whole, const struct resource *part) {
    return resource_is_shared(part) || amount_contains(part->kind, &whole->amount, &part->amount);
}

/* ---- places ---- */

static uint32_t place_search(const struct resources *r, uint32_t from, const struct resource *part, bool *ret_found) {
    int order = 1;
    for (uint32_t stride = 64; stride > 1; stride /= 8) /* only reservations and volumes make a set that long */
        while (from + stride < r->count && resource_compare(&r->parts[from + stride], part) < 0)
            from += stride;
    while (from < r->count && (order = resource_compare(&r->parts[from], part)) < 0)
        from++;
    *ret_found = from < r->count && order == 0;
    return from;
}

/* The place at or behind `from` where a part with the key of `part` stands, or would stand. Sets that are compared
 * mostly have the same names, so it is mostly `from`. */
static inline uint32_t place_of(const struct resources *r, uint32_t from, const struct resource *part,
                                bool *ret_found) {
    *ret_found = from < r->count && resource_same_short(&r->parts[from], part);
    return *ret_found ? from : place_search(r, from, part, ret_found);
}

/* The next part of `r` with the key of `part`, for walks along both: the next search begins behind it. NULL: there is
 * none. */
static const struct resource *same_key(const struct resources *r, uint32_t *at, const struct resource *part) {
    bool found;
    *at = place_of(r, *at, part, &found);
    return found ? &r->parts[(*at)++] : NULL;
}

struct resource *resources_push(struct resources *r) {
    if (r->count % PARTS_STEP == 0) {
        r->parts = realloc(r->parts, (r->count + PARTS_STEP) * sizeof *r->parts);
        CHECK(r->parts);
    }
    struct resource *part = &r->parts[r->count++];
    *part = (struct resource){0};
    return part;
}

/* Takes over what `amount` owns. */
static void part_insert(struct resources *r, uint32_t at, const struct resource *key, struct amount amount) {
    uint32_t behind = r->count - at;
    (void)resources_push(r);
    if (behind > 0) memmove(&r->parts[at + 1], &r->parts[at], behind * sizeof *r->parts);
    r->parts[at] = *key;
    r->parts[at].amount = amount;
    if (key->terms) (void)terms_keep(key->terms);
}

static void part_drop(struct resources *r, uint32_t at) {
    CHECK(r->parts && at < r->count);
    amount_done(r->parts[at].kind, &r->parts[at].amount);
    terms_drop(r->parts[at].terms);
    r->count--;
    memmove(&r->parts[at], &r->parts[at + 1], (r->count - at) * sizeof *r->parts);
    if (r->count > 0) return;
    free(r->parts);
    r->parts = NULL;
}

void resources_insert(struct resources *r, const struct resource *part) {
    uint32_t at = r->count;
    while (at > 0 && resource_compare(&r->parts[at - 1], part) > 0) /* most come in order */
        at--;
    CHECK(at == 0 || resource_compare(&r->parts[at - 1], part) != 0);
    CHECK(!amount_empty(part->kind, &part->amount));
    part_insert(r, at, part, part->amount);
}

/* ---- whole sets ---- */

void resources_done(struct resources *r) {
    for (uint32_t i = 0; i < r->count; i++) {
        amount_done(r->parts[i].kind, &r->parts[i].amount);
        if (r->parts[i].terms) terms_drop(r->parts[i].terms);
    }
    free(r->parts);
    *r = (struct resources){0};
}

static struct resource *parts_new(uint32_t count) {
    struct resource *parts = malloc((count + PARTS_STEP - 1) / PARTS_STEP * PARTS_STEP * sizeof *parts);
    CHECK(parts);
    return parts;
}

void resources_copy(struct resources *ret, const struct resources *r) {
    struct resources made = {.count = r->count};
    if (ret == r) return;
    if (r->count > 0) made.parts = parts_new(r->count);
    for (uint32_t i = 0; i < r->count; i++) {
        made.parts[i] = r->parts[i];
        made.parts[i].amount = amount_copy(r->parts[i].kind, &r->parts[i].amount);
        if (made.parts[i].terms) (void)terms_keep(made.parts[i].terms);
    }
    resources_done(ret);
    *ret = made;
}

void resources_split(struct resources *r, struct resources *ret) {
    uint32_t kept = 0, reserved = 0;
    resources_done(ret);
    for (uint32_t i = 0; i < r->count; i++)
        reserved += r->parts[i].terms != NULL;
    if (reserved == 0) return;
    ret->parts = parts_new(reserved);
    for (uint32_t i = 0; i < r->count; i++)
        *(r->parts[i].terms ? &ret->parts[ret->count++] : &r->parts[kept++]) = r->parts[i];
    r->count = kept;
    if (kept == 0) resources_done(r);
}

/* Equal volumes may differ in their mounts. */
static bool part_share_terms(struct resource *part, const struct resource *like) {
    if (part->terms == like->terms) return true;
    if (resource_is_volume(part) || terms_compare(part->terms, like->terms) != 0) return false;
    terms_drop(part->terms);
    part->terms = terms_keep(like->terms);
    return true;
}

void resources_share_terms(struct resources *r, const struct resources *whole) {
    for (uint32_t i = 0, at = 0; i < r->count; i++) {
        const struct resource *like = r->parts[i].terms ? same_key(whole, &at, &r->parts[i]) : NULL;
        if (like) (void)part_share_terms(&r->parts[i], like);
    }
}

void resources_share_sample(struct resources *r, uint32_t i, struct resources *sample) {
    CHECK(i < r->count);
    if (sample->count == 0 || !part_share_terms(&r->parts[i], sample->parts))
        resources_copy(sample, &(struct resources){&r->parts[i], 1});
}

bool resources_empty(const struct resources *r) {
    return r->count == 0;
}

bool resources_equal(const struct resources *a, const struct resources *b) {
    if (a->count != b->count) return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (resource_compare(&a->parts[i], &b->parts[i]) != 0 ||
            !amount_equal(a->parts[i].kind, &a->parts[i].amount, &b->parts[i].amount))
            return false;
    return true;
}

const char *resources_short(const struct resources *whole, const struct resources *part) {
    for (uint32_t i = 0, at = 0; i < part->count; i++) {
        const struct resource *p = &part->parts[i], *w = same_key(whole, &at, p);
        if (!w || !part_contains(w, p)) return p->name;
    }
    return NULL;
}

bool resources_contains(const struct resources *whole, const struct resources *part) {
    return !resources_short(whole, part);
}

bool resources_fit(const struct resources *total, const struct resources *used, const struct resources *wanted) {
    for (uint32_t i = 0, t = 0, u = 0; i < wanted->count; i++) {
        const struct resource *part = &wanted->parts[i], *has = same_key(total, &t, part);
        const struct resource *taken = same_key(used, &u, part);
        if (!has || !amount_contains(part->kind, &has->amount, &part->amount)) return false;
        if (!taken || resource_is_shared(part)) continue;
        if (part->kind == RESOURCE_SCALAR ? part->amount.milli > has->amount.milli - taken->amount.milli
                                          : amount_overlaps(part->kind, &taken->amount, &part->amount))
            return false;
    }
    return true;
}

bool resources_exceed(const struct resources *total, const struct resources *used, const struct resources *part) {
    for (uint32_t i = 0, t = 0, u = 0; i < part->count; i++) {
        const struct resource *p = &part->parts[i], *has = same_key(total, &t, p), *taken = same_key(used, &u, p);
        bool scalar = p->kind == RESOURCE_SCALAR && !resource_is_shared(p);
        if (scalar ? taken && taken->amount.milli > (has ? has->amount.milli : 0)
                   : !has || !amount_contains(p->kind, &has->amount, &p->amount))
            return true;
    }
    return false;
}

/* ---- a += b, a -= b ---- */

enum operation { ADD, SUBTRACT, REMAIN };

struct change { /* of one part */
    uint32_t at;
    bool found;
    struct amount amount; /* what is there afterwards */
};

static int scalar_judge(enum operation op, int64_t a, int64_t b, int64_t *ret) {
    CHECK(a >= 0 && a <= RESOURCES_MILLI_MAX && b > 0 && b <= RESOURCES_MILLI_MAX);
    *ret = op == ADD ? a + b : a > b ? a - b : 0;
    if (op == ADD && *ret > RESOURCES_MILLI_MAX) return ERR_LIMIT;
    return op == SUBTRACT && b > a ? ERR_INVALID : 0;
}

static int list_judge(enum operation op, enum resource_kind kind, const struct amount *a, const struct amount *b,
                      struct amount *ret) {
    bool ranges = kind == RESOURCE_RANGES, all = true;
    if (op == ADD) return ranges ? ranges_add(a, b, ret) : items_add(a, b, ret);
    if (op == SUBTRACT && !amount_contains(kind, a, b)) return ERR_INVALID;
    if (ranges)
        ranges_cut(a, b, ret, &all);
    else
        items_cut(a, b, ret);
    if (all || op == REMAIN) return 0;
    amount_done(kind, ret);
    return ERR_LIMIT;
}

/* What each part of `b` does to `a`. On failure nothing is owned. */
static int judge(enum operation op, const struct resources *a, const struct resources *b, struct change *ret) {
    static const struct amount nothing;
    uint32_t at = 0, more = 0, i = 0;
    int rc = b->count > SUM_PARTS_MAX ? ERR_LIMIT : 0;
    for (; i < b->count && rc == 0; i++) {
        const struct resource *part = &b->parts[i];
        struct change *c = &ret[i];
        c->at = place_of(a, at, part, &c->found);
        at = c->at + c->found;
        const struct amount *has = c->found ? &a->parts[c->at].amount : &nothing;
        c->amount = nothing;
        rc = part->kind == RESOURCE_SCALAR ? scalar_judge(op, has->milli, part->amount.milli, &c->amount.milli)
                                           : list_judge(op, part->kind, has, &part->amount, &c->amount);
        if (rc) break;
        more += op == ADD && !c->found;
    }
    if (rc == 0 && a->count + more > SUM_PARTS_MAX) rc = ERR_LIMIT;
    while (rc && i-- > 0)
        amount_done(b->parts[i].kind, &ret[i].amount);
    return rc;
}

/* From the last to the first, so that the places stay true. */
static void change_make(struct resources *a, const struct resources *b, const struct change *changes) {
    for (uint32_t i = b->count; i-- > 0;) {
        const struct change *c = &changes[i];
        enum resource_kind kind = b->parts[i].kind;
        bool empty = amount_empty(kind, &c->amount);
        CHECK(!c->found || (a->parts && c->at < a->count));
        if (!c->found) {
            if (!empty) part_insert(a, c->at, &b->parts[i], c->amount);
        } else if (empty) {
            part_drop(a, c->at);
        } else {
            amount_done(kind, &a->parts[c->at].amount);
            a->parts[c->at].amount = c->amount;
        }
    }
}

static int combine(enum operation op, struct resources *a, const struct resources *b) {
    struct change changes[SUM_PARTS_MAX];
    if (a == b && op != ADD) { /* a part that goes would be looked at again */
        resources_done(a);
        return 0;
    }
    int rc = judge(op, a, b, changes);
    if (rc == 0) change_make(a, b, changes);
    return rc;
}

int resources_add(struct resources *a, const struct resources *b) {
    return combine(ADD, a, b);
}

int resources_sub(struct resources *a, const struct resources *b) {
    return combine(SUBTRACT, a, b);
}

void resources_remain(struct resources *a, const struct resources *b) {
    CHECK(combine(REMAIN, a, b) == 0);
}

bool resources_can_add(const struct resources *a, const struct resources *b) {
    struct change changes[SUM_PARTS_MAX];
    if (judge(ADD, a, b, changes)) return false;
    for (uint32_t i = 0; i < b->count; i++)
        amount_done(b->parts[i].kind, &changes[i].amount);
    return true;
}

uint32_t resources_range_count(const struct resources *r) {
    uint32_t count = 0;
    for (uint32_t i = r->count; i-- > 0 && r->parts[i].kind == RESOURCE_RANGES;)
        count += r->parts[i].amount.count;
    return count;
}

int64_t resources_amount(const struct resources *r, const char *name) {
    int64_t sum = 0;
    for (uint32_t i = 0; i < r->count && r->parts[i].kind == RESOURCE_SCALAR && sum < RESOURCES_MILLI_MAX; i++) {
        if (resource_is_called(&r->parts[i], name))
            sum += resource_milli(&r->parts[i]);
        else if (sum > 0)
            break;
    }
    return sum < RESOURCES_MILLI_MAX ? sum : RESOURCES_MILLI_MAX;
}

/* ---- sums over agents ---- */

/* Returns the part as a sum has it. One with terms may have the name of the part before, whose place is *at - 1. */
static inline const struct resource *summand(const struct resource *part, struct resource *room, uint32_t *at) {
    if (!part->terms) return part;
    *room = *part;
    room->terms = NULL;
    room->amount.milli = resource_milli(part);
    if (*at > 0) --*at;
    return room;
}

void resources_sum_add(struct resources *sum, const struct resources *r) {
    for (uint32_t i = 0, at = 0; i < r->count && r->parts[i].kind == RESOURCE_SCALAR; i++, at++) {
        struct resource room;
        const struct resource *part = summand(&r->parts[i], &room, &at);
        bool found;
        at = place_of(sum, at, part, &found);
        int64_t has = found ? sum->parts[at].amount.milli : 0, more = part->amount.milli;
        if (!found)
            part_insert(sum, at, part, part->amount);
        else
            sum->parts[at].amount.milli = has > RESOURCES_MILLI_MAX - more ? RESOURCES_MILLI_MAX : has + more;
    }
}

bool resources_sum_fits(const struct resources *sum, const struct resources *r) {
    for (uint32_t i = 0, at = 0; i < r->count && r->parts[i].kind == RESOURCE_SCALAR; i++) {
        struct resource room;
        const struct resource *part = summand(&r->parts[i], &room, &at), *has = same_key(sum, &at, part);
        int64_t more = part == &room ? resources_amount(r, part->name) : part->amount.milli;
        if (has && has->amount.milli > RESOURCES_MILLI_MAX - more) return false;
    }
    return true;
}

void resources_sum_sub(struct resources *sum, const struct resources *r) {
    for (uint32_t i = 0, at = 0; i < r->count && r->parts[i].kind == RESOURCE_SCALAR; i++) {
        struct resource room;
        const struct resource *part = summand(&r->parts[i], &room, &at);
        bool found;
        at = place_of(sum, at, part, &found);
        CHECK(found && sum->parts && sum->parts[at].amount.milli >= part->amount.milli);
        sum->parts[at].amount.milli -= part->amount.milli;
        if (sum->parts[at].amount.milli > 0)
            at++;
        else
            part_drop(sum, at);
    }
}

/* Two factors below 2^60 each: their product fits. */
int resources_share_compare(struct resources_share a, struct resources_share b) {
    CHECK(a.part >= 0 && a.whole > 0 && b.part >= 0 && b.whole > 0);
    unsigned __int128 left = (unsigned __int128)(uint64_t)a.part * (uint64_t)b.whole,
                      right = (unsigned __int128)(uint64_t)b.part * (uint64_t)a.whole;
    return (left > right) - (left < right);
}

struct resources_share resources_share(const struct resources *held, const struct resources *total) {
    struct resources_share most = {0, 1};
    for (uint32_t i = 0, at = 0; i < held->count && held->parts[i].kind == RESOURCE_SCALAR; i++) {
        const struct resource *whole = same_key(total, &at, &held->parts[i]);
        if (!whole) continue;
        struct resources_share share = {held->parts[i].amount.milli, whole->amount.milli};
        if (resources_share_compare(share, most) > 0) most = share;
    }
    return most;
}
