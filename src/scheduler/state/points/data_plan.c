/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/data_plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/written_files.h"

#define NO_VOLUME "volume not found: see conclave volume ls"

bool data_obstacle_set(struct data_obstacle *ret, const char *code, const char *fmt, ...) {
    va_list ap;
    if (ret->code) return false;
    ret->code = code;
    va_start(ap, fmt);
    (void)vsnprintf(ret->text, sizeof ret->text, fmt, ap);
    va_end(ap);
    return false;
}

bool volume_job_limit_check(const struct state *state, const char *role, struct data_obstacle *ret) {
    uint32_t all = 0, own = 0;
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job)); all++)
        own += !strcmp(job->role, role);
    if (all < VOLUME_JOBS_ACTIVE_MAX && own < VOLUME_JOBS_OF_ROLE_MAX) return true;
    return data_obstacle_set(ret, "busy", "too many snapshots and restores are in progress: try again later");
}

bool point_agent_check(const struct agent *agent, const char *machine, struct data_obstacle *ret) {
    if (!agent || agent->status != AGENT_ACTIVE || agent->silent)
        return data_obstacle_set(ret, "machine_down", "machine %.64s is unreachable: start its agent, and try again",
                                 machine);
    if (!agent->capabilities)
        return data_obstacle_set(ret, "pending", "machine %.64s has not reported its volumes yet: try again", machine);
    if (!agent_keeps_points(agent))
        return data_obstacle_set(ret, "old_agent",
                                 "the agent on %.64s (version %.30s) does not support restore points: upgrade it",
                                 machine, agent->version);
    return true;
}

static bool wrong_state(const struct volume *v, const char *name, struct data_obstacle *ret) {
    return data_obstacle_set(ret, "volume_state", "volume %.100s on %.64s is in state %s: see conclave volume show",
                             v->name, v->machine, name);
}

/* The conditions that snapshots and restores share. */
static bool volume_check(const struct state *state, const struct volume *v, enum volume_operation operation,
                         struct data_obstacle *ret) {
    const unsigned blockers = volume_blockers(v, operation);
    if (volume_is_path(v))
        return data_obstacle_set(ret, "invalid", "%.100s is a host path, and only named volumes have restore points",
                                 v->name);
    if (blockers & ACTIVITY(RESTORING))
        return data_obstacle_set(
            ret, "busy", "volume %.100s is being restored: wait, or run conclave volume restore --cancel", v->name);
    if (v->phase != VOLUME_KEPT || v->made == VOLUME_UNMADE || v->found == FOUND(REPLACED))
        return wrong_state(v, volume_state_name(v), ret);
    if (blockers & (ACTIVITY(CONVERTING) | ACTIVITY(UNCONFIRMED) | ACTIVITY(WAITING)))
        return wrong_state(v, replication_state_name(v), ret);
    if (blockers & ACTIVITY(ARRIVED))
        return data_obstacle_set(ret, "pending", "the move of volume %.100s has not finished: try again", v->name);
    return point_agent_check(volume_agent(state, v), v->machine, ret);
}

/* ---- snapshots ---- */

bool volume_has_data(const struct volume *volume) {
    return volume_current(volume) && volume->made != VOLUME_UNMADE && !volume_is_path(volume);
}

bool snapshot_volume_check(const struct state *state, const struct volume *v, struct data_obstacle *ret) {
    if (!volume_check(state, v, VOLUME_TO_SNAPSHOT, ret)) return false;
    if (volume_blockers(v, VOLUME_TO_SNAPSHOT))
        return data_obstacle_set(ret, "volume_state",
                                 "volume %.100s is only partly restored: run conclave volume restore again", v->name);
    return !volume_broken(v) || wrong_state(v, volume_state_name(v), ret);
}

/* A first snapshot takes the size of the volume. A later one may share all of its files, so it counts as 0. */
static uint64_t snapshot_estimate_mb(const struct state *state, const struct volume *v) {
    for (const struct point *p = NULL; (p = point_of_name_after(state, v->role, v->name, p));)
        if (p->kind == POINT_KIND(SNAPSHOT) && point_is_usable(p) && uuid_same(p->home, v->home) &&
            uuid_same(p->mark, v->mark))
            return 0;
    return v->bytes >> 20;
}

