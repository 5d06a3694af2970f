/* SPDX-License-Identifier: Apache-2.0
 * Finds labels that reach beyond their role, and so need an administrator. The answer depends only on the labels, so no
 * later change of another service can widen what they reach. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_REACH_H
#define CONCLAVE_SERVICES_PROXY_REACH_H

#include "base/ipv4.h"
#include "conclave/services.pb-c.h"

struct proxy_reach {
    const char *key; /* of the label; NULL: there is none */
    const char *how; /* "names a file of the proxy" */
};

/* Finds such a label of `spec`. It passes over routers, services and middlewares whose labels are all as in `allowed`,
 * which may be NULL. Addresses in `service_pool` are left to the check of each answer, which knows their owners. */
struct proxy_reach proxy_reach_find(const Conclave__Services__Spec *spec, const Conclave__Services__Spec *allowed,
                                    struct ipv4_range service_pool);

#endif
