/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/diagnosis.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/lease.h"
#include "base/reason_codes.h"
#include "base/released_text.h"
#include "scheduler/planner/global.h"
#include "scheduler/reader/batches/obstacles.h"
#include "scheduler/reader/quota_reasons.h"
#include "scheduler/reader/services/blockers.h"
#include "scheduler/reader/services/needs.h"
#include "scheduler/reader/services/order_reasons.h"
#include "scheduler/reader/services/pull_reasons.h"
#include "scheduler/reader/services/room_reasons.h"
#include "scheduler/reader/services/spread.h"
#include "scheduler/reader/services/uptimes.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/services/unchecked.h"
#include "scheduler/state/silence.h"

#define REASON_BYTES  4096
#define MESSAGE_BYTES 300
#define STATUS_ARENA  (4u << 20)
#define OVERDUE_S     30

struct finding { /* slots with the same symptom */
    uint32_t count;
    const struct slot *example; /* the one with the most failures */
};

struct exam {
    const struct view *view;
    const struct service *service;
    const struct version *wanted;
    struct diagnosis *d;
    int64_t *budget;
    struct finding unplaced, crashing, unhealthy, given_up, unchecked, silent, unreachable, overdue, homebound, halting,
        preparing;
    struct finding due;    /* for a launch, with or without a home */
    struct finding held;   /* by a restore */
    struct finding locked; /* it has no copy, and an exclusive one before may still run */
    struct spread spread;
    struct exit_loop loop;
    const struct task *last_exit;
    const struct agent *stalled; /* one that has a copy */
    bool has_home;               /* a copy on a silent machine has, so it will not start elsewhere */
    uint32_t alive, finished, resting;
    uint32_t unretired;            /* copies that nobody has begun to end */
    uint32_t surplus;              /* copies that were scaled away, and still serve */
    const struct slot *last_ended; /* the newest run with an end of its own */
};

/* ---- looking at the slots ---- */

static void finding_add(struct finding *f, const struct slot *slot) {
    f->count++;
    if (!f->example || slot->failures > f->example->failures) f->example = slot;
}

static bool is_running(const struct task *task) {
    return task && task->state == TASK_RUNNING;
}

/* Returns a copy of the slot that its agent stops by itself, or NULL. */
static const struct task *halting_copy(const struct state *state, const struct slot *slot) {
    const struct task *task = state_task(state, slot->task ? slot->task : slot->old_task);
    return task && task->state == TASK_KILLING ? task : NULL;
}

static bool is_crashing(const struct exam *e, const struct slot *slot) {
    if (!slot->ready_ms) return slot->failures > 0 && !slot->stop_ms;
    const struct task *end = slot_end(e->view->state, slot, 0);
    if (end && end->state == TASK_LOST) return false; /* Its host has failed, which is a problem of the machine. */
    return slot->failures > 1 && e->view->soft->cluster_ms < slot->ready_ms + SERVICE_SETTLED_MS;
}

/* A rollback has nothing to return to, so it does not fail at its deadline. It is only reported as stuck. */
static bool is_overdue(const struct exam *e, const struct slot *slot) {
    return e->service->phase == SERVICE_ROLLING_BACK && slot->version == e->service->version && slot->replace_ms &&
           !slot->move_for && !slot->ready_ms && !slot->old_stop_ms && slot->result != SLOT_FINISHED &&
           e->view->soft->cluster_ms >= slot->replace_ms + e->wanted->policy.rollback.deadline_ms;
}

/* A run that only waits for the one before it does not count. */
static bool awaits_lock(const struct exam *e, const struct slot *slot) {
    const struct state *state = e->view->state;
    const struct task *task = state_task(state, slot->task);
    if (!slot_locked(state, slot, e->view->soft->cluster_ms) || slot->old_task) return false;
    if (task)
        return slot_lock(state, slot) && (task->state == TASK_UNREACHABLE || view_agent_silent(e->view, task->agent));
    return !e->service->job || map_count(&e->service->machines) == 0;
}

static void confirmation_examine(struct exam *e, const struct slot *slot) {
    const struct state *state = e->view->state;
    const struct task *task = state_task(state, slot->task);
    const struct task *old = state_task(state, slot->old_task);
    const struct task *copy = !task || (is_running(old) && !is_running(task)) ? old : task;
    if (!copy) return;
    enum copy_contact contact = copy_contact_of(task_state_name(copy->state), view_agent_silent(e->view, copy->agent));
    e->d->running += is_running(copy);
    e->d->unconfirmed += is_running(copy) && contact == CONTACT_UNCONFIRMED;
    e->d->unreachable += contact == CONTACT_UNREACHABLE;
    if (task && soft_agent(e->view->soft, task->agent)->stall) e->stalled = state_agent(state, task->agent);
}

