/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/allocator/offer_book.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define FAILED_KEPT_MS 60000 /* a failure this long after the last one counts as the first */
#define OWED_KEPT_MS   60000 /* book_owed ends after this time, because nobody wanted the agent */
#define TICK_AGENTS    5000  /* that one book_tick looks at */

static const uint64_t failed_ms[] = {1000, 2000, 4000, 5000}; /* 1 s is how often a Mesos master offers */
#define FAILED_STEPS (sizeof failed_ms / sizeof *failed_ms)

enum filter_kind { FILTER_REFUSED, FILTER_FAILED };

struct filter {
    uint32_t framework;
    uint8_t role;
    uint8_t kind;
    uint8_t failures; /* FILTER_FAILED: in a row, at most FAILED_STEPS */
    uint64_t until_ms;
    struct resources resources; /* more than that is offered at once */
};

struct agent_book {
    struct resources offered; /* the sum of its outstanding offers */
    uint32_t offer_count;
    uint64_t owed_ms;       /* when its last offer ended without an answer; 0: it was answered, or another is out */
    bool unsure;            /* the sum has more port ranges than can be kept: nothing is lent until it is 0 again */
    struct filter *filters; /* by framework, role and kind */
    uint32_t filter_count, filter_cap;
};

void book_init(struct offer_book *b) {
    *b = (struct offer_book){0};
    slab_init(&b->agents, sizeof(struct agent_book));
    slab_init(&b->answers, sizeof(uint64_t));
}

void book_clear(struct offer_book *b) {
    uint64_t next_number = b->next_number;
    book_done(b);
    book_init(b);
    b->next_number = next_number;
}

static void agent_book_done(struct agent_book *agent) {
    for (uint32_t i = 0; i < agent->filter_count; i++)
        resources_done(&agent->filters[i].resources);
    free(agent->filters);
    resources_done(&agent->offered);
}

void book_done(struct offer_book *b) {
    uint64_t number = 0;
    for (size_t i = 0; i < b->count; i++) {
        resources_done(&b->items[i]->resources);
        free(b->items[i]);
    }
    if (b->items) free(b->items - b->gap);
    resources_done(&b->summed);
    resources_done(&b->total);
    for (struct agent_book *agent; (agent = slab_next(&b->agents, number, &number)); number++)
        agent_book_done(agent);
    slab_done(&b->agents);
    slab_done(&b->answers);
    *b = (struct offer_book){0};
}

static struct agent_book *agent_book(struct offer_book *b, uint32_t agent) {
    struct agent_book *found = slab_get(&b->agents, agent);
    return found ? found : slab_put(&b->agents, agent);
}

/* ---- offers ---- */

