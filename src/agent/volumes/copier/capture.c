/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/common/pause_guard.h"
#include "agent/volumes/copier/capture_protocol.h"
#include "agent/volumes/copier/direct_io.h"
#include "agent/volumes/copier/file_clone.h"
#include "agent/volumes/copier/manifest.h"
#include "agent/volumes/copier/mirror.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/disk/point_place.h"
#include "agent/volumes/disk/replica_place.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/err_cause.h"
#include "base/files/tree.h"
#include "conclave/point_link.pb-c.h"

#define FAILURE(name) CONCLAVE__POINT_LINK__PROGRESS__FAILURE__##name

#define ATTEMPTS      3
#define RETRY_MS      2500 /* two of these let the files of a finished burst of writes settle */
#define PASSES_MAX    8    /* in one attempt, before the pause */
#define FAST_PASS_US  20000
#define SETTLE_MS     5000 /* a write sets the ctime when it starts, and some file systems round that to a second */
#define CLOCK_STEP_MS 1000
#define SCRATCH       "scratch"
#define ATTEMPT_AGAIN 1 /* an attempt has failed, and `err` says why */

struct source {
    struct capture_volume volume;
    int point_fd, notes_fd;
    dev_t device;
    bool repeats_device; /* an earlier source is on the same file system */
    bool has_reliable_times;
    struct mirror_options options;
    struct mirror *mirror;
};

struct capture {
    int work_fd, agent_fd;
    struct capture_request request;
    struct source *sources, *sources_end;
    struct pause_guard guard;
    struct mirror_pass pass;
    int64_t clock_offset_ms;
    int failure;
    struct group_list writers;
};

static int agent_gone(struct err *err) {
    return err_set(err, ERR_CLOSED, "the agent has canceled the snapshot");
}

static int report(const struct capture *c, struct capture_report message, struct err *err) {
    return message_send(c->agent_fd, &message, sizeof message) ? 0 : agent_gone(err);
}

static int writers_request(struct capture *c, enum capture_event event, struct err *err) {
    int rc = report(c, (struct capture_report){.event = event}, err);
    return rc || group_list_receive(c->agent_fd, &c->writers) ? rc : agent_gone(err);
}

/* ---- setup ---- */

/* On these file systems a sync write-protects mapped pages, so that the next write through mmap changes the ctime.
 * On tmpfs, for example, it does not, and every pass must read every file. */
static bool times_are_reliable(int fd) {
    struct statfs fs;
    if (fstatfs(fd, &fs) != 0) return false;
    return fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC || fs.f_type == BTRFS_SUPER_MAGIC;
}

static void previous_open(const struct capture *c, struct source *s) {
    int fd = openat(c->work_fd, s->volume.previous, OPEN_DIRECTORY);
    s->options.previous_fd = fd < 0 ? -1 : openat(fd, POINT_DATA, OPEN_DIRECTORY);
    if (s->options.previous_fd >= 0) s->options.previous_manifest = manifest_open(fd, POINT_MANIFEST, false);
    if (fd >= 0) (void)close(fd);
}

static int source_open(const struct capture *c, struct source *s, struct err *err) {
    struct volume_place *place = &s->volume.place;
    struct mirror_options *o = &s->options;
    struct stat st;
    place->work_fd = c->work_fd;
    int rc = *s->volume.run ? replica_mount_open(s->volume.run, place, err) : 0;
    if (rc) return rc;
    *o = (struct mirror_options){.recheck_bytes = c->request.recheck_bytes, .history = s->volume.history};
    if ((o->from_fd = volume_directory_open(place)) < 0 || (s->notes_fd = volume_notes_open(place)) < 0 ||
        fstat(o->from_fd, &st) != 0)
        return err_sys(err, errno, "opening the volume");
    if ((s->point_fd = openat(c->work_fd, s->volume.staged, OPEN_DIRECTORY)) < 0 ||
        (o->to_fd = openat(s->point_fd, POINT_DATA, OPEN_DIRECTORY)) < 0 || mkdirat(s->point_fd, SCRATCH, 0700) != 0 ||
        (o->scratch_fd = openat(s->point_fd, SCRATCH, OPEN_DIRECTORY)) < 0)
        return err_sys(err, errno, "creating the snapshot directory");
    s->device = st.st_dev;
    s->has_reliable_times = times_are_reliable(o->from_fd);
    for (const struct source *earlier = c->sources; earlier < s; earlier++)
        s->repeats_device |= earlier->device == s->device;
    previous_open(c, s);
    return mirror_open(o, &s->mirror, err);
}

