/* SPDX-License-Identifier: Apache-2.0
 * Shows records of the state as JSON, as one line, or as the differences between two of them. Everything follows from
 * the tables of scheduler/state/records.h, so that a new field needs no change here. Pure. */
#ifndef CONCLAVE_CLI_LOG_RECORDS_H
#define CONCLAVE_CLI_LOG_RECORDS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "scheduler/state/state.h"

enum record_style {
    STYLE_EXACT,    /* numbers, and the length and checksum of bytes */
    STYLE_BRIEF,    /* the same without checksums; scripts read this from a table in a pipe */
    STYLE_READABLE, /* as readable.h writes them, for a terminal */
};

struct record {
    enum record_kind kind;
    uint64_t number;
    const uint8_t *data; /* borrowed; NULL when there is no record */
    size_t len;
};

/* Reads "task" or "tasks". ERR_NOT_FOUND: no kind has that name. */
int record_kind_parse(const char *text, enum record_kind *ret);

/* Returns the value of the field with this name. It is empty if the record or its kind has none. */
struct record_value record_field_value(const struct record *record, const char *name);
/* Returns whether the text is the record's number, with or without "#", or its name or host name. */
bool record_is_called(const struct record *record, const char *text);

/* Returns the type of the message that such a field holds as bytes, or NULL. */
const ProtobufCMessageDescriptor *record_message_type(enum field_kind kind);

/* Appends the id of an agent, framework or task, or "" for another record, with a terminator. */
void record_id(const struct record *record, struct buf *ret);
/* Appends {"kind":"task","number":7,"record":{...}}. Mesos messages, which the state keeps as bytes, follow as JSON. */
int record_json(const struct state *state, const struct record *record, struct buf *ret);
/* Appends the most important fields in one line, for a table. */
int record_summary(const struct record *record, bool readable, struct buf *ret);

/* Hashes of secrets and sealed values are hidden in every style. */
struct record_listener {
    void (*on_change)(void *ctx, const char *field, const char *before, const char *after);
    void *ctx;
    enum record_style style;
};
/* Tells each field that differs. One of the records may be missing. `before` or `after` is NULL where the record or an
 * optional field is missing. Texts are borrowed. */
void record_diff(const struct record *before, const struct record *after, struct record_listener listener);

#endif
