/* SPDX-License-Identifier: Apache-2.0
 * conclave state diff shows what changed between two positions of the log, record by record. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/log/record_changes.h"
#include "cli/log/record_keys.h"
#include "cli/log/records.h"
#include "cli/log/replay.h"
#include "cli/log/service_labels.h"
#include "conclave/tools.pb-c.h"

#define TEXT_MAX     (1u << 20)        /* bytes of an id */
#define RECORDS_MAX  ((size_t)4 << 30) /* bytes of all records of a state */
#define KEYS_BYTES   (64u << 20)       /* of the keys of one record */
#define NEAR_ENTRIES 100000

/* All records of a state, in order. Each has its kind (1 byte), number (8), length (8) and bytes. */
struct records {
    struct buf bytes;
    size_t at;
};

static bool on_record(void *ctx, enum record_kind kind, uint64_t number, const uint8_t *data, size_t len) {
    struct records *r = ctx;
    (void)buf_append_byte(&r->bytes, (uint8_t)kind);
    (void)buf_append_u64(&r->bytes, number);
    (void)buf_append_u64(&r->bytes, len);
    return buf_append(&r->bytes, data, len) == 0;
}

/* Returns the next record, or one of kind 0 at the end. */
static struct record records_peek(const struct records *r) {
    if (!r->bytes.data || r->at == r->bytes.len) return (struct record){0};
    const uint8_t *p = r->bytes.data + r->at;
    return (struct record){(enum record_kind)p[0], load_u64(p + 1), p + 17, (size_t)load_u64(p + 9)};
}

static void records_skip(struct records *r, const struct record *record) {
    r->at += 17 + record->len;
}

static void definitions_gather(struct definitions *d, const struct records both[2]) {
    struct record one;
    for (size_t i = 0; i < 2; i++)
        for (struct records r = both[i]; (one = records_peek(&r)).kind; records_skip(&r, &one))
            definitions_add(d, &one);
    for (struct records r = both[1]; (one = records_peek(&r)).kind; records_skip(&r, &one))
        if (one.kind == RECORD_SERVICE) definitions_want(d, &one);
}

/* ---- selection ---- */

enum change { CHANGE_ADDED, CHANGE_CHANGED, CHANGE_REMOVED, CHANGES };

struct diff {
    bool has_kinds, kinds[RECORD_LAST + 1];
    const char *object; /* NULL selects all */
    enum record_style style;
    bool folds; /* bookkeeping appears only in the summary */
    uint64_t counts[RECORD_LAST + 1][CHANGES];
    enum output output;
    struct rows rows;
    uint64_t changes;
    struct service_labels labels;
    struct definitions definitions;
};

static int kinds_parse(const char *list, struct diff *d, struct err *err) {
    d->has_kinds = true;
    do {
        char name[48];
        enum record_kind kind;
        const size_t len = strcspn(list, ",");
        (void)snprintf(name, sizeof name, "%.*s", (int)len, list);
        if (record_kind_parse(name, &kind))
            return err_set(err, ERR_INVALID,
                           "unknown record kind '%s'; conclave state show begins each row with a kind", name);
        d->kinds[kind] = true;
        list += len;
    } while (*list++);
    return 0;
}

static bool is_bookkeeping(enum record_kind kind) {
    return kind == RECORD_GLOBALS || kind == RECORD_AUDIT || kind == RECORD_IDEMPOTENCY_KEY ||
           kind == RECORD_RETIRED_SERVICE || kind == RECORD_RETIRED_STACK || kind == RECORD_DEPLOYMENT_PART ||
           kind == RECORD_BATCH_PART || kind == RECORD_BATCH_INPUT;
}

/* A service includes its tasks and slots ("web.1"), and its versions ("2 of web"). */
static bool id_belongs_to(const char *id, const char *object) {
    const size_t len = strlen(object);
    const char *of = strstr(id, " of ");
    return (!strncmp(id, object, len) && (!id[len] || id[len] == '.')) || (of && !strcmp(of + strlen(" of "), object));
}