static void slot_examine(struct exam *e, const struct slot *slot) {
    const struct state *state = e->view->state;
    const struct task *task = state_task(state, slot->task);
    e->alive += slot->task || slot->old_task;
    confirmation_examine(e, slot);
    if (!slot_wanted(e->service, slot)) {
        e->unretired += task && !slot->stop_ms;
        e->surplus += !e->service->stopped && slot_endpoint(state, slot);
        return;
    }
    if (slot_is_spare(state, slot)) {
        e->d->count--;
        return;
    }
    if (task && task->state == TASK_STARTING) finding_add(&e->preparing, slot);
    const enum slot_result result = slot_outcome(state, slot);
    e->resting += slot->rested && !task && !slot_is_withheld(state, slot);
    e->d->ready += slot_endpoint(state, slot) != NULL;
    e->d->updated += slot->version == e->service->version && !phase_replaces(slot_phase(slot));
    if (result == SLOT_OPEN && slot_is_held(state, slot)) {
        finding_add(&e->held, slot);
        return;
    }
    if (slot_serves_while_displaced(state, slot)) return;
    if (is_overdue(e, slot)) finding_add(&e->overdue, slot);
    if (result != SLOT_OPEN) {
        e->finished += result == SLOT_FINISHED;
        if (result != SLOT_SKIPPED) e->last_ended = slot;
        if (result != SLOT_FINISHED && !e->service->job) finding_add(&e->given_up, slot);
        return;
    }
    const struct home home = placement_home(state, slot);
    if (slot_is_homebound(e->view, slot, &home)) {
        finding_add(&e->homebound, slot);
        return;
    }
    if (awaits_lock(e, slot)) {
        finding_add(&e->locked, slot);
        return;
    }
    if (copy_unreachable(state, slot->task)) {
        finding_add(&e->unreachable, slot);
        return;
    }
    bool due = !task && slot_step(state, slot, e->view->soft->cluster_ms) == STEP_launch;
    if (due) finding_add(&e->due, slot);
    if (due && home.kind == HOME_ANY && !slot_fits_in_old_place(state, slot)) finding_add(&e->unplaced, slot);
    if (task && view_agent_silent(e->view, task->agent)) {
        finding_add(&e->silent, slot);
        e->has_home |= home.kind != HOME_ANY;
    }
    if (halting_copy(state, slot)) finding_add(&e->halting, slot);
    if (is_crashing(e, slot)) finding_add(&e->crashing, slot);
    e->d->facts.unstable += slot->ready_ms && !slot->old_task && is_crashing(e, slot);
    if (is_running(task) && !slot->ready_ms && !task->kill_wanted && !task->healthy)
        finding_add(task->has_healthy ? &e->unhealthy : &e->unchecked, slot);
}

/* ---- parts of sentences ---- */

#define SAY(e, ...) (void)buf_printf(&(e)->d->reason, __VA_ARGS__)

/* Call this after appending to the reason. The first part of the reason determines its code. */
static void reason_classify(const struct exam *e, const char *code) {
    if (e->d->reason.len && !e->d->reason_code) e->d->reason_code = code;
}

static void say_who(const struct exam *e, uint32_t count, const char *one, const char *many) {
    if (e->service->job)
        SAY(e, "The run %s", one);
    else
        SAY(e, "%" PRIu32 " %s %s", count, count == 1 ? "copy" : "copies", count == 1 ? one : many);
}

static void say_seconds(const struct exam *e, uint64_t seconds) {
    if (seconds < 120)
        SAY(e, "%" PRIu64 " s", seconds);
    else if (seconds < 7200)
        SAY(e, "%" PRIu64 " min", seconds / 60);
    else
        SAY(e, "%" PRIu64 " h", seconds / 3600);
}

/* Appends " on HOST (Command exited with status 1)". The task may be NULL. */
static void say_witness(const struct exam *e, const struct task *task, bool several) {
    struct arena arena;
    if (!task) return;
    arena_init(&arena, STATUS_ARENA);
    const char *message = view_task_message(e->view, task, &arena);
    if ((!message || !*message) && task_state_terminal(task->state)) message = task_state_name(task->state);
    const struct agent *agent = state_agent(e->view->state, task->agent);
    if (agent) SAY(e, "%s on %.64s", several ? ", one of them" : "", agent->hostname);
    if (message && *message) SAY(e, " (%.*s)", MESSAGE_BYTES, message);
    arena_done(&arena);
    e->d->witness = task;
}

static void say_failure(const struct exam *e) {
    SAY(e, ": %s", e->d->failed->failure);
    say_witness(e, state_task(e->view->state, e->d->failed->failed_task), false);
}

/* ---- trouble: each returns the status, or NULL if it has nothing to say ---- */

/* A new copy that only needs the old one's part of the limit gets that, so it has no trouble. */
static const char *quota_trouble(const struct exam *e) {
    const struct state *state = e->view->state;
    const struct slot *slot = e->due.example;
    if (!slot || state_quota_roles(state) == 0) return NULL;
    const struct version *version = state_version(state, slot->version);
    const struct role *role = state_role_by_name(state, service_role(state, e->service));
    const struct task *old = state_task(state, slot->old_task);
    const struct resources *need = &version->policy.need.amounts;
    struct resources freed = old ? task_resources(old) : (struct resources){0};
    bool limited = quota_breach(state, role->number, need, &freed).role != NULL;
    resources_done(&freed);
    size_t len = e->d->reason.len;
    say_who(e, e->due.count + copies_without_slot(e->service, slot->version), "waits: ", "wait: ");
    if (limited ? limit_say(state, role, need, &e->d->reason)
                : (e->unplaced.example && volumes_quota_say(state, version, &e->d->reason)) ||
                      (!old && guarantees_say(e->view, role, need, e->budget, &e->d->reason)))
        return "waiting";
    e->d->reason.len = len;
    return NULL;
}

