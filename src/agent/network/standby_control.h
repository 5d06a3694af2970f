/* SPDX-License-Identifier: Apache-2.0
 * The agent's side of the DNS standby (dns_standby.h). A standby runs while the agent has copies on stack networks. */
#ifndef CONCLAVE_AGENT_NETWORK_STANDBY_CONTROL_H
#define CONCLAVE_AGENT_NETWORK_STANDBY_CONTROL_H

#include "agent/network/fabric.h"
#include "agent/network/gateways.h"

struct standby_control {
    bool stale; /* The caller sets this when the views or the copies change. */
    /* private */
    const struct fabric_options *options;
    struct gateways *gateways;
    struct fd_list inherited;
    int fd; /* connected to the standby, or -1 */
    pid_t child;
    bool placed, failing;
    uint64_t next_start_ms, masters_hash;
};

/* Gives the gateways the sockets of a running standby, which serves until the first update. Borrows both pointers. */
void standby_control_open(struct standby_control *c, const struct fabric_options *options, struct gateways *gateways);
/* Starts, updates or stops the standby. Call it after each gateways_follow, with the lock of the host's networks. */
void standby_control_update(struct standby_control *c, int lock_fd);
/* Makes the standby exit, and so release the sockets and the lock. */
void standby_control_stop(struct standby_control *c);
/* Makes the standby serve. */
void standby_control_close(struct standby_control *c);

#endif
