/* SPDX-License-Identifier: Apache-2.0
 * Removes every value that a retired key opens from this master's files (docs/internals/DESIGN-ROTATION.md).
 *
 * The work follows from the state, so a master does it whenever it learns of a retirement, also after it was off. Each
 * step is safe to repeat, and only the last one records the result. A crash or an error starts the erasure again. */
#ifndef CONCLAVE_SCHEDULER_NODE_ERASER_H
#define CONCLAVE_SCHEDULER_NODE_ERASER_H

#include "scheduler/node/parts.h"

struct eraser *eraser_new(struct master_parts *parts); /* never NULL */
void eraser_tick(struct eraser *eraser, uint64_t now_ms);
/* The loop must have ended. NULL is fine. */
void eraser_free(struct eraser *eraser);

#endif
