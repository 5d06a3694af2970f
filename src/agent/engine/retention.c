/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/retention.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/store/removal.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define BATCH        32
#define BLANKS_MAX   1024
#define BLANKS_MS    5000 /* how long they stay after the last one was asked for */
#define AGAIN_MIN_MS 1000 /* after a removal that failed; doubles each time */
#define AGAIN_MAX_MS 3600000

struct retention {
    struct retention_options options;
    bool closing;
    struct blank blanks[BLANKS_MAX];
    uint64_t last_blank, blanks_until_ms;
    size_t blank_n;
    char *evicted[BATCH]; /* paths for the next batch */
    size_t evicted_n;
    bool evicting; /* the running batch has such paths */
    uv_work_t work;
    bool working; /* while true, the worker thread owns the fields below, except `stays` */
    size_t n;
    char *paths[BATCH];
    struct blank becomes[BATCH]; /* number 0: it is removed */
    bool again;                  /* this batch tries what failed before */
    bool failed;                 /* something is left for a later one */
    uint64_t again_ms;           /* when to try; UINT64_MAX: nothing is left */
    uint64_t wait_ms;
    char left[ROOM_TEXT_MAX];  /* what this batch could not remove either; "": nothing */
    char stays[ROOM_TEXT_MAX]; /* the same, of the last batch that tried */
};

struct retention *retention_new(const struct retention_options *options) {
    CHECK(options->loop && options->tasks && options->on_removed);
    struct retention *r = calloc(1, sizeof *r);
    if (r) r->options = *options;
    return r;
}

void retention_close(struct retention *r) {
    r->closing = true;
}

void retention_free(struct retention *r) {
    CHECK(r->closing && !r->working);
    while (r->evicted_n)
        free(r->evicted[--r->evicted_n]);
    free(r);
}

void retention_keep(struct retention *r, const struct launch_key *key, const char *path, uint64_t ended_wall_ms,
                    bool spare) {
    if (kept_add(r->options.tasks, key, path, ended_wall_ms, spare) != 0)
        log_event(LOG_WARN, "kept_directory_unlisted", "path=%s", path); /* found again at the next start */
}

const char *retention_stays(const struct retention *r) {
    return r->stays[0] ? r->stays : NULL;
}

bool retention_blank(struct retention *r, struct blank *ret) {
    r->blanks_until_ms = clock_mono_ms() + BLANKS_MS;
    if (r->blank_n == 0) return false;
    *ret = r->blanks[--r->blank_n];
    return true;
}

static int dispose(struct retention *r, size_t i, struct err *err) {
    if (!r->becomes[i].number) return container_dir_remove(r->options.work_fd, r->paths[i], err);
    return blank_make(r->options.work_fd, r->paths[i], &r->becomes[i], err);
}

static void on_work(uv_work_t *work) {
    struct retention *r = work->data;
    struct err err = {0};
    size_t left = r->again ? removal_again(r->options.work_fd, &err) : 0;
    r->left[0] = '\0';
    if (left)
        (void)snprintf(r->left, sizeof r->left, "%zu discarded sandbox%s still on disk: %.190s", left,
                       left == 1 ? " is" : "es are", err.text);
    r->failed = left > 0;
    for (size_t i = 0; i < r->n; i++) {
        if (dispose(r, i, &err) == 0) continue;
        log_event(LOG_WARN, "sandbox_not_removed", "%s; retrying", err.text);
        r->failed = true;
    }
}

static void again_plan(struct retention *r) {
    if (r->again) {
        memcpy(r->stays, r->left, sizeof r->stays);
        r->again_ms = UINT64_MAX;
        if (!r->failed) r->wait_ms = 0;
    }
    if (!r->failed || r->again_ms != UINT64_MAX) return;
    r->wait_ms = r->wait_ms ? r->wait_ms * 2 : AGAIN_MIN_MS;
    if (r->wait_ms > AGAIN_MAX_MS) r->wait_ms = AGAIN_MAX_MS;
    r->again_ms = clock_mono_ms() + r->wait_ms;
}

static void on_work_done(uv_work_t *work, int status) {
    (void)status;
    struct retention *r = work->data;
    CHECK(r->working && r->n <= BATCH);
    for (size_t i = 0; i < r->n; i++) {
        free(r->paths[i]);
        if (r->becomes[i].number) r->blanks[r->blank_n++] = r->becomes[i];
    }
    r->n = 0;
    r->working = r->evicting = false;
    again_plan(r);
    if (!r->closing) r->options.on_removed(r->options.ctx);
}

static bool over(const struct retention *r, const struct kept *k, uint64_t now) {
    uint64_t age_ms = now > k->ended_wall_ms ? now - k->ended_wall_ms : 0;
    return kept_count(r->options.tasks) > r->options.kept_max || age_ms > r->options.kept_age_ms;
}

static void batch_add(struct retention *r, struct kept *k, bool blank_wanted) {
    r->paths[r->n] = strdup(k->path);
    r->becomes[r->n].number = blank_wanted && k->spare && r->blank_n + r->n < BLANKS_MAX ? ++r->last_blank : 0;
    if (r->paths[r->n]) r->n++;
    kept_drop(r->options.tasks, k);
}

static void batch_start(struct retention *r, bool blanks_wanted) {
    r->again = clock_mono_ms() >= r->again_ms || (r->blank_n && !blanks_wanted);
    if (r->again) r->blank_n = 0;
    if (r->n == 0 && !r->again) return;
    r->work.data = r;
    r->working = uv_queue_work(r->options.loop, &r->work, on_work, on_work_done) == 0;
}

void retention_sweep(struct retention *r, const struct room *room) {
    struct kept *k;
    struct task_table *tasks = r->options.tasks;
    uint64_t now = clock_wall_ms();
    if (r->working) return;
    bool blanks_wanted = clock_mono_ms() < r->blanks_until_ms && !room->disk_short;
    r->evicting = r->evicted_n > 0;
    for (; r->evicted_n; r->n++) {
        r->paths[r->n] = r->evicted[--r->evicted_n];
        r->becomes[r->n].number = 0;
    }
    while (r->n < BATCH && (k = kept_oldest(tasks)) != NULL && over(r, k, now))
        batch_add(r, kept_count(tasks) > r->options.kept_max ? kept_least_wanted(tasks) : k, blanks_wanted);
    batch_start(r, blanks_wanted);
}

bool retention_evict(struct retention *r, struct kept *k) {
    char *path = r->evicted_n < BATCH ? strdup(k->path) : NULL;
    if (!path) return false;
    r->evicted[r->evicted_n++] = path;
    kept_drop(r->options.tasks, k);
    return true;
}

bool retention_vacate(struct retention *r, const char *path, const char *task_id) {
    for (struct kept *k = NULL; (k = kept_next(r->options.tasks, k));) {
        if (strcmp(k->path, path) != 0) continue;
        if (!strcmp(k->key.task_id, task_id)) return false;
        kept_drop(r->options.tasks, k);
        return container_dir_remove(r->options.work_fd, path, NULL) == 0;
    }
    return false;
}

bool retention_is_evicting(const struct retention *r) {
    return r->evicted_n || r->evicting;
}
