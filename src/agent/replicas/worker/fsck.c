/* SPDX-License-Identifier: Apache-2.0
 * Checks and repairs the ext4 file system of a primary that no task has mounted. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/replicas/worker/worker.h"
#include "agent/volumes/disk/ext4_state.h"

#define FSCK_CORRECTED 3 /* e2fsck's exit statuses up to this one mean that no error is left */
#define FSCK_SECONDS   (7 * 24 * 3600)

static const char *device_path(const struct worker *w) {
    return text_of("/dev/drbd%s", w->minor);
}

/* Mounts and unmounts the file system, which replays its journal. Returns false if that fails. */
static bool trial_mount(const struct worker *w, bool *ret_has_data) {
    struct volume_place inner;
    if (replica_namespace_enter(NULL) || replica_mount(w->place.run, &inner, NULL)) return false;
    /* An interrupted restore may have deleted the directory, and needs the device open to finish. */
    *ret_has_data = faccessat(inner.work_fd, REPLICA_DATA, F_OK, 0) == 0 ||
                    faccessat(inner.work_fd, REPLICA_NOTES "/" NOTE_RESTORING, F_OK, 0) == 0;
    (void)close(inner.work_fd);
    return umount(text_of("%s/" REPLICA_MOUNT, w->place.run)) == 0;
}

/* Its output is kept for the operator, in memory because the disk may be full. */
static int fsck_run(const struct worker *w, const char *mode, const char *advice, struct err *err) {
    bool repairs = w->job.action == ACT_REPAIR;
    const char *log = repairs ? "repair.log" : "fsck.log";
    int status = -1,
        output = openat(w->run_fd, log, O_WRONLY | O_CREAT | (repairs ? O_APPEND : O_TRUNC) | O_CLOEXEC, 0600);
    if (output < 0) return err_sys(err, errno, "writing to %s", w->place.run);
    const struct tool tool = {.argv = ARGV("e2fsck", "-f", mode, device_path(w)),
                              .output = output,
                              .seconds = FSCK_SECONDS,
                              .ret_status = &status};
    int rc = tool_run(&tool, err);
    if (status < 0 || status == TOOL_MISSING) return rc;
    if (status <= FSCK_CORRECTED) return 0;
    return err_set(err, ERR_CORRUPT, "e2fsck %s failed with status %d; %s (see %s/%s)", mode, status, advice,
                   w->place.run, log);
}

/* e2fsck also reports success after it has moved everything to lost+found. */
static int data_require(const struct worker *w, struct err *err) {
    bool has_data = false;
    if (!trial_mount(w, &has_data)) return err_set(err, ERR_CORRUPT, "mount failed; see the kernel log");
    if (has_data) return 0;
    return err_set(err, ERR_CORRUPT,
                   "the " REPLICA_DATA
                   " directory is missing; mount %s, restore the directory from lost+found, and unmount",
                   device_path(w));
}

/* Whether a damaged file system is opened is the agent's decision, so tasks must not request another check. */
static int result_record(const struct worker *w, int rc) {
    (void)unlinkat(w->run_fd, REPLICA_NEEDS_CHECK, 0);
    if (rc)
        (void)mknodat(w->run_fd, REPLICA_DAMAGED, S_IFREG | 0600, 0);
    else
        (void)unlinkat(w->run_fd, REPLICA_DAMAGED, 0);
    return rc;
}

/* After a crash, an error may be recorded only in the journal. */
int fsck_check(struct worker *w, struct err *err) {
    bool has_data = false;
    const char *device = device_path(w);
    if (!ext4_has_errors(device) && trial_mount(w, &has_data) && has_data && !ext4_has_errors(device))
        return result_record(w, 0);
    int rc = fsck_run(w, "-p", "try the other replica, or run conclave volume repair", err);
    return result_record(w, rc ? rc : data_require(w, err));
}

int fsck_repair(struct worker *w, struct err *err) {
    int rc = fsck_run(w, "-y", "try the other replica, or restore a backup", err);
    return result_record(w, rc ? rc : data_require(w, err));
}
