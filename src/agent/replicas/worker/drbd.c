/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/worker/drbd.h"

#include <inttypes.h>
#include <unistd.h>

#include "agent/replicas/drbd_status.h"
#include "agent/replicas/kernel.h"

#define DRBDSETUP_84        "/lib/drbd/drbdsetup-84"
#define DRBDSETUP(err, ...) program_run(ARGV(drbdsetup_path(), __VA_ARGS__), 0, (err))

#define FENCING_ON "--fencing=resource-and-stonith"
#define FULL_RATE  "--c-max-rate=500M"

/* The activity log covers 4 MiB per extent. A write outside it first costs a metadata write, and a crashed primary
 * resyncs everything inside it. A resync begins at `resync-rate`, and then uses the whole link. DRBD itself yields to
 * applications only down to `c-min-rate`, and the agent limits it further if writes are slow (../resync_rate.h). */
#define DISK_OPTIONS                                                                                                   \
    FENCING_ON, "--on-io-error=detach", "--al-extents=1237", "--resync-rate=10M", "--c-plan-ahead=10",                 \
        "--c-fill-target=2M", "--c-min-rate=20M", FULL_RATE
#define THROTTLED_RATE "--c-max-rate=10M"

#define PEER_SAMPLES   2000
#define PEER_SAMPLE_US 1000

/* A silent peer is noticed within 4 s. The two timeouts are in tenths of a second. A peer that answers pings but
 * completes no write is given up after `ko-count` timeouts. The buffers bound the rate of a resync. */
#define NET_OPTIONS                                                                                                    \
    "--protocol=C", "--ping-int=2", "--ping-timeout=15", "--timeout=19", "--connect-int=2", "--ko-count=4",            \
        "--max-buffers=8000", "--cram-hmac-alg=sha256", "--verify-alg=sha256"

/* The program in PATH is that of DRBD 9, and would only start this one. */
static const char *drbdsetup_path(void) {
    return access(DRBDSETUP_84, X_OK) == 0 ? DRBDSETUP_84 : "drbdsetup";
}

int modules_load(struct err *err) {
    if (access("/sys/module/loop", F_OK) != 0) (void)program_run(ARGV("modprobe", "loop"), 0, NULL);
    int rc = access(DRBD_STATUS_PATH, F_OK) == 0 ? 0 : program_run(ARGV("modprobe", "drbd"), 0, err);
    if (rc) return err_wrap(err, "cannot load DRBD (see Requirements in REPLICATED-VOLUMES.md)");
    const char *status = kernel_status();
    if (!status || drbd_status_is_known(status)) return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "Conclave requires the in-tree DRBD 8.4, but the loaded module has %.*s; remove that module",
                   (int)strcspn(status, "(\n"), status);
}

int state_read(const struct worker *w, struct side_facts *ret, struct err *err) {
    const char *status = w->number ? kernel_status() : "";
    if (status && drbd_status_read(status, w->number, ret)) return 0;
    return err_set(err, ERR_PARSE, DRBD_STATUS_PATH " cannot be read");
}

/* Attach, resize and verify wait for all requests while they hold the kernel's generic netlink lock. If the peer has
 * died, fencing freezes those requests, and resume-io needs the same lock, so only a reboot helps. These commands
 * therefore start only at an instant when the peer owes no acknowledgment, or has just sent one. */
static int peer_await(const struct worker *w, struct err *err) {
    uint32_t owed = 0;
    for (unsigned sample = 0; sample < PEER_SAMPLES; sample++) {
        struct side_facts state;
        int rc = state_read(w, &state, err);
        if (rc) return rc;
        if (sample == 0 && (!state.primary || state.link != LINK_CONNECTED)) return 0;
        if (state.link != LINK_CONNECTED) break;
        if (state.io.at_peer == 0 || state.io.at_peer < owed) return 0;
        owed = state.io.at_peer;
        (void)usleep(PEER_SAMPLE_US);
    }
    return err_set(err, ERR_BUSY, "the other replica is not responding");
}

