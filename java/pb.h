/* SPDX-License-Identifier: Apache-2.0
 * Reads and writes protobuf fields by number, without a schema. Messages pass through the library as bytes, so fields
 * that it does not know are kept. Readers take any bytes, and stop at the first malformed field. */
#ifndef CONCLAVE_JAVA_PB_H
#define CONCLAVE_JAVA_PB_H

#include "base/buf.h"

struct span {
    const uint8_t *data; /* borrowed; NULL means that the field is absent */
    size_t len;
};

struct span span_of_text(const char *text);
/* The result is never absent. */
struct span span_of_buf(const struct buf *b);
bool span_equal(struct span a, struct span b);

/* Returns whether the bytes are a sequence of whole fields. It does not look into nested messages. */
bool pb_valid(struct span message);
/* Advances `rest` to the next string, bytes or message with this number. Returns false at the end. */
bool pb_next(struct span *rest, uint32_t number, struct span *ret);
/* These return the first field with this number. A missing field gives an absent span, or 0. */
struct span pb_get(struct span message, uint32_t number);
uint64_t pb_number(struct span message, uint32_t number);
double pb_double(struct span message, uint32_t number);

/* Writers report failure through `out->failed`. An absent span writes nothing. */
void pb_put(struct buf *out, uint32_t number, struct span value);
void pb_put_number(struct buf *out, uint32_t number, uint64_t value);
void pb_put_double(struct buf *out, uint32_t number, double value);
/* Turns the bytes from offset `start` on into the content of one field. */
void pb_wrap(struct buf *out, size_t start, uint32_t number);
/* Copies the fields of a message, except those whose PB_BIT is in `except`. */
void pb_copy(struct buf *out, struct span message, uint32_t except);
#define PB_BIT(number) (1u << (number))

#endif
