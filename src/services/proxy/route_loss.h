/* SPDX-License-Identifier: Apache-2.0
 * Finds a mistake in a service's new labels that would take a working router out of service. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_ROUTE_LOSS_H
#define CONCLAVE_SERVICES_PROXY_ROUTE_LOSS_H

#include "services/proxy/label_set.h"

struct proxy_traits {
    bool rejects_v2_rules;    /* unless a router sets ruleSyntax */
    const char *entry_points; /* all names that it understands, separated by spaces; NULL: they are not known */
};

/* Returns whether there is one, and describes it as "the label KEY ...". A reference to an object that the service does
 * not define is no mistake, because another service may define it later, unless it resembles the name of an object
 * that the service defines and does not use. */
bool proxy_route_loss_find(const Conclave__Services__Spec *current, const Conclave__Services__Spec *next,
                           const struct proxy_traits *proxy, char ret[PROXY_NOTE_BYTES]);

#endif
