/* SPDX-License-Identifier: Apache-2.0
 * Finds the events of restore points and volume jobs that a command has caused. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_POINT_NEWS_H
#define CONCLAVE_SCHEDULER_EVENTS_POINT_NEWS_H

#include "scheduler/events/event.h"
#include "scheduler/state/points/volume_jobs.h"

struct point_news {
    enum cluster_event_type type;
    const struct volume *volume; /* may be NULL */
    const struct agent *agent;   /* likewise */
    char detail[EVENT_TEXT_MAX + 1];
};

/* The first two take records that the command has changed, and return false if there is no event. */
bool point_news_find(const struct state *state, const struct point *point, const Conclave__Log__Command *command,
                     struct point_news *ret);
bool job_item_news_find(const struct state *state, const struct volume_job *job, uint32_t i, struct point_news *ret);
void eviction_news_make(const struct state *state, const Conclave__Log__PointInventory *c, size_t i,
                        struct point_news *ret);
/* Sets the type and the detail, and returns true. */
bool point_news_set(struct point_news *ret, enum cluster_event_type type, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
