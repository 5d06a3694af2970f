/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/checkups.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/preparer.h"
#include "agent/lifecycle/command_check.h"
#include "agent/lifecycle/step_check.h"
#include "agent/store/task_dir.h"
#include "agent/task/health.h"
#include "agent/lifecycle/runner.h"
#include "agent/task/check.h"
#include "agent/volumes/writers.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "net/address.h"
#include "net/probe.h"

#define CHECKUP_MAGIC   0x43484b55u
#define PAUSED_RETRY_MS 250

struct checkups {
    struct checkups_options options;
    struct address advertised; /* its host is empty unless it is an address of this machine */
    struct queue all;          /* checkup.in_all */
    struct queue line;         /* checkup.in_queue: due, and waits for its turn */
    struct queue young;        /* checkup.in_queue: under way, the oldest first */
    unsigned young_n;
    uv_timer_t line_timer; /* runs while anybody waits */
};

struct checkup { /* of one task */
    uint32_t magic;
    struct checkups *owner;
    struct instance *task;
    const struct health_check *check;
    size_t step; /* of a health check: 0 is its own probe, and those of health.also follow */
    bool info;   /* it is the task's `check`, and not its health check */
    struct queue in_all;
    uv_timer_t timer;      /* fires for the next check, or at the deadline of a running command */
    struct queue in_queue; /* line or young; empty otherwise */
    bool young;            /* in_queue is on the list `young` */
    uint64_t began_ms;     /* the check that is under way */
    struct probe *probe;   /* one of the two is set while a check is under way */
    struct command_check *command;
};

/* ---- whose turn it is ---- */

static void check_begin(struct checkup *u);
static void on_line_timer(uv_timer_t *timer);

static void young_leave(struct checkup *u) {
    queue_remove(&u->in_queue);
    if (u->young) u->owner->young_n--;
    u->young = false;
}

static void line_move(struct checkups *c) {
    uint64_t now = clock_mono_ms();
    while (!queue_empty(&c->young)) {
        struct checkup *oldest = QUEUE_ENTRY(c->young.next, struct checkup, in_queue);
        if (now - oldest->began_ms < CHECKUPS_YOUNG_MS) break;
        young_leave(oldest);
    }
    while (!queue_empty(&c->line) && c->young_n < CHECKUPS_AT_ONCE) {
        struct checkup *next = QUEUE_ENTRY(c->line.next, struct checkup, in_queue);
        queue_remove(&next->in_queue);
        queue_push(&c->young, &next->in_queue);
        next->young = true;
        c->young_n++;
        next->began_ms = now;
        check_begin(next);
    }
    if (!queue_empty(&c->line) && !uv_is_active((uv_handle_t *)&c->line_timer))
        (void)uv_timer_start(&c->line_timer, on_line_timer, CHECKUPS_YOUNG_MS, 0);
}

static void on_line_timer(uv_timer_t *timer) {
    line_move(timer->data);
}

static void on_due(uv_timer_t *timer) {
    struct checkup *u = timer->data;
    CHECK_MAGIC(u, CHECKUP_MAGIC);
    queue_push(&u->owner->line, &u->in_queue);
    line_move(u->owner);
}

/* ---- results ---- */

/* Reschedules a check that could not be made. That does not count as a failure of the task. */
static void check_void(struct checkup *u) {
    young_leave(u);
    (void)uv_timer_start(&u->timer, on_due, u->check->interval_ms, 0);
}

/* `why` NULL: it passed. A snapshot's pause neither fails a check nor uses up the grace period. */
static void check_end(struct checkup *u, const char *why) {
    struct checkups *c = u->owner;
    struct instance *task = u->task;
    struct health *h = task->checking.health;
    uint64_t now = clock_mono_ms();
    if (why && writer_was_paused(task, u->began_ms)) {
        check_void(u);
        return;
    }
    young_leave(u);
    u->step = !why && u->step < h->also_count ? u->step + 1 : 0;
    u->check = u->step ? &h->also[u->step - 1] : &h->check;
    if (u->step) {
        (void)uv_timer_start(&u->timer, on_due, 0, 0);
        line_move(c);
        return;
    }
    if (!why) step_check_healthy(task, clock_mono_ms());
    enum health_news news = health_take(h, task->workload.up_ms + writer_paused_ms(task), now, why);
    (void)uv_timer_start(&u->timer, on_due, health_pause_ms(h), 0);
    if (news != HEALTH_NO_NEWS) c->options.on_changed(c->options.ctx, task);
    if (news == HEALTH_OVER) c->options.on_over(c->options.ctx, task);
    line_move(c);
}

