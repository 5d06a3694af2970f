/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/term deals with the terminal and with other programs, and knows no cluster. This header prints
 * lines and times for people, and JSON for machines. list.h prints lists. */
#ifndef CONCLAVE_CLI_TERM_PRINT_H
#define CONCLAVE_CLI_TERM_PRINT_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "cli/term/plain.h"

#define CUT_LEAST 12 /* Text is not cut to fewer letters than this. */

enum output { OUTPUT_TABLE, OUTPUT_JSON, OUTPUT_JSONL };

/* Returns how many letters fit into a line, or 0 if there is no limit. */
size_t print_width(void);
/* From now on there is no limit. */
void print_wide(void);

/* Ends a line that has `used` letters already with a text, made harmless and cut to what is left, and a newline. */
void print_line_end(size_t used, const char *text);

/* Prints one message as a line of JSON. */
void print_row(const ProtobufCMessage *message);

/* Prints rows of JSON as they arrive: one array for OUTPUT_JSON, one row a line for OUTPUT_JSONL. */
struct rows {
    enum output output;
    bool any;
};
void rows_begin(struct rows *r, enum output output);
void rows_message(struct rows *r, const ProtobufCMessage *message);
void rows_text(struct rows *r, const char *json, size_t len); /* a row that is JSON already */
void rows_end(struct rows *r);

/* Writes a duration as people read it: "950 ms", "42 s", "5 min", "3 h", "2 d", or "-" if it is negative. */
const char *duration_text(int64_t ms, char ret[32]);
/* Writes how long ago that was: "7 s", and from ten seconds on as duration_text does. */
const char *age_text(uint64_t since_wall_ms, char ret[32]);
/* Writes a time in UTC: "2026-01-02T03:04:05.678Z". */
const char *wall_text(uint64_t wall_ms, char ret[32]);
/* Writes a size as people read it: "512 B", "38.2 MB", "1.1 GB". A MB has 2^20 bytes. */
const char *size_text(uint64_t bytes, char ret[24]);

#endif
