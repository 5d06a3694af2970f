/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/packing.h"

#include "scheduler/pool/private.h"

#define CANDIDATES 32
/* A search ends after so many machines that fit. So in a cluster up to this size it finds the best rank. */
#define FITTING_MAX 256
#define VISITS_MAX  1024 /* A search that has a good choice ends after so many machines. */
/* It goes on for so many to find one without a copy of the service, since the fullest machines have its copies. */
#define VISITS_LONG     4096
#define LOAD_UNMEASURED 100 /* thousandths of a machine that a copy counts for until it is measured */
#define LOAD_TASK       10  /* thousandths that each task adds, so that idle machines take turns */

#define UNMEASURED_MS 60000 /* After this time, the measured use of a machine includes a new copy. */
#define SMOOTHING     8     /* measurements over which the use of processors is averaged */

#define BATCH_CANDIDATES 4
#define BATCH_VISITS     32 /* A search for a batch that has a choice ends after so many machines. */

#define RANK_SLIGHT 3 /* the bits of a score's rank that do not come from spreading copies */

struct score {
    uint64_t rank, stranded, left; /* They are compared in this order, and the lowest wins. */
};

struct search {
    struct pool *pool;
    struct demand *demand;
    struct choice best;
    struct score score;
    unsigned ideal, fitting, visits;
    unsigned candidates; /* So many ideal machines are enough. */
    bool at_once, beyond_quota, postponed;
    bool out_of_turn; /* A batch searches by itself, and leaves what was just freed to the fair order. */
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

bool demand_fits(const struct pool *pool, const struct demand *demand, const struct machine *m,
                 enum resource_scope scope) {
    if (demand->preferred == m)
        return (demand->pinned ? machine_is_connected(m) : machine_is_schedulable(m)) &&
               fits_available(pool, demand, m, false);
    return shape_fits(pool, demand->shape, m, &m->free, &m->size, scope);
}

static bool fits_in_offers(struct pool *pool, const struct demand *demand, const struct machine *m) {
    if (!machine_has_allocations(&m->allocations)) return false;
    if (demand->preferred == m ? !(demand->pinned ? machine_is_connected(m) : machine_is_schedulable(m))
                               : !resources_size_within(&demand->shape->size, &m->obtainable))
        return false;
    pool->work -= WORK_REFRESH;
    return fits_available(pool, demand, m, true);
}

static bool is_blocked_by_offer(const struct demand *demand, const struct machine *m) {
    for (const struct allocation *allocation = NULL;
         demand->preferred != m && (allocation = allocation_on_machine(&m->allocations, allocation));)
        if (!allocation->offer.accepting && offer_outranks(allocation, demand)) return true;
    return false;
}

/* ---- measured load ---- */

static uint32_t milli_of(uint64_t part, uint64_t whole) {
    if (whole == 0) return 0;
    return part < whole ? (uint32_t)((unsigned __int128)part * 1000 / whole) : 1000;
}

void pool_agent_measured(struct pool *pool, uint32_t agent, struct host_use use) {
    struct machine *m = machine_get(pool, agent);
    if (!m) return;
    m->load.busy_milli =
        (m->load.busy_milli * (SMOOTHING - 1) + milli_of(use.cpu_milli, use.processors * 1000)) / SMOOTHING;
    m->load.memory_milli = milli_of(use.mem_used_mb, use.mem_mb);
}

void packing_note_start(const struct pool *pool, struct machine *m) {
    m->load.unmeasured = pool->now_ms < m->load.unmeasured_until_ms ? m->load.unmeasured + 1 : 1;
    m->load.unmeasured_until_ms = pool->now_ms + UNMEASURED_MS;
}

/* ---- scores ---- */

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
        int64_t rest = m->obtainable.milli[axis] - s->demand->shape->size.milli[axis];
        left.milli[axis] = rest > 0 ? rest : 0; /* Its own slot reservation is not in `obtainable`. */
    }
    uint64_t before = stranded(m, &m->obtainable), after = stranded(m, &left);
    ret->stranded = after > before ? (after - before) / 1000 : 0;
    const int64_t *total = tree_divisor_size(&s->pool->tree)->milli;
    ret->left = part_of(left.milli[AXIS_DEVICES], 1000, 1) * SHARE_ONE * 4 +
                part_of(left.milli[AXIS_PROCESSORS], total[AXIS_PROCESSORS], SHARE_ONE) +
                part_of(left.milli[AXIS_MEMORY], total[AXIS_MEMORY], SHARE_ONE);
}

