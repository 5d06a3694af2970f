/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/leaderless.h"

#include "base/clock.h"
#include "scheduler/agents/private.h"

#define SEARCH_MS 3000 /* for asking the masters that answer */
#define DIAL_MS   4750 /* an agent's longest timeout and backoff (agent/link/master_link.c) */

struct hello_history {
    uint64_t first_ms, last_ms;
    struct agent_silence longest; /* between two Hellos */
};

static struct agent_silence longer(struct agent_silence a, struct agent_silence b) {
    return a.until_ms + b.from_ms >= b.until_ms + a.from_ms ? a : b;
}

void agents_leaderless_init(struct agents *a) {
    slab_init(&a->leaderless_hellos, sizeof(struct hello_history));
}

void agents_leaderless_tick(struct agents *a, uint64_t now_ms) {
    if (leader_known(a->lead, NULL, NULL)) a->leader_known_ms = now_ms;
}

void agents_leaderless_hello(struct agents *a, uint32_t agent) {
    struct hello_history *h = slab_get(&a->leaderless_hellos, agent);
    uint64_t now_ms = clock_mono_ms();
    if (!h) h = slab_put(&a->leaderless_hellos, agent);
    if (h->last_ms <= a->leader_known_ms) *h = (struct hello_history){.first_ms = now_ms, .last_ms = now_ms};
    h->longest = longer(h->longest, (struct agent_silence){h->last_ms, now_ms});
    h->last_ms = now_ms;
}

struct agent_silence agents_leaderless_silence(const struct agents *a, uint32_t agent, struct agent_silence period) {
    const struct hello_history *h = slab_get(&a->leaderless_hellos, agent);
    if (!h || h->last_ms < period.from_ms) return period;
    struct agent_silence longest = longer((struct agent_silence){period.from_ms, h->first_ms},
                                          (struct agent_silence){h->last_ms, period.until_ms});
    struct agent_silence between = h->longest;
    if (between.from_ms < period.from_ms) between.from_ms = period.from_ms; /* This process may have been paused. */
    return longer((struct agent_silence){0}, longer(longest, between));
}

uint64_t agents_leaderless_patience_ms(const struct agents *a, unsigned absent_masters) {
    return SEARCH_MS + (uint64_t)DIAL_MS * (absent_masters > 2 ? absent_masters : 2) +
           (uint64_t)AGENTS_SEARCH_PINGS * (agents_ping_ms(a) - AGENTS_PING_MS);
}
