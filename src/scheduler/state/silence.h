/* SPDX-License-Identifier: Apache-2.0
 * What becomes of the work on a machine that no master hears. Pure.
 *
 * After agent_timeout_ms the agent is unreachable, with all its tasks. Copies that are cheap to replace need not wait
 * for that. AgentSilent makes them unreachable earlier, while the agent stays active and has the mark `silent`.
 *
 * A machine that the masters do not hear may still serve its clients. So an unreachable copy stays listed in discovery
 * and in its virtual address until another one serves in its slot: slot_listed in services.h. */
#ifndef CONCLAVE_SCHEDULER_STATE_SILENCE_H
#define CONCLAVE_SCHEDULER_STATE_SILENCE_H

#include "scheduler/state/services/services.h"

#define SILENCE_LEVEL          3
#define SILENCE_EARLY_MS       15000
#define AGENT_TIMEOUT_USUAL_MS 75000 /* as in CONFIG_KEYS */

static inline bool state_knows_silence(const struct state *state) {
    return state_config(state)->level >= SILENCE_LEVEL;
}

/* Whether the agent is active, and none of its copies was marked for its silence. */
static inline bool agent_heard(const struct agent *agent) {
    return agent->status == AGENT_ACTIVE && !agent->silent;
}

/* Returns after how much silence of its machine the task becomes unreachable before its agent does. UINT64_MAX: it
 * waits for agent_timeout_ms, or is unreachable already. */
uint64_t copy_early_ms(const struct state *state, const struct task *task);
/* Whether the task becomes unreachable as soon as its machine is known to be down, because it has x-failover. A job's
 * run might be repeated beside itself, and an exclusive copy waits for its lease, so neither does. */
bool copy_fails_over(const struct state *state, const struct task *task);
/* Returns for how long a copy is unreachable before it may be replaced; UINT64_MAX: for ever. */
static inline uint64_t stand_in_delay_ms(const struct state *state, const struct policy *policy) {
    uint64_t after_ms = policy->restart.unreachable_after_ms, timeout_ms = state_config(state)->agent_timeout_ms;
    return after_ms > timeout_ms ? after_ms - timeout_ms : policy->restart.unreachable_ms;
}

/* Whether so many silent agents engage the brake (agents/brake.c), unless they are one zone of several. */
static inline bool silence_brakes(uint64_t silent, uint64_t counted, uint64_t percent) {
    return silent >= 2 && silent * 100 > counted * percent;
}

#endif
