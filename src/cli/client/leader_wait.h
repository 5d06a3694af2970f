/* SPDX-License-Identifier: Apache-2.0
 * Repeats an attempt while the cluster has no leader. A single request names its wait in `struct request`, and only
 * what is more than one request to the masters calls leader_wait_run itself. */
#ifndef CONCLAVE_CLI_CLIENT_LEADER_WAIT_H
#define CONCLAVE_CLI_CLIENT_LEADER_WAIT_H

#include <stdbool.h>

#include "base/err.h"

struct leader_wait {
    unsigned limit_ms; /* An attempt that fails after this time is the last one. With 0 there is only one. */
    unsigned pause_ms; /* The time between two attempts. 0 stands for 200. */
    /* The attempt is repeated even if it may have been carried out. Set this only for reads, and for changes that the
     * masters refuse the second time even without an idempotency key. */
    bool repeatable;
    /* If it is not NULL, this is called before each pause, with the error of the attempt. */
    void (*on_pause)(void *ctx, const struct err *why);
    void *ctx;
    bool unsure; /* leader_wait_run sets this when an attempt that failed may have been carried out. */
};

/* Calls `attempt` until it returns anything but ERR_NO_QUORUM, the limit is reached, or the command is interrupted.
 * ERR_UNKNOWN_OUTCOME ends the wait too, unless it is `repeatable`. Returns the result of the last attempt. */
int leader_wait_run(struct leader_wait *wait, int (*attempt)(void *ctx, struct err *err), void *ctx, struct err *err);

#endif
