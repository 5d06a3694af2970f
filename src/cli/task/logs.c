/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/task/logs.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/client/api.h"
#include "cli/client/connection.h"
#include "cli/term/interrupt.h"
#include "cli/client/lookup.h"
#include "cli/client/task_output.h"
#include "cli/term/plain.h"
#include "cli/cluster/status.h"
#include "cli/service/names.h"

#define LIMIT_ALL        10000000 /* the newest task of an id is the last one of the list */
#define COPY_MS          200      /* between looks for new output, with --follow */
#define STATE_MS         1000     /* between looks whether the task has ended */
#define AGENT_CONNECT_MS 1000
#define LEADER_MS        3000
#define SILENT_MS        30000 /* without an answer of its agent, until it gives up */

struct copying {
    const char *server, *framework_id, *task_id, *file;
    struct output_copy *at;
    FILE *out;
    struct err *err;
    bool direct; /* `server` is the agent, not a master */
    bool has_fallback, connected;
};

/* An agent has only Mesos' route, which identifies the task by the path of its sandbox. */
static int agent_download(const struct copying *c, uint64_t offset, struct request request, struct answer *ret) {
    struct buf path;
    buf_init(&path, CLIENT_ANSWER_MAX);
    (void)buf_append_str(&path, "/files/download?path=/frameworks/");
    url_component(c->framework_id, &path);
    (void)buf_append_str(&path, "/executors/");
    url_component(c->task_id, &path);
    CHECK(buf_printf(&path, "/runs/latest/%s&offset=%" PRIu64 "%c", c->file, offset, '\0') == 0);
    request.method = "GET";
    request.path = (const char *)path.data;
    int rc = client_request(c->server, &request, ret);
    buf_done(&path);
    return rc;
}

/* Uses the download endpoint, because /files/read answers text only. */
static int download(void *ctx, uint64_t offset, const struct body_sink *sink, struct answer *ret) {
    struct copying *c = ctx;
    const struct api_call *call = API(download_file, NULL, .framework = c->framework_id, .task = c->task_id,
                                      .path = c->file, .offset = offset, .has_offset = true);
    const struct request how = {
        .timeout_ms = 10000, .connect_ms = c->has_fallback ? AGENT_CONNECT_MS : 0, .sink = sink};
    int rc = c->direct ? agent_download(c, offset, how, ret) : api_send(c->server, call, &how, ret);
    c->connected = ret->sent;
    c->at->missing = ret->status == 404;
    if (ret->status == 200) return 0;
    if (rc)
        (void)err_set(c->err, rc, "the task's agent is not responding (%.150s); see conclave agent ls", ret->err.text);
    else if (ret->status == 404)
        rc = ERR_NOT_FOUND;
    else if (answer_refused(ret, c->err))
        rc = ERR_FORBIDDEN;
    else
        rc = err_set(c->err, ERR_IO, "%s: HTTP %d: %.*s", c->server, ret->status, (int)ret->body.len,
                     ret->body.len ? (const char *)ret->body.data : "");
    answer_done(ret);
    return rc;
}

static bool on_bytes(void *ctx, const uint8_t *data, size_t len) {
    const struct copying *c = ctx;
    if (len) c->at->in_line = data[len - 1] != '\n';
    return fwrite(data, 1, len, c->out) == len;
}

static void on_deleted(void *ctx, uint64_t bytes) {
    const struct copying *c = ctx;
    (void)fprintf(stderr, "conclave: note: the agent has deleted %" PRIu64 " bytes of older %s\n", bytes, c->file);
    c->at->skipped = true;
}

static void on_emptied(void *ctx) {
    const char *file = ((const struct copying *)ctx)->file;
    (void)fprintf(stderr,
                  "conclave: note: the task's %s was truncated, so lines may be missing; to avoid this, replace "
                  ">/dev/%s with >>/dev/%s\n",
                  file, file, file);
}

static int file_copy(struct copying *c) {
    struct task_output output = {.offset = c->at->offset,
                                 .ctx = c,
                                 .ask = download,
                                 .take = on_bytes,
                                 .on_deleted = on_deleted,
                                 .on_emptied = on_emptied};
    int rc = task_output_read(&output);
    c->at->offset = output.offset;
    (void)fflush(c->out);
    return rc;
}

/* With credentials the file comes through `master`, so that no agent ever sees the secret. Without them, it does so
 * only if the master can reach an agent that this host cannot. */
