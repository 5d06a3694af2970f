/* SPDX-License-Identifier: Apache-2.0
 * Lists of IP networks, such as "10.0.0.0/8,fd00::/8,192.0.2.7". Pure. */
#ifndef CONCLAVE_WIRE_NETWORKS_H
#define CONCLAVE_WIRE_NETWORKS_H

#include <stdbool.h>

#define NETWORKS_BYTES 512 /* of a list, with its terminator */

bool networks_valid(const char *list); /* "" is the empty list */
/* Whether one of the networks contains the numeric address. */
bool networks_contain(const char *list, const char *address);

#endif
