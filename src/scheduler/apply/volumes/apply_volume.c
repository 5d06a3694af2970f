/* SPDX-License-Identifier: Apache-2.0
 * What operators want of volumes. No command but volume_remove loses data, and none lets a slot start empty but
 * volume_abandon and volume_remove. */
#include <string.h>

#include "scheduler/apply/apply_conversion.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/timeline.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/homes.h"

static enum outcome_code not_found(struct apply *a) {
    (void)apply_refuse(a, "Volume not found: see conclave volume ls");
    return OUTCOME_NOT_FOUND;
}

static enum outcome_code refuse_moving(struct apply *a, const struct volume *volume) {
    return apply_refuse(a, "%.60s is being moved: wait, or cancel the move with conclave volume move --cancel",
                        volume->name);
}

static enum outcome_code refuse_restoring(struct apply *a, const struct volume *volume) {
    if (!volume->restore_job)
        return apply_refuse(a, "%.60s is only partly restored: run conclave volume restore again", volume->name);
    return apply_refuse(a, "%.60s is being restored: wait, or cancel the restore with conclave volume restore --cancel",
                        volume->name);
}

/* Rejects an operation because of a move or a restore, which the user can cancel. */
static enum outcome_code busy_check(struct apply *a, const struct volume *volume, enum volume_operation operation) {
    const unsigned blockers = volume_blockers(volume, operation);
    if (blockers & ACTIVITY(MOVING)) return refuse_moving(a, volume);
    return blockers & (ACTIVITY(RESTORING) | ACTIVITY(HELD)) ? refuse_restoring(a, volume) : OUTCOME_OK;
}

static enum outcome_code refuse_path(struct apply *a, const struct volume *volume) {
    return apply_refuse(a,
                        "Cannot move host path %.40s: stop its services, copy the files, run conclave volume rm, and "
                        "set a constraint for the new machine",
                        volume->name);
}

/* ---- moves ---- */

static enum outcome_code mover_check(struct apply *a, const struct volume *v, const struct agent *target) {
    if (busy_check(a, v, VOLUME_TO_MOVE)) return OUTCOME_REFUSED;
    if (volume_is_path(v)) return refuse_path(a, v);
    if (volume_persistent(v))
        return apply_refuse(a, "Cannot move %.60s: a framework's persistent volume is tied to its reservation",
                            v->name);
    if (!volume_movable(v))
        return apply_refuse(a, "Cannot move volume %.60s in state %s: see conclave volume show", v->name,
                            v->phase == VOLUME_KEPT && volume_replicated(v) ? replication_state_name(v)
                                                                            : volume_state_name(v));
    if (volume_replicated(v) && !agent_replicates(target))
        return apply_refuse(
            a, "%.50s cannot replicate %.40s: install drbd-utils and e2fsprogs on it, or choose another machine",
            target->hostname, v->name);
    const struct volume *standing_by = volume_standing_by(a->state, v->role, v->name, target);
    if (standing_by && standing_by != v)
        return apply_refuse(a, "%.50s already stores a replica of another volume named %.40s: choose another machine",
                            target->hostname, v->name);
    if (volume_awaits_seal(a->state, v))
        return apply_refuse(a, "The previous move of %.60s has not finished: see conclave volume show", v->name);
    if (state_volume_at(a->state, v->role, v->name, target->uuid))
        return apply_refuse(a,
                            "%.30s already has volume %.30s: delete it with conclave volume rm %.30s --machine %.30s",
                            target->hostname, v->name, v->name, target->hostname);
    const struct task *reader = volume_task_on(a->state, v, target, NULL);
    if (reader)
        return apply_refuse(a, "%.40s on %.40s uses volume %.30s: stop its service, or choose another machine",
                            reader->id, target->hostname, v->name);
    if (volume_arriving_at(a->state, v->role, v->name, target))
        return apply_refuse(a, "Another volume named %.40s is being moved to %.40s: choose another machine", v->name,
                            target->hostname);
    return OUTCOME_OK;
}