static const char *placing_trouble(const struct exam *e) {
    struct misfits misfits;
    if (!e->unplaced.example) return NULL;
    if (*e->budget <= 0) {
        say_who(e, e->unplaced.count, "waits", "wait");
        SAY(e, " for a machine: run conclave why %s for details", e->service->name);
        return "waiting";
    }
    misfits_count(e->view, state_version(e->view->state, e->unplaced.example->version), true, &misfits);
    *e->budget -= misfits.machines;
    if (misfits.fit) return NULL;
    say_who(e, e->unplaced.count, "cannot be placed: ", "cannot be placed: ");
    misfits_say(&misfits, &e->d->reason);
    e->d->misfits = malloc(sizeof misfits);
    if (e->d->misfits) *e->d->misfits = misfits;
    return "waiting";
}

static const char *room_trouble(const struct exam *e) {
    if (!e->due.example && !e->homebound.example) return NULL;
    return room_wait_say(e->view->state, e->service, e->budget, &e->d->reason) ? "waiting" : NULL;
}

static const char *home_trouble(const struct exam *e) {
    const struct slot *slot = e->homebound.example;
    if (e->held.example) {
        say_who(e, e->held.count, "waits ", "wait ");
        e->d->stuck = hold_say(e->view->state, e->held.example, &e->d->reason) == HOME_WAIT_STUCK &&
                      e->service->phase != SERVICE_STEADY;
        return "waiting";
    }
    if (!slot) return NULL;
    const struct home home = placement_home(e->view->state, slot);
    say_who(e, e->homebound.count, "waits ", "wait for their volumes; one of them waits ");
    bool stuck = home_wait_say(e->view, slot, &home, &e->d->reason) == HOME_WAIT_STUCK;
    e->d->stuck = stuck && e->service->phase != SERVICE_STEADY;
    return "waiting";
}

static const char *unreachable_trouble(const struct exam *e) {
    if (!e->unreachable.example) return NULL;
    say_who(e, e->unreachable.count, "is on an unreachable machine", "are on unreachable machines");
    SAY(e, ", and will return to service if the agent reconnects; ");
    uint64_t from_ms = slot_stand_in_ms(e->view->state, e->unreachable.example);
    if (from_ms == UINT64_MAX) {
        SAY(e, "the restart policy does not replace unreachable copies, so start the agent; if the machine is lost, "
               "use conclave agent gone to permanently remove it and its volumes");
    } else if (view_ms_until(e->view, from_ms) > 0) {
        SAY(e, "the restart policy allows a replacement in ");
        say_seconds(e, view_ms_until(e->view, from_ms) / 1000 + 1);
    } else if (slot_restarts(e->view->state, e->unreachable.example, SLOT_LOST)) {
        SAY(e, "a replacement needs a machine that has capacity and has been reachable for ");
        say_seconds(e, state_config(e->view->state)->agent_timeout_ms / 1000);
    } else {
        SAY(e, "the restart policy does not allow a replacement, so start the agent; if the machine is lost, use "
               "conclave agent gone to permanently remove it and its volumes");
    }
    return "waiting";
}

static void say_lock_wait(const struct exam *e) {
    const struct state *state = e->view->state;
    const struct slot *slot = e->locked.example;
    const struct lock *lock = slot_lock(state, slot);
    if (!lock) {
        say_who(e, e->locked.count, "waits", "wait");
        SAY(e, " for another ");
        say_seconds(e, view_ms_until(e->view, state_locks_from_ms(state)) / 1000 + 1);
        SAY(e, ", because the cluster was restored and an untracked exclusive copy may still be running");
        return;
    }
    if (slot->task) {
        say_who(e, e->locked.count, "is on an unresponsive machine", "are on unresponsive machines");
        SAY(e, "; %.64s will kill its exclusive copy unless it can renew the lease", lock->machine);
    } else {
        say_who(e, e->locked.count, "waits", "wait");
        SAY(e, ", because an exclusive copy may still be running on %.64s", lock->machine);
    }
    SAY(e, "; that copy is guaranteed to have stopped ");
    say_seconds(e, lease_wait_ms(lock->lease_ms) / 1000 + 1);
    SAY(e, " after the last lease renewal or leader election");
}

static const char *outage_trouble(const struct exam *e) {
    const struct slot *example = e->unhealthy.example;
    if (!example || e->service->counts.ailing < 2 || !service_in_outage(e->service)) return NULL;
    say_who(e, e->unhealthy.count, "is unhealthy", "are unhealthy");
    say_witness(e, state_task(e->view->state, example->task), e->unhealthy.count > 1);
    SAY(e, "; most copies are failing. Check for a common cause, such as a database outage or a "
           "healthcheck.start_period that is too short. Unhealthy copies are replaced one at a time, and any copy that "
           "recovers receives traffic again");
    return "failing";
}

