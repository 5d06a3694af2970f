/* SPDX-License-Identifier: Apache-2.0
 * Derives the tables of the pool anew and compares them (invariant pool_follows_state). What is marked as stale is
 * passed over, so a check changes nothing. A change that has marked nothing shows here. */
#include <inttypes.h>
#include <string.h>

#include "scheduler/pool/private.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/stock.h"

static int broken(struct err *err, const char *kind, uint64_t number, const char *what) {
    return err_set(err, ERR_CORRUPT, "the pool's %s %" PRIu64 ": %s", kind, number, what);
}

static bool sizes_equal(struct resources_size a, struct resources_size b) {
    return memcmp(&a, &b, sizeof a) == 0;
}

/* A shared volume may be in many offers, and counts once. */
static void offered_add(struct resources *offered, const struct resources *more) {
    for (uint32_t i = 0; i < resources_count(more); i++) {
        const struct resources_part part = resources_part(more, i);
        if (!part.shared || !resources_contains(offered, &part.alone)) (void)resources_add(offered, &part.alone);
    }
}

/* An offer whose ACCEPT is applied overlaps its tasks until it ends, so those are only held against each other. */
static const char *loans_fault(const struct pool *pool, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct resources lent = {0}, offered = {0};
    uint32_t reservations = 0;
    bool apart = true, own = true;
    for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next) {
        const struct loan *loan = QUEUE_ENTRY(q, struct loan, on_machine);
        reservations += loan->tasks;
        apart = apart && resources_add(&lent, &loan->offer.resources) != ERR_INVALID;
        if (!loan->offer.accepting) offered_add(&offered, &loan->offer.resources);
        const struct role *role = loan->leaf ? state_role(pool->view.state, loan->leaf->role) : NULL;
        own = own && (!role || resources_serve(&loan->offer.resources, role->name));
    }
    bool fits = resources_empty(&offered) || (agent && resources_fit(agent_stock(agent), &agent->used, &offered));
    resources_done(&lent);
    resources_done(&offered);
    if (!apart || !fits) return "something is lent twice, or is lent and used";
    if (!own) return "what is reserved for one role is lent to another"; /* invariant reserved_for_role */
    return reservations == m->reservations ? NULL : "its number of reservations";
}

static const char *free_fault(const struct pool *pool, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    bool active = agent && agent->status == AGENT_ACTIVE;
    struct resources free_now = {0}, spare = {0}, reserved = {0};
    if (m->linked != (active && pool->view.places(pool->view.ctx, m->number) > 0)) return "whether it is linked";
    if (m->takes != (m->linked && !agent_drains(agent))) return "whether it takes tasks";
    for (const struct queue *q = m->loans.next; !m->takes && q != &m->loans; q = q->next)
        if (!QUEUE_ENTRY(q, struct loan, on_machine)->offer.accepting && QUEUE_ENTRY(q, struct loan, on_machine)->leaf)
            return "it is on offer, but takes no tasks";
    if (!sizes_equal(m->total, active ? resources_size(&agent->total) : (struct resources_size){{0}}))
        return "its total";
    if (m->takes) machine_available(pool, m, NULL, false, &free_now);
    if (m->takes) machine_available(pool, m, NULL, true, &spare);
    bool anything = !resources_empty(&spare) || !resources_empty(&free_now);
    resources_raise(&spare, &free_now);
    bool open = resources_worth_offering(&free_now);
    resources_split(&free_now, &reserved);
    bool same = resources_equal(&free_now, &m->free) && resources_equal(&reserved, &m->reserved) &&
                sizes_equal(resources_size(&spare), m->spare);
    uint32_t bucket = anything ? bucket_of(&m->spare) : 0;
    resources_done(&free_now);
    resources_done(&spare);
    resources_done(&reserved);
    if (!same) return "what is free";
    if (m->bucket != bucket || (bucket && !bits_has(&pool->buckets[bucket], m->number))) return "its bucket";
    return bits_has(&pool->open, m->number) == open ? NULL : "whether it is open";
}

static const char *berths_fault(const struct pool *pool, const struct machine *m) {
    uint32_t tasks = 0;
    for (const struct queue *q = m->berths.next; q != &m->berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, on_machine);
        const struct demand *d = demand_of(berth->wish);
        tasks += berth->tasks;
        if (d && d->batch.gang && d != pool->gangs.collector) return "a gang has a berth out of its turn";
        if (d ? d->wish.berthed > (d->batch.gang ? d->batch.gang : d->wish.count)
              : bidder_of(berth->wish->leaf)->mood != MOOD_HUNGRY)
            return "it has a berth that nobody wants";
    }
    return tasks == m->berthed ? NULL : "its number of berths";
}

static int machines_check(const struct pool *pool, struct err *err) {
    struct resources total = {0};
    uint64_t held = 0, loans = 0, indexed = 0;
    ledger_sum open = 0;
    const struct machine *m;
    const char *fault = NULL;
    uint64_t number = 0;
    for (; !fault && (m = slab_next(&pool->machines, number, &number)); number++) {
        resources_sum_add(&total, &m->counted);
        held += m->holder != NULL;
        indexed += m->bucket != 0;
        open += m->open_to_all ? m->size.milli[AXIS_MEMORY] : 0;
        for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next)
            loans++;
        fault = loans_fault(pool, m);
        if (!fault) fault = berths_fault(pool, m);
        if (!fault && queue_empty(&m->in_stale)) fault = free_fault(pool, m);
    }
    bool summed = resources_equal(&total, &pool->total) && open == pool->open_milli[AXIS_MEMORY];
    resources_done(&total);
    if (fault) return broken(err, "agent", number - 1, fault);
    if (!summed || held != pool->held || loans != pool->loans.count || indexed != pool->indexed.count)
        return broken(err, "counters", 0, "do not count what is there");
    for (const struct agent *a = NULL; !pool->loading && (a = state_agent_next(pool->view.state, a ? a->number : 0));)
        if (!machine_get(pool, a->number)) return broken(err, "agent", a->number, "it is missing");
    return 0;
}

