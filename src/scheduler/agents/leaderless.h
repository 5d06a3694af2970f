/* SPDX-License-Identifier: Apache-2.0
 * Remembers when this master has heard each agent while there was no leader. An agent without a leader asks all masters
 * in turn, so a long silence shows that it had failed, or that this master was cut off from it. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_LEADERLESS_H
#define CONCLAVE_SCHEDULER_AGENTS_LEADERLESS_H

#include "scheduler/agents/agents.h"

struct agent_silence { /* in monotonic time */
    uint64_t from_ms, until_ms;
};

void agents_leaderless_init(struct agents *a);
void agents_leaderless_tick(struct agents *a, uint64_t now_ms);
void agents_leaderless_hello(struct agents *a, uint32_t agent);
/* Returns the agent's longest silence within the most recent time without a leader, which `period` must lie in. */
struct agent_silence agents_leaderless_silence(const struct agents *a, uint32_t agent, struct agent_silence period);
/* Returns the longest silence of a working agent, which waits for each master that does not answer. */
uint64_t agents_leaderless_patience_ms(const struct agents *a, unsigned absent_masters);

#endif
