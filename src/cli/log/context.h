/* SPDX-License-Identifier: Apache-2.0
 * What only the state knows of a command: the names of the records that it has by number, and whether it concerns the
 * topics of a filter (topic.h).
 *
 * At the first command that needs it, the context opens the log a second time, and replays it some entries ahead of the
 * reader. Where no state can be rebuilt, it goes by the names in the commands. */
#ifndef CONCLAVE_CLI_LOG_CONTEXT_H
#define CONCLAVE_CLI_LOG_CONTEXT_H

#include "cli/client/options.h"
#include "cli/log/filter.h"
#include "cli/log/parts.h"

/* Borrows the options and the filter's topics. NULL: out of memory. */
struct log_context *log_context_new(const struct options *o, const struct log_filter *filter);
void log_context_free(struct log_context *c); /* does nothing for NULL */

/* Whether the command concerns all topics. */
bool log_context_concerns(struct log_context *c, const struct log_item *item);
/* As log_parts, but with names in place of numbers where they are known. */
void log_context_parts(struct log_context *c, const struct log_item *item, log_part_cb cb, void *ctx);

/* Makes the replay collect the effects of all commands. Call it before the first use of the context. */
void log_context_describe(struct log_context *c);
/* As log_sentences (sentence.h), with the effects where they are known. */
void log_context_sentences(struct log_context *c, const struct log_item *item, struct buf *ret);

#endif
