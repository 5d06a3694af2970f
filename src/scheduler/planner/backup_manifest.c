/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/backup_manifest.h"

#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/hex.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/point_origin.h"

#define SLICE_RECORDS 2000

/* ---- from the state ---- */

static Conclave__Points__Origin *origin_make(const struct point *point, struct arena *arena) {
    Conclave__Points__Origin *origin = ARENA_MESSAGE(arena, Conclave__Points__Origin, CONCLAVE__POINTS__ORIGIN__INIT);
    Conclave__Points__Writer **writers = arena_alloc(arena, ORIGIN_WRITERS_MAX * sizeof(void *));
    struct point_writer writer;
    if (!origin || !writers) return NULL;
    origin->stack = *point->stack ? point->stack : NULL;
    origin->has_revision = point->revision != 0;
    origin->revision = point->revision;
    origin->has_replicated_bytes = point->replicated_bytes != 0;
    origin->replicated_bytes = point->replicated_bytes;
    origin->writers = writers;
    for (const char *at = point->writers; origin->n_writers < ORIGIN_WRITERS_MAX && point_writer_next(&at, &writer);) {
        Conclave__Points__Writer *entry =
            ARENA_MESSAGE(arena, Conclave__Points__Writer, CONCLAVE__POINTS__WRITER__INIT);
        if (!entry) return NULL;
        entry->service = arena_strndup(arena, writer.service, strlen(writer.service));
        entry->index = writer.index;
        writers[origin->n_writers++] = entry;
    }
    return origin;
}

static Conclave__Backup__Volume *volume_make(const struct point *point, struct arena *arena) {
    Conclave__Backup__Volume *entry = ARENA_MESSAGE(arena, Conclave__Backup__Volume, CONCLAVE__BACKUP__VOLUME__INIT);
    Conclave__Points__Point *p = ARENA_MESSAGE(arena, Conclave__Points__Point, CONCLAVE__POINTS__POINT__INIT);
    if (!entry || !p) return NULL;
    p->id = point->id;
    p->kind = POINT_KIND(BACKUP);
    p->cause = POINT_CAUSE(SCHEDULE);
    p->role = point->role;
    p->volume = point->name;
    p->has_mark = true;
    p->mark = (ProtobufCBinaryData){sizeof point->mark, (uint8_t *)(uintptr_t)point->mark};
    p->wall_ms = point->wall_ms;
    p->has_bytes = true;
    p->bytes = point->bytes;
    p->origin = point->has_origin ? origin_make(point, arena) : NULL;
    entry->point = p;
    entry->snapshot = point->snapshot;
    entry->machine = point->machine;
    return entry;
}

static Conclave__Backup__Image *image_make(const struct image *image, const struct image_backup *backup,
                                           struct arena *arena) {
    Conclave__Backup__Image *entry = ARENA_MESSAGE(arena, Conclave__Backup__Image, CONCLAVE__BACKUP__IMAGE__INIT);
    if (!entry) return NULL;
    entry->role = image->role;
    entry->name = image->name;
    entry->digest = image->digest;
    entry->snapshot = backup->snapshot;
    entry->has_bytes = true;
    entry->bytes = backup->bytes;
    return entry;
}

static void kept_volumes_add(const struct state *state, Conclave__Backup__Manifest *m, struct arena *arena) {
    const struct backup_target *target = state_backup_target(state);
    if (!target) return;
    m->has_kept_incomplete = m->kept_incomplete = target->adopts_pins;
    m->kept_volumes = arena_alloc(arena, target->snapshots * sizeof(void *));
    for (const struct point *p = NULL; m->kept_volumes && (p = state_point_next(state, p ? p->number : 0));) {
        if ((!p->pinned && !backup_is_held(state, p)) || p->damaged) continue;
        CHECK(point_is_backup(p));
        Conclave__Backup__KeptVolume *kept =
            ARENA_MESSAGE(arena, Conclave__Backup__KeptVolume, CONCLAVE__BACKUP__KEPT_VOLUME__INIT);
        if (!kept) return;
        kept->volume = volume_make(p, arena);
        kept->has_pinned = kept->pinned = p->pinned;
        kept->name = *p->label ? p->label : NULL;
        kept->has_held_ms = backup_is_held(state, p);
        kept->held_ms = kept->has_held_ms ? p->held_until_ms - state_cluster_ms(state) : 0;
        m->kept_volumes[m->n_kept_volumes++] = kept;
    }
}

