/* SPDX-License-Identifier: Apache-2.0
 * The worker's program (worker.h). */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/replicas/worker/drbd.h"

static int side_wipe(struct worker *w, struct err *err) {
    int rc = device_down(w, err);
    return rc ? rc : backing_delete(w, w->job.action == ACT_REMOVE, err);
}

static const struct {
    int (*run)(struct worker *w, struct err *err);
    bool needs_minor;
    const char *purpose;
} actions[ACT_COUNT] = {
    [ACT_SAVE] = {metadata_write, false, "write the replica metadata"},
    [ACT_ATTACH] = {device_attach, false, "attach the disk"},
    [ACT_CONNECT] = {link_connect, true, "connect"},
    [ACT_DISCONNECT] = {link_disconnect, true, "disconnect"},
    [ACT_PROMOTE] = {device_promote, true, "become the primary"},
    [ACT_PROMOTE_ALONE] = {device_promote_alone, true, "become the primary"},
    [ACT_RESUME] = {device_resume, true, "resume writes"},
    [ACT_OPEN] = {device_open, true, "make the volume available to tasks"},
    [ACT_DEMOTE] = {device_demote, false, "become the secondary"},
    [ACT_RESIZE] = {device_resize, true, "grow"},
    [ACT_VERIFY] = {device_verify, true, "compare the replicas"},
    [ACT_INVALIDATE] = {device_invalidate, true, "invalidate the disk"},
    [ACT_DOWN] = {device_down, false, "shut down the device"},
    [ACT_WIPE] = {side_wipe, false, "delete the replica's files"},
    [ACT_REMOVE] = {side_wipe, false, "delete the replica's files"},
    [ACT_HEARTBEAT] = {heartbeat_write, false, "write the heartbeat"},
    [ACT_LIMIT_RESYNC] = {drbd_limit_resync, true, "set the resync rate"},
    [ACT_FILL] = {files_fill, true, "copy the files to the device"},
    [ACT_EMPTY] = {files_empty, true, "copy the files from the device"},
    [ACT_CHECK] = {fsck_check, true, "access the file system"},
    [ACT_REPAIR] = {fsck_repair, true, "repair the file system"},
    [ACT_GROW] = {files_grow, true, "grow the file system"},
    [ACT_MEASURE] = {files_measure, true, "measure volume usage"},
    [ACT_DISABLE_FLUSHES] = {flushes_disable, true, "disable cache flushes"},
};

/* DRBD's state may have changed since the agent made its decision. */
static int preconditions_check(const struct worker *w, struct err *err) {
    struct side_facts state;
    int rc = state_read(w, &state, err);
    if (rc) return rc;
    const char *violation = side_violation(w->job.action, &w->job.metadata, w->job.self, &state);
    return violation ? err_set(err, ERR_FORBIDDEN, "%s", violation) : 0;
}

static int act(struct worker *w, struct err *err) {
    replica_place_set(&w->place, w->job.work, w->job.key);
    w->work_fd = open(w->job.work, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (w->work_fd < 0) return err_sys(err, errno, "opening the work directory");
    w->run_fd = open(w->place.run, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (w->run_fd < 0) return err_sys(err, errno, "opening %s", w->place.run);
    w->number = replica_number(w->place.run);
    w->minor = text_of("%u", (unsigned)w->number);
    w->resource = text_of("conclave-%s", w->place.id);
    if (actions[w->job.action].needs_minor && !w->number) return err_set(err, ERR_CLOSED, "the device is not set up");
    /* The next agent would only repeat an action on the files. All others run to their end, and so does e2fsck. */
    bool runs_fsck = w->job.action == ACT_CHECK || w->job.action == ACT_REPAIR;
    if (w->job.action >= ACT_FILL && !runs_fsck) (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    int rc = preconditions_check(w, err);
    return rc ? rc : actions[w->job.action].run(w, err);
}

int main(void) {
    static struct worker w;
    struct err err = {0};
    (void)prctl(PR_SET_NAME, WORKER_NAME);
    (void)umask(022);
    if (pread(STDIN_FILENO, &w.job, sizeof w.job, 0) != (ssize_t)sizeof w.job || (unsigned)w.job.action >= ACT_COUNT) {
        (void)dprintf(STDERR_FILENO, "this is an internal agent helper; do not run it directly\n");
        _exit(1);
    }
    int rc = w.job.action ? act(&w, &err) : modules_load(&err);
    for (char *at = err.text; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    if (rc)
        (void)dprintf(STDERR_FILENO, "cannot %s: %s\n", w.job.action ? actions[w.job.action].purpose : "load DRBD",
                      err.text);
    _exit(rc ? 1 : 0);
}
