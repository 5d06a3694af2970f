/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/earlier_backups.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/state_private.h"
#include "wire/protobuf.h"

const struct earlier_backups *state_earlier_backups(const struct state *state, uint64_t number) {
    return slab_get(&state->earlier_backups, number);
}

const struct earlier_backups *earlier_backups_after(const struct state *state, const struct earlier_backups *earlier) {
    uint64_t number;
    return slab_next(&state->earlier_backups, earlier ? earlier->number + 1 : 0, &number);
}

Conclave__Log__EarlierContents *earlier_backups_contents(const struct earlier_backups *earlier, struct arena *arena) {
    const uint8_t *data = earlier->contents.len ? earlier->contents.data : (const uint8_t *)"";
    return protobuf_load(&conclave__log__earlier_contents__descriptor, data, earlier->contents.len, arena);
}

bool earlier_backups_are_kept(const struct state *state, const struct earlier_backups *earlier) {
    const struct backup_target *target = state_backup_target(state);
    return earlier->pinned || earlier->append_only || !target || target->append_only;
}

/* Returns the backup that a job restores, or NULL. */
static const struct point *backup_of_job(const struct state *state, const struct volume_job *job) {
    const struct volume_job_item *first = volume_job_restores(job) ? volume_job_item(state, job, 0) : NULL;
    const struct point *point = first ? state_point(state, first->point) : NULL;
    return point && point_is_backup(point) ? point : NULL;
}

const struct volume_job *restore_with_other_key(const struct state *state, const struct point *backup) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));) {
        const struct point *other = backup_of_job(state, job);
        if (other && other->earlier != backup->earlier && !strcmp(other->role, backup->role)) return job;
    }
    return NULL;
}

static bool are_being_read(const struct state *state, const struct earlier_backups *earlier) {
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));) {
        const struct point *backup = backup_of_job(state, job);
        if (backup && backup->earlier == earlier->number) return true;
    }
    return false;
}

const char *earlier_backups_obstacle(const struct state *state, const struct earlier_backups *earlier,
                                     uint64_t cluster_ms) {
    const struct backup_target *target = state_backup_target(state);
    if (earlier->pinned) return "they include a pinned backup, so the cluster never deletes them";
    if (earlier_backups_are_kept(state, earlier)) return "the target is append-only, so delete them there yourself";
    if (backups_suspension(state)) return backups_suspension(state);
    if (!target->finished_run || *target->run_error)
        return "they stay until the new backups are complete: run conclave backup run";
    if (!backup_target_is_claimed(target) || backup_target_is_shared(target, cluster_ms))
        return "they stay while the cluster that this one was restored from may still be running";
    return are_being_read(state, earlier) ? "they stay while a restore reads them" : NULL;
}

/* ---- changes ---- */

static struct bytes contents_pack(const struct state *state) {
    Conclave__Log__EarlierContents contents = CONCLAVE__LOG__EARLIER_CONTENTS__INIT;
    const size_t count = slab_count(&state->cluster_backups);
    Conclave__Log__ClusterBackup *rows = calloc(count + 1, sizeof *rows);
    struct bytes packed = {0};
    contents.backups = calloc(count + 1, sizeof(void *));
    contents.roles = calloc(slab_count(&state->backup_repositories) + 1, sizeof *contents.roles);
    CHECK(rows && contents.backups && contents.roles);
    for (const struct cluster_backup *b = NULL; (b = cluster_backup_after(state, b));) {
        Conclave__Log__ClusterBackup *row = &rows[contents.n_backups];
        conclave__log__cluster_backup__init(row);
        row->snapshot = b->snapshot;
        row->incarnation = b->incarnation;
        row->index = b->index;
        row->wall_ms = b->wall_ms;
        row->volumes = b->volumes;
        row->images = b->images;
        row->bytes = b->bytes;
        contents.backups[contents.n_backups++] = row;
    }
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(state, r));)
        if (*r->role) contents.roles[contents.n_roles++] = r->role;
    uint8_t *data = malloc(conclave__log__earlier_contents__get_packed_size(&contents) + 1);
    CHECK(data);
    bytes_set(&packed, data, conclave__log__earlier_contents__pack(&contents, data));
    free(data);
    free(contents.roles);
    free(contents.backups);
    free(rows);
    return packed;
}

/* The record takes over the pins and holds, because its repositories can only be kept as a whole. */
static void point_adopt(struct state *state, struct earlier_backups *earlier, const struct point *found) {
    struct point *point = point_change(state, found);
    earlier->pinned |= point->pinned;
    if (point->held_until_ms > earlier->expires_ms) earlier->expires_ms = point->held_until_ms;
    point->earlier = earlier->number;
    point->pinned = point->staged = false;
    point->held_until_ms = 0;
    text_set(&point->label, "");
}

static void points_trim(struct state *state) {
    const struct point *point;
    uint64_t count = 0;
    for (uint64_t number = 0; (point = slab_next(&state->points, number, &number)); number++)
        count += point->earlier != 0;
    for (uint64_t number = 0; count > EARLIER_POINTS_MAX && (point = slab_next(&state->points, number, &number));
         number++) {
        if (!point->earlier) continue;
        point_drop(state, point);
        count--;
    }
}

void earlier_backups_add(struct state *state, uint64_t wall_ms) {
    const struct backup_target *target = state_backup_target(state);
    if (slab_count(&state->earlier_backups) >= EARLIER_BACKUPS_MAX)
        earlier_backups_drop(state, earlier_backups_after(state, NULL)->number);
    struct earlier_backups *earlier = record_put(state, RECORD_EARLIER_BACKUPS, ++state->earlier_backups_last);
    text_set(&earlier->generation, target->generation);
    text_set(&earlier->error, "");
    earlier->contents = contents_pack(state);
    earlier->replaced_wall_ms = wall_ms;
    earlier->expires_ms = time_add(state->cluster_ms, backup_hold_ms(target));
    earlier->pinned = target->adopts_pins; /* The manifests may have pins that the state lacks. */
    earlier->append_only = target->append_only;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        if (point_is_current_backup(p)) point_adopt(state, earlier, p);
    points_trim(state);
}

void earlier_backups_drop(struct state *state, uint64_t number) {
    const struct point *point;
    for (uint64_t at = 0; (point = slab_next(&state->points, at, &at)); at++)
        if (point->earlier == number) point_drop(state, point);
    record_drop(state, RECORD_EARLIER_BACKUPS, number);
}

void earlier_backups_extend(struct state *state, uint64_t ms) {
    struct earlier_backups *earlier;
    for (uint64_t number = 0; (earlier = slab_next(&state->earlier_backups, number, &number)); number++) {
        tally_touch(state, RECORD_EARLIER_BACKUPS, number);
        earlier->expires_ms = time_add(earlier->expires_ms, ms);
    }
}

void earlier_backups_forget(struct state *state, const char *generation) {
    const struct earlier_backups *earlier;
    for (uint64_t number = 0; (earlier = slab_next(&state->earlier_backups, number, &number)); number++)
        if (!generation || !strcmp(earlier->generation, generation)) earlier_backups_drop(state, number);
}
