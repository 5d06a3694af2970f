/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/output/merge.h"

#include <stdlib.h>

#include "base/check.h"
#include "cli/term/interrupt.h"
#include "conclave/output.pb-c.h"

#define HELD_BYTES      (16u << 20) /* in the pieces of all streams, unless that would make them too small */
#define PIECE_BYTES_MIN (16u << 10)
#define PIECE_BYTES_MAX (4u << 20)

typedef Conclave__Output__Times Times;

struct cursor { /* in one stream that has times */
    struct output_stream stream;
    uint64_t offset, end; /* of what is still to be printed */
    struct arena arena;   /* has `times` */
    const Times *times;
    size_t mark;         /* the first one behind `offset` */
    uint64_t wall_us;    /* of the byte at `offset`; 0: it has none */
    uint64_t same_until; /* the bytes before this offset have that time too */
    struct task_output download;
    struct buf piece; /* its last `unread` bytes are those from `offset` on */
    size_t unread;
    bool emptied;
};

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* ---- times ---- */

static int times_ask(struct cursor *c) {
    const struct output_wish *wish = c->stream.wish;
    bool ends = wish->until_wall_ms < UINT64_MAX;
    struct answer answer;
    struct api_call *call = API(get_log_timestamps, &answer, .offset = c->offset, .since_wall_ms = wish->since_wall_ms,
                                .until_wall_ms = ends ? wish->until_wall_ms : 0, .has_until_wall_ms = ends);
    int rc = output_stream_ask(&c->stream, call, NULL);
    if (rc) return rc;
    arena_done(&c->arena);
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    c->times = NULL;
    rc = api_parse(API(get_log_timestamps, &c->times), &answer, &c->arena, &c->stream.source->err);
    answer_done(&answer);
    c->mark = 0;
    if (rc == 0 && c->times->n_offsets != c->times->n_wall_us)
        rc = err_set(&c->stream.source->err, ERR_PARSE,
                     "invalid agent response: timestamps do not match the log offsets");
    return rc;
}

/* Finds the time of the next line. If the file has shrunk meanwhile, the stream ends here. */
static int time_find(struct cursor *c) {
    int rc = c->offset < c->end && c->offset >= c->times->next ? times_ask(c) : 0;
    if (rc) return rc;
    const Times *t = c->times;
    if (c->offset >= t->next) c->end = c->offset;
    while (c->mark < t->n_offsets && t->offsets[c->mark] <= c->offset)
        c->mark++;
    c->wall_us = c->mark ? t->wall_us[c->mark - 1] : 0;
    c->same_until = c->mark < t->n_offsets ? least(t->offsets[c->mark], t->next) : t->next;
    return 0;
}

/* ---- bytes ---- */

static int on_ask(void *ctx, uint64_t offset, const struct body_sink *sink, struct answer *ret) {
    const struct cursor *c = ctx;
    return output_stream_download(&c->stream, offset, c->download.until, sink, ret);
}

static bool on_bytes(void *ctx, const uint8_t *data, size_t len) {
    struct cursor *c = ctx;
    return !c->emptied && buf_append(&c->piece, data, len) == 0 && !interrupted();
}

static void on_deleted(void *ctx, uint64_t bytes) {
    struct cursor *c = ctx;
    output_stream_deleted(&c->stream, c->piece.len + bytes);
    buf_clear(&c->piece);
}

static void on_emptied(void *ctx) {
    struct cursor *c = ctx;
    output_stream_emptied(&c->stream);
    c->emptied = true;
}

/* Afterwards the offset may be further on, because older output was deleted. */
static int piece_read(struct cursor *c, size_t piece_bytes) {
    c->download = (struct task_output){.offset = c->offset,
                                       .until = least(c->end, c->offset + piece_bytes),
                                       .ctx = c,
                                       .ask = on_ask,
                                       .take = on_bytes,
                                       .on_deleted = on_deleted,
                                       .on_emptied = on_emptied};
    buf_clear(&c->piece);
    int rc = task_output_read(&c->download);
    CHECK(!c->piece.failed);
    if (c->emptied) c->offset = c->end = 0;
    if (rc || c->emptied) return rc;
    if (c->download.offset == c->offset) c->end = c->offset; /* Nothing has come. */
    c->unread = c->piece.len;
    c->offset = c->download.offset - c->unread;
    return 0;
}

