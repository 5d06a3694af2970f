/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/lifecycle.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/lifecycle/checkups.h"
#include "agent/lifecycle/disk_limits.h"
#include "agent/lifecycle/process_shares.h"
#include "agent/task/health.h"
#include "agent/lifecycle/lost_shim.h"
#include "agent/lifecycle/network_release.h"
#include "agent/lifecycle/runner.h"
#include "agent/shim/shim.h"
#include "agent/task/supervisor.h"
#include "agent/volumes/volumes.h"
#include "agent/network/fabric.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "wire/resources_use.h"

#define MB               1048576.0
#define JOURNAL_LAZY_MAX 65536 /* bytes of settled records that may wait for the next launch's sync */

struct lifecycle {
    struct lifecycle_options options;
    struct runner *runner;
    struct disk_limits *limits;
    struct checkups *checkups;
    struct network_release *networks;
    struct local_restarts *restarts;
    struct queue to_start; /* instance.supervising.in_start */
    struct queue delayed;  /* likewise; these tasks are in the journal, and wait for may_start */
    struct queue due;      /* instance.supervising.in_due */
    uv_timer_t due_timer;
    struct lifecycle_stats stats;
};

/* ---- events ---- */

static void supervise(struct lifecycle *l, struct instance *task);

static void change_report(struct lifecycle *l, struct instance *task, struct workload_change *change) {
    for (unsigned i = 0; i < change->update_n; i++) {
        uint8_t uuid[16];
        if (change->updates[i].state == TASK_RUNNING && task->warning)
            (void)snprintf(change->updates[i].text, sizeof change->updates[i].text, "%s", task->warning);
        random_bytes(uuid, sizeof uuid);
        reporter_add(l->options.reporter, task, &change->updates[i], uuid);
    }
}

static void on_event(struct lifecycle *l, struct instance *task, enum workload_event event,
                     const struct workload_outcome *outcome) {
    struct workload_change change;
    if (!workload_step(&task->workload, event, outcome, &change)) return;
    task->by_agent = event == WORKLOAD_REFUSED || event == WORKLOAD_REBOOTED || event == WORKLOAD_SHIM_LOST ||
                     (event == WORKLOAD_KILL && task->workload.state == WORKLOAD_ENDED);
    if (task->workload.state == WORKLOAD_ENDED) volumes_task_ended(task); /* The list comes before the report. */
    if (task->workload.state == WORKLOAD_ENDED) fabric_task_ended(task);
    if (event == WORKLOAD_EXITED) host_watch_task_ended(l->options.host);
    if (event == WORKLOAD_UP) volumes_task_up(task);
    change_report(l, task, &change);
    if (task->workload.state == WORKLOAD_ENDED) {
        CHECK(change.update_n > 0 && task_state_terminal(change.updates[change.update_n - 1].state));
        task_secrets_close(task);
        local_restart_remove(task);
        disk_limits_remove(l->limits, task);
        checkups_remove(l->checkups, task);
        network_release_cancel(task);
        queue_remove(&task->supervising.in_start);
        queue_remove(&task->supervising.in_due);
        return;
    }
    if (event == WORKLOAD_UP) local_restart_add(l->restarts, task);
    if (event == WORKLOAD_UP) checkups_add(l->checkups, task);
    if (event == WORKLOAD_UP && task->workload.restarted) reporter_health(l->options.reporter, task);
    if (event == WORKLOAD_KILL) checkups_remove(l->checkups, task);
    supervise(l, task);
}

/* ---- ends that are wanted ---- */

/* Begins to kill the task. Only the first kill is saved for a restarted agent; the leader sends a later one again. */
static void end(struct lifecycle *l, struct instance *task, const struct workload_outcome *kill) {
    struct err err = {0};
    CHECK(kill->cause != KILL_NONE && task->workload.state != WORKLOAD_ENDED);
    if (local_restart_cancel(task)) return;
    if (task->workload.kill == KILL_NONE && task->path) {
        struct kill_note note = {.cause = kill->cause, .since_ms = kill->at_ms, .grace_ms = kill->grace_ms};
        memcpy(note.why, kill->why, sizeof note.why);
        if (task_dir_kill_write(l->options.store->work_fd, task->path, task->key.task_id, &note, &err) != 0)
            log_event(LOG_WARN, "kill_not_kept", "task=%s %s", task->key.task_id, err.text);
    }
    on_event(l, task, WORKLOAD_KILL, kill);
}