static struct resources_size lent_below(const struct pool *pool, const struct node *node) {
    struct resources_size sum = {{0}};
    for (const struct ranked *at = ranking_from(&pool->loans, 0); at; at = ranked_next(at)) {
        const struct loan *loan = RANKED_ENTRY(at, struct loan, by_number);
        const struct node *above = loan->leaf;
        while (above && above != node)
            above = above->parent;
        for (unsigned axis = 0; above && axis < AXES; axis++)
            sum.milli[axis] = (int64_t)((uint64_t)sum.milli[axis] + (uint64_t)loan->counted.milli[axis]);
    }
    return sum;
}

static const char *bidder_fault(const struct pool *pool, const struct bidder *b) {
    const struct framework *f = state_framework(pool->view.state, b->node.framework);
    const struct role *role = state_role(pool->view.state, b->node.role);
    if (!f || !role || b->index >= f->role_count || strcmp(f->roles[b->index], role->name) != 0)
        return "a leaf for a role that its framework does not have";
    if ((b->mood == MOOD_SUPPRESSED) != (f->suppressed >> b->index & 1)) return "whether a leaf is suppressed";
    return queue_empty(&b->in_line) == (b->mood == MOOD_SATED || b->mood == MOOD_SILENT) ? "a leaf's line" : NULL;
}

static uint64_t weights_below(const struct node *node) {
    uint64_t sum = 0;
    for (const struct ranked *at = ranking_from(&node->wanting, 0); at; at = ranked_next(at))
        sum += RANKED_ENTRY(at, struct node, in_parent)->weight;
    return sum;
}

static const char *node_fault(const struct pool *pool, const struct node *node) {
    const struct bidder *bidder = bidder_of(node);
    const struct services_leaf *services = services_of(node);
    bool wants = bidder     ? bidder->mood == MOOD_HUNGRY
                 : services ? !queue_empty(&services->shapes)
                            : node->wanting.count > 0;
    if (wants != ranked_is_in(&node->in_parent)) return "whether a node wants something";
    if (!sizes_equal(node->lent, lent_below(pool, node))) return "what is lent to a node";
    if (queue_empty(&node->in_stale) &&
        (node->share != node_share(pool, node) || (wants && node->in_parent.key != node->weighted)))
        return "the share of a node";
    if (queue_empty(&node->in_stale) && !accounts_are_stale(pool) && node->weight != node_weight(pool, node))
        return "the weight of a node";
    if (node->wanting_weight != weights_below(node)) return "the weights of those that want something";
    return bidder ? bidder_fault(pool, bidder) : NULL;
}

static bool lines_equal(const struct ledger_line *a, const struct ledger_line *b) {
    return a->guarantee == b->guarantee && a->limit == b->limit && a->consumed == b->consumed && a->lent == b->lent &&
           a->kept == b->kept && a->below == b->below && a->unmet == b->unmet && a->evictable == b->evictable &&
           a->leaving == b->leaving && a->firm_below == b->firm_below && a->firm_unmet == b->firm_unmet;
}

static int ledger_check(const struct pool *pool, struct err *err) {
    const struct ledger *kept = &pool->ledger;
    struct ledger anew;
    struct account **account;
    accounts_derive(pool, &anew);
    for (uint64_t role = 0; slab_next(&kept->accounts, role, &role); role++)
        (void)ledger_account(&anew, pool->view.state, (uint32_t)role);
    int rc = anew.count == kept->count && slab_count(&anew.accounts) == slab_count(&kept->accounts)
                 ? 0
                 : broken(err, "ledger", 0, "it has other accounts than the roles");
    for (uint32_t i = 0; rc == 0 && i < anew.count; i++) {
        for (uint64_t role = 0; rc == 0 && (account = slab_next(&anew.accounts, role, &role)); role++) {
            struct account **same = slab_get(&kept->accounts, role);
            if (!same || !lines_equal(&(*same)->lines[i], &(*account)->lines[i]))
                rc = broken(err, "role", role, "its account");
        }
        if (rc == 0 &&
            (anew.free[i] != kept->free[i] || anew.unmet[i] != kept->unmet[i] || anew.lent[i] != kept->lent[i]))
            rc = broken(err, "ledger", i, "its sums");
    }
    ledger_done(&anew);
    return rc;
}

int pool_check(const struct pool *pool, struct err *err) {
    for (const struct queue *q = pool->nodes.next; q != &pool->nodes; q = q->next) {
        const struct node *node = QUEUE_ENTRY(q, struct node, in_all);
        const char *fault = node_fault(pool, node);
        if (fault) return broken(err, "role", node->role, fault);
    }
    const char *wrong = borrowers_fault(pool);
    if (wrong) return broken(err, "borrowers", 0, wrong);
    int rc = accounts_are_stale(pool) ? 0 : ledger_check(pool, err);
    return rc ? rc : machines_check(pool, err);
}
