/* SPDX-License-Identifier: Apache-2.0
 * Serves conclave backup restore --missing, and records the results of conclave backup test. */
#include "base/clock.h"
#include "conclave/recovery_api.pb-c.h"
#include "scheduler/agents/agents.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/points/point_calls.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/backups/backups.h"
#include "scheduler/backups/recovery_work.h"
#include "scheduler/planner/recovery_placement.h"
#include "scheduler/state/backups/recovery.h"
#include "scheduler/state/backups/restore_tests.h"
#include "scheduler/state/points/migrations.h"
#include "scheduler/state/drills.h"
#include "wire/names.h"
#include "wire/utf8.h"

#define ROWS_MAX RECOVERY_MACHINES_MAX /* in each list, which bounds the time on the state thread */

static struct loss_preview preview_of(const struct call *call) {
    return recovery_preview(call->parts->agents);
}

/* The connection of a machine that has lost power stays open for several seconds, so only a response proves life. */
static bool is_unconfirmed(const struct call *call, const struct agent *agent) {
    struct agents *agents = call->parts->agents;
    const uint64_t now_ms = clock_mono_ms(), heard_ms = call->args->heard_ms;
    if (!heard_ms || heard_ms > now_ms || !agents_here(agents, agent->number) || agents_stall(agents, agent->number))
        return false;
    return !agents_heard_since(agents, agent->number, now_ms - heard_ms);
}

/* Returns false after an error response. */
static bool target_require(const struct call *call) {
    if (state_backup_target(call->lead->state)) return true;
    call_reply_text(call, 409, "This cluster has no backups: set them up with conclave backup setup URL");
    return false;
}

/* ---- the plan ---- */

/* Each list returns whether it is complete. */
static bool machines_write(struct json_writer *w, const struct call *call) {
    bool is_provisional = false;
    unsigned count = 0;
    member_array(w, "machines");
    for (const struct agent *a = NULL; (a = state_agent_next(call->lead->state, a ? a->number : 0));) {
        is_provisional |= recovery_agent_may_reconnect(call->parts->agents, a) || is_unconfirmed(call, a);
        if (agent_given_up(a) || agents_here(call->parts->agents, a->number) || ++count > ROWS_MAX) continue;
        json_begin_object(w);
        member_string(w, "agent_id", a->id);
        member_string(w, "hostname", a->hostname);
        member_u64(w, "generation", agent_generation(a));
        json_end_object(w);
    }
    json_end_array(w);
    member_bool(w, "provisional", is_provisional);
    return count <= ROWS_MAX;
}

static void volume_write(struct json_writer *w, const struct call *call, const struct volume *v) {
    const struct state *state = call->lead->state;
    const struct loss_preview preview = preview_of(call);
    const struct volume_job *job = volume_recovery_job(state, v);
    const struct point *backup = volume_backup(state, v);
    struct data_obstacle obstacle = {0};
    char id[POINT_ID_TEXT];
    json_begin_object(w);
    member_u64(w, "number", v->number);
    member_string(w, "name", v->name);
    member_string(w, "role", v->role);
    member_string(w, "machine", v->machine);
    if (volume_persistent(v)) member_bool(w, "persistent", true);
    if (job) {
        member_string(w, "state", "restoring");
        member_string(w, "job", point_id_text(job->id, id));
    } else if (lost_volume_backup(state, &preview, v, &obstacle)) {
        member_string(w, "state", "restorable");
    } else {
        member_string(w, "state", obstacle.code);
        member_string(w, "reason", obstacle.text);
    }
    if (backup) {
        member_string(w, "backup", point_id_text(backup->id, id));
        member_u64(w, "backup_wall_ms", backup->wall_ms);
    }
    json_end_object(w);
}

static bool volumes_write(struct json_writer *w, const struct call *call) {
    const struct state *state = call->lead->state;
    const struct loss_preview preview = preview_of(call);
    unsigned count = 0;
    member_array(w, "volumes");
    for (const struct volume *v = NULL; count <= ROWS_MAX && (v = state_volume_next(state, v ? v->number : 0));)
        if ((volume_is_lost(state, &preview, v) || volume_recovery_job(state, v)) && ++count <= ROWS_MAX)
            volume_write(w, call, v);
    json_end_array(w);
    return count <= ROWS_MAX;
}

static bool images_write(struct json_writer *w, const struct call *call) {
    const struct state *state = call->lead->state;
    unsigned count = 0;
    member_array(w, "images");
    for (const struct image *image = NULL; (image = state_image_next(state, image ? image->number : 0));) {
        if (!recovery_image_is_missing(call->parts->agents, image)) continue;
        if (++count > ROWS_MAX) break;
        const char *error = backups_image_error(call->parts->backups, image);
        json_begin_object(w);
        member_string(w, "name", image->name);
        member_string(w, "role", image->role);
        member_string(w, "digest", image->digest);
        member_bool(w, "has_backup", image_backup(state, image) != NULL);
        if (error) member_string(w, "error", error);
        json_end_object(w);
    }
    json_end_array(w);
    return count <= ROWS_MAX;
}

