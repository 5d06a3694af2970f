/* SPDX-License-Identifier: Apache-2.0
 * Draining: an operator takes an agent away without harm to its tasks. Pure.
 *
 *   AgentDrain     The agent gets no offers and no new tasks. What runs there runs on.
 *                  Copies of services move away, unless it says keep_copies: that is DEACTIVATE_AGENT of Mesos.
 *                  A copy that has its volume there stays, unless it says move_volumes.
 *                  If the move of that volume fails, the copy starts there again.
 *   AgentEvict     The leader proposes it at the drain's deadline. It kills what still runs there. Each task
 *                  has its own grace. It is decided by the record and cluster time, so any leader goes on with it.
 *   AgentUndrain   The agent takes tasks again. A task whose kill is wanted ends all the same.
 *
 * The agent's record has the mark (`drained`). It outlives a restart of the agent and its absence, and ends with the
 * record. Tasks that were accepted before it are still launched. */
#ifndef CONCLAVE_SCHEDULER_DRAIN_H
#define CONCLAVE_SCHEDULER_DRAIN_H

#include "scheduler/state/state.h"

/* Whether the agent is kept free of new tasks: by a drain, or because its machine is down (maintenance.h). */
bool agent_drains(const struct agent *agent);
/* Whether the copies of services move away from it: by a drain, or because its maintenance is near. A global
 * service is needed there until the machine goes down. */
bool agent_sheds_copies(const struct agent *agent, bool of_global);
/* How many of its tasks have not ended, as far as the state knows. At 0 a drained agent can be taken away: the log has
 * the last word of each task. */
uint32_t agent_running_tasks(const struct agent *agent);
/* Whether AgentEvict is due at this cluster time. */
bool agent_evict_due(const struct agent *agent, uint64_t cluster_ms);
/* Whether a drain that ends with AgentGone is complete. */
bool agent_gone_due(const struct agent *agent);
/* Removes the mark and the options of the drain from a record that the caller has touched. */
void agent_drain_clear(struct agent *agent);

#endif
