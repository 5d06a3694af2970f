/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/round.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/history/proxy_scrape.h"
#include "agent/lifecycle/runner.h"
#include "agent/volumes/writers.h"
#include "base/clock.h"
#include "wire/overlay/netview.h"

#define ARENA_BYTES        (256u << 20)
#define NEW_TASK_MS        (UINT64_C(3) * USAGE_INTERVAL_MS)
#define SERVICE_NAME_BYTES 64 /* A service's name is a DNS label. */

/* ---- on the event loop ---- */

static const char *text_keep(struct round *round, const char *text) {
    return arena_strndup(&round->arena, text, strlen(text));
}

/* The ID of a copy begins with the name of its service. */
static struct series_key key_of(struct round *round, const struct instance *task) {
    const char *id = task->key.task_id, *role = text_keep(round, task->role && *task->role ? task->role : "*");
    const size_t len = strspn(id, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (!task->copy || len == 0 || len >= SERVICE_NAME_BYTES || id[len] != '.')
        return (struct series_key){SERIES_TASKS, role, ""};
    return (struct series_key){SERIES_SERVICE, role, arena_strndup(&round->arena, id, len)};
}

static uint64_t paused_ms(const struct instance *task, uint64_t now_ms) {
    const struct writer_pause *pause = claim_pause(task);
    if (!pause) return 0;
    return pause->total_ms + (pause->active ? now_ms - pause->changed_ms : 0);
}

static void task_add(struct round *round, const struct instance *task) {
    struct round_task *t = &round->tasks[round->task_count++];
    *t = (struct round_task){.key = key_of(round, task),
                             .framework_id = text_keep(round, task->key.framework_id),
                             .path = text_keep(round, task->path),
                             .shim = {.pid = runner_shim_pid(task), .counts_io = true},
                             .up_ms = task->workload.up_ms,
                             .is_adopted = task->ordered_us == 0,
                             .has_own_network = task->own_network,
                             .proxy_fd = -1};
    container_id_make(&task->key, t->container);
    t->reading.counters[USAGE_PAUSED] = paused_ms(task, round->mono_ms);
    if (fabric_task_is_proxy(task) && task->own_network) t->proxy_fd = fcntl(runner_shim_fd(task), F_DUPFD_CLOEXEC, 0);
}

static void site_add(void *ctx, const char *service, const char *role) {
    struct round *round = ctx;
    round->sites = array_grow(round->sites, round->site_count, sizeof *round->sites);
    round->sites[round->site_count++] =
        (struct series_key){SERIES_SERVICE, text_keep(round, role), text_keep(round, service)};
}

/* The copies of a service can share volumes, so only the first one counts them. */
static void volumes_add(struct round *round, const struct volumes *volumes, struct round_task *t) {
    for (const struct round_task *other = round->tasks; other < t; other++)
        if (other->reading.gauges[USAGE_VOLUMES] && strcmp(other->key.name, t->key.name) == 0) return;
    t->reading.gauges[USAGE_VOLUMES] = volumes_service_bytes(volumes, t->key.name) >> 10;
}

struct round *round_new(const struct round_sources *sources) {
    struct round *round = calloc(1, sizeof *round);
    bool has_proxy = false;
    if (!round) return NULL;
    arena_init(&round->arena, ARENA_BYTES);
    round->groups = *sources->groups;
    round->mono_ms = clock_mono_ms();
    round->tasks = arena_alloc(&round->arena, task_table_count(sources->tasks) * sizeof *round->tasks);
    for (const struct instance *task = NULL; !round->arena.error && (task = task_table_next(sources->tasks, task));) {
        if (!task->path || task->workload.state != WORKLOAD_RUNNING || runner_shim_pid(task) <= 0) continue;
        task_add(round, task);
        struct round_task *t = &round->tasks[round->task_count - 1];
        has_proxy |= t->proxy_fd >= 0;
        if (!round->arena.error && t->key.kind == SERIES_SERVICE && claim_pause(task))
            volumes_add(round, sources->volumes, t);
    }
    if (has_proxy) fabric_sites_visit(sources->fabric, site_add, round);
    if (!round->arena.error) return round;
    round_free(round);
    return NULL;
}

void round_free(struct round *round) {
    if (!round) return;
    for (size_t i = 0; i < round->task_count; i++) {
        if (round->tasks[i].proxy_fd >= 0) (void)close(round->tasks[i].proxy_fd);
        router_counters_done(&round->tasks[i].routers);
    }
    free(round->sites);
    arena_done(&round->arena);
    free(round);
}

/* ---- on a worker thread ---- */

struct interval {
    uint64_t start_s, length_ms;
    struct buf *records; /* NULL in the first round */
};

static int task_order(const void *a, const void *b) {
    return strcmp(((const struct round_task *)a)->container, ((const struct round_task *)b)->container);
}

static int site_order(const void *a, const void *b) {
    return strcmp(((const struct series_key *)a)->name, ((const struct series_key *)b)->name);
}

static struct history_sample sample_of(const struct interval *interval, const struct reading *now,
                                       const struct reading *before) {
    struct history_sample sample = {.start_s = interval->start_s};
    for (size_t m = 0; m < USAGE_METRICS; m++) {
        sample.totals[m] = (now->gauges[m] * interval->length_ms + 500) / 1000;
        if (now->counters[m] > before->counters[m]) sample.totals[m] += now->counters[m] - before->counters[m];
    }
    return sample;
}

static void sample_append(const struct interval *interval, const struct series_key *key,
                          const struct history_sample *sample) {
    if (interval->records) history_record_append(interval->records, key, HISTORY_INTERVAL_S, sample, 1);
}

/* Returns the task's entry in the previous round, unless the task has been restarted since. */
static struct round_task *task_before(const struct round *before, const struct round_task *t, bool *ret_restarted) {
    struct round_task *last = NULL;
    if (before && before->task_count) last = bsearch(t, before->tasks, before->task_count, sizeof *t, task_order);
    *ret_restarted = last && last->up_ms != t->up_ms;
    return last && !*ret_restarted && last->is_measured ? last : NULL;
}

static bool task_read(struct round_task *t, struct process_list *processes, const struct cgroup_host *groups) {
    struct task_usage usage;
    if (!task_usage_measure(processes, &t->shim, groups, t->container, &usage)) return false;
    t->memory_kb = usage.held_bytes >> 10;
    t->reading.gauges[USAGE_MEMORY] = t->memory_kb;
    t->reading.gauges[USAGE_COPIES] = 1000;
    t->reading.counters[USAGE_CPU] = (uint64_t)((usage.user_s + usage.system_s) * 1000 + 0.5);
    t->reading.counters[USAGE_DISK_READ] = usage.read_bytes >> 10;
    t->reading.counters[USAGE_DISK_WRITTEN] = usage.written_bytes >> 10;
    t->reading.counters[USAGE_THROTTLED] = task_usage_throttled_ms(groups, t->container);
    if (t->has_own_network) namespace_traffic_read(t->shim.pid, &t->reading);
    return true;
}

static void task_measure(struct round_task *t, const struct round_task *last, bool is_new,
                         const struct interval *interval) {
    struct reading base = last ? last->reading : t->reading;
    /* The other counters of a new task include the preparation of its container, so they count from now on. */
    if (is_new) base.counters[USAGE_CPU] = 0;
    if (is_new && t->key.kind == SERIES_SERVICE) t->reading.counters[USAGE_STARTS] = 1;
    /* A sum over processes dips while one of them is being reaped. */
    for (size_t m = 0; m < USAGE_METRICS; m++)
        if (t->reading.counters[m] < base.counters[m]) t->reading.counters[m] = base.counters[m];
    const struct history_sample sample = sample_of(interval, &t->reading, &base);
    t->cpu_ms = sample.totals[USAGE_CPU];
    sample_append(interval, &t->key, &sample);
}

static void routers_append(const struct round *round, const struct router_counters *now,
                           const struct router_counters *before, const struct interval *interval) {
    char service[ROUTER_NAME_BYTES];
    const struct series_key wanted = {.name = service};
    for (size_t i = 0; i < now->count && round->site_count > 0; i++) {
        struct history_sample sample = {.start_s = interval->start_s};
        memcpy(service, now->items[i].name, sizeof service);
        service[strcspn(service, ":")] = '\0';
        router_counter_gain(&now->items[i], before, &sample);
        const struct series_key *site = bsearch(&wanted, round->sites, round->site_count, sizeof wanted, site_order);
        if (site && sample.totals[USAGE_REQUESTS] > 0) sample_append(interval, site, &sample);
    }
}

/* After a failed scrape, the next one also counts the requests of this interval. */
static void proxy_measure(const struct round *round, struct round_task *t, struct round_task *last, bool is_new,
                          const struct interval *interval) {
    static const struct router_counters none;
    const bool has_base = is_new || (last && last->has_routers);
    if (proxy_scrape(t->proxy_fd, &t->routers)) {
        t->has_routers = true;
        if (has_base) routers_append(round, &t->routers, last ? &last->routers : &none, interval);
    } else if (has_base) {
        t->has_routers = true;
        if (last) t->routers = last->routers;
        if (last) last->routers = none;
    }
    (void)close(t->proxy_fd);
    t->proxy_fd = -1;
}

void round_measure(struct round *round, struct round *before, int work_fd, const struct disk_room *disk,
                   uint64_t start_s, struct buf *ret_records) {
    const struct series_key machine = {SERIES_MACHINE, "", ""};
    struct interval interval = {.start_s = start_s};
    if (before) {
        interval = (struct interval){start_s, round->mono_ms - before->mono_ms, ret_records};
        round->meter = before->meter;
    }
    machine_read(&round->meter, disk, &round->machine);
    const struct history_sample sample = sample_of(&interval, &round->machine, &(before ? before : round)->machine);
    sample_append(&interval, &machine, &sample);

    struct process_list *processes = round->task_count ? process_list_read() : NULL;
    qsort(round->tasks, round->task_count, sizeof *round->tasks, task_order);
    if (round->site_count) qsort(round->sites, round->site_count, sizeof *round->sites, site_order);
    for (struct round_task *t = round->tasks; t < round->tasks + round->task_count; t++) {
        bool is_restarted;
        struct round_task *last = task_before(before, t, &is_restarted);
        const bool is_young = !t->is_adopted && t->up_ms + NEW_TASK_MS >= round->mono_ms;
        const bool is_new = is_restarted || (!last && is_young);
        if (last)
            t->shim = last->shim;
        else
            container_dir_ticks_before(work_fd, t->path, &t->shim.user_before, &t->shim.system_before);
        t->is_measured = task_read(t, processes, &round->groups);
        if (t->is_measured) task_measure(t, last, is_new, &interval);
        if (t->proxy_fd >= 0) proxy_measure(round, t, last, is_new, &interval);
    }
    process_list_free(processes);
}
