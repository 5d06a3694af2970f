/* SPDX-License-Identifier: Apache-2.0
 * Drives a host removal, and describes its progress. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/backups/context.h"
#include "scheduler/backups/recovery_work.h"
#include "scheduler/operations/removal/certificate.h"
#include "scheduler/operations/removal/membership.h"
#include "scheduler/operations/removal/survey.h"
#include "scheduler/planner/recovery_placement.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/drain.h"

#define ACTION_MS   500    /* for a proposal or a membership change to show its result */
#define ANNOUNCE_MS 1500   /* before the master leaves, so that a client on its host learns of it */
#define SETTLE_MS   5000   /* a loss that lasts for a shorter time may be the effect of an election */
#define OBSTACLE_MS 30000  /* until a membership change, a restore or the move of minor data is given up */
#define STALLED_MS  600000 /* until a drain without any progress halts */

struct removal {             /* times are cluster times */
    uint64_t action_ms;      /* of the last change that it has started */
    uint64_t unconfirmed_ms; /* since when a loss is not confirmed; 0: all are */
    uint64_t progress_ms;    /* when `activity` last changed, or the last step was committed */
    uint64_t activity;
    bool is_noted; /* for departure_advance */
};

static uint64_t now_of(const struct op_run *run) {
    return leader_cluster_ms(run->lead);
}

static uint64_t idle_ms(const struct op_run *run) {
    const struct removal *r = run->own;
    const uint64_t idle = now_of(run) - r->progress_ms, age = op_step_age_ms(run);
    return idle < age ? idle : age;
}

static void act(struct op_run *run, const struct command *command) {
    struct removal *r = run->own;
    r->action_ms = now_of(run);
    if (leader_propose(run->lead, run->op->user, command, NULL, NULL))
        op_wait(run, "the leader cannot commit changes; see conclave status");
}

static bool agent_is_retired(const struct state *state, const struct agent *agent) {
    return !agent || agent->revoked || (agent_given_up(agent) && !certificate_is_revocable(state, agent));
}

/* Returns true if the record has this phase already. Otherwise it prepares the step that begins it. */
static bool phase_is_current(struct op_run *run, Conclave__HostRemoval__Phase phase) {
    const RemovalPlan *plan = run->plan;
    RemovalProgress *progress = run->progress;
    const bool was_stopped = run->hosts.hold == HOLD_STOPPED && phase > REMOVAL_PHASE(STOP);
    enum op_hold hold = phase == REMOVAL_PHASE(STOP) || was_stopped ? HOLD_STOPPED : HOLD_DRAINED;
    if (phase == REMOVAL_PHASE(RESTORE)) hold = HOLD_NONE;
    if (progress->has_phase && progress->phase == phase && run->hosts.hold == hold) return true;
    FIELD_SET(progress, phase, phase);
    run->hosts.hold = hold;
    run->hosts.agents[0] = plan->agent;
    run->hosts.agent_count = plan->has_agent;
    run->hosts.masters[0] = plan->master;
    run->hosts.master_count = plan->has_master && phase >= REMOVAL_PHASE(MASTER);
    return false;
}

/* The driver continues only after a confirmation, so the losses can be stored together with the question. */
static void losses_ask(struct op_run *run, const struct losses *losses, const char *reason) {
    const RemovalPlan *plan = run->plan;
    RemovalProgress *progress = run->progress;
    losses_confirm(losses, &progress->losses, &progress->n_losses, &run->scratch);
    progress->question = losses_question(plan->host, losses, &run->scratch);
    op_ask(run, "%s. %s", reason, progress->question);
}

/* ---- the phases ---- */

static void drain_tick(struct op_run *run, const struct host_survey *s) {
    const RemovalPlan *plan = run->plan;
    struct removal *r = run->own;
    if (!phase_is_current(run, REMOVAL_PHASE(DRAIN))) {
        op_step(run, "draining %s", plan->host);
        return;
    }
    if (s->activity + s->pending != r->activity || s->finishing || s->is_copying) r->progress_ms = now_of(run);
    r->activity = s->activity + s->pending;
    if (s->failure)
        op_halt(run, "%s", s->failure);
    else if (s->pending == s->movable_pending && idle_ms(run) >= OBSTACLE_MS)
        losses_ask(run, &s->movable, "No other machine has taken the remaining data");
    else if (idle_ms(run) >= STALLED_MS)
        op_halt(run, "the drain has waited for %d minutes for %s", STALLED_MS / 60000, s->waiting_for);
    else
        op_wait(run, "for %s", s->waiting_for);
}

