/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/service_use.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/host/task_usage.h"
#include "agent/task/status.h"
#include "base/check.h"
#include "base/clock.h"
#include "wire/prometheus.h"

#define STEP_MS    10000
#define POINTS     360
#define NAME_BYTES 64 /* A service's name is a label of DNS. */

struct point {
    uint32_t step; /* the wall clock in steps; 0: it is unused */
    uint32_t cpu_milli, memory_kb, volumes_mb;
};

struct usage { /* of one service */
    char name[NAME_BYTES], framework_id[ID_BYTES_MAX + 1];
    double cpu_s;
    uint64_t memory_bytes;
    uint32_t step;               /* at which it last had a copy */
    struct point points[POINTS]; /* a ring, by step */
};

struct sample { /* of one copy */
    char container[CONTAINER_ID_TEXT], path[CONTAINER_PATH_MAX];
    struct usage *of;
    bool adopted;   /* An earlier agent has counted what it used before. */
    uint64_t up_ms; /* Each run of a restarted copy counts its processor time from 0. */
    bool measured;
    double cpu_s;
    uint64_t memory_bytes;
};

struct round {
    struct sample *samples; /* by container */
    size_t count;
    uint64_t mono_ms;
};

struct service_use {
    const struct agent_api_options *options;
    uv_timer_t timer;
    uv_work_t work;
    bool working, closing; /* While it works, the pool owns `now` and `groups`. */
    struct cgroup_host groups;
    uint32_t step;
    struct round now, before;
    struct usage *services[SERVICE_USE_MAX]; /* by name */
    size_t count;
};

/* ---- the table of services ---- */