static const char *failing_trouble(const struct exam *e) {
    const struct state *state = e->view->state;
    if (outage_trouble(e)) return "failing";
    const struct slot *slot = e->crashing.example;
    if (slot) {
        uint64_t wait_ms = view_ms_until(e->view, slot->not_before_ms);
        say_who(e, e->crashing.count, "has exited", "have exited");
        if (slot->failures > 1)
            SAY(e, " %s%" PRIu32 " times in a row", e->crashing.count > 1 ? "up to " : "", slot->failures);
        if (slot->failures > 1 && e->crashing.count == 1 && slot_end(state, slot, 0)) SAY(e, ", most recently");
        say_witness(e, slot_end(state, slot, 0), e->crashing.count > 1);
        if (slot->ready_ms) {
            SAY(e, "; it is running again, but is reported as failing until it has been up for ");
            say_seconds(e, SERVICE_SETTLED_MS / 1000);
        } else {
            SAY(e, "; %s", wait_ms ? "retrying in " : "retrying now");
            if (wait_ms) say_seconds(e, (wait_ms + 999) / 1000);
        }
        if (e->d->witness && e->d->witness->has_healthy && !e->d->witness->healthy)
            SAY(e, "; if the service needs more time to start, update it with --set healthcheck.start_period=1m");
    } else if (e->unhealthy.example) {
        say_who(e, e->unhealthy.count, "is unhealthy", "are unhealthy");
        say_witness(e, state_task(state, e->unhealthy.example->task), e->unhealthy.count > 1);
        if (state_version(state, e->unhealthy.example->version)->parsed->stack)
            SAY(e, "; a copy receives traffic once it is healthy, and is replaced after healthcheck.retries "
                   "consecutive failures");
        else
            SAY(e, "; a copy is removed from service discovery after one failed check; healthcheck.retries only "
                   "controls when it is killed");
    } else if (e->given_up.example) {
        say_who(e, e->given_up.count, "has exited", "have exited");
        say_witness(e, slot_end(state, e->given_up.example, 0), e->given_up.count > 1);
        SAY(e, ", and the restart policy does not allow another attempt");
    } else {
        return NULL;
    }
    return "failing";
}

/* Only the leader knows why it starts no run, so this tells from the due time that has passed. */
static const char *clock_trouble(const struct exam *e) {
    const struct service *job = e->service;
    uint64_t now = e->view->soft->wall_ms / 1000, since = job->next_due ? job->next_due : job->changed_wall_ms / 1000;
    if (!job->job || !e->wanted->parsed->schedule->cron || now <= since || now - since <= OVERDUE_S) return NULL;
    SAY(e, "%s for ", job->next_due ? "A run is overdue" : "No run has been scheduled");
    say_seconds(e, now - since);
    SAY(e, ": run conclave status to check for a missing leader or clock skew between the masters (CLOCK alarm)");
    return "waiting";
}

static const char *capacity_trouble(const struct exam *e) {
    bool grows = e->service->slot_count < e->service->count || e->service->next_due || e->unplaced.count;
    const char *full = grows ? slot_growth_refusal(e->view->state) : NULL;
    if (!full && e->unplaced.count) full = launch_growth_refusal(e->view->state, e->wanted);
    if (!full) return NULL;
    SAY(e, "%s", full);
    return "waiting";
}

static const char *stuck_trouble(const struct exam *e) {
    struct state_counts counts;
    if (e->service->phase != SERVICE_STEADY && e->unreachable.count) {
        state_counts(e->view->state, &counts);
        e->d->stuck = counts.agents_active == 0;
        if (e->d->stuck) return unreachable_trouble(e);
    }
    if (!e->overdue.count) return NULL;
    e->d->stuck = true;
    SAY(e, "The rollback to version %" PRIu64 " has missed its deadline of ", e->wanted->ordinal);
    say_seconds(e, e->wanted->policy.rollback.deadline_ms / 1000);
    SAY(e, ": ");
    if (!quota_trouble(e) && !placing_trouble(e) && !failing_trouble(e))
        say_who(e, e->overdue.count, "is not healthy yet", "are not healthy yet");
    return "failing";
}

static const char *pull_trouble(const struct exam *e) {
    if (late_push_say(e->view, e->service, &e->d->reason)) {
        e->d->stuck = true;
        return e->d->running ? "running" : "waiting";
    }
    if (e->service->phase == SERVICE_PAUSED || pull_fails_update(e->view->state, e->wanted)) return NULL;
    if (!prepull_say(e->view, e->service, PREPULL_FAILED, &e->d->reason)) return NULL;
    e->d->stuck = e->service->phase != SERVICE_STEADY && !service_rollout(e->view->state, e->service)->retries;
    return "running";
}

