/* SPDX-License-Identifier: Apache-2.0
 * One HTTP connection without a socket. Received bytes go in and requests come out; answers (http.h) go in and bytes to
 * send come out. It knows no clock and no loop: http_server.c has those, and tests and fuzzers have their own. Inside
 * src/net only.
 *
 *            first byte         head complete            body complete
 *   IDLE ----------------> HEAD ---------------> BODY ---------------> ANSWER --stream_begin--> STREAM
 *    ^                      |                      |                     |                       |
 *    |                      +---- refused ---------+                     |                       |
 *    |                                |                                  |                       |
 *    +------------- keep-alive -------|----------------------------------+-----------------------+
 *                                     v                                  v
 *                                  LINGER                        CLOSE (last answer)      CUT (from anywhere)
 *
 * In IDLE, HEAD and BODY it takes input; in ANSWER and STREAM http_server.c keeps what it receives until an answer is
 * queued; in LINGER and later input is thrown away. CLOSE: send the output, then close. LINGER: the same, but the peer
 * may still be sending. So read and drop for a while, or the reset that a close would cause takes the answer with it.
 * CUT: close now. */
#ifndef CONCLAVE_NET_HTTP_CONN_H
#define CONCLAVE_NET_HTTP_CONN_H

#include <llhttp.h>

#include "base/buf.h"
#include "base/ranking.h"
#include "net/http.h"
#include "net/http_internal.h"
#include "net/http_scan.h"
#include "net/http_share.h"
#include "net/http_upload.h"
#include "net/net_task.h"

#define HTTP_PEER_TEXT_MAX   64
#define HTTP_REPLY_BYTES_MAX ((size_t)256 << 20) /* a plain answer; beyond it the answer becomes a 500 */

enum http_phase {
    PHASE_IDLE,
    PHASE_HEAD,
    PHASE_BODY,
    PHASE_ANSWER,
    PHASE_STREAM,
    PHASE_CLOSE,
    PHASE_LINGER,
    PHASE_CUT
};

/* What the connections of one server have in common. */
struct http_shared {
    struct http_limits limits;
    struct http_stats stats;
    size_t body_bytes; /* request bodies held now, all connections */
    size_t out_bytes;  /* output that waits for readers, likewise */
    unsigned owed;     /* the sum of that of all connections */
    char date[32];     /* value of the Date header, or empty for none; the shell keeps it fresh */
    const char *fixed; /* header lines of every answer, each with CRLF before it, or NULL */
    /* Runs the task at the end of the turn; must work after the server has gone. */
    void (*defer)(void *defer_ctx, struct net_task *task);
    void *defer_ctx;
    const char *upload_type; /* NULL: the server takes no uploads */
    http_upload_ready upload_ready;
    struct ranking owners;                                             /* http_share.c */
    uint64_t (*body_owner)(void *conn_ctx, struct http_request *head); /* may be NULL */
};

struct http_conn_hooks {
    /* A whole request. Answering from inside is allowed. */
    void (*request)(void *ctx, const struct http_request *request);
    /* There is output to send, or the phase has changed: act at the end of the turn. Never acts at once. */
    void (*wake)(void *ctx);
    /* Hands as much output to the kernel as it takes now. */
    void (*flush)(void *ctx);
    /* Bytes taken out of `out` which the kernel has not got yet. */
    size_t (*in_flight)(void *ctx);
};

struct http_conn {
    struct http_shared *shared;
    const struct http_conn_hooks *hooks;
    void *ctx;                      /* of the hooks */
    struct http_exchange *exchange; /* being read, answered or streamed, or NULL */
    struct buf out;                 /* to be sent; the shell takes from it */
    struct http_owner *owner;       /* NULL: exempt from shares */
    size_t held[HTTP_SHARE_KINDS];
    struct queue earlier; /* exchanges that `exchange` overlaps (http_overlap.h), the oldest first */
    unsigned owed;        /* their answers, and those that wait behind them */
    bool postponed;       /* `exchange` is handed out when there are none */
    llhttp_t parser;
    struct http_scan scan;
    enum http_phase phase;
    uint64_t phase_n;     /* grows with every change of phase: how the shell notices progress */
    size_t framing_bytes; /* of a chunked body: everything that is not body */
    size_t extension_bytes;
    const uint8_t *feed_begin; /* while llhttp runs: what it was given */
    uint8_t feed_before;       /* the byte before feed_begin */
    bool message_done;         /* llhttp has seen the end of the request */
    bool peer_half_closed;     /* no more input will come */
    int fault_status;          /* set by a parser callback: answer this */
    int fault_cause;
    const char *fault_reason;
    char peer[HTTP_PEER_TEXT_MAX];
};

/* All of these are borrowed until the connection is freed. */
void http_conn_init(struct http_conn *c, struct http_shared *shared, const struct http_conn_hooks *hooks, void *ctx,
                    const char *peer);
