/* SPDX-License-Identifier: Apache-2.0
 * Who may ask an HTTP server of this cluster through a browser. Pure but for the lists that the server gives.
 *
 * Browsers are inside every trusted network, and any page may have its reader's browser send requests here. The page
 * cannot read the answers, but a write needs no reading. With DNS rebinding its host name comes to mean our address,
 * and it may read everything. So the request itself is judged, before it is routed:
 *
 *   Host          an IP address, localhost, or a name that is ours; else 421. Rebinding needs a name of its own.
 *   Origin        this server itself, another one of the cluster, or a name of `http_names`; else 403. Browsers send it
 *                 with every write and with every read whose answer a page wants to see.
 *   OPTIONS       permits these origins to read and write, so that a page goes on at another master; else 405.
 *   Content-Type  of a write: JSON or protobuf, which a page of another origin may send only after a permission by
 *                 OPTIONS; else 415, and 400 for a body without a type. A server may name exceptions.
 *   Referer       of a request with ?jsonp=: a page of one of those origins; else 403. A script tag sends no Origin.
 *                 A foreign page can leave the Referer out, but cannot forge it.
 *
 * Programs that are no browsers name an address or a name of ours, send no Origin, and say what they send. */
#ifndef CONCLAVE_NET_HTTP_GUARD_H
#define CONCLAVE_NET_HTTP_GUARD_H

#include "net/http.h"

#define HTTP_GUARD_LIST_BYTES 4096
#define HTTP_GUARD_WHY_BYTES  512

/* Lists of texts between commas. An element that no longer fits is left out, and is nobody then. */
struct http_guard_list {
    char text[HTTP_GUARD_LIST_BYTES];
    size_t len;
};

struct http_guard_ours {
    struct http_guard_list machine; /* names of this machine and of the cluster's others: good for Host */
    struct http_guard_list named;   /* of the configuration key http_names: good for Host and for Origin */
    struct http_guard_list servers; /* HOST:PORT of the cluster's HTTP servers: good for Origin, their hosts for Host */
    uint16_t port;                  /* that this server listens on */
    bool any_host;                  /* the request has valid credentials, which no page of another origin has */
    uint16_t masters_port;          /* on an agent: that of the masters, whose pages ask it; else 0 */
    bool (*takes)(const char *path, const char *type); /* whether a path takes another Content-Type; may be NULL */
};

/* Adds one text, or several between commas. */
void http_guard_add(struct http_guard_list *list, const char *text);

/* Adds the name that the kernel has for this machine. */
void http_guard_add_machine(struct http_guard_list *list);

/* Fills in what is ours; *ret is empty. */
typedef void (*http_guard_fill)(void *ctx, struct http_guard_ours *ret);

/* 0 when the request may be served, else the status of its refusal, with a text that says what to do. `fill` is called
 * only for a request that names a host or an origin by name. */
int http_guard_judge(const struct http_request *request, http_guard_fill fill, void *ctx,
                     char ret_why[HTTP_GUARD_WHY_BYTES]);

/* The same for a handler: false when the request was refused or was an OPTIONS. It is answered then. */
bool http_guard_admits(const struct http_request *request, http_guard_fill fill, void *ctx);

#endif
