/* SPDX-License-Identifier: Apache-2.0
 * Prints a batch for people. */
#ifndef CONCLAVE_CLI_BATCH_SHOW_H
#define CONCLAVE_CLI_BATCH_SHOW_H

#include "cli/batch/client.h"

/* One line: "batch 7 (resize): failed; 98 of 100 tasks succeeded, 2 failed; 12 s, 8.3/s". */
void batch_summary_print(const Batch *batch);
/* Its failures by cause, with the last output of one task of each. */
void batch_failures_print(const Batch *batch);

#endif
