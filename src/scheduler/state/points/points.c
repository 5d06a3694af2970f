/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/points.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/volumes/volume_change.h"
#include "wire/replica.h"

/* ---- indexes ---- */

struct name_key {
    const char *role, *name;
};

struct home_key { /* A backup has no home, so its volume's mark takes that place in the index. */
    const uint8_t *uuid;
    bool is_backup;
};

static struct home_key home_of(const struct point *point) {
    return (struct home_key){point_is_backup(point) ? point->mark : point->home, point_is_backup(point)};
}

static struct point *point_get(const struct state *state, uint64_t number) {
    return slab_get(&state->points, number);
}

static uint64_t id_hash(uint64_t id) {
    return hash64_of(&id, sizeof id);
}

static bool has_id(const void *state, const void *id, uint64_t number) {
    return point_get(state, number)->id == *(const uint64_t *)id;
}

static bool has_name(const void *state, const void *wanted, uint64_t number) {
    const struct point *point = point_get(state, number);
    const struct name_key *key = wanted;
    return !strcmp(point->name, key->name) && !strcmp(point->role, key->role);
}

static bool has_home(const void *state, const void *wanted, uint64_t number) {
    const struct home_key *key = wanted, own = home_of(point_get(state, number));
    return own.is_backup == key->is_backup && uuid_same(own.uuid, key->uuid);
}

static struct point *first_of_name(const struct state *state, const char *role, const char *name) {
    const struct name_key key = {role, name};
    return point_get(state, map_get(&state->point_names, family_hash(role, name), has_name, state, &key));
}

static struct point *first_of_home(const struct state *state, struct home_key key) {
    return point_get(state, map_get(&state->point_homes, home_hash(key.uuid), has_home, state, &key));
}

static const struct point *next_of_name(const struct point *point) {
    const struct point *next = QUEUE_ENTRY(point->of_name.next, struct point, of_name);
    return next->number > point->number ? next : NULL;
}

static const struct point *next_of_home(const struct point *point) {
    const struct point *next = QUEUE_ENTRY(point->of_home.next, struct point, of_home);
    return next->number > point->number ? next : NULL;
}

uint64_t state_point_count(const struct state *state) {
    return slab_count(&state->points);
}

const struct point *state_point(const struct state *state, uint64_t id) {
    return point_get(state, map_get(&state->point_ids, id_hash(id), has_id, state, &id));
}

const struct point *state_point_next(const struct state *state, uint64_t number) {
    return slab_next(&state->points, number + 1, &number);
}

const struct point *point_of_name_after(const struct state *state, const char *role, const char *name,
                                        const struct point *point) {
    return point ? next_of_name(point) : first_of_name(state, role, name);
}

const struct point *point_of_agent_after(const struct state *state, const struct agent *agent,
                                         const struct point *point) {
    return point ? next_of_home(point) : first_of_home(state, (struct home_key){agent->uuid, false});
}

const struct point *backup_of_mark_after(const struct state *state, const uint8_t mark[16], const struct point *point) {
    return point ? next_of_home(point) : first_of_home(state, (struct home_key){mark, true});
}

const struct agent *point_agent(const struct state *state, const struct point *point) {
    return point_is_backup(point) ? NULL : state_agent_by_uuid(state, point->home);
}

/* ---- queries ---- */

const uint8_t *point_birthplace(const struct point *point) {
    return uuid_is_set(point->moved_from) ? point->moved_from : point->home;
}

static bool belongs_to_sibling(const struct state *state, const struct volume *volume, const struct point *point) {
    struct point_origin origin;
    volume_origin(state, volume, &origin);
    return point_writers_compare(origin.writers, point->writers) == WRITERS_SIBLINGS;
}

const struct volume *point_volume(const struct state *state, const struct point *point) {
    const struct volume_list *family = state_family(state, point->role, point->name);
    const struct volume *beside = state_volume_at(state, point->role, point->name, point_birthplace(point)),
                        *last = NULL;
    struct point_writer writer;
    uint32_t count = 0;
    if (beside && !volume_current(beside)) beside = NULL;
    if (beside && uuid_same(beside->mark, point->mark)) return beside;
    for (const struct volume *v = NULL; (v = family_after(family, v));) {
        if (!volume_current(v)) continue;
        if (uuid_same(v->mark, point->mark)) return v;
        last = v;
        count++;
    }
    for (const char *at = point->writers; point_writer_next(&at, &writer);) {
        const struct claim *claim = state_claim(state, point->role, point->name, writer.service, writer.index);
        if (claim) return state_volume(state, claim->volume);
    }
    const struct volume *successor = count == 1 ? last : beside;
    return successor && !belongs_to_sibling(state, successor, point) ? successor : NULL;
}

bool point_is_newer(const struct point *a, const struct point *b) {
    return a->wall_ms != b->wall_ms ? a->wall_ms > b->wall_ms : a->number > b->number;
}

uint64_t point_expiry_ms(const struct state *state, const struct point *point) {
    uint64_t configured_ms = state->config.trash_keep_ms;
    if (point_is_backup(point)) return UINT64_MAX;
    if (point->cause == POINT_CAUSE(EXPORT)) return time_add(point->since_ms, EXPORT_KEEP_MS);
    if (point->kind == POINT_KIND(SNAPSHOT) && (!point->orphaned || point_volume(state, point))) return UINT64_MAX;
    return time_add(point->since_ms, point->keep_ms > configured_ms ? point->keep_ms : configured_ms);
}

/* ---- reports ---- */

static bool identity_valid(uint64_t id, uint32_t kind, uint32_t cause, const char *role, const char *name) {
    return id && id <= POINT_ID_MAX && kind >= POINT_KIND(SNAPSHOT) && kind <= POINT_KIND(BACKUP) &&
           cause >= POINT_CAUSE(MANUAL) && cause <= POINT_CAUSE(RESTORE) && role_valid(role) && volume_name_valid(name);
}

