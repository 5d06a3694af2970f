/* SPDX-License-Identifier: Apache-2.0
 * A host that shuts down. Its agent stops the tasks by itself, because it cannot count on a leader then. Pure.
 *
 * At every feature level the agent's reports do the most: TASK_KILLING takes a copy out of discovery, and TASK_GONE
 * is neither a success nor a reason to roll an update back. SHUTDOWN_LEVEL adds this:
 *
 *   AgentShutdown   marks the agent's record until it registers again. People's views and ephemeral.h read the mark.
 *   TASK_KILLING    of a copy that nobody has killed: it is replaced without waiting for its end.
 *   TASK_GONE       of a copy: it does not count as a failure, so the next one starts without a delay. */
#ifndef CONCLAVE_SCHEDULER_SHUTDOWN_H
#define CONCLAVE_SCHEDULER_SHUTDOWN_H

#include "scheduler/state/state.h"

#define SHUTDOWN_LEVEL 2

bool state_knows_shutdowns(const struct state *state);
/* Whether the copy's agent is stopping it, or has stopped it, for a reason of its host. `copy` may be NULL. */
bool copy_halts(const struct state *state, const struct task *copy);

#endif
