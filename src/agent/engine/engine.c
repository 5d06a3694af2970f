/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/engine.h"

#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/lease_file.h"
#include "agent/engine/container_prepare.h"
#include "agent/engine/identities.h"
#include "agent/engine/pending_secrets.h"
#include "agent/engine/reclaim.h"
#include "agent/engine/recovery.h"
#include "agent/engine/retention.h"
#include "agent/lifecycle/checkups.h"
#include "agent/lifecycle/port_check.h"
#include "agent/lifecycle/host_watch.h"
#include "agent/lifecycle/runner.h"
#include "agent/lifecycle/step_check.h"
#include "agent/shim/shim.h"
#include "agent/task/cpu_binding.h"
#include "agent/task/floating_ip.h"
#include "agent/task/gpus.h"
#include "agent/task/plan.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/lease.h"
#include "base/log.h"
#include "base/rng.h"
#include "wire/resources_use.h"
#include "wire/system_paths.h"
#include "wire/task_container.h"
#include "wire/task_fields.h"
#include "wire/task_labels.h"
#include "wire/task_state.h"

struct engine {
    struct engine_options options;
    struct store *store;
    struct task_table *tasks;
    struct reporter *reporter;
    struct host_watch *host;
    struct retention *retention;
    struct reclaim *reclaim; /* NULL before the start and after the close, or without memory */
    struct lifecycle *lifecycle;
    struct executors *executors;
    struct pending_secrets secrets;
    struct identities identities;
    struct cgroup_spares spares;
    struct engine_stats stats;
    uv_check_t turn_check;
    uv_timer_t second_timer, gather_timer;
    enum halt halt;
    uint64_t stray_gpus; /* recovery.h */
    bool flush_wanted;   /* at the end of this turn of the loop */
    bool failed;         /* options.on_fatal was called */
    bool closing;
};

static void fail(struct engine *e, const struct err *err) {
    CHECK(err->code != 0);
    if (e->failed) return;
    e->failed = true;
    e->options.on_fatal(e->options.ctx, err);
}

/* ---- what the parts call ---- */

static int on_send(void *ctx, const struct instance *task, const struct update *update) {
    const struct engine *e = ctx;
    return e->options.send(e->options.ctx, task, update);
}

static void on_gathered(uv_timer_t *timer);

static void gather_plan(struct engine *e) {
    uint64_t at = reporter_gathers_until_ms(e->reporter), now = clock_mono_ms();
    if (at && !e->closing) (void)uv_timer_start(&e->gather_timer, on_gathered, at > now ? at - now : 1, 0);
}

static void on_gathered(uv_timer_t *timer) {
    struct engine *e = timer->data;
    reporter_pump(e->reporter);
    gather_plan(e); /* The loop's clock may lag, and then the timer is early. */
}

static void on_report_due(void *ctx) {
    struct engine *e = ctx;
    e->flush_wanted = true;
    gather_plan(e);
}

static void on_host_changed(void *ctx) {
    const struct engine *e = ctx;
    e->options.on_room_changed(e->options.ctx);
}

static void on_removed(void *ctx) {
    struct engine *e = ctx;
    host_watch_removed(e->host, retention_stays(e->retention));
    retention_sweep(e->retention, host_watch_room(e->host));
}

static void on_second(uv_timer_t *timer) {
    struct engine *e = timer->data;
    if (executors_exist(e->executors)) e->flush_wanted = true;
    reporter_tick(e->reporter);
    identities_ca_follow(&e->identities, e->options.tls);
    identities_update(&e->identities, e->store->work_fd, e->tasks);
    cgroup_spares_tick(&e->spares, &e->options.scope->groups);
    if (e->reclaim) host_watch_work_lacks(e->host, reclaim_tick(e->reclaim));
    lifecycle_tick(e->lifecycle, host_watch_tick(e->host));
    retention_sweep(e->retention, host_watch_room(e->host));
}

void engine_master_disk_set(struct engine *e, uint64_t bytes) {
    if (e->reclaim) reclaim_master_disk_set(e->reclaim, bytes);
}

