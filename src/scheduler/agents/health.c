/* SPDX-License-Identifier: Apache-2.0
 * Collects the facts for wire/health/agents.h, and says what follows from its verdict.
 *
 * A stalled agent keeps its link, because only probes can show that it has recovered. So unlike a silent agent it can
 * be connected while the log has it as unreachable. It is then on probation: its Hello does not bring it back. */
#include <inttypes.h>

#include "base/log.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/obligations.h"
#include "scheduler/state/silence.h"

#define INHERITED_MS 30000 /* a stalled agent reaches a new leader within this time */
/* A replacement that never becomes ready must not keep a recovered agent out forever. */
#define HANDOVER_MS         120000
#define SILENCE_NOTICE_MS   2500 /* the average time until a ping is overdue */
#define HUNG_DISK_NOTICE_MS 6000 /* the average time until an agent reports a hung disk */

/* ---- the verdict ---- */

/* An agent that only followers hear keeps its tasks, unless orders are stuck on their way to it. */
static bool misses_orders(const struct agents *a, const struct agent *agent, const struct agent_soft *soft) {
    if (soft->here || !agents_heard_indirectly(a, soft) || a->listening.now_ms < a->crowd_until_ms) return false;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (obligation_of_task(a->lead->state, task) != OWES_NOTHING) return true;
    return false;
}

static void change_announce(struct agents *a, const struct agent *agent, struct agent_soft *soft) {
    const struct leader_listener *listener = &a->lead->listener;
    if (soft->history.stall) {
        log_event(LOG_WARN, "agent_stalled", "agent=%s host=%s cause=%s", agent->id, agent->hostname,
                  agent_stall_name(soft->history.stall));
        listener->on_agent_away(listener->ctx, agent->number);
    } else if (soft->here) {
        log_event(LOG_INFO, "agent_recovered", "agent=%s host=%s", agent->id, agent->hostname);
        soft->handover_until_ms = a->listening.now_ms + HANDOVER_MS;
        listener->on_agent_ready(listener->ctx, agent->number);
    }
}

void agents_health_sample(struct agents *a, const struct agent *agent, struct agent_soft *soft) {
    struct agent_history *history = &soft->history;
    struct agents_hearing *h = &a->hearing_next;
    bool was_stalled = history->stall != AGENT_STALL_NONE;
    if (!soft->here && (agent->shutdown_wall_ms || agent->down || agent_given_up(agent))) {
        *history = (struct agent_history){0}; /* An announced absence is not a fault. */
        return;
    }
    const struct agent_facts facts = {.connected = soft->here != NULL,
                                      .unconfirmed = soft->unconfirmed,
                                      .disk_stalled = soft->disk_stalled,
                                      .asks_followers = misses_orders(a, agent, soft)};
    agent_history_add(history, facts, a->listening.now_ms, state_config(a->lead->state)->agent_timeout_ms);
    /* The tasks that it gets after an ordinary return have the whole timeout. */
    if (agent->status != AGENT_ACTIVE && !history->stall) history->failing_since_ms = 0;
    if (soft->mark_inherited && !history->failing) {
        soft->mark_inherited = false;
        a->lead->listener.on_agent_ready(a->lead->listener.ctx, agent->number);
    }
    if (was_stalled != (history->stall != AGENT_STALL_NONE)) change_announce(a, agent, soft);
    if (history->stall && h->stalled++ < AGENTS_STALLS_LISTED) h->first_stalled[h->stalled - 1] = agent->number;
}

static uint64_t outage_age_ms(const struct agents *a, const struct agent_soft *soft) {
    uint64_t since_ms = soft->history.changed_ms, notice_ms = 0;
    if (soft->inherited_since_ms) since_ms = soft->inherited_since_ms;
    if (soft->here ? soft->unconfirmed && !soft->mark_inherited : soft->timed_out) notice_ms = SILENCE_NOTICE_MS;
    if (soft->here && soft->disk_stalled) notice_ms = HUNG_DISK_NOTICE_MS;
    return notice_ms + (since_ms && since_ms < a->listening.now_ms ? a->listening.now_ms - since_ms : 0);
}

/* An agent that changes its connection, for example to leave a relay, is unconfirmed until its next probe. */
static bool has_just_switched(const struct agents *a, const struct agent_soft *soft) {
    return !soft->disk_stalled && soft->here->pings.awaited_looks == 0 &&
           a->listening.now_ms < soft->history.changed_ms + SILENCE_NOTICE_MS;
}

