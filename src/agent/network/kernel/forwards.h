/* SPDX-License-Identifier: Apache-2.0
 * The kernel's settings net.ipv4.conf.NAME.forwarding. network/forwarding.h says how the agent uses them. */
#ifndef CONCLAVE_AGENT_NETWORK_KERNEL_FORWARDS_H
#define CONCLAVE_AGENT_NETWORK_KERNEL_FORWARDS_H

#include <stdbool.h>

#define INTERFACE_BRIDGE "conclave0" /* of tasks with the network `bridge` */
#define FORWARDS_ALL     "all"       /* is ip_forward */
#define FORWARDS_DEFAULT "default"   /* for interfaces that are made later */

enum forwards { FORWARDS_NOT, FORWARDS_FOR_HOST, FORWARDS_FOR_US };

enum forwards forwards_get(const char *interface);
int forwards_set(const char *interface, enum forwards value); /* returns 0 or an errno */
/* Waits some seconds at most, until a new interface would forward. Returns whether it would. */
bool forwards_await(void);

#endif