static enum outcome_code agent_check(struct apply *a, const struct agent *agent, const char *machine) {
    if (!agent || agent->status != AGENT_ACTIVE)
        return apply_refuse(a, "%.64s is unreachable, and both machines must be online for a move: start its agent",
                            machine);
    if (!agent_keeps_volumes(agent))
        return apply_refuse(a, "%.50s has not reported its volumes: try again, or upgrade its agent (%.30s)", machine,
                            agent->version);
    return OUTCOME_OK;
}

/* Agents report generations, so one that would overflow is ignored. */
static uint64_t id_above(uint64_t id, uint64_t used) {
    return used >= id && used < INT64_MAX ? used + 1 : id;
}

/* The ID of a move becomes the generation of its copies, which must be the newest. It is the log index, unless masters
 * that were rolled back have learned of a move with a later one. */
static uint64_t move_id_next(const struct apply *a, const struct volume *const *movers, uint32_t count) {
    uint64_t id = a->index;
    if (state_config(a->state)->level < REPLICA_ADOPT_LEVEL) return id;
    for (const struct volume *v = NULL; (v = state_moving_after(a->state, v));)
        id = id_above(id, v->move);
    for (uint32_t i = 0; i < count; i++)
        for (const struct volume *v = NULL; (v = family_after(movers[i]->family, v));)
            id = id_above(id_above(id, v->generation), v->move);
    return id;
}

enum outcome_code apply_volume_move(struct apply *a, const Conclave__Log__VolumeMove *c) {
    const struct volume *volume = state_volume(a->state, c->volume), *movers[VOLUMES_MOVING_MAX];
    enum outcome_code code = OUTCOME_OK;
    if (!volume) return not_found(a);
    const struct agent *home = volume_agent(a->state, volume), *target = apply_agent_named(a, c->agent_id, &code);
    if (!target) return code;
    if (volume->phase == VOLUME_KEPT && home == target) return OUTCOME_NO_CHANGE;
    if (volume->phase == VOLUME_MOVING && memcmp(volume->target, target->uuid, sizeof target->uuid) == 0)
        return OUTCOME_NO_CHANGE;
    if (agent_check(a, home, volume->machine) || agent_check(a, target, target->hostname)) return OUTCOME_REFUSED;
    if (agent_drains(target))
        return apply_refuse(a, "%.64s is drained or draining: choose another machine, or undrain it", target->hostname);
    if (target->ephemeral)
        return apply_refuse(a, "%.64s is ephemeral and cannot store persistent volumes: choose another machine",
                            target->hostname);
    uint32_t count = volume_companions(a->state, volume, movers);
    const struct volume_list *there = state_volumes_of(a->state, target);
    if (count == 0 || slab_count(&a->state->volumes_moving) + count > VOLUMES_MOVING_MAX)
        return apply_refuse(a, "At most %d volumes can be moved at a time: try again later", VOLUMES_MOVING_MAX);
    if ((there ? there->count : 0) + count > AGENT_VOLUMES_MAX)
        return apply_refuse(a, "%.64s has reached the limit of %d volumes: remove some, or choose another machine",
                            target->hostname, AGENT_VOLUMES_MAX);
    for (uint32_t i = 0; i < count; i++)
        if (mover_check(a, movers[i], target)) return OUTCOME_REFUSED;
    for (const struct volume *v = NULL; (v = state_moving_after(a->state, v));)
        if (v->move == a->index) return apply_refuse(a, "Another volume move was started concurrently: try again");
    if (volume->move == a->index)
        return apply_refuse(a, "The volume's previous move has just finished: try again in a moment");
    uint64_t id = move_id_next(a, movers, count);
    for (uint32_t i = 0; i < count; i++) {
        struct volume *mover = volume_change(a->state, movers[i]);
        volume_phase_set(a->state, mover, VOLUME_MOVING);
        memcpy(mover->target, target->uuid, sizeof mover->target);
        mover->move = id;
        text_set(&mover->failure, "");
    }
    volume_tell(a, volume);
    return OUTCOME_OK;
}

