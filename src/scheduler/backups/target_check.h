/* SPDX-License-Identifier: Apache-2.0
 * Checks a backup target from every master and agent; backups_check in backups.h has the contract. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_TARGET_CHECK_H
#define CONCLAVE_SCHEDULER_BACKUPS_TARGET_CHECK_H

#include "scheduler/backups/agent_orders.h"
#include "scheduler/backups/backups.h"

struct target_check {
    struct backup_context *context;
    /* private */
    uint64_t id; /* 0: there is no check */
    uint64_t polled_ms, followers_due_ms;
    bool expects_backups; /* the state listed cluster backups when the check began */
    bool is_current;      /* the cluster already uses this URL */
    bool has_new_key;     /* for the current URL, where its repositories do not exist yet */
    struct arena arena;
    Conclave__Backup__Repository *repository;
    struct backup_worker *worker;
    struct backup_check result;
    uint64_t *probed_ms; /* for each host; 0: it has not been asked yet */
};

void target_check_init(struct target_check *check, struct backup_context *context);
void target_check_clear(struct target_check *check);
/* A NULL `url` is for backups_check_new_key. */
int target_check_poll(struct target_check *check, uint64_t id, const char *url,
                      const Conclave__Log__BackupSecrets *secrets, const struct backup_check **ret, struct err *err);
void target_check_assign(struct target_check *check, uint64_t now_ms, struct assignments *ret);
/* Either `agent` or `follower` is 0. */
void target_check_status(struct target_check *check, uint32_t agent, uint64_t follower,
                         const Conclave__BackupLink__Status *status);
/* Returns an error if one of the listed manifests has another cluster ID, or NULL. */
const char *target_ownership_fault(const struct state *state, const Conclave__Backup__Result *result);

#endif