static int sources_open(struct capture *c, struct err *err) {
    bool mounts = false;
    for (const struct source *s = c->sources; s < c->sources_end; s++)
        mounts |= *s->volume.run != '\0';
    int rc = mounts ? replica_namespace_enter(err) : 0;
    for (struct source *s = c->sources; rc == 0 && s < c->sources_end; s++)
        rc = source_open(c, s, err);
    return rc;
}

struct space_estimate {
    time_t since;
    uint64_t bytes;
};

static void space_add(void *ctx, const struct stat *st) {
    struct space_estimate *e = ctx;
    if (st->st_mtime >= e->since && st->st_nlink) e->bytes += (uint64_t)st->st_blocks * S_BLKSIZE / st->st_nlink;
}

/* Requests all the space at once, so that a snapshot that cannot fit does not evict older ones first. */
static int space_request(const struct capture *c, struct err *err) {
    char notice[DISK_NOTICE_BYTES];
    struct space_estimate needed = {0};
    int fd = c->sources->point_fd;
    for (const struct source *s = c->sources; s < c->sources_end; s++) {
        struct stat st;
        FILE *previous = s->options.previous_manifest;
        if (file_clone_works(s->options.from_fd, s->options.scratch_fd)) continue;
        needed.since = previous && fstat(fileno(previous), &st) == 0 ? st.st_mtime + 1 : 0;
        (void)tree_survey(s->options.from_fd, space_add, &needed);
    }
    const struct disk_room room = disk_room_of(fd);
    const enum disk_need need = c->request.has_fallback ? DISK_OPTIONAL : DISK_REQUIRED;
    if (disk_space_await(COPIER_FD_CACHE, fd, room.reserve + needed.bytes, need)) return 0;
    return err_with_cause(
        err, ERR_CAUSE_DISK_FULL,
        err_set(err, ERR_LIMIT,
                "the snapshot needs %" PRIu64 " MB and a reserve of %" PRIu64 " MB, but only %" PRIu64 " MB are free%s",
                needed.bytes >> 20, room.reserve >> 20, room.bytes >> 20, disk_notice_get(COPIER_FD_CACHE, notice)));
}

/* ---- passes ---- */

/* After a step, a write could leave a ctime unchanged, so the next pass reads everything. */
static bool clock_has_stepped(struct capture *c) {
    int64_t offset_ms = (int64_t)(clock_wall_ms() - clock_boot_ms());
    if (llabs(offset_ms - c->clock_offset_ms) < CLOCK_STEP_MS) return false;
    c->clock_offset_ms = offset_ms;
    c->pass.distrusts_times = true;
    return true;
}

static void writes_drain(const struct capture *c, bool frozen) {
    for (const struct source *s = c->sources; s < c->sources_end; s++)
        for (uint32_t i = 0; i < c->writers.count && !s->repeats_device; i++)
            direct_io_drain(c->writers.groups[i].path, s->notes_fd, frozen);
}

static int sources_mirror(const struct capture *c, bool paused, struct err *err) {
    int rc = 0;
    for (const struct source *s = c->sources; rc == 0 && s < c->sources_end; s++) {
        struct mirror_pass pass = c->pass;
        pass.paused = paused;
        if (!s->has_reliable_times) pass.settled_before_ns = 0;
        rc = mirror_run(s->mirror, &pass, err);
    }
    return rc;
}