void lifecycle_kill_because(struct lifecycle *l, struct instance *task, uint64_t grace_ms, const char *why) {
    struct workload_outcome kill = {
        .cause = KILL_ORDER, .at_ms = clock_mono_ms(), .grace_ms = supervisor_grace(grace_ms, task->grace_ms)};
    (void)snprintf(kill.why, sizeof kill.why, "%s", why);
    end(l, task, &kill);
}

void lifecycle_time_limit_set(struct lifecycle *l, struct instance *task, uint64_t limit_ms) {
    struct err err = {0};
    if (task->workload.state == WORKLOAD_ENDED || !task->path || task->completion_ms == limit_ms) return;
    if (container_dir_time_limit_write(l->options.store->work_fd, task->path, limit_ms, &err))
        log_event(LOG_WARN, "time_limit_unsaved", "task=%s %s; an agent restart would restore the old limit",
                  task->key.task_id, err.text);
    log_event(LOG_INFO, "task_time_limit", "task=%s limit_ms=%" PRIu64, task->key.task_id, limit_ms);
    task->completion_ms = limit_ms;
    supervise(l, task);
}

void lifecycle_kill(struct lifecycle *l, struct instance *task, uint64_t grace_ms) {
    /* The leader kills a halting copy to replace it, and takes its clients for gone. */
    if (task->workload.kill == KILL_HALT && grace_ms == UINT64_MAX) return;
    const struct health *h = checkups_health(task);
    struct workload_outcome kill = {.cause = health_spent(h) ? KILL_HEALTH : KILL_ORDER,
                                    .at_ms = clock_mono_ms(),
                                    .grace_ms = supervisor_grace(grace_ms, task->grace_ms)};
    if (health_spent(h)) memcpy(kill.why, h->why, sizeof kill.why);
    end(l, task, &kill);
}

void lifecycle_halt(struct lifecycle *l, struct instance *task, enum halt halt, uint64_t grace_ms, bool drains) {
    struct workload_outcome kill = {
        .cause = KILL_HALT, .at_ms = clock_mono_ms(), .grace_ms = supervisor_grace(grace_ms, task->grace_ms)};
    if (task->workload.state == WORKLOAD_ENDED || task->workload.kill != KILL_NONE) return;
    if (local_restart_cancel(task)) return;
    bool serves = task->copy && task->workload.state == WORKLOAD_RUNNING;
    if (serves && drains) kill.at_ms += supervisor_grace(task->drain_ms, 0);
    (void)snprintf(kill.why, sizeof kill.why, "%s", halt_why(halt));
    end(l, task, &kill);
    if (!serves) return; /* not every framework knows TASK_KILLING */
    struct workload_update leaves = {.state = TASK_KILLING, .reason = REASON_HALT};
    uint8_t uuid[16];
    (void)snprintf(leaves.text, sizeof leaves.text, "%s",
                   halt_ends_host(halt) ? "the host is shutting down" : "all tasks on the host are being stopped");
    random_bytes(uuid, sizeof uuid);
    reporter_add(l->options.reporter, task, &leaves, uuid);
}

static void completion_over(struct lifecycle *l, struct instance *task, uint64_t now) {
    const struct workload_outcome kill = {.cause = KILL_COMPLETION_TIME,
                                          .at_ms = now,
                                          .grace_ms = supervisor_grace(UINT64_MAX, task->grace_ms),
                                          .why = "time limit (max_completion_time) exceeded"};
    end(l, task, &kill);
}

/* There is no grace: in any grace the task would go on writing. */
void lifecycle_kill_for_disk(struct lifecycle *l, struct instance *task, const char *why) {
    struct workload_outcome kill = {.cause = KILL_DISK, .at_ms = clock_mono_ms()};
    (void)snprintf(kill.why, sizeof kill.why, "%s", why);
    end(l, task, &kill);
}

static void on_disk_over(void *ctx, struct instance *task, uint64_t used, uint64_t asked) {
    char why[WORKLOAD_WHY_MAX];
    (void)snprintf(why, sizeof why, "disk limit exceeded: the sandbox used %.1f MB, but the task requested %.1f MB",
                   (double)used / MB, (double)asked / MB);
    lifecycle_kill_for_disk(ctx, task, why);
}

