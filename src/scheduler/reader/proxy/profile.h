/* SPDX-License-Identifier: Apache-2.0
 * Finds the cluster's proxy, and reads its entry points and certificate resolvers from its TRAEFIK_* variables. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_PROFILE_H
#define CONCLAVE_SCHEDULER_READER_PROXY_PROFILE_H

#include "scheduler/state/services/services.h"
#include "services/proxy/values.h"
#include "services/spec/authority.h"

#define PROFILE_ITEMS_MAX  32
#define PROFILE_NAME_BYTES 64
#define ENTRY_POINT_HTTP   "web"
#define ENTRY_POINT_HTTPS  "websecure"

struct entry_point {
    char name[PROFILE_NAME_BYTES];
    bool has_tls, is_default, redirects, is_udp;
};

struct proxy_profile {
    enum proxy_delivery delivery;
    struct entry_point entry_points[PROFILE_ITEMS_MAX];
    size_t entry_point_count; /* 0: it is configured in another way, so nothing is known about it */
    char resolvers[PROFILE_ITEMS_MAX][PROFILE_NAME_BYTES];
    size_t resolver_count;
    bool has_v2_default;  /* rules without ruleSyntax are read in the syntax of Traefik 2 */
    const char *resolver; /* of the HTTPS entry point, or NULL; borrowed from the specification */
};

/* Returns the oldest service with the key x-proxy, or else the Traefik of an earlier release, or NULL. */
const struct service *state_cluster_proxy(const struct state *state);
void proxy_profile_read(const Conclave__Services__Spec *spec, struct proxy_profile *ret);
const struct entry_point *profile_entry_point(const struct proxy_profile *p, struct proxy_span name); /* or NULL */
bool profile_has_resolver(const struct proxy_profile *p, const char *name);
/* Returns when the current round of a polling proxy's certificate requests began. Each master computes it alone, so
 * the rounds are fixed by the clock. They get longer with the time since a site was last deployed. */
uint64_t resolver_round_wall_ms(uint64_t deployed_wall_ms, uint64_t now_wall_ms);

#endif