size_t book_place(const struct offer_book *b, uint64_t number) {
    size_t lo = 0, hi = b->count;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (b->items[mid]->number < number)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

struct offer *book_offer(const struct offer_book *b, uint64_t number) {
    size_t at = book_place(b, number);
    return at < b->count && b->items[at]->number == number ? b->items[at] : NULL;
}

/* Makes room for one more at the end. */
static void items_reserve(struct offer_book *b) {
    if (b->gap + b->count < b->cap) return;
    struct offer **base = b->items ? b->items - b->gap : NULL;
    if (base && b->gap > b->cap / 2) {
        memmove(base, b->items, b->count * sizeof *base);
        b->gap = 0;
    } else {
        b->cap = b->cap ? b->cap * 2 : 64;
        struct offer **more = realloc(base, b->cap * sizeof *base);
        CHECK(more);
        base = more;
    }
    b->items = base + b->gap;
}

static struct offer *offer_add(struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                               const struct resources *resources, uint64_t now_ms) {
    CHECK(framework != 0 && agent != 0 && role < 32);
    items_reserve(b);
    struct agent_book *lender = agent_book(b, agent);
    struct offer *offer = calloc(1, sizeof *offer);
    CHECK(offer);
    resources_copy(&offer->resources, resources);
    if (resources_add(&lender->offered, resources)) {
        resources_done(&offer->resources);
        free(offer);
        return NULL;
    }
    lender->offer_count++;
    lender->owed_ms = 0;
    offer->number = b->next_number++;
    offer->framework = framework;
    offer->role = role;
    offer->agent = agent;
    offer->made_ms = now_ms;
    CHECK(b->count == 0 || b->items[b->count - 1]->number < offer->number); /* book_place searches */
    b->items[b->count++] = offer;
    return offer;
}

struct offer *book_lend(struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                        const struct resources *resources, uint64_t now_ms) {
    return b->count < OFFERS_MAX ? offer_add(b, framework, role, agent, resources, now_ms) : NULL;
}

struct offer *book_reserve(struct offer_book *b, uint32_t framework, uint32_t agent, const struct resources *resources,
                           uint64_t now_ms) {
    struct offer *offer = offer_add(b, framework, 0, agent, resources, now_ms);
    if (offer) offer->accepting = true;
    return offer;
}

/* Frees an offer that is out of the list, and subtracts it from its agent's sum. */
static void offer_free(struct offer_book *b, struct offer *offer) {
    struct agent_book *lender = slab_get(&b->agents, offer->agent);
    CHECK(lender && lender->offer_count > 0);
    lender->unsure |= resources_sub(&lender->offered, &offer->resources) != 0;
    if (--lender->offer_count == 0) {
        resources_done(&lender->offered);
        lender->unsure = false;
    }
    resources_done(&offer->resources);
    free(offer);
}

void book_end(struct offer_book *b, struct offer *offer) {
    size_t at = book_place(b, offer->number);
    CHECK(at < b->count && b->items[at] == offer);
    if (at < b->count / 2) { /* the shorter side moves: most offers end in the order in which they were made */
        memmove(&b->items[1], &b->items[0], at * sizeof(struct offer *));
        b->items++;
        b->gap++;
    } else {
        memmove(&b->items[at], &b->items[at + 1], (b->count - at - 1) * sizeof(struct offer *));
    }
    b->count--;
    offer_free(b, offer);
}

void book_drop_framework(struct offer_book *b, uint32_t framework, uint64_t now_ms) {
    size_t kept = 0;
    bool answers = book_answers(b, framework);
    for (size_t i = 0; i < b->count; i++) {
        struct offer *offer = b->items[i];
        if (offer->framework == framework && !offer->accepting) {
            if (!answers) agent_book(b, offer->agent)->owed_ms = now_ms;
            offer_free(b, offer);
        } else {
            b->items[kept++] = offer;
        }
    }
    b->count = kept;
    book_revive(b, framework, UINT32_MAX);
    if (slab_get(&b->answers, framework)) slab_drop(&b->answers, framework);
}

const struct resources *book_offered(const struct offer_book *b, uint32_t agent, bool *ret_unsure) {
    const struct agent_book *lender = slab_get(&b->agents, agent);
    *ret_unsure = lender && lender->unsure;
    return lender && lender->offer_count > 0 ? &lender->offered : NULL;
}

/* ---- filters ---- */

static uint64_t filter_key(uint32_t framework, uint32_t role, enum filter_kind kind) {
    return (uint64_t)framework << 32 | role << 1 | kind;
}

/* Returns the place of the first filter whose key is not smaller. */
static uint32_t filter_place(const struct agent_book *agent, uint64_t key) {
    uint32_t lo = 0, hi = agent->filter_count;
    while (lo < hi) {
        uint32_t mid = (lo + hi) / 2;
        const struct filter *f = &agent->filters[mid];
        if (filter_key(f->framework, f->role, f->kind) < key)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

static struct filter *filter_find(const struct agent_book *agent, uint64_t key) {
    uint32_t at = agent ? filter_place(agent, key) : 0;
    struct filter *f = agent && at < agent->filter_count ? &agent->filters[at] : NULL;
    return f && filter_key(f->framework, f->role, f->kind) == key ? f : NULL;
}

static void filter_drop(struct offer_book *b, struct agent_book *agent, uint32_t at) {
    CHECK(at < agent->filter_count && b->filter_count > 0);
    resources_done(&agent->filters[at].resources);
    memmove(&agent->filters[at], &agent->filters[at + 1], (agent->filter_count - at - 1) * sizeof *agent->filters);
    agent->filter_count--;
    b->filter_count--;
}

/* Returns the filter, or a new empty one. NULL: there are too many. */
static struct filter *filter_make(struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                                  enum filter_kind kind) {
    CHECK(role < 32);
    struct agent_book *of = agent_book(b, agent);
    uint64_t key = filter_key(framework, role, kind);
    struct filter *found = filter_find(of, key);
    if (found || b->filter_count >= OFFERS_FILTERS_MAX) return found;
    if (of->filter_count == of->filter_cap) {
        of->filter_cap = of->filter_cap ? of->filter_cap * 2 : 4;
        of->filters = realloc(of->filters, of->filter_cap * sizeof *of->filters);
        CHECK(of->filters);
    }
    uint32_t at = filter_place(of, key);
    memmove(&of->filters[at + 1], &of->filters[at], (of->filter_count - at) * sizeof *of->filters);
    of->filters[at] = (struct filter){.framework = framework, .role = (uint8_t)role, .kind = (uint8_t)kind};
    of->filter_count++;
    b->filter_count++;
    return &of->filters[at];
}

void book_refuse(struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                 const struct resources *refused, uint64_t refuse_ms, uint64_t now_ms) {
    if (refuse_ms == 0 || resources_empty(refused)) return;
    struct filter *f = filter_make(b, framework, role, agent, FILTER_REFUSED);
    if (!f) return;
    /* A longer refusal of more resources stays. */
    if (f->until_ms > now_ms + refuse_ms && resources_contains(&f->resources, refused)) return;
    resources_copy(&f->resources, refused);
    f->until_ms = now_ms + refuse_ms;
}

void book_accepted(struct offer_book *b, const struct offer *offer, bool launched, uint64_t now_ms) {
    uint64_t key = filter_key(offer->framework, offer->role, FILTER_FAILED);
    struct agent_book *agent = slab_get(&b->agents, offer->agent);
    struct filter *f = filter_find(agent, key);
    if (launched) {
        if (f) filter_drop(b, agent, (uint32_t)(f - agent->filters));
        return;
    }
    if (!f) f = filter_make(b, offer->framework, offer->role, offer->agent, FILTER_FAILED);
    if (!f) return;
    /* Several offers may fail together, in one ACCEPT or in two. The filter holds their sum. */
    if (f->until_ms > now_ms && resources_add(&f->resources, &offer->resources) == 0) return;
    resources_copy(&f->resources, &offer->resources);
    if (f->failures < FAILED_STEPS) f->failures++;
    f->until_ms = now_ms + failed_ms[f->failures - 1];
}

void book_revive(struct offer_book *b, uint32_t framework, uint32_t roles) {
    uint64_t number = 0;
    for (struct agent_book *agent; (agent = slab_next(&b->agents, number, &number)); number++)
        for (uint32_t i = filter_place(agent, filter_key(framework, 0, FILTER_REFUSED));
             i < agent->filter_count && agent->filters[i].framework == framework;) {
            if (agent->filters[i].kind == FILTER_REFUSED && roles >> agent->filters[i].role & 1)
                filter_drop(b, agent, i);
            else
                i++;
        }
}

static bool filter_over(const struct filter *f, uint64_t now_ms) {
    return f->until_ms + (f->kind == FILTER_FAILED ? FAILED_KEPT_MS : 0) <= now_ms;
}

void book_tick(struct offer_book *b, uint64_t now_ms) {
    uint64_t number = b->tick_next;
    for (unsigned looks = 0; looks < TICK_AGENTS; looks++, number++) {
        struct agent_book *agent = slab_next(&b->agents, number, &number);
        uint32_t kept = 0;
        if (!agent) {
            b->tick_next = 0;
            return;
        }
        for (uint32_t i = 0; i < agent->filter_count; i++) {
            if (filter_over(&agent->filters[i], now_ms))
                resources_done(&agent->filters[i].resources);
            else
                agent->filters[kept++] = agent->filters[i];
        }
        CHECK(b->filter_count >= agent->filter_count - kept);
        b->filter_count -= agent->filter_count - kept;
        agent->filter_count = kept;
        if (kept > 0 || agent->offer_count > 0 || (agent->owed_ms && agent->owed_ms + OWED_KEPT_MS > now_ms)) continue;
        agent_book_done(agent);
        slab_drop(&b->agents, number);
    }
    b->tick_next = number;
}

bool book_filtered(const struct offer_book *b, uint32_t framework, uint32_t role, uint32_t agent,
                   const struct resources *free_now, uint64_t now_ms) {
    const struct agent_book *of = slab_get(&b->agents, agent);
    if (!of || of->filter_count == 0) return false;
    uint64_t key = filter_key(framework, role, FILTER_REFUSED), last = filter_key(framework, role, FILTER_FAILED);
    for (uint32_t i = filter_place(of, key); i < of->filter_count; i++) {
        const struct filter *f = &of->filters[i];
        if (filter_key(f->framework, f->role, f->kind) > last) return false;
        if (f->until_ms > now_ms && resources_contains(&f->resources, free_now)) return true;
    }
    return false;
}

/* ---- frameworks that do not answer ---- */

/* Returns the framework's entry, and makes it if needed. It holds the time when the framework last let an offer run
 * out, or 0 if it has answered since. */
static uint64_t *unanswered_ms(struct offer_book *b, uint32_t framework) {
    uint64_t *found = slab_get(&b->answers, framework);
    return found ? found : slab_put(&b->answers, framework);
}

void book_unanswered(struct offer_book *b, const struct offer *offer, uint64_t now_ms) {
    CHECK(!offer->accepting); /* an ACCEPT is an answer */
    *unanswered_ms(b, offer->framework) = now_ms;
    agent_book(b, offer->agent)->owed_ms = now_ms;
}

void book_answered(struct offer_book *b, uint32_t framework) {
    *unanswered_ms(b, framework) = 0;
}

uint64_t book_unanswered_since(const struct offer_book *b, uint32_t framework) {
    const uint64_t *since = slab_get(&b->answers, framework);
    return since ? *since : 0;
}

bool book_answers(const struct offer_book *b, uint32_t framework) {
    const uint64_t *since = slab_get(&b->answers, framework);
    return since && *since == 0;
}

bool book_owed(const struct offer_book *b, uint32_t agent) {
    const struct agent_book *of = slab_get(&b->agents, agent);
    return of && of->owed_ms;
}