static bool is_selected(const struct diff *d, const struct record *record) {
    if (d->has_kinds && !d->kinds[record->kind]) return false;
    if (!d->object || record_is_called(record, d->object)) return true;
    const char *label = service_labels_id(&d->labels, record);
    struct buf id;
    buf_init(&id, TEXT_MAX);
    record_id(record, &id);
    bool selected =
        (label && id_belongs_to(label, d->object)) || (!id.failed && id_belongs_to((const char *)id.data, d->object));
    buf_done(&id);
    return selected;
}

/* ---- output ---- */

static void table_keys(const Conclave__Tools__StateChange *c) {
    char wall[32];
    for (size_t i = c->n_changes; i-- > 0;) {
        printf("  %s at %.19sZ by ", c->changes[i]->action, wall_text(c->changes[i]->wall_ms, wall));
        print_plain(c->changes[i]->user ? c->changes[i]->user : "the masters");
        (void)putchar('\n');
    }
    for (size_t i = 0; i < c->n_keys; i++) {
        const Conclave__Tools__FieldChange *key = c->keys[i];
        printf("  %c ", !key->before ? '+' : !key->after ? '-' : '~');
        print_plain(key->field);
        (void)fputs(": ", stdout);
        if (key->before) print_plain(key->before);
        if (key->before && key->after) (void)fputs(" -> ", stdout);
        if (key->after) print_plain(key->after);
        (void)putchar('\n');
    }
}

/* The keys and changes say the same for people. */
static bool is_told_above(const char *field) {
    return !strcmp(field, "spec") || !strcmp(field, "terms") || !strcmp(field, "changes");
}

static void table_change(const Conclave__Tools__StateChange *c) {
    printf("%c %s #%" PRIu64 " ", *c->change == 'a' ? '+' : *c->change == 'r' ? '-' : '~', c->kind, c->number);
    if (c->id) print_plain(c->id);
    (void)putchar('\n');
    table_keys(c);
    for (size_t i = 0; i < c->n_fields; i++) {
        const Conclave__Tools__FieldChange *f = c->fields[i];
        if (is_told_above(f->field)) continue;
        printf("    %s: ", f->field);
        if (*c->change == 'c') {
            print_plain(f->before ? f->before : "(unset)");
            (void)fputs(" -> ", stdout);
        }
        print_plain(*c->change == 'r' ? (f->before ? f->before : "") : f->after ? f->after : "(unset)");
        (void)putchar('\n');
    }
}

/* Prints one record that differs. `before` has no bytes if it was added, and `after` has none if it was removed. */
static void change_print(struct diff *d, const struct record *before, const struct record *after) {
    const struct record *one = after->data ? after : before;
    struct record_changes changes;
    struct arena keys;
    struct buf id;
    if (d->folds && is_bookkeeping(one->kind)) return;
    arena_init(&keys, KEYS_BYTES);
    buf_init(&id, TEXT_MAX);
    record_id(one, &id);
    record_changes_init(&changes);
    record_diff(before, after, (struct record_listener){on_record_change, &changes, d->style});
    service_labels_apply(&d->labels, one->kind, &changes);
    Conclave__Tools__StateChange c = CONCLAVE__TOOLS__STATE_CHANGE__INIT;
    c.kind = (char *)(uintptr_t)record_kind_name(one->kind);
    c.number = one->number;
    c.id = id.data && *id.data ? (char *)id.data : (char *)service_labels_id(&d->labels, one);
    c.change = (char *)(uintptr_t)(!before->data ? "added" : !after->data ? "removed" : "changed");
    c.fields = changes.rows;
    c.n_fields = changes.n;
    record_keys_fill(&d->definitions, before, after, &keys, &c);
    if (d->output == OUTPUT_TABLE)
        table_change(&c);
    else
        rows_message(&d->rows, &c.base);
    record_changes_done(&changes);
    arena_done(&keys);
    buf_done(&id);
}

