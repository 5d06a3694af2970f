/* SPDX-License-Identifier: Apache-2.0
 * Copies that run, but no longer where the planner would put them. They do not move by themselves, because each move
 * is a restart; `conclave rebalance` moves them. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_SPREAD_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_SPREAD_H

#include "scheduler/reader/view.h"
#include "scheduler/state/services/services.h"

struct spread {         /* borrows from the view */
    uint32_t misplaced; /* copies on machines that no longer meet a constraint */
    const struct agent *misplaced_on;
    const char *constraint;
    uint32_t awaiting_window; /* copies on machines whose maintenance is near */
    const struct agent *vacating;
    const struct agent *crowded, *roomy; /* the first has at least two copies more; NULL: there is no such pair */
    uint32_t zone_copies;                /* not 0: that holds of their zones, and the first of those has so many */
};

/* Takes the machines that it judges from *budget. */
struct spread spread_of(const struct view *view, const struct service *service, int64_t *budget);

#endif
