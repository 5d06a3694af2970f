/* SPDX-License-Identifier: Apache-2.0
 * A machine is what the pool knows of an agent. Events only touch it, and what is free on it is then derived anew from
 * the state, its loans and its rooms. So no sum is carried along that could drift.
 *
 * The index has the machines in buckets, by the logarithms of their spare devices, processors and memory. A master that
 * has no link to an agent keeps only its part of the total, and its rooms. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/stock.h"
#include "scheduler/state/volumes/volumes.h"

/* The classes of each axis: nothing or less than the unit, and then one for each doubling, or each fourfold. */
#define DEVICE_CLASSES    5
#define PROCESSOR_CLASSES 12
#define MEMORY_CLASSES    8
_Static_assert(BUCKETS == 1 + DEVICE_CLASSES * PROCESSOR_CLASSES * MEMORY_CLASSES, "bucket 0 is none");

#define SMOOTHING 8 /* measurements */

/* ---- the index ---- */

static uint32_t class_of(int64_t milli, int64_t unit, unsigned shift, uint32_t classes) {
    uint32_t class = 0;
    for (int64_t units = milli / unit; units > 0 && class < classes - 1; units >>= shift)
        class += 1;
    return class;
}

uint32_t bucket_of(const struct resources_size *size) {
    uint32_t devices = class_of(size->milli[AXIS_DEVICES], 1000, 1, DEVICE_CLASSES);
    uint32_t processors = class_of(size->milli[AXIS_PROCESSORS], 125, 1, PROCESSOR_CLASSES);
    uint32_t memory = class_of(size->milli[AXIS_MEMORY], 32000, 2, MEMORY_CLASSES);
    return 1 + (devices * PROCESSOR_CLASSES + processors) * MEMORY_CLASSES + memory;
}

bool bucket_reaches(uint32_t bucket, uint32_t least) {
    uint32_t has = bucket - 1, needs = least - 1;
    return has >= needs && has % MEMORY_CLASSES >= needs % MEMORY_CLASSES &&
           has / MEMORY_CLASSES % PROCESSOR_CLASSES >= needs / MEMORY_CLASSES % PROCESSOR_CLASSES;
}

static void member_set(struct bits *set, uint32_t number, bool before, bool now) {
    if (now && !before) (void)bits_add(set, number);
    if (before && !now) (void)bits_drop(set, number);
}

static void bucket_set(struct pool *pool, struct machine *m, uint32_t bucket) {
    if (m->bucket == bucket) return;
    member_set(&pool->indexed, m->number, m->bucket, bucket);
    if (m->bucket) (void)bits_drop(&pool->buckets[m->bucket], m->number);
    if (m->bucket && pool->buckets[m->bucket].count == 0) (void)bits_drop(&pool->filled, m->bucket);
    if (bucket) (void)bits_add(&pool->buckets[bucket], m->number);
    if (bucket) (void)bits_add(&pool->filled, bucket);
    m->bucket = bucket;
}

/* ---- what is free ---- */

static void room_subtract(const struct room *room, struct resources *from) {
    struct resources kept;
    bool whole = resources_need_take(&room->need, from, &kept);
    resources_remain(from, whole ? &kept : &room->need.amounts);
    resources_done(&kept);
}

void promises_subtract(const struct pool *pool, const struct machine *m, const struct outlook *outlook,
                       struct resources *ret) {
    const struct demand *demand = outlook->demand;
    bool in_room = false;
    const struct agent *agent = machine_agent(pool, m);
    const struct demand *claimant = demand && demand->claim == m ? demand : NULL;
    for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next) {
        const struct offer *offer = &QUEUE_ENTRY(q, struct loan, on_machine)->offer;
        if (offer->accepting || !outlook->with_offers) resources_remain(ret, &offer->resources);
    }
    bool promised = m->berthed || !queue_empty(&m->rooms);
    if (!demand && !promised && !neighbour_after(state_volumes_of(pool->view.state, agent), NULL)) return;
    struct resources reserved = {0};
    if (!resources_empty(&agent->stock)) resources_split(ret, &reserved); /* room is kept of what is free for all */
    /* Copies that have their home on one machine do not keep room from each other, or two could wait for ever. */
    if (!claimant || !claimant->pinned) homes_keep_room(pool->view.state, agent, ret);
    for (const struct queue *q = m->rooms.next; q != &m->rooms; q = q->next) {
        const struct room *room = QUEUE_ENTRY(q, struct room, on_machine);
        in_room = claimant && room->number == claimant->room;
        if (in_room) break; /* likewise with rooms: the older one comes first */
        room_subtract(room, ret);
    }
    bool plain = resources_empty(&reserved);
    if (!plain) (void)resources_add(ret, &reserved);
    if (m->berthed && !in_room) berths_subtract(pool, m, outlook, ret);
    if (plain) return;
    if (demand) resources_keep_for(ret, leaf_role(pool, demand->wish.leaf));
    resources_done(&reserved);
}