int task_logs_copy(const char *master, const char *agent_http, const char *framework_id, const char *task_id,
                   const char *file, struct output_copy *at, FILE *out, struct err *err) {
    static bool agents_unreachable;
    struct copying c = {
        .framework_id = framework_id, .task_id = task_id, .file = file, .at = at, .out = out, .err = err};
    c.direct = connection_is_plain() && !(agents_unreachable && *master);
    c.has_fallback = c.direct && *master;
    c.server = c.direct ? agent_http : master;
    if (!c.server || !*c.server)
        return err_set(err, ERR_NOT_FOUND, "cannot read the task's output because its agent is no longer registered");
    int rc = file_copy(&c);
    if (rc && c.has_fallback && !c.connected) {
        c.server = master;
        c.direct = c.has_fallback = false;
        c.err = NULL; /* The first error names the agent. */
        agents_unreachable = file_copy(&c) == 0;
        if (agents_unreachable) return 0;
    }
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Finds the newest task of that id, or the one whose id begins so. `framework` may be NULL. */
static int task_lookup(const struct options *o, const char *task_id, const char *framework, struct arena *arena,
                       Conclave__Admin__Task **ret, struct err *err) {
    Conclave__Admin__Tasks *tasks = NULL;
    const struct api_call *call = API(list_tasks, &tasks, .limit = LIMIT_ALL, .task = task_id, .has_task = true,
                                      .framework = framework, .has_framework = framework != NULL);
    int rc = api_read_leader(o, call, arena, err);
    CHECK(tasks || rc);
    if (!tasks) return rc;
    if (rc && tasks->n_tasks == 0) return rc;
    ProtobufCMessage *message = tasks->n_tasks ? &tasks->tasks[tasks->n_tasks - 1]->base : NULL;
    rc = message ? 0 : lookup_among_all(o, "task", task_id, framework, arena, &message, err);
    if (rc == ERR_NOT_FOUND)
        return err_set(err, ERR_NOT_FOUND, "task %.80s not found; see conclave task ls --all", task_id);
    *ret = (Conclave__Admin__Task *)message;
    return rc;
}

struct following {
    const struct options *o;
    const Conclave__Admin__Task *task;
    char master[HOST_PORT_MAX]; /* through which the file comes; "": none is chosen */
    const char *file;
    struct output_copy at;
};

/* Tells whether the task has ended, as far as a leader can be asked. */
static bool has_ended(const struct following *f) {
    struct arena arena;
    struct err err;
    Conclave__Admin__Task *now = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    bool ended = task_lookup(f->o, f->task->id, f->task->framework, &arena, &now, &err) == 0 &&
                 (now->completed || task_state_ended(now->state));
    arena_done(&arena);
    return ended;
}

static int copy(struct following *f, struct err *err) {
    int rc = *f->master ? 0 : client_leader(f->o, LEADER_MS, f->master, err);
    if (rc == 0 || connection_is_plain())
        rc = task_logs_copy(f->master, f->task->agent_http, f->task->framework, f->task->id, f->file, &f->at, stdout,
                            err);
    if (rc) *f->master = '\0';
    return rc;
}

/* Copies until the task has ended or a signal comes. */
static int follow(struct following *f, struct err *err) {
    uint64_t state_ms = 0, answered_ms = clock_mono_ms();
    bool ended = false;
    for (;;) {
        uint64_t now = clock_mono_ms();
        int rc = copy(f, err);
        if (rc == 0) answered_ms = now;
        if (interrupted() || (rc == 0 && ended)) return 0;
        if (rc == ERR_FORBIDDEN || (rc && now > answered_ms + SILENT_MS)) return rc;
        if (!ended && now >= state_ms) { /* what it wrote until then is copied once more */
            ended = has_ended(f);
            state_ms = now + STATE_MS;
        }
        if (!ended) interrupt_sleep_ms(COPY_MS);
    }
}

/* Says where else to look when there was nothing to show. */
static void nothing_tell(const struct following *f) {
    char message[256];
    (void)snprintf(message, sizeof message, "%s", f->task->message ? f->task->message : "");
    text_plain(message);
    fprintf(stderr, "conclave: note: %s is empty%s; the task state is %s%s%s\n", f->file,
            strcmp(f->file, "stdout") ? "" : " (use --stderr to view error output)", f->task->state,
            *message ? ": " : "", message);
}

CLI_COMMAND("task", "logs", task_logs_main, "TASK", .help = "show a task's stdout or stderr",
            .about = "You can abbreviate the task ID to any unique prefix.", .like = "cat alloc-logs");
int task_logs_main(int argc, char **argv) {
    struct options o = {0};
    struct task_name name = {.shows_only = true};
    const char *framework = NULL;
    bool error_stream = false, following = false;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        STACK_FLAG(name, "project-name"),
        {"follow,f", FLAG_BOOL, &following, 0, 0, false, "", "follow log output until the task exits"},
        {"stderr", FLAG_BOOL, &error_stream, 0, 0, false, "", "show stderr instead of stdout"},
        {"framework", FLAG_STRING, &framework, 0, 255, false, "ID",
         "framework that owns the task, if the task ID is ambiguous"},
        {"tail,n", FLAG_ABSENT, .help = "pipe the output to tail, or use this flag with conclave logs SERVICE"},
        {"previous", FLAG_ABSENT,
         .help = "to view logs from earlier copies of a service, use conclave logs SERVICE --previous"},
        {0}};
    struct err err = {0};
    struct arena arena;
    Conclave__Admin__Task *task = NULL;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    name.text = argv[rest];
    int rc = name.stack ? ERR_NOT_FOUND : task_lookup(&o, name.text, framework, &arena, &task, &err);
    if (rc == ERR_NOT_FOUND && (rc = task_name_expand(&o, &name, &err)) == 0)
        rc = task_lookup(&o, name.text, framework, &arena, &task, &err);
    struct following f = {.o = &o, .task = task, .file = error_stream ? "stderr" : "stdout"};
    if (following) interrupt_catch();
    if (rc == 0) rc = following ? follow(&f, &err) : copy(&f, &err);
    if (rc == 0 && !following && f.at.offset == 0) nothing_tell(&f);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}
