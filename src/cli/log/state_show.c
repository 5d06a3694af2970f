/* SPDX-License-Identifier: Apache-2.0
 * conclave state show rebuilds the state at a position of the log and lists its records. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/log/records.h"
#include "cli/log/replay.h"
#include "wire/arena.h"
#include "wire/json.h"
#include "wire/protobuf.h"

#define RECORD_TEXT_MAX (64u << 20)

struct show {
    enum output output;
    struct rows rows;
    const struct state *state;
    enum record_kind kind; /* 0 for any */
    const char *id;        /* NULL for any */
    bool by_name;          /* no record has that ID, so it is taken as a number or name */
    bool as_fields;        /* a single record is shown as lines for people, and not as JSON */
    uint64_t shown;
};

static bool wanted(const struct show *s, const struct record *record, const char *id) {
    char text[32];
    (void)snprintf(text, sizeof text, "#%" PRIu64, record->number);
    if (s->by_name) return record_is_called(record, s->id);
    return !s->id || !strcmp(id, s->id) || !strcmp(text, s->id);
}

static void table_record(const struct record *record, const char *id) {
    struct buf line;
    buf_init(&line, 2 * RECORD_TEXT_MAX);
    (void)buf_printf(&line, "%s  ", *id ? id : "-");
    (void)record_summary(record, print_width() != 0, &line);
    (void)buf_append_byte(&line, '\0');
    int used = printf("%-10s #%-9" PRIu64 " ", record_kind_name(record->kind), record->number);
    print_line_end((size_t)used, line.failed ? id : (const char *)line.data);
    buf_done(&line);
}

/* Appends the specification or Mesos message in a field as JSON. Returns false if the field has none. */
static bool message_append(const struct record *record, const char *field, struct buf *ret) {
    const struct record_field *f = record_fields(record->kind);
    while (strcmp(f->name, field) != 0)
        f++;
    const ProtobufCMessageDescriptor *type = record_message_type(f->kind);
    if (!type) return false;
    const struct record_value value = record_field_value(record, field);
    ProtobufCMessage *message = NULL;
    struct arena arena;
    arena_init(&arena, RECORD_TEXT_MAX);
    int rc = protobuf_parse(type, value.data, value.len, 0, &arena, &message, NULL);
    if (rc == 0) rc = json_print(message, JSON_ONLY_SET, ret);
    arena_done(&arena);
    return rc == 0 && buf_append_byte(ret, '\0') == 0;
}

static void on_field(void *ctx, const char *field, const char *before, const char *after) {
    struct buf json;
    (void)before;
    buf_init(&json, RECORD_TEXT_MAX);
    printf("    %s: ", field);
    print_plain(message_append(ctx, field, &json) ? (const char *)json.data : after);
    (void)putchar('\n');
    buf_done(&json);
}

static void fields_print(struct record record) {
    printf("%s #%" PRIu64 "\n", record_kind_name(record.kind), record.number);
    record_diff(&(struct record){0}, &record, (struct record_listener){on_field, &record, STYLE_READABLE});
}

static bool on_record(void *ctx, enum record_kind kind, uint64_t number, const uint8_t *data, size_t len) {
    struct show *s = ctx;
    const struct record record = {kind, number, data, len};
    struct buf id, line;
    if (interrupted()) return false;
    if (s->kind && kind != s->kind) return true;
    buf_init(&id, RECORD_TEXT_MAX);
    buf_init(&line, RECORD_TEXT_MAX);
    record_id(&record, &id);
    if (wanted(s, &record, (const char *)id.data)) {
        s->shown++;
        if (s->output == OUTPUT_TABLE && !s->id)
            table_record(&record, (const char *)id.data);
        else if (s->as_fields)
            fields_print(record);
        else if (record_json(s->state, &record, &line) == 0)
            rows_text(&s->rows, (const char *)line.data, line.len);
    }
    buf_done(&line);
    buf_done(&id);
    return true;
}

static void show_head(const struct replay *r) {
    char hash[33];
    struct state_counts c;
    hash128_hex(state_hash(r->state), hash);
    state_counts(r->state, &c);
    printf("state after entry %" PRIu64 " (term %" PRIu64 "), hash %s\n", r->index, r->term, hash);
    printf("agents: %" PRIu32 " active, %" PRIu32 " unreachable, %" PRIu32 " gone; frameworks: %" PRIu32
           " connected, %" PRIu32 " disconnected\ntasks: %" PRIu64 " live, %" PRIu64 " completed\n\n",
           c.agents_active, c.agents_unreachable, c.agents_gone, c.frameworks_connected, c.frameworks_disconnected,
           c.tasks_live, c.tasks_completed);
}

static int show_state(const struct options *o, struct moment *at, struct show *s, struct err *err) {
    struct log_source *source = NULL;
    struct replay replay = {0};
    int rc = at ? replay_at_moment(o, at, &source, &replay, err) : log_source_open(o, &source, err);
    if (rc == 0 && !at) rc = replay_at(source, NULL, &replay, err);
    if (rc == 0) {
        if (o->output == OUTPUT_TABLE && !s->id) show_head(&replay);
        rows_begin(&s->rows, o->output == OUTPUT_TABLE ? OUTPUT_JSONL : o->output);
        s->state = replay.state;
        state_records(replay.state, on_record, s);
        s->by_name = s->id && s->shown == 0;
        if (s->by_name) state_records(replay.state, on_record, s);
        rows_end(&s->rows);
        if (s->id && s->shown == 0)
            rc = err_set(err, ERR_NOT_FOUND, "%s %.80s not found in the state after entry %" PRIu64,
                         record_kind_name(s->kind), s->id, replay.index);
    }
    replay_done(&replay);
    log_source_close(source);
    return rc;
}

CLI_COMMAND("state", "show", state_show_main, "[KIND [ID]]", .help = "show the cluster state at a log position",
            .about = "KIND is the first word of a row, such as agent, task, service, volume or drill.\nID is the "
                     "record's ID, name or number.");
int state_show_main(int argc, char **argv) {
    struct options o = {0};
    const char *index = NULL;
    const struct flag table[] = {OPTION_FLAGS(o),
                                 LOG_SOURCE_FLAGS(o),
                                 {"index", FLAG_STRING, &index, 0, 64, false, "MOMENT",
                                  "log position (INDEX[.N]), UTC time, or relative time such as 3d (default: now)"},
                                 {0}};
    struct err err = {0};
    struct moment at;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    struct show show = {.output = o.output, .as_fields = o.output == OUTPUT_TABLE && print_width() != 0};
    int rc = index ? moment_parse(index, clock_wall_ms(), &at, &err) : 0;
    if (rc == 0 && rest < argc && record_kind_parse(argv[rest], &show.kind))
        rc = err_set(&err, ERR_INVALID, "unknown record kind '%.40s'; for valid kinds, see conclave state show --help",
                     argv[rest]);
    if (rest + 1 < argc) show.id = argv[rest + 1];
    interrupt_catch();
    if (rc == 0) rc = show_state(&o, index ? &at : NULL, &show, &err);
    if (interrupted()) return EXIT_INTERRUPTED;
    return rc ? fail(&err) : 0;
}
