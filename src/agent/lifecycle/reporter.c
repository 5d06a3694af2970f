/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/lifecycle/reporter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/preparer.h"
#include "agent/lifecycle/checkups.h"
#include "agent/lifecycle/local_restart.h"
#include "agent/lifecycle/port_check.h"
#include "agent/lifecycle/step_check.h"
#include "agent/lifecycle/task_end.h"
#include "agent/task/health.h"
#include "agent/task/plan.h"
#include "agent/task/status.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/released_text.h"
#include "base/rng.h"
#include "wire/task_labels.h"
#include "wire/container_values.h"

#define PROGRESS_PAUSE_MS 5000
#define PORT_CHECKS_MS    20 /* per tick */
#define STATUS_BYTES_MAX  TASK_BYTES_MAX

struct reporter {
    size_t next_checked; /* position in the task table at which the port checks continue */
    struct reporter_options options;
    struct queue due;      /* instance.delivering.in_send */
    struct queue gathered; /* likewise; they become due together */
    uint64_t gathered_until_ms;
    struct reporter_stats stats;
};

struct reporter *reporter_new(const struct reporter_options *options) {
    CHECK(options->store && options->tasks && options->send && options->on_due);
    struct reporter *r = calloc(1, sizeof *r);
    if (!r) return NULL;
    r->options = *options;
    queue_init(&r->due);
    queue_init(&r->gathered);
    return r;
}

static void gathered_release(struct reporter *r) {
    while (!queue_empty(&r->gathered)) {
        struct queue *item = r->gathered.next;
        queue_remove(item);
        queue_push(&r->due, item);
    }
}

static void gather(struct reporter *r, struct instance *task) {
    if (!task->ordered_us || !queue_empty(&task->delivering.in_send)) return;
    uint64_t until_ms = clock_mono_ms() + reporter_gather_ms((clock_mono_us() - task->ordered_us) / 1000);
    if (queue_empty(&r->gathered) || until_ms < r->gathered_until_ms) r->gathered_until_ms = until_ms;
    queue_push(&r->gathered, &task->delivering.in_send);
}

uint64_t reporter_gathers_until_ms(const struct reporter *r) {
    return queue_empty(&r->gathered) ? 0 : r->gathered_until_ms;
}

void reporter_free(struct reporter *r) {
    if (r) gathered_release(r);
    while (r && !queue_empty(&r->due)) /* The tasks outlive the head of this queue. */
        queue_remove(r->due.next);
    free(r);
}

static void update_count(struct reporter_stats *stats, uint32_t state) {
    switch (state) {
    case TASK_STARTING:
    case TASK_KILLING:
        break;
    case TASK_RUNNING:
        stats->started++;
        break;
    case TASK_FINISHED:
        stats->finished++;
        break;
    case TASK_KILLED:
        stats->killed++;
        break;
    case TASK_DROPPED:
    case TASK_LOST:
    case TASK_GONE:
        stats->lost++;
        stats->gone += state == TASK_GONE;
        break;
    default:
        stats->failed++;
        stats->errors += state == TASK_ERROR;
        break;
    }
}

/* Saves the update. A health update rewrites the file, because a task can have any number of them. */
static int update_keep(const struct store *store, const struct instance *task, const struct update *update, bool anew,
                       struct err *err) {
    if (!task->path) return 0;
    return anew ? task_dir_updates_save(store->work_fd, task->path, task->key.task_id, &task->updates, err)
                : task_dir_update_add(store->work_fd, task->path, task->key.task_id, update, err);
}

/* Returns the agent's address, or the task's own, or NULL while it has none. */
static const char *address_of(const struct reporter *r, const struct instance *task, char *own, size_t size) {
    if (task->parent && *task->parent->address) return task->parent->address;
    if (!task->own_network) return r->options.ip;
    return container_dir_text(r->options.store->work_fd, task->path, PREPARER_ADDRESS, own, size) == 0 && *own ? own
                                                                                                               : NULL;
}

static const char *digest_of(const struct reporter *r, const struct instance *task, char *text, size_t size) {
    return task->prepared && task->path &&
                   container_dir_text(r->options.store->work_fd, task->path, PREPARER_DIGEST, text, size) == 0 &&
                   image_digest_valid(text)
               ? text
               : NULL;
}

static const char *prepared_text(const struct reporter *r, const struct instance *task, const char *file, char *text,
                                 size_t size) {
    return task->prepared && task->path &&
                   container_dir_text(r->options.store->work_fd, task->path, file, text, size) == 0
               ? text
               : NULL;
}

static bool has_temporary_volumes(const struct reporter *r, const struct instance *task,
                                  const struct workload_update *update) {
    return update->state == TASK_RUNNING && task->prepared && task->path &&
           container_dir_has(r->options.store->work_fd, task->path, PREPARER_TEMPORARY);
}