static void on_turn(uv_check_t *check) {
    struct engine *e = check->data;
    struct err err = {0};
    if (!e->flush_wanted) return;
    e->flush_wanted = false;
    if (e->failed) return;
    if (executors_settle(e->executors, &err) != 0 || lifecycle_flush(e->lifecycle, &err) != 0) {
        fail(e, &err);
        return;
    }
    reporter_pump(e->reporter);
    host_watch_judge(e->host); /* --tasks-max may be reached */
}

static bool may_start(void *ctx, const struct instance *task) {
    const struct engine *e = ctx;
    return !e->reclaim || reclaim_may_start(e->reclaim, task);
}

static void on_starts_allowed(void *ctx) {
    struct engine *e = ctx;
    e->flush_wanted = true;
}

/* ---- tasks that are over ---- */

/* Adds an ended task that has no directory, and reports it. Its launch must not start. If `uuid` is NULL, the update
 * gets a random one. */
static struct instance *ended_add(struct engine *e, const struct launch_key *key, const struct workload_update *update,
                                  const uint8_t *uuid) {
    struct instance *task = task_table_add(e->tasks, key, NULL);
    uint8_t fresh[16];
    if (!task) return NULL; /* without memory; the leader asks again */
    if (!uuid) random_bytes(fresh, sizeof fresh);
    task->workload.state = WORKLOAD_ENDED;
    task->by_agent = true;
    reporter_add(e->reporter, task, update, uuid ? uuid : fresh);
    return task;
}

/* Ends a launch that never started. The journal learns it before the leader can, so that the task does not start if its
 * LAUNCH arrives later, or again after a crash. */
static struct instance *unstarted_end(struct engine *e, const struct launch_key *key,
                                      const struct workload_update *update) {
    struct err err = {0};
    uint8_t uuid[16];
    random_bytes(uuid, sizeof uuid);
    int rc = journal_settle(e->store->journal, key, update->state, uuid);
    if (rc) (void)err_set(&err, rc, "cannot allocate memory for the journal");
    if (rc == 0 && journal_sync(e->store->journal, &err) == 0) return ended_add(e, key, update, uuid);
    fail(e, &err);
    return NULL;
}

/* The leader has not heard that this launch is over: it is reported again. */
static void settled_report(struct engine *e, const struct journal_entry *entry, int killed_reason) {
    CHECK(entry->settled);
    const struct workload_update update = {.state = entry->state,
                                           .reason = entry->state == TASK_KILLED ? killed_reason : REASON_NONE,
                                           .text = "This launch has already finished"};
    ended_add(e, &entry->key, &update, entry->uuid);
}

static void forget(struct engine *e, struct instance *task) {
    const struct update *last = &task->updates.acked;
    CHECK(updates_settled(&task->updates) && task->workload.state == WORKLOAD_ENDED && !runner_watches(task));
    executors_forget(e->executors, task);
    if (journal_settle(e->store->journal, &task->key, last->state, last->uuid) != 0)
        log_event(LOG_WARN, "journal_full", "task=%s", task->key.task_id);
    e->flush_wanted = true;
    if (task->workload.batch) cgroup_spares_stir(&e->spares);
    bool spare = task->workload.batch && last->state == TASK_FINISHED;
    if (e->reclaim) reclaim_task_ended(e->reclaim, task);
    if (task->path) retention_keep(e->retention, &task->key, task->path, clock_wall_ms(), spare);
    fabric_task_ended(task); /* The task of a custom executor ends outside of the lifecycle. */
    task_table_remove(e->tasks, task);
}

/* ---- launch ---- */

static bool is_job_run(const Mesos__V1__TaskInfo *info) {
    const Mesos__V1__Environment *environment = info->command ? info->command->environment : NULL;
    for (size_t i = 0; environment && i < environment->n_variables; i++) {
        const char *name = environment->variables[i]->name;
        if (!strcmp(name, "CONCLAVE_DUE") || !strcmp(name, "CONCLAVE_ONE_OFF")) return true;
    }
    return false;
}

static void container_describe(struct instance *task, const Mesos__V1__TaskInfo *info) {
    struct container_request request;
    struct task_limits limits;
    (void)container_request_read(info->container, &request, NULL);
    (void)task_limits_read(info, &limits, NULL);
    task->prepared = plan_prepares(info->command, &request);
    task->has_image = request.image != NULL;
    task->confined = task_is_confined(info);
    task->own_network = request.network != NULL;
    for (const struct container_volume *v = request.volumes; v < request.volumes + request.volume_n; v++)
        task->has_volumes |= v->kind == VOLUME_NAMED || (v->kind == VOLUME_HOST && !host_path_is_system(v->source));
    task->replaceable = task->copy && !task->has_volumes && !is_job_run(info);
    task->restartable = task->copy && !task->lease_ms && !is_job_run(info);
    task->mem_limit = limits.mem_bytes == UINT64_MAX ? 0 : limits.mem_bytes;
}

