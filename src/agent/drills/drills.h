/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/drills cuts the host off for a drill. This module handles the leader's orders.
 *
 * The agent syncs the drill's number to meta/drill before it touches the kernel, and never injects that drill again.
 * An order names a start time on the host's boot clock, so a delayed order has no effect. */
#ifndef CONCLAVE_AGENT_DRILLS_DRILLS_H
#define CONCLAVE_AGENT_DRILLS_DRILLS_H

#include "agent/link/master_link.h"
#include "agent/store/store.h"

struct agent_drills {
    /* set by the owner; borrowed */
    const struct store *store;
    struct master_link *masters;
    const char *own_ip;
    bool enabled; /* agent_may_drill */
    /* private; starts as zeros */
    bool has_table;
    struct drill_attempt {
        uint32_t incarnation;
        uint64_t number;
        bool recorded, injected;
        struct err failure;
    } attempt;
};

/* `installed`: init or join has set up the host. An agent on a loopback address shares its host with a whole
 * cluster. */
bool agent_may_drill(const char *endpoint, bool installed);
void agent_drills_open(struct agent_drills *d);
int agent_drills_order_take(struct agent_drills *d, const uint8_t *payload, size_t len, struct err *err);
/* Removes the table of a cut that has ended. Call it once a second. */
void agent_drills_tick(struct agent_drills *d);

#endif
