/* SPDX-License-Identifier: Apache-2.0
 * GET stacks/NAME/history writes a conclave.stacks.History. */
#include <stdio.h>
#include <string.h>

#include "scheduler/api/services/shown_revisions.h"
#include "scheduler/api/services/stack_calls.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/setup_steps.h"
#include "services/spec/spec_order.h"

static void text_write(struct json_writer *w, const char *key, const char *text) {
    if (text && *text) member_string(w, key, text);
}

static void number_write(struct json_writer *w, const char *key, uint64_t number) {
    if (number) member_u64(w, key, number);
}

void stack_notes_write(struct json_writer *w, const char *notes) {
    char line[1024];
    member_array(w, "notes");
    for (const char *end; (end = strchr(notes, '\n')); notes = end + 1) {
        (void)snprintf(line, sizeof line, "%.*s", (int)(end - notes), notes);
        json_string(w, line);
    }
    json_end_array(w);
}

static void revision_write(struct json_writer *w, const struct state *state, const struct revision *r) {
    json_begin_object(w);
    member_u64(w, "revision", r->ordinal);
    member_u64(w, "id", r->number);
    member_string(w, "action", revision_action_name(r));
    member_string(w, "status", revision_status_name(r));
    if (revision_in_progress(r))
        member_string(w, "phase",
                      deployment_phase_name(r->status == REVISION_SUBMITTING ? DEPLOY_SWITCHING : DEPLOY_DEPLOYING));
    member_u64(w, "created_wall_ms", r->created_wall_ms);
    text_write(w, "user", r->user);
    text_write(w, "message", r->message);
    text_write(w, "commit", r->commit);
    text_write(w, "repository", r->repository);
    text_write(w, "directory", r->directory);
    member_bool(w, "atomic", r->atomic);
    number_write(w, "restored", r->restored);
    number_write(w, "ticket", r->ticket);
    number_write(w, "saved_volumes", r->point_count);
    text_write(w, "failure", r->failure);
    stack_notes_write(w, r->notes);
    member_array(w, "services");
    for (size_t i = 0; i < revision_size(r); i++) {
        const struct revision_member member = revision_member(state, r, i);
        json_begin_object(w);
        member_string(w, "name", version_service_name(state, member.version));
        member_u64(w, "version", member.version->ordinal);
        member_u64(w, "count", member.count);
        text_write(w, "image", member.version->parsed->image);
        text_write(w, "digest", member.version->digest);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
}

static uint64_t revision_having(const struct state *state, const struct stack_record *stack, const struct version *v) {
    for (uint32_t i = stack->revision_count; i-- > 0;) {
        const struct version *named = revision_find(state, stack->revisions[i], version_service_name(state, v)).version;
        if (named && versions_alike(named, v)) return stack->revisions[i]->ordinal;
    }
    return 0;
}

static const char *idle_state(const struct state *state, const struct service *s, const struct version *running) {
    const struct slot *slot = service_slot_last(s);
    if (s->stopped) return "stopped";
    if (s->job && job_lacks_run(state, s)) return "failed";
    if (version_held(running)) return "waiting";
    if (s->job || !s->count || s->counts.ready || running->old_slots || running->succeeded) return NULL;
    if (setup_steps_completed(state, s)) return NULL;
    return slot && (slot->failures || slot->result == SLOT_FAILED) ? "failed" : "waiting";
}

static void running_write(struct json_writer *w, const struct state *state, const struct stack_record *stack,
                          const struct service *s) {
    const struct version *running = state_version(state, s->previous ? s->previous : s->version);
    json_begin_object(w);
    member_string(w, "name", s->name);
    member_u64(w, "version", running->ordinal);
    number_write(w, "revision", revision_having(state, stack, running));
    if (s->previous) number_write(w, "updating_to", revision_having(state, stack, state_version(state, s->version)));
    text_write(w, "state", idle_state(state, s, running));
    json_end_object(w);
}

const struct revision *stack_rollback_target(const struct state *state, const struct stack_record *stack) {
    const struct revision *target = stack_rollback_default(stack);
    const struct revision *base = target ? stack_revision(stack, target->base) : NULL;
    if (!base || !stack->removed_wall_ms || target->status != REVISION_SUPERSEDED) return target;
    for (size_t i = 0; i < revision_size(target); i++) {
        const struct version *v = revision_member(state, target, i).version;
        if (spec_is_awaited(v->parsed) && !spec_is_off(v->parsed) && !v->succeeded) return base;
    }
    return target;
}

void stack_history_serve(const struct call *call, const struct stack_record *stack) {
    const struct state *state = call->lead->state;
    const struct revision *target = stack_rollback_target(state, stack);
    const struct deployment_record *deployment = stack_active_deployment(state, stack->role, stack->name);
    struct json_writer w;
    struct buf body;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_string(&w, "stack", stack->name);
    member_string(&w, "role", stack->role);
    text_write(&w, "phase", stack_phase_name(state, stack->role, stack->name));
    number_write(&w, "deployment", deployment ? deployment->number : 0);
    number_write(&w, "rollback_to", target ? target->ordinal : 0);
    number_write(&w, "removed_wall_ms", stack->removed_wall_ms);
    if (stack->removed_wall_ms) member_u64(&w, "expires_wall_ms", stack->removed_wall_ms + STACK_REMOVED_KEEP_MS);
    member_array(&w, "revisions");
    for (uint32_t i = stack->revision_count; i-- > 0;)
        revision_write(&w, state, stack->revisions[i]);
    json_end_array(&w);
    member_array(&w, "services");
    for (const struct service *s = NULL; (s = stack_service_after(state, stack, s));)
        running_write(&w, state, stack, s);
    json_end_array(&w);
    json_end_object(&w);
    latest_revision_show(call, stack, SHOWN_IN_HISTORY);
    call_reply_json(call, &body);
    buf_done(&body);
}
