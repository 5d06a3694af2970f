/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/replicas/worker/drbd.h"

/* ---- the minor ---- */

static int number_take(struct worker *w, struct err *err) {
    struct side_facts state;
    w->number = w->job.metadata.number;
    w->minor = text_of("%u", (unsigned)w->number);
    if (!w->number) return err_set(err, ERR_LIMIT, "no free port at or above %d", REPLICA_PORT_FIRST);
    int rc = state_read(w, &state, err);
    if (rc) return rc;
    if (state.exists) return err_set(err, ERR_EXISTS, "/dev/drbd%s is in use by another program", w->minor);
    if ((mkdirat(w->run_fd, REPLICA_MOUNT, 0700) != 0 && errno != EEXIST) ||
        symlinkat(w->minor, w->run_fd, REPLICA_NUMBER) != 0)
        return err_sys(err, errno, "writing to %s", w->place.run);
    return 0;
}

static int minor_make(const struct worker *w, struct err *err) {
    int rc = drbd_create(w, err);
    if (rc && drbd_down(w, NULL) == 0) (void)unlinkat(w->run_fd, REPLICA_NUMBER, 0);
    return rc;
}

int device_attach(struct worker *w, struct err *err) {
    struct side_facts state;
    struct backing_device image = {0}, meta = {0};
    /* A task that waits for this side opens the locks in there. */
    if (mkdirat(w->work_fd, VOLUMES_DIRECTORY, 0700) != 0 && errno != EEXIST)
        return err_sys(err, errno, "making " VOLUMES_DIRECTORY);
    int rc = modules_load(err);
    if (rc == 0 && !w->number) rc = number_take(w, err);
    if (rc == 0) rc = state_read(w, &state, err);
    if (rc || state.disk != DISK_DISKLESS) return rc;
    if (!state.exists) rc = minor_make(w, err);
    if (rc == 0) rc = helper_register(w, err);
    if (rc == 0) rc = backing_open(w, &image, &meta, err);
    if (rc) return rc;
    bool unused = !state.primary && state.link == LINK_STANDALONE;
    rc = drbd_attach(w, &image, &meta, err);
    /* A minor remembers the size of its last peer, and rejects a disk that has outgrown it. A new minor does not. */
    if (rc && unused && state.exists) (void)drbd_down(w, NULL);
    if (rc) return rc;
    /* On a device that is in use this could block, so it is left to ACT_DISABLE_FLUSHES. */
    return unused && image.synchronous ? write_cache_disable(w, err) : rc;
}

/* A graceful disconnect would outdate a disk, and the peer would then write alone without the log. */
int device_down(struct worker *w, struct err *err) {
    struct side_facts state;
    int rc = device_demote(w, err);
    if (rc || !w->number) return rc;
    rc = link_disconnect(w, err);
    if (rc == 0) rc = drbd_down(w, err);
    if (rc && (state_read(w, &state, NULL) != 0 || state.exists)) return rc;
    link_filter_remove(w);
    helper_unregister(w);
    return unlinkat(w->run_fd, REPLICA_NUMBER, 0) == 0 ? 0 : err_sys(err, errno, "writing to %s", w->place.run);
}

/* ---- roles ---- */

int device_promote(struct worker *w, struct err *err) {
    int rc = backing_claim(w, err);
    if (rc == 0) rc = drbd_set_fencing(w, true, err);
    return rc ? rc : drbd_primary(w, false, err);
}

int device_promote_alone(struct worker *w, struct err *err) {
    struct side_facts state;
    int rc = state_read(w, &state, err);
    if (rc) return rc;
    if (state.link != LINK_STANDALONE) return err_set(err, ERR_BUSY, "the device is still connected");
    rc = backing_claim(w, err);
    if (rc) return rc;
    rc = drbd_set_fencing(w, false, err);
    if (rc == 0) rc = drbd_primary(w, side_forces(&w->job.metadata, state.disk), err);
    int again = drbd_set_fencing(w, true, rc ? NULL : err);
    return rc ? rc : again;
}

int device_resume(struct worker *w, struct err *err) {
    return drbd_resume_io(w, err);
}

int device_open(struct worker *w, struct err *err) {
    int rc = plain_discard(w, err);
    if (rc || symlinkat(text_of("/dev/drbd%s", w->minor), w->run_fd, REPLICA_DEVICE) == 0 || errno == EEXIST) return rc;
    return err_sys(err, errno, "writing to %s", w->place.run);
}

/* Resuming completes the writes that wait, and nobody may be left to tell a client of that. */
int device_demote(struct worker *w, struct err *err) {
    struct side_facts state;
    if (unlinkat(w->run_fd, REPLICA_DEVICE, 0) != 0 && errno != ENOENT)
        return err_sys(err, errno, "writing to %s", w->place.run);
    int rc = state_read(w, &state, err);
    if (rc || !state.primary) return rc;
    rc = users_kill(w, err);
    if (rc == 0) rc = state_read(w, &state, err);
    if (rc == 0 && state.suspended && state.link != LINK_CONNECTED) rc = link_disconnect(w, err);
    if (rc == 0 && state.suspended) rc = device_resume(w, err);
    return rc ? rc : drbd_secondary(w, err);
}

/* ---- size and comparison ---- */

/* The new blocks are zeros on both sides, so a connected secondary need not become inconsistent for them.
 * Without a connection, DRBD marks them for the next resync. */
int device_resize(struct worker *w, struct err *err) {
    struct side_facts state;
    int rc = backing_grow(w, err);
    if (rc == 0) rc = state_read(w, &state, err);
    if (rc || !state.primary || state.suspended) return rc;
    if (state.link == LINK_CONNECTED && state.peer_disk == DISK_UP_TO_DATE && !state.resyncing && !state.verifying) {
        rc = drbd_resize(w, true, err);
        return rc == ERR_BUSY ? 0 : rc; /* The next attempt grows with or without the peer. */
    }
    return side_may_force_resize(&w->job.metadata, &state) ? drbd_resize(w, false, err) : 0;
}

int device_verify(struct worker *w, struct err *err) {
    return drbd_verify(w, w->job.metadata.order.throttled, err);
}

int device_invalidate(struct worker *w, struct err *err) {
    return drbd_invalidate(w, err);
}
