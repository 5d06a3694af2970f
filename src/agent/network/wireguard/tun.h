/* SPDX-License-Identifier: Apache-2.0
 * The TUN device of wireguard-go. Versions from before March 2023, as in Debian 12 and Ubuntu 24.04, write each packet
 * by itself. All rules and a veth then see every segment, and every second one is acknowledged through the tunnel. With
 * a device that we make, the kernel merges the segments first. Later versions do that themselves. */
#ifndef CONCLAVE_AGENT_NETWORK_WIREGUARD_TUN_H
#define CONCLAVE_AGENT_NETWORK_WIREGUARD_TUN_H

#include <stdbool.h>

#define TUN_DEVICE "/dev/net/tun"

/* Whether such a version has made the tunnel's device. */
bool tun_is_of_old_program(void);
/* Makes the tunnel's device as that version would, but merging. Returns its descriptor, or -1 with errno. */
int tun_open_merging(void);

#endif
