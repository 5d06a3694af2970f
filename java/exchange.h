/* SPDX-License-Identifier: Apache-2.0
 * HTTP requests to one endpoint of the v1 API, one at a time on one connection. An answer is either short, or an
 * endless stream of RecordIO records. */
#ifndef CONCLAVE_JAVA_EXCHANGE_H
#define CONCLAVE_JAVA_EXCHANGE_H

#include "channel.h"
#include "net/http_response.h"
#include "wire/recordio.h"

/* What all requests of a driver have in common. */
struct endpoint {
    const char *path;
    SSL_CTX *tls;       /* NULL for plain HTTP */
    struct buf headers; /* whole lines */
};

/* `credential` is a Credential message, or absent. A CA in the environment turns HTTPS on, too.
 * The caller calls endpoint_done after a failure as well. */
int endpoint_init(struct endpoint *e, const char *path, bool https, struct span credential, struct err *err);
/* The same without TLS and without a credential. */
void endpoint_init_plain(struct endpoint *e, const char *path);
void endpoint_done(struct endpoint *e);

struct exchange {
    const struct endpoint *endpoint;
    struct address server;
    struct channel channel;
    struct http_response response;
    struct buf fields, body;
    struct recordio_decoder records;
    struct span unread; /* the part of `body` that `records` has not seen */
};

void exchange_init(struct exchange *x, const struct endpoint *endpoint);
/* Frees everything. The exchange can be opened again. */
void exchange_close(struct exchange *x);
int exchange_open(struct exchange *x, const struct address *server, uint64_t deadline_ms, struct err *err);
/* Returns whether the last answer is complete and the server has kept the connection open. */
bool exchange_is_reusable(struct exchange *x);
/* Sends a POST, or a GET if `body` is absent. `stream_id` may be NULL. */
int exchange_send(struct exchange *x, const char *stream_id, struct span body, uint64_t deadline_ms, struct err *err);

/* Reads a short answer and returns its status, or an error. After ERR_TIMEOUT it can be called again. */
int exchange_finish(struct exchange *x, uint64_t deadline_ms, struct err *err);
/* Reads the next record of a stream without waiting. The record is valid until the next call.
 * ERR_TIMEOUT means that none is complete yet, and ERR_INVALID that the status is not 200. */
int exchange_next_record(struct exchange *x, struct span *ret, struct err *err);

/* Returns a header of the answer, or NULL. */
const char *exchange_header(const struct exchange *x, const char *name);
/* Puts the status and text of the answer into *err, and returns ERR_INVALID. */
int exchange_describe(const struct exchange *x, struct err *err);

#endif
