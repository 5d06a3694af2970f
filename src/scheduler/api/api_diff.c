/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/diff: what changed in the state between two moments.
 *
 * Rebuilding two old states takes much time and memory. So `conclave state diff` does it in a child process, which the
 * kernel ends first when memory is short. One runs at a time, for at most a minute, and its output has a bound. */
#include "scheduler/api/api_diff.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/memory.h"
#include "base/text_file.h"
#include "scheduler/api/handlers.h"
#include "scheduler/reader/view.h"

#define RUN_MS        60000
#define LOOK_MS       10
#define PIECE_BYTES   65536
#define OUTPUT_BYTES  (2u << 20)
#define MOMENT_BYTES  64
#define STATE_COPIES  6 /* of its encoded size: the snapshot, the state at three times that, and two lists of records */
#define SPARE_BYTES   (64u << 20)
#define YEAR_10000_MS UINT64_C(253402300800000)

struct diffs {
    bool running;
    char socket_variable[sizeof "CONCLAVE_SOCKET=" + PATH_MAX]; /* empty without an admin socket */
};

struct comparison {
    struct call call; /* x is NULL once it is answered or its client is gone */
    char from[MOMENT_BYTES], to[MOMENT_BYTES];
    uint64_t limit, end_ms;
    pid_t pid;
    int fd; /* the child's stdout and stderr; the lines that begin with a brace are changes */
    struct buf output;
    uv_timer_t timer;
};

struct diffs *diffs_new(void) {
    return calloc(1, sizeof(struct diffs));
}

void diffs_use_socket(struct diffs *diffs, const char *path) {
    (void)snprintf(diffs->socket_variable, sizeof diffs->socket_variable, "CONCLAVE_SOCKET=%s", path);
}

void diffs_free(struct diffs *diffs) {
    free(diffs);
}

static void changes_reply(const struct comparison *c, bool more) {
    struct buf body;
    struct json_writer w;
    uint64_t n = 0;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_string(&w, "from", c->from);
    member_string(&w, "to", c->to);
    member_array(&w, "changes");
    for (size_t at = 0; at < c->output.len;) {
        const uint8_t *line = c->output.data + at, *end = memchr(line, '\n', c->output.len - at);
        if (!end) break;
        if (*line == '{' && n++ < c->limit) json_raw(&w, line, (size_t)(end - line));
        at += (size_t)(end - line) + 1;
    }
    json_end_array(&w);
    member_bool(&w, "more", more || n > c->limit);
    json_end_object(&w);
    call_reply_json(&c->call, &body);
    buf_done(&body);
}

static void end_reply(const struct comparison *c, int status) {
    const size_t skip = strlen("conclave: ");
    if (status == 0)
        changes_reply(c, false);
    else if (!WIFEXITED(status) || c->output.len <= skip)
        reply_unavailable(c->call.x,
                          "The comparison was aborted: run conclave state diff on a machine with more memory");
    else
        call_reply_format(&c->call,
                          WEXITSTATUS(status) == EXIT_USAGE ? 400
                          : WEXITSTATUS(status) == 1        ? 404
                                                            : 503,
                          "%.*s", (int)(c->output.len - skip - 1), (const char *)c->output.data + skip);
}

/* The timer goes on until the child is reaped. */
static void give_up(void *ctx) {
    struct comparison *c = ctx;
    c->call.x = NULL;
    (void)kill(c->pid, SIGKILL);
}

static void on_timer_closed(uv_handle_t *handle) {
    free(handle->data);
}

static void on_timer(uv_timer_t *timer) {
    struct comparison *c = timer->data;
    uint8_t piece[PIECE_BYTES];
    int status = 0;
    ssize_t n = read(c->fd, piece, sizeof piece);
    if (n > 0) (void)buf_append(&c->output, piece, (size_t)n);
    if (n == 0 && waitpid(c->pid, &status, WNOHANG) != 0) {
        if (c->call.x) end_reply(c, status);
        c->call.modules->diffs->running = false;
        (void)close(c->fd);
        buf_done(&c->output);
        uv_close((uv_handle_t *)timer, on_timer_closed);
    } else if (c->call.x && c->output.failed) {
        changes_reply(c, true);
        give_up(c);
    } else if (c->call.x && clock_mono_ms() > c->end_ms) {
        call_reply_text(
            &c->call, 504,
            "The comparison timed out after one minute: choose a shorter time range, or run conclave state diff");
        give_up(c);
    }
}