static int drbdmeta_run(const struct worker *w, const char *loop, const char *command, struct err *err) {
    return program_run(ARGV("drbdmeta", "--force", w->minor, "v08", loop, "flex-external", command), 0, err);
}

int drbd_create_md(const struct worker *w, const char *meta, struct err *err) {
    return drbdmeta_run(w, meta, "create-md", err);
}

int drbd_apply_activity_log(const struct worker *w, const char *meta, struct err *err) {
    return drbdmeta_run(w, meta, "apply-al", err);
}

int drbd_attach(const struct worker *w, const struct backing_device *image, const struct backing_device *meta,
                struct err *err) {
    int rc = peer_await(w, err);
    if (rc) return rc;
    return DRBDSETUP(err, "attach", w->minor, image->path, meta->path, "flexible", DISK_OPTIONS,
                     image->synchronous ? "--disk-flushes=no" : "--disk-flushes=yes",
                     meta->synchronous ? "--md-flushes=no" : "--md-flushes=yes");
}

int drbd_create(const struct worker *w, struct err *err) {
    int rc = DRBDSETUP(err, "new-resource", w->resource);
    return rc ? rc : DRBDSETUP(err, "new-minor", w->resource, w->minor, "0");
}

int drbd_down(const struct worker *w, struct err *err) {
    return DRBDSETUP(err, "down", w->resource);
}

int drbd_set_fencing(const struct worker *w, bool enabled, struct err *err) {
    return DRBDSETUP(err, "disk-options", w->minor, enabled ? FENCING_ON : "--fencing=dont-care");
}

int drbd_primary(const struct worker *w, bool force, struct err *err) {
    return DRBDSETUP(err, "primary", w->minor, force ? "--force" : NULL);
}

int drbd_secondary(const struct worker *w, struct err *err) {
    return DRBDSETUP(err, "secondary", w->minor);
}

int drbd_resume_io(const struct worker *w, struct err *err) {
    return DRBDSETUP(err, "resume-io", w->minor);
}

int drbd_resize(const struct worker *w, bool connected, struct err *err) {
    int rc = peer_await(w, err);
    if (rc) return rc;
    return DRBDSETUP(err, "resize", w->minor, connected ? "--assume-clean" : "--assume-peer-has-space");
}

int drbd_verify(const struct worker *w, bool throttled, struct err *err) {
    int rc = DRBDSETUP(err, "disk-options", w->minor, throttled ? THROTTLED_RATE : FULL_RATE);
    if (rc == 0) rc = peer_await(w, err);
    return rc ? rc : DRBDSETUP(err, "verify", w->minor, "--start=0");
}

int drbd_invalidate(const struct worker *w, struct err *err) {
    return DRBDSETUP(err, "invalidate", w->minor);
}

int drbd_limit_resync(struct worker *w, struct err *err) {
    const uint32_t rate_kb = w->job.resync_rate_kb;
    struct side_facts state;
    int rc = state_read(w, &state, err);
    if (rc || state.verifying || state.suspended || state.link != LINK_CONNECTED) return rc;
    if (rate_kb == RESYNC_RATE_FULL_KB) return DRBDSETUP(err, "disk-options", w->minor, FULL_RATE);
    return state.resyncing ? DRBDSETUP(err, "disk-options", w->minor, text_of("--c-max-rate=%" PRIu32 "K", rate_kb))
                           : 0;
}

int drbd_reset_disk_options(const struct worker *w, struct err *err) {
    return DRBDSETUP(err, "disk-options", w->minor, FENCING_ON, FULL_RATE);
}

int drbd_connect(const struct worker *w, const struct drbd_connection *c, struct err *err) {
    const char *optional[2] = {NULL, NULL};
    size_t count = 0;
    if (c->checksums) optional[count++] = "--csums-alg=sha256";
    if (c->discard_my_data) optional[count] = "--discard-my-data";
    return DRBDSETUP(err, "connect", w->resource, c->own, c->peer, NET_OPTIONS,
                     text_of("--shared-secret=%s", c->secret), optional[0], optional[1]);
}

int drbd_disconnect(const char *own, const char *peer, struct err *err) {
    return DRBDSETUP(err, "disconnect", own, peer, "--force");
}
