/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/memory_rank.h"

#include "base/oom_score.h"

void memory_rank_open(struct memory_rank *r, const struct cgroup *group, uint64_t reserved) {
    uint64_t all = reserved ? cgroup_memory_of_all(group) : 0;
    *r = (struct memory_rank){.reserved = all ? reserved : 0};
    if (r->reserved && reserved < all) r->within = OOM_SCORE_MAX - 1 - (int)(reserved * OOM_SCORE_MAX / all);
}

int memory_rank_wait_ms(const struct memory_rank *r, uint64_t now_ms) {
    if (!r->reserved) return -1;
    return r->next_ms > now_ms ? (int)(r->next_ms - now_ms) : 0;
}

static void adjust(pid_t pid, void *ctx) {
    const struct memory_rank *r = ctx;
    oom_score_set(pid, r->above ? OOM_SCORE_MAX : r->within);
}

/* A change is written twice, because the first time misses a process that is forked meanwhile. */
void memory_rank_look(struct memory_rank *r, const struct cgroup *group, uint64_t now_ms) {
    if (!r->reserved || now_ms < r->next_ms) return;
    r->next_ms = now_ms + MEMORY_RANK_PAUSE_MS;
    bool above = cgroup_memory_exceeds(group, r->reserved);
    if (above != r->above) r->repeats = 2;
    r->above = above;
    if (r->repeats == 0) return;
    r->repeats--;
    cgroup_memory_members(group, adjust, r);
}
