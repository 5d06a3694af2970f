/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shortages/shortages.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "agent/lifecycle/process_shares.h"
#include "agent/lifecycle/runner.h"
#include "agent/shortages/survey.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define QUICK_MS     2500 /* with a tick each second, every third one */
#define PAUSE_MAX_MS 300000

/* The pause after a full survey: at least `ms`, and at least `times` its CPU time. */
static const struct pause {
    uint64_t ms, times;
} healthy_pause = {15000, 200}, shortage_pause = {5000, 50}, onset_pause = {500, 10};

/* Disks have their own lane, so that a long directory walk delays no other alarm. */
enum { LANE_DISKS, LANE_KERNEL, LANES };

struct lane {
    struct shortages *owner;
    void (*run)(struct survey *survey);
    enum shortage_kind first, end;
    uint64_t started_ms, full_ended_ms;
    bool onset; /* A shortage has begun since the last full survey. */
    uv_work_t work;
    bool working; /* while true, the worker thread owns the fields below */
    uint64_t full_cpu_us;
    struct survey survey;
};

struct shortages {
    struct shortages_options options;
    atomic_bool closing;
    struct shortage_report report;
    struct lane lanes[LANES];
};

static void kernel_survey(struct survey *survey) {
    network_survey(survey);
    processes_survey(survey);
    inotify_survey(survey);
}

static void on_work(uv_work_t *work) {
    struct lane *lane = work->data;
    uint64_t before_us = clock_cpu_us();
    lane->run(&lane->survey);
    survey_release(&lane->survey);
    if (lane->survey.full) lane->full_cpu_us = clock_cpu_us() - before_us;
}

static bool is_same(const struct shortage *a, const struct shortage *b) {
    return a->active == b->active && !strcmp(a->text, b->text) && !strcmp(a->user, b->user) &&
           !strcmp(a->amount, b->amount) && !strcmp(a->detail, b->detail) && a->relieving_count == b->relieving_count &&
           !memcmp(a->relieving, b->relieving, a->relieving_count * sizeof *a->relieving);
}

static void on_worked(uv_work_t *work, int status) {
    struct lane *lane = work->data;
    struct shortages *s = lane->owner;
    bool changed = false;
    (void)status;
    lane->working = false;
    if (s->closing) return;
    if (lane->survey.full) {
        lane->full_ended_ms = clock_mono_ms();
        lane->onset = false;
    }
    for (enum shortage_kind kind = lane->first; kind < lane->end; kind++) {
        const struct shortage *found = &lane->survey.report.of[kind];
        struct shortage *published = &s->report.of[kind];
        if (is_same(found, published)) continue;
        lane->onset |= found->active && !published->active && !lane->survey.full;
        if (*found->user && strcmp(found->user, published->user) != 0)
            log_event(LOG_WARN, "host_shortage", "%s; largest user: %s (%s)", found->text, found->user, found->amount);
        *published = *found;
        changed = true;
    }
    if (changed) s->options.on_changed(s->options.ctx);
}

static void tasks_snapshot(const struct task_table *tasks, struct survey *survey) {
    survey->tasks = calloc(task_table_count(tasks) + 1, sizeof *survey->tasks);
    for (const struct instance *t = NULL; survey->tasks && (t = task_table_next(tasks, t));) {
        if (!t->path) continue;
        struct surveyed_task *task = &survey->tasks[survey->task_count++];
        *task = (struct surveyed_task){.id = strdup(t->key.task_id),
                                       .container = strdup(t->path),
                                       .shim = runner_shim_pid(t),
                                       .copy = t->copy,
                                       .has_image = t->has_image,
                                       .running = t->workload.state == WORKLOAD_RUNNING};
        CHECK(task->id && task->container);
    }
}

static bool full_survey_is_due(const struct lane *lane, uint64_t now_ms) {
    const struct pause *pause = &healthy_pause;
    for (enum shortage_kind kind = lane->first; kind < lane->end; kind++)
        if (lane->owner->report.of[kind].active) pause = &shortage_pause;
    if (lane->onset) pause = &onset_pause;
    if (pause == &healthy_pause && !task_table_count(lane->owner->options.tasks)) return false;
    uint64_t pause_ms = MAX(pause->ms, lane->full_cpu_us * pause->times / 1000);
    return now_ms >= lane->full_ended_ms + MIN(pause_ms, PAUSE_MAX_MS);
}

static void lane_tick(struct lane *lane, uint64_t now_ms) {
    const struct shortages_options *o = &lane->owner->options;
    struct survey *survey = &lane->survey;
    if (lane->working) return;
    bool room_changed = memcmp(survey->lacks, o->room->lacks, sizeof survey->lacks) != 0;
    lane->onset |= room_changed && room_full(o->room);
    survey->full = full_survey_is_due(lane, now_ms);
    if (!survey->full && !room_changed && now_ms < lane->started_ms + QUICK_MS) return;
    const char *pids_group = process_shares_group(o->groups);
    TEXT_SET(survey->pids_group, "%s", pids_group ? pids_group : "");
    memcpy(survey->lacks, o->room->lacks, sizeof survey->lacks);
    if (survey->full) tasks_snapshot(o->tasks, survey);
    lane->started_ms = now_ms;
    lane->working = true;
    CHECK(uv_queue_work(o->loop, &lane->work, on_work, on_worked) == 0);
}

void shortages_tick(struct shortages *s) {
    for (int i = 0; i < LANES && !s->closing; i++)
        lane_tick(&s->lanes[i], clock_mono_ms());
}

const struct shortage_report *shortages_report(const struct shortages *s) {
    return &s->report;
}

static void lane_init(struct shortages *s, struct lane *lane, void (*run)(struct survey *survey),
                      enum shortage_kind first, enum shortage_kind end) {
    lane->owner = s;
    lane->run = run;
    lane->first = first;
    lane->end = end;
    lane->work.data = lane;
    lane->full_ended_ms = clock_mono_ms();
    lane->survey.closing = &s->closing;
    lane->survey.work = s->options.store->work;
    lane->survey.work_fd = s->options.store->work_fd;
}

struct shortages *shortages_open(const struct shortages_options *options) {
    struct shortages *s = calloc(1, sizeof *s);
    CHECK(s); /* at the start of the process */
    s->options = *options;
    lane_init(s, &s->lanes[LANE_DISKS], disks_survey, SHORTAGE_WORK_DISK, SHORTAGE_MEMORY);
    lane_init(s, &s->lanes[LANE_KERNEL], kernel_survey, SHORTAGE_MEMORY, SHORTAGE_KINDS);
    return s;
}

void shortages_close(struct shortages *s) {
    s->closing = true;
}

void shortages_free(struct shortages *s) {
    free(s);
}
