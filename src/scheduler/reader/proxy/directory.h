/* SPDX-License-Identifier: Apache-2.0
 * Finds the service that a label means by a name: that of a router, a service or a middleware, of a host or of an entry
 * point. It is made by one pass over the services on networks, and the oldest service with a name keeps it. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_DIRECTORY_H
#define CONCLAVE_SCHEDULER_READER_PROXY_DIRECTORY_H

#include "base/map.h"
#include "scheduler/state/services/services.h"
#include "services/proxy/values.h"

struct proxy_user { /* whose label it is */
    const char *name;
    uint32_t framework; /* of its role's services; 0: the role has none yet */
    const Conclave__Services__Spec *spec;
};

struct proxy_directory {
    struct directory_entry *entries;
    size_t count;
    struct map index;
    uint32_t routed[2]; /* the framework of a role with routers for TCP or HTTP, and for UDP */
    bool shared[2];     /* Another role has such routers too. */
    bool is_incomplete; /* It has met its limit. */
};

/* Reads about `limit` labels and names. With a `framework`, it reads only those of that role. */
void proxy_directory_make(const struct state *state, uint32_t framework, size_t limit, struct proxy_directory *ret);
void proxy_directory_done(struct proxy_directory *d);

/* These two look in the user's stack, and then in its role. They return NULL if they find nothing. */
const struct service *proxy_directory_definer(const struct proxy_directory *d, const struct proxy_user *user,
                                              const struct proxy_label *wanted);
const struct service *proxy_directory_host(const struct proxy_directory *d, const struct proxy_user *user,
                                           struct proxy_span host);
/* Whether any role has a service and a network of these names. */
bool proxy_directory_has(const struct proxy_directory *d, struct proxy_span host, struct proxy_span network);
/* Returns the oldest service that has a router at that entry point, or NULL. */
const struct service *proxy_directory_entry_point(const struct proxy_directory *d, bool udp, struct proxy_span name);

#endif