/* Fills in the task's resources, time limits, health check and display fields. Returns false if memory runs out. */
static bool describe(struct instance *task, const struct launch_task *launched) {
    const Mesos__V1__TaskInfo *info = launched->info;
    char warning[WORKLOAD_TEXT_MAX];
    task_fields_warn(info, warning, sizeof warning);
    resources_copy(&task->resources, &launched->resources);
    task->name = strdup(info->name);
    task->role = strdup(launched->role ? launched->role : plan_role(info));
    task->grace_ms = plan_grace_ms(info);
    task->copy = launched->copy;
    task->drain_ms = launched->drain_ms;
    task->lease_ms = launched->lease_ms;
    task->has_storage = launched->storage_n > 0;
    task->needs_secrets = launch_needs_secrets(launched);
    task->workload.knows_gone = launched->knows_gone;
    task->workload.batch = launched->batch;
    if (executor_is_custom(info->executor)) return task->name && task->role;
    container_describe(task, info);
    task->completion_ms = plan_completion_ms(info);
    task->warning = warning[0] ? strdup(warning) : NULL;
    checkups_describe(task, info);
    if (task->copy && !task->confined && !task->own_network) task->floating_ip = task_floating_ip(launched);
    step_check_init(task, info);
    port_check_init(task, launched->routed_ports, launched->routed_port_n);
    if (launched->reports_unopened) port_check_expose(task, launched->exposed_ports, launched->exposed_port_n);
    return task->name && task->role && (task->warning || !warning[0]);
}

static int refuse(struct workload_outcome *refusal, uint32_t state, int reason, const char *text) {
    refusal->state = state;
    refusal->reason = reason;
    (void)snprintf(refusal->text, sizeof refusal->text, "%s", text);
    return ERR_INVALID;
}

static bool volumes_claimed(const struct engine *e, struct instance *task, const struct launch_task *launched) {
    return !e->options.volumes || volumes_claim(e->options.volumes, task, launched) == 0;
}

/* Adds the task of a prepared container to the table and to the journal. */
static int container_add(struct engine *e, const char *path, const struct launch *launch,
                         const struct prepare_host *host, struct workload_outcome *refusal) {
    const struct launch_key *key = &launch->tasks[0].key;
    struct instance *task = task_table_add(e->tasks, key, path);
    uint32_t unstarted = workload_unstarted_state(launch->tasks[0].batch);
    int rc = 0;
    if (!task || !describe(task, &launch->tasks[0]) || !executors_add(e->executors, task, &launch->tasks[0]) ||
        !volumes_claimed(e, task, &launch->tasks[0]))
        rc = refuse(refusal, unstarted, REASON_LAUNCH_FAILED, "The agent is out of memory");
    else if (journal_start(e->store->journal, key) != 0)
        rc = refuse(refusal, unstarted, REASON_LAUNCH_FAILED, "The agent's journal is full");
    if (rc == 0) {
        if (e->options.fabric) fabric_task_add(e->options.fabric, task, &launch->tasks[0]);
        task->cards = host->cards;
        task->cpu_mask = host->cpu_mask;
        if (e->reclaim) reclaim_task_added(e->reclaim, task);
        task->has_identity = host->identity != NULL;
        task->secrets_fd = e->secrets.fd;
        e->secrets.fd = 0;
        task->awaits_lease = task->lease_ms != 0;
        e->stats.launches_leased += task->awaits_lease;
        if (!executors_has_member(task) && !task->awaits_lease) lifecycle_start(e->lifecycle, task);
        e->flush_wanted = true;
        return 0;
    }
    if (task) volumes_task_ended(task);
    if (task) executors_forget(e->executors, task);
    if (task) task_table_remove(e->tasks, task);
    (void)container_dir_discard(e->store->work_fd, path, NULL);
    return rc;
}

