/* SPDX-License-Identifier: Apache-2.0
 * Prints commands of the log as they come, as a table with fixed columns or as JSON. On a terminal (print.h) the table
 * has position, time of day, type, user and subject, and sentences below each row describe it. */
#ifndef CONCLAVE_CLI_LOG_ROWS_H
#define CONCLAVE_CLI_LOG_ROWS_H

#include "cli/log/filter.h"
#include "cli/term/print.h"

struct log_rows {
    enum output output;
    bool narrow; /* the table lacks some columns */
    bool full;   /* JSON rows contain the whole command, as conclave log show prints it */
    bool describes;
    char day[16]; /* of the previous row */
    struct log_context *context;
    struct rows rows;
    uint64_t shown;
};

#define LOG_DESCRIBE_FLAG(target)                                                                                      \
    { "describe", FLAG_BOOL, &(target), 0, 0, false, NULL, "describe entries in sentences, as on a terminal" }

/* Returns whether the output has sentences, given the value of that flag. */
bool log_describes(enum output output, bool describe);
/* Prints the sentences of an item, indented and wrapped. The context must describe (context.h). */
void log_sentences_print(struct log_context *context, const struct log_item *item);

void log_rows_begin(struct log_rows *r, enum output output, bool full, bool describe, struct log_context *context);
void log_rows_item(struct log_rows *r, const struct log_item *item);
void log_rows_end(struct log_rows *r);

#endif
