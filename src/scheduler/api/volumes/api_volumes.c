/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/volumes: the list, and the changes of one volume, which is named by its number. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "conclave/catalog.pb-c.h"
#include "scheduler/agents/volume_orders.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/volumes/replica_advice.h"
#include "scheduler/api/volumes/reserved_machines.h"
#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/planner/replica_plan.h"
#include "scheduler/reader/misfits.h"
#include "scheduler/state/points/points.h"
#include "scheduler/state/volumes/replicas.h"

void serve_list_volumes(struct call *call) {
    struct question q;
    call_question(call, QUESTION_VOLUMES, &q);
    (void)snprintf(q.volume, sizeof q.volume, "%s", call->args->name);
    call_answer(call, &q);
}

/* ---- changes ---- */

static void move_propose(const struct call *call, const struct volume *volume, const struct agent *target) {
    Conclave__Catalog__VolumeChanged draft = CONCLAVE__CATALOG__VOLUME_CHANGED__INIT;
    struct volume_notes notes = {0};
    char *warnings[VOLUME_NOTES_MAX];
    volume_move_notes(call->lead->state, volume, target, &notes);
    for (draft.warnings = warnings; draft.n_warnings < notes.count; draft.n_warnings++)
        warnings[draft.n_warnings] = notes.texts[draft.n_warnings];
    call_propose(call, COMMAND(volume_move, .volume = volume->number, .agent_id = target->id), &draft.base);
}

/* Apply refuses what is unsafe. This refuses a machine on which the volume's copies could not start. */
static void move_serve(const struct call *call, const struct volume *volume, const char *machine) {
    const struct state *state = call->lead->state;
    const struct agent *target = call_machine(call, machine);
    const struct service *service = NULL;
    if (!target) return;
    bool ready = agents_offerable(call->parts->agents, target->number);
    struct placement why = {MISFIT_NONE, NULL};
    if (volume_movable(volume) && volume_agent(state, volume) != target)
        why = placement_of_volume(state, volume, target, ready, &service);
    if (service) why = misfit_refined(why, target);
    if (service)
        call_reply_format(call, 409, "%s cannot run on %.64s, which %s%.100s: choose another machine", service->name,
                          target->hostname, misfit_words(why.misfit, target), why.what ? why.what : "");
    else if (why.misfit == MISFIT_NOT_READY)
        call_reply_format(call, 409, "%.64s %s: see conclave status, or choose another machine", target->hostname,
                          misfit_words(why.misfit, target));
    else if (volume_agent(state, volume) != target && move_lowers_generation(state, volume))
        call_reply_text(call, 409,
                        "The masters were rolled back to before this volume's last move, so moving it requires "
                        "feature level 5: see conclave upgrade check");
    else if (volume_agent(state, volume) == target || volume_target_check(call, target, volume->role))
        move_propose(call, volume, target);
}

static enum replica_choice choice_of(const Conclave__Catalog__VolumeChange *body) {
    if (body->side && !strcmp(body->side, "secondary")) return CHOICE_SECONDARY;
    return body->side && !strcmp(body->side, "previous") ? CHOICE_PREVIOUS : CHOICE_PRIMARY;
}

/* For a replica whose agent is too old to report the age of its data. */
static uint64_t stale_since_wall_ms(const struct replica_scene *scene, const struct volume *volume) {
    const uint64_t now_ms = clock_wall_ms(), age_ms = scene->cluster_ms - volume->stale_ms;
    return age_ms < now_ms ? now_ms - age_ms : now_ms;
}

