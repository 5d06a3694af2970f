/* SPDX-License-Identifier: Apache-2.0
 * How Mesos finds the route of a path. Pure. */
#ifndef CONCLAVE_NET_OPERATOR_ROUTES_H
#define CONCLAVE_NET_OPERATOR_ROUTES_H

#include <stdbool.h>

/* Whether the path is the route's own, or unless `exact` one below it. Trailing slashes do not count, and "/state.json"
 * is "/state". Of several routes that match, the longest one is meant. */
bool route_matches(const char *route, const char *path, bool exact);

#endif
