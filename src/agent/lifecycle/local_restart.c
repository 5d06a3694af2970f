/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/local_restart.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/host/spawn.h"
#include "agent/lifecycle/restart_files.h"
#include "agent/lifecycle/runner.h"
#include "agent/lifecycle/step_check.h"
#include "agent/network/fabric.h"
#include "agent/shim/shim.h"
#include "agent/volumes/writers.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define ASK_AGAIN_MS       5000
#define ASKS_PER_TICK      64
#define SETUP_LIMIT_MS     10000 /* for which a restart may still be in setup after a leader has returned */
#define FULL_DISK_FAILURES 4     /* in a row, after which a proxy is no longer restarted on a full disk */
#define NEVER              UINT64_MAX

struct local_restarts {
    struct local_restarts_options options;
    struct queue all, held;
    uv_timer_t timer;               /* fires when a held exit needs a decision */
    local_restart_request *request; /* NULL: the agent has no leader */
    void *request_ctx;
    uint64_t leader_changed_ms;
    bool leader_responds; /* a leader before 0.6.0 does not */
    bool confirming;      /* a request with `asked_ms` is under way */
};

struct local_restart {
    struct local_restarts *owner;
    struct instance *task;
    struct queue in_all, in_held;
    struct restart_record record;
    bool is_settled;  /* a leader has given this process its final response */
    bool has_reserve; /* restart_space_reserve has succeeded for this run */
    uint64_t ask_ms;  /* when to ask for the policy */
    void *secrets;    /* a mapping of SHIM_FD_SECRETS, which needs no descriptor; or NULL */
    size_t secrets_size;
    /* The rest describes a held exit. */
    struct exit_record end;
    uint64_t held_ms, due_ms;
    uint32_t failures_after;
    uint64_t restarted_ms;
};

static bool is_held(const struct local_restart *c) {
    return c && !queue_empty(&c->in_held);
}

/* A failed write only matters to a later agent process, so the restart goes on. */
static void record_save(const struct local_restart *c) {
    struct err err = {0};
    if (restart_record_write(c->owner->options.store, c->task, &c->record, &err) != 0)
        log_event(LOG_WARN, "restart_policy_not_saved", "task=%s %s", c->task->key.task_id, err.text);
}

/* Notes what a later agent process could not learn without a leader or a running copy. Returns whether it changed. */
static bool record_refresh(struct local_restart *c) {
    struct restart_record *record = &c->record;
    const struct restart_record before = *record;
    enum storage_rules_need need = fabric_task_storage_rules(c->task);
    if (need != STORAGE_RULES_UNKNOWN) record->needs_storage_rules = need == STORAGE_RULES_NEEDED;
    if (!step_check_is_undecided(c->task)) record->is_setup_step = step_check_passed(c->task);
    return record->needs_storage_rules != before.needs_storage_rules || record->is_setup_step != before.is_setup_step;
}

/* ---- secrets ---- */

static void secrets_drop(struct local_restart *c) {
    if (c->secrets) (void)munmap(c->secrets, c->secrets_size);
    c->secrets = NULL;
}

static void secrets_keep(struct local_restart *c, int fd) {
    struct stat st;
    secrets_drop(c);
    if (!fd || fstat(fd, &st) != 0) return;
    void *bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED) return;
    (void)madvise(bytes, (size_t)st.st_size, MADV_DONTDUMP);
    c->secrets = bytes;
    c->secrets_size = (size_t)st.st_size;
}

static int secrets_open(const struct local_restart *c, struct err *err) {
    if (!c->secrets) return 0;
    int fd = spawn_secrets_open(c->secrets, c->secrets_size);
    if (fd < 0) return err_sys(err, errno, "passing the task's secrets");
    c->task->secrets_fd = fd;
    return 0;
}

/* ---- held exits ---- */

/* Returns why a copy that has a policy must still wait for the masters, or NULL. */
static const char *obstacle_of(const struct local_restart *c, const struct exit_record *end) {
    const struct instance *task = c->task;
    bool succeeded = end->kind == EXIT_STATUS && end->code == 0;
    if (c->record.is_setup_step || (succeeded && step_check_is_undecided(task))) return "it may be a setup step";
    if (fabric_task_has_guests(task)) return "other copies share its network";
    if (task->needs_secrets && !c->secrets) return "its secrets were lost when the agent restarted";
    if (c->record.needs_storage_rules && fabric_task_storage_rules(task) == STORAGE_RULES_UNKNOWN)
        return "the list of storage servers was lost when the agent restarted";
    return NULL;
}