static void on_processes_over(void *ctx, struct instance *task) {
    if (task->workload.kill == KILL_NONE) log_event(LOG_WARN, "process_share_exceeded", "task=%s", task->key.task_id);
    lifecycle_kill_because(ctx, task, 0,
                           "the machine ran out of process IDs, and the task's role used more than its share");
}

static void on_health_changed(void *ctx, struct instance *task) {
    const struct lifecycle *l = ctx;
    reporter_health(l->options.reporter, task);
}

static void on_health_over(void *ctx, struct instance *task) {
    struct workload_outcome kill = {
        .cause = KILL_HEALTH, .at_ms = clock_mono_ms(), .grace_ms = supervisor_grace(UINT64_MAX, task->grace_ms)};
    memcpy(kill.why, checkups_health(task)->why, sizeof kill.why);
    end(ctx, task, &kill);
}

/* ---- time ---- */

static void on_due(uv_timer_t *timer);

/* One timer serves all tasks: it fires at the earliest time that any of them asked for. */
static void due_at(struct lifecycle *l, uint64_t at_ms) {
    uint64_t now = clock_mono_ms();
    uint64_t wait = at_ms > now ? at_ms - now : 0;
    if (!uv_is_active((uv_handle_t *)&l->due_timer) || uv_timer_get_due_in(&l->due_timer) > wait)
        (void)uv_timer_start(&l->due_timer, on_due, wait, 0);
}

/* The command's pid takes several reads of /proc, which a shorter task is spared. */
static void announce(struct lifecycle *l, struct instance *task) {
    struct workload_change change;
    uint32_t inner;
    uint64_t at_ms;
    if (container_dir_started(l->options.store->work_fd, task->path, &inner, &at_ms))
        task->workload.pid = runner_command_pid(task, inner);
    workload_announce(&task->workload, &change);
    change_report(l, task, &change);
}

/* Does what the task needs now (supervisor.h), and plans when to look again. */
static void supervise(struct lifecycle *l, struct instance *task) {
    uint64_t now = clock_mono_ms(), wake;
    CHECK(task->workload.state != WORKLOAD_ENDED);
    for (;;) {
        switch (supervisor_decide(&task->workload, task->completion_ms, now, &wake)) {
        case SUPERVISOR_START:
            return; /* lifecycle_flush does */
        case SUPERVISOR_ANNOUNCE:
            announce(l, task);
            continue;
        case SUPERVISOR_TERMINATE:
            log_event(LOG_INFO, "task_terminate", "task=%s grace_ms=%" PRIu64, task->key.task_id,
                      task->workload.kill_grace_ms);
            if (!task->custom_executor || task->workload.state != WORKLOAD_RUNNING) runner_signal(task, SHIM_TERMINATE);
            task->workload.term_sent_ms = now;
            continue;
        case SUPERVISOR_FORCE:
            log_event(LOG_INFO, "task_force", "task=%s", task->key.task_id);
            runner_signal(task, SHIM_FORCE);
            task->workload.force_sent_ms = now;
            continue;
        case SUPERVISOR_END_SHIM:
            log_event(LOG_WARN, "shim_ended", "task=%s the shim did not kill its task in %d ms", task->key.task_id,
                      SUPERVISOR_OBEY_MS);
            runner_end(task);
            task->workload.force_sent_ms = now;
            continue;
        case SUPERVISOR_TIME_OUT:
            completion_over(l, task, now); /* comes back here with the kill noted */
            return;
        case SUPERVISOR_WAIT:
            break;
        }
        break;
    }
    queue_remove(&task->supervising.in_due);
    if (wake == UINT64_MAX) return;
    queue_push(&l->due, &task->supervising.in_due);
    due_at(l, wake);
}

static void on_due(uv_timer_t *timer) {
    struct lifecycle *l = timer->data;
    struct queue now;
    queue_init(&now);
    while (!queue_empty(&l->due)) { /* supervise requeues the tasks that must wait longer */
        struct queue *item = l->due.next;
        queue_remove(item);
        queue_push(&now, item);
    }
    while (!queue_empty(&now)) {
        struct instance *task = QUEUE_ENTRY(now.next, struct instance, supervising.in_due);
        queue_remove(&task->supervising.in_due);
        supervise(l, task);
    }
}

