/* SPDX-License-Identifier: Apache-2.0
 * Agents: registration, silence, return, end.
 *
 *   register -> ACTIVE <-> UNREACHABLE     agent_unreachable / agent_returned, register
 *   ACTIVE <-> ACTIVE and silent           agent_silent / agent_returned, register
 *   ACTIVE, UNREACHABLE -> GONE            agent_gone: it is never taken back
 *   any -> GONE and revoked                agent_revoke: the record stays, to keep its certificate out
 *   UNREACHABLE, GONE -> FORGOTTEN         agent_forget: it may come back, without its tasks
 *   ACTIVE, UNREACHABLE -> FORGOTTEN       agent_leave: the same for an ephemeral one whose machine has ended
 *   all but ACTIVE -> no record            agent_expire: after agent_forget_ms, a FORGOTTEN one at once */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/agent_identity.h"
#include "scheduler/apply/apply.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/apply/batches/batches.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/ephemeral.h"
#include "scheduler/state/obligations.h"
#include "scheduler/state/silence.h"

/* ---- registration ---- */

static enum outcome_code fields_check(struct apply *a, const Conclave__Log__AgentRegister *c) {
#define REGISTER_TEXT(name) c->name,
    const char *const texts[] = {AGENT_TOLD(REGISTER_TEXT) c->certificate, c->region, c->zone};
#undef REGISTER_TEXT
    if (c->uuid.len != 16) return apply_refuse(a, "The agent UUID must be 16 bytes");
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (texts[i] && strlen(texts[i]) > STATE_TEXT_MAX)
            return apply_refuse(a, "An agent text field is longer than %d bytes", STATE_TEXT_MAX);
    if (c->info.len > STATE_INFO_MAX) return apply_refuse(a, "AgentInfo is larger than %d bytes", STATE_INFO_MAX);
    if (c->n_volumes) return apply_refuse(a, "Volumes are not supported by this version");
    return OUTCOME_OK;
}

static enum outcome_code known_check(struct apply *a, const struct agent *agent, const char *certificate) {
    const struct state *state = a->state;
    if (agent && !agent_identity_fits(agent, certificate)) return apply_refuse(a, AGENT_IDENTITY_OTHER);
    if (agent_identity_revoked(state, agent, certificate)) return apply_refuse(a, AGENT_IDENTITY_REVOKED);
    if (!agent && (slab_count(&state->agents) >= STATE_AGENTS_MAX || state->agent_next == UINT32_MAX))
        return apply_refuse(a, "The limit of %d agents has been reached", STATE_AGENTS_MAX);
    if (agent && agent->status == AGENT_GONE_STATUS) return apply_refuse(a, "Agent %.100s was marked gone", agent->id);
    return OUTCOME_OK;
}

static void agent_turn(struct apply *a, struct agent *agent, enum agent_status status) {
    agent_touch(a->state, agent);
    agent->since = a->index;
    agent->silent = false;
    agent->away_cluster_ms = status == AGENT_ACTIVE ? 0 : a->state->cluster_ms;
    agent_set_status(a->state, agent, status);
    agent_restock(a->state, agent);
}

/* A forgotten agent has lost its reservations, but the records of its volumes have stayed. Those keep their disk. */
static void reservations_recover(const struct state *state, struct agent *agent) {
    struct resources disk = {0};
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));) {
        resources_map(&v->persistent, RESOURCES_DYNAMIC, &disk);
        (void)resources_add(&agent->reserved, &disk);
    }
    resources_done(&disk);
}

/* What an agent says of itself has only static reservations. */
static int total_read(const struct state *state, const Conclave__Log__Resources *from, struct resources *ret,
                      struct err *err) {
    struct resources base = {0};
    int rc = state_resources_read(state, from, ret, err);
    if (rc || !resources_have_reserved(ret)) return rc;
    resources_map(ret, RESOURCES_BASE, &base);
    const char *refusal =
        resources_equal(&base, ret) ? stock_refusal(state, ret) : "only static reservations are its own";
    resources_done(&base);
    if (!refusal) return 0;
    resources_done(ret);
    return err_set(err, ERR_INVALID, "%s", refusal);
}

static struct agent *agent_make(struct apply *a, const Conclave__Log__AgentRegister *c) {
    struct state *state = a->state;
    struct agent *agent = agent_put(state, state->agent_next++);
    char id[64];
    snprintf(id, sizeof id, "%s-%" PRIu32 "-S%" PRIu32, state->cluster_name, state->incarnation, agent->number);
    text_set(&agent->id, id);
    memcpy(agent->uuid, c->uuid.data, sizeof agent->uuid);
    agent->registered_wall_ms = a->wall_ms;
    agent_index(state, agent);
    reservations_recover(state, agent);
    return agent;
}

