/* SPDX-License-Identifier: Apache-2.0
 * An HTTP/1.1 server on a uv loop. Requests come whole, with a bounded head and body. Answers go out at once or as a
 * stream of chunks, now or in a later turn of the loop.
 *
 * The application sees exchanges. An exchange is one request and its answer. Its handle is valid until the application
 * ends it (http_reply, http_stream_end, http_abort), or until its `closed` callback is called. So a handle may be kept
 * across turns of the loop: to answer an exchange whose peer has gone is allowed and does nothing.
 *
 *   handler(request) --> http_reply                                   one answer with Content-Length
 *                    \-> http_stream_begin -> http_stream_chunk* -> http_stream_end
 *                     \> http_abort                                   connection cut without an answer
 *   closed(ctx)  the peer went away, or the connection was cut at a bound, before the application had finished
 *
 * Requests of one connection are handed out one at a time. A pipelined request is parsed only after the answer before
 * it is queued, so answers never change order. http_overlap.h has an exception, which keeps the order too.
 *
 * The server itself refuses what is malformed or too large, before the application sees it:
 *
 *   400  bare CR or LF, folded lines and control characters in the head, a space before a colon, a missing or second
 *        Host, Content-Length twice or beside Transfer-Encoding, codings other than one "chunked", chunk extensions
 *        over 1 KiB
 *   413  a body over the limit                        503  all bodies together over body_bytes_total_max
 *   417  Expect other than 100-continue               501  CONNECT
 *   431  a head over 64 KiB                           505  versions other than 1.0 and 1.1
 *
 * A slow head or body gets 408. A slow reader is cut by time, and the reader of a stream also by backlog.
 *
 * A connection over the maximum takes the place of the one that has been idle longest. Otherwise it replaces the one
 * that has been sending a head or body longest, if that took a tenth of head_timeout_ms. If there is neither, it gets
 * 503, unless it asks for a path below kept_path.
 *
 * Every function below copies its arguments and reaches the connection only through the exchange. Every callback hands
 * over memory of the exchange. So connections can move to I/O threads later, and the exchange stays as a mailbox on the
 * application's thread. For that the application must hold no pointer into a request longer than is said below, and
 * take http_stream_backlog for a recent value, not an exact one. */
#ifndef CONCLAVE_NET_HTTP_H
#define CONCLAVE_NET_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "net/address.h"
#include "net/net.h"
#include "net/tls.h"

struct http_server;
struct http_exchange;

struct http_field {
    const char *name;
    const char *value;
};

/* Valid until the exchange is answered, its stream is begun, or `closed` has returned. All strings are terminated and
 * free of control characters. */
struct http_request {
    struct http_exchange *exchange;
    const char *method; /* "GET", "POST", as sent */
    const char *target; /* as sent, without "http://host" when it had that: "/a%20b?x=1" */
    const char *path;   /* percent-decoded, begins with '/' (or is "*"); routes must refuse ".." themselves */
    const char *query;  /* as sent, behind '?', or "" */
    const struct http_field *fields; /* in order; values without surrounding spaces; repeated names stay apart */
    size_t field_n;
    const uint8_t *body; /* never NULL */
    size_t body_len;
    const char *peer; /* "127.0.0.1:4711" */
    unsigned minor;   /* of HTTP/1.x: 0 or 1 */
    bool keep_alive;  /* the connection will serve another request */
    bool secure;      /* it came over TLS */
    bool loopback;    /* from a loopback address */
    bool local;       /* over the Unix socket, from the user `uid` */
    uint32_t uid;
    struct tls_identity identity; /* in the client's certificate; TLS_NOBODY: it showed none */
    void *note;                   /* http_request_note, or NULL */
    void *arguments;              /* http_request_arguments, or NULL */
};

struct http_limits {
    size_t head_bytes_max;           /* request line, header lines and trailers together; 64 KiB */
    size_t extension_bytes_max;      /* chunk extensions of a request; 1 KiB */
    size_t body_bytes_max;           /* 4 MiB */
    size_t body_bytes_total_max;     /* request bodies held by all connections of the server; 256 MiB */
    size_t answer_bytes_total_max;   /* output that waits for readers; beyond it long answers are a 503; 256 MiB */
    size_t stream_backlog_bytes_max; /* bytes a stream may be behind before it is cut; 4 MiB */
    unsigned connections_max;        /* 4,096; up to an eighth more, at most 64, while they are refused */
    const char *kept_path;           /* requests below it are answered over the maximum too; borrowed; NULL: none */
    unsigned head_timeout_ms;        /* first byte of a request to the end of its head; 10 s */
    unsigned body_timeout_ms;        /* end of the head to the end of the body; 30 s */
    unsigned idle_timeout_ms;        /* without a request under way; 75 s */
    unsigned write_timeout_ms;       /* output waits and the peer takes none of it; 60 s */
    unsigned stream_timeout_ms;      /* the same for streams; 60 s */
    size_t body_bytes_exempt;        /* at the start of each body, not counted toward the total; 0 */
    /* Returns the owner (http_share.h) of a larger body from its headers. Gets the handler's context. May be NULL. */
    uint64_t (*body_owner)(void *ctx, const struct http_request *head);
};

