/* SPDX-License-Identifier: Apache-2.0
 * Finds the events of a command by looking at the state before and after it is applied. The command's own event comes
 * first, then those of the tasks, services and runs that it changed. A command that is refused has none. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_WATCH_H
#define CONCLAVE_SCHEDULER_EVENTS_WATCH_H

#include "scheduler/events/event.h"
#include "scheduler/state/command.h"
#include "scheduler/state/state.h"

/* A large batch would push all other events out of the ring. So its tasks have only their first warnings. */
#define EVENT_BATCH_TASKS    256 /* a batch with more is large */
#define EVENT_BATCH_WARNINGS 100 /* attempts that have failed or were lost */

struct event_watch {
    void (*on_event)(void *ctx, const struct cluster_event *event); /* the event is borrowed */
    void *ctx;
    bool every_task; /* also tell what large batches leave out; no id changes by that */
    /* private */
    struct cluster_event next; /* what all events of the command share, and the next id */
    char agent[EVENT_TEXT_MAX + 1], host[EVENT_TEXT_MAX + 1]; /* of an agent whose record the command may drop */
    char lock[EVENT_TEXT_MAX + 1];                            /* that the command frees; `host` has its machine */
    bool restored;                                            /* the command is the first of a new incarnation */
    bool compared;                                            /* the command ends the comparison of a volume's sides */
    bool rebooted;        /* the command registers a known agent with another boot id */
    const char *stopped;  /* why the planner has stopped the copy whose end the command reports, or NULL */
    const char *user;     /* who gave the command, or NULL */
    uint64_t future_ms;   /* schedule_news_replaced_ms */
    uint32_t removed_of;  /* the framework of the batch that the command removes, or 0 */
    uint64_t active_rows; /* of an IncidentChange: incident_rows_active */
    char batch[24];       /* the text of EVENT_BATCH in `next` */
};

/* Call these two around each state_apply. */
void event_watch_before(struct event_watch *watch, const struct state *state, const Conclave__Log__Command *command);
void event_watch_after(struct event_watch *watch, const struct state *state, uint64_t index, uint32_t n,
                       const Conclave__Log__Command *command, const struct outcome *outcome);

#endif