/* An unreachable agent is here again, and its tasks go on where they were. `rebooted`: nothing that ran on its host
 * runs any more. Those tasks stay UNREACHABLE until the agent reports how they ended. */
static void agent_back(struct apply *a, struct agent *agent, bool rebooted) {
    agent->back_cluster_ms = a->state->cluster_ms;
    batch_attempts_return(a, agent);
    for (struct queue *at = agent->tasks.next; at != &agent->tasks; at = at->next) {
        struct task *task = QUEUE_ENTRY(at, struct task, on_agent);
        if (task_lost_by_master(task)) {
            copy_unlist(a, task);
            effect_task(a, EFFECT_KILL, task);
            continue;
        }
        if (task->state != TASK_UNREACHABLE) continue;
        /* One that has ended meanwhile: its last update, which the agent holds, will say so. */
        if (task_state_terminal(task->latest_state)) continue;
        bool heard = framework_get(a->state, task->framework)->status != FRAMEWORK_REMOVED;
        if (rebooted && task->confirmed && heard) {
            (void)apply_latest(a, task, TASK_LOST);
            continue;
        }
        task_set_generated(a->state, task, task->latest_state, MESOS_REASON_AGENT_REREGISTERED, "Agent is back",
                           a->wall_ms);
        if (heard) effect_task(a, EFFECT_UPDATE, task);
        /* The agent may have had its link all along, and then no Hello makes up for the orders that were held back. */
        enum obligation owed = obligation_of_task(a->state, task);
        if (owed != OWES_NOTHING) effect_task(a, owed == OWES_KILL ? EFFECT_KILL : EFFECT_LAUNCH, task);
    }
}

/* What runs on the agent may be more than it has now: it ran before, and runs on. */
enum outcome_code apply_agent_register(struct apply *a, const Conclave__Log__AgentRegister *c) {
    struct resources total = {0};
    enum outcome_code code = fields_check(a, c);
    if (code != OUTCOME_OK) return code;
    struct err err;
    if (total_read(a->state, c->resources, &total, &err))
        return apply_refuse(a, "Invalid agent resources: %.100s", err.text);
    const struct agent *known = state_agent_by_uuid(a->state, c->uuid.data);
    code = known_check(a, known, c->certificate ? c->certificate : "");
    const char *full = growth_refusal(a->state, NULL, growth_of_register(known, c));
    if (code == OUTCOME_OK && full) code = apply_refuse(a, "%s", full);
    if (code != OUTCOME_OK) {
        resources_done(&total);
        return code;
    }
    struct agent *agent = known ? agent_get(a->state, known->number) : agent_make(a, c);
    bool rebooted = *agent->boot_id && c->boot_id && *c->boot_id && strcmp(agent->boot_id, c->boot_id) != 0;
    agent_touch(a->state, agent);
#define TEXT_SET(name) text_set(&agent->name, c->name ? c->name : "");
    AGENT_TOLD(TEXT_SET)
    TEXT_SET(certificate)
    TEXT_SET(region)
    TEXT_SET(zone)
#undef TEXT_SET
    bytes_set(&agent->info, c->info.data, c->info.len);
    resources_done(&agent->total);
    agent->total = total;               /* owned by the record from here on */
    apply_maintenance_follow(a, agent); /* it may be new, or have another name */
    bool back = agent->status == AGENT_UNREACHABLE_STATUS || agent->silent;
    agent_turn(a, agent, AGENT_ACTIVE);
    agent->registered = a->index;
    agent->ephemeral = c->ephemeral;
    agent->capabilities = 0; /* it may run another program now */
    agent->shutdown_wall_ms = 0;
    agent->reboots = false;
    if (back) agent_back(a, agent, rebooted);
    a->outcome->agent = agent->number;
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    return OUTCOME_OK;
}

/* ---- silence and return ---- */

static struct agent *agent_of(struct apply *a, uint32_t number, enum outcome_code *ret_code) {
    struct agent *agent = agent_get(a->state, number);
    if (agent && !agent_given_up(agent)) return agent;
    apply_refuse(a, !agent                               ? "Agent not found"
                    : agent->status == AGENT_GONE_STATUS ? "Agent was marked gone"
                                                         : "Agent was forgotten");
    *ret_code = agent ? OUTCOME_REFUSED : OUTCOME_NOT_FOUND;
    return NULL;
}

struct agent *apply_agent_named(struct apply *a, const char *id, enum outcome_code *ret_code) {
    const struct agent *known = state_agent_by_id(a->state, id);
    return agent_of(a, known ? known->number : 0, ret_code);
}

