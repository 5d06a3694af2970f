/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/backups/apply_backup_holds.h"

#include <string.h>

#include "scheduler/state/points/point_change.h"

void shrunk_backup_hold(struct state *state, const struct volume *volume, const struct point *previous,
                        const struct point *backup) {
    if (state_config(state)->level < BACKUP_HOLDS_LEVEL || !previous || !backup_has_shrunk(previous, backup)) return;
    if (previous->held_until_ms) return; /* A staged backup does not replace the previous one. */
    const uint64_t hold_ms = backup_hold_ms(state_backup_target(state));
    point_change(state, previous)->held_until_ms = time_add(state->cluster_ms, hold_ms);
    const struct point *excess = volume_excess_hold(state, volume);
    if (excess) point_change(state, excess)->held_until_ms = 0;
}

void spares_withdraw(struct apply *a, const struct point *backup) {
    for (const struct point *p = NULL; (p = point_of_name_after(a->state, backup->role, backup->name, p));) {
        const struct agent *agent = p->wall_ms == backup->wall_ms ? point_agent(a->state, p) : NULL;
        if (agent) effect_agent(a, EFFECT_VOLUMES_CHANGED, agent);
    }
}

enum outcome_code apply_backup_pin(struct apply *a, const Conclave__Log__BackupPin *c) {
    const struct point *found = state_point(a->state, c->point);
    struct err err;
    if (!found) return apply_refuse(a, "The backup has expired: see conclave volume history");
    const char *name = c->name ? c->name : found->label;
    if (backup_pin_check(a->state, found, name, &err)) return apply_refuse(a, "%s", err.text);
    if (found->pinned && !strcmp(found->label, name)) return OUTCOME_NO_CHANGE;
    struct point *point = point_change(a->state, found);
    point->pinned = true;
    if (c->name) text_set(&point->label, c->name);
    return OUTCOME_OK;
}

enum outcome_code apply_backup_unpin(struct apply *a, const Conclave__Log__BackupUnpin *c) {
    const struct point *found = state_point(a->state, c->point);
    if (!found || (!found->pinned && !backup_is_held(a->state, found))) return OUTCOME_NO_CHANGE;
    struct point *point = point_change(a->state, found);
    point->pinned = false;
    point->held_until_ms = 0;
    text_set(&point->label, "");
    return OUTCOME_OK;
}
