/* SPDX-License-Identifier: Apache-2.0
 * Keeps cache flushes away from DRBD.
 *
 * DRBD 8.4 never completes an empty flush that was in progress when it suspended I/O, because resuming releases only
 * the requests in its transfer log. A synchronous image needs no flushes, so two settings remove them:
 *
 *  - The device's write_cache is "write through". This covers every user of the device, but Linux 6.12 resets it on
 *    each attach, connect and resize, when DRBD rebuilds its queue limits.
 *  - ext4 is mounted with nobarrier. This covers the tasks until the agent has restored the first setting. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/replicas/kernel.h"
#include "agent/replicas/worker/drbd.h"
#include "base/text_file.h"

int write_cache_disable(const struct worker *w, struct err *err) {
    const char *path = text_of(REPLICA_WRITE_CACHE_PATH, w->number);
    if (text_file_write(path, REPLICA_WRITE_THROUGH) != 0) return err_sys(err, errno, "writing %s", path);
    if (replica_writes_through(w->number)) return 0;
    return err_set(err, ERR_IO, "%s did not keep its value, so the volume can hang; move it to another machine", path);
}

int flushes_disable(struct worker *w, struct err *err) {
    struct side_facts state;
    bool synchronous = false;
    int rc = backing_is_synchronous(w, &synchronous, err);
    if (rc) return rc;
    if (!synchronous) {
        (void)dprintf(STDERR_FILENO, WORKER_FLUSHES_REQUIRED "\n");
        return 0;
    }
    if (!replica_writes_through(w->number)) {
        rc = state_read(w, &state, err);
        if (rc || !side_accepts_io(&state)) return rc; /* The agent tries again later. */
        rc = write_cache_disable(w, err);
    }
    if (rc || !kernel_file_system_sends_flushes(w->number)) return rc;
    rc = replica_remount_without_barriers(w->place.run, err);
    if (rc || !kernel_file_system_sends_flushes(w->number)) return rc;
    return err_set(err, ERR_IO, "ext4 ignored nobarrier, so the volume can hang; restart the services that use it");
}
