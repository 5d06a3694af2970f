/* SPDX-License-Identifier: Apache-2.0
 * The request that carries one message to the webhook. Pure.
 *
 * One JSON body serves all receivers (docs/reference/NOTIFICATIONS.md). Slack shows `text`, in which & < > are
 * escaped, and whose other markup is switched off. ntfy shows `message`, because the headers name it in a template.
 * Other programs have the facts in fields. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_MESSAGE_H
#define CONCLAVE_SCHEDULER_NOTIFY_MESSAGE_H

#include "base/buf.h"
#include "scheduler/state/notices.h"

#define MESSAGE_BYTES_MAX 32768

extern const char *const message_headers[]; /* ends with NULL */

/* Appends the body of the notice's next message. */
void message_write(const struct notice *notice, const char *cluster, struct buf *ret);

#endif
