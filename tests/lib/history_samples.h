/* SPDX-License-Identifier: Apache-2.0
 * Synthetic rounds for the usage history, and queries of the result. */
#ifndef CONCLAVE_TESTS_HISTORY_SAMPLES_H
#define CONCLAVE_TESTS_HISTORY_SAMPLES_H

#include <stdio.h>

#include "agent/history/query.h"
#include "base/check.h"
#include "conclave/history.pb-c.h"
#include "wire/json.h"

#define HISTORY_EPOCH_S UINT64_C(1800000000) /* a full hour */

static inline void round_begin(struct buf *round, uint64_t start_s) {
    const struct history_sample sample = {.start_s = start_s, .totals = {[USAGE_MEASURED] = USAGE_INTERVAL_MS}};
    buf_clear(round);
    history_record_append(round, &(struct series_key){SERIES_MACHINE, "", ""}, HISTORY_INTERVAL_S, &sample, 1);
}

static inline const Conclave__History__History *history_get(struct history_store *store,
                                                            const struct history_query *query, struct arena *arena) {
    ProtobufCMessage *message = NULL;
    struct buf text;
    buf_init(&text, 64u << 20);
    history_query_run(store, query, &text);
    CHECK(!text.failed);
    CHECK(json_parse_exact(&conclave__history__history__descriptor, text.data, text.len, arena, &message, NULL) == 0);
    buf_done(&text);
    return (const Conclave__History__History *)message;
}

#endif
