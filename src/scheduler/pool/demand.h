/* SPDX-License-Identifier: Apache-2.0
 * How services and batches use the pool. The planner and the queue say what is wanted, and the pool says where and
 * when. Pure.
 *
 * A demand is a number of equal copies that wait for a machine. The demands of a role's services are one leaf of the
 * tree, and take turns in it. The batches of a role are another leaf. batch_order.h orders their demands, and their
 * tasks are preemptible. */
#ifndef CONCLAVE_SCHEDULER_POOL_DEMAND_H
#define CONCLAVE_SCHEDULER_POOL_DEMAND_H

#include "scheduler/pool/pool.h"
#include "wire/resources_need.h"

#define RANK_NEVER UINT64_MAX
#define RANK_MINOR 1 /* The lowest bit of a rank weighs less than an offer that would have to be rescinded. */

struct demand;     /* opaque */
struct batch_lane; /* opaque */
struct resources_size;

struct demand_callbacks {
    /* Whether the agent meets the constraints. The answer is cached until the agent registers again. */
    bool (*meets)(void *ctx, const struct agent *agent);
    /* Ranks the agent for the next copy, apart from resources: 0 is best. The highest bit must be 0. */
    uint64_t (*rank)(void *ctx, const struct agent *agent);
    /* The next copy may take what it needs of `free_now` by pool_allocate, after which that set is invalid. The
     * callback must lower the count, and may free the demand. Or it returns false, because it cannot launch anything
     * now. */
    bool (*grant)(void *ctx, const struct agent *agent, const struct resources *free_now);
};

struct batch_demand {
    struct batch_lane *lane;
    int32_t priority;
    bool no_requeue;        /* An eviction would fail the task, so it is never backfilled. */
    uint64_t time_limit_ms; /* 0 if there is none */
    /* The size of a gang, or 0. For gangs, the demand counts gangs, and `grant` is called once for each member, in a
     * row. Only the first of these calls may return false, and none may free the demand. */
    uint32_t gang;
    uint32_t per_machine; /* the most members of a gang on one machine; 0 allows any number */
};

struct demand_terms {
    uint32_t framework; /* the inner framework of the role */
    const struct resources_need *need;
    uint64_t constraints; /* equal for equal constraints; 0 if there are none */
    uint32_t weight;      /* the cost of `meets`, as a multiple of a plain call; 0 counts as 1 */
    bool packed; /* If this is false, the need is only a guess, so the copy goes where the measured load is lowest. */
    uint32_t preferred; /* an agent, or 0. The copy has the first turn there, also if the machine is reserved. */
    uint32_t hint;      /* an agent that every search considers, or 0 */
    uint64_t slot;      /* On that agent it may use the reservation of this slot. */
    bool pinned;        /* It goes to no other agent, and may use what is kept there for pinned slots. */
    bool fails_over;    /* It may evict any preemptible task that no guarantee protects. */
    bool grows;         /* It needs more than its predecessor on the preferred agent had. */
    uint64_t service;   /* for pool_planned_tasks */
    /* Called before each search, unless it is NULL. Returns an agent that is chosen if it fits and has rank 0, or 0. */
    uint32_t (*prepare)(void *ctx);
    struct batch_demand batch; /* if the framework is that of batches */
};

/* The count is 0 at first. The need is copied. */
struct demand *demand_new(struct pool *pool, const struct demand_terms *terms, const struct demand_callbacks *callbacks,
                          void *ctx);
void demand_free(struct demand *demand);
void demand_count(struct demand *demand, uint32_t count);
/* Of two demands in the same lane, the one with the lower number comes first. */
void demand_order(struct demand *demand, uint64_t number);
/* It has waited for so long before its count was set, perhaps under another leader. */
void demand_waited(struct demand *demand, uint64_t ms);
/* Returns how many of its copies are nominated on a machine, where tasks are being evicted for them. */
uint32_t demand_nominated(const struct demand *demand);
/* Whether any of those evictions is for its role's fair share. */
bool demand_reclaims_share(const struct demand *demand);
/* Searches again, because `rank` may have changed although no agent has. */
void demand_retry(struct demand *demand);
/* Whether no machine takes a copy, and it waits neither for the end of an offer nor for an eviction. */
bool demand_unschedulable(const struct demand *demand);

/* Whether some machine would take a copy in place of one that ends, if need be after evictions. It takes nothing. A
 * long search says no, and goes on at the next call. */
bool demand_could_schedule(struct demand *demand);
/* Whether evictions could free enough on the agent for a copy of this inner framework. `ending` is a task there that
 * would end first, or NULL. It evicts nobody. */
bool pool_could_preempt(struct pool *pool, uint32_t framework, const struct resources_need *need, uint32_t agent,
                        const struct task *ending);

/* Allocates resources for a launch, until pool_return. `service` is for pool_planned_tasks. */
struct offer *pool_allocate(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken);
/* Adds to the agent's newest allocation instead, if that is for `service` and its number is at least `first`. */
bool pool_allocate_more(struct demand *demand, uint64_t service, uint32_t agent, const struct resources *taken,
                        uint64_t first);
/* Returns how many tasks of the batch hold resources on the agent, if that is schedulable. */
uint32_t pool_batch_tasks(const struct pool *pool, uint64_t batch, uint32_t agent);
/* Returns for how many tasks of the service the agent has allocations, nominations or slot reservations. The
 * reservation of the slot `except`, and newer ones, do not count. */
uint32_t pool_planned_tasks(const struct pool *pool, uint64_t service, uint32_t agent, uint64_t except);

/* Subtracts what the agent has set aside for launches, slots and nominations. Unanswered offers do not count. */
void pool_deduct_promised(const struct pool *pool, uint32_t agent, struct resources *from);
/* Whether the role's limits and the guarantees of other roles allow new copies with these amounts. */
bool pool_quota_allows(struct pool *pool, const char *role, const struct resources *amounts);
/* Counts a check of constraints that a callback has made toward the work of the current cycle. */
void pool_charge_judgement(struct pool *pool, uint32_t weight);

/* ---- lanes ---- */

/* A lane stands for one user of a role at one priority. It must outlive its demands. */
struct batch_lane *batch_lane_new(struct pool *pool, int32_t priority);
void batch_lane_free(struct batch_lane *lane);
/* Adds running tasks of this size to the lane's share. A negative count removes them. */
void batch_lane_charge(struct batch_lane *lane, const struct resources_size *each, int64_t tasks);

/* ---- slot reservations ---- */

/* Reserves resources on an agent for a slot, in place of the slot's earlier reservation. It outlives the term. */
void pool_slot_reserve(struct pool *pool, uint64_t slot, uint64_t service, uint32_t agent,
                       const struct resources_need *need);
/* The slot need not have a reservation. */
void pool_slot_release(struct pool *pool, uint64_t slot);
/* Returns the agent of the slot's reservation, or 0. */
uint32_t pool_slot_agent(const struct pool *pool, uint64_t slot);
/* Whether the slot has a reservation of at least these amounts. */
bool pool_slot_covers(const struct pool *pool, uint64_t slot, const struct resources *amounts);
/* Walks the slots that have a reservation. 0 begins, and 0 is the end. */
uint64_t pool_slot_after(const struct pool *pool, uint64_t slot);

#endif
