/* SPDX-License-Identifier: Apache-2.0
 * Reads routers as the cluster's own proxy is to serve them. Compose files are written for their authors' Traefik, so
 * they name entry points and certificate resolvers that this proxy lacks. The usual names get aliases. An unknown entry
 * point may be meant to be private, so it gets none. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_ALIASES_H
#define CONCLAVE_SCHEDULER_READER_PROXY_ALIASES_H

#include "scheduler/reader/proxy/profile.h"
#include "scheduler/reader/proxy/routing.h"

#define ENTRY_POINT_NAMES_BYTES (PROFILE_ITEMS_MAX * PROFILE_NAME_BYTES + 128)

struct aliases { /* begins with only its profile */
    struct proxy_profile profile;
    /* private */
    struct https_use *uses;
    size_t count;
    struct map index;
};

struct router_reading {
    char entry_points[PROFILE_ITEMS_MAX * PROFILE_NAME_BYTES]; /* that serve it, separated by commas; "": none does */
    bool is_aliased;                                           /* they differ from its label */
    bool on_http, on_https;                                    /* these standard entry points serve its requests */
    bool has_tls;                                              /* the proxy terminates TLS for it */
    bool is_redundant; /* it is only on the entry point that redirects to HTTPS, where another router has its names */
    bool yields;       /* its alias would take requests from a router that works without one */
    bool is_simple;    /* the caller sets it, from router_is_simple */
    uint64_t digest;   /* the caller sets it, from site_digest */
    const char *resolver; /* replaces that of its labels, or NULL */
};

/* Call it for each service before aliases_read. */
void aliases_add(struct aliases *a, const struct site *site);
void aliases_read(const struct aliases *a, const struct site *site, const struct proxy_object *router,
                  struct router_reading *ret);
void aliases_done(struct aliases *a);
/* Writes the names of the proxy's entry points and of their aliases, separated by spaces. */
void entry_point_names_write(const struct proxy_profile *p, char ret[ENTRY_POINT_NAMES_BYTES]);

#endif
