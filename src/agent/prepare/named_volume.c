/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/named_volume.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/shipped_files.h"
#include "agent/prepare/storage.h"
#include "agent/prepare/subpaths.h"
#include "agent/prepare/tool.h"
#include "agent/prepare/volume_origin.h"
#include "agent/common/preparer.h"
#include "agent/volumes/disk/locks.h"
#include "agent/volumes/disk/replica_place.h"
#include "agent/volumes/disk/restore_intent.h"
#include "base/text_file.h"
#include "base/files/tree.h"

#define WAIT_MS 20

static struct { /* the replicated volumes that were mounted */
    const char *name;
    int run_fd;
} sides[CONTAINER_LIST_MAX];
static size_t side_n;

static void place_find(const struct job *job, const char *name, struct volume_place *ret) {
    volume_place_set(ret, path_open(AT_FDCWD, job->order->work, O_PATH, 0), basename(job->order->volumes), name);
}

/* ---- locks ---- */

static int turn_await(const struct job *job, struct err *err) {
    char why[256], reported[sizeof why] = "";
    while (faccessat(job->dir_fd, PREPARER_WAIT, F_OK, 0) == 0 || errno != ENOENT) {
        (void)text_file_read(job->dir_fd, PREPARER_WAIT, why, sizeof why);
        if (*why == *PREPARER_WAIT_FAILS) return err_set(err, ERR_CLOSED, "%s", why + 1);
        if (*why && strcmp(why, reported) != 0) job_progress(job, memcpy(reported, why, sizeof why));
        (void)poll(NULL, 0, WAIT_MS);
    }
    return 0;
}

static int lock_await(const struct job *job, const char *name, const char *writer, struct err *err) {
    struct volume_place place;
    place_find(job, name, &place);
    for (bool reported = false; volume_lock(PREPARER_FD_VOLUMES, &place, writer) != 0; reported = true) {
        if (errno != EAGAIN) return err_sys(err, errno, "locking %.150s", name);
        if (!reported)
            job_progress(job, text_of("Waiting for another container that writes to the volume %s to exit; see the "
                                      "agent log for untracked containers",
                                      name));
        (void)poll(NULL, 0, WAIT_MS);
    }
    (void)close(place.work_fd);
    return 0;
}

int named_volumes_lock(struct job *job, struct err *err) {
    const struct container_request *r = &job->request;
    job->step = "use the task's volumes";
    int rc = turn_await(job, err);
    if (rc == 0) job->step = "lock the task's volumes";
    for (size_t i = 0; rc == 0 && i < job->order->n_writers; i++)
        rc = lock_await(job, job->order->writers[i]->volume, job->order->writers[i]->name, err);
    for (size_t i = 0; rc == 0 && i < r->volume_n; i++)
        if (r->volumes[i].kind == VOLUME_NAMED && !storage_of(job, &r->volumes[i]))
            rc = lock_await(job, r->volumes[i].source, NULL, err);
    return rc;
}

/* ---- a new volume's files ---- */

/* The seed is whole and on the disk before it gets its name. */
static int seed_make(const struct job *job, const char *name, int source, int notes, struct err *err) {
    bool has_files = !directory_is_empty(source);
    if (has_files) job_progress(job, text_of("Populating the new volume %s from the image", name));
    const char *from = text_of("/proc/%d/fd/%d/.", (int)getpid(), source);
    const char *to = text_of("/proc/%d/fd/%d/" NOTE_SEED_TMP, (int)getpid(), notes);
    int rc = tree_remove(notes, NOTE_SEED_TMP, err);
    if (rc == 0) rc = tool_run(&(struct tool){.argv = ARGV("cp", "-a", from, to), .seconds = TOOL_SECONDS_LONG}, err);
    if (rc == 0 && ((has_files && CRASH_POINT("volume seed", syncfs(notes)) != 0) ||
                    CRASH_POINT("volume seed", renameat(notes, NOTE_SEED_TMP, notes, NOTE_SEED)) != 0 ||
                    CRASH_POINT("volume seed", fsync(notes)) != 0))
        rc = err_sys(err, errno, "copying the image's files");
    if (rc) (void)tree_remove(notes, NOTE_SEED_TMP, NULL);
    return rc;
}

