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

/* An offer overlaps its own tasks between the apply of its ACCEPT and its end. So accepted offers are only compared
 * with other allocations. */
static const char *allocations_fault(const struct pool *pool, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct resources allocated = {0}, offered = {0};
    uint32_t launching = 0;
    bool apart = true, own = true;
    for (const struct allocation *allocation = NULL;
         (allocation = allocation_on_machine(&m->allocations, allocation));) {
        launching += allocation->tasks;
        apart = apart && resources_add(&allocated, &allocation->offer.resources) != ERR_INVALID;
        if (!allocation->offer.accepting) offered_add(&offered, &allocation->offer.resources);
        const struct role *role = allocation->leaf ? state_role(pool->view.state, allocation->leaf->role) : NULL;
        own = own && (!role || resources_serve(&allocation->offer.resources, role->name));
    }
    bool fits = resources_empty(&offered) || (agent && resources_fit(agent_stock(agent), &agent->used, &offered));
    resources_done(&allocated);
    resources_done(&offered);
    if (!apart || !fits) return "something is allocated twice, or is allocated and used";
    if (!own) return "what is reserved for one role is allocated to another"; /* invariant reserved_for_role */
    return launching == launching_tasks(&m->allocations) ? NULL : "its number of launching tasks";
}

static const char *free_fault(const struct pool *pool, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    bool active = agent && agent->status == AGENT_ACTIVE;
    struct resources free_now = {0}, obtainable = {0}, reserved = {0};
    if (machine_is_connected(m) != (active && pool->view.max_tasks(pool->view.ctx, m->number) > 0))
        return "whether it is connected";
    if (machine_is_schedulable(m) != (machine_is_connected(m) && !agent_drains(agent))) return "whether it takes tasks";
    for (const struct allocation *allocation = NULL;
         !machine_is_schedulable(m) && (allocation = allocation_on_machine(&m->allocations, allocation));)
        if (!allocation->offer.accepting && allocation->leaf) return "it is on offer, but takes no tasks";
    if (!sizes_equal(m->total, active ? resources_size(&agent->total) : (struct resources_size){{0}}))
        return "its total";
    if (machine_is_schedulable(m)) machine_available(pool, m, NULL, false, &free_now);
    if (machine_is_schedulable(m)) machine_available(pool, m, NULL, true, &obtainable);
    bool anything = !resources_empty(&obtainable) || !resources_empty(&free_now);
    resources_raise(&obtainable, &free_now);
    bool offerable = resources_worth_offering(&free_now);
    resources_split(&free_now, &reserved);
    bool same = resources_equal(&free_now, &m->free) && resources_equal(&reserved, &m->reserved) &&
                sizes_equal(resources_size(&obtainable), m->obtainable);
    uint32_t bucket = anything ? bucket_of(&m->obtainable) : 0;
    resources_done(&free_now);
    resources_done(&obtainable);
    resources_done(&reserved);
    if (!same) return "what is free";
    if (machine_bucket(&m->index) != bucket || (bucket && !bits_has(&pool->index.buckets[bucket], m->number)))
        return "its bucket";
    return bits_has(machines_offerable(&pool->machines), m->number) == offerable ? NULL : "whether it is offerable";
}

static const char *nominations_fault(const struct pool *pool, const struct machine *m) {
    uint32_t tasks = 0;
    for (const struct nomination *nomination = NULL;
         (nomination = nomination_on_machine(&m->nominations, nomination));) {
        const struct demand *d = demand_of(nomination->request);
        tasks += nomination->tasks;
        if (d && d->batch.gang && d != pool->gangs.accumulating) return "a gang has a nomination out of its turn";
        if (d ? request_nominated_tasks(&d->request.nominations) > (d->batch.gang ? d->batch.gang : d->request.count)
              : client_of(nomination->request->leaf)->state != CLIENT_ACTIVE)
            return "it has a nomination that nobody wants";
    }
    return tasks == machine_nominated_tasks(&m->nominations) ? NULL : "its number of nominations";
}

static int machines_check(const struct pool *pool, struct err *err) {
    struct resources total = {0};
    uint64_t reserved_machines = 0, allocations = 0, indexed = 0;
    ledger_sum offerable = 0;
    const struct machine *m;
    const char *fault = NULL;
    uint64_t number = 0;
    for (; !fault && (m = slab_next(&pool->machines.by_agent, number, &number)); number++) {
        resources_sum_add(&total, &m->counted_total);
        reserved_machines += machine_reserver(&m->reservation) != NULL;
        indexed += machine_bucket(&m->index) != 0;
        offerable += machine_is_offerable_to_all(m) ? m->size.milli[AXIS_MEMORY] : 0;
        for (const struct allocation *allocation = NULL;
             (allocation = allocation_on_machine(&m->allocations, allocation));)
            allocations++;
        fault = allocations_fault(pool, m);
        if (!fault) fault = nominations_fault(pool, m);
        if (!fault && queue_empty(&m->in_stale_machines)) fault = free_fault(pool, m);
    }
    bool summed = resources_equal(&total, machines_total(&pool->machines)) &&
                  offerable == machines_offerable_milli(&pool->machines)[AXIS_MEMORY];
    resources_done(&total);
    if (fault) return broken(err, "agent", number - 1, fault);
    if (!summed || reserved_machines != machine_reservations_count(&pool->machine_reservations) ||
        allocations != allocations_count(&pool->allocations) || indexed != index_agents(&pool->index)->count)
        return broken(err, "counters", 0, "do not count what is there");
    for (const struct agent *a = NULL;
         !machines_loading(&pool->machines) && (a = state_agent_next(pool->view.state, a ? a->number : 0));)
        if (!machine_get(pool, a->number)) return broken(err, "agent", a->number, "it is missing");
    return 0;
}

