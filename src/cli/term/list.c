/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/term/list.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define COLUMNS_MAX 16

/* ---- cells ---- */

const char *cell_printf(char ret[CELL_BYTES], const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(ret, CELL_BYTES, fmt, ap);
    va_end(ap);
    return ret;
}

/* `path` is the column's field, or what is left of it inside a field that is a message. */
static const char *field_text(const struct column *column, const char *path, const ProtobufCMessage *message,
                              char ret[CELL_BYTES]) {
    const size_t len = strcspn(path, ".");
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, cell_printf(ret, "%.*s", (int)len, path));
    CHECK(f && f->label != PROTOBUF_C_LABEL_REPEATED);
    const void *value = (const char *)message + f->offset, *has = (const char *)message + f->quantifier_offset;
    if (f->type == PROTOBUF_C_TYPE_STRING) return *(const char *const *)value;
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        const ProtobufCMessage *inner = *(const ProtobufCMessage *const *)value;
        CHECK(path[len] == '.');
        return inner ? field_text(column, path + len + 1, inner, ret) : NULL;
    }
    if (f->label == PROTOBUF_C_LABEL_OPTIONAL && !*(const protobuf_c_boolean *)has) return NULL;
    if (f->type == PROTOBUF_C_TYPE_INT64 && !column->format)
        return cell_printf(ret, "%" PRId64, *(const int64_t *)value);
    CHECK(f->type == PROTOBUF_C_TYPE_UINT32 || f->type == PROTOBUF_C_TYPE_UINT64);
    uint64_t number = f->type == PROTOBUF_C_TYPE_UINT32 ? *(const uint32_t *)value : *(const uint64_t *)value;
    return column->format ? column->format(number, ret) : cell_printf(ret, "%" PRIu64, number);
}

/* The caller frees the cell. */
static char *cell_new(const struct column *columns, size_t i, const void *row) {
    char scratch[CELL_BYTES];
    const char *text = columns[i].cell    ? columns[i].cell(row, scratch)
                       : columns[i].field ? field_text(&columns[i], columns[i].field, row, scratch)
                                          : ((const char *const *)row)[i];
    char *cell = strdup(text ? text : "-");
    CHECK(cell);
    text_plain(cell);
    return cell;
}

/* ---- tables ---- */

struct table {
    const char *titles[COLUMNS_MAX];
    size_t columns, rows;
    char **cells; /* row after row; owned */
};

static size_t column_width(const struct table *t, size_t column) {
    size_t width = strlen(t->titles[column]);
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

static void table_print(const struct column *columns, const void *const *rows, size_t count) {
    struct table t = {.rows = count};
    for (; columns[t.columns].title; t.columns++) {
        CHECK(t.columns < COLUMNS_MAX);
        t.titles[t.columns] = columns[t.columns].title;
    }
    t.cells = calloc(t.rows * t.columns + 1, sizeof *t.cells);
    CHECK(t.cells);
    for (size_t i = 0; i < t.rows * t.columns; i++)
        t.cells[i] = cell_new(columns, i % t.columns, rows[i / t.columns]);
    size_t widths[COLUMNS_MAX], shown = columns_fit(&t, widths);
    line_print(t.titles, widths, shown);
    for (size_t row = 0; row < t.rows; row++)
        line_print((const char *const *)&t.cells[row * t.columns], widths, shown);
    for (size_t i = 0; i < t.rows * t.columns; i++)
        free(t.cells[i]);
    free(t.cells);
}

/* ---- lists ---- */

void list_print(enum output output, const struct column *columns, const void *rows, size_t count,
                const ProtobufCMessage *whole) {
    const ProtobufCMessage *const *messages = rows;
    if (output == OUTPUT_TABLE) {
        table_print(columns, rows, count);
    } else if (whole && output == OUTPUT_JSON) {
        print_row(whole);
    } else if (whole) {
        for (size_t i = 0; i < count; i++)
            print_row(messages[i]);
    } else {
        struct rows json;
        rows_begin(&json, output);
        for (size_t i = 0; i < count; i++)
            rows_message(&json, messages[i]);
        rows_end(&json);
    }
}
