/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/operation/operation_print.h"

#include <inttypes.h>
#include <string.h>

#include "cli/term/list.h"

static void notes_print(const struct service_client *c, const OperationReport *r) {
    for (size_t i = 0; i < r->n_notes; i++)
        service_say(c, "%s", r->notes[i]);
}

void operation_plan_print(const struct service_client *c, const OperationReport *plan) {
    if (plan->n_steps) service_say(c, "Plan:");
    for (size_t i = 0; i < plan->n_steps; i++) {
        const Conclave__OperationApi__Step *step = plan->steps[i];
        service_say(c, "  %zu. %s%s%s", i + 1, step->name, step->detail ? ": " : "", step->detail ? step->detail : "");
    }
    if (plan->n_downtimes) service_say(c, "Predicted downtime:");
    for (size_t i = 0; i < plan->n_downtimes; i++)
        service_say(c, "  %s: %s", plan->downtimes[i]->service,
                    plan->downtimes[i]->prediction ? plan->downtimes[i]->prediction : "none");
    notes_print(c, plan);
}

static const char *seconds_text(uint64_t ms, char ret[32]) {
    (void)snprintf(ret, 32, "%.1f s", (double)ms / 1e3);
    return ret;
}

static void advice_print(const struct service_client *c, const OperationReport *r) {
    if (!strcmp(r->status, "halted") || !strcmp(r->status, "paused"))
        service_say(c,
                    "To continue, run conclave operation resume %" PRIu64
                    ". To give up, run conclave operation cancel %" PRIu64 ".",
                    r->number, r->number);
    if (!strcmp(r->status, "needs-confirmation"))
        service_say(c, "To confirm, run conclave operation resume %" PRIu64 " --confirm.", r->number);
    if (r->has_drill) service_say(c, "For the report, run conclave drill show %" PRIu64 ".", r->drill);
}

void operation_report_print(const struct service_client *c, const OperationReport *r) {
    static const struct column step_columns[] = {
        {"STEP", .field = "name"}, {"STATE", .field = "state"}, {"DETAIL", .field = "detail"}, {0}};
    static const struct column downtime_columns[] = {{"SERVICE", .field = "service"},
                                                     {"DOWNTIME", .field = "measured_ms", .format = seconds_text},
                                                     {"PREDICTION", .field = "prediction"},
                                                     {0}};
    const bool has_message = r->message && *r->message;
    char text[32];
    if (!r->status) return;
    service_say(c, "operation %" PRIu64 " (%s%s%s) %s%s%s", r->number, r->kind, *r->target ? ", " : "", r->target,
                r->status, has_message ? ": " : "", has_message ? r->message : "");
    if (r->waiting_for) service_say(c, "Waiting: %s", r->waiting_for);
    if (r->pausing) service_say(c, "It pauses when its current hosts are back in service.");
    if (r->canceling) service_say(c, "It is being canceled.");
    if (r->has_next_wall_ms) service_say(c, "Next run: %s", wall_text(r->next_wall_ms, text));
    if (r->n_steps) list_print(OUTPUT_TABLE, step_columns, r->steps, r->n_steps, NULL);
    if (r->n_downtimes) list_print(OUTPUT_TABLE, downtime_columns, r->downtimes, r->n_downtimes, NULL);
    notes_print(c, r);
    advice_print(c, r);
}