static bool origin_valid(const Conclave__Points__Origin *origin) {
    if (origin->n_writers > ORIGIN_WRITERS_MAX || (origin->stack && strlen(origin->stack) > STATE_ID_MAX)) return false;
    for (size_t i = 0; i < origin->n_writers; i++)
        if (strlen(origin->writers[i]->service) > SERVICE_NAME_MAX) return false;
    return true;
}

static bool fields_valid(const Conclave__Points__Point *f) {
    return identity_valid(f->id, f->kind, f->cause, f->role, f->volume) && (f->mark.len == 0 || f->mark.len == 16) &&
           f->bytes <= POINT_BYTES_MAX && f->own_bytes <= POINT_BYTES_MAX && (!f->origin || origin_valid(f->origin));
}

bool point_report_valid(const Conclave__Points__Point *f) {
    return f->kind != POINT_KIND(BACKUP) && fields_valid(f);
}

bool point_backup_valid(const Conclave__Points__Point *f) {
    return f->kind == POINT_KIND(BACKUP) && fields_valid(f);
}

/* The limit on the size of the state does not apply, because a rollback must find the data in the trash. */
bool point_report_is_news(const struct state *state, const struct agent *agent, const Conclave__Points__Point *f) {
    const struct point *known = state_point(state, f->id);
    if (!known) return state_point_count(state) < STATE_POINTS_MAX;
    if (point_agent(state, known) != agent) return mirror_report_is_news(state, known, agent, f);
    if (known->damaged != (f->damaged != 0)) return true;
    return f->has_bytes &&
           (!known->measured || known->bytes != f->bytes || known->own_bytes != point_report_own_bytes(f));
}

/* ---- changes ---- */

static void ring_join(struct queue *first, struct queue *link, struct map *map, uint64_t hash, uint64_t number) {
    queue_init(link);
    if (first)
        queue_push(first, link);
    else
        map_put(map, hash, number);
}

static void ring_leave(struct queue *link, struct map *map, uint64_t hash, uint64_t number, const struct point *next) {
    if (map_drop(map, hash, number) && next) map_put(map, hash, next->number);
    queue_remove(link);
}

void point_join(struct state *state, struct point *p) {
    struct point *namesake = first_of_name(state, p->role, p->name), *neighbor = first_of_home(state, home_of(p));
    map_put(&state->point_ids, id_hash(p->id), p->number);
    ring_join(namesake ? &namesake->of_name : NULL, &p->of_name, &state->point_names, family_hash(p->role, p->name),
              p->number);
    ring_join(neighbor ? &neighbor->of_home : NULL, &p->of_home, &state->point_homes, home_hash(home_of(p).uuid),
              p->number);
}

struct point *point_change(struct state *state, const struct point *found) {
    struct point *point = point_get(state, found->number);
    if (point->tally.touched) return point;
    point->is_new = false;
    point->was_damaged = point->damaged;
    return tally_touch(state, RECORD_POINT, point->number);
}

void point_drop(struct state *state, const struct point *found) {
    struct point *p = tally_forget(state, RECORD_POINT, found->number);
    CHECK(!p->first_mirror);
    CHECK(map_drop(&state->point_ids, id_hash(p->id), p->number));
    ring_leave(&p->of_name, &state->point_names, family_hash(p->role, p->name), p->number, next_of_name(p));
    ring_leave(&p->of_home, &state->point_homes, home_hash(home_of(p).uuid), p->number, next_of_home(p));
    record_free(state, RECORD_POINT, p);
}

void point_rehome(struct state *state, struct point *p, const uint8_t home[16], const char *machine) {
    const uint64_t hash = home_hash(home);
    struct point *first = first_of_home(state, (struct home_key){home, false});
    CHECK(!point_is_backup(p) && !uuid_same(p->home, home));
    ring_leave(&p->of_home, &state->point_homes, home_hash(p->home), p->number, next_of_home(p));
    memcpy(p->home, home, sizeof p->home);
    text_set(&p->machine, machine);
    const struct point *later = first;
    while (later && later->number < p->number)
        later = next_of_home(later);
    struct point *successor = later ? point_get(state, later->number) : first;
    ring_join(successor ? &successor->of_home : NULL, &p->of_home, &state->point_homes, hash, p->number);
    if (!first || later != first) return;
    CHECK(map_drop(&state->point_homes, hash, first->number));
    map_put(&state->point_homes, hash, p->number);
}

/* ---- snapshots of the state, and invariants ---- */

const char *points_link(struct state *state) {
    struct point *point;
    for (uint64_t number = 0; (point = slab_next(&state->points, number, &number)); number++) {
        if (state_point(state, point->id)) return "two restore points have one ID";
        point_join(state, point);
    }
    return points_fault(state);
}

const char *points_fault(const struct state *state) {
    uint64_t count = state_point_count(state), by_name = 0, by_home = 0;
    if (count > (state_keeps_points(state) ? STATE_POINTS_MAX : 0)) return "there are too many restore points";
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));) {
        if (!identity_valid(p->id, p->kind, p->cause, p->role, p->name)) return "a restore point is malformed";
        if (state_point(state, p->id) != p) return "a restore point is not indexed";
        for (const struct point *q = first_of_name(state, p->role, p->name) == p ? p : NULL; q; q = next_of_name(q))
            by_name++;
        for (const struct point *q = first_of_home(state, home_of(p)) == p ? p : NULL; q; q = next_of_home(q))
            by_home++;
    }
    bool complete = by_name == count && by_home == count && map_count(&state->point_ids) == count;
    return complete ? NULL : "the indexes of restore points do not match the records";
}
