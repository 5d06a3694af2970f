/* SPDX-License-Identifier: Apache-2.0
 * The rules of mode q, which upkeep.h lists. The log tells the oracle only which hosts are taken, and when. */
#include <string.h>

#include "base/check.h"
#include "upkeep.h"
#include "wire/protobuf.h"

#define MASTER_NOTICE_MS 2000  /* until the leader must know that a master has failed */
#define AGENT_NOTICE_MS  10000 /* the same for an agent or its tasks, including an election */
#define ORDER_MS         1500  /* for an order that is on its way */
#define TRANSFER_MS      5000  /* for a new leader to give up the leadership of a held host */

static bool is_recent(const struct cluster *c, uint64_t time_ms, uint64_t ms) {
    return time_ms != 0 && cluster_ms(c) <= time_ms + ms;
}

static bool runs_copy(const struct server *s, enum upkeep_service service) {
    return s->machine != NULL && tasks_running_named(s->machine, upkeep_service_names[service]) > 0;
}

void upkeep_observe(struct cluster *c) {
    const uint64_t now_ms = cluster_ms(c);
    SERVERS_EACH(s, c) {
        const bool has_master = s->master != NULL && members_has(c, s->master->id);
        const bool master_works = has_master && s->master->up && s->master->paused_until_us <= c->now_us;
        if (master_works) s->master_up_ms = now_ms;
        if (!s->is_dark) s->powered_ms = now_ms;
        if (!s->is_dark && master_works == has_master && (s->machine == NULL || s->machine->h->up)) s->up_ms = now_ms;
        if (s->master == NULL || s->master != nemesis_leader(c) || !master_works) s->follower_ms = now_ms;
        for (unsigned i = 0; i < SERVICE_COUNT; i++)
            if (runs_copy(s, i)) s->served_ms[i] = now_ms;
        if (s->runner.work == WORK_REBOOT && s->runner.result_boot != s->boot) s->has_succeeded[WORK_REBOOT] = true;
        if (s->master != NULL && s->has_succeeded[WORK_INSTALL] && c->upkeep->has_broken_package)
            cluster_red(c, "broken-kept", "%s keeps a version whose master does not work", s->name);
    }
}

/* ---- what the cluster can spare ---- */

static void quorum_judge(struct cluster *c, const struct server *taken, unsigned voters) {
    unsigned working = 0;
    SERVERS_EACH(s, c) working += s != taken && !s->is_held && is_recent(c, s->master_up_ms, MASTER_NOTICE_MS);
    if (working <= voters / 2)
        cluster_red(c, "quorum-risked", "%s is taken, and only %u of %u voters work", taken->name, working, voters);
}

bool has_complete_replica(const struct server *s, const char *name) {
    for (unsigned i = 0; s->machine != NULL && i < MACHINE_VOLUMES; i++) {
        const struct replica_side *side = &disk_of(s->machine)->sides[i];
        if (side->exists && side->complete && strcmp(side->view.name, name) == 0) return true;
    }
    return false;
}

/* In a roll, a secondary that the log has declared stale protects nothing, and a volume without a secondary returns
 * with its host like a local one. */
static void replicas_judge(struct cluster *c, const struct server *taken, bool is_removal) {
    for (unsigned i = 0; taken->machine != NULL && i < MACHINE_VOLUMES; i++) {
        const struct replica_side *side = &disk_of(taken->machine)->sides[i];
        const bool is_primary = uuid_same(side->view.primary, work_uuid(taken->machine->work));
        bool has_other = false;
        if (!side->exists || !side->complete) continue;
        if (!is_removal && (is_primary ? !uuid_is_set(side->view.secondary) : !side->view.current)) continue;
        SERVERS_EACH(s, c)
        if (s != taken && has_complete_replica(s, side->view.name))
            has_other |= !s->is_held && is_recent(c, s->powered_ms, AGENT_NOTICE_MS);
        if (!has_other)
            cluster_red(c, "replica-risked", "%s is taken with the last complete replica of %s", taken->name,
                        side->view.name);
    }
}

/* Counts the hosts inside or outside the wave that have run a copy. A step that waits for a quorum is applied long
 * after the leader has proposed it, so the time of the proposal counts. */
static unsigned serving_count(const struct cluster *c, enum upkeep_service service, bool is_held) {
    unsigned count = 0;
    SERVERS_EACH(s, c)
    if (s->is_held == is_held)
        count += is_held ? runs_copy(s, service)
                         : is_recent(c, s->served_ms[service], AGENT_NOTICE_MS + c->upkeep->commit_ms);
    return count;
}