/* Fails as container_prepare does. Cards are short if the masters have given up a task that still runs here. */
static int gpus_take(const struct engine *e, const struct launch *launch, uint64_t *ret,
                     struct workload_outcome *refusal) {
    const struct gpu_list *all = e->options.containment->cards;
    uint64_t wanted = resources_devices(&launch->resources);
    if (!all || !wanted) return 0;
    if (executor_is_custom(launch->tasks[0].info->executor))
        return refuse(
            refusal, TASK_ERROR, REASON_TASK_INVALID,
            "Tasks of a custom executor cannot request GPUs: request them in the executor's resources instead");
    if (gpus_choose(all, task_table_gpus(e->tasks) | e->stray_gpus, wanted, ret)) return 0;
    (void)refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED,
                 "Not enough GPUs are free on the agent, because earlier tasks are still using them");
    return ERR_IO;
}

/* Tasks inherit the agent's affinity, so only those CPUs are candidates. Fails as container_prepare does. */
static int cpus_take(const struct engine *e, const struct launch *launch, struct cpu_mask *ret,
                     struct workload_outcome *refusal) {
    struct cpu_mask allowed;
    cpu_set_t affinity;
    _Static_assert(sizeof affinity == sizeof allowed, "both are the kernel's mask");
    if (sched_getaffinity(0, sizeof affinity, &affinity) != 0)
        return refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED,
                      "The agent cannot read its CPU affinity: turn off CPU binding for this role");
    memcpy(&allowed, &affinity, sizeof allowed);
    struct cpu_loads loads = {{0}};
    for (const struct instance *task = NULL; (task = task_table_next(e->tasks, task));)
        if (task->workload.state != WORKLOAD_ENDED)
            cpu_loads_add(&loads, &task->cpu_mask, resources_limits(&task->resources).cpu_milli);
    *ret = cpu_binding_choose(&allowed, &loads, resources_limits(&launch->resources).cpu_milli);
    return 0;
}

static struct prepare_host prepare_host_of(struct engine *e) {
    return (struct prepare_host){.store = e->store,
                                 .retention = e->retention,
                                 .spares = &e->spares,
                                 .options = e->options.containers,
                                 .containment = e->options.containment,
                                 .groups = &e->options.scope->groups,
                                 .endpoint = e->options.endpoint};
}

int engine_launch_preview(struct engine *e, const struct launch *launch, bool role_pulls, struct buf *ret,
                          struct err *err) {
    struct prepare_host host = prepare_host_of(e);
    host.role_pulls = role_pulls;
    return container_prepare_preview(&host, launch, ret, err);
}

static int container_launch(struct engine *e, const struct launch *launch, struct workload_outcome *refusal) {
    char sandbox[TASK_PATH_MAX];
    struct prepare_host host = prepare_host_of(e);
    host.executor_sandbox = executors_sandbox(e->executors, &launch->tasks[0], sandbox);
    char path[CONTAINER_PATH_MAX];
    char why[WORKLOAD_TEXT_MAX];
    bool batch = launch->tasks[0].batch;
    if (e->halt) {
        (void)snprintf(why, sizeof why, "The task was not started: %s", halt_why(e->halt));
        return refuse(refusal, batch ? TASK_DROPPED : workload_halted_state(launch->tasks[0].knows_gone), REASON_HALT,
                      why);
    }
    if (task_table_count(e->tasks) >= e->options.tasks_max)
        return refuse(refusal, workload_unstarted_state(batch), REASON_LAUNCH_FAILED,
                      e->options.few_files ? "The agent cannot run more tasks within its open file limit"
                                           : "The agent has reached its --tasks-max limit");
    if (launch->fault.code) return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, launch->fault.text);
    const char *lack = pending_secrets_judge(&e->secrets, &launch->tasks[0]);
    if (lack) return refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED, lack);
    host.disk_promised_bytes = e->reclaim ? reclaim_promised_bytes(e->reclaim) : 0;
    host.role_pulls = e->secrets.pulls;
    const struct cluster_contact contact = identities_contact(&e->identities);
    host.identity = e->secrets.identity ? &contact : NULL;
    host.token = *e->secrets.token ? e->secrets.token : NULL;
    container_dir_path(&launch->tasks[0].key, path);
    int rc = gpus_take(e, launch, &host.cards, refusal);
    if (rc == 0 && launch->order->cpu_binding) rc = cpus_take(e, launch, &host.cpu_mask, refusal);
    if (rc == 0) rc = container_prepare(&host, path, launch, refusal);
    if (rc == ERR_IO) refusal->state = workload_unstarted_state(batch);
    if (rc == ERR_IO) host_watch_start_failed(e->host, refusal->text);
    if (rc) return rc;
    if (!e->options.volumes || volumes_admit(e->options.volumes, &launch->tasks[0], why) == 0)
        return container_add(e, path, launch, &host, refusal);
    (void)container_dir_discard(e->store->work_fd, path, NULL);
    return refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED, why);
}