/* Frees what it holds and leaves an unfinished exchange behind as http.h says. */
void http_conn_done(struct http_conn *c);

/* Takes input; returns how many bytes. Less than `len` means: come again with the rest when the phase takes input. */
size_t http_conn_in(struct http_conn *c, const uint8_t *data, size_t len);
bool http_conn_takes_input(const struct http_conn *c);
/* The peer has closed its sending side. */
void http_conn_eof(struct http_conn *c);
/* The phase has lasted too long: 408 in HEAD and BODY, CLOSE in IDLE, else CUT. */
void http_conn_timeout(struct http_conn *c);

/* The kernel has taken all output, and a stream may wait for that. Not from inside a call of the application. */
void http_conn_drained(struct http_conn *c);

/* Output was added or taken: counts what waits now. */
void http_conn_count(struct http_conn *c);

/* http_share.c */
void http_conn_assign(struct http_conn *c, uint64_t owner);
/* Sets how much of a resource the connection holds. */
void http_conn_hold(struct http_conn *c, unsigned kind, size_t amount);
bool http_conn_may_take(const struct http_conn *c, unsigned kind, size_t amount, size_t available);

/* http_overlap.c */
static inline bool http_conn_owes(const struct http_conn *c) {
    return c->owed > 0;
}
/* Hands out a postponed request if its time has come. Not from inside a call of the application. */
void http_conn_resume(struct http_conn *c);
/* In ANSWER: whether the next request may begin, and the step to IDLE that lets it. */
bool http_conn_may_overlap(const struct http_conn *c);
void http_conn_overlap(struct http_conn *c);
/* Returns where the answer of `x` is written, or for NULL what follows all answers. */
struct buf *http_conn_output(struct http_conn *c, const struct http_exchange *x);
/* The answer of `x` is written, so what has waited behind it moves up. False: memory was short. */
bool http_conn_answered(struct http_conn *c, struct http_exchange *x);
void http_conn_overlap_done(struct http_conn *c);

/* For http_answer.c. */
void http_conn_set_phase(struct http_conn *c, enum http_phase phase);
/* Answers `status` with a line of text, and lingers. The exchange, if any, must be one still being read. */
void http_conn_refuse(struct http_conn *c, int status, const char *reason);
/* The same with a specific enum err_cause. */
void http_conn_refuse_for(struct http_conn *c, int status, int cause, const char *reason);

/* A request and its answer; http_answer.c. Fields are private to the files of a connection. */
struct http_exchange {
    uint32_t magic;
    bool streaming;
    bool head_only;         /* HEAD: no body is sent */
    bool chunked;           /* the stream is framed (not for HTTP/1.0) */
    uint8_t minor;          /* of HTTP/1.x */
    bool keep_alive;        /* as the request wanted it */
    size_t body_bytes_held; /* counted in shared->body_bytes */
    uint64_t id;
    struct http_conn *conn; /* NULL once the connection has gone */
    struct buf head;        /* raw head; strings of the request point into it */
    struct buf body;
    struct http_field *fields;
    size_t field_n, field_cap;
    struct http_request request;
    const char *origin;                   /* in `head`: of a page that may read the answer; NULL: none */
    char script[HTTP_CALLBACK_BYTES + 1]; /* JSONP: "callback(", which stands before the body; else "" */
    void (*closed)(void *ctx);
    void *closed_ctx;
    void (*drained)(void *ctx);
    void *drained_ctx;
    http_responded responded; /* only for an internal request, which never has a connection */
    void *responded_ctx;
    bool uploading;  /* it is an upload (http_upload.h) whose body has not ended */
    int error_cause; /* for the Conclave-Error header; 0: it follows from the status */
    bool watches_peer;
    bool overlapped; /* the next request may begin */
    unsigned owed;   /* 0 unless it is in conn->earlier; then its answer and those in `behind` */
    struct queue on_earlier;
    struct buf behind;
    http_upload_piece piece; /* not NULL: the connection takes input although it is in ANSWER */
    void *piece_ctx;
    void (*defer)(void *defer_ctx, struct net_task *task);
    void *defer_ctx;
    struct net_task task; /* the deferred call of `closed` */
};

#define HTTP_EXCHANGE_MAGIC 0x48584348u

/* NULL without memory. */
struct http_exchange *http_exchange_new(struct http_conn *c);
void http_exchange_free(struct http_exchange *x);
/* Frees the memory of the request, keeps the exchange. */
void http_exchange_release(struct http_exchange *x);
void http_exchange_drop_body(struct http_exchange *x);
/* The connection has gone. */
void http_exchange_detach(struct http_exchange *x);

/* Writes a whole answer. False: a field is bad and `out` is unchanged, or memory is short and `out` has failed. */
bool http_answer_write(struct buf *out, const struct http_shared *shared, const struct http_exchange *x, int status,
                       const struct http_field *fields, size_t field_n, const void *body, size_t len, bool keep_alive);

#endif
