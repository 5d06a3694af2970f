/* SPDX-License-Identifier: Apache-2.0
 * Has hosts perform the step of the current phase, and marks those that have completed it. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROLL_HOST_WORK_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROLL_HOST_WORK_H

#include "scheduler/operations/roll/roll.h"

struct work_state {
    const char *pending; /* a host that has not finished, or NULL */
    const char *failure; /* of the first host whose step has failed, or NULL */
    bool has_idle;       /* a host has not started, because `may_start` was false */
};

/* Gives the package to all masters, so that any leader can send it. */
struct work_state hosts_store_package(struct roll *r);
/* Asks the hosts of the last wave about the reboot that the roll has halted in, and marks those that have rebooted. */
struct work_state wave_reboots_review(struct roll *r);
/* Checks some of the hosts that are not checked yet. */
struct work_state hosts_check(struct roll *r);
/* Runs the command, installs the package or reboots, as the phase says. */
struct work_state wave_work(struct roll *r, bool may_start);

#endif
