/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/logs.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "cli/output/attempts.h"
#include "cli/output/merge.h"
#include "cli/service/commands.h"
#include "cli/service/names.h"
#include "cli/term/interrupt.h"
#include "cli/term/when.h"

#define SLOTS_MAX    100              /* whose output is shown */
#define SOURCES_MAX  (10 * SLOTS_MAX) /* two copies and three ends of each slot, in two looks */
#define TAIL_MAX     1000000
#define LAST_LINES   5
#define LOOK_MS      300
#define SILENT_LOOKS 6     /* that -f waits for a machine that has fallen silent, as all do when the leader changes */
#define SILENT_MS    10000 /* until a machine that did not answer is asked again */

struct source {
    struct output_source output;
    uint64_t retry_ms; /* 0: its machine answers */
    unsigned patience; /* looks that are left of SILENT_LOOKS */
    bool listed;       /* by the last look at the service */
    bool due;          /* it is read after this look */
    bool done;
};

struct logs { /* of one service */
    struct service_client *c;
    const struct output_wish *wish;
    const struct compose_logs *compose; /* or NULL */
    const char *name, *framework;
    const char *wanted; /* "web", "web.2" or "web.2.7" */
    bool previous, all;
    uint64_t tail;
    struct source *sources;
    size_t count;
    bool names_task; /* `wanted` is an attempt or a run */
    bool searched;   /* attempts_add has looked for it */
    bool any, found; /* some task was to be read; some task had files */
    bool incomplete;
    bool more; /* may come, and is waited for */
};

static void failure_tell(const struct output_source *s) {
    fprintf(stderr, "conclave: cannot read the output of %s: %s\n", s->task, s->err.text);
}

void service_last_output(struct service_client *c, const ServiceRow *service, const char *task, FILE *out) {
    const struct output_wish wish = {.o = &c->o, .out = out, .form = LOG_FORM_EXCERPT};
    struct output_source source = {.framework = service->framework, .tail = LAST_LINES};
    int rc = 0;
    if (!task) return;
    (void)snprintf(source.task, sizeof source.task, "%s", task);
    for (size_t i = 0; i < OUTPUT_STREAMS && (rc == 0 || rc == ERR_NOT_FOUND); i++)
        rc = output_stream_copy(&wish, &source, i);
    (void)fflush(out);
    if (rc && rc != ERR_NOT_FOUND) failure_tell(&source);
}

/* ---- which tasks ---- */

static bool is_wanted(const struct logs *l, const char *task) {
    size_t len = strlen(l->wanted);
    return task && !strncmp(task, l->wanted, len) && (!task[len] || task[len] == '.');
}

/* Returns the task's source, which is added if it is new. NULL: there are too many. */
static struct source *source_get(struct logs *l, const char *task, bool shown) {
    struct source *s = l->sources;
    while (s < l->sources + l->count && strcmp(s->output.task, task) != 0)
        s++;
    if (s < l->sources + l->count) return s;
    if (l->count == SOURCES_MAX) return NULL;
    *s = (struct source){.output = {.framework = l->framework, .tail = l->tail, .ended = true}, .done = !shown};
    (void)snprintf(s->output.task, sizeof s->output.task, "%s", task);
    l->count++;
    l->any |= shown;
    return s;
}

/* A task that is not shown is noted too, so that a later look does not take it for a new one. */
static void source_note(struct logs *l, const char *task, bool ended, bool shown, bool silent) {
    struct source *s = is_wanted(l, task) ? source_get(l, task, shown || l->all || !strcmp(task, l->wanted)) : NULL;
    if (!s) return;
    s->listed = true;
    s->output.ended = ended;
    if (s->output.silent && !silent && s->retry_ms) s->retry_ms = 1; /* its machine is back, so it is asked at once */
    if (!silent) s->patience = SILENT_LOOKS;
    s->output.silent = silent;
}

static bool shows_attempt(const struct logs *l, const ServiceView *view, const CopyRow *copy, size_t end) {
    const VersionRow *version = l->compose && l->tail == TAIL_ALL ? service_version(view, copy->version) : NULL;
    if (version && copy->ends[end]->started_wall_ms >= version->created_wall_ms &&
        strcmp(copy->ends[end]->state, "TASK_LOST") != 0)
        return true;
    return end == 0 && (l->previous || service_copy_ended(copy));
}

/* The first look picks the current copies or the previous ones. Of a job it picks the newest run, or the one before.
 * Later looks add each new task, even one that has ended since the last look. */