enum outcome_code apply_agent_returned(struct apply *a, const Conclave__Log__AgentReturned *c) {
    enum outcome_code code = OUTCOME_OK;
    struct agent *agent = agent_of(a, c->agent, &code);
    if (!agent) return code;
    if (agent_heard(agent)) return OUTCOME_NO_CHANGE;
    agent_turn(a, agent, AGENT_ACTIVE);
    agent_back(a, agent, false); /* after a reboot it would have registered */
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    return OUTCOME_OK;
}

enum outcome_code apply_agent_unreachable(struct apply *a, const Conclave__Log__AgentUnreachable *c) {
    enum outcome_code code = OUTCOME_OK;
    struct agent *agent = agent_of(a, c->agent, &code);
    if (!agent) return code;
    if (agent->status != AGENT_ACTIVE || agent->since != c->since) return OUTCOME_NO_CHANGE;
    agent_turn(a, agent, AGENT_UNREACHABLE_STATUS);
    for (struct queue *at = agent->tasks.next, *next; at != &agent->tasks; at = next) {
        next = at->next; /* a task that has ended leaves the queue */
        apply_unreachable(a, QUEUE_ENTRY(at, struct task, on_agent));
    }
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    if (!agent->down) effect_agent(a, EFFECT_AGENT_LOST, agent); /* else frameworks have heard that */
    return OUTCOME_OK;
}

enum outcome_code apply_agent_silent(struct apply *a, const Conclave__Log__AgentSilent *c) {
    enum outcome_code code = OUTCOME_NO_CHANGE;
    struct agent *agent = agent_of(a, c->agent, &code);
    if (!agent || agent->status != AGENT_ACTIVE || agent->since != c->since) return code;
    for (struct queue *at = agent->tasks.next; at != &agent->tasks; at = at->next) {
        struct task *task = QUEUE_ENTRY(at, struct task, on_agent);
        uint64_t early_ms = copy_early_ms(a->state, task);
        bool is_due =
            c->machine_down ? copy_fails_over(a->state, task) : early_ms != UINT64_MAX && early_ms <= c->silent_ms;
        if (!is_due) continue;
        apply_unreachable(a, task);
        code = OUTCOME_OK;
    }
    if (code != OUTCOME_OK || agent->silent) return code;
    agent_touch(a->state, agent);
    agent->silent = true;
    agent->away_cluster_ms = a->state->cluster_ms;
    return OUTCOME_OK;
}

enum outcome_code apply_agent_shutdown(struct apply *a, const Conclave__Log__AgentShutdown *c) {
    enum outcome_code code = OUTCOME_OK;
    struct agent *agent = agent_of(a, c->agent, &code);
    if (!agent) return code;
    if (agent->registered != c->registered || (agent->shutdown_wall_ms != 0) == (c->begun != 0))
        return OUTCOME_NO_CHANGE;
    agent_touch(a->state, agent);
    agent->shutdown_wall_ms = !c->begun ? 0 : a->wall_ms ? a->wall_ms : 1; /* 0 is no time */
    agent->reboots = c->begun && c->reboots;
    return OUTCOME_OK;
}

/* ---- the end ---- */

struct end {        /* what frameworks are told of a task whose agent does not come back */
    uint32_t state; /* of one that is PARTITION_AWARE */
    int mesos_reason;
    const char *text;
};

static void task_end(struct apply *a, struct task *task, const struct end *end) {
    const struct framework *framework = framework_get(a->state, task->framework);
    if (apply_end_known(a, task, end->mesos_reason, end->text)) return;
    apply_finish(a, task, lost_state(framework, end->state), end->mesos_reason, end->text);
}

static void tasks_end(struct apply *a, struct agent *agent, const struct end *end) {
    struct queue *at = agent->tasks.next;
    while (at != &agent->tasks) {
        struct task *task = QUEUE_ENTRY(at, struct task, on_agent);
        at = at->next;
        task_end(a, task, end);
    }
}

static void agent_give_up(struct apply *a, struct agent *agent) {
    static const struct end end = {TASK_GONE_BY_OPERATOR, MESOS_REASON_AGENT_REMOVED_BY_OPERATOR,
                                   "Agent was marked gone"};
    bool was_active = agent->status == AGENT_ACTIVE;
    agent_turn(a, agent, AGENT_GONE_STATUS);
    tasks_end(a, agent, &end);
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    if (was_active) effect_agent(a, EFFECT_AGENT_LOST, agent);
}

enum outcome_code apply_agent_gone(struct apply *a, const Conclave__Log__AgentGone *c) {
    enum outcome_code code = OUTCOME_OK;
    struct agent *agent = apply_agent_named(a, c->agent_id, &code);
    if (!agent) return code;
    if (c->has_drained && (c->drained != agent->drained || !agent_gone_due(agent))) return OUTCOME_NO_CHANGE;
    agent_give_up(a, agent);
    return OUTCOME_OK;
}

