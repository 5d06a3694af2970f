/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/backups/apply_backup_holds.h"

#include <string.h>

#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/points/point_change.h"

/* The change counts as an upload, so that a manifest follows. */
static struct point *pin_change(struct state *state, const struct point *point) {
    struct backup_target *target = backup_target_change(state);
    target->pins_upload = ++target->uploads;
    return point_change(state, point);
}

void shrunk_backup_hold(struct state *state, const struct volume *volume, const struct point *previous,
                        const struct point *backup) {
    if (state_config(state)->level < BACKUP_HOLDS_LEVEL || !previous || !backup_has_shrunk(previous, backup)) return;
    if (previous->held_until_ms) return; /* A staged backup does not replace the previous one. */
    const uint64_t hold_ms = backup_hold_ms(state_backup_target(state));
    pin_change(state, previous)->held_until_ms = time_add(state->cluster_ms, hold_ms);
    const struct point *excess = volume_excess_hold(state, volume);
    if (excess) point_change(state, excess)->held_until_ms = 0;
}

void spares_withdraw(struct apply *a, const struct point *backup) {
    for (const struct point *p = NULL; (p = point_of_name_after(a->state, backup->role, backup->name, p));) {
        const struct agent *agent = p->wall_ms == backup->wall_ms ? point_agent(a->state, p) : NULL;
        if (agent) effect_agent(a, EFFECT_VOLUMES_CHANGED, agent);
    }
}

void all_spares_withdraw(struct apply *a) {
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->state, agent ? agent->number : 0));) {
        const struct point *p = point_of_agent_after(a->state, agent, NULL);
        while (p && !point_is_spare(a->state, p))
            p = point_of_agent_after(a->state, agent, p);
        if (p) effect_agent(a, EFFECT_VOLUMES_CHANGED, agent);
    }
}

/* The limits do not apply, because they must not cost a backup that a user has pinned. */
bool backup_pin_adopt(struct state *state, const Conclave__Log__BackupInventory__Pin *pin) {
    const struct point *found = state_point(state, pin->point);
    if (!state_backup_target(state)->adopts_pins || !found || !point_is_current_backup(found) || found->staged)
        return false;
    const bool pins = pin->pinned && !found->pinned, holds = pin->held_ms && !backup_is_held(state, found);
    if (!pins && !holds) return false;
    struct point *point = pin_change(state, found);
    point->pinned |= pins;
    if (pins && pin->name && backup_pin_name_is_free(state, point, pin->name)) text_set(&point->label, pin->name);
    if (holds) point->held_until_ms = time_add(state->cluster_ms, pin->held_ms);
    return true;
}

enum outcome_code apply_backup_pin(struct apply *a, const Conclave__Log__BackupPin *c) {
    const struct point *found = state_point(a->state, c->point);
    struct err err;
    if (!found) return apply_refuse(a, "The backup has expired: see conclave volume history");
    const char *name = c->name ? c->name : found->label;
    if (backup_pin_check(a->state, found, name, &err)) return apply_refuse(a, "%s", err.text);
    if (found->pinned && !strcmp(found->label, name)) return OUTCOME_NO_CHANGE;
    struct point *point = pin_change(a->state, found);
    point->pinned = true;
    if (c->name) text_set(&point->label, c->name);
    return OUTCOME_OK;
}

enum outcome_code apply_backup_unpin(struct apply *a, const Conclave__Log__BackupUnpin *c) {
    const struct point *found = state_point(a->state, c->point);
    if (!found || (!found->pinned && !backup_is_held(a->state, found))) return OUTCOME_NO_CHANGE;
    struct point *point = pin_change(a->state, found);
    point->pinned = false;
    point->held_until_ms = 0;
    text_set(&point->label, "");
    return OUTCOME_OK;
}
