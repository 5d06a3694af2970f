/* SPDX-License-Identifier: Apache-2.0
 * Says who gets what is free on one machine. They come in this order:
 *
 *   1. copies with a claim on it: it has their volume, or the room that their slot has kept
 *   2. whoever has a berth on it, and whoever holds it; all others then get only what is reserved for them
 *   3. after a task has ended, one sated framework, if it is poorer than the next in this list
 *   4. hungry frameworks and waiting copies, in the order of the tree; but a service, or a role that lacks some
 *      of its guarantee, comes before a borrower that it would only evict
 *   5. sated frameworks in turns, POOL_SATED_PER_SECOND for all of them together
 *   6. silent frameworks in turns
 *   7. batches that fill what a hold or a gang has collected */
#include "base/check.h"
#include "scheduler/pool/excess.h"
#include "scheduler/pool/private.h"

#define SATED_LOOKS 64 /* for number 3 */
#define RIVAL_LOOKS 64
#define OWED_LOOKS  256

enum turn {
    TURN_NOBODY, /* of those who were asked */
    TURN_AGAIN,  /* somebody has got something, and the order may have changed */
    TURN_OVER,   /* the machine is held, or waits for the turn of the sated */
    TURN_LATER   /* go on in the next piece */
};

static enum turn turn_of(enum answer answer) {
    return answer == ANSWER_YES ? TURN_AGAIN : answer == ANSWER_LATER ? TURN_LATER : TURN_NOBODY;
}

/* ---- who could use it ---- */

static bool demand_is_allowed(struct pool *pool, struct demand *demand, const struct machine *m) {
    return wish_is_allowed(pool, &demand->wish, demand->asking) || demand_lives_on_reserved(pool, demand, m, false);
}

/* Finds the first demand of the shape that the machine would take, if it had the resources. */
static enum answer shape_admitted(struct pool *pool, const struct shape *shape, struct machine *m) {
    enum answer answer = ANSWER_NO;
    uint64_t rank;
    for (const struct queue *q = shape->demands.next; q != &shape->demands && answer == ANSWER_NO; q = q->next) {
        struct demand *demand = QUEUE_ENTRY(q, struct demand, in_turn);
        if (demand_is_allowed(pool, demand, m)) answer = demand_admitted(pool, demand, m, &rank);
    }
    return answer;
}

static enum answer leaf_takes(struct pool *pool, const struct node *leaf, struct machine *m,
                              const struct resources *free_now) {
    struct services_leaf *services = services_of(leaf);
    if (!services) return bidder_takes(pool, bidder_of(leaf), m, free_now);
    const struct resources_size size = resources_size(free_now);
    enum answer answer = ANSWER_NO;
    if (services->of_batches) {
        const struct resources_size *most = m->reserved_for ? &m->total : &size;
        for (struct demand *d = NULL; answer == ANSWER_NO && (d = precedence_next(pool, services, d, most));)
            if (shape_fits(pool, d->shape, m, free_now, &size) && demand_is_allowed(pool, d, m))
                answer = demand_admitted(pool, d, m, &(uint64_t){0});
        return answer;
    }
    for (const struct queue *q = services->shapes.next; q != &services->shapes && answer == ANSWER_NO; q = q->next) {
        const struct shape *shape = QUEUE_ENTRY(q, struct shape, in_turn);
        pool->work -= WORK_LOOK;
        if (shape_fits(pool, shape, m, free_now, &size)) answer = shape_admitted(pool, shape, m);
    }
    return answer;
}

static bool has_rival(struct pool *pool, const struct node *leaf, struct machine *m) {
    for (unsigned looks = 0; looks < RIVAL_LOOKS && (leaf = tree_next(pool, leaf)); looks++)
        if (leaf_takes(pool, leaf, m, &m->free) == ANSWER_YES) return true;
    return false;
}

static enum answer line_takes(struct pool *pool, const struct queue *line, const struct loan *loan,
                              const struct resources *free_now) {
    enum answer answer = ANSWER_NO;
    for (const struct queue *q = line->next; q != line && answer == ANSWER_NO; q = q->next) {
        struct bidder *bidder = QUEUE_ENTRY(q, struct bidder, in_line);
        if (bidder->node.framework != loan->offer.framework)
            answer = bidder_takes(pool, bidder, loan->machine, free_now);
    }
    return answer;
}

