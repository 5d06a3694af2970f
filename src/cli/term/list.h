/* SPDX-License-Identifier: Apache-2.0
 * Prints a list in the format that was asked for: as a table, as JSON or as JSON lines. A command describes its table
 * by an array of columns, and its rows are usually messages.
 *
 * The columns stand in the order of their importance. On a terminal the last ones are left out if they do not fit, and
 * the last one that is shown may be cut, which ".." tells. So it is if COLUMNS is set, too. A pipe and `-o wide` get
 * all of it. Cells are made harmless for a terminal (plain.h), and a cell without a value is "-". */
#ifndef CONCLAVE_CLI_TERM_LIST_H
#define CONCLAVE_CLI_TERM_LIST_H

#include "cli/term/print.h"

#define CELL_BYTES 400

/* A column has a `field` or a `cell`. If it has neither, each row is an array of strings with one for each column. */
struct column {
    const char *title;
    /* A string or an integer of the row's message, such as "hostname". "run.label" is a field of the field `run`. */
    const char *field;
    /* Writes the integer of `field`, as wall_text does. Without this it is written in decimal. */
    const char *(*format)(uint64_t value, char ret[32]);
    /* Returns the text of any other cell, or NULL. The text need not be in `ret`. */
    const char *(*cell)(const void *row, char ret[CELL_BYTES]);
};

/* `columns` has at most 16 and ends with {0}. `rows` is an array of pointers, which for JSON must point to messages.
 * JSON is an array of the rows if `whole` is NULL. Otherwise it is that message, which holds the rows, and both it and
 * the JSON lines are printed as by print_row. */
void list_print(enum output output, const struct column *columns, const void *rows, size_t count,
                const ProtobufCMessage *whole);

/* Formats a cell into `ret`, and returns that. */
const char *cell_printf(char ret[CELL_BYTES], const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
