/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/allocations.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/hash.h"
#include "scheduler/pool/private.h"

/* So many offers of a framework that goes end at once, and the others in later cycles. */
#define LEAVE_AT_ONCE 1000

void allocations_init(struct pool *pool) {
    queue_init(&pool->allocations.orphaned);
}

void allocations_done(struct pool *pool) {
    map_done(&pool->allocations.number_map);
}

struct allocation *allocation_of(const struct offer *offer) {
    return QUEUE_ENTRY(offer, struct allocation, offer);
}

static uint64_t number_hash(uint64_t number) {
    return hash64_of(&number, sizeof number);
}

static struct allocation *allocation_at(uint64_t value) {
    return (struct allocation *)(uintptr_t)value;
}

static bool has_number(const void *ctx, const void *number, uint64_t value) {
    (void)ctx;
    return allocation_at(value)->offer.number == *(const uint64_t *)number;
}

static int64_t scaled(int64_t amount, int64_t to, int64_t from) {
    unsigned __int128 made = from > 0 ? (unsigned __int128)amount * (uint64_t)to / (uint64_t)from : 0;
    return made < RESOURCES_MILLI_MAX ? (int64_t)made : RESOURCES_MILLI_MAX;
}

/* An offer counts for the share only as far as its scarcer resource goes. Otherwise one processor with the idle memory
 * of a whole machine would give its framework a high share, and cost it every processor that is freed meanwhile. */
static struct resources_size offer_size_for_share(const struct pool *pool, const struct resources *resources) {
    const int64_t *total = tree_divisor_size(&pool->tree)->milli;
    struct resources_size size = resources_size(resources);
    int64_t processors = scaled(size.milli[AXIS_MEMORY], total[AXIS_PROCESSORS], total[AXIS_MEMORY]);
    if (processors < size.milli[AXIS_PROCESSORS])
        size.milli[AXIS_PROCESSORS] = processors;
    else
        size.milli[AXIS_MEMORY] = scaled(size.milli[AXIS_PROCESSORS], total[AXIS_MEMORY], total[AXIS_PROCESSORS]);
    return size;
}

static struct allocation *allocation_new(struct pool *pool, struct node *leaf, struct machine *m,
                                         const struct resources *resources, struct resources_size counted,
                                         bool revocable) {
    struct allocation *allocation = pool_alloc(sizeof *allocation);
    allocation->offer = (struct offer){.number = pool->allocations.next_offer++,
                                       .framework = leaf->framework,
                                       .agent = m->number,
                                       .made_ms = pool->now_ms};
    resources_copy(&allocation->offer.resources, resources);
    allocation->offer.revocable = revocable;
    allocation->machine = m;
    allocation->leaf = leaf;
    allocation->counted = counted;
    leaf_allocate(pool, leaf, &counted, 1);
    ranking_put(&pool->allocations.in_number_order, &allocation->by_number, allocation->offer.number);
    map_put(&pool->allocations.number_map, number_hash(allocation->offer.number), (uintptr_t)allocation);
    queue_push(&m->allocations.allocation_list, &allocation->in_machine);
    queue_init(&allocation->in_client);
    allocation->role = leaf->role;
    allocation->account = leaf->account;
    allocation_charge(pool, allocation, 1);
    machine_invalidate(pool, m);
    return allocation;
}

/* The surplus of the cluster must never be overrated, so the machine is refreshed at once. */
static void surplus_follow(struct pool *pool, struct machine *m) {
    if (pool->ledger.guarantees) machine_refresh(pool, m);
}

struct allocation *offer_make(struct pool *pool, struct client *client, struct machine *m,
                              const struct resources *resources, struct serve_mode mode) {
    struct resources scratch = {0}, part = {0};
    struct headroom headroom;
    uint32_t capped = 0;
    resources = leaf_view(pool, &client->node, m, resources, mode.scope, &scratch);
    bool under_quota = quota_applies(&pool->ledger, &client->node), reserved = m->reserved_roles & client->node.lineage;
    enum headroom_mode headroom_mode = client_headroom_mode(pool, client);
    if (under_quota || reserved) {
        resources_copy(&part, resources);
        resources = &part;
    }
    if (under_quota) {
        ledger_headroom(&pool->ledger, client->node.account, headroom_mode, &headroom);
        capped = headroom_cap(pool, &headroom, &part);
    }
    if (reserved) shared_volumes_add(pool, &client->node, m, &part);
    struct allocation *allocation =
        allocation_new(pool, &client->node, m, resources, offer_size_for_share(pool, resources),
                       headroom_mode == HEADROOM_PREEMPTIBLE);
    resources_done(&part);
    allocation->capped = capped;
    allocation->offer.role = client->index;
    allocation->cause = mode.cause;
    queue_push(&client->offers.offer_list, &allocation->in_client);
    machine_flag_clear(&m->serving, SERVE_OFFER_IGNORED);
    pool->work -= WORK_OFFER;
    surplus_follow(pool, m);
    client_offered(pool, client, &allocation->offer.resources);
    resources_done(&scratch);
    return allocation;
}

struct offer *pool_allocate(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken) {
    struct machine *m = machine_get(demand->pool, agent);
    struct services_leaf *leaf = demand->shape->leaf;
    struct allocation *allocation =
        allocation_new(demand->pool, &leaf->node, m, taken, resources_size(taken), leaf->of_batches);
    allocation->tasks = 1;
    allocation->offer.accepting = true;
    allocation->service = service;
    services_retain(leaf);
    m->allocations.launching++;
    surplus_follow(demand->pool, m);
    return &allocation->offer;
}