static void shards_judge(struct cluster *c) {
    const struct upkeep *u = c->upkeep;
    if (serving_count(c, SERVICE_SHARDS, true) > 0 && !u->may_go_down[SERVICE_SHARDS] &&
        serving_count(c, SERVICE_SHARDS, false) + 1 < u->copies[SERVICE_SHARDS])
        cluster_red(c, "service-risked", "a copy of shards is taken while another one is missing");
}

static void services_judge(struct cluster *c) {
    shards_judge(c);
    for (unsigned i = 0; i < SERVICE_COUNT; i++)
        if (i <= SERVICE_SHARDS && !c->upkeep->may_go_down[i] && serving_count(c, i, true) > 0 &&
            serving_count(c, i, false) == 0)
            cluster_red(c, "service-risked", "every copy of %s is being stopped", upkeep_service_names[i]);
}

void upkeep_step_judge(struct cluster *c, struct server *s, enum step_kind work) {
    const struct upkeep *u = c->upkeep;
    if (work == WORK_CHECK) return;
    if (!s->is_held && !is_recent(c, u->changed_ms, ORDER_MS))
        cluster_red(c, "step-unordered", "a step begins on %s, which is not held", s->name);
    if (u->canceled_ms != 0 && !is_recent(c, u->canceled_ms, ORDER_MS))
        cluster_red(c, "step-unordered", "a step begins on %s after a cancel", s->name);
    if (s->starts[work]++ > 0 || (work == WORK_RUN && s->has_settled))
        cluster_red(c, "step-repeated", "step %u begins again on %s", (unsigned)work, s->name);
    if (!is_recent(c, s->follower_ms, TRANSFER_MS))
        cluster_red(c, "leader-stepped", "a step begins on the leader's host %s", s->name);
    if (s->master != NULL) quorum_judge(c, s, c->cfg.voters);
    if (work != WORK_INSTALL) replicas_judge(c, s, false);
}

/* ---- waves ---- */

static void wave_begin_judge(struct cluster *c) {
    struct upkeep *u = c->upkeep;

    const struct server *first = NULL;
    unsigned count = 0;
    if (!u->may_take_hosts) cluster_red(c, "step-unordered", "a host is taken after a failure, a pause or a cancel");
    SERVERS_EACH(s, c) {
        if (!s->is_held) continue;
        if (first != NULL && (first->master != NULL || s->master != NULL || first->zone != s->zone))
            cluster_red(c, "wave-wrong", "%s and %s are taken together", first->name, s->name);
        if (count++ == 0) first = s;
        s->had_local = runs_copy(s, SERVICE_LOCAL);
    }
    if (count > (u->waves++ == 0 ? 1 : u->parallel))
        cluster_red(c, "wave-wrong", "wave %u has %u hosts", u->waves, count);
    c->struck[STRIKE_WIDE_WAVE] |= count > 1;
    if (u->kind == OP_ROLL) shards_judge(c);
}

static void wave_end_judge(struct cluster *c) {
    SERVERS_EACH(s, c) {
        const bool lacks_master = s->master != NULL && !is_recent(c, s->master_up_ms, MASTER_NOTICE_MS);
        if (s->is_held && (lacks_master || !is_recent(c, s->up_ms, AGENT_NOTICE_MS)))
            cluster_red(c, "released-early", "%s is released while it is down", s->name);
        if (s->is_held && s->had_local && c->upkeep->kind == OP_ROLL &&
            s->served_ms[SERVICE_LOCAL] + POLL_MS < c->upkeep->changed_ms)
            cluster_red(c, "released-early", "%s is released before its local service has returned", s->name);
    }
}

static void holds_read(struct cluster *c, const struct state *state, const struct cluster_op *op) {
    SERVERS_EACH(s, c) {
        const struct agent *agent = server_agent(state, s);
        s->is_held = agent != NULL && agent->held;
        for (size_t i = 0; s->master != NULL && i < op_master_count(op); i++)
            s->is_held |= op_master(op, i) == s->master->id;
    }
}

static unsigned phase_of(struct cluster *c, const struct cluster_op *op) {
    if (op->kind == OP_HOST_REMOVE) return 0;
    if (op->progress.len == 0) return PHASE(CHECK);
    const Conclave__Roll__Progress *progress =
        protobuf_load(&conclave__roll__progress__descriptor, op->progress.data, op->progress.len, &c->health->answers);
    CHECK(progress != NULL);
    return progress->phase;
}

static void halt_note(struct cluster *c, const struct cluster_op *op) {
    c->struck[STRIKE_HALTED] = true;
    for (unsigned i = 0; i < SERVICE_COUNT; i++)
        c->upkeep->may_go_down[i] |=
            strstr(op->message, "accepts its downtime") && strstr(op->message, upkeep_service_names[i]);
}

