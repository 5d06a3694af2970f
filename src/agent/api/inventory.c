/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/inventory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/lifecycle/disk_limits.h"
#include "agent/store/container_launch.h"
#include "base/clock.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"
#include "wire/resources_task.h"
#include "wire/resources_use.h"

#define ARENA_BYTES_MAX (64u << 20)
#define STATUSES_MAX    8

static char *text_keep(struct inventory *all, const char *text) {
    return arena_strndup(&all->arena, text, strlen(text));
}

static struct inventory_row *row_add(struct inventory *all, const struct launch_key *key, const char *path,
                                     enum stage stage) {
    struct inventory_row *row = &all->rows[all->count++];
    *row = (struct inventory_row){.key = {text_keep(all, key->framework_id), text_keep(all, key->task_id), key->launch},
                                  .path = text_keep(all, path),
                                  .stage = stage};
    return row;
}

static int row_order(const void *a, const void *b) {
    const struct launch_key *x = &((const struct inventory_row *)a)->key, *y = &((const struct inventory_row *)b)->key;
    int order = strcmp(x->framework_id, y->framework_id);
    if (order == 0) order = (x->launch.index < y->launch.index) - (x->launch.index > y->launch.index);
    return order ? order : strcmp(x->task_id, y->task_id);
}

bool inventory_take(struct inventory *ret, const struct store *store, const struct task_table *tasks,
                    const struct cgroup_host *groups) {
    *ret = (struct inventory){.work_fd = store->work_fd, .groups = *groups};
    arena_init(&ret->arena, ARENA_BYTES_MAX);
    ret->work = text_keep(ret, store->work);
    ret->agent_id = text_keep(ret, store->agent_id);
    ret->rows = arena_alloc(&ret->arena, (task_table_count(tasks) + kept_count(tasks)) * sizeof *ret->rows);
    if (!ret->rows) return false;
    for (const struct instance *t = NULL; (t = task_table_next(tasks, t));) {
        if (!t->path) continue; /* it was refused, and never had a container */
        struct inventory_row *row =
            row_add(ret, &t->key, t->path, task_state_terminal(t->updates.latest) ? STAGE_TERMINATED : STAGE_LIVE);
        row->state = t->updates.latest;
        row->limits = resources_limits(&t->resources);
        if (t->parent) row->parent = t->parent->launch;
        row->disk_measured = disk_limits_used(t, &row->disk_used);
    }
    for (const struct kept *k = NULL; (k = kept_next(tasks, k));)
        row_add(ret, &k->key, k->path, STAGE_COMPLETED)->state = TASK_UNKNOWN;
    if (ret->arena.error) return false;
    qsort(ret->rows, ret->count, sizeof *ret->rows, row_order);
    return true;
}

void inventory_done(struct inventory *all) {
    process_list_free(all->processes);
    arena_done(&all->arena);
}

bool inventory_next_framework(const struct inventory *all, bool completed, struct span *span) {
    while (span->end < all->count) {
        const char *id = all->rows[span->end].key.framework_id;
        unsigned stages = 0;
        for (span->begin = span->end; span->end < all->count && !strcmp(all->rows[span->end].key.framework_id, id);
             span->end++)
            stages |= all->rows[span->end].stage;
        if ((stages == STAGE_COMPLETED) == completed) return true;
    }
    return false;
}

/* ---- one container ---- */

struct loaded { /* what a struct shown points to */
    struct shown shown;
    struct launch *launch;
    struct task_view_message view;
    Mesos__V1__FrameworkInfo framework;
    Mesos__V1__TaskStatus *statuses[STATUSES_MAX];
};

/* A status replaces the one before if it has the same state, as in Mesos. */
static void status_take(void *ctx, const struct update *update) {
    struct loaded *l = ctx;
    Mesos__V1__Task *task = &l->view.task;
    Mesos__V1__TaskStatus *status =
        protobuf_load(&mesos__v1__task_status__descriptor, update->status, update->len, &l->launch->arena);
    if (!status) return;
    status->has_data = false; /* It is for the framework only. */
    size_t n = task->n_statuses;
    if (n == STATUSES_MAX || (n > 0 && l->statuses[n - 1]->state == status->state)) task->n_statuses--;
    l->statuses[task->n_statuses++] = status;
    l->shown.status = status->container_status;
    if (l->shown.row->stage == STAGE_COMPLETED) task->state = status->state;
}

static void task_load(struct loaded *l, const struct inventory *all, const struct inventory_row *row) {
    const struct launch_task *launched = &l->launch->tasks[0];
    Mesos__V1__Task *task = l->shown.task = &l->view.task;
    (void)task_view_of(launched->info, &l->view);
    task_view_conceal(task);
    l->view.id.value = (char *)row->key.task_id;
    l->view.framework.value = (char *)row->key.framework_id;
    l->view.agent.value = all->agent_id;
    task->name = launched->info->name;
    task->state = (Mesos__V1__TaskState)row->state;
    task->statuses = l->statuses;
    (void)resources_to_mesos(&launched->resources, l->shown.role, &l->launch->arena, &task->n_resources,
                             &task->resources);
    task_dir_updates_each(all->work_fd, row->path, row->key.task_id, status_take, l);
}

static void framework_load(struct loaded *l) {
    const Conclave__Link__Launch *order = l->launch->order;
    Mesos__V1__FrameworkInfo *info = protobuf_load(&mesos__v1__framework_info__descriptor, order->framework_info.data,
                                                   order->framework_info.len, &l->launch->arena);
    if (!info) {
        info = &l->framework;
        mesos__v1__framework_info__init(info);
        info->name = order->framework_name ? order->framework_name : order->framework_id;
        info->role = (char *)l->shown.role;
    }
    info->user = order->user;
    info->id = &l->view.framework;
    l->shown.framework = info;
}

