/* SPDX-License-Identifier: Apache-2.0
 * To serve a machine is to give out what is free on it. The takers come in this order:
 *
 *   1. copies that prefer it, because it has their volume or their slot reservation
 *   2. requests that are nominated on it, and then the request that has reserved the whole machine. On a reserved
 *      machine, all who follow get only what is reserved for their role.
 *   3. after a task has ended, one declining client, if its share is lower than that of the next in this list
 *   4. active clients and pending demands, in the order of the tree. But a service, or a role below its guarantee,
 *      comes before preemptible work that it would only evict again.
 *   5. declining clients, round-robin
 *   6. unresponsive clients, round-robin
 *   7. batches, as backfill on what a machine reservation or a gang has accumulated */
#ifndef CONCLAVE_SCHEDULER_POOL_SERVE_H
#define CONCLAVE_SCHEDULER_POOL_SERVE_H

#include "scheduler/pool/wakeups.h"

struct allocation;

/* These are independent of each other. The first three are cleared when the machine has been served. */
enum serve_flag {
    SERVE_TASK_ENDED = 1 << 0,
    SERVE_PROGRESSED = 1 << 1,      /* A task has ended that was not backfilled. */
    SERVE_DECLINING_ASKED = 1 << 2, /* The declining clients have had their chance by rule 3. */
    SERVE_OFFER_IGNORED = 1 << 3,   /* Its last offer got no answer, so the next goes to a responsive framework. */
    /* It was passed over because of the number of its tasks, or of their unacknowledged updates, or because a demand's
     * `rank` refused it. It is woken when a task ends. */
    SERVE_AT_TASK_LIMIT = 1 << 4
};

struct machine_serving { /* private */
    unsigned serve_flags;
    uint32_t last_ended_framework;
    uint64_t progress_ms;
};

static inline bool machine_flag(const struct machine_serving *serving, enum serve_flag flag) {
    return serving->serve_flags & flag;
}

static inline void machine_flag_set(struct machine_serving *serving, enum serve_flag flag) {
    serving->serve_flags |= flag;
}

static inline void machine_flag_clear(struct machine_serving *serving, unsigned flags) {
    serving->serve_flags &= ~flags;
}

/* Returns the framework of the last task that has ended on the machine. */
static inline uint32_t machine_last_ended(const struct machine_serving *serving) {
    return serving->last_ended_framework;
}

/* Returns when a task that was not backfilled has last ended there, or 0. */
static inline uint64_t machine_progress_ms(const struct machine_serving *serving) {
    return serving->progress_ms;
}

/* Notes that the task's resources are free, and wakes the machine. */
void serve_note_task_end(struct pool *pool, struct machine *m, const struct task *task);
/* Returns false if it has to go on in the next cycle. */
bool machine_serve(struct pool *pool, struct machine *m, enum wake_reason reason);
/* Whether somebody else could use the offer, together with what is free on its machine. With `responsive_only`,
 * unresponsive clients do not count. */
enum answer offer_wanted_elsewhere(struct pool *pool, const struct allocation *allocation, bool responsive_only);

#endif
