/* SPDX-License-Identifier: Apache-2.0
 * The dynamic configuration that the cluster's Traefik watches. It has two parts, which the leader sends separately.
 * Each is a JSON document, and becomes a file. Pure.
 *
 * In the routes, PROXY_FILE_MARK precedes a virtual address in the URL of a server. The agent repeats that server for
 * each copy to which the address leads. Strings contain no raw braces or control characters, so the server is the
 * innermost pair of braces around the mark. */
#ifndef CONCLAVE_WIRE_OVERLAY_PROXY_FILE_H
#define CONCLAVE_WIRE_OVERLAY_PROXY_FILE_H

#include "base/buf.h"
#include "base/hash.h"

/* The proxy responds to a request of this user agent with this status if none of the sites' routers matches it. */
#define SITE_CHECK_USER_AGENT "conclave-site-check"
#define SITE_UNROUTED_STATUS  418

#define PROXY_FILE_MOUNT      "/run/conclave-proxy" /* in the container */
#define PROXY_FILE_MARK       '\001'
#define PROXY_FILE_BYTES_MAX  (256u << 20)
#define PROXY_FILE_COPIES_MAX 100

enum proxy_file_part { PROXY_FILE_ROUTES, PROXY_FILE_CERTIFICATES, PROXY_FILE_PARTS };

/* It is never 0. */
static inline uint64_t proxy_file_digest(const struct buf *part) {
    return hash64_of(part->data, part->len) | 1;
}

/* Writes the addresses of the copies behind a virtual address, and returns their number. */
typedef size_t (*proxy_file_copies)(const void *ctx, uint32_t address, uint32_t ret[PROXY_FILE_COPIES_MAX]);

/* Appends the routes with their servers. A service without copies keeps its virtual address. Returns false if the
 * routes are malformed or the result does not fit. */
bool proxy_file_expand(const char *routes, size_t len, proxy_file_copies copies, const void *ctx, struct buf *ret);

#endif
