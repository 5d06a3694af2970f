/* SPDX-License-Identifier: Apache-2.0
 * conclave events tells what happened, one sentence an event. Ids are the same at every master. So when a master dies,
 * the command goes on at the next one and shows each event once. Masters keep only recent events. Older ones
 * are found by replaying the archive and the log. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/check.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "cli/client/discovery.h"
#include "cli/client/master_routes.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/log/replay.h"
#include "net/http.h"
#include "scheduler/events/query.h"
#include "wire/json.h"

#define SILENCE_MS 7000 /* a master sends a line every 2 s */
#define RETRY_MS   200
#define LINE_BYTES (1u << 20)

struct events {
    struct options o;
    const struct api_call *filter; /* without a starting position */
    struct event_query query;      /* the same, parsed */
    const char *from;              /* a moment, or NULL */
    uint64_t count;
    bool follow;
    struct rows rows;
    char position[EVENT_ID_BYTES]; /* everything up to here was shown; "": the last `count` events are wanted */
    bool has_incarnation;
    uint32_t incarnation;
    bool answered, ended, any;
    bool leaderless;   /* that was said, and no event has come since */
    unsigned failures; /* masters in a row that sent no stream */
};

static void event_print(struct events *e, const Conclave__Tools__EventLine *event, const char *json, size_t len) {
    char wall[32];
    e->any = true;
    e->leaderless = false;
    if (e->o.output != OUTPUT_TABLE) {
        rows_text(&e->rows, json, len);
        return;
    }
    bool warns = event->level && !strcmp(event->level, "warning");
    printf("%.19sZ  %-12s %c ", wall_text(event->time_ms, wall), e->position, warns ? '!' : ' ');
    print_plain(event->text ? event->text : event->type);
    if (event->user) {
        (void)fputs("  By ", stdout);
        print_plain(event->user);
        (void)putchar('.');
    }
    (void)putchar('\n');
}

static void leaderless_note(struct events *e) {
    (void)fflush(stdout);
    if (!e->leaderless)
        fprintf(stderr, "conclave: note: this master is not receiving new events because it cannot reach a leader; see "
                        "conclave status\n");
    e->leaderless = true;
}

/* Returns false to leave this master. */
static bool line_take(struct events *e, Conclave__Tools__EventLine *line, const char *json, size_t len) {
    const char *position = line->id ? line->id : line->position;
    bool reset = !strcmp(line->type, "reset");
    struct event_id id;
    if (!position || !event_id_parse(position, UINT32_MAX, &id)) return !position;
    (void)event_id_text(id, e->position);
    if (line->has_incarnation && (reset || !e->has_incarnation)) {
        e->has_incarnation = true;
        e->incarnation = line->incarnation;
    }
    e->answered = true;
    e->failures = 0;
    e->ended = !strcmp(line->type, "end");
    if (line->id) event_print(e, line, json, len);
    if (e->follow) (void)fflush(stdout);
    if (reset && line->text) {
        text_plain(line->text);
        fprintf(stderr, "conclave: note: %s\n", line->text);
    }
    if (strcmp(line->type, "heartbeat") != 0 || line->leader != 0) return true;
    leaderless_note(e);
    return false; /* a master without a leader may be cut off */
}

static bool on_line(void *ctx, const char *json, size_t len) {
    struct arena arena;
    ProtobufCMessage *line = NULL;
    arena_init(&arena, LINE_BYTES);
    bool go_on =
        json_parse(&conclave__tools__event_line__descriptor, (const uint8_t *)json, len, &arena, &line, NULL) == 0 &&
        line_take(ctx, (Conclave__Tools__EventLine *)line, json, len);
    arena_done(&arena);
    return go_on;
}

static int master_read(struct events *e, const char *master, struct err *err) {
    struct api_call call = *e->filter;
    if (*e->position) {
        call.args.after = e->position;
        call.args.has_incarnation = e->has_incarnation;
        call.args.incarnation = e->has_incarnation ? e->incarnation : 0;
    } else {
        call.args.has_last = true;
        call.args.last = e->count;
    }
    struct api_encoded encoded = api_encode(&call, &(struct request){.timeout_ms = SILENCE_MS});
    int rc = client_lines(master, &encoded.request, on_line, e, err);
    api_encoded_done(&encoded);
    return rc;
}

/* The masters take turns, except for those that are known to be unreachable. */
static const char *master_choose(const struct events *e, size_t attempt) {
    CHECK(e->o.master_count > 0);
    for (size_t i = 0; i < e->o.master_count; i++) {
        const char *master = e->o.masters[(attempt + i) % e->o.master_count];
        if (master_rank(master) != RANK_FAILED) return master;
    }
    return e->o.masters[attempt % e->o.master_count];
}

static int masters_read(struct events *e, struct err *err) {
    struct err why = {0};
    bool led = client_leader_first(&e->o);
    size_t masters = e->o.master_count;
    for (size_t i = 0; i < masters || (masters > 0 && e->follow && e->answered); i++) {
        int rc = master_read(e, master_choose(e, i), &why);
        if (e->ended && !led) leaderless_note(e);
        if (e->ended || interrupted() || ferror(stdout)) return 0;
        if (rc == ERR_INVALID || rc == ERR_FORBIDDEN) return err_set(err, rc, "%s", why.text);
        if (e->failures++ == masters) fprintf(stderr, "conclave: note: no master is responding; retrying\n");
        if (e->answered) interrupt_sleep_ms(RETRY_MS);
        discover_leader_if_due(&e->o);
    }
    return masters_silent(&e->o, why.text, err);
}