bool snapshot_space_check(const struct state *state, const struct volume *const *volumes, size_t count, uint32_t cause,
                          struct data_obstacle *ret) {
    for (const struct role *r = role_nearest(state, volumes[0]->role); r; r = state_role(state, r->above)) {
        int64_t limit = *r->limit ? resources_amounts_get(&r->quota->limit, RESOURCES_DISK) : -1;
        if (limit < 0) continue;
        struct resources consumed = {0};
        role_consumed(r, &consumed);
        uint64_t bytes = role_snapshot_bytes(state, r->name);
        for (size_t i = 0; cause == POINT_CAUSE(SCHEDULE) && i < count; i++)
            bytes -= MIN(bytes, volume_replaceable_bytes(state, volumes[i]));
        uint64_t snapshots_mb = bytes >> 20;
        uint64_t total_mb = snapshots_mb + (uint64_t)resources_amount(&consumed, RESOURCES_DISK) / 1000;
        resources_done(&consumed);
        for (size_t i = 0; i < count; i++)
            total_mb += snapshot_estimate_mb(state, volumes[i]);
        if (total_mb < (uint64_t)limit / 1000) continue;
        return data_obstacle_set(
            ret, "limit",
            "role %.100s would exceed its disk limit of %" PRId64 " MB, of which snapshots use %" PRIu64
            " MB: raise the limit with conclave role set, or delete snapshots with conclave volume rm --purge --point",
            r->name, limit / 1000, snapshots_mb);
    }
    /* The rest of the table is reserved for the trash. */
    if (state_point_count(state) + count <= STATE_POINTS_MAX - STATE_POINTS_MAX / 10) return true;
    return data_obstacle_set(ret, "limit",
                             "the cluster has too many restore points: delete some with conclave volume rm --purge");
}

bool snapshot_command_check(const struct state *state, const Conclave__Log__VolumeSnapshot *c,
                            struct data_obstacle *ret) {
    if (c->n_volumes == 0 || c->n_volumes > VOLUME_JOB_ITEMS_MAX)
        return data_obstacle_set(ret, "invalid", "a snapshot must include 1 to %d volumes", VOLUME_JOB_ITEMS_MAX);
    if (c->max_pause_ms > SNAPSHOT_PAUSE_MAX_MS)
        return data_obstacle_set(ret, "invalid", "max-pause must be at most 1h");
    if (c->cause < POINT_CAUSE(MANUAL) || c->cause > POINT_CAUSE(EXPORT) ||
        (c->stack && strlen(c->stack) > STATE_ID_MAX))
        return data_obstacle_set(ret, "invalid", "invalid snapshot cause or stack name");
    if (c->ticket > state_last_ticket(state))
        return data_obstacle_set(ret, "invalid",
                                 "this cluster has not issued the deployment ticket: run the deployment again");
    const struct volume *first = state_volume(state, c->volumes[0]);
    if (!first) return data_obstacle_set(ret, "not_found", NO_VOLUME);
    for (size_t i = 1; i < c->n_volumes; i++) {
        const struct volume *v = state_volume(state, c->volumes[i]);
        if (!v) return data_obstacle_set(ret, "not_found", NO_VOLUME);
        if (strcmp(v->role, first->role) != 0)
            return data_obstacle_set(ret, "invalid", "all volumes of a snapshot must belong to one role");
        for (size_t k = 0; k < i; k++)
            if (c->volumes[k] == v->number)
                return data_obstacle_set(ret, "invalid", "volume %.100s is listed twice", v->name);
    }
    return volume_job_limit_check(state, first->role, ret);
}

bool snapshot_check(const struct state *state, const Conclave__Log__VolumeSnapshot *c, struct data_obstacle *ret) {
    const struct volume *volumes[VOLUME_JOB_ITEMS_MAX];
    *ret = (struct data_obstacle){0};
    if (!snapshot_command_check(state, c, ret)) return false;
    for (size_t i = 0; i < c->n_volumes; i++) {
        volumes[i] = state_volume(state, c->volumes[i]);
        if (!snapshot_volume_check(state, volumes[i], ret)) return false;
    }
    return c->n_volumes && snapshot_space_check(state, volumes, c->n_volumes, c->cause, ret);
}

/* ---- restores ---- */

