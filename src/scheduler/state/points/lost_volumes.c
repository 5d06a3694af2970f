/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/lost_volumes.h"

#include <string.h>

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/replicas.h"

static bool is_live(const struct loss_preview *preview, const struct agent *agent) {
    return agent && !agent_given_up(agent) && (!preview || preview->is_connected(preview->ctx, agent));
}

bool volume_is_lost(const struct state *state, const struct loss_preview *preview, const struct volume *volume) {
    return volume_current(volume) && !is_live(preview, volume_agent(state, volume));
}

bool volume_is_presumed_lost(const struct state *state, const struct volume *volume) {
    const struct backup_target *target = state_backup_target(state);
    if (!target || !target->restore_pending || !volume_current(volume)) return false;
    return volume_is_lost(state, NULL, volume) || !agent_keeps_volumes(volume_agent(state, volume));
}

/* Restored masters do not know about later moves and recoveries, and find their results as unclaimed volumes. */
static bool may_be_successor(const struct volume *other, const struct volume *lost) {
    if (other->claim_count || other->restored_from || volume_broken(other) || volume_is_path(other)) return false;
    if (other->phase == VOLUME_STRAY) return uuid_same(other->mark, lost->mark);
    return volume_current(other) && lost->claim_count && other->number > lost->number;
}

static const struct agent *live_data_agent(const struct state *state, const struct loss_preview *preview,
                                           const struct volume *volume) {
    const struct agent *secondary = volume_side_agent(state, volume, CHOICE_SECONDARY);
    const struct agent *previous = volume_side_agent(state, volume, CHOICE_PREVIOUS);
    if (is_live(preview, volume_agent(state, volume))) return volume_agent(state, volume);
    if (is_live(preview, secondary) && !volume_side_is_unusable(volume, CHOICE_SECONDARY)) return secondary;
    if (is_live(preview, previous) && !volume_side_is_unusable(volume, CHOICE_PREVIOUS)) return previous;
    for (const struct volume *other = NULL; (other = family_after(volume->family, other));)
        if (may_be_successor(other, volume) && is_live(preview, volume_agent(state, other)))
            return volume_agent(state, other);
    return NULL;
}

static bool loss_check(const struct state *state, const struct loss_preview *preview, const struct volume *v,
                       struct data_obstacle *ret) {
    const struct agent *holder = live_data_agent(state, preview, v);
    if (holder)
        return data_obstacle_set(
            ret, "live-data",
            "%.64s still has data of this volume: run conclave volume choose %.100s --machine %.64s%s",
            holder->hostname, v->name, holder->hostname,
            volume_replicated(v) ? "" : ", or delete that data with conclave volume rm to use the backup");
    /* A move ends when the machine is given up. A restore fails soon after that, and the recovery waits for it. */
    if (preview && v->phase == VOLUME_MOVING) return true;
    if (v->phase == VOLUME_KEPT && v->restore_job && !volume_recovery_job(state, v)) return true;
    if (v->phase != VOLUME_KEPT || volume_blockers(v, VOLUME_TO_RECOVER))
        return data_obstacle_set(ret, "blocked", "the volume is in state %s: see conclave volume show %.100s",
                                 v->restore_job ? "restoring" : volume_state_name(v), v->name);
    return true;
}

static bool name_has_backup(const struct state *state, const struct volume *volume) {
    for (const struct point *p = NULL; (p = point_of_name_after(state, volume->role, volume->name, p));)
        if (point_is_backup(p) && point_is_usable(p)) return true;
    return false;
}

const struct point *lost_volume_backup(const struct state *state, const struct loss_preview *preview,
                                       const struct volume *volume, struct data_obstacle *ret) {
    if (!loss_check(state, preview, volume, ret)) return NULL;
    const struct point *backup = volume_backup(state, volume);
    if (!backup)
        (void)data_obstacle_set(
            ret, "no-backup", "there is no backup; to start without the data, run conclave volume %s %.200s%s",
            volume_persistent(volume) ? "rm" : "abandon", volume->name,
            name_has_backup(state, volume)
                ? ", and then see conclave volume history for the backups of an earlier volume with that name"
                : "");
    return backup;
}

const struct volume_job *volume_recovery_job(const struct state *state, const struct volume *volume) {
    const struct volume_job *job = volume->restore_job ? state_volume_job(state, volume->restore_job) : NULL;
    return job && volume_job_item(state, job, 0)->recovers ? job : NULL;
}

bool data_plan_of_recovery(const struct state *state, const Conclave__Log__VolumeRecover *c, struct data_plan *ret) {
    const struct agent *home = state_agent(state, c->agent);
    struct data_obstacle *obstacle = &ret->obstacle;
    const char *role = NULL;
    memset(ret, 0, sizeof *ret);
    if (!home || home->ephemeral || c->n_volumes == 0 || c->n_volumes != c->n_points)
        return data_obstacle_set(obstacle, "invalid", "a recovery needs a permanent machine and one backup per volume");
    for (size_t i = 0; i < c->n_volumes; i++) {
        const struct volume *lost = state_volume(state, c->volumes[i]);
        if (!lost) return data_obstacle_set(obstacle, "not_found", "volume not found: see conclave volume ls");
        if (role && strcmp(role, lost->role) != 0)
            return data_obstacle_set(obstacle, "invalid", "all volumes of a recovery must belong to one role");
        role = lost->role;
        const struct point *backup = lost_volume_backup(state, NULL, lost, obstacle);
        if (!backup) return false;
        if (volume_blockers(lost, VOLUME_TO_RECOVER))
            return data_obstacle_set(obstacle, "pending", "an earlier restore of %.100s has not ended yet: try again",
                                     lost->name);
        if (backup->id != c->points[i] || strcmp(backup->role, role) != 0)
            return data_obstacle_set(obstacle, "pending", "the backups of %.100s have changed: try again", lost->name);
        const struct data_item item = {.point = backup, .name = lost->name, .home = home, .lost = lost};
        if (!data_plan_add(state, ret, item, obstacle)) return false;
    }
    return volume_job_limit_check(state, role, obstacle);
}
