/* SPDX-License-Identifier: Apache-2.0
 * The events that a change of the incident history causes. Pure. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_INCIDENT_NEWS_H
#define CONCLAVE_SCHEDULER_EVENTS_INCIDENT_NEWS_H

#include "scheduler/events/event.h"
#include "scheduler/state/command.h"
#include "scheduler/state/incidents/history.h"

struct incident_news {
    enum cluster_event_type type;
    char detail[EVENT_TEXT_MAX + 1];
};

/* Each returns whether an applied row causes an event. A row that is added after its end causes both. */
bool incident_start_news(const Conclave__Log__IncidentEntry *row, bool was_active, struct incident_news *ret);
bool incident_end_news(const struct state *state, const Conclave__Log__IncidentEntry *row, struct incident_news *ret);
/* Returns a bit for each row whose entry is active. Call it before the command is applied. */
uint64_t incident_rows_active(const struct state *state, const Conclave__Log__IncidentChange *change);

#endif
