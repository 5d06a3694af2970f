/* SPDX-License-Identifier: Apache-2.0
 * Deletes the backups of earlier recovery keys when their retention has ended (state/backups/earlier_backups.h), and
 * notices when the operator has deleted them.
 *
 * The leader deletes the cluster repository first, which also checks that no other cluster writes to it. Agents then
 * delete the repositories of the roles, because in a directory those belong to root. Nobody writes to these
 * repositories and each step is safe to repeat, so the work needs no lease. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_EARLIER_WORK_H
#define CONCLAVE_SCHEDULER_BACKUPS_EARLIER_WORK_H

#include "scheduler/backups/agent_orders.h"

struct earlier_work {
    struct backup_context *context;
    /* private */
    uint64_t number; /* of the record that is being handled, or was handled last */
    enum { EARLIER_IDLE, EARLIER_CLUSTER, EARLIER_ROLES } step;
    bool deletes;     /* otherwise it only looks whether the backups still exist */
    size_t role;      /* the position of the role that is being deleted */
    uint64_t order;   /* the ID of its order, or 0 */
    uint32_t agent;   /* of the last order */
    uint64_t pass_ms; /* when the next pass over the records begins */
    uint64_t runs;    /* the target's finished runs when the last pass began */
    struct backup_worker *worker;
};

/* Advances the work, and lists its order. */
void earlier_work_assign(struct earlier_work *work, uint64_t now_ms, struct assignments *ret);
void earlier_work_status(struct earlier_work *work, uint32_t agent, const Conclave__BackupLink__Status *status);
void earlier_work_clear(struct earlier_work *work);

#endif
