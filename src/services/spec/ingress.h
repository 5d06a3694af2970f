/* SPDX-License-Identifier: Apache-2.0
 * The public ports and host names of a specification as numbers, so that those of many services are compared without
 * reading their texts. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_INGRESS_H
#define CONCLAVE_SERVICES_SPEC_INGRESS_H

#include <stdint.h>

#include "conclave/services.pb-c.h"

/* The first `port_count` keys are those of public_port_key, in the order of the specification. The others are hashes
 * of host names, which equal no port's key. Two names may have one hash. No key is 0. */
struct ingress {
    uint64_t *keys;
    uint32_t port_count, count;
};

/* Skips what is not valid. */
void ingress_read(const Conclave__Services__Spec *spec, struct ingress *ret);
void ingress_copy(struct ingress *ret, const struct ingress *from);
void ingress_done(struct ingress *ingress);

#endif