static struct resources_size allocated_below(const struct pool *pool, const struct node *node) {
    struct resources_size sum = {{0}};
    for (const struct ranked *at = ranking_from(&pool->allocations.in_number_order, 0); at; at = ranked_next(at)) {
        const struct allocation *allocation = RANKED_ENTRY(at, struct allocation, by_number);
        const struct node *above = allocation->leaf;
        while (above && above != node)
            above = above->parent;
        for (unsigned axis = 0; above && axis < AXES; axis++)
            sum.milli[axis] = (int64_t)((uint64_t)sum.milli[axis] + (uint64_t)allocation->counted.milli[axis]);
    }
    return sum;
}

static const char *client_fault(const struct pool *pool, const struct client *b) {
    const struct framework *f = state_framework(pool->view.state, b->node.framework);
    const struct role *role = state_role(pool->view.state, b->node.role);
    if (!f || !role || b->index >= f->role_count || strcmp(f->roles[b->index], role->name) != 0)
        return "a leaf for a role that its framework does not have";
    if ((b->state == CLIENT_SUPPRESSED) != (f->suppressed >> b->index & 1)) return "whether a leaf is suppressed";
    return queue_empty(&b->in_queue) == (b->state == CLIENT_DECLINING || b->state == CLIENT_UNRESPONSIVE)
               ? "a leaf's queue"
               : NULL;
}

static uint64_t weights_below(const struct node *node) {
    uint64_t sum = 0;
    for (const struct ranked *at = ranking_from(&node->active_children, 0); at; at = ranked_next(at))
        sum += RANKED_ENTRY(at, struct node, in_parent)->weight;
    return sum;
}

static const char *node_fault(const struct pool *pool, const struct node *node) {
    const struct client *client = client_of(node);
    const struct services_leaf *services = services_of(node);
    bool is_active = client     ? client->state == CLIENT_ACTIVE
                     : services ? !queue_empty(&services->demands.pending_shapes)
                                : node->active_children.count > 0;
    if (is_active != ranked_is_in(&node->in_parent)) return "whether a node wants something";
    if (!sizes_equal(node->allocated, allocated_below(pool, node))) return "what is allocated to a node";
    if (queue_empty(&node->in_stale) &&
        (node->share != node_share(pool, node) || (is_active && node->in_parent.key != node->weighted)))
        return "the share of a node";
    if (queue_empty(&node->in_stale) && !accounts_are_stale(pool) && node->weight != node_weight(pool, node))
        return "the weight of a node";
    if (node->active_weight != weights_below(node)) return "the weights of those that want something";
    return client ? client_fault(pool, client) : NULL;
}

static bool lines_equal(const struct ledger_line *a, const struct ledger_line *b) {
    return a->guarantee == b->guarantee && a->limit == b->limit && a->consumed == b->consumed &&
           a->allocated == b->allocated && a->set_aside == b->set_aside && a->below == b->below &&
           a->unmet == b->unmet && a->preemptible == b->preemptible && a->terminating == b->terminating &&
           a->regular_below == b->regular_below && a->regular_unmet == b->regular_unmet;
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
        if (rc == 0 && (anew.free[i] != kept->free[i] || anew.unmet[i] != kept->unmet[i] ||
                        anew.allocated[i] != kept->allocated[i]))
            rc = broken(err, "ledger", i, "its sums");
    }
    ledger_done(&anew);
    return rc;
}

int pool_check(const struct pool *pool, struct err *err) {
    for (const struct queue *q = pool->tree.all_nodes.next; q != &pool->tree.all_nodes; q = q->next) {
        const struct node *node = QUEUE_ENTRY(q, struct node, in_all);
        const char *fault = node_fault(pool, node);
        if (fault) return broken(err, "role", node->role, fault);
    }
    const char *wrong = preemptibles_fault(pool);
    if (wrong) return broken(err, "preemptible tasks", 0, wrong);
    int rc = accounts_are_stale(pool) ? 0 : ledger_check(pool, err);
    return rc ? rc : machines_check(pool, err);
}