/* Returns where the service is, or would be. */
static size_t place_of(const struct service_use *u, const char *name) {
    size_t low = 0, high = u->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (strcmp(u->services[middle]->name, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Drops the services that have had no copy for so many steps. */
static void idle_drop(struct service_use *u, uint32_t steps) {
    size_t kept = 0;
    for (size_t i = 0; i < u->count; i++) {
        if (u->step - u->services[i]->step < steps)
            u->services[kept++] = u->services[i];
        else
            free(u->services[i]);
    }
    u->count = kept;
}

/* The id of a copy begins with the name of its service. Returns NULL if there is no room for a new one. */
static struct usage *usage_get(struct service_use *u, const struct launch_key *copy) {
    char name[NAME_BYTES];
    size_t len = strspn(copy->task_id, "abcdefghijklmnopqrstuvwxyz0123456789-");
    if (len == 0 || len >= sizeof name || copy->task_id[len] != '.') return NULL;
    (void)snprintf(name, sizeof name, "%.*s", (int)len, copy->task_id);
    size_t at = place_of(u, name);
    if (at == u->count || strcmp(u->services[at]->name, name) != 0) {
        struct usage *fresh = u->count < SERVICE_USE_MAX ? calloc(1, sizeof *fresh) : NULL;
        if (!fresh) return NULL;
        memmove(u->services + at + 1, u->services + at, (u->count++ - at) * sizeof(struct usage *));
        u->services[at] = fresh;
    }
    struct usage *found = u->services[at];
    if (strcmp(found->framework_id, copy->framework_id) != 0) { /* It is new, or another role has the name now. */
        memset(found, 0, sizeof *found);
        memcpy(found->name, name, len);
        (void)snprintf(found->framework_id, sizeof found->framework_id, "%s", copy->framework_id);
    }
    found->step = u->step;
    return found;
}

/* ---- one round of measuring ---- */

static int sample_order(const void *a, const void *b) {
    return strcmp(((const struct sample *)a)->container, ((const struct sample *)b)->container);
}

static void on_work(uv_work_t *work) {
    struct service_use *u = work->data;
    struct process_list *processes = process_list_read();
    int work_fd = u->options->store->work_fd;
    for (struct sample *s = u->now.samples; s < u->now.samples + u->now.count; s++) {
        struct task_shim shim = {.pid = container_dir_shim(work_fd, s->path)};
        struct task_usage used = {0};
        container_dir_ticks_before(work_fd, s->path, &shim.user_before, &shim.system_before);
        s->measured = task_usage_measure(processes, &shim, &u->groups, s->container, &used);
        s->cpu_s = used.user_s + used.system_s;
        s->memory_bytes = used.held_bytes;
    }
    process_list_free(processes);
    qsort(u->now.samples, u->now.count, sizeof *u->now.samples, sample_order);
}

/* Returns the processor time that the copy has used since the round before. */
static double cpu_gained(const struct round *before, struct sample *s) {
    const struct sample *last =
        before->count ? bsearch(s, before->samples, before->count, sizeof *s, sample_order) : NULL;
    if (!last) return s->adopted ? 0 : s->cpu_s;
    if (s->up_ms != last->up_ms) return s->cpu_s;
    if (s->cpu_s < last->cpu_s) s->cpu_s = last->cpu_s; /* It was not measured, or a process was just being reaped. */
    return s->cpu_s - last->cpu_s;
}

static uint32_t clamped(double value) {
    return value < UINT32_MAX ? (uint32_t)value : UINT32_MAX;
}

static void round_end(struct service_use *u) {
    uint64_t passed_ms = u->now.mono_ms > u->before.mono_ms ? u->now.mono_ms - u->before.mono_ms : 1;
    for (size_t i = 0; i < u->count; i++)
        u->services[i]->memory_bytes = 0;
    for (size_t i = 0; i < u->now.count; i++) {
        struct sample *s = &u->now.samples[i];
        double gained_s = cpu_gained(&u->before, s);
        struct point *p = &s->of->points[u->step % POINTS];
        if (!s->measured) continue;
        if (p->step != u->step) {
            uint64_t bytes = volumes_service_bytes(u->options->volumes, s->of->name);
            *p = (struct point){.step = u->step, .volumes_mb = clamped((double)bytes / (1 << 20))};
        }
        s->of->cpu_s += gained_s;
        s->of->memory_bytes += s->memory_bytes;
        p->cpu_milli = clamped(p->cpu_milli + gained_s * 1e6 / (double)passed_ms);
        p->memory_kb = clamped((double)s->of->memory_bytes / 1024);
    }
    free(u->before.samples);
    u->before = u->now;
    u->now = (struct round){0};
}

static void on_worked(uv_work_t *work, int status) {
    struct service_use *u = work->data;
    (void)status; /* nobody cancels it */
    u->working = false;
    if (!u->closing) round_end(u);
}

static void round_begin(struct service_use *u) {
    const struct task_table *tasks = engine_tasks(u->options->engine);
    size_t copies = 0;
    idle_drop(u, u->count < SERVICE_USE_MAX ? POINTS : 2);
    for (const struct instance *t = NULL; (t = task_table_next(tasks, t));)
        copies += t->copy;
    u->now =
        (struct round){.samples = copies ? calloc(copies, sizeof *u->now.samples) : NULL, .mono_ms = clock_mono_ms()};
    for (const struct instance *t = NULL; u->now.samples && (t = task_table_next(tasks, t));) {
        struct usage *of = t->copy && t->path && t->workload.state == WORKLOAD_RUNNING ? usage_get(u, &t->key) : NULL;
        if (!of) continue;
        struct sample *s = &u->now.samples[u->now.count++];
        *s = (struct sample){.of = of, .adopted = t->ordered_us == 0, .up_ms = t->workload.up_ms};
        container_id_make(&t->key, s->container);
        (void)snprintf(s->path, sizeof s->path, "%s", t->path);
    }
    u->groups = u->options->scope->groups;
    u->working = u->now.count > 0 && uv_queue_work(u->options->loop, &u->work, on_work, on_worked) == 0;
    if (!u->working) round_end(u);
}

static void on_timer(uv_timer_t *timer);

static void timer_set(struct service_use *u) {
    (void)uv_timer_start(&u->timer, on_timer, STEP_MS - clock_wall_ms() % STEP_MS, 0);
}

/* The timer may come a moment early, and then comes again. */
static void on_timer(uv_timer_t *timer) {
    struct service_use *u = timer->data;
    uint32_t step = (uint32_t)(clock_wall_ms() / STEP_MS);
    timer_set(u);
    if (u->working || step == u->step) return;
    u->step = step;
    round_begin(u);
}

/* ---- answers ---- */

void service_use_metrics(const struct service_use *u, struct buf *out) {
    static const char *const metrics[][3] = {
        {"conclave_service_cpu_seconds_total", "counter", "CPU time used by the service on this machine"},
        {"conclave_service_memory_bytes", "gauge",
         "memory used by the service on this machine, excluding the page cache"}};
    char name[64 + NAME_BYTES];
    for (size_t m = 0; m < sizeof metrics / sizeof *metrics; m++)
        for (size_t i = 0; i < u->count; i++) {
            const struct usage *s = u->services[i];
            (void)snprintf(name, sizeof name, "%s{service=\"%s\"}", metrics[m][0], s->name);
            prometheus_put(out, name, i ? NULL : metrics[m][1], metrics[m][2], m ? (double)s->memory_bytes : s->cpu_s);
        }
}

void service_use_history(const struct service_use *u, const char *framework_id, const char *service,
                         struct json_writer *w) {
    size_t at = place_of(u, service);
    const struct usage *s = at < u->count ? u->services[at] : NULL;
    bool known = s && !strcmp(s->name, service) && !strcmp(s->framework_id, framework_id);
    json_begin_object(w);
    member_u64(w, "step_ms", STEP_MS);
    member_array(w, "points");
    for (uint32_t back = POINTS; known && back-- > 0;) {
        const struct point *p = &s->points[(u->step - back) % POINTS];
        if (p->step == 0 || p->step != u->step - back) continue;
        json_begin_object(w);
        member_u64(w, "wall_ms", (uint64_t)p->step * STEP_MS);
        member_u64(w, "cpu_milli", p->cpu_milli);
        member_u64(w, "memory_bytes", (uint64_t)p->memory_kb << 10);
        member_u64(w, "volume_bytes", (uint64_t)p->volumes_mb << 20);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
}

struct service_use *service_use_open(const struct agent_api_options *options) {
    struct service_use *u = calloc(1, sizeof *u);
    if (!u) return NULL;
    u->options = options;
    u->step = (uint32_t)(clock_wall_ms() / STEP_MS);
    u->before.mono_ms = clock_mono_ms();
    (void)uv_timer_init(options->loop, &u->timer);
    u->timer.data = u->work.data = u;
    timer_set(u);
    return u;
}

void service_use_close(struct service_use *u) {
    u->closing = true;
    uv_close((uv_handle_t *)&u->timer, NULL);
}

void service_use_free(struct service_use *u) {
    CHECK(u->closing && !u->working);
    for (size_t i = 0; i < u->count; i++)
        free(u->services[i]);
    free(u->now.samples);
    free(u->before.samples);
    free(u);
}
