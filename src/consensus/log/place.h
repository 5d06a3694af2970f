/* SPDX-License-Identifier: Apache-2.0
 * A place in a log: an entry and its term. Of two logs, the one that ends in the later term has more, or else the
 * longer one. */
#ifndef CONCLAVE_CONSENSUS_LOG_PLACE_H
#define CONCLAVE_CONSENSUS_LOG_PLACE_H

#include <stdbool.h>
#include <stdint.h>

struct log_place {
    uint64_t index; /* 0: unknown */
    uint64_t term;
};

/* Whether a log that ends at `a` is less up to date than one that ends at `b`. */
static inline bool log_place_before(struct log_place a, struct log_place b) {
    return a.term < b.term || (a.term == b.term && a.index < b.index);
}

static inline struct log_place log_place_max(struct log_place a, struct log_place b) {
    return log_place_before(a, b) ? b : a;
}

/* How far a log reached before it was damaged. Both values are lower bounds. */
struct log_extent {
    struct log_place end; /* index 0: nothing is known, so no log is known to replace it */
    uint64_t length;      /* an index beyond `end` that it reached in an unknown term, or 0 */
};

/* Whether a log that ends at `end` is at least as up to date as the damaged one is known to have been. */
static inline bool log_extent_reached(const struct log_extent *extent, struct log_place end) {
    return extent->end.index != 0 && !log_place_before(end, extent->end) && end.index >= extent->length;
}

#endif
