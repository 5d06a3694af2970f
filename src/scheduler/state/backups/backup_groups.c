/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/backup_groups.h"

#include <string.h>

#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/volumes/volume_change.h"

static bool share_writer(const struct volume *a, const struct volume *b) {
    for (const struct claim *first = NULL; (first = volume_claim_after(a, first));)
        for (const struct claim *second = NULL; (second = volume_claim_after(b, second));)
            if (!strcmp(first->service, second->service)) return true;
    return false;
}

/* One job covers either one stack, or all volumes of a role that have none. */
bool volumes_share_backup_group(const struct state *state, const struct volume *a, const struct volume *b) {
    if (!a->upload_job || a->upload_job != b->upload_job) return false;
    return (a == b || *volume_stack_name(a) || share_writer(a, b)) && volume_is_backed_up(state, b);
}

const struct volume *backup_group_missing(const struct state *state, const struct volume *volume) {
    for (const struct volume *v = NULL; (v = neighbour_after(volume->neighbours, v));)
        if (v->backup_job != volume->backup_job && volumes_share_backup_group(state, volume, v)) return v;
    return NULL;
}

/* The new ordinal keeps the backup unpublished until the next manifest. */
static void staged_backup_release(struct state *state, const struct volume *volume) {
    const struct point *found = state_point(state, volume->staged_backup);
    volume_change(state, volume)->staged_backup = 0;
    if (!found || !found->staged) return;
    struct point *point = point_change(state, found);
    point->staged = false;
    point->upload = ++backup_target_change(state)->uploads;
}

void backup_group_settle(struct state *state, const struct volume *volume) {
    if (backup_group_missing(state, volume)) return;
    for (const struct volume *v = NULL; (v = neighbour_after(volume->neighbours, v));)
        if (v->staged_backup && volumes_share_backup_group(state, volume, v)) staged_backup_release(state, v);
}

void backup_groups_settle(struct state *state) {
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        if (v->staged_backup) backup_group_settle(state, v);
}

void staged_backups_drop(struct state *state) {
    const struct point *point;
    for (uint64_t number = 0; (point = slab_next(&state->points, number, &number)); number++)
        if (point->staged && !point_is_in_use(state, point)) volume_backup_expire(state, point);
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!v->staged_backup) continue;
        struct volume *volume = volume_change(state, v);
        volume->staged_backup = volume->backup_job = 0;
    }
}
