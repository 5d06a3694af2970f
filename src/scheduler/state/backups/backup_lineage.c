/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/backup_lineage.h"

#include <string.h>

#include "wire/names.h"
#include "wire/replica.h"

static bool is_enabled(const struct state *state) {
    return state_config(state)->level >= BACKUP_LINEAGE_LEVEL;
}

static const struct point *current_backup(const struct state *state, uint64_t id) {
    const struct point *backup = state_point(state, id);
    return backup && !backup->earlier ? backup : NULL;
}

uint64_t trashed_volume_backup(const struct state *state, const struct volume *volume) {
    const struct point *backup = is_enabled(state) ? volume_backup(state, volume) : NULL;
    return backup ? backup->id : 0;
}

uint64_t restored_point_backup(const struct state *state, const struct point *point, const struct volume *volume) {
    if (!is_enabled(state) || strcmp(point->name, volume->name) != 0) return 0;
    /* The volume's own point changes the lineage only if it is of the data from before an inheritance. */
    const bool is_later = point->kind == POINT_KIND(SNAPSHOT) && point->number > volume->inherited_at;
    if (uuid_same(point->mark, volume->mark) && (!volume->inherited_backup || is_later)) return 0;
    if (point_is_backup(point)) return point->earlier ? 0 : point->id;
    if (current_backup(state, point->volume_backup)) return point->volume_backup;
    const struct point *backup = point_mark_backup(state, point);
    return backup ? backup->id : 0;
}

/* An upload from before this level is known only if it is the volume's last one. */
static const struct point *snapshot_backup(const struct state *state, const struct point *snapshot) {
    if (snapshot->volume_backup) return current_backup(state, snapshot->volume_backup);
    const struct volume *volume = state_volume_at(state, snapshot->role, snapshot->name, snapshot->home);
    if (!volume || !snapshot->job || volume->backup_job != snapshot->job) return NULL;
    const struct point *backup = point_mark_backup(state, snapshot);
    return backup && backup->wall_ms == snapshot->wall_ms ? backup : NULL;
}

bool point_is_spare(const struct state *state, const struct point *point) {
    if (point->kind != POINT_KIND(SNAPSHOT) || point->cause != POINT_CAUSE(SCHEDULE)) return false;
    const struct point *backup = snapshot_backup(state, point);
    return backup && !backup->damaged;
}

/* A snapshot that is being deleted owns the files that it shares until its agent has reported the next one's size. */
static bool takes_space(const struct state *state, const struct point *point) {
    const struct agent *agent = point->removing ? point_agent(state, point) : NULL;
    return !point->removing || (agent && agent->status == AGENT_ACTIVE);
}

uint64_t role_snapshot_bytes(const struct state *state, const char *role) {
    uint64_t bytes = 0;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        if (p->kind == POINT_KIND(SNAPSHOT) && role_within(p->role, role) && takes_space(state, p) &&
            !(is_enabled(state) && point_is_spare(state, p)))
            bytes += p->own_bytes;
    return bytes;
}

uint64_t volume_replaceable_bytes(const struct state *state, const struct volume *volume) {
    uint64_t bytes = 0;
    if (!is_enabled(state) || !state_backup_target(state)) return 0;
    for (const struct point *p = NULL; (p = point_of_name_after(state, volume->role, volume->name, p));)
        if (p->kind == POINT_KIND(SNAPSHOT) && p->cause == POINT_CAUSE(SCHEDULE) && uuid_same(p->mark, volume->mark) &&
            takes_space(state, p) && !point_is_spare(state, p))
            bytes += p->own_bytes;
    return bytes;
}