void machine_available(const struct pool *pool, const struct machine *m, const struct demand *demand, bool with_offers,
                       struct resources *ret) {
    agent_free_resources(machine_agent(pool, m), ret);
    promises_subtract(pool, m, &(struct outlook){.demand = demand, .with_offers = with_offers}, ret);
}

/* An offer has all that is free, so a framework waits until the younger berths have their room too. */
bool berth_is_ready(struct pool *pool, const struct berth *berth, struct resources *ret) {
    struct machine *m = berth->machine;
    const struct demand *demand = demand_of(berth->wish);
    const struct outlook outlook = {.demand = demand, .berths = demand ? BERTHS_BEFORE : BERTHS_BESIDE, .berth = berth};
    pool->work -= WORK_REFRESH;
    if (machine_places(pool, m) < berth->tasks) {
        m->passed_over = true;
        return false;
    }
    agent_free_resources(machine_agent(pool, m), ret);
    if (resources_need_short(&berth->need, ret)) return false;
    promises_subtract(pool, m, &outlook, ret);
    resources_keep_for(ret, leaf_role(pool, berth->wish->leaf));
    return !resources_need_short(&berth->need, ret);
}

static void total_follow(struct pool *pool, struct machine *m, const struct agent *agent) {
    struct resources counted = {0};
    if (m->drained) resources_sum_sub(&pool->drained, &m->counted);
    if (agent && agent->status == AGENT_ACTIVE) resources_sum_add(&counted, &agent->total);
    if (!resources_equal(&counted, &m->counted)) {
        resources_sum_sub(&pool->total, &m->counted);
        resources_done(&m->counted);
        if (resources_sum_fits(&pool->total, &counted)) resources_copy(&m->counted, &counted);
        resources_sum_add(&pool->total, &m->counted);
        pool->total_changed = true;
    }
    m->drained = agent && agent_drains(agent);
    if (m->drained) resources_sum_add(&pool->drained, &m->counted);
    m->total = resources_size(&counted);
    resources_done(&counted);
    if (agent && m->registered && m->registered != agent->registered) shapes_forget_agent(pool, m->number);
    if (agent) m->registered = agent->registered;
}

static bool has_offers(const struct machine *m) {
    for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next)
        if (!QUEUE_ENTRY(q, struct loan, on_machine)->offer.accepting) return true;
    return false;
}

/* Derives what is free and what is spare on a machine that takes tasks. Returns whether either has anything. */
static bool free_derive(const struct pool *pool, struct machine *m, const struct agent *agent) {
    struct resources spare = {0};
    bool offered = has_offers(m);
    agent_free_resources(agent, &m->free);
    if (offered) resources_copy(&spare, &m->free);
    promises_subtract(pool, m, &(struct outlook){0}, &m->free);
    m->spare = m->size = resources_size(&m->free);
    if (!offered) return !resources_empty(&m->free);
    promises_subtract(pool, m, &(struct outlook){.with_offers = true}, &spare);
    bool anything = !resources_empty(&spare) || !resources_empty(&m->free);
    m->spare = resources_size(&spare);
    for (unsigned axis = 0; axis < AXES; axis++) /* homes_keep_room keeps nothing of what an offer has made too small */
        if (m->spare.milli[axis] < m->size.milli[axis]) m->spare.milli[axis] = m->size.milli[axis];
    resources_done(&spare);
    return anything;
}

static void reserved_set_aside(struct machine *m, const struct agent *agent) {
    uint64_t before = m->reserved_for;
    m->reserved_for = m->takes ? resources_roles_mask(&agent->stock) : 0;
    if (!before && !m->reserved_for) return;
    resources_split(&m->free, &m->reserved);
    m->size = resources_size(&m->free);
}

static void lending_follow(struct pool *pool, struct machine *m) {
    while (!m->takes && m->berthed)
        berth_release(pool, QUEUE_ENTRY(m->berths.next, struct berth, on_machine));
    if (m->listed != m->takes) borrowers_list(pool, m);
    if (m->holder || m->berthed) return;
    if (m->borrower_count == 0 && pool->contested.count > 0) (void)bits_drop(&pool->contested, m->number);
    for (uint32_t i = 0; m->backfilled && i < m->borrower_count; i++)
        m->borrowers[i].filler = false;
    m->backfilled = false;
    m->fill_until_ms = 0;
}

