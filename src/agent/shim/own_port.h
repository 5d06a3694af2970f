/* SPDX-License-Identifier: Apache-2.0
 * Connects to a TCP port in the network of this process, at whichever of its addresses the server listens. */
#ifndef CONCLAVE_AGENT_SHIM_OWN_PORT_H
#define CONCLAVE_AGENT_SHIM_OWN_PORT_H

#include <stdint.h>

/* Tries 127.0.0.1, ::1, and then the IPv4 addresses of the interfaces. Returns a socket that does not block, or -1 with
 * the errno of the first. */
int own_port_connect(uint16_t port);

#endif
