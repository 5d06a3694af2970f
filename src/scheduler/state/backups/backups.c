/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/backups.h"

#include <string.h>

#include "scheduler/state/points/protections.h"
#include "scheduler/state/volumes/volume_change.h"
#include "scheduler/state/wall_time.h"

#define SNAPSHOT_DIGITS 64
#define POINT_ID_DIGITS 12
#define URL_MAX         1024

bool state_is_rehearsal(const struct state *state) {
    return state->rehearsal;
}

const struct backup_target *state_backup_target(const struct state *state) {
    return slab_get(&state->backup_targets, state->backup_target_last);
}

uint32_t backups_incarnation(const struct state *state) {
    const struct backup_target *target = state_backup_target(state);
    return target && target->incarnation > state->incarnation ? target->incarnation : state->incarnation;
}

static bool has_role(const void *repositories, const void *role, uint64_t number) {
    const struct backup_repository *r = slab_get(repositories, number);
    return !strcmp(r->role, role);
}

const struct backup_repository *state_backup_repository(const struct state *state, const char *role) {
    const struct slab_table *table = &state->backup_repositories;
    return slab_get(table, map_get(&state->backup_roles, hash64_of(role, strlen(role)), has_role, table, role));
}

const struct backup_repository *backup_repository_after(const struct state *state, const struct backup_repository *r) {
    uint64_t number;
    return slab_next(&state->backup_repositories, r ? r->number + 1 : 0, &number);
}

const struct cluster_backup *cluster_backup_after(const struct state *state, const struct cluster_backup *backup) {
    uint64_t number;
    return slab_next(&state->cluster_backups, backup ? backup->number + 1 : 0, &number);
}

/* ---- images ---- */

struct image_key {
    const char *role, *digest;
    const char *snapshot; /* NULL: any undamaged backup with a number above `after` */
    uint64_t after;
};

static bool has_image_key(const void *backups, const void *wanted, uint64_t number) {
    const struct image_backup *b = slab_get(backups, number);
    const struct image_key *key = wanted;
    if (strcmp(b->digest, key->digest) != 0 || strcmp(b->role, key->role) != 0) return false;
    return key->snapshot ? !strcmp(b->snapshot, key->snapshot) : !b->damaged && number > key->after;
}

static const struct image_backup *image_key_find(const struct state *state, const struct image_key *key) {
    const struct slab_table *table = &state->image_backups;
    return slab_get(table,
                    map_get(&state->image_backup_keys, family_hash(key->role, key->digest), has_image_key, table, key));
}

const struct image_backup *state_image_backup_next(const struct state *state, uint64_t number) {
    return slab_next(&state->image_backups, number + 1, &number);
}

const struct image_backup *image_backup_find(const struct state *state, const char *role, const char *digest,
                                             const char *snapshot) {
    return image_key_find(state, &(struct image_key){.role = role, .digest = digest, .snapshot = snapshot});
}

/* The index has no order, and every master must get the same result. */
const struct image_backup *image_backup(const struct state *state, const struct image *image) {
    struct image_key key = {.role = image->role, .digest = image->digest};
    const struct image_backup *newest = NULL;
    for (const struct image_backup *b; (b = image_key_find(state, &key)); key.after = b->number)
        newest = b;
    return newest;
}

bool image_backup_valid(const char *role, const char *digest, const char *snapshot) {
    return strlen(role) <= STATE_ID_MAX && role_valid(role) && image_digest_valid(digest) && backup_point_id(snapshot);
}

/* ---- volumes ---- */

struct backup_filter {
    const char *role, *name;
    uint64_t upload_max;
};

static bool is_selected(const struct point *p, const struct backup_filter *filter) {
    return p && point_is_current_backup(p) && !p->damaged && !p->staged && p->upload <= filter->upload_max &&
           !strcmp(p->name, filter->name) && !strcmp(p->role, filter->role);
}

/* The order of uploads counts where it is known, because an agent's clock may have been wrong. */
static bool backup_is_newer(const struct point *a, const struct point *b) {
    if (a->upload && a->number > b->number) return true;
    return point_is_newer(a, b);
}

static const struct point *newest_of_mark(const struct state *state, const uint8_t mark[16],
                                          const struct backup_filter *filter) {
    const struct point *newest = NULL;
    for (const struct point *p = NULL; (p = backup_of_mark_after(state, mark, p));)
        if (is_selected(p, filter) && (!newest || backup_is_newer(p, newest))) newest = p;
    return newest;
}

static const struct point *newest_backup(const struct state *state, const struct volume *volume, uint64_t upload_max) {
    const struct backup_filter filter = {volume->role, volume->name, upload_max};
    const struct point *own = newest_of_mark(state, volume->mark, &filter);
    const struct point *inherited = state_point(state, volume->inherited_backup);
    /* The volume's own backups from before the restore are of the data that the restore has replaced. */
    if (is_selected(inherited, &filter) && (!own || own->number <= volume->inherited_at)) return inherited;
    if (own) return own;
    const struct point *source = state_point(state, volume->restored_from);
    return is_selected(source, &filter) ? source : NULL;
}