static void refused_report(struct engine *e, const struct launch *launch, const struct workload_outcome *refusal) {
    struct workload_update update = {.state = refusal->state, .reason = refusal->reason};
    (void)snprintf(update.text, sizeof update.text, "%s", refusal->text);
    CHECK(task_state_terminal(refusal->state));
    for (size_t i = 0; i < launch->task_n; i++) {
        const struct launch_key *key = &launch->tasks[i].key;
        log_event(LOG_WARN, "launch_refused", "framework=%s task=%s %s", key->framework_id, key->task_id,
                  refusal->text);
        struct instance *task = task_table_find(e->tasks, key) ? NULL : unstarted_end(e, key, &update);
        if (task && launch->tasks[i].info) (void)executors_add(e->executors, task, &launch->tasks[i]);
    }
}

/* True if the launch came before. Its latest update is reported again. */
static bool known(struct engine *e, const struct launch_key *key) {
    struct instance *task = task_table_find(e->tasks, key);
    const struct journal_entry *entry = task ? NULL : journal_find(e->store->journal, key);
    if (task) reporter_repeat(e->reporter, task);
    if (entry && entry->settled) settled_report(e, entry, REASON_KILLED_DURING_LAUNCH);
    return task || entry;
}

void engine_launch(struct engine *e, struct launch *launch) {
    struct workload_outcome refusal = {0};
    CHECK(launch->task_n > 0);
    e->stats.launches++;
    if (known(e, &launch->tasks[0].key))
        e->stats.launches_again++;
    else if (container_launch(e, launch, &refusal) != 0)
        refused_report(e, launch, &refusal);
    pending_secrets_drop(&e->secrets);
    launch_free(launch);
}

int engine_secrets(struct engine *e, const uint8_t *payload, size_t len, struct err *err) {
    return pending_secrets_take(&e->secrets, payload, len, err);
}

void engine_masters_set(struct engine *e, char *const *masters, size_t n) {
    identities_masters_set(&e->identities, masters, n);
    identities_ca_follow(&e->identities, e->options.tls);
}

void engine_restart_allow(struct engine *e, const struct launch_key *key, const struct restart_policy *policy,
                          uint32_t failures) {
    struct instance *task = task_table_find(e->tasks, key);
    pending_secrets_match(&e->secrets, &key->launch);
    if (task) local_restart_allow(task, policy, failures, e->secrets.fd);
    pending_secrets_drop(&e->secrets);
}

/* A lease that cannot be written is as good as none: the task ends with the one before, or is not started. */
void engine_lease(struct engine *e, const struct launch_key *key, uint64_t asked_ms) {
    struct instance *task = task_table_find(e->tasks, key);
    struct err err = {0};
    if (!task || !task->lease_ms || task->workload.state == WORKLOAD_ENDED) return;
    uint64_t now_ms = clock_boot_ms(), until_ms = lease_until_ms(asked_ms, now_ms, task->lease_ms);
    if (until_ms <= now_ms) return;
    if (container_dir_lease_write(e->store->work_fd, task->path, until_ms, &err) != 0)
        log_event(LOG_ERROR, "lease_not_kept", "task=%s %s", key->task_id, err.text);
    if (!task->awaits_lease) return;
    task->awaits_lease = false;
    lifecycle_start(e->lifecycle, task);
    e->flush_wanted = true;
}

void engine_lease_extend(struct engine *e, const struct launch_key *key, uint64_t asked_ms) {
    const struct instance *task = task_table_find(e->tasks, key);
    if (!task || !task->lease_ms || !runner_watches(task)) return;
    uint64_t now_ms = clock_boot_ms(), until_ms = lease_until_ms(asked_ms, now_ms, task->lease_ms);
    if (until_ms > now_ms) lease_memory_write(runner_shim_fd(task), until_ms);
}

