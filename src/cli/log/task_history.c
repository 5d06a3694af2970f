/* SPDX-License-Identifier: Apache-2.0
 * conclave task history shows every command that names a task or changes its record, with the leader and the changes.
 *
 * It applies the commands from as far back as the source reaches, and compares the record after each one. So it also
 * finds commands that name only a framework or an agent. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/term/interrupt.h"
#include "cli/client/lookup.h"
#include "cli/term/print.h"
#include "cli/log/record_changes.h"
#include "cli/log/records.h"
#include "cli/log/replay.h"
#include "cli/service/names.h"
#include "conclave/tools.pb-c.h"
#include "scheduler/state/command.h"

#define WATCHED_MAX 256 /* frameworks that have a task of that id */
#define RECORD_MAX  (8u << 20)

/* A framework that has, or may get, a task of that id. */
struct watched {
    uint32_t framework;
    uint64_t number; /* of the task; 0 when there is none now */
    struct hash128 hash;
    struct buf record; /* after the previous command */
};

struct history {
    const char *task, *framework; /* `framework` is NULL for any */
    const char *from;             /* a moment; NULL: as early as possible */
    enum output output;
    struct rows rows;
    struct watched watched[WATCHED_MAX];
    size_t n;
    bool full;
    uint64_t events;
    struct record_changes changes; /* of the current event */
};

static bool framework_wanted(const struct history *h, const struct state *state, uint32_t number) {
    const struct framework *f = state_framework(state, number);
    if (!h->framework) return true;
    if (*h->framework == '#') return log_id_number(h->framework, false) == number;
    return f && !strcmp(f->id, h->framework);
}

static struct watched *watch_add(struct history *h, uint32_t framework) {
    for (size_t i = 0; i < h->n; i++)
        if (h->watched[i].framework == framework) return &h->watched[i];
    if (h->n == WATCHED_MAX) {
        h->full = true;
        return NULL;
    }
    struct watched *w = &h->watched[h->n++];
    *w = (struct watched){.framework = framework};
    buf_init(&w->record, RECORD_MAX);
    return w;
}

static void record_keep(struct watched *w, const struct state *state, const struct task *task) {
    buf_clear(&w->record);
    w->number = task ? task->number : 0;
    if (!task) return;
    size_t len;
    const uint8_t *data = state_task_record(state, task, &len);
    (void)buf_append(&w->record, data, len);
    w->hash = task->hash;
}

/* ---- one event ---- */

/* Compares the kept record with the present one. A new task with the old id is compared with nothing. */
static void changes_make(struct history *h, const struct watched *w, const struct state *state,
                         const struct task *task) {
    struct record before = {.kind = RECORD_TASK}, after = before;
    bool same_task = task && w->number == task->number;
    if (w->number && (same_task || !task)) before.data = w->record.data, before.len = w->record.len;
    if (task) after.data = state_task_record(state, task, &after.len);
    if (before.data && !after.data)
        on_record_change(&h->changes, "record", "in the history", "dropped: the history is bounded");
    else if (after.data)
        record_diff(
            &before, &after,
            (struct record_listener){on_record_change, &h->changes,
                                     h->output == OUTPUT_TABLE && print_width() ? STYLE_READABLE : STYLE_EXACT});
}

static void event_table(const Conclave__Tools__TaskEvent *e) {
    printf("%-14s term %-4" PRIu64 " leader %-3" PRIu64 " %s  %s", e->position, e->term, e->leader, e->wall, e->type);
    if (e->principal && *e->principal) printf(" by %s", e->principal);
    if (e->outcome && strcmp(e->outcome, "ok") != 0) printf("  [%s]", e->outcome);
    if (e->reason) {
        (void)fputs("  ", stdout);
        print_plain(e->reason);
    }
    (void)putchar('\n');
    for (size_t i = 0; i < e->n_changes; i++) {
        const Conclave__Tools__FieldChange *c = e->changes[i];
        printf("    %-16s ", c->field);
        if (c->before) {
            print_plain(c->before);
            (void)fputs(" -> ", stdout);
        }
        print_plain(c->after ? c->after : "(unset)");
        (void)putchar('\n');
    }
}

static void event_print(struct history *h, Conclave__Tools__TaskEvent *e) {
    e->changes = h->changes.rows;
    e->n_changes = h->changes.n;
    h->events++;
    if (h->output == OUTPUT_TABLE)
        event_table(e);
    else
        rows_message(&h->rows, &e->base);
}

