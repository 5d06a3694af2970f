/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/engine is the agent without its network. The engine carries out orders, saves launches and
 * updates on disk, and recovers them after a restart. Orders reach it only after the fence was judged (master_link.h).
 * Its parts, of which lifecycle, reporter and host_watch are in agent/lifecycle:
 *
 *   recovery           what an earlier process has left
 *   container_prepare  from an order to a directory that a shim can run
 *   lifecycle          starts, watches and ends tasks
 *   executors          gives tasks to their executors, and ends them together
 *   reporter           status updates until they are acknowledged
 *   retention          directories of ended tasks until they are removed
 *   host_watch         whether the host has room for more */
#ifndef CONCLAVE_AGENT_ENGINE_ENGINE_H
#define CONCLAVE_AGENT_ENGINE_ENGINE_H

#include <uv.h>

#include "agent/engine/reclaimable.h"
#include "agent/host/container_host.h"
#include "agent/host/containment.h"
#include "agent/engine/executors.h"
#include "agent/task/launch.h"
#include "agent/lifecycle/lifecycle.h"
#include "agent/lifecycle/reporter.h"
#include "agent/network/fabric.h"
#include "agent/task/room.h"
#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/host/tasks_scope.h"
#include "agent/volumes/volumes.h"
#include "base/err.h"
#include "base/hash.h"
#include "net/net.h"
#include "net/tls.h"

struct engine;

struct engine_options {
    uv_loop_t *loop;
    struct net *net;                            /* on the loop; borrowed */
    const struct tls *tls;                      /* borrowed; NULL: none */
    struct store *store;                        /* borrowed */
    struct tasks_scope *scope;                  /* borrowed */
    const struct containment *containment;      /* what this host permits; borrowed */
    const struct container_options *containers; /* borrowed */
    struct volumes *volumes;                    /* borrowed; NULL: no task has named volumes */
    struct fabric *fabric;                      /* borrowed; NULL: no task is on the network of a stack */
    const char *endpoint;                       /* HOST:PORT for the tasks' environment; borrowed */
    const char *ip;                             /* for container_status; NULL: none; borrowed */
    size_t tasks_max;                           /* live or unacknowledged; more are refused with TASK_FAILED */
    bool few_files;                             /* the limit of open files set tasks_max, not the operator */
    size_t kept_max;                            /* directories of ended tasks */
    uint64_t kept_age_ms;
    struct surplus_images surplus_images;
    struct point_evictor points;
    uint64_t executor_timeout_ms;
    /* Sends an update to the leader. 0: queued; ERR_BUSY: call engine_pump when it can go on; ERR_CLOSED: there is no
     * leader, call engine_report_all when there is one. */
    int (*send)(void *ctx, const struct instance *task, const struct update *update);
    /* What keeps this agent from starting tasks has changed: engine_room. */
    void (*on_room_changed)(void *ctx);
    /* The disk failed, and the process must end (with its tasks running). It is called once. */
    void (*on_fatal)(void *ctx, const struct err *err);
    void *ctx;
};

struct engine_stats {
    uint64_t launches, launches_again; /* all LAUNCH orders, and the duplicates among them */
    uint64_t launches_leased;          /* those that were accepted, and need a lease */
    uint64_t recovery_us;              /* what engine_open took to find the tasks again */
};

/* Opens the engine and recovers the store. It adopts live tasks and reports ended ones, but starts nothing. On failure
 * *ret may be an engine that is closed already: end what else is on the loop, drain it, then engine_free. */
int engine_open(const struct engine_options *options, struct engine **ret, struct err *err);
/* Orders every shim to kill its task at once. Nothing is reported, so call it only before engine_close. */
void engine_force_all(struct engine *e);
/* Stops every task with its own signal and grace, and refuses launches until it is called with HALT_NONE. `drains`: a
 * leader listens, so the clients of copies get their time. */
void engine_halt(struct engine *e, enum halt halt, bool drains);
/* How many tasks have not ended. */
size_t engine_live(const struct engine *e);
/* Stops watching; tasks go on. Then run the loop until idle and call engine_free. */
void engine_close(struct engine *e);
void engine_free(struct engine *e);

/* Starts the container, or ends its tasks with the reason why not. Takes the launch. */
void engine_launch(struct engine *e, struct launch *launch);
/* Makes the preparer's order for a launch without starting anything (container_prepare_preview). */
int engine_launch_preview(struct engine *e, const struct launch *launch, bool role_pulls, struct buf *ret,
                          struct err *err);
/* Takes a frame SECRETS for the launch that follows. An error says that it is malformed. */
int engine_secrets(struct engine *e, const uint8_t *payload, size_t len, struct err *err);
/* Takes the masters' HTTP addresses, for tasks with an identity (identities.h). */
void engine_masters_set(struct engine *e, char *const *masters, size_t n);
/* Kills the task. An unknown launch is reported as TASK_KILLED and can no longer start. A `grace_ms` of UINT64_MAX
 * selects the task's own grace period. */
void engine_kill(struct engine *e, const struct launch_key *key, uint64_t grace_ms);
/* Replaces the time limit of a live task; 0 removes it. An unknown launch is ignored. */
void engine_time_limit_set(struct engine *e, const struct launch_key *key, uint64_t limit_ms);
/* Takes the leader's restart policy for a copy, with the secrets that preceded it (lifecycle/local_restart.h). */
void engine_restart_allow(struct engine *e, const struct launch_key *key, const struct restart_policy *policy,
                          uint32_t failures);
/* The leader has granted the lease for which this agent asked at `asked_ms` of clock_boot_ms. The first one starts the
 * task. */
void engine_lease(struct engine *e, const struct launch_key *key, uint64_t asked_ms);
/* Passes that lease to the task's running shim through memory. It uses no disk, and changes nothing in the engine. */
void engine_lease_extend(struct engine *e, const struct launch_key *key, uint64_t asked_ms);

/* An all-zero uuid acknowledges every update of an ended task. The leader sends it for a task it no longer tracks. */
void engine_ack(struct engine *e, const struct launch_key *key, const uint8_t uuid[16]);

/* Sends the queued updates until the link is busy. */
void engine_pump(struct engine *e);
/* See reclaim_master_disk_set. */
void engine_master_disk_set(struct engine *e, uint64_t bytes);
/* A new leader has sent its Welcome: the first update of every task is due again. */
void engine_report_all(struct engine *e);
/* Sends the last acknowledged updates again. A restored cluster has forgotten those since its back-up. */
void engine_report_again(struct engine *e, bool only_healthy_copies);

/* The digest of link.proto, over the tasks that have sent updates and have had all of them acknowledged. */
struct hash128 engine_digest(const struct engine *e);
bool engine_task_busy(const struct instance *task);
/* State to name for a task in lists: its latest. */
uint32_t engine_task_state(const struct instance *task);

struct executors *engine_executors(const struct engine *e);
struct local_restarts *engine_local_restarts(const struct engine *e);
const struct room *engine_room(const struct engine *e);
const struct task_table *engine_tasks(const struct engine *e);
const struct engine_stats *engine_stats(const struct engine *e);
const struct reporter_stats *engine_report_stats(const struct engine *e);
const struct lifecycle_stats *engine_task_stats(const struct engine *e);

#endif
