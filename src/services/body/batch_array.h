/* SPDX-License-Identifier: Apache-2.0
 * The indices of a batch as Slurm's --array writes them: 1,3,5-9:2%4. No I/O. */
#ifndef CONCLAVE_SERVICES_BODY_BATCH_ARRAY_H
#define CONCLAVE_SERVICES_BODY_BATCH_ARRAY_H

#include "base/buf.h"
#include "base/err.h"
#include "conclave/batches.pb-c.h"
#include "wire/arena.h"

/* Sets `array` in ascending order. %N sets `max_running`, unless the terms have one. How many indices a batch may have
 * is not checked here. ERR_INVALID, or ERR_LIMIT if the arena is full. */
int batch_array_read(const char *text, struct arena *arena, Conclave__Batches__Terms *terms, struct err *err);
void batch_array_print(const Conclave__Batches__Terms *terms, struct buf *ret);

#endif
