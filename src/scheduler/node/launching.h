/* SPDX-License-Identifier: Apache-2.0
 * The tasks of ACCEPTs that are in the log and not applied yet. RECONCILE answers TASK_STAGING for them, and not that
 * they are unknown. Pure. */
#ifndef CONCLAVE_SCHEDULER_NODE_LAUNCHING_H
#define CONCLAVE_SCHEDULER_NODE_LAUNCHING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/queue.h"

struct launches {
    struct queue all; /* struct launching */
};

struct launching { /* embedded in what waits for the ACCEPT; begins with launching_init */
    struct queue on_list;
    uint32_t framework;
    size_t count;
    char **task_ids; /* borrowed until launching_end */
};

static inline void launches_init(struct launches *launches) {
    queue_init(&launches->all);
}

static inline void launching_init(struct launching *launching) {
    queue_init(&launching->on_list);
}
void launching_begin(struct launches *launches, struct launching *launching, uint32_t framework, char **task_ids,
                     size_t count);
/* Does nothing if it never began. */
void launching_end(struct launching *launching);

bool launching_has(const struct launches *launches, uint32_t framework, const char *task_id);

#endif