static const char *update_trouble(const struct exam *e) {
    if (!e->d->failed || e->service->phase == SERVICE_STEADY) return NULL;
    SAY(e, "The update to version %" PRIu64 " has failed and is %s", e->d->failed->ordinal,
        e->service->phase == SERVICE_PAUSED ? "paused until you roll back or update again" : "being rolled back");
    say_failure(e);
    return "failing";
}

/* Whether a rollback has left the version of the last run. Those that await the job ask only for the wanted version. */
static bool last_run_is_undone(const struct exam *e) {
    const struct slot *run = e->last_ended;
    if (!run || run->version == e->service->version) return false;
    bool returned = run->version > e->service->version || e->wanted->succeeded;
    return returned && spec_is_awaited(e->wanted->parsed) && !spec_is_off(e->wanted->parsed);
}

static const char *last_run_trouble(const struct exam *e) {
    const struct slot *run = e->service->job ? e->last_ended : NULL;
    if (run && spec_is_off(e->wanted->parsed) && run->version != e->service->version) return NULL;
    if (last_run_is_undone(e)) {
        if (e->wanted->succeeded || e->service->open) return NULL;
        SAY(e, "No run of version %" PRIu64 " has succeeded: use conclave job run %s to start a run",
            e->wanted->ordinal, e->service->name);
        return "failed";
    }
    if (!run || (run->result != SLOT_FAILED && run->result != SLOT_LOST)) return NULL;
    SAY(e, "The run %s %s", run->label, run->result == SLOT_LOST ? "was lost" : "has failed");
    say_witness(e, slot_end(e->view->state, run, 0), false);
    return e->service->open ? "running" : e->wanted->parsed->schedule->cron ? "failing" : "failed";
}

static const char *exits_trouble(const struct exam *e) {
    if (!e->loop.found || e->silent.count || e->locked.count) return NULL;
    SAY(e, "The service keeps becoming unavailable, because its copies exit within ");
    say_seconds(e, e->loop.uptime_ms / 1000 + 1);
    SAY(e, ", most recently");
    say_witness(e, e->last_exit, false);
    SAY(e, "; check conclave logs %s. It is reported as failing until it has been up for ", e->service->name);
    say_seconds(e, e->loop.steady_ms / 1000);
    return "failing";
}

static const char *misplaced_trouble(const struct exam *e) {
    if (!e->spread.misplaced) return NULL;
    say_who(e, e->spread.misplaced, "runs on", "run on machines such as");
    SAY(e, " %.64s, which no longer meets %.100s: ", e->spread.misplaced_on->hostname, e->spread.constraint);
    if (e->wanted->policy.writes)
        SAY(e, "%s", home_stay_text(&e->wanted->policy));
    else
        SAY(e, "run conclave rebalance %s to move the copies", e->service->name);
    return "running";
}

static const char *maintenance_trouble(const struct exam *e) {
    if (!e->spread.awaiting_window || e->service->replacing) return NULL;
    say_who(e, e->spread.awaiting_window, "runs on", "run on machines such as");
    SAY(e, " %.64s, which is due for maintenance: ", e->spread.vacating->hostname);
    if (e->wanted->policy.writes)
        SAY(e, "%s", home_stay_text(&e->wanted->policy));
    else
        SAY(e, "copies will be migrated when capacity is available on a machine that has no maintenance scheduled or a "
               "later maintenance window");
    return "running";
}

static const char *order_trouble(const struct exam *e) {
    const struct order_wait wait = order_wait(e->view->state, e->wanted);
    if (wait.state <= ORDER_PENDING) return NULL;
    order_say(e->view->state, e->service, wait, &e->d->reason);
    e->d->stuck = e->service->phase != SERVICE_STEADY;
    return "waiting";
}

static const char *finished_trouble(const struct exam *e) {
    bool ended = e->finished && !e->service->job && e->service->phase == SERVICE_STEADY;
    const struct service *dependant = ended ? needs_dependant(e->view, e->service) : NULL;
    if (!dependant) return NULL;
    say_who(e, e->finished, "has exited with status 0", "have exited with status 0");
    SAY(e,
        ", but %s" RELEASED_EXITED_BUT_NEEDED
        ": run conclave up to restart it. Set restart: always if it should keep running, or use the "
        "service_completed_successfully condition if it is expected to exit",
        dependant->name);
    if (e->last_ended) e->d->witness = slot_end(e->view->state, e->last_ended, 0);
    return e->finished == e->d->count ? "finished" : "running";
}

static const char *quit_trouble(const struct exam *e) {
    if (!service_has_quit(&e->d->facts)) return NULL;
    SAY(e, "Every copy has exited with status 0, so nothing serves the public port or route: set restart: always to "
           "keep it running, or restart: \"no\" if it is expected to exit");
    return "finished";
}

static const char *key_trouble(const struct exam *e) {
    const struct secret *lost = version_secret_lost(e->view->state, e->wanted, &e->view->soft->keys);
    if (!lost) return NULL;
    SAY(e,
        "New copies cannot start because the encryption key for %s %s is missing: restore the key or set the value "
        "again",
        lost->kind, lost->name);
    e->d->stuck = e->service->phase != SERVICE_STEADY;
    return "waiting";
}

