/* SPDX-License-Identifier: Apache-2.0
 * Writes the bytes of a state (scheduler/state/snapshot.h) field by field, without a state in memory. So records that
 * nobody has checked yet meet nothing but state_restore, which trusts none of them. Pure.
 *
 * Fields are named as in scheduler/state/records.h, and must be given in the order of its rows. */
#ifndef CONCLAVE_CLI_CONVERT_RECORD_WRITER_H
#define CONCLAVE_CLI_CONVERT_RECORD_WRITER_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/hash.h"
#include "scheduler/state/records.h"

struct record_writer {               /* private */
    const struct record_field *next; /* the rows that may still come */
    enum record_kind kind;
    struct buf plain, hashed; /* the record as it is stored, and as it is hashed */
    struct hash128 sum;       /* of all records so far */
    uint64_t count;
};

void writer_init(struct record_writer *w);
void writer_done(struct record_writer *w);

void writer_begin(struct record_writer *w, enum record_kind kind);
/* What is 0 or empty is left out, except in the optional fields: give those only if they are set. */
void writer_number(struct record_writer *w, const char *name, uint64_t value);
void writer_text(struct record_writer *w, const char *name, const char *text);
void writer_bytes(struct record_writer *w, const char *name, ProtobufCBinaryData bytes);
/* Each appends one item to a list, which writer_bytes then takes. */
void writer_list_number(struct buf *list, uint64_t value);
void writer_list_text(struct buf *list, const char *text);
/* Appends the record to `ret`, and returns what it counts for against the bounds of the state. A record that is too
 * large sets ret->failed. */
uint32_t writer_end(struct record_writer *w, struct buf *ret);

/* Appends the last record, with the number and the hash of all others. */
void writer_finish(struct record_writer *w, struct buf *ret);

#endif