static bool migrations_write(struct json_writer *w, const struct state *state) {
    unsigned count = 0;
    member_array(w, "migrations");
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (!migration_is_repeating(state, s)) continue;
        if (++count > ROWS_MAX) break;
        json_begin_object(w);
        member_string(w, "name", s->name);
        member_bool(w, "failed", !s->open || order_wait(state, state_version(state, s->version)).state > ORDER_PENDING);
        json_end_object(w);
    }
    json_end_array(w);
    return count <= ROWS_MAX;
}

static void progress_write(struct json_writer *w, const struct state *state) {
    static const char *const phases[] = {"done", "forgetting", "restoring", "finishing", "done"};
    const struct backup_target *target = state_backup_target(state);
    char id[POINT_ID_TEXT], note[RECOVERY_NOTE_MAX + 1];
    member_object(w, "progress");
    member_u64(w, "id", target->recovery);
    member_string(w, "phase", phases[target->recovery_phase]);
    member_array(w, "jobs");
    for (const struct volume_job *job = NULL;
         target->recovery && (job = recovery_job_after(state, target->recovery_first_job, job));)
        json_string(w, point_id_text(job->id, id));
    json_end_array(w);
    member_array(w, "notes");
    for (const char *at = target->recovery_notes, *end; (end = strchr(at, '\n')); at = end + 1) {
        (void)snprintf(note, sizeof note, "%.*s", (int)(end - at), at);
        json_string(w, note);
    }
    json_end_array(w);
    json_end_object(w);
}

void serve_get_recovery_plan(struct call *call) {
    struct json_writer w;
    struct buf body;
    if (!call->lead->current) { /* Only the leader knows which agents are connected. */
        reply_no_leader(call->x);
        return;
    }
    if (!target_require(call)) return;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    bool is_complete = machines_write(&w, call);
    is_complete &= volumes_write(&w, call);
    is_complete &= images_write(&w, call);
    is_complete &= migrations_write(&w, call->lead->state);
    member_bool(&w, "truncated", !is_complete);
    member_bool(&w, "restore_pending", state_backup_target(call->lead->state)->restore_pending);
    member_bool(&w, "rehearsal", state_is_rehearsal(call->lead->state));
    if (state_config(call->lead->state)->level >= RECOVERY_LEVEL) progress_write(&w, call->lead->state);
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

/* ---- changes ---- */

/* Returns false after an error response. */
static bool absence_require(const struct call *call, const struct agent *agent) {
    struct agents *agents = call->parts->agents;
    const struct drill *drill = state_drill_cutting(call->lead->state, agent->number, leader_cluster_ms(call->lead));
    if (agent->held) {
        call_reply_format(call, 409, "An operation is working on %.64s, so it is not lost: see conclave operation show",
                          agent->hostname);
        return false;
    }
    if (drill) {
        call_reply_format(call, 409,
                          "%.64s is cut off by drill %" PRIu64 ", so it is not lost: wait with conclave drill show "
                          "--follow",
                          agent->hostname, drill->number);
        return false;
    }
    if (!agents_here(agents, agent->number) && !recovery_agent_may_reconnect(agents, agent)) return true;
    call_reply_format(call, 409, "%.64s has responded within the last %d seconds, so it is not lost: try again",
                      agent->hostname, RECOVERY_RECONNECT_MS / 1000);
    return false;
}

/* An unknown agent is skipped, because its record may have expired since the plan was read. */
void serve_start_recovery(struct call *call) {
    const Conclave__RecoveryApi__Start *body = call_body_or_reply(call);
    uint32_t agents[RECOVERY_MACHINES_MAX];
    uint64_t generations[RECOVERY_MACHINES_MAX];
    size_t count = 0;
    if (!body || !target_require(call)) return;
    if (body->n_machines > RECOVERY_MACHINES_MAX) {
        call_reply_format(call, 400, "machines: at most %d entries are allowed", RECOVERY_MACHINES_MAX);
        return;
    }
    for (size_t i = 0; i < body->n_machines; i++) {
        const Conclave__RecoveryApi__Machine *machine = body->machines[i];
        const struct agent *agent = state_agent_by_id(call->lead->state, machine->agent_id);
        if (!agent) continue;
        if (!absence_require(call, agent)) return;
        agents[count] = agent->number;
        generations[count++] = machine->has_generation ? machine->generation : agent_generation(agent);
    }
    const struct command *begin =
        COMMAND(recovery_begin, .agents = agents, .n_agents = count, .generations = generations, .n_generations = count,
                .has_evict = body->evict, .evict = body->evict);
    call_propose(call, begin, NULL);
}

/* Clients below feature level 6, and those of release 0.5.0, send the following three requests instead. */

/* Unlike agent_gone, this lets the machine return, so that its newer data can still be read. It does not wait for the
 * agent timeout. If the agent registers in between, apply ignores the first command and refuses the second. */
void serve_forget_lost_machine(struct call *call) {
    const struct agent *agent = state_agent_by_id(call->lead->state, call->args->agent);
    if (!agent) {
        call_reply_text(call, 404, "Agent not found: see conclave agent ls");
        return;
    }
    if (!absence_require(call, agent)) return;
    if (agent->status == AGENT_ACTIVE) {
        const struct command *mark = COMMAND(agent_unreachable, .agent = agent->number, .since = agent->since);
        int rc = leader_propose(call->lead, NULL, mark, NULL, NULL);
        if (rc) {
            call_reply_not_proposed(call, rc);
            return;
        }
    }
    call_propose(call, COMMAND(agent_forget, .agent_id = agent->id), NULL);
}

void serve_recover_volume(struct call *call) {
    const struct volume *lost = state_volume(call->lead->state, call->args->number);
    const struct loss_preview preview = preview_of(call);
    Conclave__RecoveryApi__Changed draft = CONCLAVE__RECOVERY_API__CHANGED__INIT;
    struct recovery_placement placement;
    char id[POINT_ID_TEXT];
    if (!lost) {
        call_reply_text(call, 404, "Volume not found: see conclave volume ls");
        return;
    }
    if (!recovery_place(call->lead->state, &preview, lost, &placement)) {
        if (!strcmp(placement.obstacle.code, "pending"))
            reply_unavailable(call->x, placement.obstacle.text);
        else
            call_reply_text(call, 409, placement.obstacle.text);
        return;
    }
    placement.command.job = volume_job_id_new();
    draft.job = point_id_text(placement.command.job, id);
    draft.n_volumes = placement.command.n_volumes;
    draft.volumes = placement.volumes;
    call_propose(call, COMMAND_OF(volume_recover, &placement.command), &draft.base);
}

void serve_finish_recovery(struct call *call) {
    Conclave__Log__BackupResume resume = CONCLAVE__LOG__BACKUP_RESUME__INIT;
    if (target_require(call)) call_propose(call, COMMAND_OF(backup_resume, &resume), NULL);
}

/* ---- restore tests ---- */

static bool writes_volumes(const struct state *state, const struct service *service) {
    const struct policy *policy = &state_version(state, service->version)->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].writes && *policy->mounts[i].name != '/') return true;
    return false;
}

