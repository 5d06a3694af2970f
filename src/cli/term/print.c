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

const char *size_text(uint64_t bytes, char ret[24]) {
    static const char *const units[] = {"KB", "MB", "GB", "TB", "PB", "EB"};
    double size = (double)bytes / 1024;
    size_t unit = 0;
    for (; size >= 1024; unit++)
        size /= 1024;
    if (bytes < 1024)
        (void)snprintf(ret, 24, "%" PRIu64 " B", bytes);
    else
        (void)snprintf(ret, 24, "%.1f %s", size, units[unit]);
    return ret;
}
