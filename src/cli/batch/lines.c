/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/batch/lines.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/saved_text.h"
#include "conclave/batch_api.pb-c.h"
#include "scheduler/state/batches/batches.h"
#include "wire/json_write.h"
#include "wire/utf8.h"

/* A part takes another line while it has less than this. JSON makes at most six bytes of one. */
#define PART_BYTES (BATCH_INPUT_MAX - 6 * BATCH_LINE_MAX - 16)

static size_t line_len(const struct buf *text, size_t at) {
    return (size_t)((const uint8_t *)memchr(text->data + at, '\n', text->len - at) - text->data) - at;
}

static bool is_blank(const uint8_t *line) {
    while (*line == ' ' || *line == '\t' || *line == '\r')
        line++;
    return *line == '\n';
}

/* What find -print0 writes may begin as UTF-16 without a mark does, but has no line feed. */
static bool is_nul_separated(const struct buf *text) {
    return text->len && text->data[0] < 0xFE && memchr(text->data, '\0', text->len) &&
           !memchr(text->data, '\n', text->len);
}

int lines_clean(struct lines *lines, struct err *err) {
    struct buf *text = &lines->text;
    size_t kept = 0, len;
    if (is_nul_separated(text))
        return err_set(err, ERR_PARSE, "it has NULs in place of line feeds; leave out -print0 or -z");
    int rc = saved_text_clean(text, err);
    if (rc) return rc;
    if (buf_append_byte(text, '\n')) return err_set(err, ERR_LIMIT, "it is too large; divide it among several batches");
    lines->count = lines->blank = 0;
    for (size_t at = 0, number = 1; at < text->len; at += len + 1, number++) {
        const uint8_t *line = text->data + at;
        len = line_len(text, at);
        if (is_blank(line)) continue;
        if (len > BATCH_LINE_MAX)
            return err_set(err, ERR_LIMIT,
                           "line %zu has %zu bytes, and may have %d; put its data into a file, and list that", number,
                           len, BATCH_LINE_MAX);
        if (!utf8_text_valid(line, len))
            return err_set(err, ERR_PARSE, "line %zu is not UTF-8; convert the input with iconv", number);
        if (lines->count == BATCH_TASKS_MAX)
            return err_set(err, ERR_LIMIT, "it has more than %d lines; divide it among several batches",
                           BATCH_TASKS_MAX);
        memmove(text->data + kept, line, len + 1);
        kept += len + 1;
        lines->blank = (uint32_t)number - ++lines->count;
    }
    text->len = kept;
    return lines->count ? 0 : err_set(err, ERR_PARSE, "it has no line, so there is nothing to run");
}

int lines_read(const char *path, struct lines *ret, struct err *err) {
    bool piped = !strcmp(path, "-");
    char piece[1 << 16];
    buf_init(&ret->text, LINES_BYTES_MAX);
    FILE *file = piped ? stdin : fopen(path, "rbe");
    if (!file) return err_sys(err, errno, "--lines: cannot open %.150s", path);
    if (isatty(fileno(file))) fputs("conclave: type a line for each task, and then Ctrl-D\n", stderr);
    while (!feof(file) && !ferror(file) && !ret->text.failed)
        (void)buf_append(&ret->text, piece, fread(piece, 1, sizeof piece, file));
    int rc = ferror(file)       ? err_sys(err, errno, "it cannot be read")
             : ret->text.failed ? err_set(err, ERR_LIMIT, "it has more than 1 GiB; divide it among several batches")
                                : lines_clean(ret, err);
    if (!piped) (void)fclose(file);
    return rc ? err_wrap(err, "%.100s", piped ? "standard input" : path) : 0;
}

bool lines_part_next(const struct lines *lines, struct lines_cursor *at, struct buf *ret) {
    struct json_writer w;
    if (at->line == lines->count) return false;
    json_writer_init(&w, ret);
    json_begin_object(&w);
    member_u64(&w, "first", at->line);
    member_array(&w, "lines");
    for (int n = 0; n < CONCLAVE__BATCH_API__LINES__LIMIT__MOST && at->line < lines->count && ret->len < PART_BYTES;
         n++) {
        size_t len = line_len(&lines->text, at->offset);
        json_string_len(&w, (const char *)lines->text.data + at->offset, len);
        at->offset += len + 1;
        at->line++;
    }
    json_end_array(&w);
    json_end_object(&w);
    (void)buf_append_byte(ret, '\0');
    return true;
}