static const char *outcome_text(enum outcome_code code) {
    static const char *const names[] = {"ok", "no_change", "refused", "conflict", "not_found"};
    return (size_t)code < sizeof names / sizeof *names ? names[code] : "?";
}

/* Says what apply decided. An ACCEPT is decided for each of its tasks. */
static void outcome_fill(const struct history *h, const struct log_item *item, const struct outcome *outcome,
                         Conclave__Tools__TaskEvent *e) {
    struct accept_walk walk = {0};
    const Conclave__Log__TaskLaunch *launch;
    e->outcome = (char *)(uintptr_t)outcome_text(outcome->code);
    e->reason = *outcome->reason ? (char *)(uintptr_t)outcome->reason : NULL;
    for (size_t i = 0; item->command->accept && i < outcome->task_count; i++) {
        launch = accept_next(item->command->accept, &walk);
        if (!launch || strcmp(launch->task_id, h->task) != 0 || outcome->tasks[i].launched) continue;
        e->outcome = (char *)(uintptr_t)task_state_name(outcome->tasks[i].state);
        e->reason = (char *)(uintptr_t)outcome->tasks[i].reason;
    }
}

static void event_make(struct history *h, const struct replay *r, const struct log_item *item,
                       const struct outcome *outcome, uint32_t framework) {
    Conclave__Tools__TaskEvent e = CONCLAVE__TOOLS__TASK_EVENT__INIT;
    struct log_subject subject;
    char position[48], wall[32];
    const struct framework *f = state_framework(r->state, framework);
    log_subject(item, &subject);
    (void)snprintf(position, sizeof position, "%" PRIu64 ".%" PRIu32, item->index, item->n);
    e.position = position;
    e.term = item->term;
    e.leader = state_leader(r->state)->node;
    e.cluster_ms = item->command->cluster_ms;
    e.wall = (char *)(uintptr_t)wall_text(item->command->wall_ms, wall);
    e.type = (char *)(uintptr_t)subject.type;
    e.framework = f ? f->id : NULL;
    e.principal = item->command->principal;
    outcome_fill(h, item, outcome, &e);
    event_print(h, &e);
}

/* ---- the walk ---- */

/* Returns the framework of a command about the task, or 0 if it is not known. */
static uint32_t item_framework(const struct state *state, const struct log_item *item) {
    struct log_subject s;
    log_subject(item, &s);
    if (s.framework_number) return s.framework_number;
    const struct framework *f = s.framework ? state_framework_by_id(state, s.framework) : NULL;
    return f ? f->number : 0;
}

static void on_applied(void *ctx, const struct replay *r, const struct log_item *item, const struct outcome *outcome) {
    struct history *h = ctx;
    bool names = log_item_names_task(item, h->task);
    uint32_t named = names ? item_framework(r->state, item) : 0;
    if (named && framework_wanted(h, r->state, named)) (void)watch_add(h, named);
    for (size_t i = 0; i < h->n; i++) {
        struct watched *w = &h->watched[i];
        const struct task *task = state_task_by_id(r->state, w->framework, h->task);
        bool changed = (task ? task->number : 0) != w->number || (task && !hash128_equal(task->hash, w->hash));
        if (!changed && named != w->framework) continue;
        record_changes_init(&h->changes);
        if (changed) changes_make(h, w, r->state, task);
        event_make(h, r, item, outcome, w->framework);
        if (changed) record_keep(w, r->state, task);
        record_changes_done(&h->changes);
    }
}

/* Prints what the snapshot knows of the task as one event, because the commands before it are gone. */
static void begin_with(struct history *h, const struct replay *r) {
    for (const struct framework *f = NULL; (f = state_framework_next(r->state, f ? f->number : 0));) {
        const struct task *task = state_task_by_id(r->state, f->number, h->task);
        struct watched *w = task && framework_wanted(h, r->state, f->number) ? watch_add(h, f->number) : NULL;
        Conclave__Tools__TaskEvent e = CONCLAVE__TOOLS__TASK_EVENT__INIT;
        char position[48], wall[32];
        if (!w) continue;
        (void)snprintf(position, sizeof position, "%" PRIu64, r->index);
        e.position = position;
        e.term = r->term;
        e.leader = state_leader(r->state)->node;
        e.cluster_ms = state_cluster_ms(r->state);
        e.wall = (char *)(uintptr_t)wall_text(task->changed_wall_ms, wall);
        e.type = (char *)(uintptr_t) "snapshot";
        e.reason = (char *)(uintptr_t)(h->from ? "earlier commands are left out"
                                               : "earlier commands are no longer in the log");
        e.framework = f->id;
        record_changes_init(&h->changes);
        changes_make(h, w, r->state, task);
        event_print(h, &e);
        record_keep(w, r->state, task);
        record_changes_done(&h->changes);
    }
}

