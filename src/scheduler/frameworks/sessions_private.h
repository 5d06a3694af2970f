/* SPDX-License-Identifier: Apache-2.0
 * What the files of sessions.h share. A file calls only those below it:
 *
 *   sessions.c          streams begin and end; heartbeats
 *   sessions_deliver.c  updates, offers, answers: at once, when the stream has room, or in pieces
 *   sessions_stream.c   one event on one stream */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_SESSIONS_PRIVATE_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_SESSIONS_PRIVATE_H

#include "base/map.h"
#include "scheduler/frameworks/notes.h"
#include "scheduler/frameworks/sessions.h"

#define SESSION_MAGIC     0x53455353u
#define SESSION_EVENT_MAX (4u << 20)  /* bytes of one event: what clients take */
#define SESSION_ARENA_MAX (16u << 20) /* for building one */

#define EVENT(name) MESOS__V1__SCHEDULER__EVENT__TYPE__##name

struct session {
    uint32_t magic;
    uint32_t framework;
    struct sessions *owner;
    struct http_exchange *x;
    enum encoding encoding;
    char stream_id[37];
    uint64_t subscribed;    /* index of the subscription this stream belongs to */
    uint64_t last_event_ms; /* monotonic; of the last event that was no heartbeat; 0: none since the last heartbeat */
    uint64_t last_beat_ms;
    uint64_t repeated_s; /* the monotonic second of its last repeated update */
    bool full;           /* the stream takes no event before it is drained */
    bool cut;            /* its `closed` comes soon; until then it misses more */

    /* For sessions_deliver.c, which sends these three in this order. */
    struct notes missed;  /* events that found no room */
    bool redelivering;    /* unacknowledged updates are being repeated, in the order of their tasks */
    uint64_t redelivered; /* number of the last task that was looked at for that */
    struct notes asked;   /* requests of RECONCILE, in the order they came */
    bool all_waits;       /* among them is a NOTE_ALL that has not begun */
    uint64_t all_shown;   /* the last task that the NOTE_ALL under way has shown; 0: none is under way */
    struct queue on_busy; /* of owner->busy, while something waits that the stream has room for */
};

struct sessions {
    struct leader *lead;
    struct session **items; /* any order */
    size_t count, cap;
    struct map by_framework;    /* struct session */
    size_t beat_next;           /* place in `items` where the next tick begins, modulo their number */
    uint64_t owed_ms;           /* monotonic; of the last look for ends that the log does not have */
    struct buf message, record; /* scratch */
    uint64_t events_sent;

    /* For sessions_deliver.c. */
    uv_timer_t turn;
    bool turn_planned;
    struct queue busy;
    int64_t work;                /* that is left for this turn */
    size_t note_bytes;           /* of all sessions */
    uint64_t repeats, repeats_s; /* updates that were repeated in that monotonic second */
};

/* ---- sessions_stream.c ---- */

/* Sends one event. ERR_BUSY: the stream has no room, and the event must be sent later. Other errors are permanent. */
int session_send(struct session *session, const Mesos__V1__Scheduler__Event *event);
int session_send_status(struct session *session, Mesos__V1__TaskStatus *status); /* NULL: ERR_LIMIT */
int session_send_rescind(struct session *session, uint64_t offer);
int session_send_failure(struct session *session, const struct note *note); /* NOTE_FAILURE or NOTE_EXIT */
int session_send_message(struct session *session, const struct task *executor, ProtobufCBinaryData data);
int session_send_operation(struct session *session, const struct note *note);                   /* NOTE_OPERATION */
int session_send_operation_status(struct session *session, Mesos__V1__OperationStatus *status); /* may be NULL */
/* As sessions_offers. */
int session_send_offers(struct session *session, struct offer *const *offers, size_t count);
void session_send_heartbeat(struct session *session);
/* SUBSCRIBED. */
void session_send_greeting(struct session *session, const struct framework *f);
/* Begins a stream with its headers. */
void stream_begin(struct http_exchange *x, enum encoding encoding, const char *stream_id, const char *masters);
/* ERROR, on a stream that ends then. The buffers are scratch. */
void stream_error(struct http_exchange *x, enum encoding encoding, struct buf *message, struct buf *record,
                  const char *why);

/* ---- sessions_deliver.c ---- */

void deliver_init(struct sessions *s, uv_loop_t *loop);
void deliver_close(struct sessions *s);
void session_deliver_init(struct session *session);
void session_deliver_done(struct session *session);
/* Goes on, because the stream has taken everything. */
void session_on_drained(void *ctx);
/* Repeats every update that the framework has not acknowledged. */
void session_redeliver(struct session *session);

#endif
