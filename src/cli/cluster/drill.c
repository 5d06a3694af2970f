/* SPDX-License-Identifier: Apache-2.0
 * Starts a drill and follows it. The masters complete it even if this command ends. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/number.h"
#include "cli/cluster/drill_print.h"
#include "cli/service/stack_client.h"
#include "cli/term/confirm.h"
#include "cli/term/interrupt.h"
#include "cli/term/list.h"
#include "wire/drill_limits.h"

#define POLL_MS    500
#define SILENCE_MS (DRILL_DURATION_MAX_MS + 60000) /* this host may be the one that is cut off */
#define NOT_GIVEN  UINT64_MAX
#define EXIT_ABOUT                                                                                                     \
    "Exits with 2 if the cluster does worse than predicted. The drill finishes even if this command ends."

static int drill_client_end(struct service_client *c, int rc) {
    if (rc < 0 && revisions_unsupported(c))
        rc = err_set(&c->err, ERR_LEVEL, "drills require feature level 5; see conclave upgrade check");
    return service_client_end(c, rc);
}

/* Returns the exit status. */
static int report_show(const struct service_client *c, const DrillReport *r) {
    if (c->o.output == OUTPUT_TABLE)
        drill_report_print(c, r);
    else
        print_row(&r->base);
    if (!r->result || !strcmp(r->result, "passed")) return 0;
    return !strcmp(r->result, "failed") ? EXIT_DEGRADED : 1;
}

/* Reports a line only when it has changed. */
static void progress_report(uint64_t number, const DrillReport *r, char last[CELL_BYTES]) {
    char line[CELL_BYTES];

    (void)cell_printf(line, "%s%s%s", r->phase, r->waiting_for ? ": " : "", r->waiting_for ? r->waiting_for : "");
    if (strcmp(line, last) != 0) stack_report("drill %" PRIu64 ": %s", number, line);
    memcpy(last, line, sizeof line);
}

static int drill_follow(struct service_client *c, uint64_t number) {
    uint64_t heard_ms = clock_mono_ms();
    char last[CELL_BYTES] = "";
    c->sent = true;
    interrupt_catch();
    for (; !interrupted(); interrupt_sleep_ms(POLL_MS)) {
        const DrillReport *report = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_get_in(c, API(get_drill, &report, .number = number), &arena);
        bool finished = rc == 0 && report->result;
        if (rc == 0) heard_ms = clock_mono_ms();
        if (finished)
            rc = report_show(c, report);
        else if (rc == 0)
            progress_report(number, report, last);
        arena_done(&arena);
        if (finished || rc == ERR_NOT_FOUND || rc == ERR_FORBIDDEN) return rc;
        if (rc && clock_mono_ms() - heard_ms > SILENCE_MS)
            return err_wrap(&c->err, "the result is unknown (see conclave drill show)");
    }
    stack_report("the drill continues in the background; see conclave drill show");
    return EXIT_INTERRUPTED;
}

/* ---- starting a drill ---- */

struct drill_command {
    struct service_client client;
    Conclave__DrillApi__Request request;
    struct flag_list probes;
    bool plan, yes, force, detach;
};

static int drill_run(struct drill_command *d) {
    struct service_client *c = &d->client;
    const Conclave__DrillApi__Started *started = NULL;
    int rc = service_post(c, API_BODY(start_drill, &d->request, &started, .dry_run = true), NULL);
    if (rc) return rc;
    const DrillReport *plan = started->plan;
    if (!plan) return err_set(&c->err, ERR_PARSE, "the leader's response has no plan");
    if (d->plan && c->o.output != OUTPUT_TABLE)
        print_row(&plan->base);
    else
        drill_plan_print(c, plan);
    (void)fflush(stdout);
    if (plan->refusal) { /* It may be too long for an error's text. */
        stack_report("cannot start the drill: %s", plan->refusal);
        return 1;
    }
    if (d->plan) return 0;
    const char *question =
        plan->n_batches_at_risk ? "Start the drill, although it can fail batch tasks for good?" : "Start the drill?";
    if (!d->yes && !(isatty(STDIN_FILENO) && confirm(question)))
        return err_set(&c->err, ERR_EXISTS, "the drill was not confirmed; use --yes to start it without a prompt");
    rc = service_post(c, API_BODY(start_drill, &d->request, &started), &c->sent);
    if (rc) return rc;
    if (!d->detach) return drill_follow(c, started->number);
    if (c->o.output != OUTPUT_TABLE) print_row(&started->base);
    service_say(c, "drill %" PRIu64 " has started; conclave drill show prints its progress", started->number);
    return 0;
}

