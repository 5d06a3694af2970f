/* SPDX-License-Identifier: Apache-2.0
 * Asks an agent whether a version can start there, before pull_first.c lets a running copy stop. The agent must
 * already have the image. A check that is skipped, or that does not finish in time, counts as passed. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_START_CHECKS_H
#define CONCLAVE_SCHEDULER_PLANNER_START_CHECKS_H

#include "scheduler/planner/private.h"

enum start_verdict {
    START_POSSIBLE,
    START_CHECKING,
    START_AWAITS_SETUP, /* like START_UNFIT, but another service may still provide what is missing */
    START_UNFIT,        /* It cannot start on this machine. */
    START_INVALID       /* It cannot start on any machine. */
};

/* False for a shell command that needs nothing from its machine. */
bool start_check_applies(const struct version *version);
/* Call this every POLL_MS while the result is needed. *ret is set unless the verdict is START_POSSIBLE. */
enum start_verdict start_check(struct planner *p, const struct version *version, uint32_t agent, struct prepull **ret);

#endif
