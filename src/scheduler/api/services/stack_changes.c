/* SPDX-License-Identifier: Apache-2.0
 * Rolls back, aborts and purges stacks. Each response is a conclave.stacks.Changed. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/err_cause.h"
#include "base/name_set.h"
#include "conclave/stacks.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/changes/response_formats.h"
#include "scheduler/api/points/point_calls.h"
#include "scheduler/api/run_rights.h"
#include "scheduler/api/services/label_rights.h"
#include "scheduler/api/services/port_claims.h"
#include "scheduler/api/services/put_links.h"
#include "scheduler/api/services/proxy_inputs.h"
#include "scheduler/api/services/route_claims.h"
#include "scheduler/api/services/service_writes.h"
#include "scheduler/api/services/shown_revisions.h"
#include "scheduler/api/services/skipped_data.h"
#include "scheduler/api/services/stack_calls.h"
#include "scheduler/api/services/storage_rights.h"
#include "scheduler/api/services/volume_quota.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/services/rollback.h"
#include "scheduler/state/services/stack_plan.h"

/* ---- responses ---- */

/* The draft is a JSON object without its closing brace, because a message would omit the empty lists of a plan. */
struct draft {
    struct buf text;
    struct json_writer w;
};

static struct draft *draft_begin(const struct stack_record *stack, struct draft *ret) {
    buf_init(&ret->text, CALL_ANSWER_MAX);
    json_writer_init(&ret->w, &ret->text);
    json_begin_object(&ret->w);
    member_string(&ret->w, "stack", stack->name);
    member_string(&ret->w, "role", stack->role);
    return ret;
}

static void propose(const struct call *call, struct draft *draft, const struct command *command) {
    call_propose_with(call, command, (struct proposal_options){.raw_draft = {draft->text.len, draft->text.data}});
    buf_done(&draft->text);
}

/* ---- rollback ---- */

/* The stored definition runs as it is, so a confined caller cannot restore an unconfined one. */
static int item_rights_check(const struct call *call, struct restore_item *item, const char *author, struct err *err) {
    const struct state *state = call->lead->state;
    const Conclave__Log__Command *command = COMMAND_OF(service_put, &item->put)->message;
    int rc = item->service ? run_rights_service(call->caller, state, item->service, false, err) : 0;
    if (rc || !restore_item_puts(item)) return rc;
    if (!caller_may(call->caller, RIGHT_ADMIN)) rc = run_rights_spec(call->caller, item->put.role, item->put.spec, err);
    if (rc == 0) rc = proxy_inputs_check(call, &item->put, err);
    if (rc == 0) rc = proxy_rollback_check(call, &item->put, author, err);
    if (rc == 0) rc = label_rights_check(call->caller, state, command, err);
    return rc ? rc : storage_change_check(call->caller, state, command, err);
}

/* An automatic rollback has no user, so the revision that it restored decides. */
static const char *revision_author(const struct state *state, const struct revision *revision) {
    const struct stack_record *stack = revision_stack(state, revision);
    for (const struct revision *origin; !*revision->user && revision->restored < revision->ordinal; revision = origin)
        if (!revision->restored || !(origin = stack_revision(stack, revision->restored))) break;
    return revision->user;
}

/* Makes the checks that a deployment of the same definitions would have to pass today. */
static int plan_check(const struct call *call, const struct revision *target, const struct restore_plan *plan,
                      struct err *err) {
    const struct state *state = call->lead->state;
    const char *author = revision_author(state, target);
    for (size_t i = 0; i < plan->count; i++)
        if (item_rights_check(call, &plan->items[i], author, err)) return err_wrap(err, "%s", plan->items[i].name);
    if (plan->obstacle_count || !plan->put_count) return 0;
    struct outcome *outcome = malloc(sizeof *outcome);
    CHECK(outcome);
    int rc =
        restore_plan_judge(state, plan, outcome) == OUTCOME_OK ? 0 : err_set(err, ERR_EXISTS, "%s", outcome->reason);
    free(outcome);
    if (rc == 0) rc = volume_puts_check(state, plan->puts, plan->put_count, err);
    if (rc == 0) rc = volume_quota_check_puts(state, plan->puts, plan->put_count, false, err);
    if (rc == 0) rc = port_claims_check(call->lead, plan->puts, plan->put_count, err);
    if (rc == 0) rc = route_claims_check_puts(call, plan->puts, plan->put_count, false, NULL, err);
    return rc ? rc : puts_order_check(state, plan->puts, plan->put_count, err);
}

