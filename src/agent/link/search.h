/* SPDX-License-Identifier: Apache-2.0
 * Logs why an agent finds no leader; the search itself is in master_link.h. An election or a restart is over within
 * seconds, so the first seconds are silent. Then each cause is logged once for each master, and again every ten
 * minutes. */
#ifndef CONCLAVE_AGENT_LINK_SEARCH_H
#define CONCLAVE_AGENT_LINK_SEARCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "net/address.h"
#include "net/link.h"

#define SEARCH_QUIET_MS 3000
#define SEARCH_AGAIN_MS 600000
#define SEARCH_ROWS     64 /* the oldest gives way */

enum search_cause {
    SEARCH_CLOSED,    /* the link ended; its reason says more */
    SEARCH_SILENT,    /* connected, but the Hello is not answered */
    SEARCH_LEADERLESS /* a master that knows no leader */
};

struct search {
    bool on;
    uint64_t since_ms; /* without a leader */
    size_t count;      /* of rows in use */
    struct search_row {
        struct address master;
        enum search_cause cause;
        enum link_reason reason;
        uint64_t told_ms;
    } rows[SEARCH_ROWS];
};

/* Notes that the agent has no leader. Does nothing if that is already noted. */
void search_begin(struct search *s, uint64_t now_ms);
void search_end(struct search *s);
/* Whether this failure is to be logged now. If so, it counts as logged. */
bool search_due(struct search *s, const struct address *master, enum search_cause cause, enum link_reason reason,
                uint64_t now_ms);
/* Tells a failure if it is due. `reason` and `err` are those of the link, for SEARCH_CLOSED. */
void search_failed(struct search *s, const struct address *master, enum search_cause cause, enum link_reason reason,
                   const struct err *err, uint64_t now_ms);

#endif
