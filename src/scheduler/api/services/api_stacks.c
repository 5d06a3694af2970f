/* SPDX-License-Identifier: Apache-2.0
 * Routes /conclave/v1/stacks and /conclave/v1/deployments. */
#include <stdio.h>
#include <string.h>

#include "conclave/stacks.pb-c.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"
#include "scheduler/api/services/service_writes.h"
#include "scheduler/api/services/shown_revisions.h"
#include "scheduler/api/services/stack_calls.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/sight.h"

/* Without a role, a running stack is preferred to a removed one. NULL: the call is answered. */
static const struct stack_record *stack_find(const struct call *call, const char *name) {
    const struct stack_record *found = NULL, *rival = NULL;
    const char *role = call->args->role;
    for (const struct stack_record *s = NULL; (s = state_stack_next(call->lead->state, s ? s->number : 0));) {
        if (strcmp(s->name, name) != 0 || (*role && strcmp(s->role, role) != 0) ||
            !caller_sees_role(call->caller, s->role))
            continue;
        if (!found || (found->removed_wall_ms && !s->removed_wall_ms)) {
            found = s;
            rival = NULL;
        } else if (!found->removed_wall_ms == !s->removed_wall_ms) {
            rival = s;
        }
    }
    if (rival)
        call_reply_format(call, 409, "Roles %.40s and %.40s both have a stack named %s: select one with --role",
                          found->role, rival->role, name);
    else if (!found)
        call_reply_format(call, 404, "No revisions found for stack %s: conclave up records one when it changes a stack",
                          name);
    else
        return found;
    return NULL;
}

static void stack_serve(const struct call *call,
                        void (*serve)(const struct call *call, const struct stack_record *stack)) {
    char name[STACK_NAME_MAX + 2]; /* a longer name stays too long */
    struct err err;
    (void)snprintf(name, sizeof name, "%s", call->args->name);
    if (stack_name_check(name, &err)) {
        call_reply_text(call, 400, err.text);
        return;
    }
    const struct stack_record *stack = stack_find(call, name);
    if (stack && !api_method_reads(call->operation->method) && !caller_runs(call->caller, stack->role, NULL))
        call_reply_format(call, 403, "Changing this stack requires the 'run %.100s' permission", stack->role);
    else if (stack)
        serve(call, stack);
}

static void history_serve_locally(struct call *call) {
    stack_serve(call, stack_history_serve);
}

static void history_serve(const struct call *call, const struct stack_record *stack) {
    struct call relayed = *call;
    if (latest_revision_is_tracked(call, stack, SHOWN_IN_HISTORY))
        relay_read(&relayed, history_serve_locally);
    else
        stack_history_serve(call, stack);
}

void serve_get_stack_history(struct call *call) {
    stack_serve(call, history_serve);
}

void serve_purge_stack(struct call *call) {
    stack_serve(call, stack_purge_serve);
}

void serve_roll_back_stack(struct call *call) {
    stack_serve(call, stack_rollback_serve);
}

void serve_abort_deployment(struct call *call) {
    stack_serve(call, stack_abort_serve);
}

void serve_begin_deployment(struct call *call) {
    Conclave__Stacks__Ticket draft = CONCLAVE__STACKS__TICKET__INIT;
    draft.has_staging = draft.staging = state_config(call->lead->state)->level >= STAGING_LEVEL;
    draft.has_runs_deployments = draft.runs_deployments = state_config(call->lead->state)->level >= DEPLOYMENTS_LEVEL;
    call_propose(call, COMMAND(deployment_begin, ), &draft.base);
}