/* ---- kill and acknowledge ---- */

void engine_kill(struct engine *e, const struct launch_key *key, uint64_t grace_ms) {
    static const struct workload_update unknown = {
        .state = TASK_KILLED, .reason = REASON_KILLED_DURING_LAUNCH, .text = "Killed before it was started"};
    struct instance *task = task_table_find(e->tasks, key);
    const struct journal_entry *entry = task ? NULL : journal_find(e->store->journal, key);
    if (entry && entry->settled)
        settled_report(e, entry, REASON_NONE);
    else if (!task)
        unstarted_end(e, key, &unknown);
    else if (task->workload.state == WORKLOAD_ENDED)
        reporter_due(e->reporter, task);
    else if (!executors_kill(e->executors, task, grace_ms))
        lifecycle_kill(e->lifecycle, task, grace_ms);
}

void engine_time_limit_set(struct engine *e, const struct launch_key *key, uint64_t limit_ms) {
    struct instance *task = task_table_find(e->tasks, key);
    if (task && task->workload.batch) lifecycle_time_limit_set(e->lifecycle, task, limit_ms);
}

void engine_ack(struct engine *e, const struct launch_key *key, const uint8_t uuid[16]) {
    static const uint8_t everything[16];
    struct instance *task = task_table_find(e->tasks, key);
    const struct update *head;
    if (!task) return;
    if (task->workload.state == WORKLOAD_ENDED && memcmp(uuid, everything, sizeof everything) == 0) {
        while ((head = updates_head(&task->updates)) != NULL) {
            uint8_t each[16];
            memcpy(each, head->uuid, sizeof each);
            (void)reporter_ack(e->reporter, task, each);
        }
    } else if (!reporter_ack(e->reporter, task, uuid)) {
        return; /* it was acknowledged before */
    }
    local_restart_acknowledged(task);
    if (updates_settled(&task->updates))
        forget(e, task);
    else
        reporter_due(e->reporter, task);
}

void engine_pump(struct engine *e) {
    reporter_pump(e->reporter);
}

void engine_report_all(struct engine *e) {
    reporter_all(e->reporter);
}

void engine_force_all(struct engine *e) {
    for (struct instance *task = NULL; (task = task_table_next(e->tasks, task));)
        runner_signal(task, SHIM_FORCE);
}

void engine_halt(struct engine *e, enum halt halt, bool drains) {
    e->halt = halt;
    host_watch_judge(e->host); /* The leader hears this first, so it puts no replacement here. */
    if (!halt) return;
    executors_halt(e->executors, halt);
    for (struct instance *task = NULL; (task = task_table_next(e->tasks, task));)
        if (!executor_id_of(task->key.task_id) && !(task->parent && task->parent->custom))
            lifecycle_halt(e->lifecycle, task, halt, UINT64_MAX, drains);
}

void engine_report_again(struct engine *e, bool only_healthy_copies) {
    for (struct instance *task = NULL; (task = task_table_next(e->tasks, task));) {
        if (engine_task_busy(task)) continue;
        if (!only_healthy_copies || (task->copy && task->updates.acked.health == HEALTH_GOOD))
            reporter_repeat(e->reporter, task);
    }
}

/* ---- what is known ---- */

bool engine_task_busy(const struct instance *task) {
    return updates_head(&task->updates) || !task->updates.has_acked;
}

uint32_t engine_task_state(const struct instance *task) {
    return task->updates.latest;
}

struct hash128 engine_digest(const struct engine *e) {
    struct hash128 sum = {0, 0};
    for (const struct instance *t = task_table_next(e->tasks, NULL); t; t = task_table_next(e->tasks, t))
        if (!engine_task_busy(t))
            sum = hash128_add(sum,
                              task_digest(t->key.framework_id, t->key.task_id, t->key.launch, t->updates.acked.state));
    return sum;
}

size_t engine_live(const struct engine *e) {
    size_t n = 0;
    for (const struct instance *t = task_table_next(e->tasks, NULL); t; t = task_table_next(e->tasks, t))
        n += t->workload.state != WORKLOAD_ENDED;
    return n;
}