enum answer loan_wanted_elsewhere(struct pool *pool, const struct loan *loan, bool by_answering) {
    struct machine *m = loan->machine;
    struct resources free_now = {0};
    enum answer answer = ANSWER_NO;
    machine_refresh(pool, m);
    if (m->holder) return m->holder->leaf->framework != loan->offer.framework ? ANSWER_YES : ANSWER_NO;
    pool->work -= WORK_REFRESH;
    resources_copy(&free_now, &m->free);
    loan_suppose(pool, loan, true);
    if (m->takes && resources_add(&free_now, &loan->offer.resources) == 0) {
        for (const struct node *leaf = NULL; answer == ANSWER_NO && (leaf = tree_next(pool, leaf));)
            if (leaf->framework != loan->offer.framework) answer = leaf_takes(pool, leaf, m, &free_now);
        if (answer == ANSWER_NO) answer = line_takes(pool, &pool->sated, loan, &free_now);
        if (answer == ANSWER_NO && !by_answering) answer = line_takes(pool, &pool->silent, loan, &free_now);
    }
    loan_suppose(pool, loan, false);
    resources_done(&free_now);
    return answer;
}

/* ---- the lines ---- */

/* Finds the next of a line that takes the machine. Each one that is asked goes to the end of the line. */
static enum answer line_next(struct pool *pool, struct queue *line, struct machine *m, uint64_t looks,
                             struct bidder **ret) {
    for (; looks > 0 && m->open && !queue_empty(line); looks--) {
        *ret = QUEUE_ENTRY(line->next, struct bidder, in_line);
        enum answer answer = bidder_takes(pool, *ret, m, &m->free);
        if (answer == ANSWER_LATER) return answer;
        queue_remove(&(*ret)->in_line);
        queue_push(line, &(*ret)->in_line);
        if (answer == ANSWER_YES) return answer;
    }
    return ANSWER_NO;
}

static enum turn line_turn(struct pool *pool, struct machine *m, enum mood mood) {
    struct bidder *bidder = NULL;
    enum answer answer =
        line_next(pool, mood == MOOD_SATED ? &pool->sated : &pool->silent, m, pool->moods[mood], &bidder);
    if (answer != ANSWER_YES) return turn_of(answer);
    pool->tokens -= mood == MOOD_SATED;
    book_lend(pool, bidder, m, &m->free, false);
    return TURN_AGAIN;
}

/* Offers freed resources to one sated framework ahead of `next`. Its turn may take tokens that are not there yet. */
static bool sated_overtakes(struct pool *pool, struct machine *m, const struct node *next) {
    struct bidder *bidder = NULL;
    uint64_t looks = pool->moods[MOOD_SATED] < SATED_LOOKS ? pool->moods[MOOD_SATED] : SATED_LOOKS;
    if (!m->freed || m->sated_asked || m->recalled || pool->tokens <= -POOL_PIECE_OFFERS) return false;
    m->sated_asked = true;
    if (line_next(pool, &pool->sated, m, looks, &bidder) != ANSWER_YES || !leaf_poorer(&bidder->node, next))
        return false;
    pool->tokens--;
    book_lend(pool, bidder, m, &m->free, false);
    return true;
}

/* ---- the tree ---- */

static bool bidder_holds(struct pool *pool, struct bidder *bidder, struct machine *m) {
    if (!hold_is_due(pool, &bidder->wish, m) || !resources_need_short(bidder->wish.need, &m->free)) return false;
    return wish_is_allowed(pool, &bidder->wish, ASKING_NEW) &&
           bidder_takes(pool, bidder, m, &machine_agent(pool, m)->total) == ANSWER_YES &&
           hold_take(pool, &bidder->wish, m);
}

static enum turn bidder_turn(struct pool *pool, struct bidder *bidder, struct machine *m) {
    struct resources part = {0};
    if (bidder_holds(pool, bidder, m)) return TURN_OVER;
    enum answer answer = bidder_takes(pool, bidder, m, &m->free);
    if (answer != ANSWER_YES) return turn_of(answer);
    if (sated_overtakes(pool, m, &bidder->node)) return TURN_AGAIN;
    bool cut = !bidder->uncut && offer_cut(pool, bidder, m, &part) && has_rival(pool, &bidder->node, m);
    bidder->uncut = false;
    book_lend(pool, bidder, m, cut ? &part : &m->free, cut);
    resources_done(&part);
    return TURN_AGAIN;
}

static enum turn demand_turn(struct pool *pool, struct demand *demand, struct machine *m, bool fits) {
    uint64_t rank;
    if (!fits && !hold_is_due(pool, &demand->wish, m)) return TURN_NOBODY;
    if (!demand_is_allowed(pool, demand, m)) return TURN_NOBODY;
    enum answer answer = demand_admitted(pool, demand, m, &rank);
    if (answer != ANSWER_YES) return turn_of(answer);
    if (!fits) return hold_take(pool, &demand->wish, m) ? TURN_OVER : TURN_NOBODY;
    if (demand->claim != m && sated_overtakes(pool, m, demand->wish.leaf)) return TURN_AGAIN;
    /* While it waited for a better machine, a rival would take this one, and the copy would lose its turn. */
    bool at_once =
        demand->shape->leaf->of_batches || m->recalled || (!demand->pinned && has_rival(pool, demand->wish.leaf, m));
    return turn_of(demand_place(pool, demand, m, at_once));
}

