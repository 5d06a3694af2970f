/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/link has all talk with the leader, and the uplink is its entrance. It owns the links to the
 * masters, and passes each frame on to the part that it is for:
 *
 *   master_link  finds the leader (search.h, standby.h), and judges fences
 *   hello        what the agent says about itself
 *   orders       launches, kills and acknowledgements for the engine, and the engine's updates
 *   names        the name server, which asks the leader for the endpoints of services
 *   renewal      new certificates
 *   permits      whether an HTTP request may be answered
 *
 * It opens in two steps. The engine already reports to it while it recovers, and the first Hello needs that engine. */
#ifndef CONCLAVE_AGENT_LINK_UPLINK_H
#define CONCLAVE_AGENT_LINK_UPLINK_H

#include "agent/engine/engine.h"
#include "agent/images/images.h"
#include "agent/link/hello.h"
#include "agent/link/master_link.h"
#include "agent/link/permits.h"
#include "agent/volumes/volumes.h"
#include "agent/dns/dns.h"

struct uplink; /* opaque */

struct uplink_options { /* All pointers are borrowed. */
    struct net *net;
    /* If `net` is on the link loop (agent/stall/link_loop.h), this is the work loop, from which the owner calls
     * master_link_deliver. NULL: there is only one loop. */
    uv_loop_t *work_loop;
    bool (*work_is_suspended)(void);   /* with `work_loop`: it waits in a file call, in the middle of some work */
    const struct stall_verdict *stall; /* may be NULL */
    struct store *store;
    const struct agent_profile *profile;
    const struct address *masters; /* The link addresses of the masters to try first. */
    size_t master_n;
    const char *bind_host;           /* The numeric local address of the links, or NULL. */
    struct tls *tls;                 /* NULL if the links are plain. */
    const struct tls_files *renewed; /* The files in which the agent renews its certificate. NULL if it never does. */
    struct address dns_listen;       /* The address of the name server. With port 0 there is none. */
    unsigned dns_sockets;            /* How many descriptors that server may use. */
    bool dns_for_tasks;              /* Tasks get a resolv.conf that names it, by a change of `containment`. */
    struct containment *containment;
    struct fabric *fabric;                      /* NULL if the agent joins no networks of stacks. */
    struct images *images;                      /* may be NULL */
    const struct container_options *containers; /* NULL: the agent pulls no images in advance */
    /* Handles a request again that has waited for its permit. It is needed only with TLS. */
    void (*on_permit)(void *ctx, const struct http_request *request);
    /* Takes BACKUP_ORDERS, BACKUP_LEASE, DRILL_ORDER and HOST_ORDER. It may be NULL. */
    int (*on_other_frame)(void *ctx, uint16_t type, const uint8_t *payload, size_t len, struct err *err);
    /* These are as in master_link_options. */
    void (*on_accepted)(void *ctx, const struct address *master);
    void (*on_duplicate)(void *ctx, bool is_clone);
    bool (*measure)(struct host_meter *meter, struct host_use *ret);
    void (*on_http_masters)(void *ctx, char *const *masters, size_t n);
    void (*on_gone)(void *ctx, const char *why);
    void (*on_fatal)(void *ctx, int code, const char *why);
    void *ctx;
};

/* Starts the name server, but talks to no master yet. Returns NULL without memory. */
struct uplink *uplink_open(const struct uplink_options *options);
/* Begins to look for the leader. Both parts are borrowed, and `volumes` is NULL if the agent keeps none. */
int uplink_connect(struct uplink *u, struct engine *engine, struct volumes *volumes, struct err *err);
/* Takes no more orders. `closed` fires when the links have ended, and never if uplink_connect has not succeeded.
 * Run the loop until idle, and then call uplink_free, which takes NULL. */
void uplink_close(struct uplink *u, void (*closed)(void *ctx), void *ctx);
void uplink_free(struct uplink *u);

/* Sends an update to the leader, as engine_options.send describes it. */
int uplink_report(struct uplink *u, const struct instance *task, const struct update *update);
/* Tells the leader, if there is one, what keeps the agent from starting tasks now. */
void uplink_condition(struct uplink *u);
/* Call it once a second. */
void uplink_tick(struct uplink *u, uint64_t now_ms);
/* Asks for a new certificate at once, if the agent renews its own. */
void uplink_renew(struct uplink *u, uint64_t now_ms);

/* As master_link_living. It takes NULL, and finds none before uplink_connect. */
size_t uplink_living_masters(const struct uplink *u, uint32_t ret[MASTERS_MAX]);

/* These parts stay the same from uplink_connect to uplink_close. */
struct master_link *uplink_masters(const struct uplink *u);
struct permits *uplink_permits(const struct uplink *u); /* NULL without TLS */
const struct dns *uplink_dns(const struct uplink *u);   /* NULL if the name server is off */

#endif
