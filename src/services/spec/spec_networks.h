/* SPDX-License-Identifier: Apache-2.0
 * The networks and the public ports of a stack's service, as its specification has them. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_NETWORKS_H
#define CONCLAVE_SERVICES_SPEC_SPEC_NETWORKS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/services.pb-c.h"

#define SPEC_NETWORKS_MAX     16
#define SPEC_ALIASES_MAX      64 /* and as many links */
#define SPEC_PUBLIC_PORTS_MAX 256

struct public_port {
    uint32_t address; /* of the machine; 0: all of its addresses */
    uint16_t port, inside;
    bool udp;
    bool local; /* It answers only on the machines of the copies. */
};

/* Reads [ADDRESS:]PORT:INSIDE[/udp]. */
bool public_port_parse(const char *text, struct public_port *ret);
/* Whether its `port_names` are local public ports, and so no resources. */
bool spec_has_local_ports(const Conclave__Services__Spec *spec);
/* Counts `public_ports`, and then those. */
size_t spec_public_port_count(const Conclave__Services__Spec *spec);
/* The specification must have been checked, unless the port is a local one. */
struct public_port spec_public_port(const Conclave__Services__Spec *spec, size_t index);
/* Returns a number below PUBLIC_PORT_KEYS that is the same for two ports which cannot both be published. */
static inline uint32_t public_port_key(struct public_port port) {
    return (uint32_t)port.port << 1 | port.udp;
}
#define PUBLIC_PORT_KEYS (2 << 16)

/* Returns the first TCP port inside the copy that the service publishes or exposes, or 0. */
uint16_t spec_first_inside_port(const Conclave__Services__Spec *spec);
bool spec_on_network(const Conclave__Services__Spec *spec, const char *name);
/* Whether others may find a service under this name. */
bool host_name_valid(const char *name);

int spec_networks_check(const Conclave__Services__Spec *spec, struct err *err);

#endif
