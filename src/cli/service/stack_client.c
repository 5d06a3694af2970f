/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/stack_client.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "cli/service/stack_roles.h"
#include "cli/term/interrupt.h"
#include "cli/term/plain.h"

#define POLL_MS 100

int stack_ref_find(struct project *p, const char *operand, struct stack_ref *ret) {
    struct service_client *c = p->client;
    if (operand && c->stack && strcmp(operand, c->stack) != 0)
        return err_set(&c->err, ERR_INVALID, "specify the stack either as an argument or with -p");
    const char *given = operand ? operand : c->stack;
    if (!given) project_read_stack_name(p);
    const char *name = given ? given : p->stack.name;
    if (!name) return err_set(&c->err, ERR_INVALID, "no stack specified and no compose.yaml in the current directory");
    *ret = (struct stack_ref){c, arena_strndup(&c->arena, name, strlen(name)), c->role};
    CHECK(ret->name);
    int rc = stack_name_check(name, &c->err);
    if (rc || c->role) return rc;
    rc = given ? stack_roles_of_name(c, name) : project_read_roles(p, name);
    if (rc == 0 && !c->shows_only) rc = stack_roles_sure(c, name);
    if (c->roles.count == 1) ret->role = c->roles.items[0];
    return rc;
}

bool revisions_unsupported(const struct service_client *c) {
    return c->err.cause == ERR_CAUSE_LEVEL_TOO_LOW || c->err.cause == ERR_CAUSE_UNKNOWN_ROUTE;
}

static int error_explain(struct service_client *c, int rc) {
    if (rc == 0 || !revisions_unsupported(c)) return rc;
    return err_with_cause(
        &c->err, ERR_CAUSE_LEVEL_TOO_LOW,
        err_set(&c->err, ERR_EXISTS, "stack revisions require feature level 4; see conclave upgrade check"));
}

int stack_history_get(const struct stack_ref *stack, struct arena *arena, StackHistory **ret) {
    int rc =
        service_get_in(stack->client, API(get_stack_history, ret, .name = stack->name, .role = stack->role), arena);
    if (rc == 0 && (*ret)->n_revisions == 0)
        return err_set(&stack->client->err, ERR_PARSE, "the master returned an incomplete history for %s", stack->name);
    return error_explain(stack->client, rc);
}

int stack_send(const struct stack_ref *stack, struct api_call *call, bool *ret_unsure) {
    call->args.name = stack->name;
    call->args.role = stack->role;
    return error_explain(stack->client, service_post(stack->client, call, ret_unsure));
}

const RevisionRow *history_revision(const StackHistory *history, uint64_t revision) {
    for (size_t i = 0; i < history->n_revisions; i++)
        if (history->revisions[i]->revision == revision) return history->revisions[i];
    return NULL;
}

bool revision_is_pending(const RevisionRow *revision) {
    return revision && (!strcmp(revision->status, "submitting") || !strcmp(revision->status, "deploying"));
}

int revision_await(const struct stack_ref *stack, uint64_t revision, uint64_t ms, StackHistory **ret) {
    interrupt_catch();
    for (uint64_t begun_ms = clock_mono_ms(); !interrupted() && clock_mono_ms() - begun_ms < ms;
         interrupt_sleep_ms(POLL_MS)) {
        StackHistory *history = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = stack_history_get(stack, &arena, &history);
        bool pending = rc == 0 && revision_is_pending(history_revision(history, revision));
        arena_done(&arena);
        if (rc) return rc;
        if (!pending) break;
    }
    return stack_history_get(stack, &stack->client->arena, ret);
}

void stack_report(const char *fmt, ...) {
    char *line;
    va_list ap;
    va_start(ap, fmt);
    int len = vasprintf(&line, fmt, ap);
    va_end(ap);
    CHECK(len >= 0);
    text_plain(line);
    fprintf(stderr, "conclave: %s\n", line);
    free(line);
}

static void group_report(const StackHistory *history, uint64_t revision) {
    struct buf names;
    buf_init(&names, CLIENT_ANSWER_MAX);
    for (size_t i = 0; i < history->n_services; i++) {
        const Conclave__Stacks__Running *s = history->services[i];
        if (s->revision != revision) continue;
        (void)buf_printf(&names, "%s%s", names.len ? ", " : "", s->name);
        if (s->state) (void)buf_printf(&names, " (%s)", s->state);
        if (s->updating_to) (void)buf_printf(&names, " (update to revision %" PRIu64 " unfinished)", s->updating_to);
    }
    if (names.len && revision)
        stack_report("at revision %" PRIu64 ": %.*s", revision, (int)names.len, (const char *)names.data);
    if (names.len && !revision)
        stack_report("changed outside of a revision: %.*s", (int)names.len, (const char *)names.data);
    buf_done(&names);
}

void stack_running_report(const StackHistory *history) {
    for (size_t i = 0; i < history->n_revisions; i++)
        group_report(history, history->revisions[i]->revision);
    group_report(history, 0);
}

void stack_rollback_hint(const StackHistory *history, uint64_t revision) {
    bool has_role = strcmp(history->role, "*") != 0;
    stack_report("to restore the whole stack, run: conclave stack rollback %s%s%s --to %" PRIu64, history->stack,
                 has_role ? " --role " : "", has_role ? history->role : "", revision);
}
