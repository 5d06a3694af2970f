/* SPDX-License-Identifier: Apache-2.0
 * Finds the event of a schedule that resumes after the clock was set back. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_SCHEDULE_NEWS_H
#define CONCLAVE_SCHEDULER_EVENTS_SCHEDULE_NEWS_H

#include "scheduler/events/point_news.h"

/* Call this before the command is applied. Returns the future wall time that the command replaces, or 0. */
uint64_t schedule_news_replaced_ms(const struct state *state, const Conclave__Log__Command *command);
/* Call this after the command has succeeded, if that time was not 0. */
void schedule_news_make(const struct state *state, const Conclave__Log__Command *command, uint64_t replaced_ms,
                        struct point_news *ret);

#endif