Conclave__Backup__Manifest *backup_manifest_make(const struct state *state, uint64_t wall_ms, struct arena *arena) {
    Conclave__Backup__Manifest *m = ARENA_MESSAGE(arena, Conclave__Backup__Manifest, CONCLAVE__BACKUP__MANIFEST__INIT);
    if (!m) return NULL;
    m->cluster = arena_alloc(arena, 33);
    m->volumes = arena_alloc(arena, state_volume_count(state) * sizeof(void *));
    m->images = arena_alloc(arena, PUSHED_IMAGES_MAX * sizeof(void *));
    if (!m->cluster || !m->volumes || !m->images) return NULL;
    hex16_text(state_cluster_id(state), m->cluster);
    m->incarnation = backups_incarnation(state);
    m->index = state_applied_index(state);
    m->wall_ms = wall_ms;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        const struct point *backup = volume_manifest_backup(state, v);
        if (backup) m->volumes[m->n_volumes++] = volume_make(backup, arena);
    }
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));) {
        const struct image_backup *backup = image_backup(state, i);
        if (backup) m->images[m->n_images++] = image_make(i, backup, arena);
    }
    kept_volumes_add(state, m, arena);
    return arena->error ? NULL : m;
}

char **backup_keep_list(const struct state *state, const struct backup_repository *r, struct arena *arena) {
    char **keep = arena_alloc(arena, state_backup_target(state)->snapshots * sizeof *keep);
    size_t count = 0;
    if (!keep) return NULL;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        if (point_is_current_backup(p) && !strcmp(p->role, r->role)) keep[count++] = p->snapshot;
    for (const struct image_backup *b = NULL; (b = state_image_backup_next(state, b ? b->number : 0));)
        if (!strcmp(b->role, r->role)) keep[count++] = b->snapshot;
    CHECK(count == r->snapshots); /* a shorter list would delete data */
    return keep;
}

/* ---- into the state ---- */

struct slice {
    struct backup_reconciler *r;
    const struct state *state;
    const Conclave__Backup__Result *kept;
    struct arena *arena;
    Conclave__Log__BackupInventory *command;
};

static const struct point *point_of_entry(const struct state *state, const Conclave__Backup__Volume *entry) {
    const struct point *p = state_point(state, backup_point_id(entry->snapshot));
    return p && !strcmp(p->snapshot, entry->snapshot) && !strcmp(p->role, entry->point->role) ? p : NULL;
}

static void entry_learn(const struct slice *s, const Conclave__Backup__Volume *entry) {
    if (point_of_entry(s->state, entry) || !point_backup_valid(entry->point)) return;
    Conclave__Log__BackupInventory__Volume *found =
        ARENA_MESSAGE(s->arena, Conclave__Log__BackupInventory__Volume, CONCLAVE__LOG__BACKUP_INVENTORY__VOLUME__INIT);
    if (!found) return;
    found->point = entry->point;
    found->snapshot = entry->snapshot;
    found->machine = entry->machine;
    s->command->volumes[s->command->n_volumes++] = found;
}

/* These return the entry at the cursor and advance it, or return NULL at the end. */

static const Conclave__Backup__Volume *volume_next(const struct slice *s) {
    return s->r->cursor < s->kept->n_volumes ? s->kept->volumes[s->r->cursor++] : NULL;
}

static const Conclave__Backup__KeptVolume *kept_volume_next(const struct slice *s) {
    return s->r->cursor < s->kept->n_kept_volumes ? s->kept->kept_volumes[s->r->cursor++] : NULL;
}

static const Conclave__Backup__Image *image_next(const struct slice *s) {
    return s->r->cursor < s->kept->n_images ? s->kept->images[s->r->cursor++] : NULL;
}

/* Each phase examines the entry at the cursor, or returns false if there is none. */

static bool volume_learn(const struct slice *s) {
    const Conclave__Backup__Volume *entry = volume_next(s);
    if (entry) entry_learn(s, entry);
    return entry != NULL;
}

static bool kept_volume_learn(const struct slice *s) {
    const Conclave__Backup__KeptVolume *entry = kept_volume_next(s);
    if (entry) entry_learn(s, entry->volume);
    return entry != NULL;
}

static bool pin_adopt(const struct slice *s) {
    const Conclave__Backup__KeptVolume *entry = kept_volume_next(s);
    if (!entry) return false;
    const struct point *point = point_of_entry(s->state, entry->volume);
    Conclave__Log__BackupInventory__Pin *pin =
        ARENA_MESSAGE(s->arena, Conclave__Log__BackupInventory__Pin, CONCLAVE__LOG__BACKUP_INVENTORY__PIN__INIT);
    if (!point || !pin) return true;
    pin->point = point->id;
    pin->has_pinned = pin->pinned = entry->pinned;
    pin->name = entry->name && strlen(entry->name) <= PIN_NAME_MAX ? entry->name : NULL;
    pin->has_held_ms = entry->has_held_ms;
    pin->held_ms = entry->held_ms;
    s->command->pins[s->command->n_pins++] = pin;
    return true;
}