static void choose_serve(const struct call *call, const struct volume *volume,
                         const Conclave__Catalog__VolumeChange *body) {
    const struct replica_scene scene = agents_replica_scene(call->parts->agents);
    enum replica_choice choice = choice_of(body);
    const struct agent *agent = volume_side_agent(scene.state, volume, choice);
    const char *refusal = agent ? replica_choice_refusal(&scene, volume, choice) : NULL;
    bool secondary = choice == CHOICE_SECONDARY, previous = choice == CHOICE_PREVIOUS;
    Conclave__Catalog__VolumeChanged draft = CONCLAVE__CATALOG__VOLUME_CHANGED__INIT;
    const char *next = "see conclave volume show";
    char remedy[REMEDY_BYTES];
    bool has_failed = false;
    if (volume_on_device(volume)) {
        const struct volume_status vs = volume_status_of(&scene, volume);
        const struct replica_condition chosen = replica_condition_of(&vs, choice);
        const bool is_dead = replica_condition_of(&vs, CHOICE_PRIMARY).is_dead;
        const bool keeps_images = state_keeps_replica_images(scene.state);
        if (is_dead && chosen.fault) next = replica_remedy(&vs, remedy);
        has_failed = is_dead && keeps_images && choice != CHOICE_PRIMARY;
        draft.has_lost_since_wall_ms = chosen.is_outdated;
        draft.lost_since_wall_ms =
            chosen.current_wall_ms ? chosen.current_wall_ms : stale_since_wall_ms(&scene, volume);
        draft.has_keeps_discarded = draft.keeps_discarded =
            keeps_images && (choice != CHOICE_PRIMARY || volume_is_in_doubt(volume));
    }
    if (refusal)
        call_reply_format(call, 409, "Cannot choose %.40s for %.40s: %s; %s", agent->hostname, volume->name, refusal,
                          next);
    else
        call_propose(call,
                     COMMAND(volume_choose, .volume = volume->number, .service = body->service,
                             .has_secondary = secondary, .secondary = secondary, .has_previous = previous,
                             .previous = previous, .has_failed_epoch = has_failed, .failed_epoch = volume->epoch),
                     &draft.base);
}

/* `blocks`: copy differing blocks from the primary, instead of repairing the file system. */
static void repair_serve(const struct call *call, const struct volume *volume, bool blocks) {
    const struct replica_scene scene = agents_replica_scene(call->parts->agents);
    const char *refusal = replica_repair_refusal(&scene, volume);
    if (refusal)
        call_reply_format(call, 409, "Cannot repair %.60s: %s; see conclave volume show", volume->name, refusal);
    else if (blocks)
        call_propose(call,
                     COMMAND(replica_step, .volume = volume->number, .epoch = volume->epoch,
                             .what = REPLICA_STEP(VERIFY), .has_verify_mode = true, .verify_mode = VERIFY_REPAIR),
                     NULL);
    else
        call_propose(call,
                     COMMAND(replica_step, .volume = volume->number, .epoch = volume->epoch,
                             .what = REPLICA_STEP(PROGRESS), .has_repair = true, .repair = true),
                     NULL);
}

/* Returns why the volume's data would not go to the trash, or NULL. */
static const char *no_trash_reason(const struct state *state, const struct volume *volume) {
    const struct agent *agent = volume_agent(state, volume);
    if (volume_is_path(volume)) return "the files of a host path stay where they are";
    if (!agent || agent_given_up(agent)) return "its machine was given up";
    if (!state_keeps_points(state)) return "the trash requires feature level 5";
    if (volume->phase == VOLUME_REMOVING && volume->disposal != DISPOSAL_TRASH) return "it is already being deleted";
    if (!state_config(state)->trash_keep_ms) return "the cluster setting trash_keep_ms is 0";
    if (!agent_keeps_points(agent)) return "its agent runs an older release";
    return volume->found == FOUND(MISSING) ? "its directory is missing" : NULL;
}

/* Below the level of the trash, every removal is a purge. */
static void remove_serve(const struct call *call, const struct volume *volume, bool purge) {
    const struct state *state = call->lead->state;
    Conclave__Catalog__VolumeChanged draft = CONCLAVE__CATALOG__VOLUME_CHANGED__INIT;
    draft.no_trash = (char *)(purge ? "it is purged" : no_trash_reason(state, volume));
    draft.has_trash_ms = !draft.no_trash;
    draft.trash_ms = state_config(state)->trash_keep_ms;
    draft.has_disk_full = draft.disk_full =
        !draft.no_trash && agents_disk_is_full(call->parts->agents, volume_agent(state, volume)->number);
    const struct agent *secondary = volume_secondary_is_current(volume) ? volume_secondary(state, volume) : NULL;
    draft.has_trashes_secondary = draft.trashes_secondary = !draft.no_trash && state_keeps_replica_images(state) &&
                                                            secondary &&
                                                            agents_here(call->parts->agents, secondary->number);
    purge &= state_keeps_points(state);
    call_propose(call, COMMAND(volume_remove, .volume = volume->number, .has_purge = purge, .purge = purge),
                 &draft.base);
}

