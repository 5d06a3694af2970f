/* SPDX-License-Identifier: Apache-2.0
 * Verifies a snapshot, and keeps it from being deleted or evicted while another program reads it. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINT_EXPORT_H
#define CONCLAVE_AGENT_VOLUMES_POINT_EXPORT_H

#include "agent/volumes/points.h"

struct point_export {
    /* Set by the caller. The callback runs once, unless the export is closed first. On success, err->code is 0. */
    struct volumes *volumes;
    void (*on_verified)(void *ctx, const struct err *err);
    void *ctx;

    struct stored_point *point; /* read-only; NULL while the export is closed */
    struct copier *verifier;    /* private */
};

/* ERR_NOT_FOUND: the role has no such snapshot on this machine. */
int point_export_open(struct point_export *e, const char *role, uint64_t id, struct err *err);
/* Accepts an export that is zeroed or already closed. */
void point_export_close(struct point_export *e);

#endif
