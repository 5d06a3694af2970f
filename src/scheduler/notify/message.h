/* SPDX-License-Identifier: Apache-2.0
 * The request that carries one message to the webhook. Pure.
 *
 * One JSON body serves all receivers (docs/ALERTS.md). Slack, Mattermost and Discord show `text`, in
 * which nothing can become a mention or a link. ntfy shows `message`, because the headers name it in a template.
 * Other programs have the facts in fields. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_MESSAGE_H
#define CONCLAVE_SCHEDULER_NOTIFY_MESSAGE_H

#include "base/buf.h"
#include "scheduler/state/notices.h"

#define MESSAGE_BYTES_MAX 32768

extern const char *const message_headers[]; /* ends with NULL */

enum message_event {
    MESSAGE_NONE, /* it is not sent, because another message covers it */
    MESSAGE_TEST,
    MESSAGE_BEGAN,
    MESSAGE_IMPROVED, /* a problem has ended, but its subject has another */
    MESSAGE_ENDED,
};

struct message {
    const struct notice *notice;
    uint64_t id; /* the notice's `number` or `end` */
    enum message_event event;
    bool brief; /* the reason is left out, because the receiver did not accept it */
    bool drill; /* the alert fired during a drill */
};

enum message_event message_event_of(const struct state *state, const struct notice *notice, uint64_t id);
/* Appends the body of the request. */
void message_write(const struct message *message, const char *cluster, struct buf *ret);

#endif
