/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/print.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "wire/json.h"

#define COLUMNS_MAX 16
#define CUT_LEAST   12 /* a column that has less room than this is left out */

static bool wide;

void print_wide(void) {
    wide = true;
}

size_t print_width(void) {
    struct winsize size;
    const char *columns = getenv("COLUMNS");
    uint64_t n;
    if (wide) return 0;
    if (columns && number_parse(columns, strlen(columns), 10000, &n)) return (size_t)n;
    return isatty(STDOUT_FILENO) && ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

void print_line_end(size_t used, const char *text) {
    size_t width = print_width();
    char *copy = strdup(text);
    CHECK(copy);
    text_plain(copy);
    (void)print_cut(copy, width == 0 ? SIZE_MAX : width > used + CUT_LEAST ? width - used : CUT_LEAST);
    (void)putchar('\n');
    free(copy);
}

/* ---- tables ---- */

struct table {
    const char *names[COLUMNS_MAX];
    size_t columns, rows, room;
    char **cells; /* row after row; owned */
};

struct table *table_new(const char *const *columns) {
    struct table *t = calloc(1, sizeof *t);
    CHECK(t);
    for (; columns[t->columns]; t->columns++) {
        CHECK(t->columns < COLUMNS_MAX);
        t->names[t->columns] = columns[t->columns];
    }
    return t;
}

void table_row(struct table *t, const char *const *cells) {
    if (t->rows == t->room) {
        t->room = t->room ? t->room * 2 : 64;
        t->cells = reallocarray(t->cells, t->room * t->columns, sizeof *t->cells);
        CHECK(t->cells);
    }
    for (size_t i = 0; i < t->columns; i++) {
        char *copy = strdup(cells[i] ? cells[i] : "-");
        CHECK(copy);
        text_plain(copy);
        t->cells[t->rows * t->columns + i] = copy;
    }
    t->rows++;
}

static size_t column_width(const struct table *t, size_t column) {
    size_t width = strlen(t->names[column]);
    for (size_t row = 0; row < t->rows; row++) {
        size_t cell = text_letters(t->cells[row * t->columns + column]);
        if (cell > width) width = cell;
    }
    return width;
}

/* Chooses the columns that fit, and returns how many. The last one may be cut, and the first one is always there. */
static size_t columns_fit(const struct table *t, size_t widths[COLUMNS_MAX]) {
    size_t limit = print_width(), used = 0;
    for (size_t i = 0; i < t->columns; i++) {
        widths[i] = column_width(t, i);
        if (i == 0 && limit >= 60 && widths[0] > limit - 20)
            widths[0] = limit / 2; /* one long id must not hide all else */
        if (limit && used + widths[i] > limit) {
            size_t left = limit > used ? limit - used : 0;
            if (left < CUT_LEAST && i > 0) return i;
            widths[i] = left > CUT_LEAST ? left : CUT_LEAST;
            return i + 1;
        }
        used += widths[i] + 1;
    }
    return t->columns;
}

static void line_print(const char *const *cells, const size_t *widths, size_t columns) {
    for (size_t i = 0; i < columns; i++) {
        size_t len = print_cut(cells[i], widths[i]);
        if (i + 1 < columns) printf("%*s", (int)(widths[i] - len) + 1, "");
    }
    (void)putchar('\n');
}

void table_print_free(struct table *t) {
    size_t widths[COLUMNS_MAX], columns = columns_fit(t, widths);
    line_print(t->names, widths, columns);
    for (size_t row = 0; row < t->rows; row++)
        line_print((const char *const *)&t->cells[row * t->columns], widths, columns);
    for (size_t i = 0; i < t->rows * t->columns; i++)
        free(t->cells[i]);
    free(t->cells);
    free(t);
}

static int print_json(const ProtobufCMessage *message, unsigned flags) {
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    int rc = json_print(message, flags, &out);
    if (rc == 0) (void)fwrite(out.data, 1, out.len, stdout);
    buf_done(&out);
    return rc;
}

void print_row(const ProtobufCMessage *message) {
    /* Empty lists are printed too, so that scripts need not ask whether a list is there. */
    CHECK(print_json(message, JSON_LISTS) == 0);
    (void)putchar('\n');
}

void rows_begin(struct rows *r, enum output output) {
    *r = (struct rows){.output = output};
    if (output == OUTPUT_JSON) (void)putchar('[');
}

void rows_message(struct rows *r, const ProtobufCMessage *message) {
    if (r->output == OUTPUT_JSON && r->any) (void)putchar(',');
    r->any = true;
    CHECK(print_json(message, 0) == 0);
    if (r->output == OUTPUT_JSONL) (void)putchar('\n');
}

void rows_text(struct rows *r, const char *json, size_t len) {
    if (r->output == OUTPUT_JSON && r->any) (void)putchar(',');
    r->any = true;
    (void)fwrite(json, 1, len, stdout);
    if (r->output == OUTPUT_JSONL) (void)putchar('\n');
}

void rows_end(struct rows *r) {
    if (r->output == OUTPUT_JSON) (void)fputs("]\n", stdout);
}

const char *duration_text(int64_t ms, char ret[32]) {
    if (ms < 0)
        (void)snprintf(ret, 32, "-");
    else if (ms < 10000)
        (void)snprintf(ret, 32, "%" PRId64 " ms", ms);
    else if (ms < 120000)
        (void)snprintf(ret, 32, "%" PRId64 " s", ms / 1000);
    else if (ms < 7200000)
        (void)snprintf(ret, 32, "%" PRId64 " min", ms / 60000);
    else if (ms < 48 * 3600000ll)
        (void)snprintf(ret, 32, "%" PRId64 " h", ms / 3600000);
    else
        (void)snprintf(ret, 32, "%" PRId64 " d", ms / 86400000);
    return ret;
}

const char *age_text(uint64_t since_wall_ms, char ret[32]) {
    uint64_t now = clock_wall_ms(), ms = now > since_wall_ms ? now - since_wall_ms : 0;
    if (ms >= 10000) return duration_text((int64_t)ms, ret);
    (void)snprintf(ret, 32, "%" PRIu64 " s", ms / 1000);
    return ret;
}

const char *wall_text(uint64_t wall_ms, char ret[32]) {
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm;
    size_t n = gmtime_r(&seconds, &tm) ? strftime(ret, 32, "%Y-%m-%dT%H:%M:%S", &tm) : 0;
    (void)snprintf(ret + n, 32 - n, ".%03uZ", (unsigned)(wall_ms % 1000));
    return ret;
}
