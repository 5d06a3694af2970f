/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/notify tells people outside the cluster how it is doing. Only a leader does that.
 *
 *   notifier.c     sends the queued messages to the webhook (state/notices.h), and calls the heartbeat URL
 *   lookout.c      looks for problems, and proposes their beginnings and ends
 *   alarm_watch.c  collects the alarms of all masters
 *   subject.c      pure: how a notice stores a problem
 *   debounce.c     pure: decides when a problem has lasted, or been gone, long enough
 *   admission.c    pure: shares the queue between roles and kinds of problems
 *   outbox.c       pure: the order of requests, and their retries
 *   message.c      pure: the body of a message
 *   recorder.c     writes the incident history
 *   tracker.c      pure: decides when a problem enters the history, and when it has ended
 *   gap_observer.c  on every master: reports who was missing without a leader, in the notes of gap_view.c
 *   quorum_loss.c  pure: concludes from those reports what had failed
 *   outage_text.c  pure: the words for planned outages
 *   grouping.c     pure: groups the history into incidents, which impact.c summarizes
 *   grouped_alerts.c  pure: replaces the problems of one incident with a single alert
 *   web_call.c     one HTTP request, on a thread of its own
 *
 * A URL is opened only for the moment of a request, and is part of no text that this directory writes. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_NOTIFIER_H
#define CONCLAVE_SCHEDULER_NOTIFY_NOTIFIER_H

#include "scheduler/node/parts.h"
#include "scheduler/notify/alarm_watch.h"

/* Never NULL. */
struct notifier *notifier_new(struct master_parts *parts, struct alarm_sources sources);
/* Call it when the loop has ended. It waits for requests that are under way to be given up. NULL is harmless. */
void notifier_free(struct notifier *n);
/* Call it on every master. */
void notifier_tick(struct notifier *n, uint64_t now_ms);
void notifier_term_began(struct notifier *n); /* this master has become current */
void notifier_term_ended(struct notifier *n);
/* Returns false if the note is of another kind. */
bool notifier_note_take(struct notifier *n, uint64_t master, const uint8_t *data, size_t len);
void notifier_agent_rebooted(struct notifier *n, uint32_t agent);   /* it has registered with a new boot ID */
void notifier_alarms(const struct notifier *n, struct alarms *ret); /* NOTIFY_FAILS */

#endif