/* A write through mmap to a page that is already dirty changes no timestamp, so the time is noted before a sync. */
static int live_pass(struct capture *c, uint64_t *ret_us, struct err *err) {
    (void)clock_has_stepped(c);
    uint64_t now_ms = clock_wall_ms();
    c->pass.settled_before_ns = now_ms > SETTLE_MS ? (now_ms - SETTLE_MS) * 1000000 : 0;
    int rc = writers_request(c, CAPTURE_LIST_WRITERS, err);
    if (rc) return rc;
    writes_drain(c, false);
    for (const struct source *s = c->sources; s < c->sources_end; s++)
        if (!s->repeats_device && CRASH_POINT("snapshot pass", syncfs(s->options.from_fd)) != 0)
            return err_sys(err, errno, "syncing the volume");
    uint64_t began_us = clock_mono_us();
    rc = sources_mirror(c, false, err);
    *ret_us = clock_mono_us() - began_us;
    c->pass.distrusts_times = false;
    return rc;
}

static int limit_exceeded(struct capture *c, const char *what, uint64_t needed_us, struct err *err) {
    c->failure = FAILURE(PAUSE_LIMIT);
    (void)err_set(err, ERR_TIMEOUT,
                  "%s %.3g s, and the pause limit is %g s; raise max-pause, put the work directory on XFS or btrfs "
                  "(local volumes only), or snapshot a dump in a separate volume",
                  what, (double)needed_us / 1e6, (double)c->request.max_pause_ms / 1e3);
    return ATTEMPT_AGAIN;
}

static int pause_judge(struct capture *c, struct pause_result result, uint64_t needed_us, struct err *err) {
    if (result.state == PAUSE_EXPIRED) return limit_exceeded(c, "freezing and copying took at least", needed_us, err);
    if (result.state == PAUSE_REFUSED) {
        c->failure = FAILURE(NOT_FREEZABLE);
        return err_set(err, ERR_IO, "cannot freeze a task (%s); stop the volume's writers first", strerror(result.sys));
    }
    if (result.state == PAUSE_HELD && !clock_has_stepped(c)) return 0;
    c->failure = FAILURE(INTERRUPTED);
    (void)err_set(err, ERR_BUSY, "%s during the snapshot; try again",
                  result.state == PAUSE_HELD ? "the system clock was changed" : "a task was stopped or resumed");
    return ATTEMPT_AGAIN;
}

/* If the guard thaws at the deadline, the pass still finishes, and the next attempt builds on it. */
static int paused_pass(struct capture *c, struct err *err) {
    int rc = writers_request(c, CAPTURE_HOLD_WRITERS, err);
    if (rc) return rc;
    uint64_t began_us = clock_mono_us();
    struct pause_result result = pause_begin(&c->guard, &c->writers, c->request.max_pause_ms);
    struct capture_report done = {.wall_ms = clock_wall_ms()};
    if (result.state == PAUSE_HELD) {
        writes_drain(c, true);
        rc = CRASH_POINT("snapshot pause", sources_mirror(c, true, err));
        result = pause_end(&c->guard, &c->writers);
    }
    if (rc == 0) rc = pause_judge(c, result, clock_mono_us() - began_us, err);
    done.event = rc ? CAPTURE_ABANDONED : CAPTURE_COPIED;
    done.pause_us = result.pause_us;
    done.resumed_ms = clock_mono_ms();
    return report(c, done, err) ? ERR_CLOSED : rc;
}

/* A preparer writes to a volume from outside its task's cgroup, and holds this lock meanwhile. */
static int notes_lock(const struct source *s, struct err *err) {
    if (flock(s->notes_fd, LOCK_EX) != 0) return err_sys(err, errno, "locking the volume metadata");
    if (faccessat(s->notes_fd, NOTE_RESTORING, F_OK, 0) == 0)
        return err_set(err, ERR_CLOSED, "the volume is being restored; try again when the restore has finished");
    return volume_seed_finish(s->notes_fd, s->options.from_fd, err);
}

