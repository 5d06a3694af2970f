/* SPDX-License-Identifier: Apache-2.0
 * Reads the answer of an HTTP server. The bytes may come from anybody, in pieces of any size.
 * Headers and body are thrown away unless the caller gives them a buffer. Only for src/net and libmesos.so. */
#ifndef CONCLAVE_NET_HTTP_RESPONSE_H
#define CONCLAVE_NET_HTTP_RESPONSE_H

#include <llhttp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define HTTP_RESPONSE_HEAD_MAX (64u << 10) /* bytes before the end of the headers */

struct http_response {
    llhttp_t parser;
    size_t head_bytes;
    int status;         /* 0 until its headers are complete; one of 1xx only announces another, but for 101 */
    bool done;          /* there is nothing more to read */
    bool whole;         /* and the body has ended as it should */
    struct buf *fields; /* names and values in turn, each with a terminator; may be NULL */
    struct buf *body;   /* may be NULL */
};

void http_response_init(struct http_response *r);
/* Reads on until `done`. ERR_PARSE: it is no HTTP; ERR_LIMIT: its headers do not end; then there is no status. */
int http_response_feed(struct http_response *r, const uint8_t *data, size_t len, struct err *err);
/* Returns the value of a header in the `fields` of a response, or NULL. */
const char *http_fields_find(const struct buf *fields, const char *name);

#endif
