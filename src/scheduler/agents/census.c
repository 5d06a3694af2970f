/* SPDX-License-Identifier: Apache-2.0
 * What alarms and metrics count over all agents. A small cluster is counted whenever somebody asks. A large one is
 * counted a piece at each tick, and questions get the last complete count, so they cost nothing. */
#include <string.h>

#include "base/alarm_table/table.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/hash.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/agent_identity.h"
#include "scheduler/state/drain.h"

/* Returns whether no earlier agent has reported this code. */
static bool code_record(struct agents_census *c, const char *code) {
    uint64_t hash = hash64_of(code, strlen(code));
    for (size_t i = 0; i < ARRAY_SIZE(c->listed_codes) && c->listed_codes[i] != hash; i++) {
        if (c->listed_codes[i]) continue;
        c->listed_codes[i] = hash;
        return true;
    }
    return false;
}

static void alarms_count(const struct agents *a, const struct agent *agent, const struct agent_condition *condition,
                         struct agents_census *c) {
    bool has_new_code = false;
    for (size_t i = 0; i < condition->n; i++)
        has_new_code |= code_record(c, condition->alarms[i].code);
    c->alarmed++;
    if (c->listed < (has_new_code ? ARRAY_SIZE(c->first_alarmed) : AGENTS_LISTED_MAX)) {
        c->first_alarmed[c->listed++] = agent->number;
        return;
    }
    for (size_t i = 0; i < condition->n && !c->unlisted_alarm; i++)
        c->unlisted_alarm = !alarm_only_warns(condition->alarms[i].code, state_config(a->lead->state)->level);
}

static void count(struct agents *a, const struct agent *agent, struct agents_census *c) {
    const struct agent_link *l = agents_link_of(a, agent->number);
    if (l && l->condition && l->condition->n) alarms_count(a, agent, l->condition, c);
    if (l && l->condition) floating_ips_count(&c->floating_ips, agent->number, l->condition);
    c->behind_the_ca += l && agents_certificate_behind(a, l);
    c->shut_down += agent->shutdown_wall_ms && !agent_given_up(agent);
    if (l && agents_cannot_encrypt(l) && c->cannot_encrypt++ == 0) c->first_cannot_encrypt = agent->number;
    if (l && l->replicas.count) {
        if (!c->unknown_replicas) c->first_with_unknown_replica = agent->number;
        c->unknown_replicas += agents_unknown_replica_count(a, agent);
    }
    if (agent->status != AGENT_ACTIVE) return;
    c->here += l != NULL;
    c->taking_tasks += !agent_drains(agent) && agents_offerable(a, agent->number);
    c->sharing_certificate += *agent->certificate && !agent_identity_named(agent->certificate);
    if (a->lead->current && agent_overcommitted(agent) && c->overcommitted++ == 0)
        c->first_overcommitted = agent->number;
}

/* Counts one piece, and ends the pass if that was the last. */
static void count_on(struct agents *a) {
    for (unsigned n = 0; n <= AGENTS_PIECE; n++) {
        const struct agent *agent = state_agent_next(a->lead->state, a->counted_last);
        if (!agent) {
            floating_ips_finish(&a->counting.floating_ips, &a->census.floating_ips, clock_mono_ms());
            a->census = a->counting;
            agents_census_restart(a);
            return;
        }
        count(a, agent, &a->counting);
        a->counted_last = agent->number;
    }
}

static bool is_small(const struct agents *a) {
    struct state_counts counts;
    state_counts(a->lead->state, &counts);
    return counts.agents_active + counts.agents_unreachable + counts.agents_gone <= AGENTS_PIECE;
}

void agents_census_restart(struct agents *a) {
    a->counting = (struct agents_census){0};
    a->counted_last = 0;
}

void agents_census_tick(struct agents *a, uint64_t now_ms) {
    bool has_timers = a->census.floating_ips.count > 0;
    if (a->counted_last == 0 && (now_ms < a->counting_ms + AGENTS_PING_MS || (!has_timers && is_small(a)))) return;
    if (a->counted_last == 0) a->counting_ms = now_ms;
    count_on(a);
}

const struct agents_census *agents_census(struct agents *a) {
    if (is_small(a)) {
        agents_census_restart(a);
        count_on(a);
    }
    return &a->census;
}