static void change_count(struct diff *d, const struct record *before, const struct record *after) {
    if (!after->data)
        d->counts[before->kind][CHANGE_REMOVED]++;
    else
        d->counts[after->kind][before->data ? CHANGE_CHANGED : CHANGE_ADDED]++;
    d->changes++;
}

static void summary_print(const struct diff *d) {
    bool folded = false;
    printf("%-20s %8s %8s %8s\n", "KIND", "ADDED", "CHANGED", "REMOVED");
    for (unsigned kind = RECORD_GLOBALS; kind <= RECORD_LAST; kind++) {
        const uint64_t *n = d->counts[kind];
        if (!n[CHANGE_ADDED] && !n[CHANGE_CHANGED] && !n[CHANGE_REMOVED]) continue;
        const bool folds = d->folds && is_bookkeeping((enum record_kind)kind);
        printf("%-20s %8" PRIu64 " %8" PRIu64 " %8" PRIu64 "%s\n", record_kind_name(kind), n[CHANGE_ADDED],
               n[CHANGE_CHANGED], n[CHANGE_REMOVED], folds ? "  (folded)" : "");
        folded |= folds;
    }
    if (folded) printf("To list the folded bookkeeping records, add --all or --kind KIND.\n");
    (void)putchar('\n');
}

static int compare(const struct record *a, const struct record *b) {
    if (!a->kind) return 1;
    if (!b->kind) return -1;
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    return a->number < b->number ? -1 : a->number > b->number;
}

/* Calls `visit` for each selected record that differs. */
static void diff_walk(struct diff *d, const struct records both[2],
                      void (*visit)(struct diff *d, const struct record *before, const struct record *after)) {
    struct records before = both[0], after = both[1];
    const struct record none = {0};
    while (!interrupted()) {
        struct record a = records_peek(&before), b = records_peek(&after);
        if (!a.kind && !b.kind) break;
        int order = compare(&a, &b);
        bool differs = order != 0 || (a.data && b.data && (a.len != b.len || memcmp(a.data, b.data, a.len) != 0));
        if (differs && is_selected(d, order < 0 ? &a : &b)) visit(d, order <= 0 ? &a : &none, order >= 0 ? &b : &none);
        if (order <= 0) records_skip(&before, &a);
        if (order >= 0) records_skip(&after, &b);
    }
}

/* ---- the command ---- */

static int order_check(const struct log_position *a, const struct log_position *b, struct err *err) {
    if (a->index > b->index || (a->index == b->index && !b->whole && (a->whole || a->n > b->n)))
        return err_set(err, ERR_INVALID, "invalid range: the start position is after the end position");
    return 0;
}

static int states_take(const struct options *o, struct moment at[2], struct records records[2],
                       struct service_labels *labels, struct err *err) {
    const struct log_position *from = &at[0].position, *to = &at[1].position;
    struct log_source *source = NULL;
    struct replay replay = {0};
    int rc = log_source_open_history(o, &source, err);
    if (rc == 0) rc = moment_find_end(source, &at[0], err);
    if (rc == 0) rc = moment_find_end(source, &at[1], err);
    if (rc == 0) rc = order_check(from, to, err);
    if (rc == 0) rc = replay_at(source, from, &replay, err);
    if (rc == 0) state_records(replay.state, on_record, &records[0]);
    if (rc == 0) service_labels_add(labels, replay.state);
    if (rc == 0 && to->index - from->index <= NEAR_ENTRIES) {
        rc = replay_to(&replay, to, NULL, NULL, err);
    } else if (rc == 0) { /* a later snapshot may be a shorter way */
        replay_done(&replay);
        rc = replay_at(source, to, &replay, err);
    }
    if (rc == 0) state_records(replay.state, on_record, &records[1]);
    if (rc == 0) service_labels_add(labels, replay.state);
    if (rc == 0 && (records[0].bytes.failed || records[1].bytes.failed))
        rc = err_set(err, ERR_LIMIT, "the cluster state is too large to compare");
    replay_done(&replay);
    log_source_close(source);
    return rc;
}

