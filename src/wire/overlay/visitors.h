/* SPDX-License-Identifier: Apache-2.0
 * How a copy sees a client whose connection to a public port was forwarded by another machine or by the IPv6 proxy.
 *
 * A client with a private address appears as the forwarding machine's gateway, such as 10.192.0.1. Any other client
 * appears as that address with 240 as its first byte. No real client has such an address, and no list of private ranges
 * contains it, so a rule that admits the private ranges gives the same result on every machine.
 *
 * The forwarding machine sets VISITOR_DSCP in each packet of a public client, and the copy's machine translates the
 * source address. The tunnel therefore needs no further routes, and an older agent at either end still forwards. */
#ifndef CONCLAVE_WIRE_OVERLAY_VISITORS_H
#define CONCLAVE_WIRE_OVERLAY_VISITORS_H

/* Lists as in wire/networks.h. VPNs such as Tailscale use 100.64.0.0/10. */
#define PRIVATE_IPV4_RANGES "10.0.0.0/8,100.64.0.0/10,127.0.0.0/8,169.254.0.0/16,172.16.0.0/12,192.168.0.0/16"
#define PRIVATE_IPV6_RANGES "::1,fc00::/7,fe80::/10"

#define VISITOR_NETWORK "240.0.0.0" /* with a prefix of 8 bits */
#define VISITOR_DSCP    0x13        /* RFC 2474 reserves it for local use */

#endif
