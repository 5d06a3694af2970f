/* SPDX-License-Identifier: Apache-2.0
 * Restore points: snapshots, trashed volumes, data that a restore set aside, and backups (backups/backups.h). Pure.
 *
 * An agent's disk is the truth about which points exist, and this table follows its reports. A missing record deletes
 * nothing; only the `removing` flag does. docs/internals/DESIGN-RESTORE-POINTS.md has the design. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_POINTS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_POINTS_H

#include <inttypes.h>

#include "scheduler/state/points/point_records.h"
#include "scheduler/state/volumes/volumes.h"

#define POINTS_LEVEL          5
#define STATE_POINTS_MAX      100000 /* further points get no record */
#define COMMAND_POINTS_MAX    250    /* in each list of one command */
#define POINT_ID_MAX          ((UINT64_C(1) << 48) - 1)
#define POINT_BYTES_MAX       (UINT64_C(1) << 47) /* so that the sum over all points cannot overflow */
#define POINT_ID_FORMAT       "%012" PRIx64
#define TRASH_KEEP_DEFAULT_MS (UINT64_C(7) * 24 * 3600 * 1000)
#define EXPORT_KEEP_MS        (UINT64_C(3600) * 1000)

#define CAPABILITY_KEEPS_POINTS 8192 /* as in link.proto */

#define POINT_KIND(name)    CONCLAVE__POINTS__KIND__##name
#define POINT_CAUSE(name)   CONCLAVE__POINTS__CAUSE__##name
#define POINT_REMOVAL(name) CONCLAVE__LOG__POINT_REMOVE__REASON__##name

static inline bool state_keeps_points(const struct state *state) {
    return state_config(state)->level >= POINTS_LEVEL;
}
static inline bool agent_keeps_points(const struct agent *agent) {
    return (agent->capabilities & CAPABILITY_KEEPS_POINTS) != 0;
}
static inline bool point_is_backup(const struct point *point) {
    return point->kind == POINT_KIND(BACKUP);
}
/* Whether it is in the repositories of the current recovery key. Only such a backup protects a volume. */
static inline bool point_is_current_backup(const struct point *point) {
    return point_is_backup(point) && !point->earlier;
}
static inline bool point_is_usable(const struct point *point) {
    return !point->removing && !point->damaged;
}

uint64_t state_point_count(const struct state *state);
/* Each returns NULL if there is none. Walks are ordered by record number, and begin with 0 or NULL. */
const struct point *state_point(const struct state *state, uint64_t id);
const struct point *state_point_next(const struct state *state, uint64_t number);
const struct point *point_of_name_after(const struct state *state, const char *role, const char *name,
                                        const struct point *point);
const struct point *point_of_agent_after(const struct state *state, const struct agent *agent,
                                         const struct point *point);
const struct point *backup_of_mark_after(const struct state *state, const uint8_t mark[16], const struct point *point);
const struct agent *point_agent(const struct state *state, const struct point *point); /* NULL for a backup */
/* Returns the machine that the point's volume was on. Unlike its home, a move does not change that. */
const uint8_t *point_birthplace(const struct point *point);

/* Returns the current volume that the point was taken from, or that has taken that volume's place; or NULL. */
const struct volume *point_volume(const struct state *state, const struct point *point);
bool point_is_newer(const struct point *a, const struct point *b);
/* Returns the cluster time at which the point expires, or UINT64_MAX if its age does not matter. */
uint64_t point_expiry_ms(const struct state *state, const struct point *point);

static inline uint64_t point_report_own_bytes(const Conclave__Points__Point *found) {
    return found->has_own_bytes ? found->own_bytes : found->bytes;
}
bool point_report_valid(const Conclave__Points__Point *found);
bool point_backup_valid(const Conclave__Points__Point *found); /* the same for an entry of a manifest */
/* Whether a PointInventory with this valid entry would change the state. */
bool point_report_is_news(const struct state *state, const struct agent *agent, const Conclave__Points__Point *found);

#endif
