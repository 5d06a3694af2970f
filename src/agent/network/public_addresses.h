/* SPDX-License-Identifier: Apache-2.0
 * The setting public_addresses: at which addresses of a machine the public ports answer. */
#ifndef CONCLAVE_AGENT_NETWORK_PUBLIC_ADDRESSES_H
#define CONCLAVE_AGENT_NETWORK_PUBLIC_ADDRESSES_H

#include "base/buf.h"
#include "wire/overlay/layout.h"

/* `bound` is the address in the port's route, or 0. A port that is bound to the loopback is outside the limit. */
bool public_addresses_allow(const struct network_settings *s, uint32_t bound, uint32_t address);
/* Whether the limit leaves such a port an address that this machine has now. */
bool public_addresses_here(const struct network_settings *s, uint32_t bound);
/* Appends the definitions of $PUBLIC for nft, and of $PUBLIC_BOUND for ports that have an address. */
void public_addresses_define(const struct network_settings *s, struct buf *ret);

#endif
