/* SPDX-License-Identifier: Apache-2.0
 * The leader's book of repository leases, for one term. Pure.
 *
 * The log says who holds a lease, but renewals are not logged. A leader therefore assumes that a lease was renewed at
 * the moment when it first sees it. All times are monotonic. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_BACKUP_LEASES_H
#define CONCLAVE_SCHEDULER_PLANNER_BACKUP_LEASES_H

#include "base/slab.h"
#include "scheduler/state/backups/backups.h"

struct backup_leases {
    struct slab_table entries; /* private */
};

struct backup_end { /* points into itself and into the state, so it must not be moved */
    Conclave__Log__BackupEnd command;
    char error[BACKUP_ERROR_MAX + 1];
};

void backup_leases_init(struct backup_leases *leases);
void backup_leases_clear(struct backup_leases *leases);

/* In all of these, the repository must have a lease. */

/* Whether its work should continue. If not, the lease is no longer renewed. */
bool backup_lease_is_wanted(const struct state *state, const struct backup_repository *r);
/* Returns whether the holder gets another BACKUP_LEASE_MS. A majority must have confirmed the leader since it asked. */
bool backup_lease_renew(struct backup_leases *leases, const struct state *state, const struct backup_repository *r,
                        uint64_t now_ms);
/* Stops the renewals once a release is proposed, so that an agent that restarts cannot begin the work again. */
void backup_lease_close(struct backup_leases *leases, const struct backup_repository *r, uint64_t now_ms);
/* Whether restic has certainly exited. An expired lease is never renewed. */
bool backup_lease_has_expired(struct backup_leases *leases, const struct backup_repository *r, uint64_t now_ms);

/* Prepares the command that releases the lease. `failure` is a conclave.backup.Failure, or 0 for a success, to which
 * the caller adds the results. `error` may be NULL. */
void backup_end_make(const struct state *state, const struct backup_repository *r, uint32_t failure, const char *error,
                     struct backup_end *ret);
uint64_t backup_retry_delay_ms(uint32_t earlier_failures);

#endif