/* A failback is an ordinary move to the secondary, so the users stop first. It is not repeated if that move fails. */
static enum outcome_code failback_begin(struct apply *a, const struct volume *volume, uint32_t target) {
    const struct agent *secondary = volume_secondary(a->state, volume);
    const struct volume *all[VOLUMES_MOVING_MAX];
    if (!volume->failover_ms || volume->phase != VOLUME_KEPT || volume_swap_hindrance(a->state, volume) ||
        secondary->number != target)
        return OUTCOME_NO_CHANGE;
    Conclave__Log__VolumeMove move = CONCLAVE__LOG__VOLUME_MOVE__INIT;
    move.volume = volume->number;
    move.agent_id = secondary->id;
    enum outcome_code code = apply_volume_move(a, &move);
    for (uint32_t i = 0, count = volume_companions(a->state, volume, all); code == OUTCOME_OK && i < count; i++)
        volume_change(a->state, all[i])->failover_ms = 0;
    return code;
}

enum outcome_code apply_replica_step(struct apply *a, const Conclave__Log__ReplicaStep *c) {
    const struct volume *volume = state_volume(a->state, c->volume);
    if ((c->why && strlen(c->why) > VOLUME_FAILURE_MAX) || c->synced_percent > 100)
        return apply_refuse(a, "The reason must be at most %d bytes, and progress must be a percentage",
                            VOLUME_FAILURE_MAX);
    if (!replica_step_fails_back(a->state, c)) return replica_step_take(a, c);
    return volume && replica_step_is_timely(volume, c) ? failback_begin(a, volume, c->agent) : OUTCOME_NO_CHANGE;
}

enum outcome_code apply_volume_stay(struct apply *a, const Conclave__Log__VolumeStay *c) {
    const struct volume *volume = state_volume(a->state, c->volume);
    if (!volume) return not_found(a);
    if (!*c->why || strlen(c->why) > VOLUME_FAILURE_MAX)
        return apply_refuse(a, "The reason must be 1 to %d bytes long", VOLUME_FAILURE_MAX);
    if (volume->phase != VOLUME_MOVING || volume->move != c->move) return OUTCOME_NO_CHANGE;
    move_end(a, c->move, c->why);
    return OUTCOME_OK;
}

/* ---- choose ---- */

/* Returns the next service that the choice is for. NULL begins, and is the end. */
static const struct service *chooser_after(const struct state *state, const struct volume *volume, const char *only,
                                           const struct service *s) {
    if (volume_persistent(volume)) return NULL;
    while ((s = state_service_next(state, s ? s->number : 0))) {
        const struct spec_mount *mount = policy_mount(&state_version(state, s->version)->policy, volume->name);
        if (!mount || !mount->writes || !service_single(s) || strcmp(service_role(state, s), volume->role) != 0)
            continue;
        if (only ? strcmp(s->name, only) == 0 : !volume_foreign_writer(state, volume, s->source)) break;
    }
    return s;
}

/* Returns the directory that a stray copy was taken from, if that still serves. */
static const struct volume *source_in_use(const struct state *state, const struct volume *stray) {
    for (const struct volume *v = NULL; (v = family_after(stray->family, v));) {
        const struct agent *agent = volume_agent(state, v);
        if (v->phase == VOLUME_KEPT && memcmp(v->mark, stray->mark, sizeof v->mark) == 0 && v->found &&
            !volume_broken(v) && agent && agent->status == AGENT_ACTIVE)
            return v;
    }
    return NULL;
}

