/* SPDX-License-Identifier: Apache-2.0
 * Sends one HTTP request from a uv loop, on a connection of its own. Masters ask each other and their agents with it.
 * Nothing blocks, time and memory are bounded, and redirects are not followed. */
#ifndef CONCLAVE_NET_HTTP_CLIENT_H
#define CONCLAVE_NET_HTTP_CLIENT_H

#include "net/http.h"

struct http_client; /* opaque */

struct http_client_request { /* it is copied */
    const char *address;     /* HOST:PORT; a name is resolved */
    const char *method;      /* NULL: GET */
    const char *target;      /* "/path?query", already encoded */
    const struct http_field *fields;
    size_t field_n;
    const void *body;
    size_t body_len;
    unsigned timeout_ms; /* for the whole answer, or for each piece */
    unsigned connect_ms; /* for the connection and its handshake; 0: they count towards timeout_ms */
    int window_bytes;    /* not 0: about this much of the answer is in flight, so that it fills no queue on the path */
    size_t answer_bytes_max;
    struct tls *tls;          /* not NULL: HTTPS with our certificate, */
    struct tls_expect expect; /* to a server whose certificate says this; all zero: any master */
    size_t bytes_per_s;       /* the most that `piece` gets; 0: no limit */
    /* If this is set, it gets the body of a 200 answer in pieces of any total length. After each piece nothing more is
     * read until http_client_resume. */
    void (*piece)(void *ctx, const uint8_t *data, size_t len);
};

struct http_client_answer { /* borrowed until the callback returns */
    struct err err;         /* code 0: the answer is complete */
    bool sent;              /* the server may have received the request */
    int status;             /* 0 unless the answer is complete */
    const uint8_t *body;    /* never NULL */
    size_t body_len;
};

typedef void (*http_client_done)(void *ctx, const struct http_client_answer *answer);

/* `done` is called once, later, from the loop. Returns NULL without memory, and then it is never called. */
struct http_client *http_client_start(struct net *net, const struct http_client_request *request, http_client_done done,
                                      void *ctx);
/* Returns a header of the answer, or NULL. It is valid from the first piece until `done` returns. */
const char *http_client_header(const struct http_client *client, const char *name);
void http_client_resume(struct http_client *client);
/* Gives the request up. It is allowed only before `done`, which is not called any more. */
void http_client_stop(struct http_client *client);

#endif