static void info_end(struct checkup *u, int result) {
    struct checkups *c = u->owner;
    check_void(u);
    if (writer_was_paused(u->task, u->began_ms)) return;
    task_check_take(u->task->checking.check, result);
    c->options.on_changed(c->options.ctx, u->task);
    line_move(c);
}

static void not_asked(struct checkup *u, const char *why) {
    log_event(LOG_WARN, "not_checked", "task=%s %s; checking again in %g s", u->task->key.task_id, why,
              (double)u->check->interval_ms / 1000);
    check_void(u);
}

static void on_probed(void *ctx, const struct probe_answer *answer) {
    struct checkup *u = ctx;
    CHECK_MAGIC(u, CHECKUP_MAGIC);
    u->probe = NULL;
    bool passed = answer->code == 0 && (answer->status == 0 || (answer->status >= 200 && answer->status < 400));
    if (answer->code == ERR_BUSY)
        not_asked(u, answer->text);
    else if (u->info && u->check->kind == HEALTH_CHECK_HTTP)
        info_end(u, answer->code ? CHECK_NO_RESULT : answer->status);
    else if (u->info)
        info_end(u, answer->code == ERR_TIMEOUT ? CHECK_NO_RESULT : passed);
    else
        check_end(u, passed ? NULL : answer->text);
}

/* "its command exited with status 1: no response" */
static void command_text(const struct checkup *u, const struct exit_record *record, char *ret, size_t size) {
    char how[80];
    if (record->kind == EXIT_LATE)
        (void)snprintf(how, sizeof how, "timed out after %g s", (double)u->check->timeout_ms / 1000);
    else if (record->kind == EXIT_NOT_RUN)
        (void)snprintf(how, sizeof how, "could not be run");
    else if (record->kind == EXIT_SIGNAL)
        (void)snprintf(how, sizeof how, "was terminated by signal %.40s", strsignal(record->code));
    else
        (void)snprintf(how, sizeof how, "exited with status %d", record->code);
    (void)snprintf(ret, size, "the command %s%s%.150s", how, record->text[0] ? ": " : "", record->text);
}

static void on_command_done(void *ctx, const struct exit_record *record) {
    struct checkup *u = ctx;
    char why[WORKLOAD_WHY_MAX];
    CHECK_MAGIC(u, CHECKUP_MAGIC);
    u->command = NULL;
    if (!record) { /* the task is ending, or it has killed the check */
        check_void(u);
        return;
    }
    if (u->info) {
        info_end(u, record->kind == EXIT_STATUS ? record->code : CHECK_NO_RESULT);
        return;
    }
    command_text(u, record, why, sizeof why);
    check_end(u, record->kind == EXIT_STATUS && record->code == 0 ? NULL : why);
}

/* Fails a check whose shim has not answered. Normally the shim itself kills a slow command and reports the timeout. */
static void on_command_late(uv_timer_t *timer) {
    struct checkup *u = timer->data;
    CHECK_MAGIC(u, CHECKUP_MAGIC);
    command_check_stop(u->command);
    on_command_done(u, &(struct exit_record){.kind = EXIT_LATE});
}

/* ---- checks ---- */

static void check_begin(struct checkup *u) {
    const struct checkups *c = u->owner;
    const struct health_check *check = u->check;
    struct err err = {.text = "out of memory"};
    if (writer_was_paused(u->task, u->began_ms)) {
        young_leave(u);
        (void)uv_timer_start(&u->timer, on_due, PAUSED_RETRY_MS, 0);
        return;
    }
    if (check->kind == HEALTH_CHECK_COMMAND) {
        (void)command_check_start(net_loop(c->options.net), c->options.work_fd, u->task, u->info, on_command_done, u,
                                  &u->command, &err);
        if (u->command && check->timeout_ms)
            (void)uv_timer_start(&u->timer, on_command_late, check->timeout_ms + CHECKUPS_LATE_MS, 0);
    } else {
        const struct probe_target target = {.port = check->port,
                                            .ipv6 = check->ipv6,
                                            .process_fd = u->task->own_network ? runner_shim_fd(u->task) : 0,
                                            .ip = !u->info && u->task->checking.health->advertised &&
                                                          !u->task->own_network && *c->advertised.host
                                                      ? c->advertised.host
                                                      : NULL,
                                            .path = check->kind == HEALTH_CHECK_HTTP ? check->path : NULL,
                                            .https = check->https,
                                            .timeout_ms = check->timeout_ms};
        u->probe = probe_start(c->options.net, &target, on_probed, u);
    }
    if (!u->command && !u->probe) not_asked(u, err.text);
}

/* ---- tasks ---- */

void checkups_describe(struct instance *task, const Mesos__V1__TaskInfo *info) {
    task->checking.check = task_check_new(info);
    task->checking.health = health_new(info, updates_health(&task->updates));
}

