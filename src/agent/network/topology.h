/* SPDX-License-Identifier: Apache-2.0
 * All that an agent knows of the networks of stacks: the views that the leader has sent, its own copies, and which
 * peers answer. It also notes what has changed since the rules were last derived from it (rules.h). Pure. */
#ifndef CONCLAVE_AGENT_NETWORK_TOPOLOGY_H
#define CONCLAVE_AGENT_NETWORK_TOPOLOGY_H

#include "agent/network/kernel/interfaces.h"
#include "base/queue.h"
#include "base/slab.h"
#include "wire/overlay/netview.h"
#include "wire/container_request.h"

#define TOPOLOGY_NETWORKS_MAX 20000
#define COPY_SERVERS_MAX      3
#define PEER_MISSES           3 /* pings in a row, after which a peer is passed over */

struct role_marks;

struct held_network {
    uint32_t id; /* names its set in the table; never used twice by one process */
    struct netview view;
    uint64_t names_version; /* of the topology, when the names on this network last changed */
    char name[];
};

struct local_copy {
    struct queue in_topology;
    Conclave__Networks__Attachment *attachment; /* owned */
    struct container_port *mappings;            /* of this machine that lead to it; owned */
    size_t port_count;
    uint32_t servers[COPY_SERVERS_MAX]; /* the IPv4 addresses under its key `dns` */
    size_t server_count;
    bool all_networks; /* It reaches what the host's own programs do. */
    bool is_proxy;     /* It reads the proxy's file. */
    bool admitted;     /* Its networks know it, so it has rules. */
};

struct peer_block {
    uint32_t block, host;
    uint8_t key[TUNNEL_KEY_BYTES]; /* of that machine; zeros: it has none, or the views are not encrypted */
    bool needed;                   /* It has copies that get clients from here. */
    uint8_t missed;                /* small pings in a row without an answer, the one under way included */
    uint8_t missed_large;          /* the same for pings of full size */
    bool silent;                   /* It has missed PEER_MISSES small ones. */
    bool witness;                  /* It is probed because another agent at its address is silent. */
    bool unheard;                  /* It was silent, and has not answered since, if only because it is not needed. */
};

struct topology {
    uint32_t host; /* where tunnels reach this machine. A loopback address: agents share the host, and have no tunnel */
    char tag[TAG_BYTES];
    struct network_settings settings; /* of the newest view, but encrypted while any view is */
    struct held_network **networks;
    size_t network_count;
    struct queue copies;
    struct peer_block *peers; /* of all views, with our own blocks; they ascend */
    size_t peer_count;
    bool publishes;
    struct slab_table ports_taken;         /* has the keys (port << 1 | udp) at which a program of the host listens */
    uint64_t names_version, peers_version; /* count the changes */

    /* for rules.c */
    struct role_marks *marks;         /* borrowed; NULL: the sockets of tasks have none */
    struct slab_table stale_services; /* by virtual address */
    bool stale_all, stale_machine;

    /* private */
    struct slab_table copy_addresses; /* a pointer to each admitted copy */
    uint32_t id_last;
    bool peers_stale, needs_stale;
};

void topology_init(struct topology *p, uint32_t host);
void topology_done(struct topology *p); /* The copies are the caller's, and must have been removed. */
static inline bool topology_is_empty(const struct topology *p) {
    return p->network_count == 0 && slab_count(&p->copy_addresses) == 0;
}

/* Takes a NETWORK_UPDATE frame. After an error nothing has changed. */
int topology_take(struct topology *p, const uint8_t *data, size_t len, struct err *err);
const struct held_network *topology_network(const struct topology *p, const char *name); /* NULL: it is not held */
/* Makes the NETWORKS_HELD frame, but for `ingress`, in the arena. */
Conclave__Networks__Holdings *topology_holdings(const struct topology *p, struct arena *arena);
/* Appends a Kept, and takes the views of one. */
int topology_save(const struct topology *p, struct buf *ret);
int topology_load(struct topology *p, const uint8_t *data, size_t len, struct err *err);

/* A copy that has run before is admitted at once. */
void topology_copy_add(struct topology *p, struct local_copy *copy, bool has_run);
void topology_copy_remove(struct topology *p, struct local_copy *copy);
const struct local_copy *topology_copy_at(const struct topology *p, uint32_t address); /* NULL unless it is admitted */

/* Returns the service of a copy, or NULL if no view has it. */
const Conclave__Networks__Service *topology_service_of(const struct topology *p,
                                                       const Conclave__Networks__Attachment *copy);
/* Whether a copy of `own`, which may be NULL, is sent to a starting copy of `other`. */
bool service_meets_starting(const Conclave__Networks__Service *own, const Conclave__Networks__Service *other);

/* Whether this machine is to answer at the port of that route (service_route), if no program of the host has it. */
bool topology_opens(const struct topology *p, const Conclave__Networks__Service *s, size_t route);
bool addresses_have(const uint32_t *list, size_t count, uint32_t address);

/* Derives the peers, and admits copies. Call it before reading either. */
void topology_settle(struct topology *p);
/* Derives `needed` of the peers. */
void topology_needs(struct topology *p);
struct peer_block *topology_peer(const struct topology *p, uint32_t address); /* that has it in its block, or NULL */
static inline bool peer_is_remote(const struct topology *p, const struct peer_block *peer) {
    return peer->host != p->host && !ipv4_is_loopback(p->host) && !ipv4_is_loopback(peer->host);
}

#endif
