/* SPDX-License-Identifier: Apache-2.0
 * How services and batches use the pool. Planner and queue say what is wanted, and the pool says where and when. Pure.
 *
 * A demand is a number of equal copies that wait for a machine. The demands of one role are one leaf of the tree, and
 * take turns in it. Demands with equal needs and constraints have one shape, and are judged together.
 *
 * The batches of a role are another leaf. Their demands have a fixed order, and their tasks can be evicted. */
#ifndef CONCLAVE_SCHEDULER_POOL_DEMAND_H
#define CONCLAVE_SCHEDULER_POOL_DEMAND_H

#include "scheduler/pool/pool.h"
#include "wire/resources_need.h"

#define RANK_NEVER UINT64_MAX
#define RANK_MINOR 1 /* The lowest bit of a rank weighs less than an offer that would have to be rescinded. */

struct demand; /* opaque */

struct demand_owner {
    /* Whether the agent meets the constraints. The answer is kept until the agent registers again. */
    bool (*meets)(void *ctx, const struct agent *agent);
    /* How well the next copy would stand there, apart from resources: 0 is best. The highest bit must be 0. */
    uint64_t (*rank)(void *ctx, const struct agent *agent);
    /* The next copy may take what it needs of `free_now`, by pool_reserve, after which that set is void. The owner must
     * lower the count, and may free the demand. Or it returns false, because it cannot launch anything now. */
    bool (*grant)(void *ctx, const struct agent *agent, const struct resources *free_now);
};

struct batch_demand {
    int32_t priority;
    uint64_t time_limit_ms; /* 0: none */
    /* Not 0: the count is one of gangs, and `grant` is called so many times in a row. Only the first call may return
     * false, and none may free the demand. */
    uint32_t gang;
    uint32_t per_machine; /* members of a gang; 0: any number */
};

struct demand_terms {
    uint32_t framework; /* the inner one of the role */
    const struct resources_need *need;
    uint64_t constraints; /* equal for equal constraints; 0: there are none */
    uint32_t weight;      /* of `meets`, in plain calls of it; 0 counts as 1 */
    bool packed;          /* false: the need is only a guess, so the copy goes where the measured use is lowest */
    /* With a claim it has the first turn on that agent, also if that is held, and may use the room of that number. */
    uint32_t claim;
    uint64_t room;
    bool pinned;               /* it goes nowhere else, and may use what homes_keep_room keeps there */
    bool grows;                /* with a claim: it needs more than the copy before it had */
    uint64_t service;          /* for pool_promised */
    struct batch_demand batch; /* if the framework is that of batches */
};

/* The count is 0 at first. The need is copied. */
struct demand *demand_new(struct pool *pool, const struct demand_terms *terms, const struct demand_owner *owner,
                          void *ctx);
void demand_free(struct demand *demand);
void demand_count(struct demand *demand, uint32_t count);
/* Of two demands of batches with one priority, that with the lower number comes first. */
void demand_order(struct demand *demand, uint64_t number);
/* It has waited for so long before its count was set, perhaps under another leader. */
void demand_waited(struct demand *demand, uint64_t ms);
/* Returns for how many copies tasks are being evicted. */
uint32_t demand_berths(const struct demand *demand);
/* Searches again, because `rank` may have changed although no agent has. */
void demand_retry(struct demand *demand);
/* Whether no machine takes a copy, and neither an offer nor an eviction is awaited for it. */
bool demand_parked(const struct demand *demand);

/* Whether some machine would take a copy in place of one that ends, if need be after evictions. It takes nothing. A
 * long search says no, and goes on at the next call. */
bool demand_has_place(struct demand *demand);
/* Whether evictions could make room on the agent for a copy of this inner framework. `ending` is a task there that
 * would end first, or NULL. It evicts nobody. */
bool pool_could_make_room(struct pool *pool, uint32_t framework, const struct resources_need *need, uint32_t agent,
                          const struct task *ending);

/* Reserves resources for a launch, until pool_return. `service` is for pool_promised. */
struct offer *pool_reserve(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken);
/* Adds to the agent's newest reservation instead, if that is of `service` and has a number from `first` on. */
bool pool_reserve_more(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken,
                       uint64_t first);
/* Returns how many tasks of the batch hold resources on an agent that takes tasks. */
uint32_t pool_batch_tasks(const struct pool *pool, uint64_t batch, uint32_t agent);

/* Keeps room on an agent for a slot. That replaces the earlier room of this number. It outlives the term. */
void pool_room_keep(struct pool *pool, uint64_t room, uint64_t service, uint32_t agent,
                    const struct resources_need *need);
void pool_room_end(struct pool *pool, uint64_t room);             /* there need not be one */
uint32_t pool_room_agent(const struct pool *pool, uint64_t room); /* 0: there is none */
bool pool_room_holds(const struct pool *pool, uint64_t room, const struct resources *amounts);
uint64_t pool_room_after(const struct pool *pool, uint64_t room); /* 0 begins, and 0 is the end */
/* Returns how many reservations and rooms the service has on the agent, without the room `except` and younger ones. */
uint32_t pool_promised(const struct pool *pool, uint64_t service, uint32_t agent, uint64_t except);

#endif
