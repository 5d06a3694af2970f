/* SPDX-License-Identifier: Apache-2.0
 * The directory of one container: <work>/containers/<framework>/<INDEX.N.K>/. The framework's id is encoded
 * (launch_key.h).
 *
 *   launch   the Launch message of the order, sealed         agent, before anything else
 *   spec     what the shim runs                              agent
 *   cards    its GPUs, if it has any                         agent, before the spec
 *   cpu-mask its CPUs, if it is bound to any                 agent, before the spec
 *   lock     who runs it                                     agent makes it, shim holds it
 *   started  start marker; then up: it was exec'd            shim (shim.h)
 *   exit     exit record                                     shim, or the agent where it was killed
 *   holder   its shim's process, if it has named volumes     agent (holder.h)
 *   lease    until when it may run, if it is exclusive       agent (lease_file.h)
 *   restart  its restart policy, if it is a ready copy       agent (lifecycle/restart_files.h)
 *   time-limit  its time limit, if the leader has changed it  agent
 *   tasks/   a directory for each task                       agent (task_dir.h)
 *
 * A container that needs preparing has further files (preparer.h).
 *
 * All of it must survive the death of the agent and of the shim. It need not survive a loss of power, which the journal
 * is for, so nothing here is synced. */
#ifndef CONCLAVE_AGENT_STORE_CONTAINER_DIR_H
#define CONCLAVE_AGENT_STORE_CONTAINER_DIR_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/task/launch_key.h"
#include "agent/common/spec.h"
#include "base/err.h"

#define CONTAINER_PATH_MAX 512
#define CONTAINER_TOKEN    "token"  /* file with a custom executor's secret */
#define CONTAINER_OUTPUT   "output" /* file with the path of the executor's sandbox, for it and its custom tasks */

/* The directory of the key's container, relative to the work directory. It always fits: encoded names are bounded. */
void container_dir_path(const struct launch_key *key, char ret[CONTAINER_PATH_MAX]);

/* Makes the directory with `launch`, `lock` and an empty `tasks`. A directory that is there already and is unknown to
 * the journal never started anything, and is removed first. */
int container_dir_create(int work_fd, const char *path, const void *launch, size_t launch_len, struct err *err);
/* Writes `launch` into a directory that was a blank (blank.h), which is then as if it had been created. */
int container_dir_fill(int work_fd, const char *path, const void *launch, size_t launch_len, struct err *err);
int container_dir_write(int work_fd, const char *path, const char *file, const struct buf *bytes, struct err *err);
int container_dir_text_write(int work_fd, const char *path, const char *file, const char *text, struct err *err);
int container_dir_spec_write(int work_fd, const char *path, const struct buf *spec, struct err *err);

/* Takes a directory back under its lock, so that a shim which is just coming up cannot start from it. ERR_LOCKED: a
 * shim has it. ERR_EXISTS: it has started. */
int container_dir_discard(int work_fd, const char *path, struct err *err);
/* Removes a directory with all it holds, which may take long, and then the framework's directory if it is empty. Links
 * are removed, not followed. An error: see removal.h. */
int container_dir_remove(int work_fd, const char *path, struct err *err);
/* Removes the framework's directory if it is empty, now that the container has left it. */
void container_dir_leave(int work_fd, const char *path);

/* The set of its GPUs (task/gpus.h). The empty set has no file. One that cannot be read counts as all cards. */
int container_dir_gpus_write(int work_fd, const char *path, uint64_t cards, struct err *err);
uint64_t container_dir_gpus(int work_fd, const char *path);

/* The CPUs that it is bound to. The empty set has no file. */
int container_dir_cpu_mask_write(int work_fd, const char *path, const struct cpu_mask *mask, struct err *err);
struct cpu_mask container_dir_cpu_mask(int work_fd, const char *path);

/* The time limit that replaces the one in `launch`; 0 is no limit. Without the file, *limit_ms stays as it is. */
int container_dir_time_limit_write(int work_fd, const char *path, uint64_t limit_ms, struct err *err);
void container_dir_time_limit(int work_fd, const char *path, uint64_t *limit_ms);

/* Lets the container run until that time of clock_boot_ms. */
int container_dir_lease_write(int work_fd, const char *path, uint64_t until_ms, struct err *err);

/* The live shim's process id; 0 if no shim holds the lock. */
pid_t container_dir_shim(int work_fd, const char *path);
bool container_dir_has(int work_fd, const char *path, const char *file);
/* Reads a small file of the directory as text. ERR_NOT_FOUND or ERR_IO. */
int container_dir_text(int work_fd, const char *path, const char *file, char *ret, size_t size);
/* Whether the command was exec'd. */
bool container_dir_up(int work_fd, const char *path);
/* The start marker: false if there is none. A marker that is being written has pid 0. */
bool container_dir_started(int work_fd, const char *path, uint32_t *ret_pid, uint64_t *ret_at_ms);
/* The shim's capabilities (shim.h). Returns false while it has not said them. */
bool container_dir_capabilities(int work_fd, const char *path, uint64_t *ret);
/* The CPU time, in ticks, that the shim's children had used when the command started; 0 if the shim does not say. */
void container_dir_ticks_before(int work_fd, const char *path, uint64_t *ret_user, uint64_t *ret_system);
/* Writes the exit record for a shim that could not do it itself. */
int container_dir_exit_write(int work_fd, const char *path, const struct exit_record *record, struct err *err);
/* ERR_NOT_FOUND: not there yet; ERR_CORRUPT. */
int container_dir_exit(int work_fd, const char *path, struct exit_record *ret, struct err *err);
/* The body of `launch`; free with buf_done. */
int container_dir_launch(int work_fd, const char *path, struct buf *ret, struct err *err);

#endif
