/* SPDX-License-Identifier: Apache-2.0
 * One request in its handler, and the functions that answer it. Nothing here knows the routes. */
#ifndef CONCLAVE_SCHEDULER_API_CALL_H
#define CONCLAVE_SCHEDULER_API_CALL_H

#include "base/queue.h"
#include "net/api/arguments.h"
#include "net/http.h"
#include "net/http_accept.h"
#include "net/operator/files.h"
#include "scheduler/agents/agents.h"
#include "scheduler/frameworks/sessions.h"
#include "scheduler/node/parts.h"
#include "scheduler/offers/offers.h"
#include "scheduler/offers/planning.h"
#include "scheduler/reader/reader.h"
#include "wire/arena.h"
#include "wire/rights.h"

#define CALL_ANSWER_MAX (256u << 20) /* bytes of one answer, and of what it is made from */

/* What the modules of the API remember between calls. api.c opens and closes each, and only its module looks inside. */
struct api_modules {
    struct answers *answers;
    struct app_streams *app_streams;
    struct deployer *deployer;
    struct diffs *diffs;
    struct event_streams *event_streams;
    struct file_reads *file_reads;
    struct file_source *log_files;
    struct large_calls *large_calls;
    struct relays *relays;
    struct series *series;
    struct shown_revisions *shown_revisions;
    struct subscribers *subscribers;
    struct surveys *surveys;
    struct write_gate *write_gate;
};

/* What a call adds to its request if it is a step of a deployment (deployments/deployer.h). */
struct call_step {
    Conclave__Log__DeploymentStep *progress; /* is recorded by the call's command; NULL for a dry run */
    char **replaces;                         /* as the parameter of that name, without a limit on its length */
    size_t replace_count;
    size_t remove_count;  /* the first of those are removed by the same command */
    const bool *no_start; /* for each put, or NULL */
};

struct call {
    struct master_parts *parts;
    struct leader *lead; /* of `parts` */
    const struct http_request *request;
    struct http_exchange *x;     /* the handler answers it, now or later */
    const struct caller *caller; /* whose call it is; it lives as long as the exchange */
    const char *principal;       /* its name; "" in a cluster without principals */
    struct arena *arena;         /* its memory lives until the handler returns */
    uint64_t index; /* not 0: sent as Conclave-Index, the position that a read with Conclave-Read was served at */
    bool stale;     /* with an index: this master may have missed changes (freshness.h) */
    struct http_server *server;
    const struct api_modules *modules;
    const struct api_operation *operation; /* NULL outside /conclave/v1 */
    const struct api_args *args;           /* of the operation; valid until the call is answered */
    const struct call_step *step;          /* NULL for a client's request; valid until the call is answered */
};

void call_reply_text(const struct call *call, int status, const char *text);
void call_reply_format(const struct call *call, int status, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* 200 with a JSON text, or 413 if the buffer took not all of it. */
void call_reply_json(const struct call *call, const struct buf *body);
void call_reply_body(const struct call *call, const char *type, const struct buf *body); /* of any Content-Type */
/* Says why leader_propose has returned `rc`. */
void call_reply_not_proposed(const struct call *call, int rc);
/* 307 to the leader, or 503 while none is known. */
void call_reply_elsewhere(const struct call *call);
/* Reads a query parameter that the router has not parsed, and leaves *ret unchanged if it is missing. Returns false
 * after a 400 response if it does not fit into `size` bytes. */
bool call_query_text(const struct call *call, const char *name, char *ret, size_t size);
/* Appends "&NAME=VALUE" for each raw parameter of the operation, for an agent to validate. Returns false likewise. */
bool call_query_forward(const struct call *call, struct buf *target);
/* Parses the body as the operation's request message into the call's arena. Unknown fields are an error. */
const void *call_body(const struct call *call, struct err *err);
/* The same, but returns NULL after sending the error response. */
const void *call_body_or_reply(const struct call *call);

/* Replies with an error that has a specific enum err_cause. */
void call_reply_cause(const struct call *call, int status, int cause, const char *text);

/* Whether the request comes from the conclave command of any release. Never base a permission on this. */
bool call_is_from_cli(const struct call *call);

/* Returns the one agent with that id or host name. NULL: the call is answered. */
const struct agent *call_machine(const struct call *call, const char *text);

/* These need no call, because they may come later: */

/* 200 with the message as JSON, or 413. */
void reply_message(struct http_exchange *x, const ProtobufCMessage *message);
/* 503 with Retry-After. */
void reply_unavailable(struct http_exchange *x, const char *text);
/* The same with the code OVERLOADED, which promises that the request had no effect. It closes the connection. */
void reply_overloaded(struct http_exchange *x, const char *text);
/* The same for a command that may still commit. It is never 307, because the client would repeat it. */
void reply_outcome_unknown(struct http_exchange *x);
/* 503 because this master knows no leader. */
void reply_no_leader(struct http_exchange *x);
/* 503 for an enum err_code. */
void reply_unavailable_code(struct http_exchange *x, int rc);
/* Tells a framework why leader_propose has returned `rc`. */
void reply_proposal_refused(struct http_exchange *x, int rc);
/* 307 to the same target at `leader`, a HOST:PORT. */
void reply_redirect(const struct http_request *request, const char *leader);

#endif