static bool restarts_despite_leader(const struct local_restart *c) {
    return c->owner->options.room->lacks[ROOM_DISK] && fabric_task_has_all_networks(c->task) &&
           c->end.kind != EXIT_NOT_RUN && c->failures_after <= FULL_DISK_FAILURES;
}

static void on_timer(uv_timer_t *timer);

static void decide_in(struct local_restarts *r, uint64_t ms) {
    (void)uv_timer_start(&r->timer, on_timer, ms, 0);
}

bool local_restart_hold(struct instance *task, const struct exit_record *end) {
    struct local_restart *c = task->local_restart;
    if (!c || !c->record.has_policy || task->workload.kill != KILL_NONE) return false;
    CHECK(!is_held(c) && !runner_watches(task));
    struct local_restarts *r = c->owner;
    uint64_t up_ms = task->workload.state == WORKLOAD_RUNNING ? task->workload.up_ms : 0;
    uint64_t ran_ms = up_ms && end->at_ms > up_ms ? end->at_ms - up_ms : 0;
    const struct restart_decision decision = restart_rule_decide(&c->record.policy, end, ran_ms, c->record.failures);
    c->record.failures = decision.failures_before;
    if (!decision.restarts || (r->request && !r->leader_responds)) return false;
    if (record_refresh(c)) record_save(c);
    const char *obstacle = obstacle_of(c, end);
    if (obstacle && !r->request)
        log_event(LOG_WARN, "local_restart_skipped", "task=%s the copy waits for the masters, because %s",
                  task->key.task_id, obstacle);
    if (obstacle) return false;
    c->end = *end;
    c->held_ms = clock_mono_ms();
    c->due_ms = end->at_ms + decision.delay_ms;
    c->failures_after = decision.failures_after;
    queue_push(&r->held, &c->in_held);
    decide_in(r, 0);
    return true;
}

static void exit_report(struct local_restart *c) {
    const struct local_restarts_options *o = &c->owner->options;
    const struct exit_record end = c->end; /* The callback frees `c`. */
    queue_remove(&c->in_held);
    o->on_exit(o->ctx, c->task, &end);
}

/* Returns the oldest held exit that a leader should get, or NULL. */
static struct local_restart *reportable_find(struct local_restarts *r) {
    for (struct queue *q = r->held.next; q != &r->held; q = q->next) {
        struct local_restart *c = QUEUE_ENTRY(q, struct local_restart, in_held);
        if (!restarts_despite_leader(c)) return c;
    }
    return NULL;
}

static void exits_report(struct local_restarts *r, uint64_t until_ms) {
    for (struct local_restart *oldest; (oldest = reportable_find(r)) && oldest->held_ms <= until_ms;)
        exit_report(oldest);
}

bool local_restart_cancel(struct instance *task) {
    if (!is_held(task->local_restart)) return false;
    exit_report(task->local_restart);
    return true;
}

bool local_restart_needs_image(const struct instance *task) {
    const struct local_restart *c = task->local_restart;
    return c && task->has_image && (is_held(c) || task->workload.state == WORKLOAD_PREPARING);
}

/* A restart in progress needs the space that the reserve has released, so only a running copy takes it. */
static void reserve_refresh(struct local_restart *c) {
    if (c->has_reserve || !c->record.has_policy || !fabric_task_has_all_networks(c->task)) return;
    if (c->task->workload.state == WORKLOAD_RUNNING)
        c->has_reserve = restart_space_reserve(c->owner->options.store, c->task);
}

static void restart_log(const struct local_restart *c) {
    const char *id = c->task->key.task_id;
    if (c->end.kind == EXIT_NOT_RUN)
        log_event(LOG_WARN, "local_restart_repeated", "task=%s the last start failed: %s", id, c->end.text);
    else
        log_event(LOG_WARN, "local_restart", "task=%s failures=%" PRIu32 " %s=%d %s%s%s", id, c->record.failures,
                  c->end.kind == EXIT_SIGNAL ? "signal" : "status", c->end.code,
                  c->owner->request ? "the disk is full" : "no leader is reachable", *c->end.text ? "; " : "",
                  c->end.text);
}

