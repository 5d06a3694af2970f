/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/roll/roll.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/operations/roll/host_work.h"
#include "scheduler/operations/roll/plan.h"
#include "scheduler/operations/roll/wave.h"
#include "scheduler/operations/roll/workloads.h"

#define SETTLE_MS      3000   /* for a new leader to hear from the agents and the other masters */
#define STEADY_MS      3000   /* for which returned hosts must stay healthy */
#define STRANDED_MS    60000  /* for room to appear for the last ready copy of a service */
#define HAZARD_MS      30000  /* for which a drain goes on although the cluster cannot spare its hosts */
#define STEP_MARGIN_MS 60000  /* a host enforces a command's timeout itself, and then reports */
#define ROLLBACK_MS    300000 /* the same for the rollback of an upgrade */
#define TRANSFER_MS    2000   /* between two attempts to hand over the leadership */

struct roll_memory { /* is lost with the term */
    struct reader_request *forecast_request;
    struct arena arena;
    const RollForecast *forecast;
    size_t cursor;
    uint64_t measured_ms, healthy_since_ms, transfer_ms; /* 0: never */
};

static struct roll_memory *memory_of(const struct roll *r) {
    return r->run->own;
}

static bool has_timed_out(const struct roll *r, uint64_t margin_ms) {
    return op_step_age_ms(r->run) >= r->plan->request->timeout_ms + margin_ms;
}

static size_t pending_count(const struct roll *r) {
    size_t count = 0;
    for (size_t i = 0; i < r->plan->n_hosts; i++) {
        if (!(r->marks[i] & MARK_DONE) && host_is_gone(r, r->plan->hosts[i])) r->marks[i] = MARK_DONE | MARK_SKIPPED;
        count += !(r->marks[i] & MARK_DONE);
    }
    return count;
}

static void phase_set(struct roll *r, Conclave__Roll__Progress__Phase phase, enum op_hold hold) {
    FIELD_SET(r->progress, phase, phase);
    r->run->hosts.hold = hold;
    if (hold == HOLD_NONE) r->progress->n_watched = 0;
    for (size_t i = 0; (phase == ROLL_PHASE(RUN) || phase == ROLL_PHASE(REBOOT)) && i < r->progress->n_wave; i++)
        r->marks[r->progress->wave[i]] |= MARK_BEGUN;
    memory_of(r)->healthy_since_ms = 0;
}

/* The cluster may have changed by the time of a resume, so the roll then begins with new checks and a new forecast. */
static void roll_halt(struct roll *r, const char *why) {
    for (size_t i = 0; i < r->plan->n_hosts; i++)
        r->marks[i] &= (uint8_t)~MARK_CHECKED;
    if (r->progress->phase == ROLL_PHASE(REBOOT)) FIELD_SET(r->progress, reboot_attempt, r->progress->attempt);
    if (r->progress->reboot_attempt) host_replies_forget(r->run->parts->hosts);
    FIELD_SET(r->progress, attempt, r->progress->attempt + 1);
    phase_set(r, ROLL_PHASE(CHECK), HOLD_NONE);
    if (r->run->op->canceling)
        op_end(r->run, OP_CANCELED, "%s", why);
    else
        op_halt(r->run, "%s", why);
}

/* Ends the wave. Hosts that are not done get another turn. */
static void wave_release(struct roll *r, const char *why) {
    const size_t pending = pending_count(r);
    phase_set(r, ROLL_PHASE(SELECT), HOLD_NONE);
    if (r->run->op->canceling && pending)
        op_end(r->run, OP_CANCELED, "%zu of %zu hosts are done", r->plan->n_hosts - pending, r->plan->n_hosts);
    else
        op_advance(r->run, "%s is back in service%s%s", wave_name(r), why ? ", because " : "", why ? why : "");
}

/* ---- before the first wave ---- */

static void on_forecast(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct roll_memory *m = ctx;
    (void)why; /* the next tick asks again */
    m->forecast_request = NULL;
    if (rc) return;
    m->forecast = roll_forecast_take(answer, &m->arena);
}

static bool forecast_is_ready(struct roll *r) {
    struct roll_memory *m = memory_of(r);
    if (roll_is_upgrade(r->plan)) return true;
    if (m->forecast) workloads_predict(r, m->forecast);
    if (!m->forecast && !m->forecast_request) m->forecast_request = roll_forecast_ask(r->run->parts, on_forecast, m);
    return m->forecast != NULL;
}

