/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/mirrors.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/volume_change.h"

static struct mirror *mirror_get(const struct state *state, uint64_t number) {
    return slab_get(&state->mirrors, number);
}

static bool has_home(const void *state, const void *home, uint64_t number) {
    return uuid_same(mirror_get(state, number)->home, home);
}

static struct mirror *first_of_home(const struct state *state, const uint8_t home[16]) {
    return mirror_get(state, map_get(&state->mirror_homes, home_hash(home), has_home, state, home));
}

static const struct mirror *next_of_home(const struct mirror *mirror) {
    const struct mirror *next = QUEUE_ENTRY(mirror->of_home.next, struct mirror, of_home);
    return next->number > mirror->number ? next : NULL;
}

/* ---- queries ---- */

const struct mirror *state_mirror_next(const struct state *state, uint64_t number) {
    return slab_next(&state->mirrors, number + 1, &number);
}

const struct mirror *point_mirror_after(const struct state *state, const struct point *point,
                                        const struct mirror *mirror) {
    return mirror_get(state, mirror ? mirror->next_of_point : point->first_mirror);
}

const struct mirror *agent_mirror_after(const struct state *state, const struct agent *agent,
                                        const struct mirror *mirror) {
    return mirror ? next_of_home(mirror) : first_of_home(state, agent->uuid);
}

const struct mirror *point_mirror_at(const struct state *state, const struct point *point, const uint8_t home[16]) {
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));)
        if (uuid_same(m->home, home)) return m;
    return NULL;
}

const struct agent *mirror_agent(const struct state *state, const struct mirror *mirror) {
    return state_agent_by_uuid(state, mirror->home);
}

bool mirror_has_data(const struct state *state, const struct mirror *mirror) {
    const struct agent *agent = mirror_agent(state, mirror);
    return mirror->phase == MIRROR_STORED && agent && !agent_given_up(agent);
}

bool point_is_mirrored(const struct state *state, const struct point *point) {
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));)
        if (mirror_has_data(state, m)) return true;
    return false;
}

unsigned point_mirror_count(const struct state *state, const struct point *point) {
    unsigned count = 0;
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));)
        count++;
    return count;
}

static bool describes(const Conclave__Points__Point *f, const struct point *point) {
    const bool has_mark = f->mark.len ? uuid_same(f->mark.data, point->mark) : !uuid_is_set(point->mark);
    return has_mark && f->kind == point->kind && f->cause == point->cause && !strcmp(f->role, point->role) &&
           !strcmp(f->volume, point->name);
}

bool mirror_report_is_news(const struct state *state, const struct point *point, const struct agent *agent,
                           const Conclave__Points__Point *f) {
    if (!state_keeps_mirrors(state) || !describes(f, point)) return false;
    const struct mirror *mirror = point_mirror_at(state, point, agent->uuid);
    if (!mirror) return point_mirror_count(state, point) < POINT_MIRRORS_MAX;
    return mirror_is_pending(mirror) || (mirror->phase == MIRROR_STORED && f->damaged);
}

/* The trash is no undo of a volume that exists, and an export is gone before it would arrive. */
const struct volume *point_mirrored_volume(const struct state *state, const struct point *point) {
    if (point_is_backup(point) || point->kind == POINT_KIND(TRASH) || point->cause == POINT_CAUSE(EXPORT)) return NULL;
    const struct volume *volume = point_volume(state, point);
    return volume && volume_on_device(volume) ? volume : NULL;
}

/* ---- changes ---- */

static void mirror_join(struct state *state, struct mirror *mirror) {
    struct point *point = slab_get(&state->points, state_point(state, mirror->point)->number);
    struct mirror *neighbor = first_of_home(state, mirror->home);
    uint64_t *link = &point->first_mirror;
    while (*link)
        link = &mirror_get(state, *link)->next_of_point;
    *link = mirror->number;
    queue_init(&mirror->of_home);
    if (neighbor)
        queue_push(&neighbor->of_home, &mirror->of_home);
    else
        map_put(&state->mirror_homes, home_hash(mirror->home), mirror->number);
}

struct mirror *mirror_add(struct state *state, const struct point *point, const uint8_t home[16], const char *machine,
                          enum mirror_phase phase) {
    CHECK(!uuid_same(point->home, home) && !point_mirror_at(state, point, home));
    struct mirror *mirror = record_put(state, RECORD_MIRROR, ++state->mirror_last);
    mirror->point = point->id;
    mirror->phase = phase;
    memcpy(mirror->home, home, sizeof mirror->home);
    text_set(&mirror->machine, machine);
    mirror_join(state, mirror);
    return mirror;
}

struct mirror *mirror_change(struct state *state, const struct mirror *mirror) {
    return tally_touch(state, RECORD_MIRROR, mirror->number);
}

void mirror_drop(struct state *state, const struct mirror *found) {
    struct mirror *mirror = tally_forget(state, RECORD_MIRROR, found->number);
    struct point *point = slab_get(&state->points, state_point(state, mirror->point)->number);
    const struct mirror *next = next_of_home(mirror);
    const uint64_t hash = home_hash(mirror->home);
    uint64_t *link = &point->first_mirror;
    while (*link != mirror->number)
        link = &mirror_get(state, *link)->next_of_point;
    *link = mirror->next_of_point;
    if (map_drop(&state->mirror_homes, hash, mirror->number) && next) map_put(&state->mirror_homes, hash, next->number);
    queue_remove(&mirror->of_home);
    record_free(state, RECORD_MIRROR, mirror);
}

/* ---- snapshots of the state, and invariants ---- */

const char *mirrors_link(struct state *state) {
    struct mirror *mirror;
    for (uint64_t number = 0; (mirror = slab_next(&state->mirrors, number, &number)); number++) {
        const struct point *point = state_point(state, mirror->point);
        if (!point) return "a mirror has no restore point";
        if (point_mirror_count(state, point) == POINT_MIRRORS_MAX) return "a restore point has too many mirrors";
        mirror_join(state, mirror);
    }
    return mirrors_fault(state);
}

const char *mirrors_fault(const struct state *state) {
    uint64_t by_home = 0;
    for (const struct mirror *m = NULL; (m = state_mirror_next(state, m ? m->number : 0));) {
        const struct point *point = state_point(state, m->point);
        if (!state_keeps_mirrors(state) || m->phase < MIRROR_FETCHING || m->phase > MIRROR_REMOVING)
            return "a mirror is malformed";
        if (!point || point_is_backup(point)) return "a mirror has no restore point";
        if (uuid_same(point->home, m->home) || point_mirror_at(state, point, m->home) != m)
            return "a machine stores a restore point twice";
        if (point_mirror_count(state, point) > POINT_MIRRORS_MAX) return "a restore point has too many mirrors";
        if (point->removing && m->phase != MIRROR_REMOVING) return "a deleted restore point keeps a mirror";
        for (const struct mirror *q = first_of_home(state, m->home) == m ? m : NULL; q; q = next_of_home(q))
            by_home++;
    }
    return by_home == slab_count(&state->mirrors) ? NULL : "the index of mirrors does not match the records";
}