bool pool_allocate_more(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken,
                        uint64_t first) {
    struct pool *pool = demand->pool;
    struct machine *m = machine_get(pool, agent);
    struct allocation *allocation =
        queue_empty(&m->allocations.allocation_list)
            ? NULL
            : QUEUE_ENTRY(m->allocations.allocation_list.prev, struct allocation, in_machine);
    if (!allocation || allocation->service != service || allocation->offer.number < first) return false;
    if (resources_add(&allocation->offer.resources, taken)) return false;
    const struct resources_size size = resources_size(taken);
    const struct allocation more = {.offer = {.resources = *taken, .revocable = allocation->offer.revocable},
                                    .account = allocation->account};
    allocation_charge(pool, &more, 1);
    leaf_allocate(pool, allocation->leaf, &size, 1);
    allocation->counted = resources_size(&allocation->offer.resources);
    allocation->tasks++;
    m->allocations.launching++;
    machine_invalidate(pool, m);
    surplus_follow(pool, m);
    return true;
}

void allocation_end(struct pool *pool, struct allocation *allocation) {
    if (allocation->leaf) leaf_allocate(pool, allocation->leaf, &allocation->counted, -1);
    allocation_charge(pool, allocation, -1);
    if (allocation->service) {
        CHECK(allocation->leaf); /* A launch keeps its leaf alive. */
        allocation->machine->allocations.launching -= allocation->tasks;
        services_release(pool, services_of(allocation->leaf));
    }
    ranking_remove(&pool->allocations.in_number_order, &allocation->by_number);
    CHECK(map_drop(&pool->allocations.number_map, number_hash(allocation->offer.number), (uintptr_t)allocation));
    queue_remove(&allocation->in_machine);
    queue_remove(&allocation->in_client);
    machine_wake(pool, allocation->machine);
    resources_done(&allocation->offer.resources);
    free(allocation);
}

void offer_rescind(struct pool *pool, struct allocation *allocation, bool unanswered) {
    CHECK(!allocation->offer.accepting); /* Its tasks may be in the log (invariant offer_is_used_once). */
    if (allocation->leaf) pool->view.rescinded(pool->view.ctx, &allocation->offer, unanswered);
    allocation_end(pool, allocation);
}

void machine_rescind_offers(struct pool *pool, struct machine *m) {
    for (struct allocation *allocation = allocation_on_machine(&m->allocations, NULL), *next; allocation;
         allocation = next) {
        next = allocation_on_machine(&m->allocations, allocation);
        if (!allocation->offer.accepting) offer_rescind(pool, allocation, false);
    }
}

void client_offers_end(struct pool *pool, struct client *client, bool tell) {
    for (unsigned ended = 0; !queue_empty(&client->offers.offer_list); ended++) {
        struct allocation *allocation = QUEUE_ENTRY(client->offers.offer_list.next, struct allocation, in_client);
        queue_remove(&allocation->in_client);
        allocation->leaf = NULL;
        if (allocation->offer.accepting) continue;
        if (tell) pool->view.rescinded(pool->view.ctx, &allocation->offer, false);
        if (client->subscriber->responsiveness != RESPONSIVE)
            machine_flag_set(&allocation->machine->serving, SERVE_OFFER_IGNORED);
        if (ended < LEAVE_AT_ONCE)
            allocation_end(pool, allocation);
        else
            queue_push(&pool->allocations.orphaned, &allocation->in_client);
    }
}

void client_offers_set_role(struct client *client, uint32_t index) {
    for (struct queue *q = client->offers.offer_list.next; q != &client->offers.offer_list; q = q->next)
        QUEUE_ENTRY(q, struct allocation, in_client)->offer.role = index;
}

void orphaned_offers_end(struct pool *pool) {
    for (; !queue_empty(&pool->allocations.orphaned) && pool->work > 0; pool->work -= WORK_REFRESH)
        allocation_end(pool, QUEUE_ENTRY(pool->allocations.orphaned.next, struct allocation, in_client));
}

/* ---- the public interface ---- */

uint64_t pool_next_offer(const struct pool *pool) {
    return pool->allocations.next_offer;
}

static bool is_orphaned(const struct allocation *allocation) {
    return !allocation->leaf && !allocation->offer.accepting;
}

struct offer *pool_offer(const struct pool *pool, uint64_t number) {
    struct allocation *allocation =
        allocation_at(map_get(&pool->allocations.number_map, number_hash(number), has_number, NULL, &number));
    return allocation && !is_orphaned(allocation) ? &allocation->offer : NULL;
}

struct offer *pool_offer_from(const struct pool *pool, uint64_t number) {
    struct ranked *at = ranking_from(&pool->allocations.in_number_order, number);
    while (at && is_orphaned(RANKED_ENTRY(at, struct allocation, by_number)))
        at = ranked_next(at);
    return at ? &RANKED_ENTRY(at, struct allocation, by_number)->offer : NULL;
}

bool offer_outranks(const struct allocation *allocation, const struct demand *demand) {
    bool revocable = demand->shape->leaf->of_batches;
    if (!allocation->leaf || client_of(allocation->leaf)->state != CLIENT_ACTIVE ||
        (allocation->offer.revocable && !revocable))
        return false;
    for (const struct account *a = allocation->account; a && revocable && !allocation->offer.revocable; a = a->above)
        for (const struct ledger_line *line = a->lines; line < a->lines + demand->pool->ledger.count; line++)
            if (line->guarantee && line->consumed - line->preemptible < line->guarantee)
                return true; /* The guarantee would evict the batch's task again. */
    return !leaf_has_lower_share(demand->request.leaf, allocation->leaf);
}
