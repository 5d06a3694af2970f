/* SPDX-License-Identifier: Apache-2.0
 * What the cluster's webhook has been told, and what it is still owed. Pure.
 *
 * The leader decides what counts as a trouble (scheduler/notify). Each one becomes a notice, which stands for two
 * messages: one of its beginning, and one of its end. Messages are numbered in the order in which they arose, and are
 * sent in that order. A message is owed until a NoticeSent names it, so the next leader sends it again rather than
 * never. A notice goes with its second message.
 *
 * When the table is full, the oldest notice that has ended makes room, and the new one counts what was dropped.
 *
 * The URLs are secrets of SECRET_OF_CLUSTER, which is no valid role. So no task can mount them. */
#ifndef CONCLAVE_SCHEDULER_STATE_NOTICES_H
#define CONCLAVE_SCHEDULER_STATE_NOTICES_H

#include "scheduler/state/secrets.h"

#define NOTICES_LEVEL   3
#define NOTICES_MAX     256
#define NOTICE_KIND_MAX 15 /* bytes */
#define NOTICE_NAME_MAX 255
#define NOTICE_TEXT_MAX 700
#define NOTICE_OF_HOOK  "webhook" /* the kind of the single message that a new URL gets */
#define WEBHOOK_URL     "webhook_url"
#define HEARTBEAT_URL   "heartbeat_url"

#define NOTICE_RECORD(X)                                                                                               \
    X(1, number, U64) /* also that of the message which tells of its beginning */                                      \
    X(2, kind, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, text, TEXT)                                                                                                   \
    X(5, begun_wall_ms, U64)                                                                                           \
    X(6, told, FLAG) /* the webhook has taken that message */                                                          \
    X(7, end, U64)   /* the number of the message which tells of its end; 0: it lasts */                               \
    X(8, ended_wall_ms, U64)                                                                                           \
    X(9, dropped, U64) /* messages that were given up to make room for it */

struct notice {
    NOTICE_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Whether that is the name of one of the two secrets. */
bool is_cluster_url(const char *name);
bool notice_fields_valid(const char *kind, const char *name, const char *text);

/* Each returns NULL when there is none. */
const struct notice *state_notice_after(const struct state *state, const struct notice *notice); /* NULL begins */
const struct notice *state_notice_open(const struct state *state, const char *kind, const char *name);
/* Returns the notice whose message is the next to be sent. */
const struct notice *state_notice_due(const struct state *state);

/* Returns the number of the notice's next message, or 0 if it owes none now. */
static inline uint64_t notice_message(const struct notice *notice) {
    return notice->told ? notice->end : notice->number;
}

const char *notices_fault(const struct state *state); /* tables.h */

#endif