struct agent_outage agents_outage(struct agents *a, const struct agent *agent) {
    if (agent_given_up(agent) || agent->down || agent->held || agent->ephemeral) return (struct agent_outage){0};
    const struct agent_soft *soft = agents_soft(a, agent->number);
    if (soft->here && (!soft->history.failing || has_just_switched(a, soft))) return (struct agent_outage){0};
    enum agent_stall stall = soft->history.stall;
    if (!stall && !soft->here && agents_heard_indirectly(a, soft)) stall = AGENT_STALL_NO_LINK;
    struct agent_outage outage = {.cause = AGENT_OUTAGE_UNRESPONSIVE,
                                  .text = "its agent is not responding to the leader",
                                  .diagnosed = stall || agent->shutdown_wall_ms,
                                  .age_ms = soft->history.failing ? outage_age_ms(a, soft) : 0,
                                  .grace_ms = (uint64_t)AGENTS_SEARCH_PINGS * (agents_ping_ms(a) - AGENTS_PING_MS)};
    if (agent->shutdown_wall_ms) {
        outage.cause = AGENT_OUTAGE_SHUTDOWN;
        outage.text = agent->reboots ? "its host has shut down for a reboot" : "its host has shut down";
    } else if (stall) {
        outage.cause = agent_stall_name(stall);
        outage.text = agent_stall_text(stall);
    }
    return outage;
}

/* ---- probation ---- */

/* The log does not say why an earlier leader has marked the agent, so it must confirm a probe first. */
void agents_mark_inherit(struct agents *a, const struct agent *agent) {
    struct agent_soft *soft = agents_soft(a, agent->number);
    if (agent_heard(agent) || soft->peer_hash || a->listening.now_ms > a->soft_since_ms + INHERITED_MS) return;
    if (agent->away_cluster_ms > state_leader(a->lead->state)->cluster_ms) return;
    soft->mark_inherited = soft->unconfirmed = true;
}

bool agents_copy_awaits_replacement(const struct state *state, const struct task *task) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
    return slot && slot->lost_task == task->number && slot_listed(state, slot) == task;
}

bool agents_on_probation(struct agents *a, const struct agent *agent) {
    if (agent_heard(agent) || agent_given_up(agent) || agent->shutdown_wall_ms) return false;
    const struct agent_soft *soft = agents_soft(a, agent->number);
    if (soft->history.stall || soft->mark_inherited) return true;
    if (a->listening.now_ms >= soft->handover_until_ms) return false;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (agents_copy_awaits_replacement(a->lead->state, task)) return true; /* The return would kill it. */
    return false;
}

/* ---- leases ---- */

static bool could_move(struct agents *a, const struct slot *slot) {
    const struct state *state = a->lead->state;
    const struct home home = slot_home(state, slot);
    if (!slot_restarts(state, slot, SLOT_LOST) || state_version(state, slot->version)->parsed->global) return false;
    if (home.kind != HOME_ANY) return home.agent && agents_offerable(a, home.agent->number);
    for (const struct agent *other = NULL; (other = state_agent_next(state, other ? other->number : 0));)
        if (agents_offerable(a, other->number) &&
            placement_of_slot(state, slot, other, true, NULL).misfit == MISFIT_NONE)
            return true;
    return false;
}

bool agents_lease_withheld(struct agents *a, const struct task *task) {
    const struct agent_history *history = &agents_soft(a, task->agent)->history;
    if (!history->stall) return false;
    if (task->state != TASK_UNREACHABLE && (!agent_stall_lasts(history) || a->hearing.braked)) return false;
    const struct slot *slot = task->in_slot ? state_slot_of_task(a->lead->state, task->number) : NULL;
    return task->kill_wanted || (slot && could_move(a, slot));
}

/* ---- alarms ---- */

static const char *advice_for(enum agent_stall stall) {
    switch (stall) {
    case AGENT_STALL_DISK:
        return "check the host's disk and kernel log (dmesg). The agent accepts tasks again 10 s after the disk "
               "recovers";
    case AGENT_STALL_PROBES:
        return "check the MTU and firewalls between the host and the masters (ping -M do -s 1472 HOST). The agent "
               "accepts tasks again 10 s after the network recovers";
    default:
        return "check the agent's log (journalctl -u conclave-agent) and the network between the host and the masters. "
               "The agent accepts tasks again within 30 s after its connection stabilizes";
    }
}

void agents_health_alarms(const struct agents *a, struct alarms *ret) {
    const struct agents_hearing *h = &a->hearing;
    for (uint32_t i = 0; i < h->stalled && i < AGENTS_STALLS_LISTED; i++) {
        const struct agent *agent = state_agent(a->lead->state, h->first_stalled[i]);
        enum agent_stall stall = agents_stall(a, h->first_stalled[i]);
        char host[64];
        if (!agent || !stall) continue;
        printable_copy(host, sizeof host, agent->hostname);
        alarms_add(ret, ALARM_AGENT_STALLED, 0, advice_for(stall),
                   "agent %s is stalled and ineligible for new tasks: %s", host, agent_stall_text(stall));
        alarms_last_about(ret, agent->number);
        alarms_last_on_agent(ret, agent->number);
    }
    if (h->stalled > AGENTS_STALLS_LISTED)
        alarms_add(ret, ALARM_AGENT_STALLED, 0,
                   "check the leader's network first; list the agents with conclave agent ls",
                   "%" PRIu32 " more agents are stalled", h->stalled - AGENTS_STALLS_LISTED);
}
