/* SPDX-License-Identifier: Apache-2.0
 * Writes the events of the operator API's SUBSCRIBE. They are the cluster's events (events/watch.h) in another form.
 * An event carries whole records as they are right behind its command, so the reader's thread writes it while it
 * applies that command to its copy of the state. */
#ifndef CONCLAVE_SCHEDULER_READER_OPERATOR_EVENTS_H
#define CONCLAVE_SCHEDULER_READER_OPERATOR_EVENTS_H

#include "scheduler/events/watch.h"
#include "wire/encoding.h"

#define OPERATOR_EVENTS_BYTES_MAX (32u << 20) /* that wait for subscribers */

struct operator_events {
    struct buf out; /* events that the owner takes away; `failed` means that some are missing */
    /* private */
    struct event_watch watch;
    const struct state *state;
    uint32_t framework_last; /* higher numbers are new */
    uint32_t framework_told; /* by this command */
    uint64_t task_told;      /* likewise */
};

/* Begins with the state as it is now. The struct must not be moved afterwards. Free `out` at the end. */
void operator_events_begin(struct operator_events *events, const struct state *state);
/* Call these two around each state_apply. */
void operator_events_before(struct operator_events *events, const Conclave__Log__Command *command);
void operator_events_after(struct operator_events *events, uint64_t index, uint32_t n,
                           const Conclave__Log__Command *command, const struct outcome *outcome,
                           const struct effects *effects);

/* Returns the RecordIO record of the event at *at in one encoding, and moves *at to the next event. */
struct bytes operator_event_next(const struct buf *events, size_t *at, enum encoding encoding);

#endif
