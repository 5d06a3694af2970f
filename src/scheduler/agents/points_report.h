/* SPDX-License-Identifier: Apache-2.0
 * An agent's last POINTS frame, and how it differs from the state. It performs no I/O. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_POINTS_REPORT_H
#define CONCLAVE_SCHEDULER_AGENTS_POINTS_REPORT_H

#include "conclave/point_link.pb-c.h"
#include "scheduler/state/points/points.h"
#include "wire/arena.h"

struct points_report {
    Conclave__PointLink__Report *message; /* its valid points only, the oldest first */
    struct arena arena;
};

struct points_report *points_report_parse(const uint8_t *data, size_t len); /* NULL: it is invalid */
void points_report_free(struct points_report *report);                      /* accepts NULL */
/* Fills in a command with as many differences as fit. Returns false if the arena is full. */
bool points_report_news(const struct points_report *report, const struct state *state, const struct agent *agent,
                        struct arena *arena, Conclave__Log__PointInventory *ret);
bool points_news_is_empty(const Conclave__Log__PointInventory *news);

#endif
