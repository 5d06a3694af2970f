/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/logs.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "cli/service/commands.h"
#include "cli/term/interrupt.h"
#include "cli/client/task_output.h"
#include "cli/service/log_lines.h"
#include "cli/service/names.h"
#include "scheduler/state/state.h"
#include "services/body/tree.h"

#define SLOTS_MAX     100              /* whose output is shown */
#define SOURCES_MAX   (10 * SLOTS_MAX) /* two copies and three ends of each slot, in two looks */
#define TAIL_BYTES    4096             /* that are read at first for each line of --tail */
#define TAIL_ALL      UINT64_MAX
#define LAST_LINES    5
#define LOOK_MS       300
#define ASK_MS        30000
#define SILENT_ASK_MS 500   /* for a machine that is known to be silent; it may only be reconnecting */
#define SILENT_LOOKS  6     /* that -f waits for a machine that has fallen silent, as all do when the leader changes */
#define SILENT_MS     10000 /* until a machine that did not answer is asked again */

static const char *const streams[] = {"stdout", "stderr"};

struct source { /* the output of one task */
    char task[STATE_ID_MAX + 1];
    uint64_t offsets[2];
    uint64_t tail;
    uint64_t retry_ms; /* 0: its machine answers */
    unsigned patience; /* looks that are left of SILENT_LOOKS */
    bool listed;       /* by the last look at the service */
    bool ended;        /* the next read is the last */
    bool done;
    bool silent; /* the leader has no link to its machine */
};

struct logs {
    struct service_client *c;
    const char *name, *framework;
    const char *wanted; /* "web", "web.2" or "web.2.7" */
    bool follow, previous, excerpt;
    uint64_t tail;
    FILE *out;
    struct source *sources;
    size_t count;
    bool incomplete;
    bool more; /* may come, and is waited for */
};

/* ---- the output of one task ---- */

static int file_ask(const struct logs *l, const struct source *s, size_t stream, const char *verb, int64_t offset,
                    const struct body_sink *sink, struct answer *ret) {
    struct buf path;
    buf_init(&path, CLIENT_ANSWER_MAX);
    (void)buf_printf(&path, "/conclave/v1/files/%s?path=%s&offset=%" PRId64 "&task=", verb, streams[stream], offset);
    url_component(s->task, &path);
    (void)buf_append_str(&path, "&framework=");
    url_component(l->framework, &path);
    CHECK(buf_append_byte(&path, '\0') == 0);
    const struct request request = {.method = "GET",
                                    .path = (const char *)path.data,
                                    .timeout_ms = s->silent ? SILENT_ASK_MS : ASK_MS,
                                    .sink = sink,
                                    .watched = &l->c->o};
    struct options asked = l->c->o;
    if (s->silent) asked.master_count = 1;
    int rc = client_ask(&asked, &request, ret, &l->c->err);
    if (rc && rc != ERR_NOT_FOUND && s->silent)
        rc = err_set(&l->c->err, ERR_IO, "its machine is silent; see conclave agent ls");
    buf_done(&path);
    return rc;
}

static int size_ask(const struct logs *l, const struct source *s, size_t stream, uint64_t *ret) {
    static const struct tree_bounds bounds = {4096, 64, 64};
    const struct tree *json = NULL;
    struct answer answer;
    uint64_t size = 0;
    int rc = file_ask(l, s, stream, "read", -1, NULL, &answer);
    if (rc) return rc;
    rc = tree_read(answer.body.data, answer.body.len, &bounds, &l->c->arena, &json, &l->c->err);
    answer_done(&answer);
    const struct tree_item *item = rc ? NULL : tree_find(json, "offset");
    if (item && item->value->text) (void)number_parse(item->value->text, strlen(item->value->text), INT64_MAX, &size);
    *ret = size;
    return rc;
}

struct reading { /* of one stream of a task */
    const struct logs *l;
    struct source *s;
    size_t stream;
    struct task_output output;
    struct log_lines lines;
    uint64_t *begins; /* a ring with the offsets of the last `tail` lines, while those are looked for */
    uint64_t count;   /* of the lines that have begun */
    bool in_line;
};

static int download(void *ctx, uint64_t offset, const struct body_sink *sink, struct answer *ret) {
    const struct reading *r = ctx;
    return file_ask(r->l, r->s, r->stream, "download", (int64_t)offset, sink, ret);
}