static void plan_write(struct json_writer *w, const struct revision *target, const struct restore_plan *plan) {
    static const char *const actions[] = {[RESTORE_UNCHANGED] = "unchanged",
                                          [RESTORE_VERSION] = "restore",
                                          [RESTORE_CREATE] = "create",
                                          [RESTORE_REMOVE] = "remove",
                                          [RESTORE_KEEP] = "keep"};
    member_u64(w, "to", target->ordinal);
    member_array(w, "services");
    for (size_t i = 0; i < plan->count; i++) {
        json_begin_object(w);
        member_string(w, "name", plan->items[i].name);
        member_string(w, "action", actions[plan->items[i].action]);
        json_end_object(w);
    }
    json_end_array(w);
    stack_notes_write(w, (const char *)plan->notes.data);
    member_array(w, "obstacles");
    for (size_t i = 0; i < plan->obstacle_count; i++) {
        json_begin_object(w);
        member_string(w, "code", plan->obstacles[i].code);
        member_string(w, "name", plan->obstacles[i].name);
        member_string(w, "text", plan->obstacles[i].text);
        json_end_object(w);
    }
    json_end_array(w);
}

static void warnings_write(struct json_writer *w, const struct state *state, const struct restore_plan *plan) {
    char text[SECRET_WARNING_BYTES];
    struct map named = {0};
    member_array(w, "warnings");
    for (const struct restore_item *item = plan->items; item < plan->items + plan->count; item++) {
        if (!restore_item_puts(item)) continue;
        const struct secret_rollback r = {state, item->put.role, item->service, item->put.spec};
        for (size_t i = 0; i < r.target->n_secrets && map_count(&named) < PLAN_OBSTACLES_MAX; i++)
            if (!name_set_find(&named, r.target->secrets[i]->name) && rollback_reverts_secret(&r, i, text)) {
                (void)name_set_add(&named, r.target->secrets[i]->name);
                json_string(w, text);
            }
    }
    json_end_array(w);
    map_done(&named);
}

/* `job` is 0 for a dry run. */
static void data_write(struct json_writer *w, const struct data_plan *data, uint64_t job) {
    char id[POINT_ID_TEXT];
    if (data->skipped_count) {
        member_array(w, "skipped_volumes");
        for (uint32_t i = 0; i < data->skipped_count; i++)
            json_string(w, data->skipped[i].name);
        json_end_array(w);
    }
    if (!data->count && !data->waits) return;
    if (job) member_string(w, "job", point_id_text(job, id));
    member_array(w, "volumes");
    for (const struct data_item *item = data->items; item < data->items + data->count; item++) {
        json_begin_object(w);
        member_string(w, "name", item->name);
        member_string(w, "point", point_id_text(item->point->id, id));
        member_string(w, "kind", point_kind_word(item->point));
        member_u64(w, "data_wall_ms", item->point->wall_ms);
        member_string(w, "machine", item->point->machine);
        json_end_object(w);
    }
    json_end_array(w);
}

static Conclave__Log__StackRollback command_of(const struct state *state, const struct revision *target,
                                               const Conclave__Stacks__Rollback *body) {
    const struct stack_record *stack = revision_stack(state, target);
    Conclave__Log__StackRollback command = CONCLAVE__LOG__STACK_ROLLBACK__INIT;
    command.stack = stack->name;
    command.role = stack->role;
    command.to = target->ordinal;
    command.latest = stack_latest(stack)->number;
    command.has_force = command.force = body->force;
    command.has_ticket = body->ticket != 0;
    command.ticket = body->ticket;
    command.has_keep_secrets = command.keep_secrets = body->keep_secrets;
    command.has_with_data = command.with_data = body->with_data;
    command.has_prepare_data = command.prepare_data = body->prepare_data;
    command.has_evict = command.evict = body->evict;
    command.has_job = state_keeps_points(state);
    command.job = command.has_job ? volume_job_id_new() : 0;
    return command;
}