/* Fills in the defaults named above. */
void http_limits_default(struct http_limits *limits);

struct http_stats {
    uint64_t accepted;     /* connections, those over the maximum too */
    uint64_t refused;      /* connections over the maximum */
    uint64_t requests;     /* handed to the application */
    uint64_t bad_requests; /* answered by the server itself with 4xx or 5xx */
    uint64_t timeouts;     /* connections cut by any of the timeouts, the idle one excepted */
    uint64_t idle_closed;  /* idle connections that made room for others */
    uint64_t streams_cut;  /* streams cut at their backlog */
    uint64_t bytes_in;     /* received */
    uint64_t bytes_out;    /* taken by the kernel */
    unsigned connections;  /* now */
    unsigned idle;         /* of them: without a request under way */
    unsigned streams;      /* now */
};

/* Listens on `address` (numeric; port 0 takes a free one) and calls `handler` for each request, on the loop. `limits`
 * may be NULL for the defaults, and is copied. *ret_server is valid until http_server_close has called back. Fails with
 * ERR_INVALID (not numeric), ERR_IO (bind, listen; the text names the address) or ERR_NOMEM. */
int http_server_open(struct net *net, const struct address *address, const struct http_limits *limits,
                     void (*handler)(void *ctx, const struct http_request *request), void *ctx,
                     struct http_server **ret_server, struct err *err);

/* Answers HTTPS beside HTTP, on the same port. `tls` is borrowed until the server has closed. */
void http_server_use_tls(struct http_server *server, struct tls *tls);
/* Also listens on a new Unix socket, which its owner and `group` may open. The group need not exist. ERR_IO. */
int http_server_listen_local(struct http_server *server, const char *path, const char *group, struct err *err);
/* Also listens on a second address, once. ERR_INVALID, ERR_IO. */
int http_server_listen_also(struct http_server *server, const struct address *address, struct err *err);
/* Cuts every stream with a note for which `keep` returns false. */
void http_server_review(struct http_server *server, bool (*keep)(void *ctx, const void *note), void *ctx);
/* The address listened on, with the port that was really bound. */
const struct address *http_server_address(const struct http_server *server);

void http_server_stats(const struct http_server *server, struct http_stats *ret);

/* Stops listening and ends every connection; output already queued gets one attempt to be written. Exchanges not
 * finished: `closed` fires where it was set; the others stay valid until they are answered, as always. `done` (may be
 * NULL) fires once, from the loop, after all that; the server's memory is gone then. */
void http_server_close(struct http_server *server, void (*done)(void *ctx), void *ctx);

/* Gives the exchange `size` bytes for the application, once. They live as long as it does. NULL without memory. */
void *http_request_note(const struct http_request *request, size_t size);
/* The same for the parsed arguments of the request. A second call frees the memory of the first. */
void *http_request_arguments(const struct http_request *request, size_t size);
/* The first header named `name` (any case), or NULL. */
const char *http_request_header(const struct http_request *request, const char *name);
/* The `nth` (from 0) header named `name`, or NULL: for headers that may be repeated, such as Accept. */
const char *http_request_header_nth(const struct http_request *request, const char *name, size_t nth);

/* Whether a Content-Type names this media type, with parameters ("; charset=utf-8") or without. */
bool http_type_is(const char *value, const char *type);

/* Percent-decodes text[0..len) into out[0..size), terminated; `plus` makes '+' a space (queries). Returns 0,
 * ERR_PARSE for a bad escape, an encoded NUL or a NUL, ERR_LIMIT when it does not fit. */
int http_percent_decode(const char *text, size_t len, bool plus, char *out, size_t size);
/* Appends the text as one component of a URL, percent-encoded. */
void url_component(const char *text, struct buf *ret);
/* Decodes the first value of `name` in a query ("a=1&b=x%20y"). As above, or ERR_NOT_FOUND; "name" without '=' is
 * found with an empty value. */