const struct health *checkups_health(const struct instance *task) {
    return task->checking.health;
}

const struct task_check *checkups_check(const struct instance *task) {
    return task->checking.check;
}

bool checkups_take_news(struct instance *task) {
    struct task_check *check = task->checking.check;
    if (!check || !check->untold) return false;
    check->untold = false;
    return true;
}

bool checkups_take_spent(struct instance *task) {
    struct health *h = task->checking.health;
    if (!h || !h->untold) return false;
    h->untold = false;
    return true;
}

static void checkup_add(struct checkups *c, struct instance *task, bool info) {
    struct checkup *u = calloc(1, sizeof *u);
    if (!u) {
        log_event(LOG_ERROR, "not_checked", "task=%s out of memory: skipping health checks for this task",
                  task->key.task_id);
        return;
    }
    uint32_t random;
    random_bytes(&random, sizeof random);
    uint64_t now = clock_mono_ms();
    u->magic = CHECKUP_MAGIC;
    u->owner = c;
    u->task = task;
    u->info = info;
    u->check = info ? &task->checking.check->check : &task->checking.health->check;
    queue_init(&u->in_queue);
    (void)uv_timer_init(net_loop(c->options.net), &u->timer);
    u->timer.data = u;
    queue_push(&c->all, &u->in_all);
    (void)uv_timer_start(&u->timer, on_due,
                         health_first_ms(&(struct health){.check = *u->check}, task->workload.up_ms, now, random) - now,
                         0);
    *(info ? &task->checking.info_checkup : &task->checking.checkup) = u;
}

static void image_ask(const struct checkups *c, struct instance *task) {
    char timings[128];
    bool has = container_dir_has(c->options.work_fd, task->path, PREPARER_CHECK);
    if (has && container_dir_text(c->options.work_fd, task->path, PREPARER_CHECK, timings, sizeof timings) != 0)
        *timings = '\0';
    health_image_take(task->checking.health, has ? timings : NULL);
    if (!has) c->options.on_changed(c->options.ctx, task);
}

void checkups_add(struct checkups *c, struct instance *task) {
    if (task->workload.state != WORKLOAD_RUNNING || task->workload.kill != KILL_NONE) return;
    struct health *h = task->checking.health;
    if (h && h->of_image) image_ask(c, task);
    if (h && !h->none && !task->checking.checkup) checkup_add(c, task, false);
    if (task->checking.check && !task->checking.info_checkup) checkup_add(c, task, true);
}

static void on_closed(uv_handle_t *handle) {
    struct checkup *u = handle->data;
    u->magic = 0;
    free(u);
}

static void checkup_remove(const struct checkups *c, struct checkup *u) {
    if (!u) return;
    CHECK_MAGIC(u, CHECKUP_MAGIC);
    CHECK(u->owner == c);
    if (u->probe) probe_stop(u->probe);
    if (u->command) command_check_stop(u->command);
    young_leave(u);
    queue_remove(&u->in_all);
    uv_close((uv_handle_t *)&u->timer, on_closed);
}

void checkups_remove(struct checkups *c, struct instance *task) {
    checkup_remove(c, task->checking.checkup);
    checkup_remove(c, task->checking.info_checkup);
    task->checking.checkup = task->checking.info_checkup = NULL;
}

void checkups_reset(struct instance *task) {
    struct health *h = task->checking.health;
    struct task_check *check = task->checking.check;
    CHECK(!task->checking.checkup && !task->checking.info_checkup);
    if (check) *check = (struct task_check){.check = check->check, .result = CHECK_NO_RESULT};
    if (!h || h->none) return;
    h->now = HEALTH_UNKNOWN;
    h->failed = 0;
    h->untold = false;
}

struct checkups *checkups_new(const struct checkups_options *options) {
    struct checkups *c = calloc(1, sizeof *c);
    if (!c) return NULL;
    c->options = *options;
    if (address_parse(options->endpoint, 0, ADDRESS_PORT_ZERO, &c->advertised, NULL) ||
        !probe_is_local(c->advertised.host))
        c->advertised.host[0] = '\0';
    queue_init(&c->all);
    queue_init(&c->line);
    queue_init(&c->young);
    (void)uv_timer_init(net_loop(options->net), &c->line_timer);
    c->line_timer.data = c;
    return c;
}

void checkups_close(struct checkups *c) {
    while (!queue_empty(&c->all))
        checkups_remove(c, QUEUE_ENTRY(c->all.next, struct checkup, in_all)->task);
    uv_close((uv_handle_t *)&c->line_timer, NULL);
}

void checkups_free(struct checkups *c) {
    free(c);
}
