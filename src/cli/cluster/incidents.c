/* SPDX-License-Identifier: Apache-2.0
 * conclave incidents lists what has failed, or shows the timeline of one incident. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "cli/term/list.h"
#include "cli/term/when.h"

#define DEFAULT_LIMIT 50

static const char *start_text(uint64_t wall_ms, char ret[32]) {
    (void)wall_text(wall_ms, ret);
    char *fraction = strchr(ret, '.');
    if (fraction) memcpy(fraction, "Z", sizeof "Z");
    return ret;
}

static const char *span_text(uint64_t ms, char ret[32]) {
    return ms ? duration_text((int64_t)ms, ret) : "-";
}

static const struct column incident_columns[] = {
    {"ID", .field = "id"},
    {"STARTED", .field = "begun_wall_ms", .format = start_text},
    {"DURATION", .field = "duration_ms", .format = span_text},
    {"STATE", .field = "state"},
    {"SUMMARY", .field = "summary"},
    {0},
};

static const char *duration_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__IncidentApi__Entry *e = row;
    char text[32];
    return cell_printf(ret, "%s%s", span_text(e->duration_ms, text), e->has_ended_wall_ms ? "" : " so far");
}

static const char *subject_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__IncidentApi__Entry *e = row;
    return *e->name && strcmp(e->kind, "election") != 0 ? cell_printf(ret, "%s %s", e->kind, e->name) : e->kind;
}

static const char *details_cell(const void *row, char ret[CELL_BYTES]) {
    const Conclave__IncidentApi__Entry *e = row;
    char times[32] = "";
    if (e->count > 1 && strcmp(e->kind, "machines") != 0)
        (void)snprintf(times, sizeof times, "(%" PRIu32 " times) ", e->count);
    return cell_printf(ret, "%s%s%s%s", times, e->severity ? e->severity : "", e->severity ? ": " : "", e->text);
}

static const struct column timeline_columns[] = {
    {"STARTED", .field = "begun_wall_ms", .format = start_text},
    {"DURATION", .cell = duration_cell},
    {"SUBJECT", .cell = subject_cell},
    {"DETAILS", .cell = details_cell},
    {0},
};

static int incident_show(const struct options *o, uint64_t id, struct arena *arena, struct err *err) {
    const Conclave__IncidentApi__Incident *incident = NULL;
    char duration[32];
    int rc = api_read_leader(o, API(get_incident, &incident, .incident = id), arena, err);
    if (!incident) return rc;
    if (o->output != OUTPUT_TABLE) {
        print_row(&incident->base);
        return rc;
    }
    print_wide();
    printf("Incident %" PRIu64 ", %s %s\n", incident->id, incident->has_ended_wall_ms ? "resolved after" : "active for",
           duration_text((int64_t)incident->duration_ms, duration));
    print_line_end(0, incident->summary);
    printf("\n");
    list_print(o->output, timeline_columns, incident->timeline, incident->n_timeline, NULL);
    return rc;
}

static void incidents_print(const struct options *o, const Conclave__IncidentApi__Incidents *list) {
    if (o->output == OUTPUT_TABLE && list->total == 0) {
        printf("No incidents found.\n");
        return;
    }
    list_print(o->output, incident_columns, list->incidents, list->n_incidents, NULL);
    if (list->total > list->n_incidents)
        (void)fprintf(stderr, "conclave: showing %zu of %" PRIu64 " incidents; use --limit to see more\n",
                      list->n_incidents, list->total);
}

CLI_COMMAND("incidents", NULL, incidents_main, "[ID]",
            .help = "list failures and elections, or show an incident's timeline",
            .about = "An incident groups the problems that have one cause, such as a failed machine and its services.",
            .like = "incident outages elections postmortem", .examples = "conclave incidents --since 24h\n");
int incidents_main(int argc, char **argv) {
    struct options o = {0};
    const char *since = NULL, *search = NULL;
    uint64_t limit = DEFAULT_LIMIT, since_ms = 0, id = 0;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"since", FLAG_STRING, &since, 0, 0, false, "TIME",
         "omit incidents that ended before this time, such as 24h or 2026-12-18"},
        {"search", FLAG_STRING, &search, 0, 0, false, "TEXT", "filter by machine, service, cause or kind"},
        {"limit", FLAG_U64, &limit, 1, UINT32_MAX, false, "N", "maximum number of incidents to list (default: 50)"},
        {0}};
    const Conclave__IncidentApi__Incidents *list = NULL;
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (since && !when_parse(since, clock_wall_ms(), &since_ms))
        (void)err_set(&err, ERR_INVALID,
                      "--since: invalid time '%.64s'; use an age such as 24h, or a date such as 2026-12-18", since);
    if (rest < argc && (!number_parse(argv[rest], strlen(argv[rest]), UINT64_MAX, &id) || id == 0))
        (void)err_set(&err, ERR_INVALID, "invalid incident ID '%.64s'; list the incidents with conclave incidents",
                      argv[rest]);
    if (err.code) return usage_error(&err);
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = id ? incident_show(&o, id, &arena, &err)
                : api_read_leader(
                      &o, API(list_incidents, &list, .since_wall_ms = since_ms, .search = search, .limit = limit),
                      &arena, &err);
    if (list) incidents_print(&o, list);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
