/* SPDX-License-Identifier: Apache-2.0
 * The table of routes: the handler of each path, and the right that it needs. */
#ifndef CONCLAVE_SCHEDULER_API_ROUTES_H
#define CONCLAVE_SCHEDULER_API_ROUTES_H

#include "scheduler/api/access.h"

struct route {
    const char *path;
    unsigned flags;    /* enum route_flags */
    enum right read;   /* for GET and HEAD, and for every method of a route that changes nothing */
    enum right change; /* for the other methods: they are for the leader. RIGHT_NONE: they change nothing here */
    void (*handler)(struct call *call); /* NULL: the route only sets the permissions for unknown paths below it */
};

/* Returns the route of the request's operation, or else the longest route that is a prefix of the path by whole
 * components, or NULL. A request with a method that its path lacks gets the closest route, so that its permissions are
 * checked before it is rejected. */
const struct route *route_find(const char *method, const char *path);
/* Returns the operation that the route serves with this method, or NULL. */
const struct api_operation *route_operation(const struct route *route, const char *method);
/* Returns the path without the process name that Mesos allows in front of it. */
const char *route_path(const char *path);
/* Whether the path takes a body of this type, which is neither JSON nor protobuf. */
bool route_takes(const char *path, const char *type);
/* Whether a request of this method may change something. */
bool route_changes(const struct route *route, const char *method);
/* The right that a request of this method needs. */
enum right route_right(const struct route *route, const char *method);
/* Whether clients of Mesos ask for it. Only such routes are open to the networks of plain_http. */
bool route_is_of_mesos(const struct route *route);
/* Whether it is below /conclave/v1. */
bool route_is_of_api(const struct route *route);
/* The `i`-th route that is not an operation, or NULL behind the last. */
const struct route *route_nth(size_t i);

#endif