/* ---- without trouble ---- */

static const char *job_status(const struct exam *e) {
    const struct slot *last = service_slot_last(e->service);
    bool skipped = last && last->result == SLOT_SKIPPED;
    e->d->facts.run_blocks_next = skipped && e->service->open;
    if (skipped && e->wanted->policy.overlap == OVERLAP_QUEUE)
        SAY(e, "Run %s was skipped because the queue was full (max %d runs)", last->label, JOB_QUEUE_MAX);
    else if (skipped)
        SAY(e,
            "The run %s was skipped, because an earlier run was still in progress; use --timeout to limit future runs",
            last->label);
    else if (last && last->missed)
        SAY(e, "%" PRIu64 " %s missed before the run %s", last->missed, last->missed == 1 ? "run was" : "runs were",
            last->label);
    reason_classify(e, skipped ? SERVICE_REASON_RUN_SKIPPED : SERVICE_REASON_RUNS_MISSED);
    if (e->service->open) return e->d->running ? "running" : "starting";
    if (e->wanted->parsed->schedule->cron) return "scheduled";
    if (spec_is_off(e->wanted->parsed) && !e->d->reason.len) SAY(e, "The job does not run because it has 0 replicas");
    if (last_run_is_undone(e) && !e->d->reason.len)
        SAY(e, "Version %" PRIu64 " already succeeded before the rollback, so it will not run again",
            e->wanted->ordinal);
    reason_classify(e, SERVICE_REASON_RUN_NOT_NEEDED);
    if (last_run_is_undone(e)) return "finished";
    return e->last_ended && e->last_ended->result == SLOT_CANCELLED ? "cancelled" : "finished";
}

static const char *zone_name(const struct agent *agent) {
    return *agent->zone ? agent->zone : DOMAIN_UNNAMED;
}

static void say_silence_over(const struct exam *e, const struct slot *slot) {
    const struct state *state = e->view->state;
    const struct task *copy = state_task(state, slot->task);
    uint64_t timeout_ms = state_config(state)->agent_timeout_ms;
    uint64_t early_ms = copy ? copy_early_ms(state, copy) : UINT64_MAX;
    if (e->view->soft->braked) {
        SAY(e, " elsewhere when rescheduling resumes. Rescheduling is paused because most agents are not responding. "
               "If their machines are lost, run conclave agent release-brake");
        return;
    }
    SAY(e, " elsewhere once the agent has been unresponsive for ");
    say_seconds(e, (early_ms == UINT64_MAX ? timeout_ms : early_ms) / 1000);
    SAY(e, "; affected copies remain in DNS until then, because they may still be serving even though their agent is "
           "down");
}

static const char *service_status(const struct exam *e) {
    const struct service *s = e->service;
    bool complete = e->d->ready + e->finished >= e->d->count;
    if (s->phase != SERVICE_STEADY) {
        SAY(e, "The %s to version %" PRIu64 " is in progress: %" PRIu32 " of %" PRIu32 " done",
            s->phase == SERVICE_ROLLING_BACK ? "rollback" : "update", e->wanted->ordinal, e->d->updated, e->d->count);
        reason_classify(e, SERVICE_REASON_UPDATING);
    } else if (version_awaits_scout(e->view->state, e->wanted)) {
        SAY(e, "The first copy is pulling the image");
        say_witness(e, state_task(e->view->state, e->wanted->scout), false);
        if (s->count > 1) SAY(e, "; the other copies are waiting for the image digest");
        reason_classify(e, SERVICE_REASON_STARTING);
    } else if (e->halting.example) {
        say_who(e, e->halting.count, "is being stopped", "are being stopped");
        say_witness(e, halting_copy(e->view->state, e->halting.example), e->halting.count > 1);
        reason_classify(e, SERVICE_REASON_STOPPING);
    } else if (e->has_home) {
        say_who(e, e->silent.count, "is on an unresponsive machine", "are on unresponsive machines");
        SAY(e, "; a copy is pinned to its volume and cannot be rescheduled. If only the agent is down, the copy keeps "
               "serving");
        reason_classify(e, SERVICE_REASON_MACHINE_SILENT);
    } else if (e->silent.example) {
        say_who(e, e->silent.count, "is on an unresponsive machine and will start",
                "are on unresponsive machines and will start");
        say_silence_over(e, e->silent.example);
        reason_classify(e, SERVICE_REASON_MACHINE_SILENT);
    } else if (e->d->failed && complete) {
        SAY(e, "Version %" PRIu64 " was rolled back", e->d->failed->ordinal);
        say_failure(e);
        uint64_t now_ms = e->view->soft->wall_ms, begun_ms = e->d->failed->created_wall_ms;
        e->d->facts.rolled_back = true;
        e->d->facts.update_age_ms = now_ms > begun_ms ? now_ms - begun_ms : 0;
        reason_classify(e, SERVICE_REASON_ROLLED_BACK);
    } else if (!complete && e->d->ready + e->finished + e->resting >= e->d->count) {
        say_who(e, e->resting, "has exited with status 0 and will start", "have exited with status 0 and will start");
        SAY(e, " again after the restart delay");
    } else if (!complete && e->unchecked.count && e->wanted->parsed->health) {
        say_who(e, e->unchecked.count, "has not passed its health check yet", "have not passed their health check yet");
    } else if (!complete) {
        say_who(e, e->d->count - e->d->ready - e->finished, "is starting", "are starting");
        if (e->preparing.example)
            say_witness(e, state_task(e->view->state, e->preparing.example->task), e->d->count > 1);
    } else if (e->spread.zone_copies) {
        SAY(e,
            "%" PRIu32
            " copies are in zone %s, although %.64s in %s has capacity: run conclave rebalance %s to spread them",
            e->spread.zone_copies, zone_name(e->spread.crowded), e->spread.roomy->hostname, zone_name(e->spread.roomy),
            s->name);
    } else if (e->spread.crowded) {
        SAY(e, "%" PRIu32 " copies are on %.64s, although %.64s has capacity: run conclave rebalance %s to spread them",
            service_copies_on(s, e->spread.crowded->number), e->spread.crowded->hostname, e->spread.roomy->hostname,
            s->name);
    }
    reason_classify(e, complete ? SERVICE_REASON_UNBALANCED : SERVICE_REASON_STARTING);
    return !complete ? "starting" : e->finished && e->finished == e->d->count ? "finished" : "running";
}

