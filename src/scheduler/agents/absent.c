/* SPDX-License-Identifier: Apache-2.0
 * What time does to agents. The leader measures their silence in its listening time, adds that of earlier terms
 * (leader_report.h), and proposes what follows. The brake may hold up the first three. apply checks it again:
 *
 *   no master has heard it for agent_timeout_ms        AgentUnreachable
 *   nor for as long as one of its copies waits         AgentSilent (state/silence.h)
 *   its machine is down, and a copy has x-failover     AgentSilent (machine_probes.h)
 *   so marked, though its link is open                 AgentReturned: it came while the mark was on its way
 *   ephemeral, and its machine has ended               AgentLeave
 *   marked for agent_forget_ms of cluster time         AgentExpire, until the record is gone
 *   drained, and the time of its tasks is over         AgentEvict
 *   its maintenance is near, by the wall clock         AgentVacate
 *   its host shuts down, or after all does not         AgentShutdown
 *
 * A lasting stall (health.c) counts as silence, and such an agent returns only when its probation is over. */
#include <stdlib.h>

#include "base/clock.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/ephemeral.h"
#include "scheduler/state/maintenance.h"
#include "scheduler/state/obligations.h"
#include "scheduler/state/shutdown.h"
#include "scheduler/state/silence.h"

#define LOOK_MS     250  /* between two looks at all agents: no time limit is shorter than a second */
#define COPIES_MS   2000 /* between two looks at the copies of an agent that stays silent */
#define CHANGES_MAX 500  /* commands that one tick proposes */
#define STALL_LEVEL 4    /* from which a mark names the cause of a stall */

struct absence { /* its command is in the log */
    struct agents *a;
    uint32_t agent;
};

static void absence_done(void *ctx, int status, const struct outcome *outcome) {
    const struct absence *absence = ctx;
    struct agent_soft *soft = slab_get(&absence->a->soft, absence->agent);
    (void)status;
    (void)outcome;
    if (soft) soft->proposing = false; /* the agent may have been forgotten by this very command */
    free(ctx);
}

static void absence_propose(struct agents *a, uint32_t agent, const struct command *command) {
    struct absence *absence = malloc(sizeof *absence);
    if (!absence) return; /* the next check tries it again */
    *absence = (struct absence){.a = a, .agent = agent};
    agents_soft(a, agent)->proposing = leader_propose(a->lead, NULL, command, absence_done, absence) == 0;
    if (!agents_soft(a, agent)->proposing) free(absence);
}

bool agents_shutdown_follow(struct agents *a, const struct agent_link *l) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    if (!agent || !l->condition || l->condition->shuts_down == (agent->shutdown_wall_ms != 0)) return false;
    if (agents_link_of(a, l->agent) != l || agent_given_up(agent) || !state_knows_shutdowns(a->lead->state) ||
        agents_soft(a, agent->number)->proposing)
        return false;
    absence_propose(a, agent->number,
                    COMMAND(agent_shutdown, .agent = agent->number, .registered = agent->registered,
                            .begun = l->condition->shuts_down, .has_reboots = 1, .reboots = l->condition->reboots));
    return true;
}

/* Silence says little while most agents are silent, or while they are on their way back or to a new leader: it may be
 * the masters that are cut off. An agent that has tasks to lose then stays. */
static bool has_vanished(const struct agents *a, const struct agent *agent, uint64_t now_ms) {
    const struct state *state = a->lead->state;
    uint64_t doubt_ms = a->cut_off_ms > a->soft_since_ms ? a->cut_off_ms : a->soft_since_ms;
    if (leader_cluster_ms(a->lead) < agent_vanished_at(state, agent) || !agent_may_leave(state, agent)) return false;
    return now_ms >= doubt_ms + EPHEMERAL_TIMEOUTS * state_config(state)->agent_timeout_ms ||
           !agent_has_task_to_lose(agent);
}

/* Returns after how much silence the first of the agent's copies is replaced early, or UINT64_MAX. The answer may be
 * COPIES_MS old, because a million tasks may be on silent agents. */
static uint64_t early_ms(struct agents *a, const struct agent *agent, uint64_t silent_ms) {
    uint64_t now_ms = a->listening.now_ms, ping_ms = agents_ping_ms(a);
    if (!state_knows_silence(a->lead->state) ||
        silent_ms < (ping_ms > AGENTS_PING_MS ? AGENTS_SEARCH_PINGS : 1) * ping_ms)
        return UINT64_MAX;
    struct agent_soft *soft = agents_soft(a, agent->number);
    bool in_this_silence = soft->copies_seen_ms > now_ms - silent_ms;
    if (in_this_silence && now_ms < soft->copies_seen_ms + COPIES_MS) return soft->early_ms;
    soft->copies_seen_ms = now_ms;
    soft->early_ms = UINT64_MAX;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        uint64_t ms = copy_early_ms(a->lead->state, task);
        if (ms < soft->early_ms) soft->early_ms = ms;
    }
    return soft->early_ms;
}

/* Probes that fail while the brake holds say nothing about one machine, so their time begins when it lets go. */
static bool machine_loss_look(struct agents *a, const struct agent *agent) {
    if (agents_brake_delays(a, agent, 0)) machine_probes_restart(a, agent->number);
    if (!machine_is_down(a, agent->number) || !agents_brake_passes(a, agent, 0)) return false;
    machine_probes_restart(a, agent->number);
    absence_propose(a, agent->number,
                    COMMAND(agent_silent, .agent = agent->number, .since = agent->since, .silent_ms = MACHINE_DOWN_MS,
                            .has_machine_down = 1, .machine_down = 1));
    return true;
}

