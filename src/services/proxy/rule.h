/* SPDX-License-Identifier: Apache-2.0
 * Parses the rule of a router as Traefik does, in the syntax of its version 3 or 2. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_RULE_H
#define CONCLAVE_SERVICES_PROXY_RULE_H

#include "services/proxy/schema.h"

struct proxy_rule {
    bool wide;      /* It can match a request for a host name that it does not have, or it has a wildcard. */
    bool has_hosts; /* in Host or HostSNI, other than "*" */
    size_t len;     /* without the comments at its end */
};

/* With false, `why` says what is wrong. */
bool proxy_rule_parse(const char *text, bool tcp, bool v2, struct proxy_rule *ret, char why[PROXY_WHY_BYTES]);

#endif
