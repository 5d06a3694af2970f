/* SPDX-License-Identifier: Apache-2.0
 * The agent's side of encryption: it tells the leader its public key and whether it can encrypt, makes a new key when
 * the leader orders one, and chooses the key that the tunnel uses. */
#ifndef CONCLAVE_AGENT_NETWORK_ENCRYPTION_H
#define CONCLAVE_AGENT_NETWORK_ENCRYPTION_H

#include "agent/network/fabric.h"
#include "agent/network/tunnel.h"

struct encryption { /* private */
    const struct fabric_options *options;
    struct keyring keys;
    uv_timer_t review;
    const char *host_lack; /* wireguard_lack, when it was last asked */
    struct err failure;    /* of the last attempt to make a key */
};

void encryption_init(struct encryption *e, const struct fabric_options *options);
void encryption_close(struct encryption *e);

/* Sends NETWORK_KEY_HELD, and from now on again whenever the host gains or loses WireGuard. */
void encryption_report(struct encryption *e);
/* Takes a NETWORK_KEY_ORDER frame, and answers it. */
int encryption_order_take(struct encryption *e, const struct topology *p, const uint8_t *payload, size_t len,
                          struct err *err);
/* Returns what tunnel_follow needs. It is valid until the next call of this module. */
struct tunnel_means encryption_means(struct encryption *e, const struct topology *p);

#endif