static bool lines_print(void *ctx, const uint8_t *data, size_t len) {
    return log_lines_add(&((struct reading *)ctx)->lines, data, len) && !interrupted();
}

static bool lines_count(void *ctx, const uint8_t *data, size_t len) {
    struct reading *r = ctx;
    for (size_t at = 0; at < len && r->s->tail > 0;) {
        const uint8_t *newline = memchr(data + at, '\n', len - at);
        if (!r->in_line) r->begins[r->count++ % r->s->tail] = r->output.offset + at;
        r->in_line = !newline;
        at = newline ? (size_t)(newline - data) + 1 : len;
    }
    return !interrupted();
}

static void on_deleted(void *ctx, uint64_t bytes) {
    struct reading *r = ctx;
    if (r->begins) return;
    log_lines_break(&r->lines);
    fprintf(stderr, "conclave: %s: the agent has deleted %" PRIu64 " bytes of older %s\n", r->s->task, bytes,
            streams[r->stream]);
}

static void on_emptied(void *ctx) {
    struct reading *r = ctx;
    log_lines_break(&r->lines);
    fprintf(stderr, "conclave: %s: its %s was emptied, so lines may be missing\n", r->s->task, streams[r->stream]);
}

/* Finds where the last lines begin and end. They are read again to print them, so that they need not be held.
 * The search begins near the end, so that a few lines do not cost the whole file, and goes back while they are cut. */
static int tail_find(struct reading *r) {
    uint64_t wanted = r->s->tail, begin = 0, size = 0;
    int rc = size_ask(r->l, r->s, r->stream, &size);
    if (rc) return rc;
    r->begins = calloc(wanted + 1, sizeof *r->begins);
    CHECK(r->begins);
    r->output.take = lines_count;
    for (uint64_t back = wanted * TAIL_BYTES + LOG_LINE_BYTES;; back *= 8) {
        r->output.offset = size > back ? size - back : 0;
        r->count = 0;
        r->in_line = false;
        rc = task_output_read(&r->output);
        if (rc || size <= back || wanted == 0 || r->count > wanted || r->l->excerpt || interrupted()) break;
    }
    if (wanted > 0) begin = r->begins[r->count < wanted ? 0 : r->count % wanted];
    r->output.until = r->output.offset;
    if (r->count > 0) r->output.offset = begin;
    free(r->begins);
    r->begins = NULL;
    return rc;
}

