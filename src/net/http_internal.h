/* SPDX-License-Identifier: Apache-2.0
 * A request that has no connection, with which a server calls one of its own handlers. The handler must end it with
 * http_reply, now or later. */
#ifndef CONCLAVE_NET_HTTP_INTERNAL_H
#define CONCLAVE_NET_HTTP_INTERNAL_H

#include "net/http.h"

/* `cause` is an enum err_cause, or 0 if it follows from the status. The body is borrowed. */
typedef void (*http_responded)(void *ctx, int status, int cause, const void *body, size_t len);

/* Copies the target, whose path must need no decoding, and takes over the body. `method` and `field`, which may be
 * NULL, are borrowed. */
const struct http_request *http_internal_request(const char *method, const char *target, const struct http_field *field,
                                                 struct buf *body, http_responded responded, void *ctx);

#endif
