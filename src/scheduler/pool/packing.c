/* SPDX-License-Identifier: Apache-2.0
 * Chooses the machine for one copy, at a cost that does not grow with the cluster.
 *
 * The owner's rank comes first, which spreads the copies of a service. Then comes a machine that needs no offer
 * rescinded. Of the rest, a copy with a size takes the one that strands the fewest devices, and then the one that it
 * leaves fullest, so that large tasks find room later. A copy without a size takes the one with the lowest measured
 * use, because its reservation says nothing.
 *
 * The search sweeps the index from the tightest bucket up, and ends after CANDIDATES machines that are ideal. A demand
 * remembers the others, so the next search goes on behind them. It is parked when a whole sweep has found nothing.
 *
 * The tasks of batches are many and short, so they compare fewer machines, and none where nothing could be gained. */
#include "scheduler/pool/private.h"

#define CANDIDATES  32
#define FITTING_MAX 256  /* once it is known that few are ideal; in a cluster up to this size the best rank is found */
#define LOOKS_MAX   1024 /* once there is a good choice */
#define LOOKS_LONG  4096 /* for a first ideal machine: the fullest ones are those that have the service's copies */
#define LOAD_YOUNG  100  /* thousandths of a machine that a copy is taken to use until it is measured */
#define LOAD_TASK   10   /* and that each task adds, so that idle machines take turns */

#define BATCH_CANDIDATES 4
#define BATCH_LOOKS      32 /* once there is a choice */

#define RANK_SLIGHT 3 /* the bits of a score's rank that do not come from the spread */

struct score {
    uint64_t rank, stranded, left; /* compared in this order; the lowest wins */
};

struct search {
    struct pool *pool;
    struct demand *demand;
    struct choice best;
    struct score score;
    unsigned ideal, fitting, looks;
    unsigned candidates; /* ideal ones that are enough */
    bool at_once, postponed;
    bool out_of_turn; /* of a batch: it leaves what was just freed to the fair order */
};

/* ---- whether it fits ---- */

static bool fits_available(const struct pool *pool, const struct demand *demand, const struct machine *m,
                           bool with_offers) {
    struct resources available = {0};
    machine_available(pool, m, demand, with_offers, &available);
    bool fits = !resources_need_short(&demand->shape->need, &available);
    resources_done(&available);
    return fits;
}

bool demand_fits(const struct pool *pool, const struct demand *demand, const struct machine *m) {
    if (demand->claim == m) return (demand->pinned ? m->linked : m->takes) && fits_available(pool, demand, m, false);
    return shape_fits(pool, demand->shape, m, &m->free, &m->size);
}

static bool fits_in_offers(struct pool *pool, const struct demand *demand, const struct machine *m) {
    if (queue_empty(&m->loans)) return false;
    if (demand->claim == m ? !(demand->pinned ? m->linked : m->takes)
                           : !resources_size_within(&demand->shape->size, &m->spare))
        return false;
    pool->work -= WORK_REFRESH;
    return fits_available(pool, demand, m, true);
}

static bool is_outbid(const struct demand *demand, const struct machine *m) {
    for (const struct queue *q = m->loans.next; demand->claim != m && q != &m->loans; q = q->next) {
        const struct loan *loan = QUEUE_ENTRY(q, struct loan, on_machine);
        if (!loan->offer.accepting && loan_outbids(loan, demand)) return true;
    }
    return false;
}

/* ---- how well ---- */

static uint64_t part_of(int64_t amount, int64_t whole, uint64_t one) {
    return amount > 0 && whole > 0 ? (uint64_t)((unsigned __int128)amount * one / (uint64_t)whole) : 0;
}

/* Returns the thousandths of devices that are free, but lack their part of the machine's processors or memory. */
static uint64_t stranded(const struct machine *m, const struct resources_size *left) {
    uint64_t devices = (uint64_t)m->total.milli[AXIS_DEVICES], usable = (uint64_t)left->milli[AXIS_DEVICES];
    for (unsigned axis = 0; axis < AXIS_DEVICES; axis++) {
        uint64_t served = part_of(left->milli[axis], m->total.milli[axis], devices);
        if (served < usable) usable = served;
    }
    return (uint64_t)left->milli[AXIS_DEVICES] - usable;
}