/* Prints what is new. An unfinished line is left for the next read. A missing file counts as empty. */
static int stream_copy(const struct logs *l, struct source *s, size_t stream) {
    enum log_form form = l->excerpt ? LOG_FORM_EXCERPT : l->c->o.output == OUTPUT_TABLE ? LOG_FORM_TEXT : LOG_FORM_JSON;
    struct reading r = {.l = l, .s = s, .stream = stream};
    bool tail = s->tail != TAIL_ALL && s->offsets[stream] == 0;
    r.output = (struct task_output){
        .offset = s->offsets[stream], .ctx = &r, .ask = download, .on_deleted = on_deleted, .on_emptied = on_emptied};
    log_lines_init(&r.lines, l->out, form, s->task, streams[stream]);
    int rc = tail ? tail_find(&r) : 0;
    bool found = rc == 0;
    r.output.take = lines_print;
    if (found && (!tail || r.output.offset < r.output.until)) rc = task_output_read(&r.output);
    size_t unfinished = log_lines_done(&r.lines, l->follow && (!s->ended || rc));
    if (found) s->offsets[stream] = r.output.offset - unfinished;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static void source_copy(struct logs *l, struct source *s) {
    if (s->done || (s->listed && clock_mono_ms() < s->retry_ms)) return;
    if (s->silent && s->patience && !s->ended) {
        s->patience--;
        return;
    }
    char leader[HOST_PORT_MAX];
    memcpy(leader, l->c->o.masters[0], sizeof leader);
    int rc = stream_copy(l, s, 0);
    if (rc == 0) rc = stream_copy(l, s, 1);
    (void)fflush(l->out);
    if (rc && l->more && !s->ended && strcmp(leader, l->c->o.masters[0]) != 0) return; /* the next look tries again */
    if (rc && !s->retry_ms) fprintf(stderr, "conclave: the output of %s cannot be read: %s\n", s->task, l->c->err.text);
    if (rc == 0) s->tail = TAIL_ALL;
    s->done = s->ended && (rc == 0 || s->retry_ms);
    s->retry_ms = rc ? clock_mono_ms() + SILENT_MS : 0;
    l->incomplete |= rc != 0;
}

void service_last_output(struct service_client *c, const ServiceRow *service, const char *task, FILE *out) {
    struct logs l = {.c = c, .framework = service->framework, .excerpt = true, .out = out};
    struct source source = {.tail = LAST_LINES};
    if (!task) return;
    (void)snprintf(source.task, sizeof source.task, "%s", task);
    source_copy(&l, &source);
}

/* ---- which tasks ---- */

static bool is_wanted(const struct logs *l, const char *task) {
    size_t len = strlen(l->wanted);
    return task && !strncmp(task, l->wanted, len) && (!task[len] || task[len] == '.');
}

/* A task that is not shown is noted too, so that a later look does not take it for a new one. */
static void source_note(struct logs *l, const char *task, bool ended, bool shown, bool silent) {
    struct source *s = l->sources;
    if (!is_wanted(l, task)) return;
    while (s < l->sources + l->count && strcmp(s->task, task) != 0)
        s++;
    if (s == l->sources + SOURCES_MAX) return;
    if (s == l->sources + l->count) {
        *s = (struct source){.tail = l->tail, .done = !shown && strcmp(task, l->wanted) != 0};
        (void)snprintf(s->task, sizeof s->task, "%s", task);
        l->count++;
    }
    s->listed = true;
    s->ended = ended;
    if (s->silent && !silent && s->retry_ms) s->retry_ms = 1; /* its machine is back, so it is asked at once */
    if (!silent) s->patience = SILENT_LOOKS;
    s->silent = silent;
}

/* The first look picks the current copies or the previous ones. Of a job it picks the newest run, or the one before.
 * Later looks add each new task, even one that has ended since the last look. */
static void sources_update(struct logs *l, const ServiceView *view, bool first) {
    size_t slots = 0;
    for (size_t i = 0; i < l->count; i++)
        l->sources[i].listed = false, l->sources[i].ended = true;
    for (size_t i = 0; view && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        bool wanted = is_wanted(l, copy->task), ended = service_copy_ended(copy);
        for (size_t k = 0; k < copy->n_ends; k++)
            wanted |= is_wanted(l, copy->ends[k]->task);
        if (!wanted || ++slots > SLOTS_MAX) continue;
        bool current = !first || (copy->run ? slots == 1u + l->previous : !l->previous);
        for (size_t k = copy->n_ends; k-- > 0;)
            source_note(l, copy->ends[k]->task, true, copy->run || !first ? current : k == 0 && (l->previous || ended),
                        !strcmp(copy->ends[k]->state, "TASK_LOST"));
        source_note(l, copy->task, ended, current, copy->silent);
    }
    if (first && slots > SLOTS_MAX && !view->services[0]->job)
        fprintf(stderr, "conclave: only %d copies are shown; conclave logs %s.N shows copy N\n", SLOTS_MAX, l->wanted);
    l->tail = TAIL_ALL;
}

/* Returns how many tasks were read. */
static size_t sources_copy(struct logs *l) {
    size_t kept = 0, read = 0;
    for (size_t i = 0; i < l->count; i++) {
        read += !l->sources[i].done;
        if (!interrupted()) source_copy(l, &l->sources[i]);
        if (l->sources[i].listed) l->sources[kept++] = l->sources[i];
    }
    l->count = kept;
    return read;
}

/* Tells whether more output may come. A job is followed until its runs have ended. */
static bool goes_on(const ServiceView *view) {
    if (!view) return false;
    const ServiceRow *s = view->services[0];
    bool open = !s->job || !view->n_copies;
    for (size_t i = 0; i < view->n_copies && view->copies[i]->run; i++)
        open |= !strcmp(view->copies[i]->run->result, "waiting") || !strcmp(view->copies[i]->run->result, "running");
    return open && strcmp(s->status, "stopped") != 0 && strcmp(s->status, "finished") != 0;
}

/* Shows what is there already, and adds the number of tasks that it has read. */
static int logs_begin(struct logs *l, size_t *read) {
    ServiceView *view = NULL;
    int rc = service_need_of(l->c, l->wanted, &view);
    if (rc == ERR_NOT_FOUND || rc == ERR_INVALID)
        fprintf(stderr, "conclave: this is for services and jobs; for other tasks there is conclave task logs\n");
    if (rc) return rc;
    char *whole = arena_alloc(&l->c->arena, SERVICE_NAME_MAX + strlen(l->wanted) + 1); /* db.2 may be shop-db.2 */
    l->sources = calloc((size_t)SOURCES_MAX, sizeof *l->sources);
    CHECK(l->sources && whole);
    const char *key = view->services[0]->stack_service, *rest = l->wanted;
    if (key && !strncmp(rest, key, strlen(key))) rest += strlen(key); /* it may have dots */
    (void)sprintf(whole, "%.*s%s", SERVICE_NAME_MAX, view->services[0]->name, rest + strcspn(rest, "."));
    l->wanted = whole;
    if (l->follow && view->services[0]->cron)
        fprintf(stderr, "conclave: note: %s is a job, so -f ends with its current run\n", view->services[0]->name);
    l->name = view->services[0]->name;
    l->framework = view->services[0]->framework;
    l->more = l->follow && goes_on(view);
    sources_update(l, view, true);
    *read += sources_copy(l);
    return 0;
}

static int logs_continue(struct logs *l) {
    ServiceView *view = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    l->c->stale = false;
    int rc = service_look(l->c, l->name, &arena, &view);
    if (rc == 0) sources_update(l, view, false);
    l->more = rc == 0 && goes_on(view);
    arena_done(&arena);
    (void)sources_copy(l);
    return rc;
}

static int logs_show(const struct logs *how, const struct service_names *names) {
    static struct logs all[COMPOSE_FILE_SERVICES];
    size_t read = 0, open = 0;
    int rc = 0;
    for (size_t i = 0; i < names->count && rc == 0; i++) {
        all[i] = *how;
        all[i].wanted = names->items[i];
        rc = logs_begin(&all[i], &read);
        open += all[i].more;
    }
    bool names_task = rc == 0 && !read && !open && strchr(all->wanted, '.') != strrchr(all->wanted, '.');
    if (names_task && !how->previous)
        rc = err_set(&how->c->err, ERR_NOT_FOUND,
                     "%.60s is not among the last tasks of its copy, whose output is kept; conclave task history %.60s "
                     "shows how it ended",
                     all->wanted, all->wanted);
    if (rc == 0 && !read && !open)
        rc = err_set(&how->c->err, ERR_NOT_FOUND, "%.80s has no %s; see conclave ps %s", all->wanted,
                     how->previous ? "earlier task" : "task now", all->name);
    while (open && rc == 0 && !interrupted() && !ferror(how->out)) {
        interrupt_sleep_ms(LOOK_MS);
        for (size_t i = 0; i < names->count && rc == 0; i++) {
            if (!all[i].more) continue;
            rc = logs_continue(&all[i]);
            open -= !all[i].more;
        }
    }
    for (size_t i = 0; i < names->count; i++) {
        if (rc == 0) rc = all[i].incomplete && !how->follow;
        free(all[i].sources);
    }
    return interrupted() ? 0 : rc;
}

int logs_main(int argc, char **argv) {
    struct service_client c = {.shows_only = true};
    struct logs l = {.c = &c, .tail = TAIL_ALL, .out = stdout};
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name"),
        STACK_ROLE_FLAG(c),
        {"follow,f", FLAG_BOOL, &l.follow, 0, 0, false, "", "go on with new lines and new copies"},
        {"previous,p", FLAG_BOOL, &l.previous, 0, 0, false, "", "show the copies that ended last, or the run before"},
        {"tail,n", FLAG_U64, &l.tail, 0, 1000000, false, "N", "begin with the last N lines of each stream"},
        {"since", FLAG_ABSENT, .help = "lines are kept without their time; --tail N shows the last ones"},
        {0}};
    struct service_names names;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = service_names_find(&c, argv + rest, argc - rest, &names);
    if (l.follow) interrupt_catch();
    return service_client_end(&c, rc ? rc : logs_show(&l, &names));
}