static enum outcome_code choice_check(struct apply *a, const struct volume *volume, const char *only) {
    if (volume->phase == VOLUME_LEFT || volume->phase == VOLUME_MOVED || volume->found == FOUND(MOVED))
        return apply_refuse(a, "This directory is left over from a volume move and cannot be mounted: recover its "
                               "files with volume save and volume load");
    const struct volume *source = volume->phase == VOLUME_STRAY ? source_in_use(a->state, volume) : NULL;
    if (source)
        return apply_refuse(a,
                            "This directory may be missing recent writes from %.40s: use conclave volume move instead",
                            source->machine);
    const struct volume *newer = volume->phase == VOLUME_STRAY ? lineage_newer(volume) : NULL;
    if (newer)
        return apply_refuse(
            a, "%.40s has newer data than this directory: recover the older files with volume save and volume load",
            newer->machine);
    if (volume->phase == VOLUME_REMOVING || volume->found == FOUND(MISSING))
        return apply_refuse(a, "Cannot select volume %.60s in state %s: see conclave volume show", volume->name,
                            volume_state_name(volume));
    const struct agent *agent = volume_agent(a->state, volume);
    if (agent && agent->ephemeral && !volume->claim_count && volume->phase == VOLUME_KEPT)
        return apply_refuse(a, "%.64s is ephemeral: first move the volume to another machine with conclave volume move",
                            agent->hostname);
    bool ends_move = volume_on_device(volume) && state_cares_for_replicas(a->state);
    for (const struct volume *v = NULL; (v = family_after(volume->family, v));)
        if (v->phase == VOLUME_MOVING && !(ends_move && v == volume)) return refuse_moving(a, v);
    for (const struct volume *v = NULL; (v = family_after(volume->family, v));)
        if (v->restore_job && !(ends_move && v == volume)) return refuse_restoring(a, v);
    const struct service *first = chooser_after(a->state, volume, only, NULL);
    if (only && !first)
        return apply_refuse(a,
                            "%.63s is not a job or single-copy service that writes to %.40s: see conclave volume show",
                            only, volume->name);
    for (const struct service *s = first; s; s = chooser_after(a->state, volume, only, s))
        if (strcmp(s->source, first->source) != 0)
            return apply_refuse(a, "%.40s and %.40s are defined in different files: select one with --service",
                                first->name, s->name);
    return OUTCOME_OK;
}

static void service_choose(struct apply *a, const struct service *service, const struct volume *volume) {
    const struct slot *slot = service->job ? service_slot_last(service) : service_slot_after(service, NULL);
    uint64_t index = slot ? claim_index(service, slot) : service->job ? 0 : 1;
    claim_set(a->state, volume, service, index, slot ? slot->number : 0);
}

/* Dormant claims would lead their services back to a directory that was not chosen. */
enum outcome_code apply_volume_choose(struct apply *a, const Conclave__Log__VolumeChoose *c) {
    const struct volume *volume = state_volume(a->state, c->volume);
    if (!volume) return not_found(a);
    if (volume_is_path(volume)) return refuse_path(a, volume);
    if (choice_check(a, volume, c->service)) return OUTCOME_REFUSED;
    enum replica_choice choice = c->secondary ? CHOICE_SECONDARY : CHOICE_PRIMARY;
    if (c->previous) choice = CHOICE_PREVIOUS;
    if (choice != CHOICE_PRIMARY || volume_replicated(volume))
        if (replica_choose(a, volume, choice, c->failed_epoch) == OUTCOME_REFUSED) return OUTCOME_REFUSED;
    if (volume->phase == VOLUME_MOVING) return refuse_moving(a, volume); /* there was nothing to choose */
    bool stray = volume->phase == VOLUME_STRAY;
    volume_phase_set(a->state, volume, VOLUME_KEPT);
    if (stray) lineage_settle(a, volume);
    if (volume->found == FOUND(REPLACED)) volume_change(a->state, volume)->made = VOLUME_UNMARKED;
    for (const struct service *s = NULL; (s = chooser_after(a->state, volume, c->service, s));)
        service_choose(a, s, volume);
    for (const struct volume *v = NULL; !volume_persistent(volume) && (v = family_after(volume->family, v));) {
        if (v == volume || !volume_current(v) || v->holders || volume_persistent(v)) continue;
        claims_drop(a->state, v);
        volume_retire(a, v, v->phase == VOLUME_LEFT ? VOLUME_MOVED : VOLUME_ASIDE);
    }
    volume_tell(a, volume);
    return OUTCOME_OK;
}

/* ---- abandon and remove ---- */

/* Returns a copy that has the volume open, as far as the masters can tell. */
static const struct task *running_task(const struct state *state, const struct volume *volume) {
    const struct task *task = NULL;
    while ((task = volume_task_after(state, volume, task)) && task->state != TASK_RUNNING)
        continue;
    return task;
}

