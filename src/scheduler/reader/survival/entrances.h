/* SPDX-License-Identifier: Apache-2.0
 * Decides which proxy serves a site, for the survival report, the web UI and drills. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_ENTRANCES_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_ENTRANCES_H

#include "base/slab.h"
#include "scheduler/state/services/services.h"
#include "services/spec/spec_networks.h"

enum { ENTRANCE_HTTP, ENTRANCE_HTTPS, ENTRANCE_COUNT };

struct entrance {                /* where a proxy accepts HTTP or HTTPS */
    const struct service *proxy; /* NULL: the cluster has none for the site */
    struct public_port port;     /* its `port` is 0 if the proxy publishes none */
    bool is_serving;             /* there is a proxy, and it has a ready copy */
};

struct entrances { /* private */
    const struct state *state;
    const struct service **proxies;
    size_t proxy_count;
    struct slab_table by_framework;
};

void entrances_init(struct entrances *e, const struct state *state);
void entrances_done(struct entrances *e);
/* `scheme` is ENTRANCE_HTTP or ENTRANCE_HTTPS. A proxy that is down is returned only if no other one serves. */
struct entrance entrance_of(struct entrances *e, const struct service *site, unsigned scheme);

bool service_is_serving(const struct state *state, const struct service *service);

#endif
