/* SPDX-License-Identifier: Apache-2.0
 * conclave stats charts the usage of a service, a site, a machine or the cluster. */
#include <sys/param.h>

#include "base/array.h"
#include "base/clock.h"
#include "cli/stats/report.h"
#include "cli/term/when.h"

#define DEFAULT_RANGE_MS 3600000
#define RANGE_MAX_MS     (UINT64_C(30) * 24 * 3600000)
#define DEFAULT_LIMIT    20
#define LABEL_WIDTH      38 /* of what precedes a chart */
#define CHART_STEPS_MIN  30

struct range_flags {
    const char *since, *until;
    uint64_t steps;
};

static int time_read(const char *flag, const char *text, uint64_t now_ms, uint64_t *ret, struct err *err) {
    if (!text || when_parse(text, now_ms, ret)) return 0;
    return err_set(err, ERR_INVALID,
                   "--%s: invalid time '%.64s'; use an age such as 24h, or a time in UTC such as 2026-12-18T10:30",
                   flag, text);
}

/* Steps are round durations that start at round times, so the same step has the same value in the next call. */
static int range_read(const struct range_flags *flags, struct time_range *ret, struct err *err) {
    static const uint64_t steps_s[] = {10,   20,   30,   60,    120,   300,   600,   900,
                                       1800, 3600, 7200, 10800, 14400, 21600, 43200, 86400};
    const uint64_t now_ms = clock_wall_ms();
    uint64_t since_ms = 0, until_ms = now_ms;
    if (time_read("until", flags->until, now_ms, &until_ms, err)) return err->code;
    until_ms = MIN(until_ms, now_ms);
    if (until_ms > DEFAULT_RANGE_MS) since_ms = until_ms - DEFAULT_RANGE_MS;
    if (time_read("since", flags->since, now_ms, &since_ms, err)) return err->code;
    if (since_ms >= until_ms) return err_set(err, ERR_INVALID, "--since must be in the past, and before --until");
    if (until_ms - since_ms > RANGE_MAX_MS || since_ms < RANGE_MAX_MS)
        return err_set(err, ERR_INVALID, "the time range is too long: agents keep one week, so use --since 7d");
    for (size_t i = 0; i < ARRAY_SIZE(steps_s); i++) {
        ret->step_ms = steps_s[i] * 1000;
        ret->since_ms = since_ms - since_ms % ret->step_ms;
        ret->steps = (until_ms - ret->since_ms + ret->step_ms - 1) / ret->step_ms;
        if (ret->steps <= flags->steps) break;
    }
    return 0;
}

static int report_read(struct service_client *c, const struct time_range *range, struct stats_report *report) {
    const struct subject *subject = &report->subject;
    const struct usage_request request = {.range = *range, .service = subject->service, .agent = subject->machine};
    int rc = usage_fetch(c, &request, &report->usage);
    if (rc) return rc;
    report->series =
        usage_sum(c, &report->usage, NULL, subject->service ? "service" : "machine", subject->role, subject->service);
    rc = subject_require_known(c, subject, &report->usage, &report->series);
    if (rc) return rc;
    if (!subject->service) report->consumers = consumers_of(c, &report->usage, NULL);
    timeline_read(c, subject, &report->usage, &report->timeline);
    return 0;
}

CLI_COMMAND("stats", NULL, stats_main, "[SERVICE|URL|MACHINE]", .help = "chart up to a week of usage and requests",
            .about = "Without an operand, the command shows the whole cluster. Times are in UTC.",
            .like = "top metrics usage graph",
            .examples = "conclave stats web --since 24h\nconclave stats https://shop.example.com\n");
int stats_main(int argc, char **argv) {
    struct service_client c = {.shows_only = true};
    struct range_flags flags = {0};
    uint64_t limit = DEFAULT_LIMIT;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name,p"),
        STACK_ROLE_FLAG(c),
        {"since", FLAG_STRING, &flags.since, 1, 64, false, "TIME",
         "start of the range, such as 24h or 2026-12-18T10:30 (default: an hour before its end)"},
        {"until", FLAG_STRING, &flags.until, 1, 64, false, "TIME", "end of the range (default: now)"},
        {"steps", FLAG_U64, &flags.steps, CHART_STEPS_MIN, USAGE_STEPS_MAX, false, "N",
         "maximum number of values; charts need at most 60 (default: 60)"},
        {"limit", FLAG_U64, &limit, 1, SERVICE_ROWS_MAX, false, "N", "list at most N services (default: 20)"},
        {0}};
    struct stats_report report = {0};
    struct time_range range = {0};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (!flags.steps) {
        const size_t width = c.o.output == OUTPUT_TABLE ? print_width() : 0;
        flags.steps = width ? MAX(width, LABEL_WIDTH + CHART_STEPS_MIN + 1) - LABEL_WIDTH : CHART_STEPS_MAX;
        flags.steps = MIN(flags.steps, CHART_STEPS_MAX);
    }
    report.limit = limit;
    int rc = range_read(&flags, &range, &c.err);
    if (rc == 0 && rest < argc) rc = subject_find(&c, argv[rest], &report.subject);
    if (rc == 0) rc = report_read(&c, &range, &report);
    if (rc) return service_client_end(&c, rc);
    if (c.o.output == OUTPUT_TABLE)
        stats_print(&c, &report);
    else
        stats_print_json(&report);
    return service_client_end(&c, usage_require_answer(&c, &report.usage));
}
