/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/worker_main.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "backup/operation.h"
#include "backup/scratch.h"
#include "backup/sparse_files.h"
#include "backup/worker.h"
#include "backup/worker_protocol.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/lease.h"
#include "base/oom_score.h"

#define PARENT_FD   STDIN_FILENO
#define PROGRESS_MS 1000
#define CLEANUP_MS  (LEASE_KILL_MS / 2) /* from the deadline until the kernel kills the worker */
#define NICENESS    10
/* The lowest best-effort priority. The idle class could starve a backup on a busy disk. */
#define IO_PRIORITY        ((2 << 13) | 7)
#define IO_PRIORITY_THREAD 1

/* The main thread stops restic at the deadline, and cleans up. In case it is blocked or stopped, a kernel timer kills
 * the worker shortly afterwards, and restic dies with its parent. */
struct watchdog {
    _Atomic uint64_t deadline_ms;
    timer_t timer;
    pthread_t thread; /* reads new deadlines */
};

struct progress {
    struct watchdog *watchdog;
    uint64_t bytes, reported_ms;
};

static bool parent_read(void *data, size_t len) {
    for (size_t done = 0; done < len;) {
        ssize_t got = TEMP_FAILURE_RETRY(recv(PARENT_FD, (uint8_t *)data + done, len - done, 0));
        if (got <= 0) return false;
        done += (size_t)got;
    }
    return true;
}

static bool report_send(const Conclave__Backup__Report *report) {
    struct buf frame;
    buf_init(&frame, WORKER_FRAME_MAX);
    bool ok = worker_frame_append(&frame, &report->base) == 0;
    for (size_t done = 0; ok && done < frame.len;) {
        ssize_t sent = TEMP_FAILURE_RETRY(send(PARENT_FD, frame.data + done, frame.len - done, MSG_NOSIGNAL));
        ok = sent > 0;
        done += (size_t)sent;
    }
    buf_done(&frame);
    return ok;
}

static bool watchdog_expired(struct watchdog *watchdog) {
    return clock_boot_ms() >= atomic_load(&watchdog->deadline_ms);
}

static void watchdog_set(struct watchdog *watchdog, uint64_t deadline_ms) {
    struct itimerspec when = {0};
    if (deadline_ms < BACKUP_NO_DEADLINE - CLEANUP_MS) {
        when.it_value.tv_sec = (time_t)((deadline_ms + CLEANUP_MS) / 1000);
        when.it_value.tv_nsec = (long)((deadline_ms + CLEANUP_MS) % 1000 * 1000000);
    }
    atomic_store(&watchdog->deadline_ms, deadline_ms);
    CHECK(timer_settime(watchdog->timer, TIMER_ABSTIME, &when, NULL) == 0);
}

static void *watchdog_run(void *ctx) {
    struct watchdog *watchdog = ctx;
    uint8_t deadline[8];
    while (parent_read(deadline, sizeof deadline) && !watchdog_expired(watchdog))
        watchdog_set(watchdog, load_u64(deadline));
    if (!watchdog_expired(watchdog)) watchdog_set(watchdog, clock_boot_ms());
    return NULL;
}

static int watchdog_start(struct watchdog *watchdog, uint64_t deadline_ms, struct err *err) {
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    if (timer_create(CLOCK_BOOTTIME, &event, &watchdog->timer) != 0)
        return err_sys(err, errno, "cannot create the backup worker's timer");
    watchdog_set(watchdog, deadline_ms);
    int sys = pthread_create(&watchdog->thread, NULL, watchdog_run, watchdog);
    if (sys) return err_sys(err, sys, "cannot start the backup worker's watchdog");
    (void)pthread_detach(watchdog->thread);
    return 0;
}

static bool on_tick(void *ctx, uint64_t bytes) {
    struct progress *progress = ctx;
    if (bytes > progress->bytes && clock_mono_ms() - progress->reported_ms >= PROGRESS_MS) {
        Conclave__Backup__Report report = CONCLAVE__BACKUP__REPORT__INIT;
        report.has_progress_bytes = true;
        report.progress_bytes = progress->bytes = bytes;
        progress->reported_ms = clock_mono_ms();
        (void)report_send(&report);
    }
    return !watchdog_expired(progress->watchdog);
}

