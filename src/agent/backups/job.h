/* SPDX-License-Identifier: Apache-2.0
 * Carries out one backup order (proto/conclave/backup_link.proto). A job runs restic at most once; the leader retries
 * with a new order. */
#ifndef CONCLAVE_AGENT_BACKUPS_JOB_H
#define CONCLAVE_AGENT_BACKUPS_JOB_H

#include <uv.h>

#include "agent/store/store.h"
#include "conclave/backup_link.pb-c.h"

struct backup_job;

struct backup_host { /* All pointers are borrowed until the loop has drained. */
    uv_loop_t *loop;
    const struct store *store;
    struct volumes *volumes;
    struct images *images;
};

/* Copies the order, and starts nothing yet. `on_ended` may run from inside the next two functions.
 * Returns NULL without memory. */
struct backup_job *backup_job_new(const struct backup_host *host, const Conclave__BackupLink__Order *order,
                                  void (*on_ended)(void *ctx), void *ctx);
/* Starts the job, or continues it if what it waits for is now available. */
void backup_job_run(struct backup_job *job);
/* Lets the job write to its repository until this time, by clock_boot_ms(). */
void backup_job_lease(struct backup_job *job, uint64_t until_ms);
Conclave__BackupLink__Status *backup_job_status(struct backup_job *job);
/* Cancels the job, which frees itself once its work has stopped. No callback follows. */
void backup_job_close(struct backup_job *job);

#endif