static void open_count(struct pool *pool, const struct machine *m, int sign) {
    for (unsigned axis = 0; m->open_to_all && axis < AXES; axis++)
        pool->open_milli[axis] += (ledger_sum)sign * m->size.milli[axis];
}

void machine_refresh(struct pool *pool, struct machine *m) {
    if (queue_empty(&m->in_stale)) return;
    const struct agent *agent = machine_agent(pool, m);
    bool linked = agent && agent->status == AGENT_ACTIVE && pool->view.places(pool->view.ctx, m->number) > 0;
    bool takes = linked && !agent_drains(agent), anything = false;
    pool->work -= WORK_REFRESH;
    total_follow(pool, m, agent);
    member_set(&pool->linked, m->number, m->linked, linked);
    if (linked && !m->linked) (void)bits_add(&pool->changed, m->number);
    m->linked = linked;
    m->takes = takes;
    if (!linked) hold_release(pool, m);
    lending_follow(pool, m);
    if (m->in_ledger) ledger_free(&pool->ledger, &m->free, -1);
    open_count(pool, m, -1);
    if (takes) {
        anything = free_derive(pool, m, agent);
    } else {
        resources_done(&m->free);
        m->spare = m->size = (struct resources_size){0};
    }
    reserved_set_aside(m, agent);
    m->open_to_all = resources_worth_offering(&m->free);
    open_count(pool, m, 1);
    bool open = m->open_to_all || resources_reserved_worth_offering(&m->reserved);
    member_set(&pool->open, m->number, m->open, open);
    m->open = open;
    owned_follow(pool, m);
    m->in_ledger = open || m->borrower_count > 0; /* an eviction makes the rest useful */
    if (m->in_ledger) ledger_free(&pool->ledger, &m->free, 1);
    m->devices = m->size.milli[AXIS_DEVICES] > 0;
    bucket_set(pool, m, anything ? bucket_of(&m->spare) : 0);
    filters_refresh(pool, m);
    if (agent) queue_remove(&m->in_stale);
}

static void machine_drop(struct pool *pool, struct machine *m) {
    CHECK(queue_empty(&m->loans) && m->claims == 0 && !m->holder);
    while (!queue_empty(&m->rooms))
        pool_room_end(pool, QUEUE_ENTRY(m->rooms.next, struct room, on_machine)->number);
    filters_forget(pool, m);
    owned_leave(pool, m);
    open_count(pool, m, -1);
    queue_remove(&m->in_stale);
    resources_done(&m->counted);
    resources_done(&m->free);
    resources_done(&m->reserved);
    slab_drop(&pool->machines, m->number);
}

void machines_settle(struct pool *pool) {
    for (const struct agent *agent; pool->loading && pool->work > 0;) {
        agent = state_agent_next(pool->view.state, pool->loaded);
        pool->loading = agent != NULL;
        if (agent) machine_refresh(pool, machine_make(pool, pool->loaded = agent->number));
        pool->work -= WORK_LOOK;
    }
    while (!queue_empty(&pool->stale_machines) && pool->work > 0) {
        struct machine *m = QUEUE_ENTRY(pool->stale_machines.next, struct machine, in_stale);
        machine_refresh(pool, m);
        queue_remove(&m->in_stale); /* the last loan or claimant of a forgotten agent touches it again */
        if (!machine_agent(pool, m) && queue_empty(&m->loans) && m->claims == 0) machine_drop(pool, m);
    }
}

void machines_forget(struct pool *pool) {
    struct machine *m;
    borrowers_forget(pool);
    for (uint64_t number = 0; (m = slab_next(&pool->machines, number, &number));) {
        bucket_set(pool, m, 0);
        machine_drop(pool, m);
    }
    accounts_forget(pool);
    bits_clear(&pool->linked);
    bits_clear(&pool->open);
    resources_done(&pool->total);
    resources_done(&pool->drained);
    pool->total_changed = true;
}

/* ---- what the owner tells and asks ---- */

void pool_agent_changed(struct pool *pool, uint32_t agent) {
    if (!state_agent(pool->view.state, agent)) return;
    struct machine *m = machine_make(pool, agent);
    if (pool->view.places(pool->view.ctx, agent) == 0) book_rescind_machine(pool, m);
    machine_wake(pool, m);
}

