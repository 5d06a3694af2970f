/* SPDX-License-Identifier: Apache-2.0
 * Plans how to extend a log with the intact entries of damaged logs. Pure.
 *
 * An index and a term identify an entry and all entries before it. The index alone does not, because a damaged group
 * may hide a truncation. So a plan begins at an intact entry, and follows it backward to our log. It takes one step
 * back only if the term of the previous entry is certain:
 *
 *  - a log had both entries next to each other, or
 *  - any log has an earlier entry of the same term. The entries of one term come from one leader, without gaps.
 *
 * The result is the beginning of some leader's log, exactly as if that leader had sent it. */
#ifndef CONCLAVE_CONSENSUS_CHAIN_H
#define CONCLAVE_CONSENSUS_CHAIN_H

#include <stddef.h>

#include "consensus/log/place.h"

#define CHAIN_RUNS_MAX 1024u /* of one source */

struct entry_run { /* consecutive entries of one term */
    uint64_t first, last, term;
    uint64_t prev_term; /* of the entry before `first`; 0: unknown */
};

struct entry_runs {
    struct entry_run items[CHAIN_RUNS_MAX];
    size_t n;
};

/* Appends a run. A full list drops its first run. */
void entry_runs_add(struct entry_runs *runs, struct entry_run run);

struct chain_log {
    const struct entry_runs *runs; /* in order; a snapshot counts as its last entry */
    uint64_t floor;                /* the entries up to here must not be replaced */
};

struct chain_step {
    struct log_place goal; /* where the log ends after all steps */
    struct log_place prev; /* our entry after which the next entries go; any later ones are replaced */
    uint64_t last, term;   /* of the next entries */
    size_t source;         /* that has them */
};

/* Finds the first step toward the most up-to-date log that can be assembled. Returns false if ours is that log. */
bool chain_plan(const struct chain_log *ours, const struct entry_runs *const *sources, size_t n_sources,
                struct chain_step *ret);

#endif
