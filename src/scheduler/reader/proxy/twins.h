/* SPDX-License-Identifier: Apache-2.0
 * Traefik silently drops a router that it cannot build, and no visitor's request tells that from an application's 404.
 * A router of the cluster's own proxy therefore has a twin with the same rule, middlewares and service, which
 * Traefik drops for the same reasons. Only the leader's check matches a twin (wire/overlay/proxy_file.h). Its first
 * middleware ends every request, so a twin gives nobody access to the service. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_TWINS_H
#define CONCLAVE_SCHEDULER_READER_PROXY_TWINS_H

#include "scheduler/reader/proxy/aliases.h"

bool profile_has_twins(const struct proxy_profile *profile);
/* Whether the rule depends only on the host name and on literal paths. */
bool rule_is_plain(const char *rule);
/* Whether the masters can verify all that Traefik needs to build the router. Such a router gets no twin, because
 * Traefik builds every router again at each change. */
bool router_is_simple(const struct proxy_set *set, const struct proxy_object *router);
/* Returns the ID of the router's twin, or 0 if it gets none. The ID changes with the router's labels. */
uint64_t twin_id(const struct proxy_profile *profile, const char *service, const struct proxy_object *router,
                 const struct router_reading *reading);
void twin_rule_print(const struct proxy_object *router, uint64_t id, struct buf *ret);

#endif