static void restart(struct local_restart *c) {
    const struct local_restarts_options *o = &c->owner->options;
    struct instance *task = c->task;
    struct err err = {0};
    CHECK(c->record.has_policy && task->workload.kill == KILL_NONE && !task->lease_ms);
    queue_remove(&c->in_held);
    c->record.failures = c->failures_after;
    c->record.unreported += c->end.kind != EXIT_NOT_RUN;
    c->restarted_ms = clock_mono_ms();
    c->has_reserve = false;
    restart_log(c);
    record_save(c);
    workload_restart(&task->workload, task->prepared);
    int rc = restart_files_reset(o->store, task, &err);
    if (rc == 0) rc = secrets_open(c, &err);
    if (rc == 0) rc = o->spawn(o->ctx, task, &err);
    if (rc == 0) return;
    struct exit_record end = {.kind = EXIT_NOT_RUN, .code = EIO, .at_ms = clock_mono_ms()};
    (void)snprintf(end.text, sizeof end.text, "The agent could not restart the task: %s", err.text);
    if (!local_restart_hold(task, &end)) o->on_exit(o->ctx, task, &end);
}

static void restarts_run(struct local_restarts *r) {
    uint64_t now_ms = clock_mono_ms(), outage_ms = r->leader_changed_ms + LOCAL_RESTART_OUTAGE_MS, next_ms = NEVER;
    for (struct queue *q = r->held.next; q != &r->held; q = q->next) {
        struct local_restart *c = QUEUE_ENTRY(q, struct local_restart, in_held);
        uint64_t due_ms = c->due_ms > outage_ms ? c->due_ms : outage_ms;
        if (r->request && !restarts_despite_leader(c)) continue;
        if (writer_was_paused(c->task, NEVER)) continue; /* A snapshot is being taken. The next tick looks again. */
        if (due_ms <= now_ms) {
            restart(c);
            decide_in(r, 1); /* One restart per turn keeps the loop responsive. */
            return;
        }
        if (due_ms < next_ms) next_ms = due_ms;
    }
    if (next_ms != NEVER) decide_in(r, next_ms - now_ms);
}

static void on_timer(uv_timer_t *timer) {
    struct local_restarts *r = timer->data;
    restarts_run(r);
    if (r->request && reportable_find(r) && !r->confirming) {
        r->confirming = true;
        r->request(r->request_ctx, NULL, clock_mono_ms());
    }
}

/* ---- the leader ---- */

/* The leader judges readiness by the updates that it has, so the request waits until all of them are acknowledged. */
static bool policy_ask(struct local_restart *c) {
    const struct local_restarts *r = c->owner;
    const struct instance *task = c->task;
    if (!r->request || c->is_settled || task->workload.kill != KILL_NONE || updates_head(&task->updates)) return false;
    c->ask_ms = NEVER;
    r->request(r->request_ctx, task, 0);
    return true;
}

void local_restart_acknowledged(struct instance *task) {
    if (task->local_restart) (void)policy_ask(task->local_restart);
}

void local_restart_allow(struct instance *task, const struct restart_policy *policy, uint32_t failures,
                         int secrets_fd) {
    struct local_restart *c = task->local_restart;
    if (!c) return;
    secrets_keep(c, secrets_fd);
    if (task->needs_secrets && !c->secrets) {
        local_restart_deny(task, true);
        return;
    }
    c->is_settled = true;
    if (!c->record.has_policy) c->record.failures = failures;
    c->record.has_policy = true;
    c->record.policy = *policy;
    c->record.needs_storage_rules = true; /* until the list of storage servers says otherwise */
    (void)record_refresh(c);
    record_save(c);
}

void local_restart_deny(struct instance *task, bool ask_again) {
    struct local_restart *c = task->local_restart;
    if (!c) return;
    c->ask_ms = clock_mono_ms() + ASK_AGAIN_MS;
    if (ask_again) return;
    c->is_settled = true;
    if (!c->record.has_policy || local_restart_cancel(task)) return;
    c->record.has_policy = false;
    secrets_drop(c);
    record_save(c);
}

void local_restarts_leader_found(struct local_restarts *r, local_restart_request *request, void *ctx) {
    bool has_policies = false;
    r->request = request;
    r->request_ctx = ctx;
    r->leader_changed_ms = clock_mono_ms();
    r->leader_responds = r->confirming = false;
    exits_report(r, NEVER);
    for (struct queue *q = r->all.next; q != &r->all; q = q->next) {
        struct local_restart *c = QUEUE_ENTRY(q, struct local_restart, in_all);
        c->ask_ms = 0;
        has_policies |= c->record.has_policy;
        if (c->record.unreported) r->options.on_reportable(r->options.ctx, c->task);
    }
    if (has_policies) request(ctx, NULL, 0);
}

