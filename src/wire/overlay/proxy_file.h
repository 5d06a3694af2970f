/* SPDX-License-Identifier: Apache-2.0
 * The dynamic configuration that the cluster's Traefik watches. It has two parts, which the leader sends separately.
 * Each is a JSON document, and becomes a file. Pure.
 *
 * In the routes, PROXY_FILE_MARK precedes a virtual address in the URL of a server. The agent repeats that server for
 * each copy to which the address leads. Strings contain no raw braces or control characters, so the server is the
 * innermost pair of braces around the mark.
 *
 * Each certificate begins with PROXY_CERTIFICATE_BEGIN, its record's name and an escaped line break. After the document
 * may come the names of certificates that the leader cannot decrypt, each preceded by PROXY_FILE_MARK. The agent keeps
 * those from its previous file. */
#ifndef CONCLAVE_WIRE_OVERLAY_PROXY_FILE_H
#define CONCLAVE_WIRE_OVERLAY_PROXY_FILE_H

#include <inttypes.h>

#include "base/buf.h"
#include "base/hash.h"

/* The proxy redirects a request of this user agent to this location if none of the sites' routers matches it. */
#define SITE_CHECK_USER_AGENT  "conclave-site-check"
#define SITE_UNROUTED_LOCATION "conclave:unrouted"

/* A request for a router's twin has this method, and the router's ID as its path. For a TCP router, the ID is also the
 * first label of the server name. It is redirected to SITE_UNROUTED_LOCATION if the proxy lacks the twin. */
#define TWIN_METHOD    "CONCLAVE"
#define TWIN_ID_FORMAT "%016" PRIx64
#define TWIN_DOMAIN    ".conclave-check.invalid"

/* The proxy's health check has a second path, in which the agent replaces the zeros with a version of the file. The
 * proxy responds to that path with 404 until it has loaded that version. */
#define PROXY_CHECK_VARIABLE      "TRAEFIK_ENTRYPOINTS_CONCLAVE_ADDRESS"
#define PROXY_VERSION_PATH_FORMAT "/conclave-routes/%016" PRIx64
#define PROXY_VERSION_PATH_BLANK  "/conclave-routes/0000000000000000"

#define PROXY_FILE_MOUNT      "/run/conclave-proxy" /* in the container */
#define PROXY_FILE_MARK       '\001'
#define PROXY_FILE_BYTES_MAX  (256u << 20)
#define PROXY_FILE_COPIES_MAX 100

#define PROXY_CERTIFICATES_BEGIN ",\"tls\":{\"certificates\":["
#define PROXY_CERTIFICATE_BEGIN  "\n{\"certFile\":"
#define PROXY_CERTIFICATES_END   "]}"
#define PROXY_DOCUMENT_END       "}\n"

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
/* Appends the document of `part`, with the certificates of `previous` that it names. Returns false if it is malformed
 * or the result does not fit. */
bool proxy_file_keep_certificates(const struct buf *part, const struct buf *previous, struct buf *ret);

#endif