struct executors *engine_executors(const struct engine *e) {
    return e->executors;
}

struct local_restarts *engine_local_restarts(const struct engine *e) {
    return lifecycle_local_restarts(e->lifecycle);
}

const struct room *engine_room(const struct engine *e) {
    return host_watch_room(e->host);
}

const struct task_table *engine_tasks(const struct engine *e) {
    return e->tasks;
}

const struct engine_stats *engine_stats(const struct engine *e) {
    return &e->stats;
}

const struct reporter_stats *engine_report_stats(const struct engine *e) {
    return reporter_stats(e->reporter);
}

const struct lifecycle_stats *engine_task_stats(const struct engine *e) {
    return lifecycle_stats(e->lifecycle);
}

/* ---- start and end of the process ---- */

static int on_resumed(void *ctx, const char *path, const struct launch_task *launched, struct updates *updates) {
    struct engine *e = ctx;
    struct instance *task = task_table_add(e->tasks, &launched->key, path);
    if (!task) return ERR_NOMEM;
    task->cards = container_dir_gpus(e->store->work_fd, path);
    task->cpu_mask = container_dir_cpu_mask(e->store->work_fd, path);
    task->updates = *updates;
    updates_init(updates);
    (void)describe(task, launched); /* if memory runs out, the task runs on with fewer details */
    if (launched->batch) container_dir_time_limit(e->store->work_fd, path, &task->completion_ms);
    (void)volumes_claimed(e, task, launched); /* without memory, its shim's locks still tell */
    if (e->options.fabric) fabric_task_add(e->options.fabric, task, launched);
    if (!executors_resume(e->executors, task, launched)) lifecycle_resume(e->lifecycle, task);
    return 0;
}

static void on_kept(void *ctx, const struct launch_key *key, const char *path, uint64_t ended_wall_ms, bool spare) {
    retention_keep(((struct engine *)ctx)->retention, key, path, ended_wall_ms, spare);
}

static void on_noted(void *ctx, const struct launch_key *key) {
    struct engine *e = ctx;
    const struct workload_update update = {
        .state = TASK_LOST,
        .reason = REASON_AGENT_RESTARTED,
        .text = "Cannot determine whether the task started: the task directory is missing"};
    if (!task_table_find(e->tasks, key)) ended_add(e, key, &update, NULL);
}

static int recover(struct engine *e, struct err *err) {
    static const struct recovery_callbacks callbacks = {on_resumed, on_kept, on_noted};
    struct recovery_counts counts;
    int rc = recovery_run(e->store, &callbacks, e, &counts, err);
    if (rc == 0) rc = executors_settle(e->executors, err);
    if (rc == 0 && e->failed) rc = err_set(err, ERR_IO, "disk failure during task recovery");
    if (rc) return rc;
    e->stray_gpus = counts.stray_gpus;
    const struct lifecycle_stats *stats = lifecycle_stats(e->lifecycle);
    log_event(LOG_INFO, "recovered",
              "adopted=%" PRIu64 " ended=%" PRIu64 " kept=%zu taken_back=%zu lost=%" PRIu64 " damaged=%zu rebooted=%d",
              stats->adopted, stats->recovered_ended, counts.kept, counts.taken_back, reporter_stats(e->reporter)->lost,
              counts.damaged, e->store->rebooted);
    return 0;
}

static void parts_free(struct engine *e) {
    identities_done(&e->identities);
    pending_secrets_drop(&e->secrets);
    executors_free(e->executors);
    if (e->lifecycle) lifecycle_free(e->lifecycle);
    if (e->retention) retention_free(e->retention);
    host_watch_free(e->host);
    reporter_free(e->reporter);
    task_table_free(e->tasks);
    free(e);
}

