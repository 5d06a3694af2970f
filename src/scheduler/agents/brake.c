/* SPDX-License-Identifier: Apache-2.0
 * When most agents fall silent together, it is more likely the masters that are cut off. Replacing all that work would
 * crowd it onto the few machines that are left, and end the healthy originals when the fault is over. So the brake
 * holds every mark back while more than a share of the active agents is silent. Stalled agents count as silent.
 *
 * One agent, and one zone of three or more, are ordinary losses whatever their share. When the brake lets go, the
 * agents that are still silent get their whole time anew. It delays no agent for longer than `hold_ms`, so a real loss
 * of most machines is fixed without an operator too. */
#include <inttypes.h>
#include <string.h>

#include "base/hash.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/silence.h"

#define VOUCH_LASTS_MS 10000

static uint64_t smaller(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* Its silence has a known cause. */
static bool is_off(const struct agent *agent) {
    return agent->shutdown_wall_ms || agent->down;
}

static uint64_t zone_of(const struct agent *agent) {
    if (!*agent->zone) return 0;
    return (hash64_of(agent->zone, strlen(agent->zone)) + 3 * hash64_of(agent->region, strlen(agent->region))) | 1;
}

static bool is_one_zone_of_many(const struct agents_hearing *h) {
    unsigned others = 0;
    for (size_t i = 0; i < sizeof h->heard_zones / sizeof *h->heard_zones; i++)
        others += h->heard_zones[i] && h->heard_zones[i] != h->silent_zone;
    return h->silent_zone && others >= 2;
}

bool agents_brake_holds(const struct agents *a) {
    const struct agents_hearing *h = &a->hearing;
    return silence_brakes(h->silent, h->counted, a->lead->config->brake.percent) && !is_one_zone_of_many(h);
}

/* Whether the brake has a say about an agent that is silent since that time, and due after `wait_ms`. */
static bool covers(const struct agents *a, uint64_t since_ms, uint64_t wait_ms) {
    return since_ms > a->released_ms && a->listening.now_ms < since_ms + wait_ms + a->lead->config->brake.hold_ms;
}

static void zone_note(struct agents_hearing *h, uint64_t zone) {
    for (size_t i = 0; i < sizeof h->heard_zones / sizeof *h->heard_zones; i++) {
        if (!h->heard_zones[i]) h->heard_zones[i] = zone;
        if (h->heard_zones[i] == zone) return;
    }
}

/* The grace covers a restart of the agent, and its way to a new leader. */
static void missing_count(struct agents *a, const struct agent *agent, const struct agent_soft *soft) {
    struct agents_hearing *h = &a->hearing_next;
    uint64_t now_ms = a->listening.now_ms, silent_ms = now_ms - agents_away_since(a, soft);
    bool overdue = silent_ms >= AGENT_GRACE_MS && now_ms >= a->crowd_until_ms &&
                   silent_ms >= (uint64_t)AGENTS_SEARCH_PINGS * agents_ping_ms(a);
    if (agent->down || soft->history.stall || !(overdue || agent->silent)) return;
    h->marked += agent->silent;
    if (h->missing++ == 0) h->first_missing = agent->number;
}

void agents_brake_count(struct agents *a, const struct agent *agent, const struct agent_soft *soft) {
    struct agents_hearing *h = &a->hearing_next;
    uint64_t timeout_ms = state_config(a->lead->state)->agent_timeout_ms, zone = zone_of(agent);
    uint64_t since_ms = agents_failing_since(a, soft), silent_ms = a->listening.now_ms - since_ms;
    if (!soft->here || soft->mark_inherited) missing_count(a, agent, soft);
    if (is_off(agent) || soft->superseded) return;
    h->counted++;
    bool vouched = soft->indirect_ms && silent_ms < smaller(VOUCH_LASTS_MS, timeout_ms / 2);
    if (!soft->history.stall && (soft->here ? !soft->history.failing : vouched)) {
        zone_note(h, zone);
        return;
    }
    h->lasting += soft->history.stall || silent_ms >= smaller(AGENT_GRACE_MS, timeout_ms / 2);
    bool awaits_probe = soft->here && !soft->history.stall; /* its timeout does not run, so nothing is held back */
    h->unreleased += !awaits_probe && since_ms > a->released_ms;
    h->silent_zone = h->silent++ == 0 || h->silent_zone == zone ? zone : 0;
    h->braked +=
        agents_brake_holds(a) && silent_ms >= smaller(SILENCE_EARLY_MS, timeout_ms) && covers(a, since_ms, timeout_ms);
}

/* Short outages of other agents must not restart the timeout of a dead one again and again. */
void agents_brake_follow(struct agents *a) {
    const struct agents_hearing *h = &a->hearing;
    if (agents_brake_holds(a) && silence_brakes(h->lasting, h->counted, a->lead->config->brake.percent))
        a->braked_ms = a->listening.now_ms;
}

bool agents_brake_delays(struct agents *a, const struct agent *agent, uint64_t wait_ms) {
    uint64_t since_ms = agents_failing_since(a, agents_soft(a, agent->number));
    bool is_engaged = agents_brake_holds(a) || a->listening.now_ms < a->braked_ms + wait_ms;
    return is_engaged && !is_off(agent) && covers(a, since_ms, wait_ms);
}

bool agents_brake_passes(struct agents *a, const struct agent *agent, uint64_t wait_ms) {
    uint64_t now_ms = a->listening.now_ms, since_ms = agents_failing_since(a, agents_soft(a, agent->number));
    if (now_ms < since_ms + wait_ms) return false;
    if (is_off(agent)) return true;
    if (agents_brake_delays(a, agent, wait_ms)) return false;
    if (a->marked_ms && now_ms < a->marked_ms + a->lead->config->brake.interval_ms) return false;
    a->marked_ms = now_ms;
    return true;
}

uint32_t agents_brake_release(struct agents *a) {
    uint32_t count = agents_brake_holds(a) && a->lead->config->brake.hold_ms ? a->hearing.unreleased : 0;
    if (count == 0) return 0;
    a->released_ms = a->listening.now_ms;
    a->hearing.braked = a->hearing.unreleased = 0;
    return count;
}

struct agents_reach agents_reach(const struct agents *a) {
    return (struct agents_reach){
        .indirect = a->hearing.indirect, .braked = a->hearing.braked, .stalled = a->hearing.stalled};
}

void agents_brake_alarms(const struct agents *a, struct alarms *ret) {
    const struct agents_hearing *h = &a->hearing;
    const struct agent *missing = state_agent(a->lead->state, h->first_missing);
    if (missing)
        alarms_add(ret, ALARM_AGENTS_SILENT, 0,
                   "find the disconnected agents with conclave agent ls. On each host, check journalctl -u "
                   "conclave-agent for the cause, such as a changed address or an expired certificate. If the agent is "
                   "stopped or frozen, run systemctl restart conclave-agent, which keeps its tasks running. If a host "
                   "appears again with a new ID, its agent has lost its work directory: wait for AGENTS_UNREACHABLE",
                   "no master can reach %" PRIu32 " of the agents, including %.60s, so %s", h->missing,
                   missing->hostname,
                   h->marked ? "their copies are being replaced" : "the status of their tasks is unconfirmed");
    if (h->braked)
        alarms_add(ret, ALARM_AGENTS_BRAKE, 0,
                   "check the network between masters and agents; if the machines have failed, run conclave agent "
                   "release-brake",
                   "%" PRIu32 " of %" PRIu32 " agents stopped responding at the same time, so the brake is engaged: "
                   "rescheduling of their tasks is delayed by up to %" PRIu64 " s beyond the timeout",
                   h->silent, h->counted, a->lead->config->brake.hold_ms / 1000);
    if (a->listening.starved && h->direct + h->indirect < h->counted)
        alarms_add(ret, ALARM_LEADER_STARVED, 0,
                   "give the master more CPU, or transfer leadership: conclave members transfer",
                   "the leader on %.100s is too overloaded to detect agent failures reliably, so it is not marking "
                   "agents as unreachable",
                   a->lead->config->hostname);
}
