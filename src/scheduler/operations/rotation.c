/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/rotation.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/operations/operations.h"

#define RETRY_MS 500

static void proposal_failed(struct rotation_proposal *p, const char *why) {
    (void)snprintf(p->refusal, sizeof p->refusal, "%s", why);
    p->retry_ms = clock_mono_ms() + RETRY_MS;
}

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct op_run *run = ctx;
    struct operations *operations = run->parts->operations;
    if (!run->own || (!operations_run(operations, OP_KEY_ROTATE) && !operations_run(operations, OP_CERT_ROTATE)))
        return;
    struct rotation_proposal *p = run->own;
    p->is_pending = false;
    if (status == 0 && outcome->code == OUTCOME_REFUSED) proposal_failed(p, outcome->reason);
}

void rotation_propose(struct op_run *run, const struct command *command) {
    struct rotation_proposal *p = run->own;
    *p->refusal = '\0';
    p->is_pending = leader_propose(run->lead, NULL, command, on_applied, run) == 0;
    if (!p->is_pending) proposal_failed(p, "the leader cannot commit the next step; see conclave status");
}

bool rotation_is_proposing(struct op_run *run) {
    const struct rotation_proposal *p = run->own;
    if (!p->is_pending && clock_mono_ms() >= p->retry_ms) return false;
    op_wait(run, "%s", p->refusal);
    return true;
}

void rotation_describe(const struct op_view *view, const char *const *phases, size_t count, size_t current,
                       OpReport *ret) {
    const RotationPlan *plan = view->plan;
    const bool has_succeeded = view->op && view->op->status == OP_SUCCEEDED;
    const bool has_ended = view->op && op_is_finished(view->op);
    for (size_t i = 0; i < count; i++) {
        const char *state = i == current ? "running" : "pending";
        if (has_ended) state = "skipped";
        if (i < current || has_succeeded) state = "done";
        if (phases[i]) op_report_step(view, ret, phases[i], state, NULL);
    }
    for (size_t i = 0; i < plan->n_notes; i++)
        FIELD_APPEND(view->arena, ret, notes, plan->notes[i]);
}

void name_list_add(struct name_list *list, const char *fmt, ...) {
    const size_t len = strlen(list->text);
    char name[100];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(name, sizeof name, fmt, ap);
    va_end(ap);
    list->count++;
    if (len + strlen(", ") + strlen(name) >= sizeof list->text) return;
    (void)snprintf(list->text + len, sizeof list->text - len, "%s%s", len ? ", " : "", name);
    list->shown++;
}

char *name_list_text(const struct name_list *list, struct arena *arena) {
    if (list->shown == list->count) return builder_text(arena, "%s", list->text);
    return builder_text(arena, "%s and %zu more", list->text, list->count - list->shown);
}
