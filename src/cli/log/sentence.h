/* SPDX-License-Identifier: Apache-2.0
 * Describes log entries in sentences, by the rows of descriptions.h. Each sentence ends with a terminator. Pure. */
#ifndef CONCLAVE_CLI_LOG_SENTENCE_H
#define CONCLAVE_CLI_LOG_SENTENCE_H

#include "cli/log/item.h"
#include "consensus/log/archive.h"
#include "scheduler/state/state.h"

/* What is known about a command that was applied. */
struct log_effects {
    const struct state *state; /* after the command */
    const struct outcome *outcome;
    const struct buf *events; /* their sentences */
};

/* Appends the sentences of an item. Without `effects`, records appear by number and the outcome is not mentioned.
 * Returns false if the description is missing, or names a field that does not exist. */
bool log_sentences(const struct log_item *item, const struct log_effects *effects, struct buf *ret);

/* Appends the sentences of a membership change. `before` may be NULL. The entry has no time of its own, so
 * `after_wall_ms` is that of the preceding command, or 0. */
void log_members_sentences(const struct archive *before, const struct archive *now, uint64_t after_wall_ms,
                           struct buf *ret);

#endif
