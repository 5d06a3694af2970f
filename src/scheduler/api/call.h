/* SPDX-License-Identifier: Apache-2.0
 * One request in its handler, and the functions that answer it. Nothing here knows the routes. */
#ifndef CONCLAVE_SCHEDULER_API_CALL_H
#define CONCLAVE_SCHEDULER_API_CALL_H

#include <uv.h>

#include "base/queue.h"
#include "net/http.h"
#include "net/http_accept.h"
#include "net/net.h"
#include "operator/files.h"
#include "scheduler/events/ring.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/applied.h"
#include "scheduler/node/archiver.h"
#include "scheduler/node/capacity.h"
#include "scheduler/node/freshness.h"
#include "scheduler/node/issuer.h"
#include "scheduler/node/kept_snapshot.h"
#include "scheduler/node/leader.h"
#include "scheduler/node/members.h"
#include "scheduler/offers/offers.h"
#include "scheduler/offers/planning.h"
#include "scheduler/frameworks/sessions.h"
#include "scheduler/node/shares.h"
#include "scheduler/reader/reader.h"
#include "wire/arena.h"
#include "wire/rights.h"

#define CALL_ANSWER_MAX (256u << 20) /* bytes of one answer, and of what it is made from */
#define FILE_PAGE       (1u << 20)   /* bytes of a file in one answer */
#define FILE_READS_MAX  4            /* at once; further ones are answered 503 */

struct large_calls {
    struct queue waiting;
    unsigned active;
};

#define TALLIED_CALLS 32

struct tallies { /* what this process has seen while it led */
    uint64_t events[EVENT_TYPE_COUNT];
    uint64_t calls[TALLIED_CALLS]; /* of subscribed frameworks, by mesos.v1.scheduler.Call.Type */
};

/* The parts of a master. master.c owns them, and they outlive the API. */
struct master_parts {
    uv_loop_t *loop;
    struct net *net;
    struct tls *tls;      /* NULL: none */
    struct shares shares; /* of file descriptors and memory */
    uint64_t started_wall_ms;
    struct leader *lead;
    struct members *members;
    struct sessions *sessions;
    struct agents *agents;
    struct offers *offers;
    struct planning *planning;
    struct zones *zones;
    struct reader *reader;
    struct issuer issuer;
    struct applied applied;
    struct capacity capacity;
    struct kept_snapshot kept;
    struct archiver archiver;
    struct event_ring events;
    struct event_streams *event_streams; /* of the API, which sets it */
    struct subscribers *subscribers;     /* likewise */
    struct file_source files;            /* likewise: its own log */
    struct tallies tallies;
    struct freshness freshness;
    uint64_t requests_refused; /* with 401 or 403, before their handler */
    struct series *series;     /* NULL once the master closes */

    /* What waits for other processes. */
    unsigned relayed_reads, relayed_changes, relayed_local, relayed_execs; /* relay.c */
    unsigned relayed_volumes;                                              /* likewise */
    struct canvass *canvass;                                               /* api_masters.c; NULL: none is under way */
    bool comparing;                                                        /* api_diff.c */

    /* Work on libuv's pool, which may end after the API. */
    unsigned file_reads;            /* api_files.c, api_archive.c */
    struct large_calls large_calls; /* call_parse.c */
};

struct answers; /* answer.h */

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
    struct answers *answers;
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
/* Leaves *ret alone when the query has no `name`; false, answered with 400, when it is not a number. */
bool call_query_u64(const struct call *call, const char *name, uint64_t *ret);
/* The same for a text, which must fit into `size` bytes. */
bool call_query_text(const struct call *call, const char *name, char *ret, size_t size);
/* The same for one of the words in `choices` ("a|b"); *ret is its place there, from 0. */
bool call_query_choice(const struct call *call, const char *name, const char *choices, unsigned *ret);
/* The same for what lists have in common: search, offset and limit. */
bool call_query_page(const struct call *call, struct question *ret);

/* These need no call, because they may come later: */

/* 200 with the message as JSON, or 413. */
void reply_message(struct http_exchange *x, const ProtobufCMessage *message);
/* 503 with Retry-After. */
void reply_unavailable(struct http_exchange *x, const char *text);
/* The same for a command that may still commit. It is never 307, because the client would repeat it. */
void reply_outcome_unknown(struct http_exchange *x);
/* Tells a framework why leader_propose has returned `rc`. */
void reply_proposal_refused(struct http_exchange *x, int rc);
/* 307 to the same target at `leader`, a HOST:PORT. */
void reply_redirect(const struct http_request *request, const char *leader);

#endif
