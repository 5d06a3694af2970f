/* SPDX-License-Identifier: Apache-2.0
 * Locks, which keep an exclusive copy from running beside its successor. Pure.
 *
 * A lock has a name, and one task holds it from its launch on. That task runs only under a lease (base/lease.h), and
 * only the holder of a lock is granted one. No other task is launched for the name until the lock is free:
 *
 *   - the holder's agent reports an end that it has seen itself, or
 *   - the leader proposes LeaseEnd, because the last lease has certainly ended (scheduler/agents/lease_book.h).
 *
 * Nothing else frees a lock. It outlives the records of its task, its slot, its service and its agent.
 *
 * The lock of a slot is named SERVICE.INDEX, and all runs of a job share SERVICE.1. An exclusive one-off job takes
 * that of its service. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_LOCKS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_LOCKS_H

#include "scheduler/state/services/services.h"

#define LOCKS_LEVEL             3
#define LOCK_NAME_BYTES         (SERVICE_NAME_MAX + 22)
#define CAPABILITY_HOLDS_LEASES 67108864 /* as in link.proto */

#define LOCK_RECORD(X)                                                                                                 \
    X(1, number, U64) /* that of the task which holds it; the record of that task may be gone */                       \
    X(2, name, TEXT)                                                                                                   \
    X(3, lease_ms, U64)                                                                                                \
    X(4, machine, TEXT) /* the host name of the task's agent */

struct lock {
    LOCK_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    struct record_tally tally;
};

/* Each returns NULL when there is none. */
const struct lock *state_lock_of(const struct state *state, uint64_t task);
const struct lock *state_lock_named(const struct state *state, const char *name);
const struct lock *state_lock_next(const struct state *state, uint64_t task); /* 0 begins */
uint64_t state_lock_count(const struct state *state);

/* Returns the cluster time before which no lock is taken, because the cluster was restored. */
uint64_t state_locks_from_ms(const struct state *state);

/* Whether the task holds a lock, and the log has not given it up. Only then may it be granted a lease. */
bool task_may_renew(const struct state *state, const struct task *task);

void slot_lock_name(const struct state *state, const struct slot *slot, char ret[LOCK_NAME_BYTES]);
const struct lock *slot_lock(const struct state *state, const struct slot *slot);
/* Whether the slot's next copy must wait: for the holder of its lock, or for leases from before a restore. */
bool slot_locked(const struct state *state, const struct slot *slot, uint64_t cluster_ms);
/* Whether the slot's copy or its old one is exclusive. The old one then ends before the new one is launched. */
bool slot_exclusive(const struct state *state, const struct slot *slot);

#endif