void lifecycle_grow_disk(struct lifecycle *l, struct instance *executor, uint64_t bytes) {
    if (disk_limits_grow(executor, bytes) && runner_watches(executor)) disk_limits_add(l->limits, executor);
}

void lifecycle_tick(struct lifecycle *l, bool hurry) {
    disk_limits_tick(l->limits, hurry);
    process_shares_enforce(&l->options.scope->groups, l->options.tasks, on_processes_over, l);
    runner_tick(l->runner);
    local_restarts_tick(l->restarts);
}

/* ---- starts ---- */

void lifecycle_start(struct lifecycle *l, struct instance *task) {
    CHECK(task->workload.state == WORKLOAD_ACCEPTED && queue_empty(&task->supervising.in_start));
    task->ordered_us = clock_mono_us();
    queue_push(&l->to_start, &task->supervising.in_start);
}

static int shim_spawn(struct lifecycle *l, struct instance *task, struct err *err) {
    bool hosted = fabric_task_host(task);
    int rc = hosted ? runner_spawn(l->runner, task, err)
                    : err_set(err, ERR_CLOSED, "The copy that provides this task's network has exited");
    task->network_of = NULL;
    task_secrets_close(task);
    if (rc && hosted) host_watch_start_failed(l->options.host, err->text);
    return rc;
}

/* A task stays with disk_limits across a restart, so it is added only once. */
static void shim_watched(struct lifecycle *l, struct instance *task) {
    if (!task->supervising.is_metered) disk_limits_add(l->limits, task);
    task->supervising.is_metered = true;
    volumes_task_watched(task);
}

static int respawn(void *ctx, struct instance *task, struct err *err) {
    struct lifecycle *l = ctx;
    checkups_reset(task);
    fabric_task_restart(task);
    int rc = shim_spawn(l, task, err);
    if (rc == 0) shim_watched(l, task);
    return rc;
}

static void spawn(struct lifecycle *l, struct instance *task) {
    struct err err = {0};
    /* Invariant starts_once: the launch is on disk before anything of it can run. */
    CHECK(task->workload.state == WORKLOAD_ACCEPTED && task->path &&
          journal_find(l->options.store->journal, &task->key));
    if (shim_spawn(l, task, &err) == 0) {
        on_event(l, task, task->prepared ? WORKLOAD_PREPARE : WORKLOAD_SPAWNED, NULL);
        shim_watched(l, task);
        return;
    }
    struct workload_outcome outcome = {.state = workload_unstarted_state(task->workload.batch),
                                       .reason = REASON_LAUNCH_FAILED};
    (void)snprintf(outcome.text, sizeof outcome.text, "The agent could not start the task: %s", err.text);
    on_event(l, task, WORKLOAD_REFUSED, &outcome);
}

static void delayed_start(struct lifecycle *l) {
    for (struct queue *q = l->delayed.next, *next; q != &l->delayed; q = next) {
        struct instance *task = QUEUE_ENTRY(q, struct instance, supervising.in_start);
        next = q->next;
        if (!l->options.may_start(l->options.ctx, task)) continue;
        queue_remove(q);
        spawn(l, task);
    }
}

int lifecycle_flush(struct lifecycle *l, struct err *err) {
    struct journal *journal = l->options.store->journal;
    delayed_start(l);
    if (queue_empty(&l->to_start)) return journal_pending(journal) > JOURNAL_LAZY_MAX ? journal_sync(journal, err) : 0;
    int rc = journal_sync(journal, err);
    if (rc) return rc;
    CHECK(journal_pending(journal) == 0);
    l->stats.flushes++;
    while (!queue_empty(&l->to_start)) {
        struct instance *task = QUEUE_ENTRY(l->to_start.next, struct instance, supervising.in_start);
        queue_remove(&task->supervising.in_start);
        if (l->options.may_start(l->options.ctx, task))
            spawn(l, task);
        else
            queue_push(&l->delayed, &task->supervising.in_start);
    }
    return 0;
}

/* ---- shims ---- */

