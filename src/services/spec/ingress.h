/* SPDX-License-Identifier: Apache-2.0
 * The public ports and host names of a specification as numbers, so that those of many services are compared without
 * reading their texts. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_INGRESS_H
#define CONCLAVE_SERVICES_SPEC_INGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conclave/services.pb-c.h"

/* The first `port_count` keys are those of public_port_key, in the order of the specification. The others are hashes
 * of host names, which equal no port's key. Two names may have one hash. No key is 0. Those from `plain_end` on are of
 * names that are not written plainly (proxy_labels.h), so two roles may have been given them at an older level. */
struct ingress {
    uint64_t *keys;
    uint32_t port_count, plain_end, count;
    uint32_t route_count;
    uint64_t *routes; /* the keys of route_keys.h */
};

/* Whether clients outside the cluster reach the service, through a public port or a route. */
static inline bool ingress_is_public(const struct ingress *ingress) {
    return ingress->port_count || ingress->route_count;
}

/* Skips what is not valid. */
void ingress_read(const Conclave__Services__Spec *spec, struct ingress *ret);
uint64_t ingress_host_key(const char *host, size_t len);
bool ingress_has_host(const struct ingress *ingress, uint64_t key);
/* Reads only `routes`. */
void ingress_read_routes(const Conclave__Services__Spec *spec, struct ingress *ret);
bool ingress_has_route(const struct ingress *ingress, uint64_t key);
void ingress_copy(struct ingress *ret, const struct ingress *from);
void ingress_done(struct ingress *ingress);

#endif