static bool wait_status_read(const struct store *store, const struct instance *executor, int *ret) {
    struct exit_record end;
    if (!executor->path || container_dir_exit(store->work_fd, executor->path, &end, NULL) != 0) return false;
    *ret = end.kind == EXIT_STATUS ? (end.code & 0xff) << 8 : end.code;
    return end.kind == EXIT_STATUS || end.kind == EXIT_SIGNAL;
}

static int status_of(const struct reporter *r, struct instance *task, const struct workload_update *update,
                     const uint8_t uuid[16], const Mesos__V1__TaskStatus *given, struct buf *ret) {
    const struct task_parent *parent = task->parent;
    char address[64], digest[2 * IMAGE_DIGEST_TEXT], volumes[IMAGE_VOLUMES_BYTES + 1], paths[HOST_PATHS_BYTES + 1];
    char outdated[OUTDATED_VOLUMES_BYTES];
    bool lacks_volumes =
        update->state == TASK_FAILED && task->prepared && task->path &&
        container_dir_text(r->options.store->work_fd, task->path, PREPARER_VOLUMES, volumes, sizeof volumes) == 0 &&
        *volumes;
    const struct health *health = checkups_health(task);
    int wait_status = 0;
    bool exited = executor_id_of(task->key.task_id) && wait_status_read(r->options.store, task, &wait_status);
    struct buf end;
    buf_init(&end, STATUS_BYTES_MAX);
    bool has_end = task->workload.batch && task_state_terminal(update->state) &&
                   task_end_print(r->options.store->work_fd, task, update->state == TASK_FINISHED, &end) == 0;
    if (update->state == TASK_RUNNING) port_check_begin(task, r->options.store->work_fd);
    const struct port_report port_report = port_check_report(task, update->state);
    uint32_t failures = 0, local_restarts = local_restart_take_count(task, &failures);
    const struct status_facts facts = {.agent_id = r->options.store->agent_id,
                                       .ip = address_of(r, task, address, sizeof address),
                                       .digest = digest_of(r, task, digest, sizeof digest),
                                       .image_volumes = lacks_volumes ? volumes : NULL,
                                       .temporary_volumes = has_temporary_volumes(r, task, update),
                                       .host_paths = prepared_text(r, task, PREPARER_HOST_PATHS, paths, sizeof paths),
                                       .outdated_volumes =
                                           prepared_text(r, task, PREPARER_OUTDATED, outdated, sizeof outdated),
                                       .image_check = update->health == HEALTH_GOOD && health && health->uses_image,
                                       .setup_step = update->state == TASK_FINISHED && step_check_passed(task),
                                       .port_report = &port_report,
                                       .local_restarts = local_restarts,
                                       .failures = failures,
                                       .wall_ms = clock_wall_ms(),
                                       .check = checkups_check(task),
                                       .pid = task->workload.pid,
                                       .by_agent = task->by_agent,
                                       .executor_id = parent ? parent->executor_id : NULL,
                                       .container = parent && parent->custom ? &parent->launch : NULL,
                                       .given = given,
                                       .data = has_end ? &end : NULL,
                                       .wait_status = exited ? &wait_status : NULL};
    int rc = status_make(&task->key, update, uuid, &facts, ret);
    buf_done(&end);
    return rc;
}

int reporter_relay(struct reporter *r, struct instance *task, const Mesos__V1__TaskStatus *given, bool anew) {
    const struct workload_update update = {.state = given->state,
                                           .reason = REASON_NONE,
                                           .health = !given->has_healthy ? HEALTH_UNKNOWN
                                                     : given->healthy    ? HEALTH_GOOD
                                                                         : HEALTH_BAD};
    uint32_t before = task->updates.latest;
    bool changed = update.state != before;
    struct err err = {0};
    struct buf status;
    buf_init(&status, STATUS_BYTES_MAX);
    int rc = status_of(r, task, &update, given->uuid.data, given, &status);
    struct update made = {.state = update.state, .health = update.health, .status = status.data, .len = status.len};
    memcpy(made.uuid, given->uuid.data, sizeof made.uuid);
    if (rc == 0) rc = updates_add(&task->updates, &made);
    if (rc == 0 && update_keep(r->options.store, task, &made, anew, &err) != 0) {
        log_event(LOG_ERROR, "update_not_kept", "task=%s %s", task->key.task_id, err.text);
        updates_undo(&task->updates, before);
        rc = ERR_IO;
    }
    if (rc == 0 && changed) update_count(&r->stats, update.state);
    buf_done(&status);
    if (rc == 0 && (changed || task->updates.count == 1)) reporter_due(r, task);
    return rc;
}

