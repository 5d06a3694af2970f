/* SPDX-License-Identifier: Apache-2.0
 * The keys of a service that shape its container: image, volumes, network and ports. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_CONTAINER_H
#define CONCLAVE_SERVICES_SPEC_SPEC_CONTAINER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/services.pb-c.h"

struct spec_port {    /* "[HOST:]NAME[/udp]" */
    const char *name; /* with its protocol; borrowed */
    uint16_t host;    /* 0: the planner chooses it */
    uint16_t inside;  /* 0: the name is no number */
    bool udp;
    bool both; /* "/udp,tcp", which only an app may have */
};
struct spec_port spec_port(const Conclave__Services__Spec *spec, size_t index);
/* `numbers` has the `count` ports that a copy holds, in ascending order. If ports are fixed, this puts them in the
 * order of their names. Returns the new count. */
size_t spec_ports_order(const Conclave__Services__Spec *spec, uint16_t *numbers, size_t count);

/* Returns the network of the copies, or NULL for the host's. */
const char *spec_network(const Conclave__Services__Spec *spec);
/* Tells whether `user` is one of the image, and not one of the agents. */
bool spec_user_of_image(const Conclave__Services__Spec *spec);
/* Returns ERR_INVALID with the key named. */
int spec_container_check(const Conclave__Services__Spec *spec, struct err *err);

#endif
