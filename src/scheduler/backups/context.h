/* SPDX-License-Identifier: Apache-2.0
 * What the files of this directory share. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_CONTEXT_H
#define CONCLAVE_SCHEDULER_BACKUPS_CONTEXT_H

#include "conclave/backup.pb-c.h"
#include "scheduler/agents/backup_frames.h"
#include "scheduler/node/parts.h"
#include "scheduler/planner/backup_leases.h"
#include "scheduler/planner/backup_policy.h"

#define BACKUPS_ARENA_MAX (16u << 20) /* for one request, command or list of orders */

#define ORDER_KIND(name)       CONCLAVE__BACKUP_LINK__ORDER__KIND__##name
#define ORDER_STATE(name)      CONCLAVE__BACKUP_LINK__STATUS__STATE__##name
#define WORKER_OPERATION(name) CONCLAVE__BACKUP__OPERATION__##name

struct backup_context {
    struct master_parts *parts;
    struct leader *lead;
    struct backup_leases leases;
    struct backup_policy policy;
    uint64_t policy_ms; /* when its next pass begins */
    uint32_t proposals; /* that have not been applied yet; nothing new is planned before they are */
};

void backups_propose(void *context, const struct command *command);
uint64_t backups_random_id(void); /* never 0 */
/* Proposes the end of the repository's lease, and stops renewing it. */
void backups_release(struct backup_context *context, const struct backup_repository *r, struct backup_end *end);
void backups_fail(struct backup_context *context, const struct backup_repository *r, uint32_t failure,
                  const char *error);

/* Renews the lease once a majority has confirmed this leader. `granted` is called later, and only on success. */
struct lease_request {
    uint64_t lease, asked_ms;
    void (*granted)(void *ctx, const struct backup_repository *r, uint64_t asked_ms);
    void *ctx;
};
void backups_renew(struct backup_context *context, struct lease_request request);
const struct backup_repository *backups_repository_of_lease(const struct state *state, uint64_t lease); /* or NULL */

/* Returns the failure of a finished order, or 0 if it has succeeded. */
uint32_t backups_status_failure(const Conclave__BackupLink__Status *status);

#endif