void reporter_add(struct reporter *r, struct instance *task, const struct workload_update *update,
                  const uint8_t uuid[16]) {
    const struct store *store = r->options.store;
    bool health_alone =
        update->state == TASK_RUNNING && (update->health != HEALTH_UNKNOWN || update->reason == REASON_CHECK);
    struct buf status;
    struct err err = {0};
    buf_init(&status, STATUS_BYTES_MAX);
    struct workload_update told = *update;
    int64_t asked_mb = task->mem_limit ? (int64_t)(task->mem_limit >> 20) : RESOURCES_MEMORY_MB(&task->resources);
    if (told.reason == REASON_MEMORY_LIMIT && !released_exit_has_memory_advice(told.text))
        (void)snprintf(told.text, sizeof told.text, "%.120s (%" PRId64 " MB)" RELEASED_MEMORY_ADVICE, update->text,
                       asked_mb < MEM_MIN_MB ? MEM_MIN_MB : asked_mb);
    int rc = status_of(r, task, &told, uuid, NULL, &status);
    struct update made = {.state = update->state, .health = update->health, .status = status.data, .len = status.len};
    memcpy(made.uuid, uuid, sizeof made.uuid);
    if (rc == 0) rc = updates_add(&task->updates, &made);
    CHECK(rc || updates_head(&task->updates));
    if (rc == 0) rc = update_keep(store, task, &made, health_alone || update->state == TASK_STARTING, &err);
    if (rc) log_event(LOG_ERROR, "update_not_kept", "task=%s code=%s %s", task->key.task_id, err_name(rc), err.text);
    buf_done(&status);
    log_event(LOG_INFO, "task_update", "framework=%s task=%s launch=%" PRIu64 ".%u.%u state=%s %s",
              task->key.framework_id, task->key.task_id, task->key.launch.index, task->key.launch.n, task->key.launch.k,
              task_state_name(update->state), update->text);
    if (!health_alone && !executor_id_of(task->key.task_id)) update_count(&r->stats, update->state);
    if (!task->parent && task_state_terminal(update->state)) {
        r->stats.started += task->workload.unannounced;
        r->stats.shims_ended++;
        r->stats.launch_errors += update->reason == REASON_LAUNCH_FAILED;
    }
    if (task->workload.batch && (update->state == TASK_RUNNING || update->state == TASK_FINISHED)) gather(r, task);
    reporter_due(r, task);
}

static void health_report(struct reporter *r, struct instance *task) {
    const struct health *h = checkups_health(task);
    uint8_t uuid[16];
    if (!h || h->now == HEALTH_UNKNOWN) return;
    if (updates_head(&task->updates) || task->updates.latest != TASK_RUNNING) return;
    if (h->now == updates_health(&task->updates) && !checkups_take_spent(task)) return;
    struct workload_update update = {.state = TASK_RUNNING, .reason = REASON_HEALTH_CHECK, .health = h->now};
    (void)snprintf(update.text, sizeof update.text, "%s",
                   h->now != HEALTH_GOOD ? h->why
                   : h->none             ? "The image has no health check"
                                         : "The health check passed");
    random_bytes(uuid, sizeof uuid);
    reporter_add(r, task, &update, uuid);
}

/* Bad health follows in an update of its own, because the masters take a repeated one for exhausted retries. */
static void restarts_report(struct reporter *r, struct instance *task) {
    const struct health *h = checkups_health(task);
    const struct workload_update update = {.state = TASK_RUNNING,
                                           .reason = REASON_NONE,
                                           .health = h && h->now == HEALTH_GOOD ? HEALTH_GOOD : HEALTH_UNKNOWN,
                                           .text = "The agent restarted the task without the masters"};
    uint8_t uuid[16];
    if (!local_restart_is_reportable(task) || updates_head(&task->updates) || task->updates.latest != TASK_RUNNING)
        return;
    (void)checkups_take_news(task);
    random_bytes(uuid, sizeof uuid);
    reporter_add(r, task, &update, uuid);
}

void reporter_health(struct reporter *r, struct instance *task) {
    uint8_t uuid[16];
    if (local_restart_is_unreported(task)) {
        restarts_report(r, task);
        return;
    }
    health_report(r, task);
    if (updates_head(&task->updates) || task->updates.latest != TASK_RUNNING) return;
    /* The masters interpret a second unhealthy update as exhausted retries. */
    bool port_changed = updates_health(&task->updates) != HEALTH_BAD && port_check_take_change(task);
    if (!checkups_take_news(task) && !port_changed) return;
    const struct workload_update update = {
        .state = TASK_RUNNING, .reason = REASON_CHECK, .health = updates_health(&task->updates)};
    random_bytes(uuid, sizeof uuid);
    reporter_add(r, task, &update, uuid);
}