static enum turn services_turn(struct pool *pool, struct services_leaf *leaf, struct machine *m) {
    for (struct queue *s = leaf->shapes.next; s != &leaf->shapes; s = s->next) {
        struct shape *shape = QUEUE_ENTRY(s, struct shape, in_turn);
        bool fits = shape_fits(pool, shape, m, &m->free, &m->size);
        pool->work -= WORK_LOOK;
        if (shape->constraints && bits_has(&shape->unmet, m->number)) continue;
        for (struct queue *d = shape->demands.next; d != &shape->demands; d = d->next) {
            enum turn turn = demand_turn(pool, QUEUE_ENTRY(d, struct demand, in_turn), m, fits);
            if (turn != TURN_NOBODY) return turn;
            if (!fits) break; /* the first has waited longest */
        }
    }
    return TURN_NOBODY;
}

/* Only the first in the order may hold the machine. */
static enum turn batches_turn(struct pool *pool, struct services_leaf *leaf, struct machine *m) {
    struct demand *d = m->freed ? precedence_first(pool, leaf, m) : NULL;
    bool starves = d && hold_is_due(pool, &d->wish, m) && !demand_fits(pool, d, m);
    enum turn turn = starves ? demand_turn(pool, d, m, false) : TURN_NOBODY;
    for (d = NULL; turn == TURN_NOBODY && (d = precedence_next(pool, leaf, d, m->reserved_for ? &m->spare : &m->size));)
        if (demand_fits(pool, d, m)) turn = demand_turn(pool, d, m, true);
    return turn;
}

static enum turn leaf_turn(struct pool *pool, struct node *leaf, struct machine *m) {
    if (bidder_of(leaf)) return bidder_turn(pool, bidder_of(leaf), m);
    return leaf_is_batches(leaf) ? batches_turn(pool, services_of(leaf), m) : services_turn(pool, services_of(leaf), m);
}

static bool leaf_is_owed(struct pool *pool, const struct node *leaf, const struct machine *m) {
    struct allowance slack;
    if (!leaf->account) return false;
    if (!leaf_is_batches(leaf)) return ledger_owed(&pool->ledger, leaf->account, &slack);
    const struct demand *first = precedence_next(pool, services_of(leaf), NULL, &m->size);
    return first && ledger_title(&pool->ledger, leaf->account, false, &first->shape->need.amounts);
}

/* Asks those behind a borrower that could evict it. */
static enum turn owed_turn(struct pool *pool, struct node *leaf, struct machine *m) {
    enum turn turn = TURN_NOBODY;
    uint32_t role = leaf->role;
    bool owed = leaf_is_owed(pool, leaf, m);
    if ((owed && pool->waiting == 0) || leaf_takes(pool, leaf, m, &m->free) != ANSWER_YES) return turn;
    if (pool->waiting > 0) standings_renew(pool);
    m->recalled = true;
    for (unsigned looks = 0; turn == TURN_NOBODY && looks < OWED_LOOKS && (leaf = tree_next(pool, leaf)); looks++) {
        pool->work -= WORK_LOOK;
        bool serves = leaf_is_services(leaf) && (owed ? leaf->role == role : role_gives_way(pool, role, leaf));
        if (serves || (!owed && leaf_is_owed(pool, leaf, m))) turn = leaf_turn(pool, leaf, m);
    }
    m->recalled = false;
    return turn;
}

static enum turn tree_turn(struct pool *pool, struct machine *m, bool answering_only) {
    /* Most launches leave only disk and ports. No framework is offered those, or holds an agent where nothing ended. */
    if (!m->open && !m->freed && !demands_wait(pool)) return TURN_NOBODY;
    const struct sieve sieve = sieve_of(pool, m);
    if (!m->takes || (sieve.passes == SIEVE_OWNERS_ONLY && sieve.owner_count == 0)) return TURN_NOBODY;
    bool still_dry = !m->freed && !capped_eased(pool);
    for (struct node *leaf = NULL;
         (leaf = sieve.passes == SIEVE_ALL ? tree_next(pool, leaf) : tree_next_sifted(pool, leaf, &sieve));) {
        struct bidder *bidder = bidder_of(leaf);
        if (bidder && answering_only && !bidder->subscriber->answers) continue;
        /* A framework at its quota can take only its own reservations. */
        if (leaf->dry && still_dry && !(m->reserved_for & leaf->lineage)) continue;
        bool borrows = (pool->ledger.guarantees || pool->waiting > 0) &&
                       (bidder ? bidder_asking(pool, bidder) == ASKING_BORROW : leaf_is_batches(leaf));
        enum turn turn = borrows ? owed_turn(pool, leaf, m) : TURN_NOBODY;
        if (turn == TURN_NOBODY) turn = leaf_turn(pool, leaf, m);
        if (turn != TURN_NOBODY) return turn;
    }
    return TURN_NOBODY;
}

