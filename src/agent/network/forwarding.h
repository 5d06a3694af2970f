/* SPDX-License-Identifier: Apache-2.0
 * Lets the host forward the packets of stacks and of the CNI bridge, without making it a router.
 *
 * ip_forward stays the host's own choice. While it is 0, forwarding is turned on for each interface, behind a table
 * that drops what is not ours. Those settings get the value 2, which tells them from the host's own without any record.
 * A program that writes ip_forward, as Docker does at its start, overwrites them all, and the table then goes. */
#ifndef CONCLAVE_AGENT_NETWORK_FORWARDING_H
#define CONCLAVE_AGENT_NETWORK_FORWARDING_H

#include "agent/network/nft.h"

struct forwarding {
    struct err failure; /* code 0: nothing */
    /* private */
    uv_timer_t timer;
    struct nft_run nft;
    struct buf loaded; /* the script that has made the table; empty: none */
    int hold_fd;       /* a shared lock of the agents that need forwarding here; -1: this one does not */
    bool wanted, bridged, closing;
    unsigned ticks;
    uint64_t linger_ms; /* the loop's time until which it stays on without being wanted */
};

void forwarding_init(struct forwarding *f, uv_loop_t *loop);
/* Tasks on the bridge come and go, so forwarding stays on for a while after the last one. The first call also removes
 * what an earlier process has left, if that is not needed. */
void forwarding_want(struct forwarding *f, bool for_stacks, bool for_bridge);
/* Leaves the kernel as it is. Run the loop until idle afterwards. */
void forwarding_close(struct forwarding *f);

/* Turns it off unless an agent of this host needs it. Runs the loop. */
void forwarding_sweep(uv_loop_t *loop);

#endif