static void on_up(void *ctx, struct instance *task) {
    struct lifecycle *l = ctx;
    struct workload_outcome outcome = {0};
    CHECK(task->path);
    if (!container_dir_started(l->options.store->work_fd, task->path, &outcome.pid, &outcome.at_ms)) return;
    outcome.pid = task->workload.batch ? 0 : runner_command_pid(task, outcome.pid);       /* see announce */
    uint64_t up_us = task->workload.batch ? (outcome.at_ms + 1) * 1000 : clock_mono_us(); /* A brief one tells late. */
    if (task->ordered_us && up_us >= task->ordered_us && !task->workload.restarted)
        latency_add(&l->stats.starts, up_us - task->ordered_us);
    host_watch_start_done(l->options.host);
    on_event(l, task, WORKLOAD_UP, &outcome);
}

/* Takes over a kill that an earlier agent has begun, or `conclave stop-tasks`. */
static void kill_load(const struct lifecycle *l, struct instance *task) {
    struct workload *w = &task->workload;
    struct kill_note note;
    if (task_dir_kill_read(l->options.store->work_fd, task->path, task->key.task_id, &note) != 0) return;
    w->kill = note.cause;
    w->kill_since_ms = note.since_ms;
    w->kill_grace_ms = note.grace_ms;
    memcpy(w->kill_why, note.why, sizeof w->kill_why);
}

/* On a full disk a shim can write neither its marker nor an exit record. The spec shows that the marker was not lost
 * with the whole directory. */
static bool ended_unstarted(const struct store *store, const struct instance *task) {
    char marker[1];
    return task->ordered_us && task->workload.state != WORKLOAD_RUNNING &&
           container_dir_text(store->work_fd, task->path, "started", marker, sizeof marker) == ERR_NOT_FOUND &&
           container_dir_has(store->work_fd, task->path, "spec");
}

static void exit_take(void *ctx, struct instance *task, const struct exit_record *record) {
    const struct workload_outcome outcome = {.exit = *record};
    on_event(ctx, task, record->kind == EXIT_SHIM_LOST ? WORKLOAD_SHIM_LOST : WORKLOAD_EXITED, &outcome);
    CHECK(task->workload.state == WORKLOAD_ENDED);
}

/* Reads the shim's exit record and turns it into a workload event. */
static void end_take(void *ctx, struct instance *task) {
    struct lifecycle *l = ctx;
    struct err err = {0};
    struct workload_outcome outcome = {0};
    struct exit_record *record = &outcome.exit;
    int work_fd = l->options.store->work_fd;
    CHECK(task->path && task->workload.state != WORKLOAD_ENDED);
    int rc = container_dir_exit(work_fd, task->path, record, &err);
    if (rc && l->options.store->rebooted && !task->ordered_us) { /* an earlier agent started it */
        on_event(l, task, WORKLOAD_REBOOTED, &outcome);
        return;
    }
    if (rc == 0 && record->stopped && task->workload.kill == KILL_NONE) kill_load(l, task);
    if (rc || record->kind == EXIT_SHIM_LOST) lost_shim_settle(work_fd, task, task->supervising.shim_signal, record);
    if (rc && task->workload.batch && ended_unstarted(l->options.store, task))
        *record = (struct exit_record){
            .kind = EXIT_NOT_RUN, .code = ESRCH, .text = "The shim exited before it could start the task"};
    if (record->kind == EXIT_NOT_RUN && record->code) host_watch_start_failed(l->options.host, record->text);
    if (!local_restart_hold(task, record)) exit_take(l, task, record);
}

/* `signal` is as in runner.h. */
static void shim_gone(struct lifecycle *l, struct instance *task, int signal) {
    task->supervising.shim_signal = signal;
    checkups_remove(l->checkups, task);
    if (!network_release_begin(l->networks, task)) end_take(l, task);
}

static void on_gone(void *ctx, struct instance *task, int signal) {
    struct lifecycle *l = ctx;
    struct err err = {0};
    /* A shim that an earlier agent spawned may have won the directory: then that one is the task's. */
    if (task->workload.state != WORKLOAD_RUNNING && runner_adopt(l->runner, task, false, &err) == 0) return;
    shim_gone(l, task, signal);
}

/* ---- tasks of an earlier process ---- */

/* Brings the state machine to where the directory says that it was. */
static uint32_t workload_load(const struct lifecycle *l, struct instance *task, bool up) {
    struct workload *w = &task->workload;
    int work_fd = l->options.store->work_fd;
    uint64_t at_ms = 0;
    uint32_t inner = 0;
    w->state = up ? WORKLOAD_RUNNING : task->prepared ? WORKLOAD_PREPARING : WORKLOAD_STARTING;
    (void)container_dir_started(work_fd, task->path, &inner, &at_ms);
    w->up_ms = up ? at_ms : 0;
    kill_load(l, task);
    return inner;
}

