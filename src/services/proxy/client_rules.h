/* SPDX-License-Identifier: Apache-2.0
 * Finds the labels that select clients by their address: ipAllowList, ipWhiteList and ClientIP. Pure.
 *
 * Through a forwarding machine, Traefik learns only whether a client's address is private (wire/overlay/visitors.h). */
#ifndef CONCLAVE_SERVICES_PROXY_CLIENT_RULES_H
#define CONCLAVE_SERVICES_PROXY_CLIENT_RULES_H

#include "base/ipv4.h"
#include "services/proxy/label_set.h"

enum client_rule_fit {
    CLIENT_RULE_ABSENT,       /* The setting treats all clients alike. */
    CLIENT_RULE_FITS,         /* It separates private clients from public ones. */
    CLIENT_RULE_LISTS_PUBLIC, /* It has some public addresses. */
    CLIENT_RULE_LACKS_POOL,   /* It does not match the address under which private clients appear. */
    CLIENT_RULE_TOO_NARROW,   /* It matches that address, but not all private ranges. */
};

/* `pool` is the cluster's network_pool. */
enum client_rule_fit client_rule_judge(const struct proxy_object *object, const struct proxy_setting *setting,
                                       struct ipv4_range pool);

#endif