static void sources_update(struct logs *l, const ServiceView *view, bool first) {
    size_t slots = 0;
    for (size_t i = 0; i < l->count; i++)
        l->sources[i].listed = false, l->sources[i].output.ended = true;
    for (size_t i = 0; view && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        bool wanted = is_wanted(l, copy->task), ended = service_copy_ended(copy);
        for (size_t k = 0; k < copy->n_ends; k++)
            wanted |= is_wanted(l, copy->ends[k]->task);
        if (!wanted || ++slots > SLOTS_MAX) continue;
        size_t known = l->count;
        bool current = !first || (copy->run ? slots == 1u + l->previous : !l->previous);
        for (size_t k = copy->n_ends; k-- > 0;)
            source_note(l, copy->ends[k]->task, true, copy->run || !first ? current : shows_attempt(l, view, copy, k),
                        !strcmp(copy->ends[k]->state, "TASK_LOST"));
        source_note(l, copy->task, ended, current, copy->silent);
        for (; l->compose && known < l->count; known++)
            l->sources[known].output.prefix = l->compose->prefix(l->compose->ctx, view, copy);
    }
    if (first && view && slots > SLOTS_MAX && !view->services[0]->job)
        fprintf(stderr, "conclave: only %d copies are shown; to view copy N, run conclave logs %s.N\n", SLOTS_MAX,
                l->wanted);
}

/* Adds the tasks that a look at the service does not name. Half of the sources stay free for those that it does. */
static int attempts_add(struct logs *l) {
    struct attempts found;
    size_t left_out = 0;
    l->searched = true;
    int rc = attempts_find(&l->c->o, l->framework, l->wanted, &l->c->arena, &found, &l->c->err);
    for (size_t i = 0; rc == 0 && i < found.count; i++) {
        const struct attempt *a = &found.items[i];
        if (!is_wanted(l, a->task) || (i > 0 && !strcmp(a->task, a[-1].task))) continue;
        struct source *s = l->count < SOURCES_MAX / 2 ? source_get(l, a->task, true) : NULL;
        if (s) s->output.agent = a->agent;
        left_out += !s;
    }
    if (left_out)
        fprintf(stderr, "conclave: logs for %zu attempts of %s were omitted; specify a single copy or attempt\n",
                left_out, l->name);
    if (rc == 0 && found.unasked)
        fprintf(
            stderr,
            "conclave: note: logs of older attempts may be missing, because %zu of the machines could not be queried\n",
            found.unasked);
    return rc;
}

/* Tells whether more output may come. A job is followed until its runs have ended. */
static bool goes_on(const struct logs *l, const ServiceView *view) {
    if (l->compose && l->compose->is_done) return l->wish->follow;
    if (!view || !l->wish->follow || clock_wall_ms() > l->wish->until_wall_ms) return false;
    const ServiceRow *s = view->services[0];
    if (l->compose && (!strcmp(s->status, "failed") || (!s->job && !s->count))) return false;
    bool open = !s->job || !view->n_copies;
    for (size_t i = 0; i < view->n_copies && view->copies[i]->run; i++)
        open |= !strcmp(view->copies[i]->run->result, "waiting") || !strcmp(view->copies[i]->run->result, "running");
    return open && strcmp(s->status, "stopped") != 0 && strcmp(s->status, "finished") != 0;
}

static int logs_begin(struct logs *l) {
    ServiceView *view = NULL;
    int rc = service_need_of(l->c, l->wanted, &view);
    if (rc == ERR_NOT_FOUND || rc == ERR_INVALID)
        fprintf(stderr,
                "conclave: this command supports only services and jobs; for other tasks, use conclave task logs\n");
    if (rc) return rc;
    char *whole = arena_alloc(&l->c->arena, SERVICE_NAME_MAX + strlen(l->wanted) + 1); /* db.2 may be shop-db.2 */
    l->sources = calloc((size_t)SOURCES_MAX, sizeof *l->sources);
    CHECK(l->sources && whole);
    const char *key = view->services[0]->stack_service, *rest = l->wanted;
    if (key && !strncmp(rest, key, strlen(key))) rest += strlen(key); /* it may have dots */
    (void)sprintf(whole, "%.*s%s", SERVICE_NAME_MAX, view->services[0]->name, rest + strcspn(rest, "."));
    l->wanted = whole;
    if (l->wish->follow && view->services[0]->cron)
        fprintf(stderr, "conclave: note: %s is a job, so -f stops when the current run finishes\n",
                view->services[0]->name);
    l->name = view->services[0]->name;
    l->framework = view->services[0]->framework;
    const char *dot = strchr(whole, '.');
    l->names_task = dot && (view->services[0]->job || strchr(dot + 1, '.'));
    l->more = goes_on(l, view);
    if (l->all) rc = attempts_add(l);
    sources_update(l, view, true);
    if (l->names_task && !l->any && !l->all && !l->previous) {
        rc = attempts_add(l);
        if (l->any) l->more = false;
    }
    l->tail = TAIL_ALL;
    return rc;
}

