/* SPDX-License-Identifier: Apache-2.0
 * An ephemeral agent runs on a machine that may end at any time. Pure.
 *
 * No slot gets its home there (homes.h), and no volume is moved there. When the machine has ended, the leader proposes
 * AgentLeave (agents/absent.c), which forgets the agent. So one that was only cut off comes back as a new agent. */
#ifndef CONCLAVE_SCHEDULER_EPHEMERAL_H
#define CONCLAVE_SCHEDULER_EPHEMERAL_H

#include "scheduler/state/volumes/volumes.h"

#define EPHEMERAL_TIMEOUTS 8 /* a vanished one leaves when it has been unreachable for so many agent_timeout_ms */

/* Whether it is ephemeral, not given up, and nobody's home. It may have become one before it was marked. */
bool agent_may_leave(const struct state *state, const struct agent *agent);
/* Whether its host has shut down without a reboot, and no report of a task is to be expected any more. */
bool agent_powered_off(const struct agent *agent);
/* Returns the cluster time from which it counts as vanished, or UINT64_MAX. */
uint64_t agent_vanished_at(const struct state *state, const struct agent *agent);
/* Whether it has a task that would run on if the agent came back. */
bool agent_has_task_to_lose(const struct agent *agent);

#endif
