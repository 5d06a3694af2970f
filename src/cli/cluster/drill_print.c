/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/drill_print.h"

#include <inttypes.h>

#include "cli/term/list.h"

static const char *seconds_text(uint64_t ms, char ret[32]) {
    (void)snprintf(ret, 32, "%.1f s", (double)ms / 1e3);
    return ret;
}

static void left_out_print(const struct service_client *c, const DrillReport *r) {
    if (r->checks_left_out)
        service_say(c, "%" PRIu64 " more services and sites exceed the limit, and are not measured.",
                    r->checks_left_out);
}

static void ignored_print(const struct service_client *c, const DrillReport *r) {
    for (size_t i = 0; i < r->n_ignored_services; i++)
        service_say(c, "ignored: %s had a problem before the drill; see conclave why %s", r->ignored_services[i],
                    r->ignored_services[i]);
}

void drill_plan_print(const struct service_client *c, const DrillReport *plan) {
    char text[32];
    bool any = false;
    if (plan->duration_ms)
        service_say(c, "This drill cuts %s %s off from the network for %g s. The cut cannot be canceled.", plan->kind,
                    plan->target, (double)plan->duration_ms / 1e3);
    else
        service_say(c, "This drill kills the leader, %s. Its unit restarts it.", plan->target);
    for (size_t i = 0; plan->n_machines > 1 && i < plan->n_machines; i++)
        service_say(c, "  machine %s", plan->machines[i]);
    service_say(c, "Prediction, with a tolerance of %s:", seconds_text(plan->tolerance_ms, text));
    if (plan->election && !plan->refusal)
        service_say(c, "  A new leader accepts writes within %s.", seconds_text(plan->election->predicted_ms, text));
    for (size_t i = 0; i < plan->n_checks; i++) {
        const Conclave__DrillApi__Check *check = plan->checks[i];
        if (!check->predicted_ms) continue;
        any = true;
        service_say(c, "  %s is down for %s%s%s.", check->name,
                    check->whole_drill ? "the whole drill" : seconds_text(check->predicted_ms, text),
                    check->why ? ". " : "", check->why ? check->why : "");
    }
    if (!any) service_say(c, "  No service is down.");
    for (size_t i = 0; i < plan->n_notes; i++)
        service_say(c, "  %s", plan->notes[i]);
    ignored_print(c, plan);
    left_out_print(c, plan);
}

static const char *result_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__DrillApi__Check *check = row;
    if (check->ignored) return "ignored";
    return check->has_worse ? cell_printf(ret, "%s", check->worse ? "worse" : "ok") : NULL;
}

static const struct column check_columns[] = {
    {"NAME", .field = "name"},
    {"PREDICTED", .field = "predicted_ms", .format = seconds_text},
    {"MEASURED", .field = "measured_ms", .format = seconds_text},
    {"RESULT", .cell = result_cell},
    {"METHOD", .field = "method"},
    {"FAILED-PROBES", .field = "failed_probes"},
    {0},
};

void drill_report_print(const struct service_client *c, const DrillReport *r) {
    char text[32];
    for (size_t i = 0; i < r->n_timeline; i++)
        service_say(c, "%7.2f s  %s", (double)r->timeline[i]->at_ms / 1e3, r->timeline[i]->text);
    if (r->n_timeline) printf("\n");
    if (r->n_timeline && r->n_checks) {
        list_print(OUTPUT_TABLE, check_columns, r->checks, r->n_checks, NULL);
        printf("\n");
    }
    ignored_print(c, r);
    left_out_print(c, r);
    if (r->unobserved_ms >= 100)
        service_say(c, "No master was able to measure for %s.", seconds_text(r->unobserved_ms, text));
    if (r->tasks)
        service_say(c, "tasks: %" PRIu64 " replaced, %" PRIu64 " restarted, %" PRIu64 " lost, %" PRIu64 " doubled",
                    r->tasks->replaced, r->tasks->restarted, r->tasks->lost, r->tasks->doubled);
    for (size_t i = 0; i < r->n_problems; i++)
        service_say(c, "problem: %s", r->problems[i]);
    const char *detail = r->result ? r->summary : r->waiting_for;
    if (!detail || r->n_problems) detail = "";
    service_say(c, "drill %" PRIu64 " %s%s%s%s", r->number, r->result ? "" : "is in phase ",
                r->result ? r->result : r->phase, *detail ? ": " : "", detail);
}