/* The files are moved into the directory that exists, because another container may have mounted it already. */
static int fill(const struct job *job, const struct container_volume *v, const char *image, int notes, int directory,
                struct err *err) {
    if (flock(notes, LOCK_EX) != 0) return err_sys(err, errno, "locking the volume metadata");
    int rc = volume_seed_finish(notes, directory, err);
    const Conclave__Secrets__Item *shipped = shipped_item(job, v);
    if (rc == 0 && shipped) return shipped_files_put(job, shipped, notes, directory, err);
    if (rc || subpath_of(job, v->target) || faccessat(notes, NOTE_BLANK, F_OK, 0) != 0) return rc;
    if (!directory_is_empty(directory)) {
        (void)unlinkat(notes, NOTE_BLANK, 0);
        return 0;
    }
    volume_origin_record(job, v, image, notes);
    int source = image_directory_open(image, v->target);
    if (source >= 0) {
        rc = seed_make(job, v->source, source, notes, err);
        (void)close(source);
        return rc ? rc : volume_seed_finish(notes, directory, err);
    }
    if (faccessat(notes, NOTE_UNOWNED, F_OK, 0) != 0) return 0;
    if (fchown(directory, job->user.uid, job->user.gid) != 0) return err_sys(err, errno, "setting the volume owner");
    (void)unlinkat(notes, NOTE_UNOWNED, 0);
    return 0;
}

/* ---- replicated volumes ---- */

/* Returns 1 if the volume is replicated, 0 if it is plain, or an error. */
static int side_mount(const struct job *job, const char *name, struct volume_place *place, struct err *err) {
    char key[REPLICA_KEY_BYTES];
    struct replica_place side = {0};
    replica_key_make(basename(job->order->volumes), name, key);
    replica_place_set(&side, job->order->work, key);
    if (!replica_has_note(place->work_fd, &side)) return 0;
    (void)close(place->work_fd);
    int rc = replica_mount_open(side.run, place, err);
    if (rc == ERR_CLOSED)
        return err_set(err, rc,
                       "volume %.60s is not active on this machine; find the primary with `conclave volume show %.60s`",
                       name, name);
    if (rc) return rc;
    sides[side_n].name = name;
    sides[side_n++].run_fd = path_open(AT_FDCWD, side.run, O_PATH, 0);
    return 1;
}

int named_volumes_confirm(struct job *job, struct err *err) {
    for (size_t i = 0; i < side_n; i++) {
        if (replica_is_open(sides[i].run_fd, ".")) continue;
        job->step = "use the task's volumes";
        return err_set(err, ERR_CLOSED, "volume %.150s is no longer active on this machine", sides[i].name);
    }
    return 0;
}

int named_volume_open(const struct job *job, const struct container_volume *v, const char *image, struct err *err) {
    struct volume_place place;
    struct volume_state state;
    place_find(job, v->source, &place);
    int replicated = side_mount(job, v->source, &place, err);
    if (replicated < 0) return replicated;
    int directory = volume_directory_open(&place), rc = volume_inspect(&place, &state, err);
    if (rc == 0) rc = volume_whole_check(&place, err);
    if (rc) return rc;
    if (directory < 0 || volume_judge(&state, &(struct volume_precondition){0}) != VOLUME_USE)
        return err_set(
            err, ERR_NOT_FOUND,
            "the directory of %.60s was removed, replaced or moved during task setup; see `conclave volume show %.60s`",
            v->source, v->source);
    int notes = volume_notes_open(&place);
    if (notes < 0 && errno != ENOENT) return err_sys(err, errno, "opening %s", place.notes);
    if (notes >= 0) rc = fill(job, v, image, notes, directory, err);
    while (rc && !replicated && job_room_made(job, directory, err))
        rc = fill(job, v, image, notes, directory, err);
    if (rc == 0 && notes >= 0) volume_origin_compare(job, v, image, notes);
    if (rc == 0) directory = subpath_open(job, v, notes, directory, err);
    if (directory < 0) rc = directory;
    if (notes >= 0) (void)close(notes);
    (void)close(place.work_fd);
    const Conclave__Secrets__Item *shipped = shipped_item(job, v);
    return rc ? rc : shipped && !shipped->directory ? shipped_file_open(directory, err) : directory;
}