/* Only the last part opens libuv handles, so the others can be freed at once after a failure. */
static int parts_open(struct engine *e, struct err *err) {
    const struct engine_options *o = &e->options;
    e->tasks = task_table_new();
    if (!e->tasks) return err_set(err, ERR_NOMEM, "out of memory");
    const struct reporter_options reporter = {
        .store = o->store, .tasks = e->tasks, .ip = o->ip, .send = on_send, .on_due = on_report_due, .ctx = e};
    const struct host_watch_options host = {.store = o->store,
                                            .tasks = e->tasks,
                                            .halt = &e->halt,
                                            .tasks_max = o->tasks_max,
                                            .few_files = o->few_files,
                                            .kept_max = o->kept_max,
                                            .on_changed = on_host_changed,
                                            .ctx = e};
    const struct retention_options retention = {.loop = o->loop,
                                                .work_fd = o->store->work_fd,
                                                .tasks = e->tasks,
                                                .kept_max = o->kept_max,
                                                .kept_age_ms = o->kept_age_ms,
                                                .on_removed = on_removed,
                                                .ctx = e};
    e->reporter = reporter_new(&reporter);
    e->host = host_watch_new(&host);
    e->retention = retention_new(&retention);
    if (!e->reporter || !e->host || !e->retention) return err_set(err, ERR_NOMEM, "out of memory");
    const struct lifecycle_options lifecycle = {.loop = o->loop,
                                                .net = o->net,
                                                .store = o->store,
                                                .tasks = e->tasks,
                                                .scope = o->scope,
                                                .containment = o->containment,
                                                .endpoint = o->endpoint,
                                                .reporter = e->reporter,
                                                .host = e->host,
                                                .may_start = may_start,
                                                .ctx = e};
    int rc = lifecycle_open(&lifecycle, &e->lifecycle, err);
    const struct executors_options executors = {.store = o->store,
                                                .lifecycle = e->lifecycle,
                                                .reporter = e->reporter,
                                                .timeout_ms = o->executor_timeout_ms,
                                                .on_due = on_report_due,
                                                .ctx = e};
    if (rc == 0) e->executors = executors_new(&executors);
    return rc;
}

int engine_open(const struct engine_options *options, struct engine **ret, struct err *err) {
    CHECK(options->loop && options->store && options->send && options->on_room_changed && options->on_fatal);
    struct engine *e = calloc(1, sizeof *e);
    if (!e) return err_set(err, ERR_NOMEM, "out of memory");
    e->options = *options;
    e->store = options->store;
    int rc = parts_open(e, err);
    if (rc) {
        if (e->retention) retention_close(e->retention);
        parts_free(e);
        return rc;
    }
    (void)uv_check_init(options->loop, &e->turn_check);
    (void)uv_timer_init(options->loop, &e->second_timer);
    (void)uv_timer_init(options->loop, &e->gather_timer);
    e->turn_check.data = e->gather_timer.data = e->second_timer.data = e;
    (void)uv_check_start(&e->turn_check, on_turn);
    const struct reclaimable_options reclaimable = {.loop = options->loop,
                                                    .store = e->store,
                                                    .room = host_watch_room(e->host),
                                                    .tasks = e->tasks,
                                                    .retention = e->retention,
                                                    .surplus = options->surplus_images,
                                                    .points = options->points};
    const struct disk_eviction_options eviction = {.loop = options->loop,
                                                   .work_fd = e->store->work_fd,
                                                   .tasks = e->tasks,
                                                   .volumes = options->volumes,
                                                   .lifecycle = e->lifecycle};
    e->reclaim = reclaim_new(&reclaimable, &eviction, on_starts_allowed, e);
    (void)uv_timer_start(&e->second_timer, on_second, 1000, 1000);
    uint64_t began_us = clock_mono_us();
    rc = recover(e, err);
    e->stats.recovery_us = clock_mono_us() - began_us;
    if (rc)
        engine_close(e);
    else
        lifecycle_tick(e->lifecycle, host_watch_tick(e->host)); /* before the first Hello */
    *ret = e;
    return rc;
}

void engine_close(struct engine *e) {
    struct err err = {0};
    CHECK(!e->closing);
    e->closing = true;
    if (!e->failed && journal_sync(e->store->journal, &err) != 0)
        log_event(LOG_WARN, "journal_sync", "%s", err.text); /* settled records only: they are found again */
    lifecycle_close(e->lifecycle);
    retention_close(e->retention);
    uv_close((uv_handle_t *)&e->turn_check, NULL);
    if (e->reclaim) reclaim_close(e->reclaim);
    e->reclaim = NULL;
    uv_close((uv_handle_t *)&e->second_timer, NULL);
    uv_close((uv_handle_t *)&e->gather_timer, NULL);
}

void engine_free(struct engine *e) {
    CHECK(e->closing);
    parts_free(e);
}