static void packed_score(const struct search *s, const struct machine *m, struct score *ret) {
    struct resources_size left;
    for (unsigned axis = 0; axis < AXES; axis++) {
        int64_t rest = m->spare.milli[axis] - s->demand->shape->size.milli[axis];
        left.milli[axis] = rest > 0 ? rest : 0; /* its own room is not spare */
    }
    uint64_t before = stranded(m, &m->spare), after = stranded(m, &left);
    ret->stranded = after > before ? (after - before) / 1000 : 0;
    const int64_t *total = s->pool->divisor_size.milli;
    ret->left = part_of(left.milli[AXIS_DEVICES], 1000, 1) * SHARE_ONE * 4 +
                part_of(left.milli[AXIS_PROCESSORS], total[AXIS_PROCESSORS], SHARE_ONE) +
                part_of(left.milli[AXIS_MEMORY], total[AXIS_MEMORY], SHARE_ONE);
}

static uint64_t load_of(const struct pool *pool, const struct machine *m) {
    uint64_t measured = m->busy_milli > m->memory_milli ? m->busy_milli : m->memory_milli;
    uint64_t tasks = machine_agent(pool, m)->task_count + m->reservations;
    uint64_t young = pool->now_ms >= m->young_ms ? 0 : m->young < tasks ? m->young : tasks;
    return measured + LOAD_YOUNG * young + LOAD_TASK * tasks;
}

static bool is_better(const struct score *a, const struct score *b) {
    if (a->rank != b->rank) return a->rank < b->rank;
    return a->stranded != b->stranded ? a->stranded < b->stranded : a->left < b->left;
}

/* ---- the search ---- */

enum verdict { VERDICT_UNFIT, VERDICT_FITS, VERDICT_IDEAL };

static enum verdict consider(struct search *s, struct machine *m) {
    struct score score = {0};
    uint64_t rank;
    s->pool->work -= WORK_LOOK;
    s->looks++;
    machine_refresh(s->pool, m);
    if (m->holder && m->holder != &s->demand->wish && s->demand->claim != m) return VERDICT_UNFIT;
    if (s->out_of_turn && m->freed && bits_has(&s->pool->changed, m->number)) return VERDICT_UNFIT;
    bool offered = !demand_fits(s->pool, s->demand, m);
    if (offered && (s->at_once || !fits_in_offers(s->pool, s->demand, m))) return VERDICT_UNFIT;
    if (s->demand->beyond_quota && !demand_lives_on_reserved(s->pool, s->demand, m, offered)) return VERDICT_UNFIT;
    enum answer admitted = demand_admitted(s->pool, s->demand, m, &rank);
    s->postponed |= admitted == ANSWER_LATER;
    if (admitted != ANSWER_YES) return VERDICT_UNFIT;
    if (offered && is_outbid(s->demand, m)) {
        s->demand->outbid = true;
        return VERDICT_UNFIT;
    }
    score.rank = (rank & ~(uint64_t)RANK_MINOR) << 1 | (uint64_t)offered << 1 | (rank & RANK_MINOR);
    if (s->demand->packed)
        packed_score(s, m, &score);
    else
        score.left = load_of(s->pool, m);
    if (!s->best.machine || is_better(&score, &s->score)) {
        s->best = (struct choice){m, offered};
        s->score = score;
    }
    s->fitting++;
    return score.rank || score.stranded ? VERDICT_FITS : VERDICT_IDEAL;
}

static bool has_enough(const struct search *s) {
    if (s->postponed || s->ideal >= s->candidates) return true;
    if (!s->best.machine) return s->looks >= LOOKS_MAX && s->pool->work <= 0;
    if (s->demand->shape->leaf->of_batches) return s->looks >= (s->best.offered ? LOOKS_MAX : BATCH_LOOKS);
    if (s->score.rank > RANK_SLIGHT && !s->demand->crowded) return s->looks >= LOOKS_LONG;
    return s->fitting >= FITTING_MAX || s->looks >= LOOKS_MAX;
}

