/* SPDX-License-Identifier: Apache-2.0
 * What belongs to one task of a container: tasks/<task>/ in the container's directory (container_dir.h), which all
 * functions here take as `container`. The task's id is encoded (launch_key.h).
 *
 *   kill      that its end is wanted, since when, with what grace
 *   updates   journal of updates and acknowledgements, a CRC-32C a record; a torn tail is cut. It is written anew with
 *             each change of the task's health, of which there may be any number
 *   sandbox/  the task's working directory, with stdout and stderr */
#ifndef CONCLAVE_AGENT_STORE_TASK_DIR_H
#define CONCLAVE_AGENT_STORE_TASK_DIR_H

#include <sys/types.h>

#include "agent/store/container_dir.h"
#include "agent/task/updates.h"
#include "agent/task/workload.h"
#include "base/err.h"

#define TASK_PATH_MAX 1024
#define TASK_SANDBOX  "sandbox"
#define TASK_TMP      ".tmp" /* in the sandbox */

/* The task's directory and its sandbox, relative to what `container` is relative to. */
void task_dir_path(const char *container, const char *task_id, char ret[TASK_PATH_MAX]);
void task_dir_sandbox(const char *container, const char *task_id, char ret[TASK_PATH_MAX]);

struct task_owner {
    uid_t uid;
    gid_t gid;
};
/* Makes the directory with an empty sandbox, which `owner` gets; NULL: it stays the agent's. */
int task_dir_create(int work_fd, const char *container, const char *task_id, const struct task_owner *owner,
                    struct err *err);
/* Makes the directory in the sandbox that becomes the task's own /tmp. Call it once a task. */
int task_dir_tmp_make(int work_fd, const char *container, const char *task_id, struct err *err);

struct kill_note {
    enum workload_kill_cause cause;
    uint64_t since_ms, grace_ms;
    char why[WORKLOAD_WHY_MAX]; /* one line */
};
int task_dir_kill_write(int work_fd, const char *container, const char *task_id, const struct kill_note *note,
                        struct err *err);
/* ERR_NOT_FOUND: nobody wanted its end; ERR_CORRUPT. */
int task_dir_kill_read(int work_fd, const char *container, const char *task_id, struct kill_note *ret);

/* Appends one update, or the acknowledgement of `uuid`. */
int task_dir_update_add(int work_fd, const char *container, const char *task_id, const struct update *update,
                        struct err *err);
int task_dir_update_ack(int work_fd, const char *container, const char *task_id, const uint8_t uuid[16],
                        struct err *err);
/* Replaces all records by what `updates` has. */
int task_dir_updates_save(int work_fd, const char *container, const char *task_id, const struct updates *updates,
                          struct err *err);
/* Rebuilds `ret` (initialised, empty) and cuts a torn tail. A task without updates has none: 0. */
int task_dir_updates_load(int work_fd, const char *container, const char *task_id, struct updates *ret,
                          struct err *err);
/* Hands out the updates that can be read, acknowledged ones too. It changes nothing, so any thread may call it. */
void task_dir_updates_each(int work_fd, const char *container, const char *task_id,
                           void (*take)(void *ctx, const struct update *update), void *ctx);
/* The pure part: how many bytes of data[0..len) are good; their records go into `ret`. */
size_t updates_replay(const uint8_t *data, size_t len, struct updates *ret);

#endif