static const char *status_of(const struct exam *e) {
    /* The first one that applies is reported. */
    static const struct {
        const char *(*check)(const struct exam *);
        const char *code;
    } troubles[] = {
        {key_trouble, SERVICE_REASON_SECRET_KEY_LOST},
        {order_trouble, SERVICE_REASON_DEPENDENCY_BLOCKED},
        {room_trouble, SERVICE_REASON_MAKING_ROOM},
        {home_trouble, SERVICE_REASON_VOLUME_UNAVAILABLE},
        {pull_trouble, SERVICE_REASON_PULL_FAILED},
        {stuck_trouble, SERVICE_REASON_UPDATE_STUCK},
        {update_trouble, SERVICE_REASON_UPDATE_FAILED},
        {capacity_trouble, SERVICE_REASON_CLUSTER_FULL},
        {quota_trouble, SERVICE_REASON_QUOTA_EXCEEDED},
        {placing_trouble, SERVICE_REASON_UNPLACEABLE},
        {failing_trouble, SERVICE_REASON_COPIES_FAILING},
        {unreachable_trouble, SERVICE_REASON_MACHINE_UNREACHABLE},
        {clock_trouble, SERVICE_REASON_RUN_OVERDUE},
        {last_run_trouble, SERVICE_REASON_RUN_FAILED},
        {finished_trouble, SERVICE_REASON_EXITED_BUT_NEEDED},
        {quit_trouble, SERVICE_REASON_EXITED_BUT_PUBLIC},
        {exits_trouble, SERVICE_REASON_KEEPS_EXITING},
        {misplaced_trouble, SERVICE_REASON_CONSTRAINT_VIOLATED},
        {maintenance_trouble, SERVICE_REASON_MAINTENANCE_PENDING},
    };
    if (e->service->stopped && e->unretired && service_ends_in_order(e->view->state, e->service))
        SAY(e, "The service will stop after its dependent services have finished stopping%s",
            e->wanted->ingress.route_count ? " and the proxy has reloaded its routes" : "");
    reason_classify(e, SERVICE_REASON_STOPPING);
    if (e->service->removed) return "removing";
    if (e->service->stopped) return e->alive ? "stopping" : "stopped";
    for (size_t i = 0; i < ARRAY_SIZE(troubles); i++) {
        const char *status = troubles[i].check(e);
        reason_classify(e, troubles[i].code);
        e->d->facts.has_fault = status != NULL;
        if (status) return status;
    }
    const struct order_wait wait = order_wait_with_ports(e->view->state, e->wanted);
    if (wait.dependency) {
        order_say(e->view->state, e->service, wait, &e->d->reason);
        reason_classify(e, SERVICE_REASON_DEPENDENCY_PENDING);
        return "waiting";
    }
    if (e->locked.example) { /* It ends by itself, so conclave up must not lose its patience. */
        say_lock_wait(e);
        reason_classify(e, SERVICE_REASON_LEASE_PENDING);
        return e->d->ready >= e->d->count && e->d->running ? "running" : "starting";
    }
    if (e->due.example && cold_start_say(e->view, e->due.example, &e->d->reason)) {
        reason_classify(e, SERVICE_REASON_DEPENDENCY_PENDING);
        return e->service->job ? job_status(e) : "starting";
    }
    return e->service->job ? job_status(e) : service_status(e);
}