/* Looks at the agents of the set behind *cursor, up to `last`. False: it has stopped before that. */
static bool sweep_set(struct search *s, const struct bits *set, uint64_t *cursor, uint64_t last) {
    struct demand *d = s->demand;
    for (uint64_t number; (number = bits_next_except(set, &d->seen, *cursor)) && number <= last; *cursor = number) {
        if (has_enough(s)) return false;
        enum verdict verdict = consider(s, machine_get(s->pool, number));
        if (s->postponed) return false;
        s->ideal += verdict == VERDICT_IDEAL;
        if (verdict != VERDICT_IDEAL) (void)bits_add(&d->seen, number);
        if (verdict != VERDICT_UNFIT) d->seen_unfit = false;
    }
    return true;
}

static bool sweep(struct search *s) {
    struct pool *pool = s->pool;
    if (!s->demand->packed) { /* each such search begins where the last one ended */
        uint64_t begun = pool->rover;
        if (!sweep_set(s, &pool->indexed, &pool->rover, UINT64_MAX)) return false;
        pool->rover = 0;
        return sweep_set(s, &pool->indexed, &pool->rover, begun);
    }
    uint32_t least = bucket_of(&s->demand->shape->size);
    for (uint64_t bucket = least - 1; (bucket = bits_next(&pool->filled, bucket));) {
        uint64_t cursor = 0;
        if (bucket_reaches((uint32_t)bucket, least) && !sweep_set(s, &pool->buckets[bucket], &cursor, UINT64_MAX))
            return false;
    }
    return true;
}

static void sweep_begin(struct demand *demand) {
    bits_clear(&demand->seen);
    demand->seen_unfit = true;
    demand->outbid = false;
}

/* With more tasks than machines, no choice for one of them changes how the cluster ends up. */
static unsigned candidates_of(const struct pool *pool, const struct demand *demand) {
    if (!demand->shape->leaf->of_batches || demand->wish.count <= pool->indexed.count) return CANDIDATES;
    return demand->packed ? 1 : BATCH_CANDIDATES;
}

/* A batch that is parked has found all other machines full. */
static bool seed_is_enough(const struct search *s, const struct machine *seed, enum verdict verdict) {
    if (!s->demand->shape->leaf->of_batches || verdict == VERDICT_UNFIT) return false;
    if (verdict == VERDICT_IDEAL && s->candidates == 1) return true;
    return seed->freed && s->score.rank == 0 && queue_empty(&s->demand->in_seekers);
}

bool packing_choose(struct pool *pool, struct demand *demand, struct machine *seed, bool at_once, struct choice *ret) {
    struct search s = {.pool = pool,
                       .demand = demand,
                       .candidates = candidates_of(pool, demand),
                       .at_once = at_once,
                       .out_of_turn = !seed && demand->shape->leaf->of_batches};
    bool over = true;
    bool settled = seed && seed_is_enough(&s, seed, consider(&s, seed));
    if (demand->claim && demand->claim != seed) (void)consider(&s, demand->claim);
    if (!demand->pinned && !settled) {
        if (pool->indexed.count <= FITTING_MAX && (seed || !demand->seen_unfit)) sweep_begin(demand);
        bool whole = demand->seen_unfit;
        s.fitting = 0;
        over = sweep(&s);
        if (over && !whole && s.ideal == 0) {
            sweep_begin(demand);
            s.fitting = 0;
            over = sweep(&s);
        }
    }
    if (s.best.machine) demand->seen_unfit = false;
    if (s.best.machine) demand->crowded = s.score.rank > RANK_SLIGHT;
    *ret = s.best;
    return s.best.machine || (over && !s.postponed);
}

bool demand_lives_on_reserved(struct pool *pool, const struct demand *demand, const struct machine *m,
                              bool with_offers) {
    struct resources available = {0}, taken = {0};
    struct allowance allowance;
    if (!(m->reserved_for & demand->wish.leaf->lineage)) return false;
    pool->work -= WORK_REFRESH;
    machine_available(pool, m, demand, with_offers, &available);
    ledger_allowance(&pool->ledger, demand->wish.leaf->account, demand->asking, &allowance);
    bool lives = resources_need_take(&demand->shape->need, &available, &taken) &&
                 allowance_passed(&pool->ledger, &allowance, &taken) == 0;
    resources_done(&available);
    resources_done(&taken);
    return lives;
}