/* ---- claims and holds ---- */

static enum turn claimants_turn(struct pool *pool, struct machine *m) {
    for (struct queue *q = m->claimants.next; q != &m->claimants; q = q->next) {
        struct demand *demand = QUEUE_ENTRY(q, struct demand, on_machine);
        bool fits = demand_fits(pool, demand, m);
        pool->work -= WORK_REFRESH;
        enum turn turn = fits || demand->pinned ? demand_turn(pool, demand, m, fits) : TURN_NOBODY;
        if (turn != TURN_NOBODY) return turn;
    }
    return TURN_NOBODY;
}

/* The hold ends when the wish fits, whatever comes of it. */
static enum turn holder_turn(struct pool *pool, struct machine *m) {
    struct bidder *bidder = bidder_of(m->holder->leaf);
    struct demand *demand = bidder ? NULL : QUEUE_ENTRY(m->holder, struct demand, wish);
    enum answer answer;
    if (m->progressed) hold_progress(pool, m);
    if (bidder ? resources_need_short(bidder->wish.need, &m->free) != NULL : !demand_fits(pool, demand, m))
        return TURN_OVER;
    if (bidder) {
        answer = bidder_takes(pool, bidder, m, &m->free);
        if (answer == ANSWER_YES) book_lend(pool, bidder, m, &m->free, false);
    } else {
        answer = demand_place(pool, demand, m, true);
    }
    if (answer == ANSWER_LATER) return TURN_LATER;
    hold_release(pool, m);
    m->freed = false; /* or the same wish could hold it again at once */
    return TURN_AGAIN;
}

/* ---- all of them ---- */

static enum turn sated_turn(struct pool *pool, struct machine *m, enum line line) {
    if (!m->open || queue_empty(&pool->sated)) return TURN_NOBODY;
    /* Agents that wait for the sated keep their order, or a few that come back at once would take all tokens. */
    if (pool->tokens > 0 && (line == LINE_IDLE || pool->idle.count == 0)) return line_turn(pool, m, MOOD_SATED);
    (void)bits_add(&pool->idle, m->number);
    return TURN_OVER;
}

static enum turn others_turn(struct pool *pool, struct machine *m, enum line line) {
    enum turn turn = m->owed ? tree_turn(pool, m, true) : TURN_NOBODY;
    if (turn == TURN_NOBODY && m->owed) turn = line_turn(pool, m, MOOD_SATED);
    if (turn == TURN_NOBODY) turn = tree_turn(pool, m, false);
    if (turn == TURN_NOBODY) turn = sated_turn(pool, m, line);
    return turn == TURN_NOBODY ? line_turn(pool, m, MOOD_SILENT) : turn;
}

static enum turn one_turn(struct pool *pool, struct machine *m, enum line line) {
    enum turn turn = claimants_turn(pool, m);
    if (turn == TURN_NOBODY && m->berthed) turn = turn_of(reclaim_serve(pool, m));
    if (turn != TURN_NOBODY) return turn;
    if (!m->holder) return m->bucket ? others_turn(pool, m, line) : TURN_NOBODY;
    turn = holder_turn(pool, m);
    if (turn != TURN_OVER || resources_empty(&m->reserved)) return turn;
    m->reserved_only = true;
    turn = others_turn(pool, m, line);
    m->reserved_only = false;
    return turn;
}

bool machine_serve(struct pool *pool, struct machine *m, enum line line) {
    enum turn turn = TURN_AGAIN;
    for (bool first = true; turn == TURN_AGAIN; first = false) {
        if (!first && pool->work <= 0) return false;
        machine_refresh(pool, m);
        if (pool->ledger.guarantees && m->linked) machines_settle(pool); /* what is spare depends on all of them */
        tree_settle(pool);
        pool->work -= WORK_LOOK;
        bool all_lent = resources_empty(&m->free) && resources_empty(&m->reserved) && queue_empty(&m->claimants) &&
                        !m->holder && !m->berthed;
        turn = m->linked && !all_lent ? one_turn(pool, m, line) : TURN_NOBODY;
        if (m->fill_until_ms && (turn == TURN_NOBODY || turn == TURN_OVER)) turn = turn_of(backfill_serve(pool, m));
    }
    if (turn == TURN_LATER) return false;
    (void)bits_drop(&pool->changed, m->number); /* what has woken it meanwhile was seen */
    m->freed = m->progressed = m->sated_asked = false;
    return true;
}
