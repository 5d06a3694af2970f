/* SPDX-License-Identifier: Apache-2.0
 * Predicts what the loss of a machine does to examples/floating-ip. The holder can change at any time, so every machine
 * that could hold the address now counts as its holder. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_FLOATING_ADDRESS_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_FLOATING_ADDRESS_H

#include "scheduler/reader/survival/entrances.h"
#include "scheduler/reader/survival/outage.h"

struct floating_address {
    const struct service *proxy; /* that the address leads to; NULL: the cluster has no address that works */
    /* private */
    const struct rooms *rooms;
    struct slab_table hosts; /* by agent */
    uint64_t move_ms;
    size_t candidates, candidates_with_proxy, candidates_in_zone;
    size_t voters, voters_up, voters_in_zone; /* of the election without VRRP */
};

void floating_address_init(struct floating_address *f, const struct view *view, const struct rooms *rooms,
                           struct entrances *entrances);
void floating_address_done(struct floating_address *f);
/* Returns the outage without its service. It lasts 0 ms if the agent cannot be the holder. If the agent is in the lost
 * zone, the whole zone is lost. */
struct outage floating_address_lose(const struct floating_address *f, const struct agent *agent);

#endif
