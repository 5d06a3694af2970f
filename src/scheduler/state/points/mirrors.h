/* SPDX-License-Identifier: Apache-2.0
 * A mirror is the data of a restore point on a machine other than its home, under the same ID. Pure.
 *
 * The point has one record however many machines store it, so it is listed, counted, expired and purged once. When its
 * home loses it, a mirror takes that place. A move is a mirror that becomes the home as soon as it is in the log.
 *
 *   FETCHING -> STORED -> REMOVING
 *   MOVING   -> REMOVING              the record then stands for the previous home */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_MIRRORS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_MIRRORS_H

#include "scheduler/state/points/points.h"

#define MIRRORS_LEVEL     6
#define POINT_MIRRORS_MAX 4
#define MIRROR_ERROR_MAX  300

#define MIRROR_STEP(what) CONCLAVE__LOG__POINT_MIRROR__WHAT__##what

enum mirror_phase { MIRROR_FETCHING = 1, MIRROR_MOVING, MIRROR_STORED, MIRROR_REMOVING }; /* records store the values */

static inline bool state_keeps_mirrors(const struct state *state) {
    return state_config(state)->level >= MIRRORS_LEVEL;
}
static inline bool mirror_is_pending(const struct mirror *mirror) {
    return mirror->phase == MIRROR_FETCHING || mirror->phase == MIRROR_MOVING;
}

/* Each returns NULL if there is none. Walks are ordered by record number, and begin with 0 or NULL. */
const struct mirror *state_mirror_next(const struct state *state, uint64_t number);
const struct mirror *point_mirror_after(const struct state *state, const struct point *point,
                                        const struct mirror *mirror);
const struct mirror *agent_mirror_after(const struct state *state, const struct agent *agent,
                                        const struct mirror *mirror);
const struct mirror *point_mirror_at(const struct state *state, const struct point *point, const uint8_t home[16]);
const struct agent *mirror_agent(const struct state *state, const struct mirror *mirror);
/* Whether the mirror has the data, on a machine that has not been given up. */
bool mirror_has_data(const struct state *state, const struct mirror *mirror);
bool point_is_mirrored(const struct state *state, const struct point *point);
unsigned point_mirror_count(const struct state *state, const struct point *point);

/* Whether an agent that is not the point's home changes the state by reporting it. */
bool mirror_report_is_news(const struct state *state, const struct point *point, const struct agent *agent,
                           const Conclave__Points__Point *found);
/* Returns the replicated volume on both of whose machines the point belongs, or NULL. */
const struct volume *point_mirrored_volume(const struct state *state, const struct point *point);

#endif
