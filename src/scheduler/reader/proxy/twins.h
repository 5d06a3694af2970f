/* SPDX-License-Identifier: Apache-2.0
 * Traefik silently drops a router that it cannot build, and no visitor's request tells that from an application's 404.
 * A router of the cluster's own proxy therefore has a twin with the same rule, middlewares and service, which
 * Traefik drops for the same reasons. Only the leader's check matches a twin (wire/overlay/proxy_file.h). Its first
 * middleware ends every request, so a twin gives nobody access to the service. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_TWINS_H
#define CONCLAVE_SCHEDULER_READER_PROXY_TWINS_H

#include "scheduler/reader/proxy/aliases.h"
#include "scheduler/reader/proxy/reference_trials.h"

bool profile_has_twins(const struct proxy_profile *profile);
/* Whether the rule depends only on the host name and on literal paths. */
bool rule_is_plain(const char *rule);
/* Whether the masters can verify all that Traefik needs to build the router. Such a router gets no twin, because
 * Traefik builds every router again at each change. */
bool router_is_simple(const struct proxy_set *set, const struct proxy_object *router);
/* Returns the ID of the router's twin, or 0 if it gets none. The ID changes with every label that it depends on. */
uint64_t twin_id(const struct proxy_profile *profile, const char *service, const struct proxy_object *router,
                 const struct router_reading *reading);
uint64_t trial_id(const struct reference_trial *trial);
/* Appends the rule of an HTTP twin that has no router. */
void check_rule_print(uint64_t id, bool has_tls_options, struct buf *ret);
void twin_rule_print(const struct proxy_object *router, uint64_t id, struct buf *ret);

/* These belong with those of wire/overlay/proxy_file.h. A middleware of the entry point can block both a twin and the
 * fallback that stands for a missing one. No fallback matches the second path of a twin, so Traefik returns 404 for a
 * missing twin there before it runs any middleware. */
#define TWIN_BARE_PATH       "/bare/"
#define TWIN_LOADED_LOCATION "conclave:loaded"

#endif