static uint32_t milli_of(uint64_t part, uint64_t whole) {
    if (whole == 0) return 0;
    return part < whole ? (uint32_t)((unsigned __int128)part * 1000 / whole) : 1000;
}

void pool_agent_measured(struct pool *pool, uint32_t agent, struct host_use use) {
    struct machine *m = machine_get(pool, agent);
    if (!m) return;
    m->busy_milli = (m->busy_milli * (SMOOTHING - 1) + milli_of(use.cpu_milli, use.processors * 1000)) / SMOOTHING;
    m->memory_milli = milli_of(use.mem_used_mb, use.mem_mb);
}

void pool_agent_read(const struct pool *pool, uint32_t agent, struct pool_agent *ret) {
    const struct machine *m = machine_get(pool, agent);
    *ret = (struct pool_agent){.held_for = m && m->holder ? m->holder->leaf->framework : 0};
    if (!m) return;
    if (m->berthed) ret->held_for = QUEUE_ENTRY(m->berths.next, struct berth, on_machine)->wish->leaf->framework;
    for (const struct queue *q = m->loans.next; q != &m->loans; q = q->next)
        (void)resources_add(&ret->offered, &QUEUE_ENTRY(q, struct loan, on_machine)->offer.resources);
    for (const struct queue *q = m->rooms.next; q != &m->rooms; q = q->next) {
        const struct room *room = QUEUE_ENTRY(q, struct room, on_machine);
        resources_sum_add(&ret->kept, &room->need.amounts);
        ret->kept_for |= UINT64_C(1) << room->service % 64;
    }
}

/* ---- rooms ---- */

static uint32_t slot_role(const struct state *state, uint64_t number) {
    const struct slot *slot = state_slot(state, number);
    return slot ? role_nearest(state, service_role(state, state_service(state, slot->service)))->number : 0;
}

void pool_room_keep(struct pool *pool, uint64_t number, uint64_t service, uint32_t agent,
                    const struct resources_need *need) {
    struct room *room = slab_get(&pool->rooms, number);
    if (room && room->machine->number == agent && resources_need_equal(&room->need, need)) return;
    pool_room_end(pool, number);
    room = slab_put(&pool->rooms, number);
    *room = (struct room){.number = number, .service = service, .machine = machine_make(pool, agent)};
    resources_need_raise(&room->need, need);
    room->role = slot_role(pool->view.state, number);
    room->account = ledger_account(&pool->ledger, pool->view.state, room->role);
    room_charge(pool, room, 1);
    queue_push(&room->machine->rooms, &room->on_machine);
    machine_wake(pool, room->machine);
}

void pool_room_end(struct pool *pool, uint64_t number) {
    struct room *room = slab_get(&pool->rooms, number);
    if (!room) return;
    machine_wake(pool, room->machine);
    room_charge(pool, room, -1);
    queue_remove(&room->on_machine);
    resources_need_done(&room->need);
    slab_drop(&pool->rooms, number);
}

uint32_t pool_room_agent(const struct pool *pool, uint64_t number) {
    const struct room *room = slab_get(&pool->rooms, number);
    return room ? room->machine->number : 0;
}

bool pool_room_holds(const struct pool *pool, uint64_t number, const struct resources *amounts) {
    const struct room *room = slab_get(&pool->rooms, number);
    return room && resources_contains(&room->need.amounts, amounts);
}

uint64_t pool_room_after(const struct pool *pool, uint64_t number) {
    return slab_next(&pool->rooms, number + 1, &number) ? number : 0;
}

uint32_t pool_promised(const struct pool *pool, uint64_t service, uint32_t agent, uint64_t except) {
    const struct machine *m = machine_get(pool, agent);
    uint32_t count = 0;
    if (!m) return 0;
    for (const struct queue *q = m->loans.next; m->reservations && q != &m->loans; q = q->next) {
        const struct loan *loan = QUEUE_ENTRY(q, struct loan, on_machine);
        if (loan->service == service) count += loan->tasks;
    }
    for (const struct queue *q = m->berths.next; q != &m->berths; q = q->next) {
        const struct demand *demand = demand_of(QUEUE_ENTRY(q, struct berth, on_machine)->wish);
        count += demand && demand->service == service;
    }
    for (const struct queue *q = m->rooms.next; q != &m->rooms; q = q->next) {
        const struct room *room = QUEUE_ENTRY(q, struct room, on_machine);
        if (room->number == except) break; /* a younger room does not stand in the way of an older one */
        count += room->service == service;
    }
    return count;
}
