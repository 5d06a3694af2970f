/* SPDX-License-Identifier: Apache-2.0
 * The events of Marathon that a command has caused. They are written right after it is applied, because they name
 * ports and versions that only the state of that moment has. So none is kept, as in Marathon. */
#ifndef CONCLAVE_SCHEDULER_MARATHON_APP_EVENTS_H
#define CONCLAVE_SCHEDULER_MARATHON_APP_EVENTS_H

#include "scheduler/reader/services/apps.h"

struct app_listener {
    const struct caller *caller;
    uint32_t types; /* bits of app_event_type */
};

/* Returns the bit of a type, or 0 for one that is never sent. */
uint32_t app_event_type(const char *name);
/* Both append events of a text/event-stream. */
void app_events_append(const struct state *state, const struct app_listener *listener, struct buf *ret);
void app_event_attached(const struct app_listener *listener, const char *address, struct buf *ret);

#endif