static void on_replayed(void *ctx, const struct cluster_event *event) {
    struct events *e = ctx;
    struct buf line;
    if (!event_query_match(&e->query, event)) return;
    buf_init(&line, LINE_BYTES);
    event_write(event, &line);
    if (!line.failed) (void)on_line(e, (const char *)line.data, line.len - 1);
    buf_done(&line);
}

static int history_read(struct events *e, struct err *err) {
    struct event_watch watch = {.on_event = on_replayed, .ctx = e, .every_task = *e->query.task != 0};
    struct log_source *source = NULL;
    struct replay replay = {0};
    struct moment from;
    if (*e->position) return err_set(err, ERR_INVALID, "--after cannot be used with --from, --data-dir or --export");
    if (e->follow && (e->o.data_dir || e->o.export_file))
        return err_set(err, ERR_INVALID, "--follow cannot be used with --data-dir or --export");
    if (e->from && moment_parse(e->from, clock_wall_ms(), &from, err) != 0) return err_wrap(err, "--from");
    int rc = log_source_open_history(&e->o, &source, err);
    if (rc) return rc;
    const struct log_position end = {.index = log_source_range(source)->last, .whole = true};
    rc = replay_before(source, e->from ? &from : NULL, &replay, err);
    replay.watch = &watch;
    if (rc == 0) rc = replay_to(&replay, &end, NULL, NULL, err);
    if (rc == 0) rc = log_source_damage(source, err);
    (void)event_id_text(event_id_behind(end.index), e->position);
    replay_done(&replay);
    log_source_close(source);
    return rc == 0 && e->follow ? masters_read(e, err) : rc;
}

/* Uses the masters' parser, so that a filter selects the same events from a log as from a master. */
static int filter_parse(struct events *e, struct err *err) {
    struct api_encoded encoded = api_encode(e->filter, &(struct request){0});
    int rc = event_query_parse(strchr(encoded.request.path, '?') + 1, http_query_get, &e->query, err);
    api_encoded_done(&encoded);
    return rc;
}

CLI_COMMAND(
    "events", NULL, events_main, "[SERVICE]", .help = "show recent cluster events, or follow them with -f",
    .about =
        "Warnings are marked with !. With -f, the command reconnects to another master if the current master fails.",
    .like = "watch event");
int events_main(int argc, char **argv) {
    struct events e = {.count = 20};
    const char *task = NULL, *service = NULL, *agent = NULL, *framework = NULL, *type = NULL, *after = NULL;
    const char *batch = NULL;
    bool warnings = false;
    const struct flag table[] = {
        OPTION_FLAGS(e.o),
        {"follow,f", FLAG_BOOL, &e.follow, 0, 0, false, NULL, "stream new events as they occur"},
        {"count,n", FLAG_U64, &e.count, 0, EVENT_LAST_MAX, false, "N", "start with the last N events (default: 20)"},
        {"after", FLAG_STRING, &after, 0, 64, false, "ID", "start after the event with this ID"},
        {"from", FLAG_STRING, &e.from, 0, 64, false, "MOMENT",
         "show events since a log index, a UTC time, or a relative time such as 3d"},
        LOG_SOURCE_FLAGS(e.o),
        {"service", FLAG_STRING, &service, 0, 255, false, "SERVICE",
         "show only events for this service and its copies"},
        {"batch", FLAG_STRING, &batch, 1, 20, false, "NUMBER", "show only events for this batch and its tasks"},
        {"task", FLAG_STRING, &task, 0, 255, false, "TASK", "show only events for this task ID"},
        {"agent", FLAG_STRING, &agent, 0, 255, false, "AGENT", "show only events for this agent (ID or host name)"},
        {"framework", FLAG_STRING, &framework, 0, 255, false, "FRAMEWORK", "show only events for this framework ID"},
        {"type", FLAG_STRING, &type, 0, 64, false, "TYPE",
         "filter by event type prefix, such as task_failed, agent or leader"},
        {"warnings", FLAG_BOOL, &warnings, 0, 0, false, NULL, "show only warnings"},
        {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &e.o, argc, argv, &rest, &code)) return code;
    if (rest < argc) *(strchr(argv[rest], '.') ? &task : &service) = argv[rest];
    uint64_t number = 0;
    if (batch && !number_parse(batch, strlen(batch), UINT64_MAX, &number)) number = 0; /* matches no batch */
    e.filter =
        API(stream_events, NULL, .follow = e.follow, .has_follow = true, .level.word = warnings ? "warning" : "info",
            .service = service, .has_service = service != NULL, .batch = number, .has_batch = batch != NULL,
            .task = task, .has_task = task != NULL, .agent = agent, .has_agent = agent != NULL, .framework = framework,
            .has_framework = framework != NULL, .type = type, .has_type = type != NULL);
    int rc = filter_parse(&e, &err);
    if (rc == 0 && after && !event_id_parse(after, UINT32_MAX, &e.query.after))
        rc = err_set(&err, ERR_INVALID, "--after: invalid event ID '%.40s'; expected an ID such as 812.0.0", after);
    if (rc == 0) {
        if (after) (void)event_id_text(e.query.after, e.position);
        interrupt_catch();
        if (e.o.output != OUTPUT_TABLE) rows_begin(&e.rows, e.o.output);
        rc = e.from || e.o.data_dir || e.o.export_file ? history_read(&e, &err) : masters_read(&e, &err);
        if (e.o.output != OUTPUT_TABLE) rows_end(&e.rows);
    }
    if (rc == 0 && service && !e.any && !e.follow && e.o.output == OUTPUT_TABLE)
        fprintf(stderr, "conclave: no events found for this service; check the name with conclave ps, or search "
                        "further back with --from 7d\n");
    if (interrupted() && !e.follow) return EXIT_INTERRUPTED;
    return rc ? fail(&err) : 0;
}