static void hosts_prepare(struct roll *r) {
    const HostPackage *package = r->plan->package;
    struct work_state work = {0};
    if (r->plan->refusal) {
        op_halt(r->run, "%s. Cancel this roll, so that the schedule can start the next one", r->plan->refusal);
        return;
    }
    if (package && package_received(host_channel_inbox(r->run->parts->hosts)->dir, package) < package->size) {
        op_end(r->run, OP_FAILED,
               "the leader has changed, and does not have the package; run conclave upgrade apply again");
        return;
    }
    if (package) work = hosts_store_package(r);
    /* A host keeps only its last result, so the outcome of a reboot is stored before any check is ordered. */
    if (r->progress->reboot_attempt)
        work = wave_reboots_review(r);
    else if (!work.pending && !work.failure)
        work = hosts_check(r);
    if (work.failure && package && pending_count(r) == r->plan->n_hosts) {
        op_end(r->run, OP_FAILED, "%s. No host was changed", work.failure);
    } else if (work.failure) {
        roll_halt(r, work.failure);
    } else if (work.pending && has_timed_out(r, 0)) {
        roll_halt(r, builder_text(r->scratch, "%s has not responded; start it, or retire it with conclave host remove",
                                  work.pending));
    } else if (work.pending) {
        op_wait(r->run, "%s is being checked", work.pending);
    } else if (r->progress->reboot_attempt) {
        r->progress->reboot_attempt = 0;
        op_advance(r->run, "%s is responding again", wave_name(r));
    } else if (forecast_is_ready(r)) {
        phase_set(r, ROLL_PHASE(SELECT), HOLD_NONE);
        op_advance(r->run, "the hosts have passed their checks");
    }
}

/* ---- a wave ---- */

static void on_transferred(void *ctx, int status, const char *why) {
    (void)status, (void)why; /* the replica logs them, and the roll tries again */
    members_change_end(ctx);
}

/* Returns false if this master is the only voter. A master that is done is preferred, so that it keeps the
 * leadership. */
static bool leadership_give_up(struct roll *r) {
    struct replica_change change = {.type = REPLICA_TRANSFER, .cause = ELECTION_OPERATOR};
    struct members *members = r->run->parts->members;
    struct err err;
    bool has_successor = false;
    for (const struct master_health *m = r->masters.health.masters;
         m < r->masters.health.masters + r->masters.health.count; m++) {
        if (!m->voter || !m->works || m->id == r->masters.node_id) continue;
        has_successor = true;
        for (size_t i = 0; i < r->plan->n_hosts; i++)
            if (r->plan->hosts[i]->master == m->id && (r->marks[i] & MARK_DONE)) change.id = m->id;
    }
    if (!has_successor) return false;
    op_wait(r->run, "the leadership is moving to another master");
    if (clock_mono_ms() < memory_of(r)->transfer_ms || !members_change_begin(members)) return true;
    memory_of(r)->transfer_ms = clock_mono_ms() + TRANSFER_MS;
    if (replica_change(r->run->lead->replica, &change, on_transferred, members, &err) != 0) members_change_end(members);
    return true;
}

static void wave_begin(struct roll *r) {
    if (pending_count(r) == 0) {
        phase_set(r, ROLL_PHASE(FINISH), HOLD_NONE);
        op_advance(r->run, "all hosts are done");
        return;
    }
    workloads_review(r);
    const char *obstacle = wave_choose(r, &memory_of(r)->cursor);
    if (obstacle) {
        op_wait(r->run, "%s", obstacle);
        return;
    }
    FIELD_SET(r->progress, attempt, r->progress->attempt + 1);
    if (roll_is_upgrade(r->plan)) {
        phase_set(r, ROLL_PHASE(RUN), HOLD_IN_SERVICE);
        op_step(r->run, "upgrading %s", wave_name(r));
    } else {
        workloads_watch(r);
        phase_set(r, ROLL_PHASE(EVACUATE), HOLD_DRAINED);
        op_step(r->run, "draining %s", wave_name(r));
    }
}

static const char *wave_fault(const struct roll *r) {
    const char *fault = NULL;
    for (size_t i = 0; i < r->progress->n_wave && !fault; i++)
        if (!host_is_gone(r, wave_host(r, i))) fault = host_fault(r, wave_host(r, i));
    return fault;
}

/* A volume has no current secondary for a moment after its switch, so a hazard ends the wave only if it lasts. */
static void wave_evacuate(struct roll *r) {
    const struct cluster_op *op = r->run->op;
    const struct evacuation e = workloads_evacuation(r);
    const char *hazard = wave_fault(r);
    if (!hazard) hazard = wave_hazard(r);
    if (!hazard && !e.obstacle) hazard = wave_copies_hazard(r);
    uint64_t *safe_ms = &memory_of(r)->healthy_since_ms;
    if (!hazard || !*safe_ms) *safe_ms = clock_mono_ms();
    if (op->pausing || op->canceling || clock_mono_ms() - *safe_ms >= HAZARD_MS) {
        wave_release(r, hazard);
    } else if (e.stranded && op_step_age_ms(r->run) >= STRANDED_MS) {
        workloads_accept_downtime(r, e.stranded);
        roll_halt(r, builder_text(r->scratch, "%s. A resume accepts its downtime", e.obstacle));
    } else if (e.obstacle && !e.is_patient && has_timed_out(r, r->plan->request->within_ms)) {
        roll_halt(r, builder_text(r->scratch, "%s could not be drained in time: %s", wave_name(r), e.obstacle));
    } else if (e.obstacle || hazard) {
        op_wait(r->run, "%s", e.obstacle ? e.obstacle : hazard);
    } else {
        phase_set(r, ROLL_PHASE(STOP), HOLD_STOPPED);
        op_advance(r->run, "stopping the remaining tasks on %s", wave_name(r));
    }
}

