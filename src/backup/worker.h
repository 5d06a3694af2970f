/* SPDX-License-Identifier: Apache-2.0
 * Runs a backup operation in a child process, at low CPU and I/O priority and as the first OOM victim.
 *
 * The worker enforces the repository's lease by itself. restic is dead within LEASE_KILL_MS of the deadline, even if
 * the parent or the worker is stopped, and it also dies with either of them. */
#ifndef CONCLAVE_BACKUP_WORKER_H
#define CONCLAVE_BACKUP_WORKER_H

#include <stdint.h>

#include "base/err.h"
#include "conclave/backup.pb-c.h"

#define BACKUP_WORKER_COMMAND "backup-worker"
#define BACKUP_WORKER_FD      3 /* the first of the worker's inherited descriptors */
#define BACKUP_WORKER_FDS_MAX 4
#define BACKUP_NO_DEADLINE    UINT64_MAX

struct uv_loop_s;
struct backup_worker;

struct backup_worker_options {
    const Conclave__Backup__Request *request; /* copied */
    uint64_t deadline_ms;                     /* by clock_boot_ms(), or BACKUP_NO_DEADLINE */
    const char *command; /* a hidden command that calls backup_worker_serve; NULL: BACKUP_WORKER_COMMAND */
    const int *fds;      /* borrowed; the request can name them as /proc/self/fd/3 and so on */
    size_t fd_count;
    void (*on_progress)(void *ctx, uint64_t bytes);     /* optional; at most once a second; see monitor.h */
    void (*on_slowness)(void *ctx, const char *reason); /* optional; an upload will take very long */
    /* Called once, after the worker has exited for any reason. The result is valid only during the call, and the
     * worker then frees itself. */
    void (*on_result)(void *ctx, const Conclave__Backup__Result *result);
    void *ctx;
};

/* If this fails, no callback runs. */
int backup_worker_start(struct uv_loop_s *loop, const struct backup_worker_options *options, struct backup_worker **ret,
                        struct err *err);
/* Moves the deadline forward. A deadline that has passed cannot be extended. */
void backup_worker_extend(struct backup_worker *worker, uint64_t deadline_ms);
/* Ends the operation within LEASE_KILL_MS. on_result still runs, and tells the caller that restic has exited. */
void backup_worker_cancel(struct backup_worker *worker);
/* Cancels without any further callback. The handles close when the process has exited. Accepts NULL. */
void backup_worker_stop(struct backup_worker *worker);

#endif