/* Of an active agent that is stalled or has no link. Returns whether it has proposed something. */
static bool silence_look(struct agents *a, const struct agent *agent, uint64_t silent_ms) {
    uint64_t timeout_ms = state_config(a->lead->state)->agent_timeout_ms;
    uint32_t stall = state_config(a->lead->state)->level >= STALL_LEVEL ? agents_stall(a, agent->number) : 0;
    if (a->listening.now_ms < a->crowd_until_ms) return false;
    if (agents_brake_passes(a, agent, timeout_ms)) {
        absence_propose(a, agent->number,
                        COMMAND(agent_unreachable, .agent = agent->number, .since = agent->since,
                                .has_stall = stall != 0, .stall = stall));
        return true;
    }
    if (machine_loss_look(a, agent)) return true;
    uint64_t wait_ms = early_ms(a, agent, silent_ms);
    if (wait_ms >= timeout_ms || !agents_brake_passes(a, agent, wait_ms)) return false;
    agents_soft(a, agent->number)->copies_seen_ms = 0; /* The copies that this marks wait no longer. */
    absence_propose(a, agent->number,
                    COMMAND(agent_silent, .agent = agent->number, .since = agent->since, .silent_ms = wait_ms,
                            .has_stall = stall != 0, .stall = stall));
    return true;
}

/* Returns whether it has proposed something. */
static bool absence_look(struct agents *a, const struct agent *agent, uint64_t now_ms) {
    struct agent_soft *soft = agents_soft(a, agent->number);
    agents_health_sample(a, agent, soft);
    if (agent->status == AGENT_ACTIVE) {
        agents_successor_find(a, agent, soft);
        agents_brake_count(a, agent, soft);
        agents_vouch_count(a, agent, soft);
        machine_probes_follow(a, agent);
        leader_report_collect(a, agent->number, soft);
    }
    if (soft->proposing) return false;
    if (soft->here && agents_shutdown_follow(a, soft->here)) return true;
    if (agent_evict_due(agent, leader_cluster_ms(a->lead))) {
        absence_propose(a, agent->number, COMMAND(agent_evict, .agent = agent->number, .evict_ms = agent->evict_ms));
    } else if (agent->scheduled && agent_vacate_due(agent, clock_wall_ms())) {
        absence_propose(a, agent->number, COMMAND(agent_vacate, .agent = agent->number));
    } else if (agent_gone_due(agent)) {
        absence_propose(a, agent->number,
                        COMMAND(agent_gone, .agent_id = agent->id, .has_drained = 1, .drained = agent->drained));
    } else if (!soft->here && agent_powered_off(agent) && agent_may_leave(a->lead->state, agent)) {
        absence_propose(a, agent->number,
                        COMMAND(agent_leave, .agent = agent->number, .since = agent->since, .powered_off = 1));
    } else if (agent->status == AGENT_ACTIVE && (!soft->here || soft->history.stall)) {
        return silence_look(a, agent, now_ms - agents_failing_since(a, soft));
    } else if (soft->history.stall) {
        return false; /* Its machine has not ended, so it neither leaves nor expires. */
    } else if (soft->here) {
        if ((agent->status != AGENT_UNREACHABLE_STATUS && !agent->silent) || agents_on_probation(a, agent))
            return false;
        if (soft->here->reports_dropped)
            link_close(soft->here->link); /* its next Hello registers it */
        else
            absence_propose(a, agent->number, COMMAND(agent_returned, .agent = agent->number));
    } else if (has_vanished(a, agent, now_ms)) {
        absence_propose(a, agent->number, COMMAND(agent_leave, .agent = agent->number, .since = agent->since));
    } else {
        if (leader_cluster_ms(a->lead) < agent_forget_at(a->lead->state, agent) || !agent_forget_helps(agent))
            return false;
        absence_propose(a, agent->number, COMMAND(agent_expire, .agent = agent->number, .since = agent->since));
    }
    return true;
}

uint64_t agents_silence_ms(struct agents *a, uint32_t agent) {
    uint64_t since_ms = agents_failing_since(a, agents_soft(a, agent));
    return a->listening.now_ms > since_ms ? a->listening.now_ms - since_ms : 0;
}

void agents_mark_if_overdue(struct agents *a, const char *agent_id) {
    const struct agent *agent = a->lead->current ? state_agent_by_id(a->lead->state, agent_id) : NULL;
    const struct agent_soft *soft = agent && agent->status == AGENT_ACTIVE ? agents_soft(a, agent->number) : NULL;
    if (!soft || soft->proposing) return;
    if (a->listening.now_ms < agents_failing_since(a, soft) + state_config(a->lead->state)->agent_timeout_ms) return;
    absence_propose(a, agent->number, COMMAND(agent_unreachable, .agent = agent->number, .since = agent->since));
}

static void look_end(struct agents *a) {
    a->hearing = a->hearing_next;
    a->hearing_next = (struct agents_hearing){0};
    agents_brake_follow(a);
    agents_vouch_follow(a);
    leader_report_pass_end(a);
}

void agents_absent_tick(struct agents *a) {
    uint64_t now_ms = a->listening.now_ms, mono_ms = a->listening.ticked_ms;
    unsigned changes = 0;
    struct state_counts counts;
    if (a->absent_next == 0 && mono_ms < a->absent_check_ms + LOOK_MS) return;
    if (a->absent_next == 0) a->absent_check_ms = mono_ms;
    state_counts(a->lead->state, &counts);
    if (counts.agents_unreachable > counts.agents_active) a->cut_off_ms = now_ms;
    for (unsigned looks = 0; looks < AGENTS_PIECE && changes < CHANGES_MAX; looks++) {
        const struct agent *agent = state_agent_next(a->lead->state, a->absent_next);
        a->absent_next = agent ? agent->number : 0;
        if (!agent) {
            look_end(a);
            return;
        }
        changes += absence_look(a, agent, now_ms);
    }
}
