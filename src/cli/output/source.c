/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/output/source.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "cli/term/interrupt.h"
#include "services/body/tree.h"

#define TAIL_BYTES    4096 /* that are read at first for each line of a tail */
#define ASK_MS        30000
#define SILENT_ASK_MS 500 /* for a machine that is known to be silent; it may only be reconnecting */

static const char *const names[OUTPUT_STREAMS] = {"stdout", "stderr"};

void output_stream_open(struct output_stream *s, const struct output_wish *wish, struct output_source *source,
                        size_t index) {
    *s = (struct output_stream){.wish = wish, .source = source, .index = index};
    log_lines_init(&s->lines, wish->out, wish->form, source->task, names[index]);
    if (source->prefix) log_lines_prefix(&s->lines, source->prefix);
}

void output_stream_close(struct output_stream *s, uint64_t offset, int rc) {
    s->source->offsets[s->index] = offset - log_lines_done(&s->lines, s->wish->follow && (!s->source->ended || rc));
}

int output_stream_ask(const struct output_stream *s, struct api_call *call, const struct body_sink *sink) {
    struct output_source *source = s->source;
    call->args.path = names[s->index];
    call->args.task = source->task;
    call->args.framework = source->framework;
    call->args.agent = source->agent;
    const struct request how = {
        .timeout_ms = source->silent ? SILENT_ASK_MS : ASK_MS, .sink = sink, .watched = s->wish->o};
    struct options asked = *s->wish->o;
    if (source->silent) asked.master_count = 1;
    int rc = api_ask(&asked, call, &how, NULL, &source->err);
    if (rc && rc != ERR_NOT_FOUND && source->silent)
        rc = err_set(&source->err, ERR_IO, "the task's machine is not responding; see conclave agent ls");
    return rc;
}

/* An older agent does not know the limit, and sends more. */
int output_stream_download(const struct output_stream *s, uint64_t offset, uint64_t until, const struct body_sink *sink,
                           struct answer *ret) {
    uint64_t limit = until > offset ? until - offset : 0;
    int rc = output_stream_ask(s, API(download_file, ret, .offset = offset, .has_offset = true, .limit = limit), sink);
    s->source->found |= rc == 0;
    return rc;
}

void output_stream_deleted(struct output_stream *s, uint64_t bytes) {
    log_lines_break(&s->lines);
    fprintf(stderr, "conclave: %s: the agent has deleted %" PRIu64 " bytes of older %s\n", s->source->task, bytes,
            names[s->index]);
}

void output_stream_emptied(struct output_stream *s) {
    log_lines_break(&s->lines);
    fprintf(stderr, "conclave: %s: %s was truncated, so lines may be missing\n", s->source->task, names[s->index]);
}

/* ---- reading from beginning to end ---- */

struct reading {
    struct output_stream *stream;
    struct task_output output;
    uint64_t *begins; /* a ring with the offsets of the last lines, while those are looked for */
    uint64_t count;   /* of the lines that have begun */
    bool in_line;
};

static int download(void *ctx, uint64_t offset, const struct body_sink *sink, struct answer *ret) {
    const struct reading *r = ctx;
    return output_stream_download(r->stream, offset, r->output.until, sink, ret);
}

static bool lines_print(void *ctx, const uint8_t *data, size_t len) {
    return log_lines_add(&((struct reading *)ctx)->stream->lines, data, len) && !interrupted();
}

static bool lines_count(void *ctx, const uint8_t *data, size_t len) {
    struct reading *r = ctx;
    for (size_t at = 0; at < len;) {
        const uint8_t *newline = memchr(data + at, '\n', len - at);
        if (!r->in_line) r->begins[r->count++ % r->stream->source->tail] = r->output.offset + at;
        r->in_line = !newline;
        at = newline ? (size_t)(newline - data) + 1 : len;
    }
    return !interrupted();
}

static void on_deleted(void *ctx, uint64_t bytes) {
    const struct reading *r = ctx;
    if (!r->begins) output_stream_deleted(r->stream, bytes);
}

static void on_emptied(void *ctx) {
    output_stream_emptied(((struct reading *)ctx)->stream);
}

static void reading_init(struct reading *r, struct output_stream *s, bool (*take)(void *, const uint8_t *, size_t)) {
    *r = (struct reading){
        .stream = s,
        .output = {.ctx = r, .ask = download, .take = take, .on_deleted = on_deleted, .on_emptied = on_emptied}};
}

bool output_stream_wants_tail(const struct output_stream *s) {
    return s->source->tail != TAIL_ALL && s->source->offsets[s->index] == 0;
}

/* The lines are read again to print them, so that they need not be held. The search begins near the end, so that a few
 * lines do not cost the whole file, and goes back while they are cut. */
int output_stream_tail_find(struct output_stream *s, uint64_t *begin, uint64_t end) {
    uint64_t wanted = s->source->tail;
    struct reading r;
    int rc;
    if (wanted == 0 || *begin >= end) {
        *begin = end;
        return 0;
    }
    reading_init(&r, s, lines_count);
    r.begins = calloc(wanted, sizeof *r.begins);
    CHECK(r.begins);
    for (uint64_t back = wanted * TAIL_BYTES + LOG_LINE_BYTES;; back *= 8) {
        bool whole = end - *begin <= back;
        r.output.offset = whole ? *begin : end - back;
        r.output.until = end;
        r.count = 0;
        r.in_line = false;
        rc = task_output_read(&r.output);
        if (rc || whole || r.count > wanted || s->wish->form == LOG_FORM_EXCERPT || interrupted()) break;
    }
    if (rc == 0) *begin = r.count == 0 ? r.output.offset : r.begins[r.count < wanted ? 0 : r.count % wanted];
    if (rc == 0) s->source->tail_found += r.count < wanted ? r.count : wanted;
    free(r.begins);
    return rc;
}

static int size_ask(const struct output_stream *s, uint64_t *ret) {
    static const struct tree_bounds bounds = {4096, 64, 64};
    const struct tree *json = NULL;
    struct answer answer;
    struct arena arena;
    int rc = output_stream_ask(s, API(read_file, &answer), NULL); /* Without an offset, it returns the size. */
    if (rc) return rc;
    s->source->found = true;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    rc = tree_read(answer.body.data, answer.body.len, &bounds, &arena, &json, &s->source->err);
    const struct tree_item *item = rc ? NULL : tree_find(json, "offset");
    if (item && item->value->text) (void)number_parse(item->value->text, strlen(item->value->text), INT64_MAX, ret);
    arena_done(&arena);
    answer_done(&answer);
    return rc;
}

int output_stream_copy(const struct output_wish *wish, struct output_source *source, size_t index) {
    struct output_stream s;
    struct reading r;
    output_stream_open(&s, wish, source, index);
    reading_init(&r, &s, lines_print);
    r.output.offset = source->offsets[index];
    bool tail = output_stream_wants_tail(&s);
    int rc = tail ? size_ask(&s, &r.output.until) : 0;
    if (rc == 0 && tail) rc = output_stream_tail_find(&s, &r.output.offset, r.output.until);
    if (rc == 0 && (!tail || r.output.offset < r.output.until)) rc = task_output_read(&r.output);
    output_stream_close(&s, r.output.offset, rc);
    return rc;
}
