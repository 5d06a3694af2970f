/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/volumes keeps the agent's named volumes. It knows what is on the disk and which tasks use it,
 * reports to the leader, and carries out the leader's orders. Its parts:
 *
 *   disk/                 what may be done, how it is done on the disk, and the kernel's locks
 *   table.c               what is on the disk, and the list for the leader
 *   claims.c              which task may have which volume, and when
 *   orders.c              the leader's orders, which last until it revokes them; order_lookup.c searches them
 *   routes.c              HTTP, which leads to sender.c (a move's source, and save) and load.c
 *   fetch.c               a move's target
 *   replicated.c          what a side of a replicated volume (agent/replicas) means for all these
 *   receiver.h            the download of a move or a restore
 *   points.h              restore points; point_orders.c and point_report.c talk to the leader about them
 *   trash.c               which removed data becomes a restore point
 *   restore.h             restoring one; point_eviction.h deletes them when the disk is needed
 *   point_export.h        holds a snapshot while it is backed up; backup_download.h fetches a backup
 *   snapshots.h           snapshots, and writers.h for the tasks that they pause
 *   copier.h              the program that reads and writes the tar of each of these
 *   background.c          measuring and deleting, beside the loop */
#ifndef CONCLAVE_AGENT_VOLUMES_VOLUMES_H
#define CONCLAVE_AGENT_VOLUMES_VOLUMES_H

#include <uv.h>

#include "agent/task/launch.h"
#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "conclave/point_link.pb-c.h"
#include "net/http.h"

#define VOLUME_STREAM_PATH  "/volumes/stream"
#define VOLUME_ARCHIVE_PATH "/volumes/archive"

struct volumes; /* opaque */
struct container_options;
struct tasks_scope;

struct volumes_options { /* all pointers are borrowed */
    uv_loop_t *loop;
    struct net *net;
    struct tls *tls; /* NULL: none */
    const struct store *store;
    const struct tasks_scope *scope;
    const char *hostname;
    uint32_t advertised; /* the agent's IPv4 address; 0: it has none */
    bool shares_kernel;  /* with all other agents, because it is reached by loopback */
    /* Sends the list to the leader. After an error it is sent again later. */
    int (*send)(void *ctx, const Conclave__Link__Volumes *list);
    /* The same for the restore points, from level 5 on. */
    int (*send_points)(void *ctx, const Conclave__PointLink__Report *report);
    /* Whether an order's fence is that of the newest leader. */
    bool (*obeys)(void *ctx, const Conclave__Link__Fence *fence);
    void *ctx;
};

/* Finishes what a crash has interrupted. Returns NULL without memory. */
struct volumes *volumes_open(const struct volumes_options *options);
/* Stops transfers and background work. Then run the loop until idle, and call volumes_free before the tasks are
 * freed. */
void volumes_close(struct volumes *v);
void volumes_free(struct volumes *v);

/* volumes_claim was called for all tasks of an earlier agent. */
void volumes_recovered(struct volumes *v);
/* A leader has said the cluster's feature level. From 2 on it gets the list now, and at each change. */
void volumes_welcome(struct volumes *v, uint32_t level);
/* The link has ended, and the leader's orders with it. */
void volumes_leader_lost(struct volumes *v);
/* Takes a VOLUME_ORDERS frame. */
int volumes_orders_take(struct volumes *v, const uint8_t *payload, size_t len, struct err *err);
/* Takes a POINT_ORDERS frame. */
int volumes_point_orders_take(struct volumes *v, const uint8_t *payload, size_t len, struct err *err);

/* The host shuts down. Each replicated volume is given up as soon as no task uses it. */
void volumes_halt(struct volumes *v);
bool volumes_halted(const struct volumes *v);
/* Returns whether a volume here belongs to a different top-level role (tenancy_of_role). */
bool volumes_have_other_tenant(const struct volumes *v, uint64_t tenant_id);
/* Returns whether a replicated volume lies on a kernel or file system on which DRBD can hang. */
bool volumes_may_hang(const struct volumes *v);
/* Returns the version of the loaded DRBD module as 100 * major + minor if it is unsupported, and otherwise 0. */
unsigned volumes_unsupported_drbd(void);
unsigned volumes_untested_drbd(void);

/* Answers the agent that fetches a volume. The token of the leader's order is the only credential. */
void volumes_stream_handle(struct volumes *v, const struct http_request *request);
/* Answers a save or a piece of a load. The caller has checked the rights. */
void volumes_archive_handle(struct volumes *v, const struct http_request *request);

/* The calls below follow a task through its life. They do nothing if it has no named volume. */

/* Checks that the launch gets the directories that it expects, and makes and marks those that are new. Otherwise it
 * returns an error, and `ret_why` is the message for the task's status. */
int volumes_admit(struct volumes *v, const struct launch_task *launched, char ret_why[WORKLOAD_TEXT_MAX]);
/* Counts the task as a user until it ends, also one of an earlier agent. ERR_NOMEM. */
int volumes_claim(struct volumes *v, struct instance *task, const struct launch_task *launched);
/* Returns true from that claim until the task has ended. */
static inline bool volumes_task_claims(const struct instance *task) {
    return task->claim != NULL;
}
/* The agent now monitors its shim. A writer may go on from now, as soon as those before it have ended, and the
 * user of a replicated volume as soon as that is served here. */
void volumes_task_watched(struct instance *task);
/* Its command runs. */
void volumes_task_up(struct instance *task);
/* Returns what the named volumes take on the disk that the live copies of a service mount, as last measured. */
uint64_t volumes_service_bytes(const struct volumes *v, const char *service);
/* No process of it lives any more. */
void volumes_task_ended(struct instance *task);

#endif