static bool source_check(const struct state *state, const struct point *p, struct data_obstacle *ret) {
    if (point_is_backup(p) && restore_with_other_key(state, p))
        return data_obstacle_set(
            ret, "busy", "role %.100s is restoring a backup of another recovery key: try again when that has finished",
            p->role);
    if (point_is_usable(p)) return point_is_backup(p) || point_agent_check(point_agent(state, p), p->machine, ret);
    return data_obstacle_set(ret, p->removing ? "not_found" : "damaged",
                             "restore point " POINT_ID_FORMAT
                             " of volume %.100s is %s: see conclave volume history for others",
                             p->id, p->name, p->removing ? "being deleted" : "damaged");
}

static bool creation_check(const struct state *state, const struct data_plan *plan, struct data_item item,
                           struct data_obstacle *ret) {
    const char *role = item.point->role;
    const struct agent *agent = item.home;
    if (!point_agent_check(agent, agent->hostname, ret)) return false;
    const struct volume_list *neighbours = state_volumes_of(state, agent);
    const struct volume *rival = state_volume_at(state, role, item.name, agent->uuid);
    uint32_t created = 1;
    if (!rival) rival = volume_standing_by(state, role, item.name, agent);
    if (rival && rival == item.lost && volume_side_is_unusable(rival, CHOICE_SECONDARY) &&
        !uuid_same(rival->home, agent->uuid))
        rival = NULL; /* the recovery drops that replica */
    if (!rival) rival = volume_arriving_at(state, role, item.name, agent);
    if (rival && rival->phase == VOLUME_REMOVING)
        return data_obstacle_set(ret, "pending", "volume %.100s is still being removed: try again", item.name);
    if (rival && item.lost && rival->phase == VOLUME_MOVED)
        return data_obstacle_set(ret, "name_taken",
                                 "%.64s still has the directory that %.100s was moved from: run conclave volume rm "
                                 "%.100s --machine %.64s, which moves it to the trash, and try again",
                                 agent->hostname, item.name, item.name, agent->hostname);
    if (rival)
        return data_obstacle_set(
            ret, "name_taken",
            "%.64s already has another volume named %.100s: remove it, or use conclave volume restore --as NAME",
            agent->hostname, item.name);
    for (uint32_t i = 0; i < plan->count; i++)
        created += !plan->items[i].volume;
    if (!item.lost && quota_volumes_full(state, role, created))
        return data_obstacle_set(
            ret, "limit",
            "role %.100s has reached its limit on volumes: remove some, or raise it with conclave role set", role);
    if ((neighbours ? neighbours->count : 0) + created > AGENT_VOLUMES_MAX ||
        state_volume_count(state) + created > STATE_VOLUMES_MAX)
        return data_obstacle_set(ret, "limit", "%.64s cannot store more volumes: remove some", agent->hostname);
    return true;
}

static bool target_check(const struct state *state, const struct volume *v, struct data_obstacle *ret) {
    if (!volume_persistent(v)) return volume_check(state, v, VOLUME_TO_RESTORE, ret);
    return data_obstacle_set(ret, "volume_state",
                             "%.100s is a framework's persistent volume, so its tasks cannot be stopped: use --as NAME",
                             v->name);
}

static bool have_one_target(struct data_item a, struct data_item b) {
    if (a.volume || b.volume) return a.volume == b.volume;
    return !strcmp(a.name, b.name) && a.home == b.home;
}

/* The restore point of a replicated volume may be on either of its machines, but a copy needs its volumes on one. */
static const struct agent *companion_agent(const struct state *state, const struct data_plan *plan,
                                           const struct point *point) {
    for (const struct data_item *other = plan->items; other < plan->items + plan->count; other++) {
        if (!strcmp(other->name, point->name) || !(point->replicated_bytes || other->point->replicated_bytes)) continue;
        if (point_writers_compare(other->point->writers, point->writers) == WRITERS_OVERLAP)
            return other->volume ? volume_agent(state, other->volume) : other->home;
    }
    return NULL;
}

/* A backup returns to the machine that it was taken on, or else to the one with the fewest volumes. */
static const struct agent *backup_home(const struct state *state, struct data_item item) {
    const struct agent *best = NULL;
    uint32_t fewest = UINT32_MAX;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (a->status != AGENT_ACTIVE || a->silent || a->ephemeral || agent_drains(a) || !agent_keeps_points(a))
            continue;
        if (!strcmp(a->hostname, item.point->machine)) return a;
        const struct volume_list *volumes = state_volumes_of(state, a);
        uint32_t count = volumes ? volumes->count : 0;
        if (count >= fewest || state_volume_at(state, item.point->role, item.name, a->uuid)) continue;
        best = a;
        fewest = count;
    }
    return best;
}