static uint64_t load_of(const struct pool *pool, const struct machine *m) {
    uint64_t measured = m->load.busy_milli > m->load.memory_milli ? m->load.busy_milli : m->load.memory_milli;
    uint64_t tasks = machine_agent(pool, m)->task_count + launching_tasks(&m->allocations);
    uint64_t unmeasured = pool->now_ms >= m->load.unmeasured_until_ms ? 0
                          : m->load.unmeasured < tasks                ? m->load.unmeasured
                                                                      : tasks;
    return measured + LOAD_UNMEASURED * unmeasured + LOAD_TASK * tasks;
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
    s->pool->work -= WORK_VISIT;
    s->visits++;
    machine_refresh(s->pool, m);
    if (machine_reserver(&m->reservation) && machine_reserver(&m->reservation) != &s->demand->request &&
        s->demand->preferred != m)
        return VERDICT_UNFIT;
    if (s->out_of_turn && machine_flag(&m->serving, SERVE_TASK_ENDED) &&
        wakeup_is_pending(&s->pool->wakeups, WAKE_FREED, m->number))
        return VERDICT_UNFIT;
    bool offered = !demand_fits(s->pool, s->demand, m, ALL_RESOURCES);
    if (offered && (s->at_once || !fits_in_offers(s->pool, s->demand, m))) return VERDICT_UNFIT;
    if (s->beyond_quota && !demand_fits_role_reservation(s->pool, s->demand, m, offered)) return VERDICT_UNFIT;
    enum answer feasible = demand_feasible(s->pool, s->demand, m, &rank);
    s->postponed |= feasible == ANSWER_LATER;
    if (feasible != ANSWER_YES) return VERDICT_UNFIT;
    if (offered && is_blocked_by_offer(s->demand, m)) {
        s->demand->packing.blocked_by_offer = true;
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
    if (!s->best.machine) return s->visits >= VISITS_MAX && s->pool->work <= 0;
    if (s->demand->shape->leaf->of_batches) return s->visits >= (s->best.offered ? VISITS_MAX : BATCH_VISITS);
    if (s->score.rank > RANK_SLIGHT && !s->demand->packing.crowded) return s->visits >= VISITS_LONG;
    return s->fitting >= FITTING_MAX || s->visits >= VISITS_MAX;
}

/* Visits the agents of the set after *cursor, up to `last`. Returns false if it has stopped before that. */
static bool scan_set(struct search *s, const struct bits *set, uint64_t *cursor, uint64_t last) {
    struct demand *d = s->demand;
    for (uint64_t number; (number = bits_next_except(set, &d->packing.visited, *cursor)) && number <= last;
         *cursor = number) {
        if (has_enough(s)) return false;
        enum verdict verdict = consider(s, machine_get(s->pool, number));
        if (s->postponed) return false;
        s->ideal += verdict == VERDICT_IDEAL;
        if (verdict != VERDICT_IDEAL) (void)bits_add(&d->packing.visited, number);
        if (verdict != VERDICT_UNFIT) d->packing.visited_all_unfit = false;
    }
    return true;
}

static bool scan(struct search *s) {
    struct pool *pool = s->pool;
    if (!s->demand->packed) { /* Each search by load begins where the last one ended. */
        uint64_t begun = pool->packing.spread_cursor;
        if (!scan_set(s, index_agents(&pool->index), &pool->packing.spread_cursor, UINT64_MAX)) return false;
        pool->packing.spread_cursor = 0;
        return scan_set(s, index_agents(&pool->index), &pool->packing.spread_cursor, begun);
    }
    uint32_t least = bucket_of(&s->demand->shape->size);
    for (uint64_t bucket = least - 1; (bucket = bits_next(index_filled_buckets(&pool->index), bucket));) {
        uint64_t cursor = 0;
        if (bucket_reaches((uint32_t)bucket, least) &&
            !scan_set(s, index_bucket(&pool->index, bucket), &cursor, UINT64_MAX))
            return false;
    }
    return true;
}

static void scan_begin(struct demand *demand) {
    bits_clear(&demand->packing.visited);
    demand->packing.visited_all_unfit = true;
    demand->packing.blocked_by_offer = false;
}

/* With more tasks than machines, no choice for one of them changes how the cluster ends up. */
static unsigned candidates_of(const struct pool *pool, const struct demand *demand) {
    if (!demand->shape->leaf->of_batches || demand->request.count <= index_agents(&pool->index)->count)
        return CANDIDATES;
    return demand->packed ? 1 : BATCH_CANDIDATES;
}

/* A batch that is unschedulable has found all other machines full. */
static bool seed_is_enough(const struct search *s, const struct machine *seed, enum verdict verdict) {
    if (!s->demand->shape->leaf->of_batches || verdict == VERDICT_UNFIT) return false;
    if (verdict == VERDICT_IDEAL && s->candidates == 1) return true;
    return machine_flag(&seed->serving, SERVE_TASK_ENDED) && s->score.rank == 0 && !demand_is_searching(s->demand);
}

/* The favorite is worth waiting for the answer to an offer, but any rank above 0 leads to a regular search. */
static bool favorite_fits(struct search *s) {
    uint32_t favorite = s->demand->prepare ? s->demand->prepare(s->demand->ctx) : 0;
    if (!favorite || !bits_has(index_agents(&s->pool->index), favorite)) return false;
    return consider(s, machine_get(s->pool, favorite)) != VERDICT_UNFIT && s->score.rank == (uint64_t)s->best.offered
                                                                                                << 1;
}

bool packing_choose(struct pool *pool, struct demand *demand, struct packing_terms terms, struct choice *ret) {
    struct machine *seed = terms.seed;
    struct search s = {.pool = pool,
                       .demand = demand,
                       .candidates = candidates_of(pool, demand),
                       .at_once = terms.at_once,
                       .beyond_quota = terms.beyond_quota,
                       .out_of_turn = !seed && demand->shape->leaf->of_batches};
    if (favorite_fits(&s)) {
        *ret = s.best;
        return true;
    }
    bool over = true;
    bool settled = seed && seed_is_enough(&s, seed, consider(&s, seed));
    if (demand->preferred && demand->preferred != seed) (void)consider(&s, demand->preferred);
    if (demand->hint && bits_has(index_agents(&pool->index), demand->hint))
        (void)consider(&s, machine_get(pool, demand->hint));
    if (!demand->pinned && !settled) {
        if (index_agents(&pool->index)->count <= FITTING_MAX && (seed || !demand->packing.visited_all_unfit))
            scan_begin(demand);
        bool whole = demand->packing.visited_all_unfit;
        s.fitting = 0;
        over = scan(&s);
        if (over && !whole && s.ideal == 0) {
            scan_begin(demand);
            s.fitting = 0;
            over = scan(&s);
        }
    }
    if (s.best.machine) demand->packing.visited_all_unfit = false;
    if (s.best.machine) demand->packing.crowded = s.score.rank > RANK_SLIGHT;
    *ret = s.best;
    return s.best.machine || (over && !s.postponed);
}

bool demand_fits_role_reservation(struct pool *pool, const struct demand *demand, const struct machine *m,
                                  bool with_offers) {
    struct resources available = {0}, taken = {0};
    struct headroom headroom;
    if (!(m->reserved_roles & demand->request.leaf->lineage)) return false;
    pool->work -= WORK_REFRESH;
    machine_available(pool, m, demand, with_offers, &available);
    ledger_headroom(&pool->ledger, demand->request.leaf->account, demand->headroom_mode, &headroom);
    bool lives = resources_need_take(&demand->shape->need, &available, &taken) &&
                 headroom_exceeded(&pool->ledger, &headroom, &taken) == 0;
    resources_done(&available);
    resources_done(&taken);
    return lives;
}
