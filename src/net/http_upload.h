/* SPDX-License-Identifier: Apache-2.0
 * Requests that last: those whose body is a stream, and those whose answer may take any time.
 *
 * An upload is a chunked request that reaches the handler with only the beginning of its body. The application asks
 * for each further piece, so a slow consumer slows the client down. An upload has no limit of length or time. It may be
 * answered at any moment, and its connection serves no further request. */
#ifndef CONCLAVE_NET_HTTP_UPLOAD_H
#define CONCLAVE_NET_HTTP_UPLOAD_H

#include "net/http.h"

typedef bool (*http_upload_ready)(const uint8_t *body, size_t len);
typedef void (*http_upload_piece)(void *ctx, const uint8_t *data, size_t len);

/* Makes requests of this Content-Type uploads. The usual limits hold until `ready` accepts what has come. */
void http_server_take_uploads(struct http_server *server, const char *type, http_upload_ready ready);
/* Returns false if the body is complete, as that of an ordinary request is. Otherwise it drops the body so far, and
 * `piece` is called once, later. The last piece may be empty. Broken framing cuts the connection. */
bool http_upload_more(struct http_exchange *x, http_upload_piece piece, void *ctx);
/* Lets a peer that closes its sending side count as gone, so that `closed` fires while the answer is awaited. */
void http_exchange_watch_peer(struct http_exchange *x);

#endif