static void avoidance_say(const struct exam *e) {
    const struct avoidance *avoidance = &e->d->avoidance;
    const struct task *witness = e->d->witness;
    SAY(e, "%s is avoiding", e->d->reason.len ? "; it" : "It");
    for (unsigned i = 0; i < avoidance->count; i++)
        SAY(e, "%s %.64s", i ? "," : "", avoidance->agents[i]->hostname);
    SAY(e, ", because %s failed", e->service->job ? "a run has" : "a copy has");
    if (avoidance->witness)
        say_witness(e, avoidance->witness, false);
    else
        SAY(e, " there");
    if (witness) e->d->witness = witness;
    if (e->service->job)
        SAY(e, "; the job will try the machine again in a later run, or in the first run after an update");
    else
        SAY(e, "; after fixing the problem, run conclave restart %s to redistribute the copies", e->service->name);
}

/* Returns a slot that wants a new copy now, or NULL. */
static const struct slot *waiting_slot(const struct exam *e) {
    const struct slot *away = e->unreachable.example;
    if (e->service->removed || e->service->stopped) return NULL;
    if (e->due.example || e->homebound.example) return e->due.example ? e->due.example : e->homebound.example;
    return away && slot_step(e->view->state, away, e->view->soft->cluster_ms) == STEP_launch ? away : NULL;
}

/* A failure is history after the next change of the service, unless the update is still paused. */
static const struct version *failed_version(const struct service *service) {
    const struct version *newest = service_version_before(service, NULL);
    return *newest->failure && (newest->failed_revision == service->revision || service->phase == SERVICE_PAUSED)
               ? newest
               : NULL;
}

static void dependency_say(const struct exam *e) {
    struct diagnosis *d = e->d;
    if (!service_is_complete(&d->facts)) return;
    d->missing = needs_outage(e->view, e->service);
    if (!d->missing) return;
    SAY(e, "%s needs %s, which is down: run conclave why %s for details", d->reason.len ? "; it" : "It",
        d->missing->name, d->missing->name);
    reason_classify(e, SERVICE_REASON_DEPENDENCY_DOWN);
    d->facts.dependency_down = true;
}

void diagnose(const struct view *view, const struct service *service, int64_t *budget, struct diagnosis *ret) {
    struct exam e = {
        .view = view, .service = service, .wanted = state_version(view->state, service->version), .d = ret};
    e.budget = budget;
    *ret = (struct diagnosis){.service = service, .failed = failed_version(service), .count = service->count};
    buf_init(&ret->reason, REASON_BYTES);
    buf_init(&ret->port_problem, REASON_BYTES);
    if (view->needs) ret->facts = service_facts_of(view, service);
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        slot_examine(&e, slot);
    if (e.unplaced.example) e.unplaced.count += copies_without_slot(service, e.unplaced.example->version);
    e.spread = spread_of(view, service, budget);
    ret->unbalanced = e.spread.crowded || (e.spread.misplaced && !e.wanted->policy.writes);
    ret->unhealthy = e.unhealthy.count;
    e.loop = exit_loop_of(view, service, &e.last_exit);
    ret->status = status_of(&e);
    ret->waits = !strcmp(ret->status, "waiting");
    ret->facts.updating = service->phase != SERVICE_STEADY;
    ret->facts.starting = ret->waits || !strcmp(ret->status, "starting");
    ret->facts.all_ready = ret->ready >= ret->count;
    ret->facts.keeps_exiting = e.loop.found;
    if (waiting_slot(&e) && ret->facts.has_fault) room_stall_say(view->state, service, budget, &ret->reason);
    blocker_say(view, ret);
    if (waiting_slot(&e) && ret->facts.has_fault && !ret->misfits)
        (void)cold_start_say(view, waiting_slot(&e), &ret->reason);
    if (waiting_slot(&e)) batch_obstacle_say(view, waiting_slot(&e), budget, &ret->reason);
    reason_classify(&e, SERVICE_REASON_BATCHES_IN_THE_WAY);
    if (e.stalled) {
        SAY(&e, "%s agent on %.64s is stalled: %s", ret->reason.len ? "; the" : "The", e.stalled->hostname,
            agent_stall_text(soft_agent(view->soft, e.stalled->number)->stall));
        reason_classify(&e, SERVICE_REASON_MACHINE_SILENT);
    }
    ret->avoidance = avoidance_of(view, service);
    if (ret->avoidance.count) avoidance_say(&e);
    reason_classify(&e, SERVICE_REASON_AVOIDING_MACHINES);
    if (service->phase != SERVICE_STEADY) ret->status = service_phase_name(service->phase);
    if (e.surplus) {
        SAY(&e, "%s", ret->reason.len ? "; " : "");
        say_who(&e, e.surplus, "marked for scale-down keeps serving", "marked for scale-down keep serving");
        SAY(&e, " until the remaining copies are healthy and their machines are responding");
        reason_classify(&e, SERVICE_REASON_SCALING_DOWN);
    }
    routes_say(view, ret);
    dependency_say(&e);
    if (view->risks) failover_say(view, ret);
    ret->health = service_health_of(&ret->facts);
    if (ret->reason.len && ret->reason.data[ret->reason.len - 1] != '?') (void)buf_append_byte(&ret->reason, '.');
}

void diagnosis_done(struct diagnosis *d) {
    buf_done(&d->reason);
    buf_done(&d->port_problem);
    free(d->misfits);
}