/* Returns this process's environment, preceded by the admin socket if there is one. The caller frees the array. */
static char **child_environment(struct diffs *diffs) {
    size_t count = 0, added = *diffs->socket_variable != '\0';
    while (environ[count])
        count++;
    char **variables = calloc(added + count + 1, sizeof *variables);
    CHECK(variables);
    if (added) variables[0] = diffs->socket_variable;
    memcpy(variables + added, environ, count * sizeof *variables);
    return variables;
}

/* posix_spawn copies no page tables, so its time does not grow with the state. */
static bool child_start(struct comparison *c) {
    const char *const words[] = {
        "conclave", "state", "diff", "-o", "jsonl", "--master", c->call.lead->config->http_advertise,
        c->from,    c->to,   NULL};
    posix_spawn_file_actions_t actions;
    char path[48];
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return false;
    CHECK(posix_spawn_file_actions_init(&actions) == 0);
    char **variables = child_environment(c->call.modules->diffs);
    bool started = posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO) == 0 &&
                   posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO) == 0 &&
                   fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0 &&
                   posix_spawn(&c->pid, "/proc/self/exe", &actions, NULL, (char *const *)words, variables) == 0;
    free(variables);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(ends[1]);
    if (!started) {
        (void)close(ends[0]);
        return false;
    }
    c->fd = ends[0];
    (void)snprintf(path, sizeof path, "/proc/%d/oom_score_adj", (int)c->pid);
    (void)text_file_write(path, "1000");
    (void)setpriority(PRIO_PROCESS, (id_t)c->pid, 5);
    return true;
}

/* Reads a moment as the command wants it. Only digits and dots pass, so no client can give the child a flag. */
static bool moment_read(const struct call *call, const char *name, uint64_t wall_ms, char ret[MOMENT_BYTES]) {
    if (wall_ms < YEAR_10000_MS) {
        const time_t seconds = (time_t)(wall_ms / 1000);
        struct tm tm;
        size_t len = strftime(ret, MOMENT_BYTES, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
        (void)snprintf(ret + len, MOMENT_BYTES - len, ".%03uZ", (unsigned)(wall_ms % 1000));
        return true;
    }
    if (wall_ms != UINT64_MAX || !*ret || ret[strspn(ret, "0123456789.")]) {
        call_reply_format(
            call, 400, "Specify %s as INDEX or INDEX.N, or %s_wall_ms as a Unix timestamp in milliseconds", name, name);
        return false;
    }
    char *last = strrchr(ret, '.');
    if (last && last != strchr(ret, '.')) *last = '\0'; /* the id of an event stands for its command */
    return true;
}

void serve_diff_state(struct call *call) {
    const struct api_args *args = call->args;
    struct comparison wanted = {.call = *call, .limit = args->limit, .end_ms = clock_mono_ms() + RUN_MS};
    struct state_counts counts;
    (void)snprintf(wanted.to, sizeof wanted.to, "%" PRIu64, call->index);
    if (args->has_to_position) (void)snprintf(wanted.to, sizeof wanted.to, "%s", args->to_position);
    (void)snprintf(wanted.from, sizeof wanted.from, "%s", args->from_position);
    if (!moment_read(call, "from", args->has_from_wall_ms ? args->from_wall_ms : UINT64_MAX, wanted.from) ||
        !moment_read(call, "to", args->has_to_wall_ms ? args->to_wall_ms : UINT64_MAX, wanted.to))
        return;
    if (call->modules->diffs->running) {
        reply_unavailable(call->x, "Another comparison is in progress on this master: try again");
        return;
    }
    state_counts(call->lead->state, &counts);
    struct comparison *c = memory_left() > STATE_COPIES * counts.bytes + SPARE_BYTES ? malloc(sizeof *c) : NULL;
    if (!c || !child_start(&wanted)) {
        free(c);
        reply_unavailable(
            call->x,
            "This master does not have enough resources to compare states: run conclave state diff on another machine");
        return;
    }
    *c = wanted;
    call->modules->diffs->running = true;
    buf_init(&c->output, OUTPUT_BYTES);
    CHECK(uv_timer_init(call->parts->loop, &c->timer) == 0);
    c->timer.data = c;
    (void)uv_timer_start(&c->timer, on_timer, LOOK_MS, LOOK_MS);
    http_exchange_on_closed(call->x, give_up, c);
}