const struct point *point_mark_backup(const struct state *state, const struct point *point) {
    return newest_of_mark(state, point->mark, &(struct backup_filter){point->role, point->name, UINT64_MAX});
}

static bool has_current_data(const struct point *p) {
    if (p->kind == POINT_KIND(TRASH)) return p->cause == POINT_CAUSE(REMOVAL) && p->has_origin;
    return p->kind == POINT_KIND(SNAPSHOT) || (point_is_backup(p) && p->upload);
}

bool backup_is_misdated(const struct state *state, const struct point *backup, uint64_t wall_ms) {
    if (!point_is_backup(backup) || !wall_is_in_future(backup->wall_ms, wall_ms)) return false;
    const struct volume *successor = point_volume(state, backup);
    for (const struct point *p = NULL; (p = point_of_name_after(state, backup->role, backup->name, p));) {
        if (p->number < backup->number || p->wall_ms >= backup->wall_ms || uuid_same(p->mark, backup->mark)) continue;
        if (has_current_data(p) && !p->removing && point_volume(state, p) == successor) return true;
    }
    return false;
}

const struct point *volume_backup(const struct state *state, const struct volume *volume) {
    return newest_backup(state, volume, UINT64_MAX);
}

const struct point *volume_published_backup(const struct state *state, const struct volume *volume) {
    const struct backup_target *target = state_backup_target(state);
    return target ? newest_backup(state, volume, target->published) : NULL;
}

const struct point *volume_upload_point(const struct state *state, const struct volume *volume) {
    const struct point *point = state_point(state, volume->upload_point);
    if (!point || point->kind != POINT_KIND(SNAPSHOT) || !point_is_usable(point)) return NULL;
    bool matches = uuid_same(point->mark, volume->mark) && !strcmp(point->name, volume->name) &&
                   !strcmp(point->role, volume->role);
    return matches ? point : NULL;
}

uint64_t backup_point_id(const char *snapshot) {
    uint64_t id = 0;
    if (strspn(snapshot, "0123456789abcdef") != SNAPSHOT_DIGITS || snapshot[SNAPSHOT_DIGITS]) return 0;
    for (const char *digit = snapshot; digit < snapshot + POINT_ID_DIGITS; digit++)
        id = id * 16 + (uint64_t)(*digit <= '9' ? *digit - '0' : *digit - 'a' + 10);
    return id;
}

/* ---- checks ---- */

const char *backups_suspension(const struct state *state) {
    const struct backup_target *target = state_backup_target(state);
    if (state->rehearsal) return "this cluster is a rehearsal, so it never writes to a backup target";
    if (!target) return "backups are not set up: run conclave backup setup URL";
    if (target->restore_pending)
        return "backups are paused until the cluster is fully restored: run conclave backup restore --missing";
    if (target->superseded)
        return "another cluster has taken over the backup target: shut down one of them. To keep this one, run "
               "conclave backup setup --take-over";
    return NULL;
}

const char *backup_limit_fault(const struct state *state, const char *role) {
    const struct backup_repository *r = state_backup_repository(state, role);
    const struct backup_target *target = state_backup_target(state);
    if (!r && slab_count(&state->backup_repositories) >= BACKUP_REPOSITORIES_MAX)
        return "too many roles have backups: set x-backup to false in this role";
    if ((r && r->snapshots >= REPOSITORY_SNAPSHOTS_MAX) || (target && target->snapshots >= BACKUP_SNAPSHOTS_MAX))
        return "the cluster has too many backups: lower the retention with conclave backup setup";
    if (state_point_count(state) >= STATE_POINTS_MAX)
        return "the cluster has too many restore points: delete some with conclave volume rm --purge";
    return NULL;
}

int backup_settings_check(const Conclave__Log__BackupTargetSet *settings, struct err *err) {
    const Conclave__Backup__Retention *keep = settings->retention;
    if (!*settings->url || strlen(settings->url) > URL_MAX)
        return err_set(err, ERR_INVALID, "the URL must be 1 to %d bytes long", URL_MAX);
    if (keep && (keep->daily > BACKUP_KEEP_PERIODS_MAX || keep->weekly > BACKUP_KEEP_PERIODS_MAX ||
                 keep->monthly > BACKUP_KEEP_PERIODS_MAX || keep->last > BACKUP_KEEP_PERIODS_MAX))
        return err_set(err, ERR_INVALID, "each retention count must be at most %d", BACKUP_KEEP_PERIODS_MAX);
    return protection_check(&(Conclave__Log__Protection){.volume = (char *)"", .schedule = settings->schedule}, err);
}
