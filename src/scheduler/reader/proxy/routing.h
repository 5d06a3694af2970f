/* SPDX-License-Identifier: Apache-2.0
 * Judges the labels of services against the state: what their names stand for, and whether that is their role's own.
 * Nothing of it is stored, so it holds at every feature level, and for labels of any age. One `struct routing` serves
 * one answer, and keeps what it has found. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_ROUTING_H
#define CONCLAVE_SCHEDULER_READER_PROXY_ROUTING_H

#include "base/buf.h"
#include "scheduler/reader/proxy/directory.h"
#include "scheduler/reader/proxy/host_owners.h"
#include "scheduler/state/services/route_owners.h"
#include "services/proxy/label_set.h"
#include "services/proxy/urls.h"

struct site { /* the labels of one service */
    struct proxy_user user;
    struct proxy_set set;  /* with the notes of this judgement too */
    const char *yields_to; /* a stack that owns one of its routes, or NULL */
    /* private */
    struct object_verdict *verdicts;
    uint64_t number;
    bool judged, ranked, guard_lost;
};

struct routing { /* begins as {.state = the state}; the rest is private */
    const struct state *state;
    struct site **sites, *planned;
    size_t site_count;
    struct map by_number;
    struct proxy_directory directory;
    struct host_owners owners;
    struct route_table routes;
    bool has_routes, has_directory, has_owners, has_roles, several_roles;
};

/* Whether it takes only a few milliseconds to judge one service, or with NULL all of them. */
bool routing_is_short(const struct state *state, const struct service *one);
void routing_done(struct routing *r);
const struct site *routing_site(struct routing *r, const struct service *service);
/* Judges a specification that is not stored, at a bounded cost. Nothing else may be asked of `r`. */
const struct site *routing_plan(struct routing *r, const char *name, const char *role,
                                const Conclave__Services__Spec *spec);
/* Whether services of more than one role exist. */
bool routing_is_shared(struct routing *r);
bool routing_has_lost(struct routing *r, const struct site *site, const char *host, size_t len);

/* False: a fault costs it all its routers. */
bool site_has_routes(const struct site *site);
bool site_serves(const struct site *site, const struct proxy_object *object);
/* Returns a hash of the labels of an object that is served, and of all objects that it refers to. */
uint64_t site_digest(const struct site *site, const struct proxy_object *object);
/* Adds the URLs of the routers that are served. */
void site_urls_add(const struct site *site, struct proxy_urls *urls);
/* Returns the entry points that remain to a router after other stacks have taken some, or NULL if it has all. */
const char *site_entry_points(const struct site *site, const struct proxy_object *router);
/* Appends the name that Traefik gets for the object. */
void routing_name_print(struct routing *r, const struct site *site, const struct proxy_object *object, struct buf *ret);
/* Appends the value that Traefik gets for a reference or an address of an object that is served. */
void routing_value_print(struct routing *r, const struct site *site, const struct proxy_setting *setting,
                         struct buf *ret);

#endif