static void master_tick(struct op_run *run) {
    const RemovalPlan *plan = run->plan;
    struct removal *r = run->own;
    struct err err;
    if (!phase_is_current(run, REMOVAL_PHASE(MASTER))) {
        op_step(run, "removing master %" PRIu64, plan->master);
    } else if (op_step_age_ms(run) < ANNOUNCE_MS) {
        return;
    } else if (departure_advance(run->parts, plan->master, &r->is_noted, &err) == 0) {
        r->action_ms = now_of(run);
    } else if (idle_ms(run) >= OBSTACLE_MS) {
        op_halt(run, "cannot remove master %" PRIu64 ": %s", plan->master, err.text);
    } else {
        op_wait(run, "%s", err.text);
    }
}

static void agent_tick(struct op_run *run, const struct agent *agent) {
    if (!phase_is_current(run, REMOVAL_PHASE(AGENT)))
        op_step(run, "removing agent %s", agent->id);
    else if (certificate_is_revocable(run->lead->state, agent))
        act(run, COMMAND(agent_revoke, .agent_id = agent->id));
    else
        act(run, COMMAND(agent_gone, .agent_id = agent->id));
}

/* A volume that fails over to its secondary needs no backup. */
static const struct volume *restorable_find(const struct state *state, const struct agent *agent) {
    for (const struct volume *v = NULL; agent && (v = neighbour_after(state_volumes_of(state, agent), v));)
        if (volume_current(v) && volume_backup(state, v) &&
            (!v->secondary_current || lost_volume_backup(state, NULL, v, &(struct data_obstacle){0})))
            return v;
    return NULL;
}

static void restore_begin(struct op_run *run, const struct volume *volume) {
    const struct loss_preview preview = recovery_preview(run->parts->agents);
    const RemovalProgress *progress = run->progress;
    struct recovery_placement placement;
    if (recovery_place(run->lead->state, &preview, volume, &placement)) {
        placement.command.job = progress->job;
        act(run, COMMAND_OF(volume_recover, &placement.command));
    } else if (idle_ms(run) >= OBSTACLE_MS) {
        op_halt(run, "cannot restore volume %.100s: %s", volume->name, placement.obstacle.text);
    } else {
        op_wait(run, "%s", placement.obstacle.text);
    }
}

/* Each job's ID is committed before the job begins, so that a new leader finds its result. Returns false at the end. */
static bool restore_tick(struct op_run *run, const struct agent *agent) {
    RemovalProgress *progress = run->progress;
    const struct volume_job *job = progress->has_job ? state_volume_job_by_id(run->lead->state, progress->job) : NULL;
    const struct volume *volume = restorable_find(run->lead->state, agent);
    if (job && volume_job_is_active(job)) {
        if (*job->detail) op_wait(run, "%s", job->detail);
    } else if (job && job->phase == VOLUME_JOB_FAILED) {
        progress->has_job = false;
        op_halt(run, "the restore of volume %.100s has failed: %s", volume_job_item(run->lead->state, job, 0)->name,
                job->detail);
    } else if (!volume) {
        return false;
    } else if (!phase_is_current(run, REMOVAL_PHASE(RESTORE)) || job || !progress->has_job) {
        FIELD_SET(progress, job, backups_random_id());
        op_step(run, "restoring volume %s", volume->name);
    } else {
        restore_begin(run, volume);
    }
    return true;
}

static void finish(struct op_run *run, const struct agent *agent) {
    const RemovalPlan *plan = run->plan;
    const struct state *state = run->lead->state;
    const struct volume *v = NULL;
    while (agent && (v = neighbour_after(state_volumes_of(state, agent), v)))
        if (volume_current(v) && v->claim_count && !v->secondary_current) break;
    if (v)
        op_end(run, OP_SUCCEEDED,
               "%s was removed, but services wait for its volumes, such as %.100s; see conclave volume ls", plan->host,
               v->name);
    else
        op_end(run, OP_SUCCEEDED, "%s was removed", plan->host);
}

/* ---- the driver ---- */

/* Returns true if no loss is unconfirmed. */
static bool losses_check(struct op_run *run, const struct host_survey *s) {
    struct removal *r = run->own;
    if (!s->losses.count) {
        r->unconfirmed_ms = 0;
        return true;
    }
    if (!r->unconfirmed_ms) r->unconfirmed_ms = now_of(run);
    if (now_of(run) - r->unconfirmed_ms >= SETTLE_MS)
        losses_ask(run, &s->losses, "The cluster has changed since the plan was confirmed");
    else
        op_wait(run, "the removal would now lose %s", loss_text(&s->losses.items[0], &run->scratch));
    return false;
}

