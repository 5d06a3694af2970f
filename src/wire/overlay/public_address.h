/* SPDX-License-Identifier: Apache-2.0
 * Which addresses of machines lie on the Internet. Pure. */
#ifndef CONCLAVE_WIRE_OVERLAY_PUBLIC_ADDRESS_H
#define CONCLAVE_WIRE_OVERLAY_PUBLIC_ADDRESS_H

#include "base/ipv4.h"

/* All count but the unspecified, private (RFC 1918), shared (RFC 6598), loopback and link-local ones. */
static inline bool address_is_public(uint32_t address) {
    static const struct ipv4_range others[] = {{0x00000000, 8},  {0x0a000000, 8},  {0x64400000, 10}, {0x7f000000, 8},
                                               {0xa9fe0000, 16}, {0xac100000, 12}, {0xc0a80000, 16}};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (ipv4_range_has(others[i], address)) return false;
    return true;
}

#endif