static int notes_copy(const struct source *s, struct err *err) {
    int fd = openat(s->point_fd, POINT_NOTES, OPEN_DIRECTORY);
    if (fd < 0) return err_sys(err, errno, "opening the snapshot directory");
    int rc = point_notes_copy(s->notes_fd, fd, err);
    (void)close(fd);
    return rc;
}

static int attempt(struct capture *c, struct err *err) {
    uint64_t before_us = UINT64_MAX, pass_us = 0, limit_us = c->request.max_pause_ms * 1000;
    int rc = 0;
    c->failure = 0;
    for (unsigned i = 0; i < PASSES_MAX; i++, before_us = pass_us) {
        rc = live_pass(c, &pass_us, err);
        if (rc) return rc;
        if (!c->writers.count || (pass_us < FAST_PASS_US && pass_us < limit_us) || pass_us > before_us / 5 * 4) break;
    }
    if (c->writers.count && pass_us > limit_us)
        return limit_exceeded(c, "the writers would be paused for about", pass_us, err);
    for (const struct source *s = c->sources; rc == 0 && s < c->sources_end; s++)
        rc = notes_lock(s, err);
    if (rc == 0) rc = paused_pass(c, err);
    for (const struct source *s = c->sources; s < c->sources_end; s++) {
        if (rc == 0) rc = notes_copy(s, err);
        (void)flock(s->notes_fd, LOCK_UN);
    }
    return rc;
}

/* ---- the whole snapshot ---- */

static int source_seal(const struct capture *c, struct source *s, struct err *err) {
    struct capture_report sealed = {.event = CAPTURE_SEALED};
    int rc = tree_seal_draft(s->point_fd, mirror_manifest(s->mirror), &sealed.size, err);
    mirror_close(s->mirror);
    if (rc == 0) rc = tree_remove(s->point_fd, SCRATCH, err);
    if (rc == 0 && CRASH_POINT("snapshot sync", syncfs(s->point_fd)) != 0)
        rc = err_sys(err, errno, "syncing the snapshot");
    return rc ? rc : report(c, sealed, err);
}

static int sources_capture(struct capture *c, struct err *err) {
    int rc = sources_open(c, err);
    if (rc == 0) rc = space_request(c, err);
    if (rc == 0) rc = attempt(c, err);
    for (unsigned i = 1; i < ATTEMPTS && rc == ATTEMPT_AGAIN; i++) {
        if (c->failure == FAILURE(PAUSE_LIMIT)) (void)poll(NULL, 0, RETRY_MS);
        rc = attempt(c, err);
    }
    for (struct source *s = c->sources; rc == 0 && s < c->sources_end; s++)
        rc = source_seal(c, s, err);
    return rc == ATTEMPT_AGAIN ? err->code : rc;
}

int capture_run(int work_fd, int agent_fd, struct err *err) {
    static struct capture c;
    c.work_fd = work_fd;
    c.agent_fd = agent_fd;
    c.clock_offset_ms = (int64_t)(clock_wall_ms() - clock_boot_ms());
    (void)descriptors_raise();
    if (!message_receive(agent_fd, &c.request, sizeof c.request) || !c.request.volume_count) return agent_gone(err);
    c.sources = calloc(c.request.volume_count, sizeof *c.sources);
    if (!c.sources) return err_set(err, ERR_NOMEM, "out of memory");
    c.sources_end = c.sources + c.request.volume_count;
    for (struct source *s = c.sources; s < c.sources_end; s++)
        if (!message_receive(agent_fd, &s->volume, sizeof s->volume)) return agent_gone(err);
    if (!group_list_receive(agent_fd, &c.writers)) return agent_gone(err);
    int rc = pause_guard_start(&c.writers, agent_fd, &c.guard, err);
    if (rc) return rc;
    rc = sources_capture(&c, err);
    pause_guard_stop(&c.guard);
    if (rc && disk_room_lacked(err)) c.failure = FAILURE(NO_SPACE);
    if (rc && c.failure) (void)report(&c, (struct capture_report){.event = CAPTURE_FAILED, .failure = c.failure}, NULL);
    return rc;
}