int http_query_get(const char *query, const char *name, char *out, size_t size);

/* Has the answer say "Connection: close". */
void http_close_after(const struct http_request *request);

/* Lets the page that sent the request read the answer (CORS). The caller has judged its Origin. */
void http_allow_origin(const struct http_request *request);

/* Has a 200 of type application/json sent as the script `callback(...);`, which pages of other origins may load
 * (JSONP). The caller has judged the Referer and the callback. */
#define HTTP_CALLBACK_BYTES 128
void http_allow_script(const struct http_request *request, const char *callback);

/* Answers and ends the exchange; the handle is dead when it returns. Content-Length is always sent, but for 1xx, 204
 * and 304, which have no body. Content-Type is sent only when it is among `fields`. Date, Connection and framing
 * headers are the server's and must not be among them. To HEAD the same is sent without the body. Copies everything. A
 * field with a bad name, or a control character in its value, turns the answer into a plain 500. So input that is
 * echoed into a header cannot split an answer. */
void http_reply(struct http_exchange *x, int status, const struct http_field *fields, size_t field_n, const void *body,
                size_t len);
/* As http_reply with `text` as text/plain, or an empty body without Content-Type when text is NULL or "". */
void http_reply_text(struct http_exchange *x, int status, const char *text);

/* The same with a formatted text, which is cut at 1 KiB. */
void http_reply_format(struct http_exchange *x, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Every response with a status of 400 or above has a Conclave-Error header, which by default follows from the status.
 * Call this before the reply to send a more specific code. `cause` is an enum err_cause (base/err_cause.h).
 * ERR_CAUSE_OVERLOADED also closes the connection, so that no pipelined request overtakes the rejected one. */
void http_set_error_cause(struct http_exchange *x, int cause);
/* Answers 200 with the body and frees it. A buffer that has failed gives 500. */
void http_reply_buffer(struct http_exchange *x, const char *type, struct buf *body);

/* Sends status and headers with Transfer-Encoding: chunked; to HTTP/1.0 without framing, ended by close. Releases the
 * request's memory and exempts the connection from the idle timeout. The stream goes on whatever `Connection` the
 * request had. On a bad field as in http_reply: 500 goes out, and `closed` fires as when the peer had gone. */
void http_stream_begin(struct http_exchange *x, int status, const struct http_field *fields, size_t field_n);

/* Sends data[0..len), len > 0, as exactly one chunk, its length line and its bytes in one write. Copies. ERR_BUSY: the
 * backlog would pass its maximum. Nothing of the chunk is sent, the connection is being cut, and `closed` will fire
 * from the loop. ERR_CLOSED: that has happened already, or the peer has gone. */
int http_stream_chunk(struct http_exchange *x, const void *data, size_t len);

/* Bytes given to this connection which the kernel has not taken yet. */
size_t http_stream_backlog(const struct http_exchange *x);

/* Whether a chunk of `len` bytes may wait for this peer: at most `max` bytes wait then, or it is the only one that
 * does. Tries the kernel before it says no. True when the peer has gone. */
bool http_stream_has_room(struct http_exchange *x, size_t len, size_t max);

/* Cuts the connection of a reader that is too far behind: `closed` fires from the loop. */
void http_stream_cut(struct http_exchange *x);

/* Calls back once, from the loop, when the kernel has taken everything that was given to this stream. A second call
 * replaces the first; what was set is forgotten with the exchange. */
void http_stream_on_drained(struct http_exchange *x, void (*drained)(void *ctx), void *ctx);

/* Sends the last chunk and ends the exchange; the handle is dead when it returns. The connection serves the next
 * request when it is a keep-alive one. */
void http_stream_end(struct http_exchange *x);

/* Cuts the connection without an (or the rest of an) answer and ends the exchange: for an outcome that is unknown. */
void http_abort(struct http_exchange *x);

/* Sets what is called, once and from the loop, when the connection is gone before the exchange was ended. The handle is
 * dead from then on and must not be used in the callback (the request's memory is valid until it returns). Without one
 * (NULL), the exchange outlives its connection until it is ended. If the connection has gone already, the callback
 * fires in a later turn. A peer that only closed its sending side still gets a plain answer; it counts as gone once a
 * stream is begun. */
void http_exchange_on_closed(struct http_exchange *x, void (*closed)(void *ctx), void *ctx);

/* A number that no other exchange of this process has, for logs. */
uint64_t http_exchange_id(const struct http_exchange *x);

#endif
