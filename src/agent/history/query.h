/* SPDX-License-Identifier: Apache-2.0
 * Answers a query from the files of the usage history. It blocks. */
#ifndef CONCLAVE_AGENT_HISTORY_QUERY_H
#define CONCLAVE_AGENT_HISTORY_QUERY_H

#include "agent/history/segments.h"
#include "wire/names.h"
#include "wire/rights.h"

enum history_format {
    HISTORY_COLUMNS, /* a conclave.history.History */
    HISTORY_POINTS,  /* the response of /monitor/service */
};

struct history_query {
    enum history_format format;
    uint64_t since_s, step_s;
    size_t steps;                   /* from 1 to USAGE_STEPS_MAX */
    size_t limit;                   /* Further series are added to the sum of the others. */
    char service[ID_BYTES_MAX + 1]; /* "": all series. Otherwise the result has no sum of the others. */
    char role[ID_BYTES_MAX + 1];    /* "": any */
    struct caller viewer;           /* Roles that it cannot view are added to the sum of the others. */
};

/* Appends the JSON response to `out`, which fails without memory. */
void history_query_run(struct history_store *store, const struct history_query *query, struct buf *out);

#endif
