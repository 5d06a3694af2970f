/* SPDX-License-Identifier: Apache-2.0
 * Lists, creates, restores, pins and deletes restore points. */
#include <stdio.h>

#include "backup/key.h"
#include "conclave/point_api.pb-c.h"
#include "scheduler/agents/agents.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/points/point_calls.h"
#include "scheduler/api/volumes/replica_advice.h"
#include "scheduler/api/volumes/reserved_machines.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/backups/recovery_work.h"
#include "scheduler/planner/recovery_placement.h"
#include "scheduler/planner/volumes/point_placement.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/points/data_plan.h"

void serve_list_restore_points(struct call *call) {
    struct question q;
    call_question(call, QUESTION_POINTS, &q);
    (void)snprintf(q.volume, sizeof q.volume, "%s", call->args->name);
    call_answer(call, &q);
}

void serve_delete_restore_point(struct call *call) {
    const struct point *point = call_point(call);
    if (!point || !call_may_change_volume(call, point->role, point->name)) return;
    uint64_t id = point->id;
    call_propose(call, COMMAND(point_remove, .n_points = 1, .points = &id, .reason = POINT_REMOVAL(PURGE)), NULL);
}

void serve_pin_backup(struct call *call) {
    const struct point *point = call_point(call);
    if (!point || !call_may_change_volume(call, point->role, point->name)) return;
    const Conclave__PointApi__Pin *body = call_body_or_reply(call);
    struct err err;
    if (!body) return;
    int rc = backup_pin_check(call->lead->state, point, body->name ? body->name : "", &err);
    if (rc)
        call_reply_text(call, rc == ERR_INVALID ? 400 : 409, err.text);
    else
        call_propose(call, COMMAND(backup_pin, .point = point->id, .name = body->name), NULL);
}

void serve_unpin_backup(struct call *call) {
    const struct point *point = call_point(call);
    if (!point || !call_may_change_volume(call, point->role, point->name)) return;
    call_propose(call, COMMAND(backup_unpin, .point = point->id), NULL);
}

static void obstacle_reply(const struct call *call, const struct data_obstacle *obstacle) {
    if (!strcmp(obstacle->code, "pending"))
        reply_unavailable(call->x, obstacle->text);
    else if (!strcmp(obstacle->code, "invalid"))
        call_reply_text(call, 400, obstacle->text);
    else
        call_reply_text(call, strcmp(obstacle->code, "not_found") ? 409 : 404, obstacle->text);
}

static void job_propose(const struct call *call, const struct command *command, uint64_t job) {
    Conclave__PointApi__Changed draft = CONCLAVE__POINT_API__CHANGED__INIT;
    char id[POINT_ID_TEXT];
    draft.job = point_id_text(job, id);
    call_propose(call, command, &draft.base);
}

/* Returns false after an error response. */
static bool volume_check(const struct call *call, uint64_t number) {
    const struct volume *volume = state_volume(call->lead->state, number);
    if (volume && caller_sees_role(call->caller, volume->role))
        return call_may_change_volume(call, volume->role, volume->name);
    call_reply_text(call, 404, "Volume not found: list volumes with GET /conclave/v1/volumes");
    return false;
}

void serve_cancel_volume_backup(struct call *call) {
    const uint64_t volume = call->args->number;
    if (volume_check(call, volume)) call_propose(call, COMMAND(backup_cancel, .volume = volume), NULL);
}

void serve_create_volume_snapshot(struct call *call) {
    const Conclave__PointApi__Snapshot *body = call_body_or_reply(call);
    Conclave__Log__VolumeSnapshot snapshot = CONCLAVE__LOG__VOLUME_SNAPSHOT__INIT;
    struct data_obstacle obstacle = {0};
    if (!body) return;
    for (size_t i = 0; i < body->n_volumes; i++)
        if (!volume_check(call, body->volumes[i])) return;
    snapshot.job = volume_job_id_new();
    snapshot.n_volumes = body->n_volumes;
    snapshot.volumes = body->volumes;
    snapshot.has_max_pause_ms = body->has_max_pause_ms;
    snapshot.max_pause_ms = body->max_pause_ms;
    snapshot.has_ticket = body->ticket != 0;
    snapshot.ticket = body->ticket;
    snapshot.stack = body->stack;
    snapshot.cause = body->temporary ? POINT_CAUSE(EXPORT) : POINT_CAUSE(MANUAL);
    if (body->ticket) snapshot.cause = POINT_CAUSE(DEPLOYMENT);
    if (body->ticket && body->temporary)
        call_reply_text(call, 400, "The fields ticket and temporary cannot be combined");
    else if (snapshot_check(call->lead->state, &snapshot, &obstacle))
        job_propose(call, COMMAND_OF(volume_snapshot, &snapshot), snapshot.job);
    else
        obstacle_reply(call, &obstacle);
}