/* If a command was lost, the RETAIN must fail, so that the adoption is repeated. */
static bool pin_confirm(const struct slice *s) {
    const Conclave__Backup__KeptVolume *entry = kept_volume_next(s);
    if (!entry) return false;
    const struct point *point = point_of_entry(s->state, entry->volume);
    if (!point || (entry->pinned && !point->pinned) || (entry->held_ms && !point->held_until_ms)) s->r->unrecorded++;
    return true;
}

static bool image_learn(const struct slice *s) {
    const Conclave__Backup__Image *entry = image_next(s);
    if (!entry) return false;
    if (!image_backup_valid(entry->role, entry->digest, entry->snapshot) ||
        image_backup_find(s->state, entry->role, entry->digest, entry->snapshot))
        return true;
    Conclave__Log__BackupInventory__Image *found =
        ARENA_MESSAGE(s->arena, Conclave__Log__BackupInventory__Image, CONCLAVE__LOG__BACKUP_INVENTORY__IMAGE__INIT);
    if (!found) return true;
    found->role = entry->role;
    found->digest = entry->digest;
    found->snapshot = entry->snapshot;
    found->bytes = entry->bytes;
    s->command->images[s->command->n_images++] = found;
    return true;
}

static bool volume_mark(const struct slice *s) {
    const Conclave__Backup__Volume *entry = volume_next(s);
    if (!entry) return false;
    const struct point *point = point_of_entry(s->state, entry);
    if (point)
        (void)bits_add(&s->r->named_points, point->number);
    else
        s->r->unrecorded++;
    return true;
}

static bool image_mark(const struct slice *s) {
    const Conclave__Backup__Image *entry = image_next(s);
    if (!entry) return false;
    const struct image_backup *backup = image_backup_find(s->state, entry->role, entry->digest, entry->snapshot);
    if (backup)
        (void)bits_add(&s->r->named_images, backup->number);
    else
        s->r->unrecorded++;
    return true;
}

static bool volume_sweep(const struct slice *s) {
    const struct point *point = state_point_next(s->state, s->r->cursor);
    if (!point) return false;
    s->r->cursor = point->number;
    if (point_is_current_backup(point) && !bits_has(&s->r->named_points, point->number))
        s->command->expired_points[s->command->n_expired_points++] = point->id;
    return true;
}

static bool image_sweep(const struct slice *s) {
    const struct image_backup *backup = state_image_backup_next(s->state, s->r->cursor);
    if (!backup) return false;
    s->r->cursor = backup->number;
    if (!bits_has(&s->r->named_images, backup->number))
        s->command->expired_images[s->command->n_expired_images++] = backup->number;
    return true;
}

static size_t entry_count(const Conclave__Log__BackupInventory *c) {
    return c->n_volumes + c->n_images + c->n_expired_points + c->n_expired_images + c->n_pins;
}

bool backup_reconciler_step(struct backup_reconciler *r, const struct state *state,
                            const Conclave__Backup__Result *kept, struct arena *arena,
                            Conclave__Log__BackupInventory *ret) {
    static bool (*const phases[])(const struct slice *) = {volume_learn, kept_volume_learn, pin_adopt,
                                                           pin_confirm,  image_learn,       volume_mark,
                                                           image_mark,   volume_sweep,      image_sweep};
    const struct slice s = {r, state, kept, arena, ret};
    conclave__log__backup_inventory__init(ret);
    ret->lease = state_backup_repository(state, CLUSTER_REPOSITORY)->lease;
    ret->volumes = arena_alloc(arena, BACKUP_INVENTORY_MAX * sizeof(void *));
    ret->images = arena_alloc(arena, BACKUP_INVENTORY_MAX * sizeof(void *));
    ret->pins = arena_alloc(arena, BACKUP_INVENTORY_MAX * sizeof(void *));
    ret->expired_points = arena_alloc(arena, BACKUP_INVENTORY_MAX * sizeof(uint64_t));
    ret->expired_images = arena_alloc(arena, BACKUP_INVENTORY_MAX * sizeof(uint64_t));
    if (arena->error) return false;
    for (unsigned n = 0; n < SLICE_RECORDS && !r->done && entry_count(ret) < BACKUP_INVENTORY_MAX; n++) {
        if (phases[r->phase](&s)) continue;
        r->cursor = 0;
        r->done = ++r->phase == ARRAY_SIZE(phases);
        if (entry_count(ret)) break; /* the next phase must see these changes */
    }
    return entry_count(ret) > 0;
}

void backup_reconciler_clear(struct backup_reconciler *r) {
    bits_clear(&r->named_points);
    bits_clear(&r->named_images);
    *r = (struct backup_reconciler){0};
}
