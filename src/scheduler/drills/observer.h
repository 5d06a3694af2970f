/* SPDX-License-Identifier: Apache-2.0
 * Measures the outages of the active drill. Every master does so, and sends its observation to the others. A new leader
 * therefore has the whole measurement, even if it was restarted or cut off during the drill. */
#ifndef CONCLAVE_SCHEDULER_DRILLS_OBSERVER_H
#define CONCLAVE_SCHEDULER_DRILLS_OBSERVER_H

#include "scheduler/drills/availability.h"
#include "scheduler/node/leader.h"
#include "scheduler/reader/drills/messages.h"
#include "scheduler/state/drills.h"

struct observer { /* starts as {.lead = the leader} */
    struct leader *lead;
    const DrillReport *plan; /* NULL: it observes no drill */
    Observation observation;
    /* private */
    struct arena arena;
    struct prober *prober;
    bool has_origin;
    int64_t origin_ms; /* the monotonic time at which the fault starts */
    uint64_t begun_ms, send_ms;
    const char *down_elsewhere; /* a URL that another master cannot reach, as of the following time */
    int64_t down_elsewhere_ms;
};

/* Follows the state, and takes one sample of each check. */
void observer_tick(struct observer *o);
/* Returns the time since the start of the fault, which is negative before it. */
int64_t observer_elapsed_ms(const struct observer *o);
/* Returns the name of a check that is down now, or NULL. */
const char *observer_down_check(const struct observer *o);
/* Returns false if the note is of another kind. */
bool observer_note_take(struct observer *o, const uint8_t *data, size_t len);
void observer_done(struct observer *o);

#endif
