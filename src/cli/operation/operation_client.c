/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/operation/operation_client.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/client/connection.h"
#include "cli/operation/operation_print.h"
#include "cli/service/stack_client.h"
#include "cli/term/confirm.h"
#include "cli/term/interrupt.h"

#define POLL_MS    500
#define SILENCE_MS 1800000 /* the only master's host may be rebooting */
#define REMOVED_MS 5000    /* of silence, after which this host's master counts as removed */
#define LINE_BYTES 2100

int operation_client_end(struct operation_client *c, int rc) {
    if (rc < 0 && revisions_unsupported(&c->client))
        rc = err_set(&c->client.err, ERR_LEVEL, "operations require feature level 6; see conclave upgrade check");
    return service_client_end(&c->client, rc);
}

static bool has_status(const OperationReport *r, const char *status) {
    return r->status && !strcmp(r->status, status);
}

bool operation_needs_confirmation(const OperationReport *r) {
    return has_status(r, "needs-confirmation");
}

int operation_report_show(const struct operation_client *c, const OperationReport *r) {
    if (c->client.o.output == OUTPUT_TABLE)
        operation_report_print(&c->client, r);
    else
        print_row(&r->base);
    if (has_status(r, "halted") || has_status(r, "failed")) return EXIT_DEGRADED;
    return has_status(r, "succeeded") || has_status(r, "running") || has_status(r, "scheduled") ? 0 : 1;
}

/* Reports a line only when it has changed. */
static void progress_report(const OperationReport *r, char last[LINE_BYTES]) {
    const bool has_message = r->message && *r->message;
    char line[LINE_BYTES];
    (void)snprintf(line, sizeof line, "%s%s%s", has_message ? r->message : "starting",
                   r->waiting_for ? "; waiting: " : "", r->waiting_for ? r->waiting_for : "");
    if (strcmp(line, last) != 0) stack_report("operation %" PRIu64 ": %s", r->number, line);
    memcpy(last, line, sizeof line);
}

/* --yes does not answer such a question, because it asks for something that can be done only after the start. */
static bool is_confirmed(struct operation_client *c, const OperationReport *r) {
    if (!operation_needs_confirmation(r)) return false;
    if (!c->confirms && (!isatty(STDIN_FILENO) || !r->message || !confirm(r->message))) return false;
    if (service_post(&c->client, API(resume_operation, NULL, .number = r->number, .confirm = true), NULL) == 0)
        return true;
    stack_report("%s", c->client.err.text);
    return false;
}

/* The admin socket's master relays all requests, and a removed master exits. */
static bool has_lost_own_master(uint64_t heard_ms) {
    return *connection_get()->socket && clock_mono_ms() - heard_ms > REMOVED_MS;
}

int operation_follow(struct operation_client *c, uint64_t number) {
    uint64_t heard_ms = clock_mono_ms();
    char last[LINE_BYTES] = "";
    bool removes_master = false;
    c->client.sent = true;
    interrupt_catch();
    for (; !interrupted(); interrupt_sleep_ms(POLL_MS)) {
        const OperationReport *report = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_get_in(&c->client, API(get_operation, &report, .number = number), &arena);
        bool has_stopped = rc == ERR_NOT_FOUND || rc == ERR_FORBIDDEN;
        if (rc == 0) {
            heard_ms = clock_mono_ms();
            removes_master = report->n_held_masters && !strcmp(report->kind, "host-remove");
            rc = c->on_report ? c->on_report(c, report) : 0;
            has_stopped = rc != 0 || (!has_status(report, "running") && !is_confirmed(c, report));
            if (rc == 0 && has_stopped) rc = operation_report_show(c, report);
            if (!has_stopped && has_status(report, "running")) progress_report(report, last);
        }
        arena_done(&arena);
        if (has_stopped) return rc;
        if (rc && removes_master && has_lost_own_master(heard_ms)) {
            stack_report("this host's master does not respond; for the result, run conclave operation show %" PRIu64
                         " --follow on another master",
                         number);
            return 1;
        }
        if (clock_mono_ms() - heard_ms > SILENCE_MS)
            return err_wrap(&c->client.err, "the result is unknown (see conclave operation show)");
    }
    stack_report("the operation continues in the background; see conclave operation show %" PRIu64, number);
    return EXIT_INTERRUPTED;
}

static int plan_get(struct operation_client *c, struct api_call call, const OperationReport **ret) {
    const Conclave__OperationApi__Started *started = NULL;
    call.result = &started;
    call.type = &conclave__operation_api__started__descriptor;
    call.args.dry_run = true;
    int rc = service_post(&c->client, &call, NULL);
    if (rc) return rc;
    *ret = started->plan;
    return *ret ? 0 : err_set(&c->client.err, ERR_PARSE, "the leader's response has no plan");
}

int operation_start(struct operation_client *c, const struct api_call *call) {
    const Conclave__OperationApi__Started *started = NULL;
    const OperationReport *plan = NULL;
    struct service_client *client = &c->client;
    struct api_call start = *call;
    int rc = plan_get(c, *call, &plan);
    if (rc) return rc;
    if (c->plan && client->o.output != OUTPUT_TABLE)
        print_row(&plan->base);
    else
        operation_plan_print(client, plan);
    (void)fflush(stdout);
    if (plan->refusal) { /* It may be too long for an error's text. */
        stack_report("cannot start the operation: %s", plan->refusal);
        return 1;
    }
    if (c->plan) return 0;
    if (plan->question && !c->yes && !(isatty(STDIN_FILENO) && confirm(plan->question))) {
        stack_report("the operation was not confirmed; pass --yes to answer this without a prompt: %s", plan->question);
        return 1;
    }
    rc = c->on_accepted ? c->on_accepted(c) : 0;
    if (rc) return rc;
    start.result = &started;
    start.type = &conclave__operation_api__started__descriptor;
    start.args.confirm = plan->question != NULL;
    rc = service_post(client, &start, &client->sent);
    if (rc) return rc;
    if (!c->detach) return operation_follow(c, started->number);
    if (client->o.output != OUTPUT_TABLE) print_row(&started->base);
    service_say(client, "operation %" PRIu64 " has started; conclave operation show %" PRIu64 " prints its progress",
                started->number, started->number);
    return 0;
}