/* A volume returns to its own machine, which has the other volumes and the host paths of its services. */
static const struct agent *moved_point_home(const struct state *state, struct data_item item) {
    const struct agent *own = state_agent_by_uuid(state, point_birthplace(item.point));
    const bool returns = own && own->status == AGENT_ACTIVE && !own->silent && !agent_drains(own);
    return returns && !strcmp(item.name, item.point->name) ? own : point_agent(state, item.point);
}

static const struct agent *home_choose(const struct state *state, const struct data_plan *plan, struct data_item item) {
    if (item.volume) return point_agent(state, item.point);
    if (item.home && point_is_backup(item.point)) return item.home;
    /* A mounted file has no volume until it is written. It is restored where its service already runs. */
    const struct agent *home = unwritten_file_agent(state, item.point->role, item.name);
    if (!home) home = companion_agent(state, plan, item.point);
    if (home) return home;
    /* The machine that has the image needs no space for it. */
    if (point_is_trashed_replica(item.point)) return point_agent(state, item.point);
    return point_is_backup(item.point) ? backup_home(state, item) : moved_point_home(state, item);
}

bool data_plan_add(const struct state *state, struct data_plan *plan, struct data_item item,
                   struct data_obstacle *ret) {
    if (plan->count == VOLUME_JOB_ITEMS_MAX)
        return data_obstacle_set(ret, "limit", "at most %d volumes can be restored together", VOLUME_JOB_ITEMS_MAX);
    if (!source_check(state, item.point, ret)) return false;
    item.home = home_choose(state, plan, item);
    if (!item.volume && !item.home)
        return data_obstacle_set(ret, "machine_down", "no machine can store volume %.100s: see conclave agent ls",
                                 item.name);
    for (uint32_t i = 0; i < plan->count; i++)
        if (have_one_target(plan->items[i], item))
            return data_obstacle_set(
                ret, "name_taken",
                "several restore points match volume %.100s: choose one with conclave volume restore --from",
                item.name);
    if (item.volume ? !target_check(state, item.volume, ret) : !creation_check(state, plan, item, ret)) return false;
    plan->items[plan->count++] = item;
    return true;
}

static bool new_name_check(const struct state *state, const char *role, const char *name, struct data_obstacle *ret) {
    if (!volume_name_valid(name)) return data_obstacle_set(ret, "invalid", "invalid volume name '%.100s'", name);
    for (const struct volume *v = NULL; (v = family_after(state_family(state, role, name), v));)
        if (v->phase != VOLUME_REMOVING)
            return data_obstacle_set(ret, "name_taken", "volume %.100s already exists: choose another name", name);
    return true;
}

bool data_plan_of_restore(const struct state *state, const Conclave__Log__VolumeRestore *c, struct data_plan *ret) {
    const struct point *point = state_point(state, c->point);
    struct data_obstacle *obstacle = &ret->obstacle;
    memset(ret, 0, sizeof *ret);
    if (!point) return data_obstacle_set(obstacle, "not_found", "restore point not found: see conclave volume history");
    struct data_item item = {.point = point, .name = point->name, .home = state_agent(state, c->agent)};
    if (c->agent && !item.home)
        return data_obstacle_set(obstacle, "not_found", "agent not found: see conclave agent ls");
    if (c->new_name) {
        if (!new_name_check(state, point->role, c->new_name, obstacle)) return false;
        item.name = c->new_name;
    } else if (c->volume) {
        item.volume = state_volume(state, c->volume);
        if (!item.volume || strcmp(item.volume->role, point->role) != 0)
            return data_obstacle_set(obstacle, "not_found", NO_VOLUME);
        if (strcmp(item.volume->name, point->name) != 0)
            return data_obstacle_set(obstacle, "invalid", "the restore point belongs to volume %.100s", point->name);
    } else {
        item.volume = point_volume(state, point);
    }
    return data_plan_add(state, ret, item, obstacle) && volume_job_limit_check(state, point->role, obstacle);
}