static void slowness_report(const Conclave__Backup__Request *request) {
    Conclave__Backup__Report report = CONCLAVE__BACKUP__REPORT__INIT;
    char text[SPARSE_TEXT_BYTES];
    if (request->operation != CONCLAVE__BACKUP__OPERATION__UPLOAD || !request->directory) return;
    for (size_t i = 0; !report.slowness && i < request->n_names; i++)
        if (sparse_files_describe(request->directory, request->names[i], text)) report.slowness = text;
    if (report.slowness) (void)report_send(&report);
}

/* Priorities belong to threads, so restic inherits these and the watchdog keeps its own. */
static void process_configure(void) {
    (void)prctl(PR_SET_NAME, "conclave-backup");
    (void)setpriority(PRIO_PROCESS, 0, NICENESS);
    (void)syscall(SYS_ioprio_set, IO_PRIORITY_THREAD, 0, IO_PRIORITY);
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0}); /* A core dump would contain keys. */
    oom_score_raise(OOM_SCORE_MAX); /* A backup is retried, so it is killed before any task, agent or master. */
    for (int i = 0; i < BACKUP_WORKER_FDS_MAX; i++)
        (void)fcntl(BACKUP_WORKER_FD + i, F_SETFD, FD_CLOEXEC);
}

static Conclave__Backup__Request *request_read(struct arena *arena, uint64_t *ret_deadline_ms) {
    uint8_t deadline[8], length[4];
    if (!parent_read(deadline, sizeof deadline) || !parent_read(length, sizeof length)) return NULL;
    uint8_t *packed = arena_alloc(arena, load_u32(length));
    if (!packed || !parent_read(packed, load_u32(length))) return NULL;
    *ret_deadline_ms = load_u64(deadline);
    return protobuf_load(&conclave__backup__request__descriptor, packed, load_u32(length), arena);
}

static bool request_serve(Conclave__Backup__Request *request, uint64_t deadline_ms, backup_prepare_fn prepare,
                          struct arena *arena) {
    static struct watchdog watchdog; /* Its thread runs until the process exits. */
    struct progress progress = {.watchdog = &watchdog};
    Conclave__Backup__Result result = CONCLAVE__BACKUP__RESULT__INIT;
    Conclave__Backup__Report report = CONCLAVE__BACKUP__REPORT__INIT;
    struct scratch scratch = {.lock_fd = -1};
    struct err err = {0};
    int rc = watchdog_start(&watchdog, deadline_ms, &err);
    process_configure();
    if (!rc && prepare) {
        rc = scratch_create(&scratch, request->work_directory, &err);
        if (!rc) rc = prepare(request, scratch.path, arena, &err);
    }
    if (!rc) slowness_report(request);
    if (rc)
        backup_result_fail(&result, CONCLAVE__BACKUP__FAILURE__OTHER, err.text);
    else
        (void)backup_execute(request, &(struct backup_monitor){on_tick, &progress}, arena, &result, NULL);
    if (scratch.lock_fd >= 0) scratch_remove(&scratch);
    report.result = &result;
    return report_send(&report);
}

int backup_worker_serve(backup_prepare_fn prepare) {
    struct arena arena;
    uint64_t deadline_ms = 0;
    int status = EXIT_USAGE;
    arena_init(&arena, BACKUP_ARENA_BYTES);
    Conclave__Backup__Request *request = request_read(&arena, &deadline_ms);
    if (request)
        status = request_serve(request, deadline_ms, prepare, &arena) ? 0 : 1;
    else
        fprintf(stderr, "conclave: the backup worker received no valid request from a master or an agent\n");
    arena_done(&arena);
    return status;
}

int backup_worker_main(int argc, char **argv) {
    (void)argc;
    (void)argv;
    return backup_worker_serve(NULL);
}
