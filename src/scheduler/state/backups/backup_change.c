/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/backup_change.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backup_groups.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/backups/recovery.h"
#include "scheduler/state/volumes/volume_change.h"

static uint64_t role_hash(const char *role) {
    return hash64_of(role, strlen(role));
}

struct backup_target *backup_target_change(struct state *state) {
    CHECK(state_backup_target(state));
    return tally_touch(state, RECORD_BACKUP_TARGET, state->backup_target_last);
}

/* The URL stands in for the stack, so that each cluster has its own time of day. */
void backup_target_derive(struct backup_target *target) {
    target->protection = (struct protection){.role = (char *)"",
                                             .name = (char *)"",
                                             .stack = target->url,
                                             .enabled = true,
                                             .schedule = target->schedule,
                                             .since_wall_ms = target->since_wall_ms};
}

struct backup_repository *backup_repository_change(struct state *state, const struct backup_repository *repository) {
    return tally_touch(state, RECORD_BACKUP_REPOSITORY, repository->number);
}

struct backup_repository *backup_repository_use(struct apply *a, const char *role) {
    const struct backup_repository *known = state_backup_repository(a->state, role);
    if (known) return backup_repository_change(a->state, known);
    struct backup_repository *r = record_put(a->state, RECORD_BACKUP_REPOSITORY, ++a->state->backup_repository_last);
    text_set(&r->role, role);
    r->maintained_wall_ms = a->wall_ms;
    map_put(&a->state->backup_roles, role_hash(role), r->number);
    return r;
}

void backup_damage_note(struct state *state, const char *role) {
    struct backup_repository *r = backup_repository_change(state, state_backup_repository(state, role));
    r->damaged = true;
    r->verify_ms = 0;
}

/* ---- backups of volumes and images ---- */

static void snapshot_count(struct apply *a, const char *role) {
    backup_repository_use(a, role)->snapshots++;
    backup_target_change(a->state)->snapshots++;
}

static void snapshot_expire(struct state *state, const char *role) {
    struct backup_repository *r = backup_repository_change(state, state_backup_repository(state, role));
    r->snapshots--;
    r->has_garbage = true;
    backup_target_change(state)->snapshots--;
}

struct point *volume_backup_add(struct apply *a, const char *role, const char *snapshot) {
    struct point *point = record_put(a->state, RECORD_POINT, ++a->state->point_last);
    point->is_new = true;
    point->id = backup_point_id(snapshot);
    point->kind = POINT_KIND(BACKUP);
    point->cause = POINT_CAUSE(SCHEDULE);
    point->measured = true;
    point->since_ms = a->state->cluster_ms;
    text_set(&point->role, role);
    text_set(&point->snapshot, snapshot);
    snapshot_count(a, role);
    return point;
}

struct image_backup *image_backup_add(struct apply *a, const char *role, const char *digest, const char *snapshot) {
    struct image_backup *backup = record_put(a->state, RECORD_IMAGE_BACKUP, ++a->state->image_backup_last);
    text_set(&backup->role, role);
    text_set(&backup->digest, digest);
    text_set(&backup->snapshot, snapshot);
    map_put(&a->state->image_backup_keys, family_hash(role, digest), backup->number);
    snapshot_count(a, role);
    return backup;
}

static void image_backup_drop(struct state *state, const struct image_backup *backup) {
    CHECK(map_drop(&state->image_backup_keys, family_hash(backup->role, backup->digest), backup->number));
    record_drop(state, RECORD_IMAGE_BACKUP, backup->number);
}

void volume_backup_expire(struct state *state, const struct point *point) {
    CHECK(point_is_current_backup(point));
    snapshot_expire(state, point->role);
    point_drop(state, point);
}

void image_backup_expire(struct state *state, const struct image_backup *backup) {
    snapshot_expire(state, backup->role);
    image_backup_drop(state, backup);
}

/* ---- all records ---- */

void cluster_backups_clear(struct state *state) {
    for (const struct cluster_backup *backup; (backup = cluster_backup_after(state, NULL));)
        record_drop(state, RECORD_CLUSTER_BACKUP, backup->number);
}

static void errors_clear(struct backup_repository *r) {
    r->failures = r->maintenance_failures = 0;
    r->retry_ms = r->maintenance_retry_ms = 0;
    text_set(&r->error, "");
    text_set(&r->maintenance_error, "");
}

static void repository_clear(struct state *state, const struct backup_repository *found) {
    if (!found->lease) {
        CHECK(map_drop(&state->backup_roles, role_hash(found->role), found->number));
        record_drop(state, RECORD_BACKUP_REPOSITORY, found->number);
        return;
    }
    struct backup_repository *r = backup_repository_change(state, found);
    r->revoked = true;
    r->snapshots = 0;
    r->has_garbage = r->damaged = false;
    r->intact_upload = r->verify_ms = 0;
    errors_clear(r);
}

