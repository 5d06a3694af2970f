/* SPDX-License-Identifier: Apache-2.0
 * Resumed TLS sessions, which spare both sides the certificates. The keys of each connection are still new (X25519).
 *
 * A master seals its tickets with a key that follows from its private key and its CAs. So they outlive a restart,
 * mean nothing to another master, and end with a change of either file. A ticket also ends when the first certificate
 * of either chain does, and after a week at the latest. A resumed session gives no new one. */
#ifndef CONCLAVE_NET_TLS_TICKET_H
#define CONCLAVE_NET_TLS_TICKET_H

#include <stdint.h>

/* What the dialling side keeps of its last session with one server. All zero is none. */
struct tls_ticket { /* private */
    struct ssl_session_st *session;
    uint64_t reloads; /* of our own files, as of then */
    int64_t ends_wall_s;
};

void tls_ticket_done(struct tls_ticket *ticket);

#endif