/* Returns the oldest service that would start on an empty directory if the volume went. */
static const struct service *wanted_by(const struct state *state, const struct volume *volume) {
    const struct service *oldest = NULL;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        const struct service *s = slot ? state_service(state, slot->service) : NULL;
        if (!s || s->stopped || (!s->job && slot_position(slot) > s->count)) continue;
        if (policy_mount(&state_version(state, s->version)->policy, volume->name) &&
            (!oldest || s->number < oldest->number))
            oldest = s;
    }
    return oldest;
}

/* A directory that is not there leaves only its mark to delete, and then its machine can make a new one. */
enum outcome_code apply_volume_abandon(struct apply *a, const Conclave__Log__VolumeAbandon *c) {
    const struct volume *volume = state_volume(a->state, c->volume);
    if (!volume) return not_found(a);
    if (volume_persistent(volume))
        return apply_refuse(a, "%.50s is a framework's persistent volume: destroy it with conclave volume rm",
                            volume->name);
    if (!volume_current(volume)) return OUTCOME_NO_CHANGE;
    if (busy_check(a, volume, VOLUME_TO_REMOVE)) return OUTCOME_REFUSED;
    const struct task *task = running_task(a->state, volume);
    if (task) return apply_refuse(a, "%.60s is using this volume: stop it first with conclave stop NAME", task->id);
    if (volume_is_path(volume)) return path_forget(a, volume);
    claims_drop(a->state, volume);
    volume_retire(a, volume, volume->phase == VOLUME_LEFT ? VOLUME_MOVED : VOLUME_ASIDE);
    volume_tell(a, volume);
    return OUTCOME_OK;
}

enum outcome_code apply_volume_remove(struct apply *a, const Conclave__Log__VolumeRemove *c) {
    const struct volume *volume = state_volume(a->state, c->volume);
    if (!volume) return not_found(a);
    if (busy_check(a, volume, VOLUME_TO_REMOVE)) return OUTCOME_REFUSED;
    const struct service *service = wanted_by(a->state, volume);
    const struct task *task = volume_task_after(a->state, volume, NULL);
    const struct agent *agent = volume_agent(a->state, volume);
    if (service) return apply_refuse(a, "%.63s uses this volume: stop it first with conclave stop NAME", service->name);
    if (task) return apply_refuse(a, "%.60s still has this volume open: try again after it exits", task->id);
    if (volume_is_path(volume)) return path_forget(a, volume);
    bool abandoned = !agent || agent_given_up(agent); /* nobody would delete the directory */
    bool repeated = volume->phase == VOLUME_REMOVING && (!c->purge || volume->disposal == DISPOSAL_PURGE);
    if (state_keeps_points(a->state) && !repeated) {
        removal_points_follow(a, volume, c->purge);
        if (!abandoned) removal_origin_keep(a, volume, c->purge);
    }
    claims_drop(a->state, volume);
    /* A replica that is offline outlives the record. A local volume may still have one from before its conversion. */
    bool was_current = volume->phase == VOLUME_KEPT && !volume->incomplete && !volume_is_in_doubt(volume);
    if (volume_replicated(volume) && volume->phase != VOLUME_REMOVING)
        timeline_add_replicated_removal(a->state, volume->mark, was_current ? volume->epoch : 0);
    else if (volume->epoch && volume->phase != VOLUME_REMOVING)
        timeline_add_removal(a->state, volume->mark, volume->epoch);
    if (volume->discard_epoch && volume->phase != VOLUME_REMOVING)
        timeline_add_discard(a->state, volume->mark, volume->discard_epoch);
    if (abandoned) {
        if (volume_replicated(volume)) volume_tell(a, volume);
        volume_drop(a->state, volume);
        return OUTCOME_OK;
    }
    if (repeated) return OUTCOME_NO_CHANGE;
    if (volume_persistent(volume)) persistent_destroy(a, volume);
    volume_retire(a, volume, VOLUME_REMOVING);
    volume_tell(a, volume);
    return OUTCOME_OK;
}