static int body_read(const struct call *call, enum api_id id, Conclave__Catalog__VolumeChange *ret, struct err *err) {
    const Conclave__Catalog__VolumeChange *body = call->request->body_len ? call_body(call, err) : ret;
    if (!body) return err->code;
    *ret = *body;
    if ((ret->machine != NULL) != (id == API_move_volume))
        return err_set(err, ERR_INVALID,
                       "machine: this field is required for the move action and not allowed for other actions");
    if (ret->service && id != API_choose_volume)
        return err_set(err, ERR_INVALID, "service: this field is only valid for the choose action");
    if (ret->side &&
        (id != API_choose_volume || (strcmp(ret->side, "primary") != 0 && choice_of(ret) == CHOICE_PRIMARY)))
        return err_set(
            err, ERR_INVALID,
            "side: this field is only valid for the choose action, and must be primary, secondary or previous");
    if (ret->has_purge && id != API_delete_volume)
        return err_set(err, ERR_INVALID, "purge: this field is only valid for DELETE");
    if (ret->has_repair && id != API_verify_volume)
        return err_set(err, ERR_INVALID, "repair: this field is only valid for the verify action");
    return 0;
}

/* An operator may move or verify anybody's volume. What can lose data is for the role's owners. Returns false
 * after an error response. */
static bool change_admit(const struct call *call, const struct volume *volume, enum api_id id) {
    bool is_safe = id == API_move_volume || id == API_cancel_volume_move || id == API_verify_volume;
    return (is_safe && caller_may(call->caller, RIGHT_OPERATE)) ||
           call_may_change_volume(call, volume->role, volume->name);
}

static void change_serve(const struct call *call, const struct volume *volume, enum api_id id) {
    Conclave__Catalog__VolumeChange body = CONCLAVE__CATALOG__VOLUME_CHANGE__INIT;
    struct err err = {0};
    uint64_t number = volume->number;
    int rc = body_read(call, id, &body, &err);
    if (!change_admit(call, volume, body.repair ? API_repair_volume : id)) return;
    if (rc)
        call_reply_text(call, err_http_status(err.code), err.text);
    else if (id == API_delete_volume)
        remove_serve(call, volume, body.purge);
    else if (id == API_move_volume)
        move_serve(call, volume, body.machine);
    else if (id == API_cancel_volume_move)
        call_propose(call,
                     COMMAND(volume_stay, .volume = number, .move = volume->move, .why = (char *)"it was cancelled"),
                     NULL);
    else if (!volume_replicated(volume) && (choice_of(&body) != CHOICE_PRIMARY || id == API_verify_volume))
        call_reply_format(call, 409, "%.100s is not a replicated volume and has no secondary replica", volume->name);
    else if (!volume_replicated(volume) && id == API_repair_volume)
        call_reply_format(call, 409,
                          "%.100s is not replicated; file system repair is only supported for replicated volumes",
                          volume->name);
    else if (body.repair || id == API_repair_volume)
        repair_serve(call, volume, body.repair);
    else if (id == API_verify_volume)
        call_propose(
            call, COMMAND(replica_step, .volume = number, .epoch = volume->epoch, .what = REPLICA_STEP(VERIFY)), NULL);
    else if (id == API_choose_volume)
        choose_serve(call, volume, &body);
    else if (id == API_abandon_volume)
        call_propose(call, COMMAND(volume_abandon, .volume = number), NULL);
    else
        CHECK(false); /* Every operation with this handler has a branch above. */
}

void serve_volume_action(struct call *call) {
    const struct volume *volume = call->args->has_number ? state_volume(call->lead->state, call->args->number) : NULL;
    if (volume && caller_sees_role(call->caller, volume->role))
        change_serve(call, volume, call->operation->id);
    else
        call_reply_text(call, 404, "Volume not found: list volumes with GET /conclave/v1/volumes");
}
