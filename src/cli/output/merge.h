/* SPDX-License-Identifier: Apache-2.0
 * Prints the output of several tasks in the order in which the lines arrived. A line has the time of its first byte.
 * The lines of one stream always keep their order, whatever the clocks say.
 *
 * Each stream is read in pieces, and all pieces together have a bounded size. A stream without times is printed before
 * the others, in one part. */
#ifndef CONCLAVE_CLI_OUTPUT_MERGE_H
#define CONCLAVE_CLI_OUTPUT_MERGE_H

#include "cli/output/source.h"

/* Prints what is new, and sets `rc` of each source. A file that does not exist counts as empty. */
void output_merge(const struct output_wish *wish, struct output_source *const *sources, size_t count);

#endif