static int positions_parse(char *const *operands, int n, struct moment at[2], struct err *err) {
    if (n != 2) return err_set(err, ERR_INVALID, "two log positions are required: conclave state diff A B");
    int rc = moment_parse(operands[0], clock_wall_ms(), &at[0], err);
    if (rc == 0) rc = moment_parse(operands[1], clock_wall_ms(), &at[1], err);
    return rc || at[0].is_time || at[1].is_time ? rc : order_check(&at[0].position, &at[1].position, err);
}

/* Takes "--index A --index B" as "A B". Returns the new argc. */
static int indexes_to_operands(int argc, char **argv) {
    int n = 0;
    for (int i = 0; i < argc; i++) {
        if (!strcmp(argv[i], "--index") && i + 1 < argc) continue;
        argv[n++] = !strncmp(argv[i], "--index=", 8) ? argv[i] + 8 : argv[i];
    }
    return n;
}

CLI_COMMAND("state", "diff", state_diff_main, "FROM TO", .help = "show state changes between two log positions",
            .about = "FROM and TO can each be a log position (INDEX or INDEX.N), a UTC time such as 2026-12-18T10:30, "
                     "a relative\ntime such as 3d, or now.");
int state_diff_main(int argc, char **argv) {
    struct options o = {0};
    struct diff diff = {0};
    const char *kinds = NULL;
    bool all = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        LOG_SOURCE_FLAGS(o),
        {"kind", FLAG_STRING, &kinds, 1, 1000, false, "LIST", "filter by record kind: service,volume,..."},
        {"object", FLAG_STRING, &diff.object, 1, 255, false, "NAME", "filter by the name, ID or number of a record"},
        {"all", FLAG_BOOL, &all, 0, 0, false, NULL, "on a terminal, also list audit records and other bookkeeping"},
        {0}};
    struct err err = {0};
    struct moment at[2] = {0};
    struct records records[2] = {0};
    int rest, code;
    argc = indexes_to_operands(argc, argv);
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    interrupt_catch();
    buf_init(&records[0].bytes, RECORDS_MAX);
    buf_init(&records[1].bytes, RECORDS_MAX);
    int rc = positions_parse(argv + rest, argc - rest, at, &err);
    if (rc == 0 && kinds) rc = kinds_parse(kinds, &diff, &err);
    const bool on_terminal = o.output == OUTPUT_TABLE && print_width() != 0;
    diff.output = o.output;
    diff.style = on_terminal ? STYLE_READABLE : STYLE_BRIEF;
    if (o.output != OUTPUT_TABLE) diff.style = STYLE_EXACT;
    diff.folds = on_terminal && !all && !kinds;
    service_labels_init(&diff.labels);
    definitions_init(&diff.definitions);
    if (rc == 0) rc = states_take(&o, at, records, &diff.labels, &err);
    if (rc == 0) {
        definitions_gather(&diff.definitions, records);
        if (o.output != OUTPUT_TABLE) rows_begin(&diff.rows, o.output);
        diff_walk(&diff, records, change_count);
        if (on_terminal && diff.changes) summary_print(&diff);
        diff_walk(&diff, records, change_print);
        if (o.output != OUTPUT_TABLE) rows_end(&diff.rows);
        if (o.output == OUTPUT_TABLE && diff.changes == 0) printf("no difference\n");
    }
    service_labels_done(&diff.labels);
    definitions_done(&diff.definitions);
    buf_done(&records[0].bytes);
    buf_done(&records[1].bytes);
    if (interrupted()) return EXIT_INTERRUPTED;
    return rc ? fail(&err) : 0;
}