void backups_clear(struct state *state) {
    const struct backup_repository *repository;
    const struct point *point;
    for (uint64_t number = 0; (point = slab_next(&state->points, number, &number)); number++)
        if (point_is_current_backup(point)) point_drop(state, point);
    for (const struct image_backup *backup; (backup = state_image_backup_next(state, 0));)
        image_backup_drop(state, backup);
    for (uint64_t number = 0; (repository = slab_next(&state->backup_repositories, number, &number)); number++)
        repository_clear(state, repository);
    cluster_backups_clear(state);
    record_drop(state, RECORD_BACKUP_TARGET, state->backup_target_last);
}

/* The leases and the run are those of the lost cluster, which has ended them long ago. */
void backups_begin_incarnation(struct state *state) {
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        backup_repository_change(state, r)->lease = 0;
    if (!state_backup_target(state)) return;
    struct backup_target *target = backup_target_change(state);
    staged_backups_drop(state); /* The lost cluster has since pruned them, or named them in a manifest. */
    target->restore_pending = true;
    /* A recovery was confirmed only for the lost cluster. */
    target->recovery = target->recovery_first_job = target->recovery_volume = target->recovery_phase = 0;
    bytes_set(&target->recovery_machines, NULL, 0);
    text_set(&target->recovery_notes, "");
    target->unclaimed = true;
    target->adopts_pins = state_config(state)->level >= BACKUP_HOLDS_LEVEL;
    if (target->incarnation && target->incarnation < UINT32_MAX) target->incarnation++;
    target->superseded = false;
    target->reconciled = false;
    target->recovery_evicts = false;
    target->published = target->uploads;
    target->run = target->finished_run;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        target->last_old_agent = a->number;
}

/* ---- snapshots of the state, and invariants ---- */

const char *backups_link(struct state *state) {
    struct backup_target *target = slab_get(&state->backup_targets, state->backup_target_last);
    if (target) backup_target_derive(target);
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        map_put(&state->backup_roles, role_hash(r->role), r->number);
    for (const struct image_backup *b = NULL; (b = state_image_backup_next(state, b ? b->number : 0));) {
        if (!image_backup_valid(b->role, b->digest, b->snapshot)) return "an image backup is malformed";
        map_put(&state->image_backup_keys, family_hash(b->role, b->digest), b->number);
    }
    return backups_fault(state);
}

static const char *repositories_fault(const struct state *state, uint64_t snapshots) {
    uint64_t counted = 0;
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));) {
        if (state_backup_repository(state, r->role) != r) return "a role has two backup repositories";
        if (r->reserved.len && r->reserved.len < SECRET_SEAL_BYTES) return "a reserved recovery key is malformed";
        if (r->lease && !r->revoked && !state_backup_target(state)) return "a backup lease has no target";
        counted += r->snapshots;
    }
    return counted == snapshots ? NULL : "the backup counts of the repositories are wrong";
}

const char *backups_fault(const struct state *state) {
    const struct backup_target *target = state_backup_target(state);
    uint64_t snapshots = slab_count(&state->image_backups);
    if (slab_count(&state->backup_targets) != (target && state_keeps_points(state) ? 1 : 0) ||
        slab_count(&state->cluster_backups) > (target ? CLUSTER_BACKUPS_MAX : 0))
        return "there are too many backup records";
    if (target && (target->sealed.len < SECRET_SEAL_BYTES || target->published > target->uploads ||
                   target->finished_run > target->run || !state_backup_repository(state, CLUSTER_REPOSITORY)))
        return "the backup target is malformed";
    if (target &&
        (recovery_machine_count(target) > RECOVERY_MACHINES_MAX ||
         target->recovery_machines.len % RECOVERY_MACHINE_BYTES || target->recovery_phase > RECOVERY_PHASE(DONE) ||
         strlen(target->recovery_notes) > RECOVERY_NOTES_MAX))
        return "the recovery is malformed";
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));) {
        if (p->earlier &&
            (!point_is_backup(p) || !slab_get(&state->earlier_backups, p->earlier) || p->pinned || p->staged))
            return "an earlier volume backup is malformed";
        if (!point_is_current_backup(p)) continue;
        if (p->removing || backup_point_id(p->snapshot) != p->id || !state_backup_repository(state, p->role))
            return "a volume backup is malformed";
        snapshots++;
    }
    for (const struct image_backup *b = NULL; (b = state_image_backup_next(state, b ? b->number : 0));)
        if (!state_backup_repository(state, b->role) || image_backup_find(state, b->role, b->digest, b->snapshot) != b)
            return "an image backup is not indexed";
    if (snapshots != (target ? target->snapshots : 0)) return "the backup count of the target is wrong";
    return repositories_fault(state, snapshots);
}
