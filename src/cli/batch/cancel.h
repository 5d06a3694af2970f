/* SPDX-License-Identifier: Apache-2.0
 * Cancels single tasks of a batch. */
#ifndef CONCLAVE_CLI_BATCH_CANCEL_H
#define CONCLAVE_CLI_BATCH_CANCEL_H

#include "cli/batch/client.h"
#include "conclave/batches.pb-c.h"

/* Reads indices as they follow the '_' in Slurm's ids: 4, 4-9, or [1,4-9]. Only `array` of *ret is set. */
int batch_indices_read(const char *text, struct arena *arena, Conclave__Batches__Terms *ret, struct err *err);
/* Returns the last answer, whose `changed` speaks for all; or NULL with the client's error set. */
BatchChanged *batch_indices_cancel(struct batch_client *c, uint64_t number, const char *text);

#endif
