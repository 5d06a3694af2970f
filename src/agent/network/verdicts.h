/* SPDX-License-Identifier: Apache-2.0
 * Says what is to become of a connection that the kernel tracks. The kernel translates a connection once, by its first
 * packet, so one that is older than the rules may lead where they no longer do. Pure. */
#ifndef CONCLAVE_AGENT_NETWORK_VERDICTS_H
#define CONCLAVE_AGENT_NETWORK_VERDICTS_H

#include "agent/network/kernel/connections.h"
#include "agent/network/topology.h"

#define DEPARTURE_GRACE_MS 5000 /* in which a copy that has ended can still deliver what it wrote last */

enum verdict {
    VERDICT_LEAVE,  /* It is right, or it is not ours. */
    VERDICT_KEEP,   /* It is idle and leads to a copy, so the kernel must not forget it. */
    VERDICT_FORGET, /* Its next packet is to meet the rules anew. */
    VERDICT_RESET   /* Its copy is gone. */
};

struct verdicts {
    const struct topology *topology;
    struct slab_table own_addresses; /* has those of the host as keys; the caller fills it */
    struct slab_table departures;    /* uint64_t by address: when a copy left the views; the caller fills it */
    /* private */
    struct slab_table copies, port_uses;
    bool crowded;
};

void verdicts_init(struct verdicts *v, const struct topology *topology);
void verdicts_done(struct verdicts *v); /* It may be used again. */
/* Call it before the first verdict, and when the topology has changed. */
void verdicts_prepare(struct verdicts *v);
enum verdict verdict_of(const struct verdicts *v, const struct connection *c, uint64_t now_ms);
/* Whether nothing more can come from that copy's machine, so that it needs no grace. */
bool verdicts_machine_lost(const struct topology *p, uint32_t copy);

#endif
