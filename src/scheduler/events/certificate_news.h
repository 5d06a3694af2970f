/* SPDX-License-Identifier: Apache-2.0
 * The events that the certificate commands of sites cause. Pure. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_CERTIFICATE_NEWS_H
#define CONCLAVE_SCHEDULER_EVENTS_CERTIFICATE_NEWS_H

#include "scheduler/events/point_news.h"

/* Returns whether the command, which has been applied successfully, causes an event. */
bool certificate_news_find(const Conclave__Log__Command *command, struct point_news *ret);

#endif