/* Prints the lines that begin before `same_until`, or skips one line that is too old for a joint tail. */
static int lines_print(struct cursor *c, size_t piece_bytes) {
    struct output_source *source = c->stream.source;
    bool skips = c->stream.wish->joint_tail && source->tail_found > source->tail;
    if (skips) source->tail_found--;
    log_lines_time(&c->stream.lines, c->wall_us / 1000);
    for (const uint8_t *newline = NULL; !newline && c->offset < c->end;) {
        uint64_t before = c->offset;
        int rc = c->unread ? 0 : piece_read(c, piece_bytes);
        if (rc || c->offset != before || !c->unread) return rc;
        const uint8_t *data = c->piece.data + c->piece.len - c->unread;
        uint64_t last = !skips && c->same_until > c->offset ? c->same_until - c->offset - 1 : 0;
        newline = last < c->unread ? memchr(data + last, '\n', c->unread - last) : NULL;
        size_t len = newline ? (size_t)(newline - data) + 1 : c->unread;
        if (!skips) (void)log_lines_add(&c->stream.lines, data, len);
        c->unread -= len;
        c->offset += len;
    }
    log_lines_flush(&c->stream.lines);
    return 0;
}

/* ---- one stream ---- */

static void cursor_close(struct cursor *c, int rc) {
    if (rc && rc != ERR_NOT_FOUND) c->stream.source->rc = rc;
    output_stream_close(&c->stream, c->offset, rc);
    buf_done(&c->piece);
    arena_done(&c->arena);
}

/* Chooses what to print. */
static int span_find(struct cursor *c) {
    int rc = 0;
    if (c->times->exists && c->times->size < c->offset) {
        output_stream_emptied(&c->stream);
        c->offset = 0;
        if ((rc = times_ask(c))) return rc;
    }
    uint64_t begin = c->times->begin > c->offset ? c->times->begin : c->offset;
    c->end = c->times->end;
    if (output_stream_wants_tail(&c->stream)) rc = output_stream_tail_find(&c->stream, &begin, c->end);
    if (rc == 0) c->offset = begin;
    return rc ? rc : time_find(c);
}

static int untimed_copy(const struct output_wish *wish, struct output_source *source, size_t index) {
    if (!wish->accepts_untimed && (wish->since_wall_ms || wish->until_wall_ms < UINT64_MAX))
        return err_set(&source->err, ERR_INVALID,
                       "the log has no timestamps because the task does not use an image or was started by an older "
                       "version; omit --since and --until");
    int rc = output_stream_copy(wish, source, index);
    if (rc == 0 && source->times[index] == TIMES_UNKNOWN) source->times[index] = TIMES_NONE;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Returns whether the stream has lines to merge. An older master or agent has no route for the times. An empty file
 * says nothing yet about them, because its task may just be starting. */
static bool cursor_open(struct cursor *c, const struct output_wish *wish, struct output_source *source, size_t index) {
    *c = (struct cursor){.offset = source->offsets[index]};
    output_stream_open(&c->stream, wish, source, index);
    arena_init(&c->arena, CLIENT_ANSWER_MAX);
    buf_init(&c->piece, PIECE_BYTES_MAX);
    int rc = source->times[index] == TIMES_NONE ? ERR_NOT_FOUND : times_ask(c);
    if (rc == 0) source->found |= c->times->exists;
    if (rc == 0 && c->times->timed) source->times[index] = TIMES_KEPT;
    bool untimed = source->times[index] != TIMES_KEPT && (rc == ERR_NOT_FOUND || (rc == 0 && c->times->size > 0));
    if (rc == 0 && !untimed) rc = span_find(c);
    if (rc == 0 && c->offset < c->end) return true;
    cursor_close(c, rc);
    if (untimed) source->rc = untimed_copy(wish, source, index);
    return false;
}

/* ---- all of them ---- */

void output_merge(const struct output_wish *wish, struct output_source *const *sources, size_t count) {
    struct cursor *cursors = calloc(count * OUTPUT_STREAMS + 1, sizeof *cursors);
    struct cursor **open = calloc(count * OUTPUT_STREAMS + 1, sizeof(struct cursor *));
    size_t n = 0;
    CHECK(cursors && open);
    for (size_t i = 0; i < count; i++) {
        sources[i]->rc = 0;
        sources[i]->tail_found = 0;
        for (size_t index = 0; index < OUTPUT_STREAMS && sources[i]->rc == 0 && !interrupted(); index++)
            if (cursor_open(&cursors[n], wish, sources[i], index)) open[n] = &cursors[n], n++;
        (void)fflush(wish->out);
    }
    size_t piece_bytes =
        n > HELD_BYTES / PIECE_BYTES_MIN ? PIECE_BYTES_MIN : least(HELD_BYTES / (n ? n : 1), PIECE_BYTES_MAX);
    while (n > 0) {
        size_t first = 0;
        for (size_t i = 1; i < n; i++)
            if (open[i]->wall_us < open[first]->wall_us) first = i;
        struct cursor *c = open[first];
        bool stops = interrupted() || ferror(wish->out);
        int rc = stops ? 0 : lines_print(c, piece_bytes);
        if (rc == 0 && !stops) rc = time_find(c);
        if (rc == 0 && !stops && c->offset < c->end) continue;
        cursor_close(c, rc);
        memmove(open + first, open + first + 1, (--n - first) * sizeof(struct cursor *));
    }
    (void)fflush(wish->out);
    free(open);
    free(cursors);
}