static int drill_start(const char *kind, bool is_cut, int argc, char **argv) {
    static struct drill_command d = {.request = CONCLAVE__DRILL_API__REQUEST__INIT};
    Conclave__DrillApi__Request *r = &d.request;
    const struct flag duration = {"duration",
                                  FLAG_TIME,
                                  &r->duration_ms,
                                  DRILL_DURATION_MIN_MS,
                                  DRILL_DURATION_MAX_MS,
                                  false,
                                  "DURATION",
                                  "how long the cut lasts, at most 5m (default: 60s)"};
    const struct flag table[] = {
        OPTION_FLAGS(d.client.o),
        {"plan", FLAG_BOOL, &d.plan, .help = "print the prediction, and change nothing"},
        {"yes,y", FLAG_BOOL, &d.yes, .help = "do not ask for confirmation"},
        {"force", FLAG_BOOL, &d.force, .help = "accept predicted outages that last for the whole drill"},
        {"detach,d", FLAG_BOOL, &d.detach, .help = "do not wait for the result"},
        {"tolerance", FLAG_TIME, &r->tolerance_ms, 0, DRILL_WAIT_MAX_MS, false, "DURATION",
         is_cut ? "how much an outage may exceed its prediction (default: 10s)"
                : "how much an outage may exceed its prediction (default: 3s)"},
        {"recovery-timeout", FLAG_TIME, &r->recovery_ms, 1, DRILL_WAIT_MAX_MS, false, "DURATION",
         "how long the cluster may take to become healthy (default: 10m)"},
        {"probe", FLAG_LIST, &d.probes, 1, DRILL_URL_BYTES_MAX, false, "URL",
         "also measure this http, https or tcp URL; can be repeated"},
        is_cut ? duration : (struct flag){0},
        {0}};
    int rest, code;
    r->tolerance_ms = NOT_GIVEN;
    if (service_client_begin(&d.client, table, argc, argv, &rest, &code)) return code;
    r->kind = (char *)kind;
    r->target = is_cut ? argv[rest] : NULL;
    r->has_duration_ms = r->duration_ms != 0;
    r->has_tolerance_ms = r->tolerance_ms != NOT_GIVEN;
    r->has_recovery_ms = r->recovery_ms != 0;
    r->has_force = r->force = d.force;
    r->probes = (char **)d.probes.items;
    r->n_probes = d.probes.count;
    return drill_client_end(&d.client, drill_run(&d));
}

CLI_COMMAND("drill", "leader", drill_leader_main, .help = "kill the leader, and measure the failover",
            .about = EXIT_ABOUT);
int drill_leader_main(int argc, char **argv) {
    return drill_start("leader", false, argc, argv);
}

CLI_COMMAND("drill", "machine", drill_machine_main, .operands = "MACHINE",
            .help = "cut a machine off from the network, and measure the outage", .about = EXIT_ABOUT);
int drill_machine_main(int argc, char **argv) {
    return drill_start("machine", true, argc, argv);
}

CLI_COMMAND("drill", "zone", drill_zone_main, .operands = "ZONE",
            .help = "cut a zone off from the network, and measure the outage", .about = EXIT_ABOUT);
int drill_zone_main(int argc, char **argv) {
    return drill_start("zone", true, argc, argv);
}

/* ---- past drills ---- */

static const struct column drill_columns[] = {
    {"DRILL", .field = "number"},
    {"KIND", .field = "kind"},
    {"TARGET", .field = "target"},
    {"AGE", .field = "created_wall_ms", .format = age_text},
    {"PHASE", .field = "phase"},
    {"RESULT", .field = "result"},
    {"USER", .field = "user"},
    {"REASON", .field = "summary"},
    {0},
};

CLI_COMMAND("drill", "ls", drill_ls_main, .help = "list the drills and their results");
int drill_ls_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    const Conclave__DrillApi__Drills *list = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.o), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = service_get(&c, API(list_drills, &list));
    if (rc == 0) list_print(c.o.output, drill_columns, list->drills, list->n_drills, &list->base);
    return drill_client_end(&c, rc);
}

static int number_find(struct service_client *c, const char *text, uint64_t *ret) {
    const Conclave__DrillApi__Drills *list = NULL;
    if (text && (!number_parse(text, strlen(text), UINT64_MAX, ret) || !*ret))
        return err_set(&c->err, ERR_INVALID, "invalid drill number '%.40s'; see conclave drill ls", text);
    if (text) return 0;
    int rc = service_get(c, API(list_drills, &list));
    if (rc) return rc;
    if (!list->n_drills) return err_set(&c->err, ERR_NOT_FOUND, "no drill has run yet; see conclave drill --help");
    *ret = list->drills[0]->number;
    return 0;
}

CLI_COMMAND("drill", "show", drill_show_main, .operands = "[NUMBER]",
            .help = "show the report of a drill, by default the latest",
            .about = "Exits with 2 if the drill has failed, and with 1 if it was aborted.");
int drill_show_main(int argc, char **argv) {
    static struct service_client c;
    const DrillReport *report = NULL;
    uint64_t number = 0;
    bool follow = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), {"follow,f", FLAG_BOOL, &follow, .help = "wait until the drill has finished"}, {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    c.shows_only = !follow;
    int rc = number_find(&c, rest < argc ? argv[rest] : NULL, &number);
    if (rc == 0) rc = service_get(&c, API(get_drill, &report, .number = number));
    if (rc == 0) rc = follow ? drill_follow(&c, number) : report_show(&c, report);
    return drill_client_end(&c, rc);
}