static bool wave_has_mark(const struct roll *r, uint8_t set, uint8_t clear) {
    for (size_t i = 0; i < r->progress->n_wave; i++)
        if ((r->marks[r->progress->wave[i]] & (set | clear)) == set) return true;
    return false;
}

/* Goes on to the next step that some host of the wave needs. */
static void wave_continue(struct roll *r, bool may_start) {
    if (may_start && r->plan->request->command && r->progress->phase < ROLL_PHASE(RUN) &&
        wave_has_mark(r, 0, MARK_RAN | MARK_DONE)) {
        phase_set(r, ROLL_PHASE(RUN), HOLD_STOPPED);
        op_step(r->run, "running the command on %s", wave_name(r));
    } else if (may_start && r->progress->phase < ROLL_PHASE(REBOOT) && wave_has_mark(r, MARK_REBOOTS, MARK_DONE)) {
        phase_set(r, ROLL_PHASE(REBOOT), HOLD_STOPPED);
        op_step(r->run, "rebooting %s", wave_name(r));
    } else {
        for (size_t i = 0; i < r->progress->n_wave; i++) {
            uint8_t *marks = &r->marks[r->progress->wave[i]];
            if ((*marks & (MARK_RAN | MARK_REBOOTS)) == MARK_RAN) *marks |= MARK_DONE;
        }
        phase_set(r, ROLL_PHASE(RETURN), HOLD_IN_SERVICE);
        op_advance(r->run, "returning %s to service", wave_name(r));
    }
}

/* A tenant chooses its own grace period, so that must not be able to halt a roll. */
static void wave_stop(struct roll *r) {
    const struct task *task = workloads_first_running(r);
    if (!task || r->run->op->canceling) {
        wave_continue(r, !r->run->op->canceling);
    } else if (has_timed_out(r, STEP_MARGIN_MS)) {
        roll_halt(r, builder_text(r->scratch, "task %s on %s has not ended, although it was killed; check that host",
                                  task->id, state_agent(r->state, task->agent)->hostname));
    } else {
        if (has_timed_out(r, 0)) workloads_kill(r);
        op_wait(r->run, "task %s on %s is stopping, and is killed at the timeout", task->id,
                state_agent(r->state, task->agent)->hostname);
    }
}

/* A second failure can happen after the step was committed, so the hazards are checked again for each order. */
static void wave_perform(struct roll *r) {
    const bool reboots = r->progress->phase == ROLL_PHASE(REBOOT), is_upgrade = roll_is_upgrade(r->plan);
    const bool is_canceled = r->run->op->canceling;
    const struct work_state work = wave_work(r, !is_canceled && !wave_hazard(r));
    if (work.pending && is_canceled && !is_upgrade && wave_fault(r))
        wave_release(r, NULL);
    else if (work.pending && has_timed_out(r, reboots ? 0 : is_upgrade ? ROLLBACK_MS : STEP_MARGIN_MS))
        roll_halt(r,
                  builder_text(
                      r->scratch,
                      "%s %s; start it, check journalctl -u 'conclave-*' there, or retire it with conclave host remove",
                      work.pending,
                      reboots ? "has not returned from its reboot" : "has not reported the result of its step"));
    else if (work.pending)
        op_wait(r->run, "%s has not %s yet", work.pending, reboots ? "returned" : "finished");
    else if (work.failure)
        roll_halt(r, work.failure);
    else
        wave_continue(r, !work.has_idle && !is_canceled);
}

/* A long resync does not halt the roll. The next wave waits for it if it must. */
static void wave_return(struct roll *r) {
    uint64_t *healthy_ms = &memory_of(r)->healthy_since_ms;
    const char *obstacle = wave_fault(r);
    if (!obstacle) obstacle = workloads_recovery(r);
    const char *resync = obstacle || roll_is_upgrade(r->plan) || has_timed_out(r, 0) ? NULL : workloads_resync(r);
    if (obstacle || resync || !*healthy_ms) *healthy_ms = clock_mono_ms();
    if (r->run->op->canceling || clock_mono_ms() - *healthy_ms >= STEADY_MS)
        wave_release(r, NULL);
    else if (obstacle && has_timed_out(r, 0))
        roll_halt(r, builder_text(r->scratch, "the cluster has not recovered after %s: %s", wave_name(r), obstacle));
    else if (obstacle || resync)
        op_wait(r->run, "%s", obstacle ? obstacle : resync);
}