static bool row_write(struct inventory *all, const struct inventory_row *row, shown_write write, void *writer) {
    struct loaded l = {.shown = {.row = row, .inventory = all}};
    struct shown *s = &l.shown;
    struct err err;
    if (container_launch_load(all->work_fd, row->path, &l.launch, &err)) return false;
    s->launch = l.launch;
    s->role = l.launch->order->role ? l.launch->order->role : "*";
    task_load(&l, all, row);
    framework_load(&l);
    container_id_make(&row->key, s->container);
    if (l.launch->tasks[0].executor)
        (void)snprintf(s->executor_name, sizeof s->executor_name, "%s", launch_key_name(&row->key));
    else
        (void)snprintf(s->executor_name, sizeof s->executor_name, "Command Executor (Task: %s)", row->key.task_id);
    (void)snprintf(s->directory, sizeof s->directory, "%s/slaves/%s/frameworks/%s/executors/%s/runs/%s", all->work,
                   all->agent_id, row->key.framework_id, launch_key_name(&row->key), s->container);
    write(writer, s);
    launch_free(l.launch);
    return true;
}

void inventory_each(struct inventory *all, struct span span, unsigned stages, shown_write write, void *writer) {
    for (size_t i = span.begin; i < span.end; i++)
        if (all->rows[i].stage & stages) (void)row_write(all, &all->rows[i], write, writer);
}

bool inventory_first(struct inventory *all, struct span span, shown_write write, void *writer) {
    for (size_t i = span.begin; i < span.end; i++)
        if (row_write(all, &all->rows[i], write, writer)) return true;
    return false;
}

/* The task belongs to the newest executor of that name which is not newer than itself. */
static void parent_find(void *framework, const struct shown *s) {
    const struct span *span = framework;
    struct inventory_row *rows = s->inventory->rows;
    for (size_t i = span->begin; s->task->executor_id && i < span->end; i++) {
        const char *id = executor_id_of(rows[i].key.task_id);
        if (!id || strcmp(id, s->task->executor_id->value) != 0 || rows[i].key.launch.index > s->row->key.launch.index)
            continue;
        rows[s->row - rows].parent = rows[i].key.launch;
        return;
    }
}

void inventory_parents_find(struct inventory *all, struct span framework) {
    bool has_executor = false;
    for (size_t i = framework.begin; i < framework.end; i++)
        has_executor |= executor_id_of(all->rows[i].key.task_id) != NULL;
    if (has_executor) inventory_each(all, framework, STAGE_COMPLETED, parent_find, &framework);
}

#define SET(message, field, known, value) ((message)->has_##field = (known), (message)->field = (value))

/* A custom executor's container also has the resources of its tasks. */
static struct resources_limits limits_of(const struct shown *s) {
    struct resources_limits sum = resources_limits(&s->launch->resources);
    for (size_t i = 0; executor_is_custom(s->launch->tasks[0].executor) && i < s->inventory->count; i++) {
        const struct inventory_row *row = &s->inventory->rows[i];
        if (row->stage != STAGE_LIVE || memcmp(&row->parent, &s->row->key.launch, sizeof row->parent) != 0) continue;
        sum.cpu_milli += row->limits.cpu_milli;
        sum.mem_bytes += row->limits.mem_bytes;
        sum.disk_bytes += row->limits.disk_bytes;
    }
    return sum;
}

/* A task's resources are its limits, unless it names others. An infinite one is left out. */
static void limits_set(const struct shown *s, Mesos__V1__ResourceStatistics *ret) {
    const struct resources_limits asked = limits_of(s);
    struct task_limits own = {0};
    (void)task_limits_read(s->launch->tasks[0].info, &own, NULL);
    uint64_t cpu_milli = own.cpu_milli ? own.cpu_milli : asked.cpu_milli;
    uint64_t mem_bytes = own.mem_bytes ? own.mem_bytes : asked.mem_bytes;
    SET(ret, cpus_limit, cpu_milli != UINT64_MAX, (double)cpu_milli / 1000);
    SET(ret, mem_limit_bytes, mem_bytes != 0 && mem_bytes != UINT64_MAX, mem_bytes);
    SET(ret, mem_soft_limit_bytes, asked.mem_bytes != 0, asked.mem_bytes);
    SET(ret, disk_limit_bytes, asked.disk_bytes != 0, asked.disk_bytes);
}

bool shown_measure(const struct shown *s, Mesos__V1__ResourceStatistics *ret) {
    struct inventory *all = s->inventory;
    struct task_usage usage;
    if (!all->processes) all->processes = process_list_read();
    struct task_shim shim = {.pid = container_dir_shim(all->work_fd, s->row->path)};
    container_dir_ticks_before(all->work_fd, s->row->path, &shim.user_before, &shim.system_before);
    if (!task_usage_measure(all->processes, &shim, &all->groups, s->container, &usage)) return false;
    mesos__v1__resource_statistics__init(ret);
    ret->timestamp = (double)clock_wall_ms() / 1000;
    SET(ret, processes, true, usage.processes);
    SET(ret, threads, true, usage.threads);
    SET(ret, cpus_user_time_secs, true, usage.user_s);
    SET(ret, cpus_system_time_secs, true, usage.system_s);
    SET(ret, mem_rss_bytes, true, usage.rss_bytes);
    SET(ret, mem_anon_bytes, true, usage.held_bytes);
    SET(ret, mem_total_bytes, usage.total_bytes != 0, usage.total_bytes);
    limits_set(s, ret);
    SET(ret, disk_used_bytes, s->row->disk_measured, s->row->disk_used);
    return true;
}
