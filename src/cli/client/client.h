/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/client finds a cluster and asks it. This header has the HTTP requests to masters and agents. Each
 * is bounded in time and size, so that no command hangs. */
#ifndef CONCLAVE_CLI_CLIENT_CLIENT_H
#define CONCLAVE_CLI_CLIENT_CLIENT_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "cli/client/leader_wait.h"
#include "cli/client/options.h"
#include "net/http.h"
#include "wire/arena.h"

#define CLIENT_ANSWER_MAX (256u << 20) /* bytes of one answer */
#define CLIENT_BATCH_MAX  32

struct answer {
    int status;        /* of HTTP; 0 when no answer came, and then `err` says why */
    bool sent;         /* a connection was open, so the request may have been carried out although no answer came */
    bool relay_failed; /* a master responded that it could not relay the request */
    struct err err;
    int cause;              /* of an error response: an enum err_cause (base/err_cause.h), or 0 */
    unsigned retry_after_s; /* header Retry-After, or 0 */
    struct buf body;
    char location[HOST_PORT_MAX]; /* where the answer redirects to, if that was not followed; else "" */
    uint64_t gone;                /* header Conclave-Gone: bytes at the start of a task's output that were deleted */
    uint64_t size;                /* header Conclave-Size: bytes of that whole file; UINT64_MAX without it */
    char master[HOST_PORT_MAX];   /* MASTER_SELF_HEADER, or "" */
    char members[1024];           /* MASTER_MEMBERS_HEADER, or "" */
};

void answer_done(struct answer *a);
/* Whether credentials or a right are missing, or the server is not trusted. *err then says what to do. */
bool answer_refused(const struct answer *a, struct err *err);
/* Judges what a master's answer means for the cluster. Returns 0 for success, ERR_NO_QUORUM if another master may know
 * more, and otherwise the final error with its text. */
int answer_judge(const struct answer *a, const char *host_port, struct err *err);
/* The same for an error response that the leader has recorded. `cause` is an enum err_cause. */
int client_status_error(int status, int cause, const char *text, struct err *err);

/* Takes the body of a 200 answer as it arrives, so that it may have any length. */
struct body_sink {
    /* `at` counts from the beginning of this answer's body, and `head` has its headers. False ends the request. */
    bool (*take)(void *ctx, const struct answer *head, uint64_t at, const uint8_t *data, size_t len);
    void *ctx;
};

struct request {
    const char *method; /* "GET" */
    const char *path;   /* with the query; api.h fills in the first three members for Conclave's own API */
    const char *body;   /* JSON, or NULL */
    const void *bytes;  /* a body of another type, which `headers` must name; or NULL */
    size_t byte_count;
    const char *headers[4]; /* additional headers; NULL ends them */
    unsigned timeout_ms;
    unsigned connect_ms;          /* for the connection and its handshake; 0: the default */
    bool direct;                  /* never use an alias or a gateway (master_routes.h) */
    bool unverified;              /* by HTTPS, from a server whose certificate cannot be checked yet (ca_fetch.h) */
    bool anonymous;               /* by plain HTTP without credentials, to see whether an agent answers at all */
    bool follow;                  /* follow up to 5 redirects */
    bool keep_alive;              /* only for reads: it may use the connection of an earlier such request */
    const struct body_sink *sink; /* for client_request and client_ask, or NULL; the time limit is that for silence */
    /* Only for reads, or NULL. While no answer begins, these masters are asked who leads, and client_leader_first
     * reorders them. The request is given up if another master leads. They must not be the options of client_ask. */
    struct options *watched;
    /* How client_ask waits for a leader, or NULL if only changes wait, for one election. Each attempt reads the
     * request and the options again, so `on_pause` may change them. */
    struct leader_wait *wait;
    const struct resend *resend; /* set by client_ask */
};

/* Sends the request to one HOST:PORT. Returns 0 when an answer of any status came. Otherwise returns the error, which
 * is also in ret->err. A request that is rejected as OVERLOADED is repeated as Retry-After specifies, for up to six
 * times its timeout and at most a minute. */
int client_request(const char *host_port, const struct request *request, struct answer *ret);
/* Reads a stream from one HOST:PORT, and calls on_line for each whole line, without its newline. The request's time
 * limit is that for silence. Returns 0 when the stream has ended. Otherwise it was refused, it broke, on_line returned
 * false, or the command was interrupted. */
int client_lines(const char *host_port, const struct request *request,
                 bool (*on_line)(void *ctx, const char *line, size_t len), void *ctx, struct err *err);
/* The same for a stream of any bytes. */
int client_bytes(const char *host_port, const struct request *request,
                 bool (*on_bytes)(void *ctx, const uint8_t *data, size_t len), void *ctx, struct err *err);
/* Sends the request to all masters of the options at once, and fills ret[0..master_count). */
void client_request_all(const struct options *o, const struct request *request, struct answer *ret);
/* Sends up to CLIENT_BATCH_MAX reads or dry runs to one HOST:PORT at once, and fills ret[0..count). */
void client_request_batch(const char *host_port, const struct request *requests, size_t count, struct answer *ret);
/* Sends a read to all masters at once. Returns the index of the first that responds, or master_count if none does. */
size_t client_first_responding(const struct options *o, const struct request *request);
/* Replaces the addresses of a saved login with those of the current members. Explicit addresses stay as they are. */
void client_members_use(struct options *o);
/* Tells whether any master of the options answers at all. */
bool client_any_answers(const struct options *o);
/* Asks the leader, and then other responding masters, until one can speak for the cluster. Returns 0 with a 2xx answer
 * in *ret. Otherwise *ret is empty, and the error is the cluster's:
 *   ERR_INVALID, ERR_NOT_FOUND, ERR_IO   as they say
 *   ERR_EXISTS                           the cluster is not in the state that the request expects
 *   ERR_NO_QUORUM                        no master leads, or none answers
 *   ERR_UNKNOWN_OUTCOME                  the change may have been made
 * A change gets one idempotency key for all attempts. If its response is lost, it is resent when the cluster remembers
 * keys, or when its wait is `repeatable`. */
int client_ask(const struct options *o, const struct request *request, struct answer *ret, struct err *err);

/* Reads a message from the leader, because any other master may be behind. ERR_NO_QUORUM: no master leads. Then *ret is
 * what some master still knows, or NULL if none answers. */
int client_ask_leader(const struct options *o, const char *path, const ProtobufCMessageDescriptor *type,
                      struct arena *arena, ProtobufCMessage **ret, struct err *err);

/* Writes the leader's HOST:PORT, as the first master says that knows it. ERR_NO_QUORUM: none does, or none answers. */
int client_leader(const struct options *o, unsigned timeout_ms, char ret[HOST_PORT_MAX], struct err *err);
/* Moves the leader to the front of the options' masters, so that it is asked first. Returns false if no master knows
 * it. Then a master that has answered comes first, because one that hangs would cost a whole time limit. */
bool client_leader_first(struct options *o);

/* Reads the body of a 200 answer as a message into the arena. ERR_IO: another status; ERR_PARSE: another body. */
int answer_message(const struct answer *a, const ProtobufCMessageDescriptor *type, struct arena *arena,
                   ProtobufCMessage **ret, struct err *err);

#endif
