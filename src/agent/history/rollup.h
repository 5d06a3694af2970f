/* SPDX-License-Identifier: Apache-2.0
 * Merges records into one for each series, within a budget of bytes. Pure.
 *
 * The machine's own series is always kept. The rest of the budget is divided by max-min fairness among the top-level
 * roles, and each share again among the roles below it. A role that exceeds its share gets wider samples, and if the
 * widest do not fit either, it loses its last series. So no role can reduce another one below its fair share. */
#ifndef CONCLAVE_AGENT_HISTORY_ROLLUP_H
#define CONCLAVE_AGENT_HISTORY_ROLLUP_H

#include "agent/history/record.h"

struct rollup_plan {
    uint64_t since_s, until_s; /* at most an hour; samples outside are ignored */
    uint32_t widths_s[3];      /* ascending divisors of the range, from HISTORY_INTERVAL_S on; unused ones are 0 */
    size_t budget;
};

/* Appends the result to `out`, which fails without memory. Returns how many series were left out. */
size_t history_rollup(const struct buf *records, const struct rollup_plan *plan, struct buf *out);

#endif