bool reporter_ack(struct reporter *r, struct instance *task, const uint8_t uuid[16]) {
    struct err err = {0};
    if (!updates_ack(&task->updates, uuid)) return false;
    r->stats.acks++;
    task->delivering.sends = 0;
    /* An acknowledgement that is not kept costs one more report after a restart. */
    if (task->path && task_dir_update_ack(r->options.store->work_fd, task->path, task->key.task_id, uuid, &err) != 0)
        log_event(LOG_WARN, "ack_not_kept", "task=%s %s", task->key.task_id, err.text);
    reporter_health(r, task);
    return true;
}

void reporter_due(struct reporter *r, struct instance *task) {
    if (updates_head(&task->updates) && queue_empty(&task->delivering.in_send))
        queue_push(&r->due, &task->delivering.in_send);
    r->options.on_due(r->options.ctx);
}

void reporter_due_last(struct reporter *r, struct instance *task) {
    queue_remove(&task->delivering.in_send);
    reporter_due(r, task);
}

void reporter_repeat(struct reporter *r, struct instance *task) {
    if (updates_head(&task->updates))
        reporter_due(r, task);
    else if (task->updates.has_acked)
        (void)r->options.send(r->options.ctx, task, &task->updates.acked);
}

void reporter_pump(struct reporter *r) {
    if (!queue_empty(&r->due) || clock_mono_ms() >= r->gathered_until_ms) gathered_release(r);
    while (!queue_empty(&r->due)) {
        struct instance *task = QUEUE_ENTRY(r->due.next, struct instance, delivering.in_send);
        const struct update *head = updates_head(&task->updates);
        if (head && r->options.send(r->options.ctx, task, head) != 0) return;
        queue_remove(&task->delivering.in_send);
        task->delivering.sent_ms = clock_mono_ms();
        task->delivering.sends++;
        if (head) r->stats.reports++;
    }
}

void reporter_all(struct reporter *r) {
    const struct task_table *tasks = r->options.tasks;
    for (struct instance *t = task_table_next(tasks, NULL); t; t = task_table_next(tasks, t)) {
        t->delivering.sends = 0;
        reporter_due(r, t);
    }
    reporter_pump(r);
}

/* Reports what a slow preparer does. A new line waits until the last one is acknowledged, so none pile up. */
static void progress_report(struct reporter *r, struct instance *task, uint64_t now) {
    struct workload_update update = {.state = TASK_STARTING, .reason = REASON_NONE};
    uint8_t uuid[16];
    if (task->workload.batch || updates_head(&task->updates) || now < task->ordered_us / 1000 + 500 ||
        now < task->delivering.progress_ms + PROGRESS_PAUSE_MS)
        return;
    (void)container_dir_text(r->options.store->work_fd, task->path, PREPARER_PROGRESS, update.text, sizeof update.text);
    size_t len = strlen(update.text);
    while (len && strchr(" \n", update.text[len - 1]))
        update.text[--len] = '\0';
    uint64_t hash = hash64_of(update.text, len);
    if (len == 0 || hash == task->delivering.progress_hash) return;
    task->delivering.progress_hash = hash;
    task->delivering.progress_ms = now;
    random_bytes(uuid, sizeof uuid);
    reporter_add(r, task, &update, uuid);
}

void reporter_tick(struct reporter *r) {
    const struct task_table *tasks = r->options.tasks;
    uint64_t now = clock_mono_ms(), checked_ms = now;
    /* A round of checks may take several ticks, or tasks that are always due would starve those after them. */
    size_t position = 0, first_checked = r->next_checked;
    r->next_checked = 0;
    for (struct instance *t = task_table_next(tasks, NULL); t; t = task_table_next(tasks, t)) {
        if (t->workload.state == WORKLOAD_PREPARING && !t->workload.restarted) progress_report(r, t, now);
        bool has_turn = position >= first_checked && checked_ms < now + PORT_CHECKS_MS;
        if (!has_turn && position > first_checked && !r->next_checked) r->next_checked = position;
        position++;
        if (has_turn && port_check_run(t, r->options.store->work_fd, now)) {
            reporter_health(r, t);
            checked_ms = clock_mono_ms();
        }
        if (has_turn && step_check_run(t, now)) checked_ms = clock_mono_ms();
        if (t->delivering.sends == 0 || !updates_head(&t->updates)) continue;
        if (now - t->delivering.sent_ms >= reporter_pause_ms(t->delivering.sends)) reporter_due(r, t);
    }
    reporter_pump(r);
}

const struct reporter_stats *reporter_stats(const struct reporter *r) {
    return &r->stats;
}
