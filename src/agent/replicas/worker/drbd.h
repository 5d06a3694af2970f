/* SPDX-License-Identifier: Apache-2.0
 * The only module that runs drbdsetup and drbdmeta. Support for another DRBD version belongs here, in the status parser
 * (../drbd_status.h) and in helper.c. Callers check the preconditions of each command. */
#ifndef CONCLAVE_AGENT_REPLICAS_WORKER_DRBD_H
#define CONCLAVE_AGENT_REPLICAS_WORKER_DRBD_H

#include "agent/replicas/worker/worker.h"

struct drbd_connection {
    const char *own, *peer; /* ADDRESS:PORT */
    const char *secret;
    bool checksums; /* resync only the blocks that differ; both sides must agree on this */
    bool discard_my_data;
};

/* ERR_INCOMPATIBLE: the DRBD module has an unsupported version. */
int modules_load(struct err *err);
/* Reads the state of the side's minor. */
int state_read(const struct worker *w, struct side_facts *ret, struct err *err);

/* `meta` is the metadata device. */
int drbd_create_md(const struct worker *w, const char *meta, struct err *err);
int drbd_apply_activity_log(const struct worker *w, const char *meta, struct err *err);
int drbd_attach(const struct worker *w, const struct backing_device *image, const struct backing_device *meta,
                struct err *err);

/* Creates the resource and its minor. */
int drbd_create(const struct worker *w, struct err *err);
int drbd_down(const struct worker *w, struct err *err);

/* With fencing, a primary suspends I/O when it loses its peer. */
int drbd_set_fencing(const struct worker *w, bool enabled, struct err *err);
int drbd_primary(const struct worker *w, bool force, struct err *err);
int drbd_secondary(const struct worker *w, struct err *err);
int drbd_resume_io(const struct worker *w, struct err *err);

/* When connected, the new blocks are not resynced, so they must be equal on both sides. */
int drbd_resize(const struct worker *w, bool connected, struct err *err);
int drbd_verify(const struct worker *w, bool throttled, struct err *err);
int drbd_invalidate(const struct worker *w, struct err *err);
/* Sets the rate of the job on both sides, unless the resync for which it was meant has ended. */
int drbd_limit_resync(struct worker *w, struct err *err);

/* Enables fencing, and removes the rate limit of a throttled verify. */
int drbd_reset_disk_options(const struct worker *w, struct err *err);
int drbd_connect(const struct worker *w, const struct drbd_connection *c, struct err *err);

/* Drops the connection without negotiating with the peer. */
int drbd_disconnect(const char *own, const char *peer, struct err *err);

#endif