static int logs_continue(struct logs *l, bool first) {
    ServiceView *view = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    l->c->stale = false;
    int rc = service_look(l->c, l->name, &arena, &view);
    if (view && !l->framework) {
        const char *framework = view->services[0]->framework;
        l->framework = arena_strndup(&l->c->arena, framework, strlen(framework));
        CHECK(l->framework);
    }
    if (rc == 0) sources_update(l, view, first);
    l->more = rc == 0 && goes_on(l, view);
    arena_done(&arena);
    return rc;
}

static int compose_logs_begin(struct logs *l) {
    l->name = arena_strndup(&l->c->arena, l->wanted, strcspn(l->wanted, "."));
    l->sources = calloc((size_t)SOURCES_MAX, sizeof *l->sources);
    CHECK(l->name && l->sources);
    int rc = logs_continue(l, true);
    l->tail = TAIL_ALL;
    return rc;
}

/* ---- reading ---- */

static bool source_is_due(struct source *s) {
    if (s->done || (s->listed && clock_mono_ms() < s->retry_ms)) return false;
    if (!s->output.silent || !s->patience || s->output.ended) return true;
    s->patience--;
    return false;
}

static void source_was_read(struct logs *l, struct source *s, bool new_leader) {
    int rc = s->output.rc;
    l->found |= s->output.found;
    if (rc && l->more && !s->output.ended && new_leader) return; /* the next look tries again */
    if (rc && !s->retry_ms) failure_tell(&s->output);
    if (rc == 0) s->output.tail = TAIL_ALL;
    s->done = s->output.ended && (rc == 0 || s->retry_ms);
    s->retry_ms = rc ? clock_mono_ms() + SILENT_MS : 0;
    l->incomplete |= rc != 0;
}

/* Prints what is new of all services together, and forgets the tasks that they do not name any more. */
static void logs_print(struct logs *all, size_t count) {
    struct output_source **due = calloc(count * SOURCES_MAX + 1, sizeof(struct output_source *));
    char leader[HOST_PORT_MAX];
    size_t n = 0;
    CHECK(due);
    for (struct logs *l = all; l < all + count; l++)
        for (struct source *s = l->sources; s < l->sources + l->count; s++)
            if ((s->due = source_is_due(s))) due[n++] = &s->output;
    memcpy(leader, all->c->o.masters[0], sizeof leader);
    output_merge(all->wish, due, n);
    free(due);
    for (struct logs *l = all; l < all + count; l++) {
        size_t kept = 0;
        for (struct source *s = l->sources; s < l->sources + l->count; s++) {
            if (s->due) source_was_read(l, s, strcmp(leader, l->c->o.masters[0]) != 0);
            if (s->listed && l->more) l->sources[kept++] = *s;
        }
        l->count = kept;
    }
}

static bool any_goes_on(const struct logs *all, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (all[i].more) return true;
    return false;
}

/* Says why nothing was shown, if that is an error. A task of the last look may have ended before it had files. */
static int nothing_explain(const struct logs *all, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (all[i].more || all[i].found || all[i].incomplete || (all[i].any && !all[i].searched)) return 0;
    if (all->names_task && !all->previous)
        return err_set(
            &all->c->err, ERR_NOT_FOUND,
            "no logs for %.60s found on any reachable machine; for its exit status, run conclave task history %.60s",
            all->wanted, all->wanted);
    return err_set(&all->c->err, ERR_NOT_FOUND, "%.80s has no %s; see conclave ps %s", all->wanted,
                   all->all        ? "output on any machine"
                   : all->previous ? "previous task"
                                   : "current task",
                   all->name);
}

static int logs_show(const struct logs *how, const struct service_names *names) {
    static struct logs all[COMPOSE_FILE_SERVICES];
    int rc = 0;
    for (size_t i = 0; i < names->count && rc == 0; i++) {
        all[i] = *how;
        all[i].wanted = names->items[i];
        rc = how->compose ? compose_logs_begin(&all[i]) : logs_begin(&all[i]);
    }
    if (rc == 0 && names->count) logs_print(all, names->count);
    if (rc == 0 && !how->compose) rc = nothing_explain(all, names->count);
    bool is_led = how->compose && how->compose->is_done, is_done = false;
    while (rc == 0 && (is_led ? !is_done : any_goes_on(all, names->count)) && !interrupted() &&
           !ferror(how->wish->out)) {
        is_done = is_led && how->compose->is_done(how->compose->ctx);
        if (!is_done) interrupt_sleep_ms(LOOK_MS);
        for (size_t i = 0; i < names->count && rc == 0; i++)
            if (all[i].more) rc = logs_continue(&all[i], false);
        if (names->count) logs_print(all, names->count);
    }
    for (size_t i = 0; i < names->count; i++) {
        if (rc == 0) rc = all[i].incomplete && !how->wish->follow;
        free(all[i].sources);
        all[i].sources = NULL;
    }
    return interrupted() ? 0 : rc;
}

