/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/backups carries out the leader's backup orders. This file keeps one job (job.h) for each order,
 * and reports their status. Each report also requests the next lease.
 *
 * Jobs outlast the link, so a change of leader restarts no upload. Without a leader, the lease expires and the worker
 * kills restic. Volumes are restored by agent/volumes/restore.h. */
#ifndef CONCLAVE_AGENT_BACKUPS_BACKUPS_H
#define CONCLAVE_AGENT_BACKUPS_BACKUPS_H

#include "agent/backups/job.h"
#include "agent/link/master_link.h"

#define AGENT_BACKUP_JOBS_MAX 64

struct agent_backups { /* private; it must stay valid until the loop has drained */
    struct backup_host host;
    struct master_link *masters;
    struct backup_job *jobs[AGENT_BACKUP_JOBS_MAX];
    size_t count;
    uint64_t report_due_ms;
};

/* Deletes the temporary files of an earlier agent process. */
void agent_backups_open(struct agent_backups *b, const struct backup_host *host, struct master_link *masters);
void agent_backups_close(struct agent_backups *b);
/* Call it once a second. */
void agent_backups_tick(struct agent_backups *b);
/* Takes a BACKUP_ORDERS or BACKUP_LEASE frame. */
int agent_backups_frame_take(struct agent_backups *b, uint16_t type, const uint8_t *payload, size_t len,
                             struct err *err);

#endif
