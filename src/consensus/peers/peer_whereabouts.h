/* SPDX-License-Identifier: Apache-2.0
 * Where a master can be reached, as it says behind the fixed part of its HELLO or WELCOME. Pure codec.
 *
 * Bytes: u32 `dialled`, then `peer`, `http` and `link`, each with a terminator. A text is empty if the sender does not
 * say it, or if the hello has no space for it. Later programs may say more after them. */
#ifndef CONCLAVE_CONSENSUS_PEER_WHEREABOUTS_H
#define CONCLAVE_CONSENSUS_PEER_WHEREABOUTS_H

#include "consensus/peers/peer_codec.h"

#define PEER_WHEREABOUTS_MAX (PEER_HELLO_MAX - PEER_HELLO_BYTES)

struct peer_whereabouts {
    uint32_t dialled; /* the CRC-32C of the address at which the sender dials the receiver */
    char peer[PEER_ADDRESS_MAX], http[PEER_ADDRESS_MAX], link[PEER_ADDRESS_MAX]; /* HOST:PORT by its own settings */
};

/* Returns how many bytes it has written. */
size_t peer_whereabouts_encode(const struct peer_whereabouts *w, uint8_t ret[PEER_WHEREABOUTS_MAX]);
/* Leaves empty what is missing, is no address, or is one that stands for all of a host's. */
void peer_whereabouts_decode(const uint8_t *data, size_t len, struct peer_whereabouts *ret);
/* Whether the text is a HOST:PORT that others can dial. */
bool peer_address_usable(const char *text);

#endif
