/* SPDX-License-Identifier: Apache-2.0
 * The ports that service_healthy waits for if the dependency has no health check. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_EXPOSED_PORTS_H
#define CONCLAVE_SERVICES_SPEC_EXPOSED_PORTS_H

#include <stddef.h>
#include <stdint.h>

#include "conclave/services.pb-c.h"

#define PORT_WAIT_MS 30000 /* from the start of the dependency's copy */

/* Writes up to `max` TCP ports inside the copy that the service publishes or exposes, and returns their count. */
size_t spec_exposed_ports(const Conclave__Services__Spec *spec, uint32_t *ret, size_t max);

#endif
