/* SPDX-License-Identifier: Apache-2.0
 * Detects that all masters have restarted from earlier disks, such as VM snapshots, without a restore. The masters
 * cannot see this themselves, but each agent remembers the last log position that it was sent.
 *
 * The agent also remembers when a rollback was detected, so the alarm survives a leader change at any feature level. */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/timeline.h"
#include "scheduler/state/volumes/volumes.h"

#define PROBLEM_MS  (UINT64_C(3600) * 1000) /* after this time, the alarm is only a warning */
#define REMEMBER_MS (24 * PROBLEM_MS)

static bool is_of_this_incarnation(const struct agents *a, const Conclave__Link__Hello *hello) {
    return hello->fence && hello->fence->incarnation == state_incarnation(a->lead->state);
}

bool agents_hello_proves_rollback(const struct agents *a, const Conclave__Link__Hello *hello) {
    return is_of_this_incarnation(a, hello) && timeline_lacks(a->lead->state, timeline_position_read(hello->position));
}

static void rollback_record(struct agents *a, const char *host, uint64_t age_ms) {
    if (age_ms >= REMEMBER_MS || REMEMBER_MS - age_ms <= agents_rollback_left_ms(a)) return;
    a->rollback.until_ms = clock_mono_ms() + REMEMBER_MS - age_ms;
    (void)snprintf(a->rollback.host, sizeof a->rollback.host, "%.63s", host);
}

void agents_rollback_check(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello) {
    l->saw_lost_entries = agents_hello_proves_rollback(a, hello);
    if (l->saw_lost_entries) {
        if (!agents_rollback_left_ms(a))
            log_event(LOG_ERROR, "masters_rolled_back",
                      "host=%s index=%" PRIu64 " the agent has seen a log entry that the masters no longer have",
                      hello->hostname, hello->position->index);
        rollback_record(a, hello->hostname, 0);
    } else if (hello->has_rollback_age_ms && is_of_this_incarnation(a, hello)) {
        rollback_record(a, hello->hostname, hello->rollback_age_ms);
    }
}

uint64_t agents_rollback_left_ms(const struct agents *a) {
    uint64_t now_ms = clock_mono_ms();
    return a->rollback.until_ms > now_ms ? a->rollback.until_ms - now_ms : 0;
}

/* Returns the next agent whose volumes the state may lack, or NULL. The wait ends when the alarm becomes a warning,
 * because the only other way out would be to give up that machine's data. */
static const struct agent *unreported_agent(const struct agents *a) {
    const struct agent *agent = NULL;
    if (agents_rollback_left_ms(a) < REMEMBER_MS - PROBLEM_MS || !state_keeps_volumes(a->lead->state)) return NULL;
    for (uint32_t at = a->rollback.reported_to; (agent = state_agent_next(a->lead->state, at)); at = agent->number) {
        if (agent_given_up(agent) || agent->ephemeral) continue;
        const struct agent_link *l = agents_link_here(a, agent->number);
        if (l && !(l->capabilities & CAPABILITY_KEEPS_VOLUMES)) continue;
        if (!l || !l->volumes.reported || l->volumes.proposing) break;
    }
    return agent;
}

bool agents_may_have_lost_volumes(struct agents *a) {
    if (agents_rollback_left_ms(a) < REMEMBER_MS - PROBLEM_MS) return false;
    const struct agent *agent = unreported_agent(a);
    a->rollback.reported_to = agent ? agent->number - 1 : UINT32_MAX - 1;
    return agent != NULL;
}

void agents_rollback_alarms(const struct agents *a, struct alarms *ret) {
    uint64_t left_ms = agents_rollback_left_ms(a);
    if (!left_ms) return;
    const struct agent *awaited = unreported_agent(a);
    char next[sizeof ret->items->next];
    if (awaited)
        (void)snprintf(next, sizeof next,
                       "start the agent on %.63s, which may have newer volumes; no service gets a new volume until "
                       "then, or for one hour. Then check conclave volume ls, and repeat the lost changes",
                       awaited->hostname);
    else
        (void)snprintf(next, sizeof next,
                       "check conclave volume ls, then repeat the lost changes, including deployments and revoked "
                       "tokens. This alarm becomes a warning after one hour, and clears after one day");
    alarms_add(ret, ALARM_MASTERS_ROLLED_BACK, 0, next,
               "the masters were started from older data, such as a VM snapshot, and have lost changes that the agent "
               "on %s has seen",
               a->rollback.host);
    if (left_ms < REMEMBER_MS - PROBLEM_MS) alarms_last_only_warns(ret);
}
