/* SPDX-License-Identifier: Apache-2.0
 * The records of the usage history (docs/internals/AGENT-FORMATS.md). A record holds samples of one series, and can be
 * read without any other record, so damage costs only the records that it touches. Pure. */
#ifndef CONCLAVE_AGENT_HISTORY_RECORD_H
#define CONCLAVE_AGENT_HISTORY_RECORD_H

#include <stdbool.h>

#include "base/buf.h"
#include "wire/resources/usage_metrics.h"

#define HISTORY_INTERVAL_S (USAGE_INTERVAL_MS / 1000)
#define HISTORY_HOUR_S     3600

enum series_kind { /* These numbers are stored. */
                   SERIES_MACHINE,
                   SERIES_SERVICE,
                   SERIES_TASKS, /* all other tasks of one role, so that their number does not matter */
                   SERIES_KINDS
};

struct series_key {
    enum series_kind kind;
    const char *role, *name; /* borrowed; "" if the kind has none */
};

struct history_sample {
    uint64_t start_s; /* Unix time, a multiple of the record's width */
    uint64_t totals[USAGE_METRICS];
};

struct history_record {
    struct series_key key;
    uint32_t width_s; /* of each sample */
    /* private */
    const uint8_t *at, *end;
    uint64_t position;
};

/* Orders series by role and then by name. A role is directly followed by the roles below it. */
int series_key_compare(const struct series_key *a, const struct series_key *b);

/* Appends one record. The samples ascend in time. */
void history_record_append(struct buf *out, const struct series_key *key, uint32_t width_s,
                           const struct history_sample *samples, size_t count);
/* Finds the next intact record at or after *offset, and advances that. The record borrows from `data`. */
bool history_record_next(const uint8_t *data, size_t len, size_t *offset, struct history_record *ret);
/* Takes the record's next sample. Metrics of later versions are skipped. */
bool history_sample_next(struct history_record *record, struct history_sample *ret);

#endif