static void rollback_plan(const struct call *call, const struct revision *target,
                          const Conclave__Stacks__Rollback *body) {
    const struct stack_record *stack = revision_stack(call->lead->state, target);
    Conclave__Log__StackRollback command = command_of(call->lead->state, target, body);
    struct restore_plan *plan = plan_with_skipped_data(call, target, body->skip_unreachable_data, &command);
    struct err err;
    if (plan_check(call, target, plan, &err)) {
        call_reply_text(call, err_http_status(err.code), err.text);
    } else if (plan->obstacle_count && !body->dry_run) {
        call_reply_text(call, 409, plan->obstacles[0].text);
    } else {
        struct draft draft;
        plan_write(&draft_begin(stack, &draft)->w, target, plan);
        warnings_write(&draft.w, call->lead->state, plan);
        data_write(&draft.w, &plan->data, body->dry_run ? 0 : command.job);
        if (body->dry_run) {
            if (plan->data.count && state_config(call->lead->state)->level >= SKIPPED_DATA_LEVEL)
                member_bool(&draft.w, "can_prepare_data", true);
            latest_revision_show(call, stack, SHOWN_IN_PLAN);
            stack_changed_reply(call, (ProtobufCBinaryData){draft.text.len, draft.text.data}, plan->changes,
                                stack_latest(stack)->ordinal);
            buf_done(&draft.text);
        } else {
            propose(call, &draft, COMMAND_OF(stack_rollback, &command));
        }
    }
    restore_plan_free(plan);
}

/* Returns why the request's condition fails, or NULL. */
static const char *condition_fault(const struct call *call, const struct stack_record *stack,
                                   const Conclave__Stacks__Rollback *body) {
    const struct revision *latest = stack_latest(stack);
    if ((body->has_if_revision && body->if_revision != latest->ordinal) ||
        (body->has_if_id && body->if_id != latest->number))
        return "The stack was modified by another request: see conclave stack history, and try again";
    /* With a ticket, apply rejects a rollback that began before the stack was recreated. */
    if (!body->has_if_revision || body->has_if_id || body->ticket || !latest_revision_is_ambiguous(call, stack))
        return NULL;
    return "The stack was recreated, so the request may refer to its deleted history: see conclave stack history and "
           "try again, or set if_id";
}

void stack_rollback_serve(const struct call *call, const struct stack_record *stack) {
    const Conclave__Stacks__Rollback *body = call_body_or_reply(call);
    if (!body) return;
    const struct revision *target =
        body->with_data ? stack_data_rollback_default(stack) : stack_rollback_target(call->lead->state, stack);
    const char *fault = condition_fault(call, stack, body);
    if (body->has_to) target = stack_revision(stack, body->to);
    if (body->with_data && !state_keeps_points(call->lead->state))
        call_reply_cause(call, 409, ERR_CAUSE_LEVEL_TOO_LOW,
                         "A rollback with data requires feature level 5: see conclave upgrade check");
    else if (fault)
        call_reply_text(call, 412, fault);
    else if (!target && body->has_to)
        call_reply_format(call, 404, "Stack %s has no revision %" PRIu64 ": see conclave stack history", stack->name,
                          body->to);
    else if (!target)
        call_reply_format(
            call, 409, "Stack %s has no earlier successful revision: choose one from conclave stack history with --to",
            stack->name);
    else if (!revision_size(target))
        call_reply_text(call, 409, "That revision has no services: to remove the stack, use conclave down");
    else
        rollback_plan(call, target, body);
}

/* ---- the others ---- */

/* An abort can roll back services that the caller may not deploy, so it is reserved for the deployment's author. */
void stack_abort_serve(const struct call *call, const struct stack_record *stack) {
    const Conclave__Stacks__Abort *body = call_body_or_reply(call);
    const struct revision *latest = stack_latest(stack);
    if (!body) return;
    if (latest->action != REVISION_UP || !body->ticket || latest->ticket != body->ticket)
        call_reply_text(call, 409,
                        "The latest revision does not belong to that deployment: see conclave stack history");
    else if (strcmp(latest->user, call->principal) != 0 && !caller_may(call->caller, RIGHT_ADMIN))
        call_reply_text(call, 403,
                        "Only its author or an administrator can abort a deployment: use conclave stack rollback");
    else
        propose(call, draft_begin(stack, &(struct draft){0}),
                COMMAND(stack_verdict, .stack = stack->name, .role = stack->role, .latest = latest->number,
                        .failure = (char *)"the client reported that the deployment failed"));
}

void stack_purge_serve(const struct call *call, const struct stack_record *stack) {
    propose(call, draft_begin(stack, &(struct draft){0}),
            COMMAND(stack_purge, .stack = stack->name, .role = stack->role));
}
