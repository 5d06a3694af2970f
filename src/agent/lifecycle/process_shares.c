/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/process_shares.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/task/status.h"
#include "agent/task/tenancy.h"
#include "base/text_file.h"

#define FULL_PERCENT 95

struct usage {
    struct instance *task;
    uint64_t tenant_id, processes;
};

const char *process_shares_group(const struct cgroup_host *groups) {
    for (size_t i = 0; groups->use[CGROUP_PIDS] == CGROUP_USED && i < groups->n; i++)
        if (groups->version == 2 || !strcmp(groups->base[i].controller, "pids")) return groups->base[i].dir;
    return NULL;
}

/* Returns 0 for a missing file and for "max". */
static uint64_t number_read(const char *base, const char *group, const char *file) {
    char path[CGROUP_PATH_MAX + 128], text[24];
    (void)snprintf(path, sizeof path, "%s/%s/%s", base, group, file);
    return text_file_read(AT_FDCWD, path, text, sizeof text) ? strtoull(text, NULL, 10) : 0;
}

/* Sorts by tenant, and the smallest of its tasks first. */
static int usage_order(const void *first, const void *second) {
    const struct usage *a = first, *b = second;
    if (a->tenant_id != b->tenant_id) return a->tenant_id < b->tenant_id ? -1 : 1;
    return (a->processes > b->processes) - (a->processes < b->processes);
}

static size_t usage_measure(const char *base, const struct task_table *tasks, struct usage *ret) {
    size_t count = 0;
    for (struct instance *task = NULL; (task = task_table_next(tasks, task));) {
        char id[CONTAINER_ID_TEXT];
        if (!task->confined || task->workload.state != WORKLOAD_RUNNING) continue;
        container_id_make(&task->key, id);
        ret[count++] = (struct usage){task, tenancy_of_role(task->role), number_read(base, id, "pids.current")};
    }
    qsort(ret, count, sizeof *ret, usage_order);
    return count;
}

/* Only the largest tenant loses tasks, and only those beyond an equal share. The share leaves one part for tasks that
 * are not confined or have yet to start. */
static void largest_trim(const struct usage *all, size_t count, uint64_t limit,
                         void (*evict)(void *ctx, struct instance *task), void *ctx) {
    uint64_t tenants = 0, sum = 0, most = 0;
    size_t last = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || all[i].tenant_id != all[i - 1].tenant_id) {
            tenants++;
            sum = 0;
        }
        sum += all[i].processes;
        if (sum <= most) continue;
        most = sum;
        last = i;
    }
    for (uint64_t freed = 0; most - freed > limit / (tenants + 1) && freed < limit / 4; last--) {
        freed += all[last].processes;
        evict(ctx, all[last].task);
    }
}

void process_shares_enforce(const struct cgroup_host *groups, const struct task_table *tasks,
                            void (*evict)(void *ctx, struct instance *task), void *ctx) {
    const char *base = task_table_count(tasks) ? process_shares_group(groups) : NULL;
    uint64_t limit = base ? number_read(base, ".", "pids.max") : 0;
    if (!limit || number_read(base, ".", "pids.current") * 100 < limit * FULL_PERCENT) return;
    struct usage *all = calloc(task_table_count(tasks), sizeof *all);
    if (all) largest_trim(all, usage_measure(base, tasks, all), limit, evict, ctx);
    free(all);
}
