/* SPDX-License-Identifier: Apache-2.0
 * Bounds of the state in bytes. Pure.
 *
 * A record counts for its encoded size, or for a least size where that is smaller, because it costs memory of its own.
 * So a state takes at most BOUNDS_MEMORY times its bytes of memory. The configuration has the bounds: framework_bytes
 * for a framework with its live tasks, history_bytes for completed tasks, state_bytes for all records. Beyond them
 * nothing is taken that makes the state grow; everything that makes it smaller goes on. */
#ifndef CONCLAVE_SCHEDULER_BOUNDS_H
#define CONCLAVE_SCHEDULER_BOUNDS_H

#include <stdint.h>

#include "conclave/log.pb-c.h"
#include "scheduler/state/state.h"

#define BOUNDS_MEMORY 3
#define BOUNDS_UNIT   32u /* bytes: struct task counts in these */

/* Returns the size that a record of `len` encoded bytes counts against the bounds. */
uint32_t bounds_count(enum record_kind kind, uint64_t len);
uint32_t task_bytes(const struct task *task);

/* How many bytes a command would add to the state at most; 0: it adds none, and is taken at every bound. */
uint64_t growth_of_launch(const Conclave__Log__TaskLaunch *launch);
uint64_t growth_of_subscribe(const struct framework *known, const Conclave__Log__FrameworkSubscribe *c);
uint64_t growth_of_register(const struct agent *known, const Conclave__Log__AgentRegister *c);

/* NULL, or why the state cannot take so many bytes more, for a framework or (NULL) for an agent. Static text. */
const char *growth_refusal(const struct state *state, const struct framework *framework, uint64_t bytes);

#endif
