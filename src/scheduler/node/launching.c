/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/launching.h"

#include <string.h>

void launching_begin(struct launches *launches, struct launching *launching, uint32_t framework, char **task_ids,
                     size_t count) {
    launching->framework = framework;
    launching->task_ids = task_ids;
    launching->count = count;
    queue_push(&launches->all, &launching->on_list);
}

void launching_end(struct launching *launching) {
    queue_remove(&launching->on_list);
}

bool launching_has(const struct launches *launches, uint32_t framework, const char *task_id) {
    for (const struct queue *at = launches->all.next; at != &launches->all; at = at->next) {
        const struct launching *one = QUEUE_ENTRY(at, struct launching, on_list);
        for (size_t i = 0; one->framework == framework && i < one->count; i++)
            if (!strcmp(one->task_ids[i], task_id)) return true;
    }
    return false;
}
