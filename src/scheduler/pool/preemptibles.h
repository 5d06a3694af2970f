/* SPDX-License-Identifier: Apache-2.0
 * A preemptible task is one that can be evicted: a task of a batch, or a revocable task of a framework. The leader
 * lists them for each schedulable machine, in the order in which they would be evicted, and sums them up by role. */
#ifndef CONCLAVE_SCHEDULER_POOL_PREEMPTIBLES_H
#define CONCLAVE_SCHEDULER_POOL_PREEMPTIBLES_H

#include "base/bits.h"
#include "scheduler/pool/ledger.h"
#include "scheduler/pool/pool.h"
#include "wire/resources_use.h"

struct machine;

struct preemptible {
    uint64_t task, batch; /* `batch` is 0 for a revocable task of a framework */
    uint64_t ends_ms;     /* by its time limit; UINT64_MAX if it has none */
    struct resources_size size;
    uint32_t role;
    int32_t priority;
    bool in_gang;
    bool no_requeue;
    bool elastic;
    bool for_share;   /* It is chosen or terminating for another role's fair share (elastic.h). */
    bool terminating; /* Its kill is wanted, or will be. */
    bool backfilled;  /* It runs on resources that accumulate for somebody else (backfill.h). */
    bool chosen;      /* It is a victim in the plan that is being tried (victims.h). */
    bool covered;     /* The preemptor of that plan had the right to evict it before any victim was chosen. */
};

struct machine_preemptibles { /* private */
    struct preemptible *sorted;
    uint32_t sorted_count, sorted_capacity;
    bool tracked;
};

struct preemptibles {               /* private */
    struct slab_table sums_by_role; /* struct role_sums */
    struct bits agents_with_any;
    struct bits elastic_roles; /* those with an elastic task, which may be terminating */
    uint64_t share_evictions;
    struct bits to_evict; /* tasks, for pool_victim_take */
};

/* Whether the machine's list is kept. That is so while it is schedulable. */
static inline bool preemptibles_are_tracked(const struct machine_preemptibles *on) {
    return on->tracked;
}

static inline uint32_t preemptible_count(const struct machine_preemptibles *on) {
    return on->sorted_count;
}

/* The task with the highest index is the first to be evicted. */
static inline struct preemptible *preemptible_at(const struct machine_preemptibles *on, uint32_t i) {
    return &on->sorted[i];
}

/* Returns the agents that run preemptible tasks. */
static inline const struct bits *preemptible_agents(const struct preemptibles *all) {
    return &all->agents_with_any;
}

static inline const struct bits *preemptibles_elastic_roles(const struct preemptibles *all) {
    return &all->elastic_roles;
}

static inline uint64_t preemptibles_share_evictions(const struct preemptibles *all) {
    return all->share_evictions;
}

void preemptibles_init(struct pool *pool);
void preemptibles_forget(struct pool *pool);
bool task_is_preemptible(const struct state *state, const struct task *task);
/* Lists the machine's preemptible tasks if it is schedulable, and otherwise forgets them. */
void preemptibles_track(struct pool *pool, struct machine *m);
/* The record of a preemptible task has changed. */
void preemptibles_follow(struct pool *pool, struct machine *m, const struct task *task);
/* Hands the task to pool_victim_take, together with the other members of its gang. */
void preemptible_evict(struct pool *pool, struct preemptible *preemptible);
/* Whether a would be evicted before b. */
bool preemptible_goes_before(const struct preemptible *a, const struct preemptible *b);

/* ---- by role ---- */

/* Enters the sums of all roles into a ledger if `sign` is 1, and takes them out if `sign` is -1. */
void preemptibles_charge(const struct pool *pool, struct ledger *ledger, int sign);
/* Whether a batch of the role runs a task with a lower priority that is not terminating. */
bool preemptibles_below_priority(const struct pool *pool, uint32_t role, int32_t priority);
/* Returns amounts that each elastic task of the role has at least. The role must have one. */
const struct resources *preemptibles_least_elastic(const struct pool *pool, uint32_t role);
/* Whether a preemptible task of the role is terminating. */
bool preemptibles_terminating(const struct pool *pool, uint32_t role);
/* Walks the roles with preemptible tasks, and returns what the terminating ones hold. 0 begins, and NULL is the end. */
const struct resources *preemptibles_terminating_after(const struct pool *pool, uint32_t *role);
/* Makes the ledger as it would be if all preemptible tasks of the role were terminating, or undoes that. */
void preemptibles_suppose(struct pool *pool, uint32_t role, bool terminating);

/* Returns what is wrong with the lists and sums, or NULL. For pool_check. */
const char *preemptibles_fault(const struct pool *pool);

#endif
