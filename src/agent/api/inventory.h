/* SPDX-License-Identifier: Apache-2.0
 * The containers of this agent as Mesos shows them: a command task has an executor of its own.
 *
 * The agent keeps little of a task in memory, and the rest is in the container's directory. So the loop only copies the
 * list of containers. Another thread then loads one container at a time, and writes the answer. */
#ifndef CONCLAVE_AGENT_API_INVENTORY_H
#define CONCLAVE_AGENT_API_INVENTORY_H

#include "agent/task/launch.h"
#include "agent/task/status.h"
#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/host/task_usage.h"
#include "wire/resources_use.h"
#include "wire/task_view.h"

#define SHOWN_PATH_BYTES 6144

enum stage { /* bits */
             STAGE_LIVE = 1,
             STAGE_TERMINATED = 2, /* it has ended, and an update is not acknowledged yet */
             STAGE_COMPLETED = 4,  /* only its directory is left */
             STAGE_OPEN = STAGE_LIVE | STAGE_TERMINATED,
             STAGE_ANY = STAGE_OPEN | STAGE_COMPLETED
};

struct inventory_row {
    struct launch_key key;
    char *path;
    enum stage stage;
    uint32_t state; /* unless it is completed */
    bool disk_measured;
    uint64_t disk_used;
    struct resources_limits limits;
    struct launch_id parent; /* of its executor; 0: it has none, or see inventory_parents_find */
};

struct inventory {
    struct inventory_row *rows; /* by framework, and the newest first */
    size_t count;
    int work_fd;
    char *work, *agent_id;
    struct cgroup_host groups;
    struct process_list *processes; /* read when the first container is measured */
    struct arena arena;
};

/* One container while it is written. */
struct shown {
    const struct inventory_row *row;
    const struct launch *launch;
    const char *role;
    Mesos__V1__FrameworkInfo *framework;
    Mesos__V1__Task *task;
    Mesos__V1__ContainerStatus *status; /* NULL before the first update */
    char container[CONTAINER_ID_TEXT];
    char executor_name[ID_BYTES_MAX + 32];
    char directory[SHOWN_PATH_BYTES]; /* of its sandbox, as Mesos would have it */
    struct inventory *inventory;
};

struct span { /* of rows */
    size_t begin, end;
};

/* Copies the list, on the loop. False: memory is short. Call inventory_done in any case. */
bool inventory_take(struct inventory *ret, const struct store *store, const struct task_table *tasks,
                    const struct cgroup_host *groups);
void inventory_done(struct inventory *inventory);

/* Moves to the rows of the next framework that has open containers, or of the next that has none. A span of zeroes
 * begins. False: there is no further one. */
bool inventory_next_framework(const struct inventory *inventory, bool completed, struct span *span);

typedef void (*shown_write)(void *writer, const struct shown *shown);
/* Writes the containers in these stages. One whose directory has been removed meanwhile is left out. */
void inventory_each(struct inventory *inventory, struct span span, unsigned stages, shown_write write, void *writer);
/* Writes only the first. False: none is left. */
bool inventory_first(struct inventory *inventory, struct span span, shown_write write, void *writer);
/* Sets `parent` in the completed rows of one framework, from their directories. */
void inventory_parents_find(struct inventory *inventory, struct span framework);
static inline struct span inventory_all(const struct inventory *inventory) {
    return (struct span){0, inventory->count};
}

/* False: it does not run. */
bool shown_measure(const struct shown *shown, Mesos__V1__ResourceStatistics *ret);

#endif