void lifecycle_resume(struct lifecycle *l, struct instance *task) {
    struct err err = {0};
    const struct store *store = l->options.store;
    CHECK(task->path && task->workload.state == WORKLOAD_ACCEPTED);
    if (task_state_terminal(task->updates.latest)) {
        task->workload.state = WORKLOAD_ENDED;
        fabric_task_ended(task);
        volumes_task_ended(task);
        return;
    }
    bool up = task->updates.latest == TASK_RUNNING || task->updates.latest == TASK_KILLING;
    local_restart_resume(l->restarts, task);
    if (task->workload.restarted) up = container_dir_up(store->work_fd, task->path);
    uint32_t inner = workload_load(l, task, up);
    if (!store->rebooted && runner_adopt(l->runner, task, up, &err) == 0) {
        l->stats.adopted++;
        task->workload.pid = runner_command_pid(task, inner);
        checkups_add(l->checkups, task);
        shim_watched(l, task);
        supervise(l, task);
        return;
    }
    l->stats.recovered_ended++;
    shim_gone(l, task, 0);
}

/* ---- opening and closing ---- */

int lifecycle_open(const struct lifecycle_options *options, struct lifecycle **ret, struct err *err) {
    const struct runner_callbacks callbacks = {on_up, on_gone};
    CHECK(options->loop && options->store && options->tasks && options->reporter && options->host);
    struct lifecycle *l = calloc(1, sizeof *l);
    if (!l) return err_set(err, ERR_NOMEM, "out of memory");
    l->options = *options;
    queue_init(&l->to_start);
    queue_init(&l->due);
    queue_init(&l->delayed);
    int rc = runner_open(options->loop, options->store->work_fd, options->store->work, options->endpoint,
                         options->containment, options->scope, &callbacks, l, &l->runner, err);
    if (rc) {
        free(l);
        return rc;
    }
    const struct disk_limits_options limits = {.loop = options->loop,
                                               .work_fd = options->store->work_fd,
                                               .tasks = options->tasks,
                                               .on_over = on_disk_over,
                                               .ctx = l};
    l->limits = disk_limits_new(&limits);
    const struct checkups_options checkups = {.net = options->net,
                                              .work_fd = options->store->work_fd,
                                              .endpoint = options->endpoint,
                                              .on_changed = on_health_changed,
                                              .on_over = on_health_over,
                                              .ctx = l};
    l->checkups = checkups_new(&checkups);
    l->networks = network_release_new(options->loop, options->store, end_take, l);
    const struct local_restarts_options restarts = {.loop = options->loop,
                                                    .store = options->store,
                                                    .room = host_watch_room(options->host),
                                                    .spawn = respawn,
                                                    .on_exit = exit_take,
                                                    .on_reportable = on_health_changed,
                                                    .ctx = l};
    l->restarts = local_restarts_new(&restarts);
    CHECK(l->limits && l->checkups && l->networks &&
          l->restarts); /* a few hundred bytes, at the start of the process */
    (void)uv_timer_init(options->loop, &l->due_timer);
    l->due_timer.data = l;
    *ret = l;
    return 0;
}

void lifecycle_close(struct lifecycle *l) {
    runner_close(l->runner);
    disk_limits_close(l->limits);
    checkups_close(l->checkups);
    network_release_close(l->networks);
    local_restarts_close(l->restarts);
    uv_close((uv_handle_t *)&l->due_timer, NULL);
}

void lifecycle_free(struct lifecycle *l) {
    runner_free(l->runner);
    disk_limits_free(l->limits);
    checkups_free(l->checkups);
    free(l->networks);
    local_restarts_free(l->restarts);
    queue_remove(&l->due); /* The tasks outlive the heads of these queues. */
    queue_remove(&l->to_start);
    queue_remove(&l->delayed);
    free(l);
}

struct local_restarts *lifecycle_local_restarts(const struct lifecycle *l) {
    return l->restarts;
}

const struct lifecycle_stats *lifecycle_stats(const struct lifecycle *l) {
    return &l->stats;
}
