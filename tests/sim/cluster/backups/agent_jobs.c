/* SPDX-License-Identifier: Apache-2.0 */
#include "agent_jobs.h"

#include <stdlib.h>

#include "agent/backups/backups.h"
#include "agent/volumes/point_export.h"
#include "base/check.h"

#define TICK_US (1000 * MS)

static void tick(void *ctx) {
    agent_backups_tick(ctx);
    world_soon(shim_host, TICK_US, tick, ctx);
}

/* agent_backups_open would delete files on the real disk. */
void agent_jobs_start(struct sim_agent *a) {
    a->backups = malloc(sizeof *a->backups); /* left to the end of the run */
    CHECK(a->backups != NULL);
    *a->backups = (struct agent_backups){.host = {.loop = &shim_host->loop, .store = &a->store, .volumes = a->volumes},
                                         .masters = uplink_masters(a->uplink)};
    tick(a->backups);
}

int agent_jobs_take(void *agent, uint16_t type, const uint8_t *payload, size_t len, struct err *err) {
    const struct sim_agent *a = agent;
    return a->backups == NULL ? 0 : agent_backups_frame_take(a->backups, type, payload, len, err);
}

/* ---- point_export.h: the path of a point is its ID ---- */

struct exported_point {
    struct stored_point point;
    struct point_export *owner; /* NULL: it was closed */
};

static void verification_end(void *ctx) {
    const struct exported_point *exported = ctx;
    if (exported->owner != NULL) exported->owner->on_verified(exported->owner->ctx, &(struct err){0});
}

int point_export_open(struct point_export *e, const char *role, uint64_t id, struct err *err) {
    Conclave__Points__Point *metadata = storage_local_point(world_machine(shim_host), id);
    (void)role;
    if (metadata == NULL) return err_set(err, ERR_NOT_FOUND, "the snapshot was deleted before its upload");
    struct exported_point *exported = malloc(sizeof *exported); /* left to the end of the run */
    CHECK(exported != NULL);
    *exported = (struct exported_point){.point.metadata = metadata, .owner = e};
    snprintf(exported->point.path, sizeof exported->point.path, "%" PRIu64, id);
    e->point = &exported->point;
    world_soon(shim_host, rng_between(&shim_host->c->rng, 1, 400) * MS, verification_end, exported);
    return 0;
}

void point_export_close(struct point_export *e) {
    if (e->point != NULL) ((struct exported_point *)e->point)->owner = NULL;
    e->point = NULL;
}