/* Returns false after an error response. */
static bool home_select(const struct call *call, const struct point *point, const char *machine,
                        Conclave__Log__VolumeRestore *ret) {
    if (!point_is_backup(point)) {
        call_reply_text(call, 400, "machine: only a backup can be restored on a machine of your choice");
        return false;
    }
    const struct agent *agent = call_machine(call, machine);
    if (!agent) return false;
    ret->has_agent = true;
    ret->agent = agent->number;
    return true;
}

/* The log calls a dead machine active for over a minute. Returns false after an error response. */
static bool primary_check(const struct call *call, const struct volume *volume) {
    if (!volume || !volume_on_device(volume)) return true;
    const struct replica_scene scene = agents_replica_scene(call->parts->agents);
    const struct volume_status vs = volume_status_of(&scene, volume);
    char remedy[REMEDY_BYTES];
    if (!replica_condition_of(&vs, CHOICE_PRIMARY).is_dead || volume_can_fail_over(&vs)) return true;
    call_reply_format(call, 409, "The primary of %.40s on %.40s is unreachable, and cannot fail over: first %s",
                      volume->name, volume->machine, replica_remedy(&vs, remedy));
    return false;
}

/* Gives the leader the password of a backup from before a key rotation. Returns false after an error response. */
static bool earlier_key_accept(const struct call *call, const struct point *point, const char *text, uint64_t job) {
    const char *wanted = state_earlier_backups(call->lead->state, point->earlier)->generation;
    char key[BACKUP_KEY_BYTES] = "", password[BACKUP_PASSWORD_BYTES];
    const bool is_valid = text && backup_key_parse(text, key, &(struct err){0}) == 0;
    const char *generation = is_valid ? backup_key_generation(key) : NULL;
    const bool matches = is_valid && !strcmp(generation ? generation : "", wanted);
    if (matches) backup_password(key, point->role, password);
    const bool is_set = matches && agents_restore_password_set(call->parts->agents, job, password);
    explicit_bzero(key, sizeof key);
    explicit_bzero(password, sizeof password);
    if (!matches)
        call_reply_format(call, 409,
                          "Backup " POINT_ID_FORMAT " precedes a key rotation: pass the recovery key that %s%s to "
                          "conclave volume restore --key-file",
                          point->id, *wanted ? "ends with " : "has eight groups", wanted);
    else if (!is_set)
        reply_unavailable(call->x, "Too many restores with an earlier recovery key are running: try again");
    return is_set;
}

void serve_restore_volume(struct call *call) {
    const struct state *state = call->lead->state;
    const struct point *point = call_point(call);
    if (!point || !call_owns_volumes(call, point->role) || !call_may_read_volume(call, point->role, point->name))
        return;
    const Conclave__PointApi__Restore *body = call_body_or_reply(call);
    if (!body || (body->has_volume && !volume_check(call, body->volume))) return;
    Conclave__Log__VolumeRestore restore = CONCLAVE__LOG__VOLUME_RESTORE__INIT;
    struct data_plan plan = {0};
    restore.job = volume_job_id_new();
    restore.point = point->id;
    restore.has_volume = body->has_volume;
    restore.volume = body->volume;
    restore.new_name = body->name;
    restore.has_evict = restore.evict = body->evict;
    if (body->machine && !home_select(call, point, body->machine, &restore)) return;
    const struct volume *target = body->has_volume ? state_volume(state, body->volume) : point_volume(state, point);
    if (!body->name && !primary_check(call, target)) return;
    if (point_failover_request(call, point)) {
        reply_unavailable(call->x, "The restore point is failing over to its mirror: try again");
        return;
    }
    if (body->apart && !body->machine && point_is_backup(point)) {
        const struct loss_preview agents = recovery_preview(call->parts->agents);
        const struct agent *agent = backup_test_place(state, &agents, point);
        restore.has_agent = agent != NULL;
        restore.agent = agent ? agent->number : 0;
    }
    if (!data_plan_of_restore(state, &restore, &plan)) {
        obstacle_reply(call, &plan.obstacle);
        return;
    }
    if (!restore.has_agent && !plan.items[0].volume && point_is_backup(point))
        backup_restore_place(state, agents_free_space(call->parts->agents), &restore, &plan);
    /* A removed volume may return to the machine that still stores its data, even if that is now reserved. */
    const struct data_item *item = &plan.items[0];
    if (!call_may_change_volume(call, point->role, item->name)) return;
    bool adds_data = !item->volume && (body->name || point_is_backup(point));
    if (adds_data && !volume_target_check(call, item->home, point->role)) return;
    if (!point->earlier || earlier_key_accept(call, point, body->recovery_key, restore.job))
        job_propose(call, COMMAND_OF(volume_restore, &restore), restore.job);
}