/* Whoever has the key may have registered further agents with it, so all records of that name are given up. */
enum outcome_code apply_agent_revoke(struct apply *a, const Conclave__Log__AgentRevoke *c) {
    const struct agent *named = state_agent_by_id(a->state, c->agent_id);
    if (!named) {
        (void)apply_refuse(a, "Agent not found");
        return OUTCOME_NOT_FOUND;
    }
    if (named->revoked) return OUTCOME_NO_CHANGE;
    if (!agent_identity_named(named->certificate))
        return apply_refuse(
            a, "The agent has no individual certificate to revoke: run conclave agent gone, then replace the CA");
    for (const struct agent *at = NULL; (at = state_agent_next(a->state, at ? at->number : 0));) {
        if (strcmp(at->certificate, named->certificate) != 0) continue;
        struct agent *agent = agent_get(a->state, at->number);
        agent_give_up(a, agent);
        if (!agent->revoked) revoked_index(a->state, agent);
        agent->revoked = true;
    }
    return OUTCOME_OK;
}

/* Only for one that is out of reach: its tasks may be started elsewhere then. The record stays until the
 * frameworks have acknowledged what they were told. */
enum outcome_code apply_agent_forget(struct apply *a, const Conclave__Log__AgentForget *c) {
    static const struct end end = {TASK_GONE, MESOS_REASON_AGENT_REMOVED, "Agent was forgotten by an operator"};
    const struct agent *known = state_agent_by_id(a->state, c->agent_id);
    struct agent *agent = known ? agent_get(a->state, known->number) : NULL;
    if (!agent) {
        (void)apply_refuse(a, "Agent not found");
        return OUTCOME_NOT_FOUND;
    }
    if (agent->status == AGENT_ACTIVE)
        return apply_refuse(a, "The agent is not marked unreachable yet. Stop the agent and wait for it to time out, "
                               "or remove it permanently now: conclave agent gone");
    if (agent->revoked)
        return apply_refuse(a, "Cannot forget a revoked agent: its record is needed to reject its certificate");
    if (agent->status == AGENT_FORGOTTEN_STATUS) return OUTCOME_NO_CHANGE;
    agent_turn(a, agent, AGENT_FORGOTTEN_STATUS);
    apply_drain_end(a, agent);
    tasks_end(a, agent, &end);
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    return OUTCOME_OK;
}

/* Single tasks may have left directories there. Their records would keep a service of that volume waiting for ever. If
 * the agent returns, it reports them again. */
static void leftovers_drop(struct state *state, const struct agent *agent) {
    const struct volume *v = neighbour_after(state_volumes_of(state, agent), NULL);
    for (const struct volume *next; v; v = next) {
        next = neighbour_after(state_volumes_of(state, agent), v);
        if (v->phase == VOLUME_KEPT && !v->generation) volume_drop(state, v);
    }
}

enum outcome_code apply_agent_leave(struct apply *a, const Conclave__Log__AgentLeave *c) {
    static const struct end end = {TASK_GONE, MESOS_REASON_AGENT_REMOVED, "Agent was ephemeral, and has left"};
    struct agent *agent = agent_get(a->state, c->agent);
    if (!agent) return OUTCOME_NOT_FOUND;
    bool was_active = agent->status == AGENT_ACTIVE;
    bool ended = c->powered_off ? agent_powered_off(agent) : a->state->cluster_ms >= agent_vanished_at(a->state, agent);
    if (agent->since != c->since || !ended || !agent_may_leave(a->state, agent)) return OUTCOME_NO_CHANGE;
    leftovers_drop(a->state, agent);
    agent_turn(a, agent, AGENT_FORGOTTEN_STATUS);
    apply_drain_end(a, agent);
    tasks_end(a, agent, &end);
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    if (was_active) effect_agent(a, EFFECT_AGENT_LOST, agent);
    return OUTCOME_OK;
}

/* An agent expires in two commands: the first ends its tasks, and the second drops its record. So the updates of those
 * tasks can still name the agent. The record stays until the frameworks have acknowledged all updates. */
enum outcome_code apply_agent_expire(struct apply *a, const Conclave__Log__AgentExpire *c) {
    static const struct end end = {TASK_GONE, MESOS_REASON_AGENT_REMOVED,
                                   "Agent was out of reach for so long that it is forgotten"};
    struct agent *agent = agent_get(a->state, c->agent);
    if (!agent) return OUTCOME_NOT_FOUND;
    if (agent->since != c->since || a->state->cluster_ms < agent_forget_at(a->state, agent)) return OUTCOME_NO_CHANGE;
    if (agent->task_count > 0) {
        uint32_t before = agent->task_count;
        tasks_end(a, agent, &end);
        return agent->task_count < before ? OUTCOME_OK : OUTCOME_NO_CHANGE;
    }
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    agent_forget(a->state, agent);
    return OUTCOME_OK;
}
