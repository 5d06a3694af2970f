/* SPDX-License-Identifier: Apache-2.0
 * The tasks of this agent in memory: those that run, or whose updates are not all acknowledged. The table also lists
 * the directories of ended tasks, which are kept so that people can read their output. */
#ifndef CONCLAVE_AGENT_STORE_TASK_TABLE_H
#define CONCLAVE_AGENT_STORE_TASK_TABLE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/task/launch_key.h"
#include "agent/store/task_dir.h"
#include "agent/task/updates.h"
#include "agent/task/workload.h"
#include "base/queue.h"
#include "wire/resources.h"

struct checkup;      /* checkups.c */
struct disk_walk;    /* disk_usage.h */
struct health;       /* health.h */
struct volume_claim; /* volumes/claims.c */
struct watch;        /* runner.c */

/* What a task knows of its executor, also after that has ended. */
struct task_parent {
    char executor_id[ID_BYTES_MAX + 1];
    struct launch_id launch; /* 0: the executor was not found */
    bool custom;             /* The task has no container of its own. */
    char address[64];        /* of the executor's own network; "": it has none */
};

struct instance {
    struct queue in_bucket, in_all;
    struct queue in_due;     /* has something to do at a time: kill, completion time; empty otherwise */
    struct queue in_start;   /* waits for the journal before its shim is spawned; empty otherwise */
    struct queue in_send;    /* its head shall be sent as soon as the link takes it; empty otherwise */
    struct queue in_measure; /* it asked for disk, so its sandbox is measured; empty otherwise */
    struct launch_key key;   /* owned */
    char *path;              /* of its container's directory, relative to the work directory; NULL: it has none */
    char *name;              /* owned */
    char *role;              /* owned */
    char *warning;           /* owned; for TASK_RUNNING: what the task runs without; NULL: nothing */
    struct resources resources;
    struct workload workload;
    struct updates updates;
    uint64_t grace_ms;                   /* the task's own kill grace; UINT64_MAX: none */
    uint64_t completion_ms;              /* 0: no limit */
    uint64_t disk_used;                  /* bytes of its sandbox when it was last measured */
    uint64_t measured_ms;                /* 0: never */
    struct disk_walk *walk;              /* half done; owned by disk_limits.c; NULL: none rests */
    uint64_t sent_ms;                    /* when the head was last sent; 0: never */
    unsigned sends;                      /* how often it was sent since it became the head */
    uint64_t ordered_us;                 /* when its LAUNCH arrived; 0 if that was before a restart */
    uint64_t mem_limit;                  /* bytes, from TaskInfo.limits; 0: its resources are its limit */
    uint64_t progress_ms, progress_hash; /* of the last TASK_STARTING */
    int shim_signal;                     /* that killed its shim; 0: none, or not known */
    bool prepared;                       /* its container needs the preparer */
    bool has_image, own_network;
    bool by_agent;           /* its end was decided here, not by its command */
    struct watch *watch;     /* owned by the runner while there is a shim */
    struct health *health;   /* owned; NULL: nothing checks it */
    struct checkup *checkup; /* owned by checkups.c while it is checked */

    struct volume_claim *claim; /* on its named volumes, until it has ended; NULL: it has none */

    struct task_check *check;     /* owned; NULL: it has no TaskInfo.check */
    struct checkup *info_checkup; /* as `checkup`, for that */

    struct task_parent *parent;  /* owned; NULL: it belongs to no executor */
    struct member *member;       /* owned by executors.c, while it is a live task of an executor */
    struct instance *network_of; /* until it is spawned: the executor whose network it joins; NULL: none */
    bool custom_executor;        /* It gets SHUTDOWN instead of SIGTERM. */
    uint64_t tasks_disk;         /* bytes that a custom executor's tasks add to its own disk */
};

struct kept { /* the directory of an ended, forgotten task */
    struct queue in_bucket, in_age;
    struct launch_key key;
    char *path;
    uint64_t ended_wall_ms;
};

struct task_table; /* opaque */

struct task_table *task_table_new(void);
/* Frees everything; watches must be gone. */
void task_table_free(struct task_table *t);

/* Adds a task in state ACCEPTED. NULL without memory. `path` is copied, may be NULL. */
struct instance *task_table_add(struct task_table *t, const struct launch_key *key, const char *path);
void task_table_remove(struct task_table *t, struct instance *task);
struct instance *task_table_find(const struct task_table *t, const struct launch_key *key);
/* The next in order of age; `after` NULL begins, NULL ends. */
struct instance *task_table_next(const struct task_table *t, const struct instance *after);
size_t task_table_count(const struct task_table *t);
/* Sums up the scalars of the tasks that have not ended. The caller owns the result. */
struct resources task_table_used(const struct task_table *t);

/* Appends the newest entry. Callers evict with kept_oldest and kept_drop. Replaces an entry of the same key. */
int kept_add(struct task_table *t, const struct launch_key *key, const char *path, uint64_t ended_wall_ms);
struct kept *kept_oldest(const struct task_table *t);
void kept_drop(struct task_table *t, struct kept *kept);
size_t kept_count(const struct task_table *t);
/* The next in order of age; `after` NULL begins, NULL ends. */
struct kept *kept_next(const struct task_table *t, const struct kept *after);

/* Returns the directory of a task's container with this id, live or kept, or NULL. No id means the newest one. */
const char *task_table_path(const struct task_table *t, const char *framework_id, const char *task_id,
                            const char *container);

#endif
