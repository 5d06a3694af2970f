/* SPDX-License-Identifier: Apache-2.0
 * The view of one network: its services with their copies, and the blocks of its machines. The leader derives it from
 * the state, and each agent on the network holds it. Equal views have equal digests, so a new leader need not send what
 * an agent has. Pure. Running out of memory ends the process. */
#ifndef CONCLAVE_WIRE_OVERLAY_NETVIEW_H
#define CONCLAVE_WIRE_OVERLAY_NETVIEW_H

#include "base/buf.h"
#include "base/err.h"
#include "conclave/networks.pb-c.h"
#include "wire/overlay/layout.h"
#include "wire/arena.h"

#define NETVIEW_COPIES_MAX  CONCLAVE__NETWORKS__SERVICE__LIMIT__COPIES
#define NETVIEW_FRAME_MAX   ((2u << 20) - 4096) /* bytes of an Update: an agent takes no larger frame */
#define NETVIEW_ARENA_BYTES (64u << 20)

#define NETVIEW_CONTAINER_BYTES 16 /* of Copy.container */

struct netview_service {
    uint32_t address;
    uint64_t hash;
    Conclave__Networks__Service *parsed; /* NULL on the leader, which only sends it */
    size_t len;
    uint8_t packed[];
};

struct netview_peer {
    uint32_t block, host;
    bool publishes;
    uint8_t key[TUNNEL_KEY_BYTES]; /* only in an encrypted view */
};

struct netview { /* All zeros are an empty one. Both lists ascend by address. */
    struct network_settings settings;
    struct netview_service **services;
    struct netview_peer *peers;
    size_t service_count, peer_count;
    uint64_t sum;     /* of the hashes of both */
    uint64_t key_sum; /* of the hashes of the peers' keys */
};

void netview_done(struct netview *view);
/* Covers all of the view. The digests in an Update leave out the keys and the settings behind tunnel_port, so that an
 * agent that does not know them can still check it. Such an agent may get a view again on each new link. */
uint64_t netview_digest(const struct netview *view);
/* Both return NULL if there is none. */
const struct netview_service *netview_service(const struct netview *view, uint32_t address);
const struct netview_peer *netview_peer(const struct netview *view, uint32_t block);

/* Counts through `routes` and then `local_routes`. NULL is the end. */
static inline const Conclave__Networks__Route *service_route(const Conclave__Networks__Service *s, size_t i) {
    if (i < s->n_routes) return s->routes[i];
    return i - s->n_routes < s->n_local_routes ? s->local_routes[i - s->n_routes] : NULL;
}

static inline uint32_t route_port(const Conclave__Networks__Route *route) {
    return route->port << 1 | (route->udp != 0);
}

/* Makes space for one more item in an array that has only ever grown by this, and returns the array. */
void *array_grow(void *items, size_t count, size_t item_size);

/* ---- the leader ---- */

/* These two make a view in any order, and netview_sort completes it. */
void netview_service_add(struct netview *view, const Conclave__Networks__Service *service);
void netview_peer_add(struct netview *view, struct netview_peer peer);
void netview_sort(struct netview *view);
/* Appends the Update that makes `now` of `before`. Without `before` it has the whole view, and without `now` it says
 * that the agent has left. Returns what buf_append says. */
int netview_print(const char *network, const struct netview *before, const struct netview *now, struct buf *ret);

/* ---- the agent ---- */

struct netview_changes {
    /* Is called for each service that has come, changed or gone. It must not read the view, and may be NULL. */
    void (*on_service)(void *ctx, uint32_t address);
    void *ctx;
    bool names, peers; /* are set if those have changed */
};

/* Reads an Update into the arena, and checks all but its services. */
int netview_update_parse(const uint8_t *data, size_t len, struct arena *arena, const Conclave__Networks__Update **ret,
                         struct err *err);
/* Applies such an Update, which must have settings. ERR_INVALID: it is malformed, is meant for another view, or does
 * not give the digest that it names. The view is then as before. */
int netview_take(struct netview *view, const Conclave__Networks__Update *update, struct netview_changes *changes,
                 struct err *err);

#endif
