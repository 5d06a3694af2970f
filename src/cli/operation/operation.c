/* SPDX-License-Identifier: Apache-2.0
 * Lists, shows, pauses, resumes and cancels operations. */
#include <inttypes.h>
#include <string.h>

#include "base/number.h"
#include "cli/operation/operation_client.h"
#include "cli/term/list.h"

static const struct column operation_columns[] = {
    {"OPERATION", .field = "number"},
    {"KIND", .field = "kind"},
    {"STATUS", .field = "status"},
    {"TARGET", .field = "target"},
    {"AGE", .field = "created_wall_ms", .format = age_text},
    {"USER", .field = "user"},
    {"MESSAGE", .field = "message"},
    {0},
};

CLI_COMMAND("operation", "ls", operation_ls_main,
            .help = "list drills, rolls, upgrades, rotations, host removals and schedules");
int operation_ls_main(int argc, char **argv) {
    static struct operation_client c;
    const Conclave__OperationApi__Operations *list = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.client.o), {0}};
    int rest, code;
    if (service_client_begin(&c.client, table, argc, argv, &rest, &code)) return code;
    int rc = service_get(&c.client, API(list_operations, &list));
    if (rc == 0) list_print(c.client.o.output, operation_columns, list->operations, list->n_operations, &list->base);
    return operation_client_end(&c, rc);
}

/* Without an operand, a command that changes something means the only unfinished operation. Schedules need a number. */
static int number_find(struct service_client *c, const char *text, bool changes, uint64_t *ret) {
    const Conclave__OperationApi__Operations *list = NULL;
    size_t unfinished = 0;
    if (text && (!number_parse(text, strlen(text), UINT64_MAX, ret) || !*ret))
        return err_set(&c->err, ERR_INVALID, "invalid operation number '%.40s'; see conclave operation ls", text);
    if (text) return 0;
    int rc = service_get(c, API(list_operations, &list));
    if (rc) return rc;
    if (!list->n_operations) return err_set(&c->err, ERR_NOT_FOUND, "no operation has run yet");
    *ret = list->operations[0]->number;
    for (size_t i = 0; i < list->n_operations; i++) {
        const OperationReport *op = list->operations[i];
        if (!op->finished && strcmp(op->kind, "schedule") != 0 && unfinished++ == 0) *ret = op->number;
    }
    if (!changes || unfinished == 1) return 0;
    return err_set(&c->err, ERR_NOT_FOUND, "%zu operations are in progress; pass a number from conclave operation ls",
                   unfinished);
}

CLI_COMMAND("operation", "show", operation_show_main, .operands = "[NUMBER]",
            .help = "show the progress or report of an operation, by default the current or latest one",
            .about = "Exits with 2 if the operation has halted or failed, and with 1 if it is paused, canceled or "
                     "needs a confirmation.");
int operation_show_main(int argc, char **argv) {
    static struct operation_client c;
    const OperationReport *report = NULL;
    uint64_t number = 0;
    bool follow = false;
    const struct flag table[] = {OPTION_FLAGS(c.client.o),
                                 {"follow,f", FLAG_BOOL, &follow, .help = "wait until the operation stops running"},
                                 {0}};
    int rest, code;
    if (service_client_begin(&c.client, table, argc, argv, &rest, &code)) return code;
    int rc = number_find(&c.client, rest < argc ? argv[rest] : NULL, false, &number);
    if (rc == 0) rc = service_get(&c.client, API(get_operation, &report, .number = number));
    if (rc == 0) rc = follow ? operation_follow(&c, number) : operation_report_show(&c, report);
    return operation_client_end(&c, rc);
}

/* Waits until the operation has stopped running. The command has succeeded if it has the wanted status then. */
static int status_await(struct operation_client *c, uint64_t number, const char *wanted) {
    const OperationReport *report = NULL;
    const int status = operation_follow(c, number);
    if (status != 1) return status;
    int rc = service_get(&c->client, API(get_operation, &report, .number = number));
    if (rc) return rc;
    return report->status && !strcmp(report->status, wanted) ? 0 : 1;
}

static int operation_control(enum api_id id, const char *wanted, int argc, char **argv) {
    static struct operation_client c;
    bool confirms = false;
    uint64_t number = 0;
    const struct flag confirm = {"confirm", FLAG_BOOL, &confirms, .help = "answer the operation's question with yes"};
    const struct flag table[] = {OPTION_FLAGS(c.client.o),
                                 {"detach,d", FLAG_BOOL, &c.detach, .help = "do not wait for the result"},
                                 id == API_resume_operation ? confirm : (struct flag){0},
                                 {0}};
    int rest, code;
    if (service_client_begin(&c.client, table, argc, argv, &rest, &code)) return code;
    int rc = number_find(&c.client, rest < argc ? argv[rest] : NULL, true, &number);
    if (rc == 0)
        rc =
            service_post(&c.client, api_variant(id, API(resume_operation, NULL, .number = number, .confirm = confirms)),
                         &c.client.sent);
    if (rc == 0 && !c.detach) rc = status_await(&c, number, wanted);
    return operation_client_end(&c, rc);
}

CLI_COMMAND("operation", "pause", operation_pause_main, .operands = "[NUMBER]",
            .help = "pause an operation when its current hosts are back in service");
int operation_pause_main(int argc, char **argv) {
    return operation_control(API_pause_operation, "paused", argc, argv);
}

CLI_COMMAND("operation", "resume", operation_resume_main, .operands = "[NUMBER]",
            .help = "continue a paused or halted operation, or confirm its question", .about = OPERATION_ABOUT);
int operation_resume_main(int argc, char **argv) {
    return operation_control(API_resume_operation, "succeeded", argc, argv);
}

CLI_COMMAND("operation", "cancel", operation_cancel_main, .operands = "[NUMBER]",
            .help = "cancel an operation or a schedule, and return its hosts to service");
int operation_cancel_main(int argc, char **argv) {
    return operation_control(API_cancel_operation, "canceled", argc, argv);
}
