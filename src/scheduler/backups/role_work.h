/* SPDX-License-Identifier: Apache-2.0
 * The work that agents do on the repositories of roles, under leases: uploads and maintenance. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_ROLE_WORK_H
#define CONCLAVE_SCHEDULER_BACKUPS_ROLE_WORK_H

#include "scheduler/backups/agent_orders.h"

void role_work_assign(struct backup_context *context, struct assignments *ret);
/* Renews or releases the lease. Ignores a status that belongs to no lease of this agent. */
void role_work_status(struct backup_context *context, uint32_t agent, const Conclave__BackupLink__Status *status,
                      uint64_t asked_ms);
/* Prepares the command that records a finished order. It borrows from `status`, and uses `absent` as storage. */
void role_work_end_make(const struct state *state, const struct backup_repository *r,
                        const Conclave__BackupLink__Status *status, char *absent[COMMAND_POINTS_MAX],
                        struct backup_end *ret);

#endif
