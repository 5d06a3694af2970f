/* SPDX-License-Identifier: Apache-2.0
 * Restarts a crashed copy of a service as the same task while the agent has no leader. This is the exception to the
 * invariant starts_once.
 *
 * The agent asks the leader for the restart policy of each running copy. The leader sends one only for a ready copy
 * that is safe to restart on an isolated machine (scheduler/state/services/local_restarts.h), with the copy's secrets.
 * The policy is saved for this boot of the host. The secrets stay in memory.
 *
 * A reported exit is final, so the exit of a copy with a policy is first *held*:
 *   - It is reported as usual as soon as a majority confirms the leader, or a new leader accepts the agent. The link
 *     alone proves nothing, because it stays open for seconds after the masters have lost power.
 *   - It is also reported if the agent has to kill the task, for example because the host shuts down.
 *   - Otherwise the copy restarts after its delay, once the agent has had no leader for LOCAL_RESTART_OUTAGE_MS.
 *
 * A proxy also restarts with a leader while the disk is full. The masters start nothing on such a machine, and sites
 * would stay down for lack of a few kilobytes. Its exit is reported if that start fails, or if it keeps crashing.
 *
 * Restarts queue no status updates. When a leader returns, one update reports their number and the current health. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_LOCAL_RESTART_H
#define CONCLAVE_AGENT_LIFECYCLE_LOCAL_RESTART_H

#include <uv.h>

#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/task/restart_rule.h"
#include "agent/task/room.h"

#define LOCAL_RESTART_OUTAGE_MS 3000 /* longer than a normal election, and than an agent needs to connect */

struct local_restarts; /* opaque */

struct local_restarts_options {
    uv_loop_t *loop;
    const struct store *store; /* borrowed */
    const struct room *room;   /* borrowed */
    /* Spawns a new shim. The directory has been reset, and `secrets_fd` is set. */
    int (*spawn)(void *ctx, struct instance *task, struct err *err);
    /* Ends the task with an exit that was held. */
    void (*on_exit)(void *ctx, struct instance *task, const struct exit_record *end);
    /* The task's restarts can be reported now. */
    void (*on_reportable)(void *ctx, struct instance *task);
    void *ctx;
};

struct local_restarts *local_restarts_new(const struct local_restarts_options *options); /* NULL without memory */
/* Then run the loop until it is idle, and call local_restarts_free before the tasks are freed. */
void local_restarts_close(struct local_restarts *r);
void local_restarts_free(struct local_restarts *r);
/* Each second. */
void local_restarts_tick(struct local_restarts *r);

/* ---- the leader ---- */

/* Sends a conclave.restart_link.Request. `task` may be NULL, and `asked_ms` may be 0. */
typedef void local_restart_request(void *ctx, const struct instance *task, uint64_t asked_ms);

void local_restarts_leader_found(struct local_restarts *r, local_restart_request *request, void *ctx);
void local_restarts_leader_lost(struct local_restarts *r);
/* Call it for each response of the leader. `asked_ms` is 0 if the response has none. */
void local_restarts_leader_responded(struct local_restarts *r, uint64_t asked_ms);
/* The leader has acknowledged an update of the task, so it may consider the copy ready now. */
void local_restart_acknowledged(struct instance *task);
/* Takes the leader's policy. `secrets_fd` is borrowed, and is 0 if the leader has sent no secrets. */
void local_restart_allow(struct instance *task, const struct restart_policy *policy, uint32_t failures, int secrets_fd);
/* The leader has sent no policy. */
void local_restart_deny(struct instance *task, bool ask_again);

/* ---- tasks; each function does nothing for a task that is not `restartable` ---- */

/* Call it when the command is up. */
void local_restart_add(struct local_restarts *r, struct instance *task);
/* The same for a task of an earlier agent. It sets `workload.restarted`. */
void local_restart_resume(struct local_restarts *r, struct instance *task);
/* Call it after the task's last update was made. */
void local_restart_remove(struct instance *task);

/* Returns true if the exit is held. Otherwise the caller ends the task. */
bool local_restart_hold(struct instance *task, const struct exit_record *end);
/* Ends the task if its exit is held, and returns whether it was. */
bool local_restart_cancel(struct instance *task);
/* Whether a restart will need the task's image, on which no shim has a lock now. */
bool local_restart_needs_image(const struct instance *task);

/* Whether the task has restarts that no status update has counted, and whether a leader could get that update now. */
bool local_restart_is_unreported(const struct instance *task);
bool local_restart_is_reportable(const struct instance *task);
/* Returns those restarts once, for the update that the caller is making, and the copy's consecutive failures. */
uint32_t local_restart_take_count(struct instance *task, uint32_t *ret_failures);

#endif
