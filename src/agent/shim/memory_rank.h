/* SPDX-License-Identifier: Apache-2.0
 * Has the kernel kill tasks above their reservation first, when all tasks together run out of memory.
 *
 * The kernel takes the process with the highest sum of its oom_score_adj and its thousandths of that memory. A task
 * that cannot exceed its reservation has an adjustment of 0, and so stays below 1000. One that can begins with 1000
 * less its reservation, so a single process passes 1000 just when it exceeds that, however fast it grows. For many
 * small processes the shim looks at the whole group, and gives them all 1000 while it is above. */
#ifndef CONCLAVE_AGENT_SHIM_MEMORY_RANK_H
#define CONCLAVE_AGENT_SHIM_MEMORY_RANK_H

#include "agent/common/cgroup.h"

#define MEMORY_RANK_PAUSE_MS 500

struct memory_rank {
    uint64_t reserved; /* 0: the task cannot exceed it, and nothing is done */
    uint64_t next_ms;
    int within;       /* the adjustment while it keeps to its reservation */
    bool above;       /* at the last check */
    unsigned repeats; /* looks at which the adjustment is still to be written */
};

void memory_rank_open(struct memory_rank *r, const struct cgroup *group, uint64_t reserved);
/* How long a poll may wait before memory_rank_look is due; -1: for ever. */
int memory_rank_wait_ms(const struct memory_rank *r, uint64_t now_ms);
void memory_rank_look(struct memory_rank *r, const struct cgroup *group, uint64_t now_ms);

#endif
