/* SPDX-License-Identifier: Apache-2.0
 * The resource `ports` beside sets of port numbers that are no resources, such as the public ones of stacks. Pure. */
#ifndef CONCLAVE_WIRE_RESOURCES_PORTS_H
#define CONCLAVE_WIRE_RESOURCES_PORTS_H

#include "wire/resources.h"

struct port_set { /* All zeros is the empty one. It never has the port 0. */
    uint64_t words[(UINT16_MAX + 1) / 64];
};

static inline void port_set_add(struct port_set *set, uint16_t port) {
    set->words[port / 64] |= (uint64_t)(port != 0) << port % 64;
}

static inline bool port_set_has(const struct port_set *set, uint16_t port) {
    return set->words[port / 64] >> port % 64 & 1;
}

bool resources_have_port(const struct resources *r, uint16_t port);
void resources_ports_list(const struct resources *r, struct port_set *to);
/* Returns a port that both have, or 0. */
uint16_t resources_port_among(const struct resources *r, const struct port_set *set);
/* Takes those ports out of the unreserved ones. */
void resources_ports_withhold(struct resources *r, const struct port_set *set);

#endif
