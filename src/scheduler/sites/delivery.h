/* SPDX-License-Identifier: Apache-2.0
 * Assembles the proxy's file, and sends it to the agents that run a copy of the proxy according to the state. Private
 * keys leave the masters only here. */
#ifndef CONCLAVE_SCHEDULER_SITES_DELIVERY_H
#define CONCLAVE_SCHEDULER_SITES_DELIVERY_H

#include "scheduler/agents/proxy_frames.h"
#include "scheduler/sites/context.h"
#include "wire/overlay/proxy_receipt.h"

struct site_delivery { /* private; begins as all zeros */
    struct proxy_part parts[PROXY_FILE_PARTS];
    uint64_t wanted, assembled; /* fingerprints of the certificates part; 0: it is not known */
    struct buf next;            /* that part while it is assembled, over several ticks */
    uint64_t next_fingerprint, next_number;
    size_t next_count;
    bool is_touched; /* the routes end with an additional line break */
    char *ca;        /* of the cluster, or NULL */
};

void site_delivery_set_routes(struct site_delivery *d, const uint8_t *routes, size_t len);
/* Has the agents write the same routes as a new version of the file, which Traefik takes for a change. */
void site_delivery_touch_routes(struct site_delivery *d);
/* Call it after site_table_choose. */
void site_delivery_follow(struct site_delivery *d, const struct site_context *c);
void site_delivery_tick(struct site_delivery *d, const struct site_context *c);
bool site_delivery_outdated_hosts(const struct site_delivery *d, const struct site_context *c, bool shows_names,
                                  char ret[OUTDATED_HOSTS_BYTES]);
void site_delivery_clear(struct site_delivery *d);

#endif