/* ---- after the last wave ---- */

/* Returns the highest level that all masters support, or 0 if some master has not reported it. */
static uint32_t common_level(const struct roll *r) {
    uint32_t level = UINT32_MAX;
    for (const struct replica_peer_status *p = r->masters.peers; p < r->masters.peers + r->masters.peer_count; p++)
        if (p->program_level < level) level = p->program_level;
    return level;
}

static void roll_finish(struct roll *r) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    const uint32_t level = state_config(r->state)->level;
    const char *obstacle = wave_fault(r);
    size_t skipped = 0;
    FIELD_SET(&config, level, r->plan->raise_level ? common_level(r) : level);
    if (!obstacle && config.level == 0)
        obstacle = "a master has not reported its version, so the feature level cannot be raised";
    for (size_t i = 0; i < r->plan->n_hosts; i++)
        skipped += (r->marks[i] & MARK_SKIPPED) != 0;
    if (obstacle && has_timed_out(r, 0)) {
        roll_halt(r, obstacle);
    } else if (obstacle) {
        op_wait(r->run, "%s", obstacle);
    } else if (config.level > level) {
        (void)leader_propose(r->run->lead, r->run->op->user, COMMAND(config_set, .config = &config), NULL, NULL);
    } else {
        const size_t done = r->plan->n_hosts - skipped;
        op_end(r->run, OP_SUCCEEDED, "%zu %s %s%s%s", done, done == 1 ? "host" : "hosts",
               roll_is_upgrade(r->plan) ? "upgraded" : "done",
               skipped ? builder_text(r->scratch, ", %zu skipped", skipped) : "",
               r->plan->raise_level ? builder_text(r->scratch, "; the feature level is %" PRIu32, level) : "");
    }
}

/* ---- the driver ---- */

static void roll_open(struct op_run *run, struct roll *ret) {
    RollProgress *progress = run->progress;
    const RollPlan *plan = run->plan;
    if (!run->own) {
        struct roll_memory *m = run->own = calloc(1, sizeof *m);
        CHECK(m);
        arena_init(&m->arena, OP_ARENA_BYTES);
    }
    if (progress->marks.len != plan->n_hosts) {
        FIELD_SET(progress, marks, ((ProtobufCBinaryData){plan->n_hosts, builder_alloc(&run->arena, plan->n_hosts)}));
        progress->n_wave = 0;
    }
    *ret = (struct roll){run, run->lead->state, plan, progress, progress->marks.data, .scratch = &run->scratch};
    replica_status(run->lead->replica, &ret->masters);
}

static void roll_tick(struct op_run *run) {
    static void (*const phases[])(struct roll *) = {
        [ROLL_PHASE(CHECK)] = hosts_prepare, [ROLL_PHASE(SELECT)] = wave_begin, [ROLL_PHASE(EVACUATE)] = wave_evacuate,
        [ROLL_PHASE(STOP)] = wave_stop,      [ROLL_PHASE(RUN)] = wave_perform,  [ROLL_PHASE(REBOOT)] = wave_perform,
        [ROLL_PHASE(RETURN)] = wave_return,  [ROLL_PHASE(FINISH)] = roll_finish};
    struct roll r;
    roll_open(run, &r);
    const uint64_t now_ms = clock_mono_ms();
    if (memory_of(&r)->measured_ms) workloads_measure(&r, now_ms - memory_of(&r)->measured_ms);
    memory_of(&r)->measured_ms = now_ms;
    if (leader_current_for_ms(run->lead) < SETTLE_MS) return;
    if (r.progress->phase < ROLL_PHASE(RETURN) && state_op_holding_master(r.state, r.masters.node_id) &&
        leadership_give_up(&r))
        return;
    if (run->op->canceling && run->hosts.hold == HOLD_NONE)
        op_end(run, OP_CANCELED, "%zu of %zu hosts are done", r.plan->n_hosts - pending_count(&r), r.plan->n_hosts);
    else
        phases[r.progress->phase](&r);
}

static void roll_stop(struct op_run *run) {
    struct roll_memory *m = run->own;
    if (!m) return;
    if (m->forecast_request) reader_forget(m->forecast_request);
    arena_done(&m->arena);
    free(m);
}

const struct op_driver roll_driver = {&conclave__roll__plan__descriptor, &conclave__roll__progress__descriptor,
                                      roll_tick, roll_stop, roll_describe};