int service_logs_show(struct service_client *c, const struct output_wish *wish, const struct compose_logs *how,
                      const struct service_names *names) {
    return logs_show(&(struct logs){.c = c, .wish = wish, .compose = how, .tail = how->tail}, names);
}

/* ---- the command ---- */

int logs_tail_read(const char *text, uint64_t *ret, struct err *err) {
    *ret = TAIL_ALL;
    if (!text || !strcmp(text, "all") || number_parse(text, strlen(text), TAIL_MAX, ret)) return 0;
    return err_set(err, ERR_INVALID, "--tail: invalid value '%.40s'; expected all, or a number up to %d", text,
                   TAIL_MAX);
}

int logs_time_read(const char *flag, const char *text, uint64_t *ret_wall_ms, struct err *err) {
    if (text && !strcmp(text, "now"))
        *ret_wall_ms = clock_wall_ms();
    else if (text && !when_parse(text, clock_wall_ms(), ret_wall_ms))
        return err_set(
            err, ERR_INVALID,
            "invalid %s value %.40s: expected a duration such as 10m, a UTC timestamp such as 2026-12-18T10:30, or now",
            flag, text);
    return 0;
}

static int span_read(const char *since, const char *until, struct output_wish *wish, struct err *err) {
    int rc = logs_time_read("--since", since, &wish->since_wall_ms, err);
    if (rc == 0) rc = logs_time_read("--until", until, &wish->until_wall_ms, err);
    if (rc == 0 && wish->since_wall_ms > wish->until_wall_ms)
        rc = err_set(err, ERR_INVALID, "--since %.40s is later than --until %.40s: swap them", since, until);
    return rc;
}

CLI_COMMAND("logs", NULL, logs_main, "[SERVICE...]", .help = "show the logs of a service, or of a job's last run",
            .about =
                "To select a single task, specify a copy such as SERVICE.2, or the ID of a copy or job run.\nContainer "
                "logs are merged by timestamp. For other tasks, use conclave task logs.\n" OF_THE_FILE,
            .examples = "conclave logs -f web\n"
                        "conclave logs web.2\n");
int logs_main(int argc, char **argv) {
    struct service_client c = {.shows_only = true};
    struct output_wish wish = {.o = &c.o, .out = stdout, .until_wall_ms = UINT64_MAX};
    struct logs l = {.c = &c, .wish = &wish, .tail = TAIL_ALL};
    const char *since = NULL, *until = NULL, *tail = NULL;
    bool timestamps = false;
    const struct flag table[] = {
        OPTION_FLAGS(c.o),
        STACK_FLAG(c, "project-name"),
        STACK_ROLE_FLAG(c),
        {"follow,f", FLAG_BOOL, &wish.follow, 0, 0, false, "", "follow log output, including output from new copies"},
        {"previous,p", FLAG_BOOL, &l.previous, 0, 0, false, "",
         "show logs of the most recently exited copies, or of the previous run"},
        {"all,a", FLAG_BOOL, &l.all, 0, 0, false, "", "show logs of all retained attempts or runs"},
        {"tail,n", FLAG_STRING, &tail, 1, 0, false, "N", "show the last N lines of each log stream (default: all)"},
        {"since", FLAG_STRING, &since, 1, 64, false, "TIME",
         "show logs since a relative time such as 10m, or a UTC timestamp such as 2026-12-18T10:30"},
        {"until", FLAG_STRING, &until, 1, 64, false, "TIME", "show logs up to a relative time or UTC timestamp"},
        {"timestamps,t", FLAG_BOOL, &timestamps, 0, 0, false, "",
         "show UTC timestamps (only for tasks that run an image)"},
        {0}};
    struct service_names names;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    wish.form = c.o.output != OUTPUT_TABLE ? LOG_FORM_JSON : timestamps ? LOG_FORM_TIMED_TEXT : LOG_FORM_TEXT;
    l.all |= (since || until) && !l.previous; /* A span of time is about whatever ran in it. */
    int rc = span_read(since, until, &wish, &c.err);
    if (rc == 0) rc = logs_tail_read(tail, &l.tail, &c.err);
    if (rc == 0) rc = service_names_find(&c, argv + rest, argc - rest, &names);
    if (wish.follow) interrupt_catch();
    return service_client_end(&c, rc ? rc : logs_show(&l, &names));
}
