/* SPDX-License-Identifier: Apache-2.0
 * Reconciles the state with the kept manifests. A backup that loses its record here is deleted by the next prune, so
 * apply keeps whatever the next manifest may name (invariant manifests_are_restorable). */
#include <string.h>

#include "scheduler/apply/backups/apply_backup_holds.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/backup_status.h"
#include "wire/replica.h"

typedef Conclave__Log__BackupInventory Inventory;

static bool point_is_needed(const struct state *state, const struct point *point) {
    if (point->upload > state_backup_target(state)->published || point_is_in_use(state, point)) return true;
    if (point->pinned || backup_is_held(state, point)) return true;
    for (const struct volume *v = NULL; (v = family_after(state_family(state, point->role, point->name), v));) {
        if (v->staged_backup == point->id && volume_is_backed_up(state, v)) return true;
        bool is_related =
            uuid_same(v->mark, point->mark) || v->restored_from == point->id || v->inherited_backup == point->id;
        if (is_related && volume_manifest_backup(state, v) == point) return true;
    }
    return false;
}

static bool image_is_needed(const struct state *state, const struct image_backup *backup) {
    if (backup->upload > state_backup_target(state)->published) return true;
    for (const struct image *i = NULL; (i = state_image_next(state, i ? i->number : 0));)
        if (!strcmp(i->digest, backup->digest) && image_backup(state, i) == backup) return true;
    return false;
}

static bool point_expire(struct apply *a, uint64_t id) {
    const struct point *point = state_point(a->state, id);
    if (!point || !point_is_current_backup(point) || point_is_needed(a->state, point)) return false;
    spares_withdraw(a, point);
    volume_backup_expire(a->state, point);
    return true;
}

static bool image_expire(struct state *state, uint64_t number) {
    const struct image_backup *backup = slab_get(&state->image_backups, number);
    if (!backup || image_is_needed(state, backup)) return false;
    image_backup_expire(state, backup);
    return true;
}

static bool volume_learn(struct apply *a, const Conclave__Log__BackupInventory__Volume *entry) {
    const Conclave__Points__Point *f = entry->point;
    if (!point_backup_valid(f) || f->id != backup_point_id(entry->snapshot) || state_point(a->state, f->id) ||
        backup_limit_fault(a->state, f->role))
        return false;
    struct point *point = volume_backup_add(a, f->role, entry->snapshot);
    point->wall_ms = f->wall_ms;
    point->bytes = f->bytes;
    text_set(&point->name, f->volume);
    if (entry->machine && strlen(entry->machine) <= STATE_ID_MAX) text_set(&point->machine, entry->machine);
    if (f->mark.len) memcpy(point->mark, f->mark.data, sizeof point->mark);
    if (f->origin) point_origin_set(point, f->origin);
    point->ticket = 0; /* a rollback never chooses a backup */
    point_join(a->state, point);
    return true;
}

static bool image_learn(struct apply *a, const Conclave__Log__BackupInventory__Image *entry) {
    if (!image_backup_valid(entry->role, entry->digest, entry->snapshot) ||
        image_backup_find(a->state, entry->role, entry->digest, entry->snapshot) ||
        backup_limit_fault(a->state, entry->role))
        return false;
    image_backup_add(a, entry->role, entry->digest, entry->snapshot)->bytes = entry->bytes;
    return true;
}

enum outcome_code apply_backup_inventory(struct apply *a, const Inventory *c) {
    const struct backup_repository *r = state_backup_repository(a->state, CLUSTER_REPOSITORY);
    bool changed = false;
    if (c->n_volumes + c->n_images + c->n_expired_points + c->n_expired_images + c->n_pins > BACKUP_INVENTORY_MAX)
        return apply_refuse(a, "A command can list at most %d backups", BACKUP_INVENTORY_MAX);
    if (!r || !c->lease || r->lease != c->lease || r->revoked || r->work != BACKUP_WORK(RETAIN))
        return OUTCOME_NO_CHANGE;
    for (size_t i = 0; i < c->n_expired_points; i++)
        changed |= point_expire(a, c->expired_points[i]);
    for (size_t i = 0; i < c->n_expired_images; i++)
        changed |= image_expire(a->state, c->expired_images[i]);
    for (size_t i = 0; i < c->n_volumes; i++)
        changed |= volume_learn(a, c->volumes[i]);
    for (size_t i = 0; i < c->n_images; i++)
        changed |= image_learn(a, c->images[i]);
    for (size_t i = 0; i < c->n_pins; i++)
        changed |= backup_pin_adopt(a->state, c->pins[i]);
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}
