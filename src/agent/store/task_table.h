/* SPDX-License-Identifier: Apache-2.0
 * The tasks of this agent in memory: those that run, or whose updates are not all acknowledged. The table also lists
 * the directories of ended tasks, which are kept so that people can read their output. */
#ifndef CONCLAVE_AGENT_STORE_TASK_TABLE_H
#define CONCLAVE_AGENT_STORE_TASK_TABLE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/common/cpu_mask.h"
#include "agent/task/launch_key.h"
#include "agent/store/task_dir.h"
#include "agent/task/updates.h"
#include "agent/task/workload.h"
#include "base/queue.h"
#include "wire/resources.h"
#include "wire/routed_port.h"

struct attached_copy;
struct checkup;
struct disk_walk;
struct health;
struct local_restart;
struct member;
struct task_check;
struct tenant;
struct volume_claim;
struct watch;

/* What a task knows of its executor, also after that has ended. */
struct task_parent {
    char executor_id[ID_BYTES_MAX + 1];
    struct launch_id launch; /* 0: the executor was not found */
    bool custom;             /* The task has no container of its own. */
    char address[64];        /* of the executor's own network; "": it has none */
};

/* The next five structs each belong to one module of lifecycle/. They are embedded in the task to save allocations. */

struct task_supervising {  /* lifecycle.c */
    struct queue in_start; /* The task waits for the journal before its shim is spawned. */
    struct queue in_due;   /* The task has a deadline: a step of its kill, or its completion time. */
    int shim_signal;       /* The signal that killed its shim. 0 if none did, or if that is unknown. */
    bool is_metered;       /* disk_limits_add was called. */
};

struct task_delivering {                 /* reporter.c */
    struct queue in_send;                /* The first unacknowledged update is sent as soon as the link takes it. */
    uint64_t sent_ms;                    /* When that update was last sent. */
    unsigned sends;                      /* How often it was sent to this leader. */
    uint64_t progress_ms, progress_hash; /* The time and the text of the last TASK_STARTING. */
};

struct task_metering {       /* disk_limits.c */
    struct queue in_measure; /* The sandbox waits for its turn. */
    struct disk_walk *walk;  /* A measurement that is half done, or NULL. It is owned. */
    uint64_t measured_ms;    /* When the sandbox was last measured. 0 if it never was. */
    uint64_t disk_used;      /* The bytes that were found then. */
    uint64_t tasks_disk;     /* The bytes that a custom executor's tasks add to its own limit. */
};

struct task_checking {        /* checkups.c */
    struct health *health;    /* TaskInfo.health_check and its result, or NULL. It is freed with the task. */
    struct task_check *check; /* The same for TaskInfo.check. */
    struct checkup *checkup, *info_checkup; /* They run those two while the task's command runs. */
};

struct task_listening {                /* port_check.c */
    uint16_t routed[ROUTED_PORTS_MAX]; /* unused entries are 0 */
    uint16_t exposed[ROUTED_PORTS_MAX];
    enum { EXPOSED_IGNORED, EXPOSED_UNREAD, EXPOSED_WATCHED } exposure;
    struct port_report report;
    uint64_t next_ms, exposed_next_ms;
    bool unreported;
};

struct task_step_check { /* step_check.c */
    enum { SETUP_RULED_OUT, SETUP_POSSIBLE, SETUP_LIKELY } verdict;
    uint64_t healthy_ms; /* of its first successful health check; 0: none */
    uint64_t next_ms;
};