static void host_tick(struct op_run *run, const struct agent *agent, bool has_master) {
    const RemovalPlan *plan = run->plan;
    const struct host_survey s = removal_survey(run->parts, plan, run->progress, &run->scratch);
    if (s.is_undecided) {
        op_wait(run, "for %s to reconnect or to stay silent for %d s", plan->host, RECOVERY_RECONNECT_MS / 1000);
    } else if (!losses_check(run, &s)) {
        return;
    } else if (s.is_live && (s.pending || run->hosts.hold == HOLD_NONE)) {
        drain_tick(run, &s);
    } else if (s.is_live && agent_running_tasks(agent)) {
        if (!phase_is_current(run, REMOVAL_PHASE(STOP))) op_step(run, "stopping the last tasks on %s", plan->host);
    } else if (has_master) {
        master_tick(run);
    } else {
        agent_tick(run, agent);
    }
}

static void removal_tick(struct op_run *run) {
    const RemovalPlan *plan = run->plan;
    const struct agent *agent = state_agent(run->lead->state, plan->agent);
    if (!run->own) {
        run->own = calloc(1, sizeof(struct removal));
        CHECK(run->own);
        ((struct removal *)run->own)->progress_ms = now_of(run);
    }
    const struct removal *r = run->own;
    if (now_of(run) < r->action_ms + ACTION_MS || members_changing(run->parts->members)) return;

    const bool has_master = departure_predict(run->lead, plan->master).is_member;
    if (!has_master && agent_is_retired(run->lead->state, agent) && !run->op->pausing) {
        if (run->op->canceling && plan->restore)
            op_end(run, OP_CANCELED, "%s was removed, but its volumes were not restored", plan->host);
        else if (!plan->restore || !restore_tick(run, agent))
            finish(run, agent);
    } else if (run->op->canceling) {
        op_end(run, OP_CANCELED, "%s stays in the cluster%s", plan->host,
               plan->has_master && !has_master ? ", but its master was removed" : "");
    } else if (run->op->pausing) {
        run->hosts.hold = HOLD_NONE;
        op_step(run, "the removal of %s is paused", plan->host);
    } else {
        host_tick(run, agent, has_master);
    }
}

static void removal_stop(struct op_run *run) {
    free(run->own);
}

static const char *step_state(const struct op_view *view, Conclave__HostRemoval__Phase phase) {
    const RemovalProgress *progress = view->progress;
    unsigned current = progress->has_phase ? progress->phase : 0;
    if (current == REMOVAL_PHASE(STOP)) current = REMOVAL_PHASE(DRAIN);
    if (!view->op || view->op->status == OP_SUCCEEDED || phase < current) return "done";
    if (op_is_finished(view->op)) return "skipped";
    return phase == current && view->op->status == OP_RUNNING ? "running" : "pending";
}

static void removal_describe(const struct op_view *view, OpReport *ret) {
    const RemovalPlan *plan = view->plan;
    const RemovalProgress *progress = view->progress;
    for (size_t i = 0; i < plan->n_steps; i++)
        op_report_step(view, ret, plan->steps[i]->name, step_state(view, plan->steps[i]->phase),
                       plan->steps[i]->detail);
    for (size_t i = 0; i < plan->n_downtimes; i++) {
        Conclave__OperationApi__Downtime *row =
            builder_message(view->arena, &conclave__operation_api__downtime__descriptor);
        row->service = plan->downtimes[i]->service;
        row->prediction = plan->downtimes[i]->prediction;
        FIELD_APPEND(view->arena, ret, downtimes, row);
    }
    for (size_t i = 0; i < plan->n_notes; i++)
        FIELD_APPEND(view->arena, ret, notes, plan->notes[i]);
    if (!view->op || view->op->status != OP_SUCCEEDED) return;
    if (progress->question)
        FIELD_APPEND(view->arena, ret, notes, builder_text(view->arena, "Confirmed later: %s", progress->question));
    FIELD_APPEND(view->arena, ret, notes,
                 (char *)"To erase the host, run as root on it: apt-get purge -y conclave (or dnf remove -y conclave), "
                         "and then rm -rf /var/lib/conclave /var/lib/conclave-agent /var/lib/conclave-host "
                         "/var/lib/conclave-tls");
}

const struct op_driver removal_driver = {.plan = &conclave__host_removal__plan__descriptor,
                                         .progress = &conclave__host_removal__progress__descriptor,
                                         .tick = removal_tick,
                                         .stop = removal_stop,
                                         .describe = removal_describe};
