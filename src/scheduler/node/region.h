/* SPDX-License-Identifier: Apache-2.0
 * A master's flag --region beside the key `region` of the configuration, which alone counts (state/domains.h). */
#ifndef CONCLAVE_SCHEDULER_NODE_REGION_H
#define CONCLAVE_SCHEDULER_NODE_REGION_H

#include "scheduler/node/leader.h"

struct region_seed {
    uint64_t next_ms; /* monotonic */
};

/* A current leader gives its own region to a cluster that has none. */
void region_seed_tick(struct region_seed *seed, struct leader *lead, uint64_t now_ms);
void region_alarms(const struct leader *lead, struct alarms *ret); /* MASTER_REGION */

#endif