void local_restarts_leader_lost(struct local_restarts *r) {
    if (!r->request) return;
    r->request = NULL;
    r->leader_changed_ms = clock_mono_ms();
    decide_in(r, 0);
}

void local_restarts_leader_responded(struct local_restarts *r, uint64_t asked_ms) {
    r->leader_responds = true;
    if (!asked_ms) return;
    r->confirming = false;
    exits_report(r, asked_ms);
    decide_in(r, 0);
}

void local_restarts_tick(struct local_restarts *r) {
    uint64_t now_ms = clock_mono_ms();
    unsigned asks = 0;
    r->confirming = false; /* The leader does not respond if it has no quorum, so the request is repeated. */
    if (!queue_empty(&r->held)) decide_in(r, 0);
    for (struct queue *q = r->all.next; q != &r->all; q = q->next) {
        struct local_restart *c = QUEUE_ENTRY(q, struct local_restart, in_all);
        if (c->record.has_policy && record_refresh(c)) record_save(c);
        reserve_refresh(c);
        if (asks < ASKS_PER_TICK && now_ms >= c->ask_ms) asks += policy_ask(c);
        /* The masters consider this copy running, so they would never replace it. */
        uint64_t since_ms = c->restarted_ms > r->leader_changed_ms ? c->restarted_ms : r->leader_changed_ms;
        bool is_stuck = c->task->workload.state != WORKLOAD_RUNNING && now_ms >= since_ms + SETUP_LIMIT_MS;
        if (r->request && is_stuck) runner_signal(c->task, SHIM_FORCE);
    }
}

/* ---- reports ---- */

bool local_restart_is_unreported(const struct instance *task) {
    return task->local_restart && task->local_restart->record.unreported > 0;
}

bool local_restart_is_reportable(const struct instance *task) {
    return local_restart_is_unreported(task) && task->local_restart->owner->request &&
           task->workload.state == WORKLOAD_RUNNING && runner_watches(task);
}

uint32_t local_restart_take_count(struct instance *task, uint32_t *ret_failures) {
    struct local_restart *c = task->local_restart;
    if (!local_restart_is_unreported(task)) return 0;
    uint32_t count = c->record.unreported;
    *ret_failures = c->record.failures;
    c->record.unreported = 0;
    record_save(c);
    return count;
}

/* ---- life cycle ---- */

void local_restart_add(struct local_restarts *r, struct instance *task) {
    if (!task->restartable || task->local_restart) return;
    struct local_restart *c = calloc(1, sizeof *c);
    if (!c) return; /* Only the masters restart this copy. */
    c->owner = r;
    c->task = task;
    queue_init(&c->in_held);
    queue_push(&r->all, &c->in_all);
    task->local_restart = c;
}

void local_restart_resume(struct local_restarts *r, struct instance *task) {
    if (!task->restartable) return;
    task->workload.restarted = restart_files_resume(r->options.store, task);
    const struct restart_record record = restart_record_read(r->options.store, task);
    if (task->updates.latest != TASK_RUNNING) return;
    local_restart_add(r, task);
    if (task->local_restart) task->local_restart->record = record;
}

void local_restart_remove(struct instance *task) {
    struct local_restart *c = task->local_restart;
    if (!c) return;
    secrets_drop(c);
    queue_remove(&c->in_all);
    queue_remove(&c->in_held);
    free(c);
    task->local_restart = NULL;
}

struct local_restarts *local_restarts_new(const struct local_restarts_options *options) {
    struct local_restarts *r = calloc(1, sizeof *r);
    if (!r) return NULL;
    r->options = *options;
    r->leader_changed_ms = clock_mono_ms();
    queue_init(&r->all);
    queue_init(&r->held);
    (void)uv_timer_init(options->loop, &r->timer);
    r->timer.data = r;
    return r;
}

void local_restarts_close(struct local_restarts *r) {
    r->request = NULL;
    uv_close((uv_handle_t *)&r->timer, NULL);
}

void local_restarts_free(struct local_restarts *r) {
    for (struct queue *q = r->all.next, *next; q != &r->all; q = next) {
        next = q->next;
        local_restart_remove(QUEUE_ENTRY(q, struct local_restart, in_all)->task);
    }
    free(r);
}
