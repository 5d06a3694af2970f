/* SPDX-License-Identifier: Apache-2.0
 * A blocking HTTP connection with one request at a time. A lost connection or a minute of silence ends the program. */
#ifndef CONCLAVE_TESTS_CALLS_EXCHANGE_H
#define CONCLAVE_TESTS_CALLS_EXCHANGE_H

#include "net/http_response.h"

struct exchange {
    const char *address; /* IP:PORT */
    int fd;              /* -1: the next request connects */
    struct http_response response;
    struct buf request, fields, body;
};

void exchange_init(struct exchange *x, const char *address);
void exchange_done(struct exchange *x);
void exchange_close(struct exchange *x);
/* A POST, or without a body a GET. Each line of `headers` ends with CRLF. */
void exchange_send(struct exchange *x, const char *path, const char *headers, const struct buf *body);
/* Reads once. False: nothing has come, and `wait` is false. */
bool exchange_read(struct exchange *x, bool wait);
/* Waits for the whole answer, or for the first bytes of a chunked one. Returns its status. */
int exchange_wait(struct exchange *x);
/* The value of a header of the answer, or NULL. */
const char *exchange_header(const struct exchange *x, const char *name);
/* Prints the request and its answer, and ends the program. */
_Noreturn void exchange_fail(const struct exchange *x, const char *why);

#endif
