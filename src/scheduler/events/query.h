/* SPDX-License-Identifier: Apache-2.0
 * What a reader of events asks for. docs/reference/API.md explains the parameters. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_QUERY_H
#define CONCLAVE_SCHEDULER_EVENTS_QUERY_H

#include "base/err.h"
#include "scheduler/events/event.h"

#define EVENT_LAST_MAX     10000
#define EVENT_LAST_DEFAULT 100 /* for a reader that does not follow and names no beginning */

struct event_query {
    bool has_after, has_until, has_incarnation;
    struct event_id after, until; /* `until` is included */
    uint64_t incarnation;
    uint64_t last;
    bool follow, now;
    /* the filter; an empty text matches everything */
    char task[EVENT_TEXT_MAX + 1], service[EVENT_TEXT_MAX + 1], framework[EVENT_TEXT_MAX + 1],
        agent[EVENT_TEXT_MAX + 1], batch[EVENT_TEXT_MAX + 1];
    bool types[EVENT_TYPE_COUNT];
    bool leaders;                                                        /* elections pass the filter */
    bool (*visible)(const void *ctx, const struct cluster_event *event); /* NULL: the reader may see all */
    const void *visible_ctx;
};

/* Looks up a parameter in a query, as http_query_get does: 0, ERR_NOT_FOUND, or another error for a bad value. */
typedef int (*event_parameter_fn)(const char *query, const char *name, char *ret, size_t size);

/* ERR_INVALID names the parameter that is wrong. */
int event_query_parse(const char *query, event_parameter_fn parameter, struct event_query *ret, struct err *err);
/* Whether the event passes the filter. Its position is not looked at. */
bool event_query_match(const struct event_query *query, const struct cluster_event *event);

#endif