/* A test runs the services that write the stack's volumes, so its result requires the permission to run them. */
static int tester_check(const struct call *call, const char *role, const char *stack, struct err *err) {
    const struct state *state = call->lead->state;
    if (!caller_runs(call->caller, role, NULL)) return err_set(err, ERR_FORBIDDEN, "The stack is in another role");
    const struct service *s = tested_service_after(state, role, stack, NULL);
    if (!s) return err_set(err, ERR_NOT_FOUND, "Role %.60s has no stack %s: see conclave stack ls", role, stack);
    for (; s; s = tested_service_after(state, role, stack, s))
        if (writes_volumes(state, s) && run_rights_service(call->caller, state, s, false, err))
            return err_wrap(err, "%s", s->name);
    return 0;
}

/* Whether the result would replace the failure of a stack that the caller may not test. */
static bool would_hide_failure(const struct call *call, const Conclave__RecoveryApi__TestResult *result) {
    const struct state *state = call->lead->state;
    struct restore_test stored;
    if (restore_test_record(state, result->role, result->stack) || !restore_test_shared(state, &stored)) return false;
    return *stored.error && tester_check(call, stored.role, stored.stack, &(struct err){0}) != 0;
}

void serve_record_backup_test(struct call *call) {
    const Conclave__RecoveryApi__TestResult *body = call_body_or_reply(call);
    struct err err;
    if (!body || !call_owns_volumes(call, body->role) || !target_require(call)) return;
    if (!role_valid(body->role)) {
        call_reply_text(call, 400, "The role is not valid: " ROLE_RULE);
        return;
    }
    if (stack_name_check(body->stack, &err) || tester_check(call, body->role, body->stack, &err)) {
        call_reply_text(call, err_http_status(err.code), err.text);
        return;
    }
    /* An administrator may vouch for a test that ran elsewhere, such as a rehearsal. */
    if (!body->error && !caller_may(call->caller, RIGHT_ADMIN) &&
        !restore_test_is_evident(call->lead->state, body->role, body->stack)) {
        call_reply_format(call, 409, "No healthy test stack runs on the backups of %s: run conclave backup test %s",
                          body->stack, body->stack);
        return;
    }
    if (body->error) text_plain(body->error);
    const struct command *command = COMMAND(backup_tested, .role = body->role, .stack = body->stack,
                                            .duration_ms = body->duration_ms, .error = body->error);
    Conclave__RecoveryApi__Changed draft = CONCLAVE__RECOVERY_API__CHANGED__INIT;
    if (would_hide_failure(call, body))
        call_succeed_without(call, command, &draft.base); /* An error would fail a test that has passed. */
    else
        call_propose(call, command, NULL);
}