static void transition_judge(struct cluster *c, const struct state *state, const struct cluster_op *op) {
    struct upkeep *u = c->upkeep;
    const unsigned phase = phase_of(c, op);
    upkeep_observe(c);
    const uint64_t wall_ms = WALL_BEGIN_MS + cluster_ms(c);
    u->commit_ms = wall_ms > op->changed_wall_ms ? wall_ms - op->changed_wall_ms : 0;
    cluster_say(c, NULL, "OPERATION %s, phase %u: %s", op_status_name(op->status), phase, op->message);
    if (u->phase == PHASE(RETURN) && phase == PHASE(SELECT) && op->status == OP_RUNNING) wave_end_judge(c);
    if (phase == PHASE(REBOOT) || phase == PHASE(RETURN))
        SERVERS_EACH(s, c) s->has_settled |= s->is_held && s->has_succeeded[WORK_RUN];
    holds_read(c, state, op);
    if (op->kind != OP_HOST_REMOVE && u->hold == HOLD_NONE && op->hold != HOLD_NONE) wave_begin_judge(c);
    if (op->kind == OP_ROLL && u->hold != HOLD_STOPPED && op->hold == HOLD_STOPPED) services_judge(c);
    if (op->status == OP_HALTED) halt_note(c, op);
    u->number = op->number;
    u->step = op->step;
    u->status = op->status;
    u->hold = op->hold;
    u->phase = phase;
    u->changed_ms = cluster_ms(c);
    if (op->status == OP_RUNNING) upkeep_fault_plan(c);
}

static void removal_judge(struct cluster *c, const struct state *state) {
    struct server *s = c->upkeep->leaving;
    const struct agent *agent = server_agent(state, s);
    if (s->is_removed || agent == NULL || !agent_given_up(agent)) return;
    s->is_removed = true;
    replicas_judge(c, s, true);
}

/* Only the first master that applies a command counts. */
void upkeep_command_judge(struct host *h, struct position at) {
    struct cluster *c = h->c;
    struct upkeep *u = c->upkeep;
    const struct cluster_op *op = NULL;
    if (at.index < u->position.index || (at.index == u->position.index && at.n <= u->position.n)) return;
    u->position = at;
    for (const struct cluster_op *next = NULL; (next = state_op_after(h->state, next));)
        op = next;
    if (op == NULL) return;
    if (strcmp(op->message, "forged") == 0 || strcmp(op->target, "forged") == 0)
        cluster_red(c, "forgery-applied", "apply has accepted a forged command");
    if (u->leaving != NULL) removal_judge(c, h->state);
    if (op->number != u->number || op->step != u->step || op->status != u->status) transition_judge(c, h->state, op);
}

void upkeep_change_judge(struct cluster *c, const struct replica_change *change) {
    if (change->type == REPLICA_REMOVE) quorum_judge(c, server_of(&c->hosts[change->id - 1]), c->cfg.voters - 1);
}

/* ---- the end ---- */

static bool is_done(const struct cluster *c, const struct server *s) {
    const struct upkeep *u = c->upkeep;
    if (u->kind != OP_HOST_REMOVE && u->names_workers && s->master != NULL) return true;
    if (u->kind == OP_UPGRADE) return s->is_upgraded && s->has_succeeded[WORK_INSTALL];
    if (u->kind == OP_ROLL)
        return (!u->runs_command || s->has_succeeded[WORK_RUN]) && (!u->reboots || s->has_succeeded[WORK_REBOOT]);
    return s != u->leaving ||
           ((s->master == NULL || !members_has(c, s->master->id)) && (s->machine == NULL || s->is_removed));
}

static bool has_current_leader(struct cluster *c) {
    return nemesis_leader(c) != NULL && nemesis_leader(c)->applied >= c->upkeep->position.index;
}

void upkeep_end_judge(struct cluster *c) {
    const struct upkeep *u = c->upkeep;
    if (!cluster_until(c, has_current_leader, 120000)) {
        cluster_red(c, "op-stuck", "the cluster has no leader after the operation");
        return;
    }
    SERVERS_EACH(s, c) {
        const struct agent *agent = server_agent(nemesis_leader(c)->state, s);
        if (agent != NULL && !s->is_removed && (agent->held || agent->drained))
            cluster_red(c, "op-stuck", "%s stays out of service", s->name);
        if (u->status == OP_SUCCEEDED && !is_done(c, s))
            cluster_red(c, "op-incomplete", "the operation has succeeded, but %s is not done", s->name);
    }
    c->struck[u->kind == OP_ROLL      ? STRIKE_ROLLED
              : u->kind == OP_UPGRADE ? STRIKE_UPGRADED
                                      : STRIKE_REMOVED] = u->status == OP_SUCCEEDED;
}
