/* SPDX-License-Identifier: Apache-2.0
 * The URLs at which routers serve a site, for people to read. The proxy is assumed at the ports 80 and 443. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_URLS_H
#define CONCLAVE_SERVICES_PROXY_URLS_H

#include "services/proxy/label_set.h"

#define PROXY_URLS_MAX  16 /* of one service; further ones are left out */
#define PROXY_URL_BYTES 400

struct proxy_urls { /* begins as all zeros */
    char items[PROXY_URLS_MAX][PROXY_URL_BYTES];
    size_t count;
};

/* Adds a URL for each host name that a router for HTTP matches, with the path that its rule asks for. Other objects and
 * faulty ones add nothing. A site that has both schemes is named once, with https. */
void proxy_urls_add(struct proxy_urls *urls, const struct proxy_object *object);

#endif