static int history_print(const struct options *o, struct history *h, struct err *err) {
    struct log_source *source = NULL;
    struct replay replay = {0};
    struct moment begin;
    if (h->from && moment_parse(h->from, clock_wall_ms(), &begin, err) != 0) return err_wrap(err, "--from");
    int rc = log_source_open_history(o, &source, err);
    if (rc) return rc;
    const struct log_position end = {.index = log_source_range(source)->last, .whole = true};
    rc = replay_before(source, h->from ? &begin : NULL, &replay, err);
    uint64_t from = replay.index + 1;
    if (rc == 0 && h->output != OUTPUT_TABLE) rows_begin(&h->rows, h->output);
    if (rc == 0 && replay.index) begin_with(h, &replay);
    if (rc == 0) rc = replay_to(&replay, &end, on_applied, h, err);
    if (rc == 0) rc = log_source_damage(source, err);
    if (replay.state && h->output != OUTPUT_TABLE) rows_end(&h->rows);
    if (h->full)
        fprintf(stderr, "conclave: note: some results are omitted because too many frameworks have a task with this "
                        "ID: specify --framework\n");
    if (rc == 0 && h->events == 0)
        rc = err_set(err, ERR_NOT_FOUND, "no log entries between %" PRIu64 " and %" PRIu64 " match task %.80s", from,
                     end.index, h->task);
    for (size_t i = 0; i < h->n; i++)
        buf_done(&h->watched[i].record);
    replay_done(&replay);
    log_source_close(source);
    return rc;
}

/* The leader can complete the first part of an id. That is tried last, because the log also has forgotten tasks. */
static int history_of_prefix(const struct options *o, struct history *h, struct task_name *name, struct err *err) {
    ProtobufCMessage *task = NULL;
    struct arena arena;
    struct err why;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = task_name_lookup(o, name, NULL, &arena, &task, &why);
    if (rc == ERR_INVALID || rc == ERR_EXISTS) *err = why; /* it names the candidates */
    if (rc == 0 && strcmp(lookup_text(task, "id"), h->task) != 0) {
        (void)snprintf(name->expanded, sizeof name->expanded, "%s", lookup_text(task, "id"));
        h->task = name->expanded;
        h->n = 0;
        rc = history_print(o, h, err);
    } else {
        rc = err->code;
    }
    arena_done(&arena);
    return rc;
}

CLI_COMMAND("task", "history", task_history_main, "TASK", .help = "show the log entries that changed a task");
int task_history_main(int argc, char **argv) {
    static struct history history; /* too large for the stack */
    static struct task_name name = {.shows_only = true};
    static struct err err;
    struct options o = {0};
    const struct flag table[] = {
        OPTION_FLAGS(o),
        LOG_SOURCE_FLAGS(o),
        STACK_FLAG(name, "project-name,p"),
        {"from", FLAG_STRING, &history.from, 0, 64, false, "MOMENT",
         "start at a log index, a UTC time, or a relative time such as 3d"},
        {"framework", FLAG_STRING, &history.framework, 0, 255, false, "ID", "the task's framework (ID or #N)"},
        {0}};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    name.text = argv[rest];
    if (name.stack && task_name_expand(&o, &name, &err)) return fail(&err);
    name.stack = NULL; /* the text has the name in the cluster now */
    history.task = name.text;
    history.output = o.output;
    interrupt_catch();
    int rc = history_print(&o, &history, &err);
    if (rc == ERR_NOT_FOUND && o.output == OUTPUT_TABLE && !o.data_dir && !o.export_file)
        rc = history_of_prefix(&o, &history, &name, &err);
    if (interrupted()) return EXIT_INTERRUPTED;
    if (rc == 0 && o.output == OUTPUT_TABLE && fflush(stdout) == 0)
        fprintf(
            stderr,
            "conclave: note: this output shows raw log fields; for a readable history, run conclave events --task %s\n",
            history.task);
    return rc ? fail(&err) : 0;
}