struct instance {
    /* What the launch says. Every module may read these members. */
    struct launch_key key; /* owned */
    char *path;            /* of its container's directory, relative to the work directory; NULL: it has none */
    char *name;            /* owned */
    char *role;            /* owned */
    char *warning;         /* owned; for TASK_RUNNING: what the task runs without; NULL: nothing */
    struct cpu_mask cpu_mask;
    struct resources resources;
    uint64_t grace_ms;      /* the task's own kill grace; UINT64_MAX: none */
    uint64_t completion_ms; /* 0: no limit */
    uint64_t mem_limit;     /* bytes, from TaskInfo.limits; 0: its resources are its limit */
    uint64_t drain_ms;      /* launch.h */
    uint64_t lease_ms;      /* launch.h */
    uint64_t cards;         /* the cards that it holds until it has ended (task/gpus.h) */
    uint32_t mark;          /* that its sockets get (network/role_marks.h); 0: none */
    uint32_t floating_ip;   /* the address that it manages (link/floating_ips.h); 0: none */
    bool copy;              /* of a service or job */
    bool prepared;          /* its container needs the preparer */
    bool has_image, own_network, confined;
    bool has_volumes;           /* It mounts a named volume, or a host path that is not a system path. */
    bool replaceable;           /* It is a copy of a service without volumes, which can run anywhere. */
    bool restartable;           /* It is a copy of a service that the leader may let the agent restart. */
    bool has_identity;          /* Its shim is to mount one (identity_dir.h). It is not recovered. */
    bool needs_secrets;         /* It cannot start without a frame SECRETS. */
    bool has_storage;           /* It mounts shared storage. */
    bool custom_executor;       /* It gets SHUTDOWN instead of SIGTERM. */
    struct task_parent *parent; /* owned; NULL: it belongs to no executor */

    /* How far the task has come. Every module may read these too. */
    struct workload workload;
    struct updates updates;
    uint64_t ordered_us;         /* when its LAUNCH arrived; 0 if that was before a restart */
    struct instance *network_of; /* until it is spawned: the executor whose network it joins; NULL: none */
    int secrets_fd;              /* until it is spawned: its SHIM_FD_SECRETS; 0: none */
    bool awaits_lease;           /* it is not started before its first lease has come */
    bool by_agent;               /* its end was decided here, not by its command */

    /* Each of the rest is private to one module, and other modules use its functions. Lint holds them to that
     * (tools/include-rules.txt). The table only initializes and frees them. */
    struct queue in_bucket, in_table;
    struct task_supervising supervising;
    struct task_delivering delivering;
    struct task_metering metering;
    struct task_checking checking;
    struct task_listening listening;
    struct task_step_check step_check;
    struct queue in_release;             /* The task waits until its network can be released. */
    struct watch *watch;                 /* The runner's watch of the shim, or NULL if there is no shim. */
    struct volume_claim *claim;          /* The claim on named volumes until the task ends, or NULL. */
    struct attached_copy *attached;      /* Its place on the networks of a stack until it ends, or NULL. */
    struct tenant *tenant;               /* The same on the host's network. */
    struct local_restart *local_restart; /* What a restart without a leader needs, or NULL. */
    struct member *member;               /* The task's place in its executor, or NULL. */
};

struct kept { /* the directory of an ended, forgotten task */
    struct queue in_bucket, in_age, in_spare;
    struct launch_key key;
    char *path;
    uint64_t ended_wall_ms;
    bool spare;             /* kept_add */
    uint64_t bytes, inodes; /* what deleting it frees; `inodes` is 0 until it is measured (engine/reclaimable.h) */
    size_t measure_slot;    /* its position in the running measurement, from 1; or 0 */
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
/* Returns the cards that those tasks hold. */
uint64_t task_table_gpus(const struct task_table *t);

/* Appends the newest entry. Callers evict with kept_oldest and kept_drop. Replaces an entry of the same key.
 * `spare`: it is a batch's task that has succeeded. */
int kept_add(struct task_table *t, const struct launch_key *key, const char *path, uint64_t ended_wall_ms, bool spare);
struct kept *kept_oldest(const struct task_table *t);
/* Returns the one to go when there are too many: the oldest spare one while most are spare, or else the oldest. So a
 * large batch does not push out the output of what has failed. */
struct kept *kept_least_wanted(const struct task_table *t);
void kept_drop(struct task_table *t, struct kept *kept);
size_t kept_count(const struct task_table *t);
/* The next in order of age; `after` NULL begins, NULL ends. */
struct kept *kept_next(const struct task_table *t, const struct kept *after);

/* Returns the directory of a task's container with this id, live or kept, or NULL. No id means the newest one. */
const char *task_table_path(const struct task_table *t, const char *framework_id, const char *task_id,
                            const char *container);

void task_secrets_close(struct instance *task);

#endif
