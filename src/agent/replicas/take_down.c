/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/take_down.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/replicas/replicas_private.h"
#include "base/log.h"
#include "base/files/tree.h"

#define TRIES    25 /* The killed users need a moment to let go of the device. */
#define PAUSE_MS 200

static void on_ended(void *ctx, bool succeeded, const char *line) {
    if (!succeeded) (void)err_set(ctx, ERR_IO, "%s", line);
}

static void attempt(const struct worker_job *job, const struct replica_place *place, struct err *err) {
    struct worker_process *worker;
    uv_loop_t loop;
    int lock_fd = lane_lock(place, LOCK_DEVICE);
    if (lock_fd >= 0 && uv_loop_init(&loop) == 0) {
        (void)worker_start(&loop, job, lock_fd, on_ended, err, &worker, err);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        (void)uv_loop_close(&loop);
    } else {
        (void)err_set(err, ERR_BUSY, "cannot shut down the device while another operation is in progress");
    }
    if (lock_fd >= 0) (void)close(lock_fd);
}

static bool side_take_down(const struct worker_job *job) {
    struct replica_place place;
    struct err err = {0};
    replica_place_set(&place, job->work, job->key);
    for (int i = 0; i < TRIES && replica_number(place.run); i++) {
        if (i) uv_sleep(PAUSE_MS);
        attempt(job, &place, &err);
    }
    bool down = !replica_number(place.run);
    if (down) (void)tree_remove(AT_FDCWD, place.run, NULL);
    if (!down) log_event(LOG_WARN, "replica_failed", "directory=%s %s", place.directory, err.text);
    return down;
}

bool replicas_take_down(const char *work) {
    struct worker_job job = {.action = ACT_DOWN};
    char path[PATH_MAX + sizeof REPLICAS_DIRECTORY];
    bool all = true;
    if (!realpath(work, job.work)) return true;
    (void)snprintf(path, sizeof path, "%s/" REPLICAS_DIRECTORY, job.work);
    DIR *dir = opendir(path);
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;) {
        (void)snprintf(job.key, sizeof job.key, "%.217s", e->d_name);
        if (e->d_name[0] != '.') all &= side_take_down(&job);
    }
    if (dir) (void)closedir(dir);
    return all;
}
