/* SPDX-License-Identifier: Apache-2.0
 * Writes the values in commands and records for people: names in place of codes, times and durations in place of
 * milliseconds, and contents in place of packed messages. Credentials in texts are hidden. Pure. */
#ifndef CONCLAVE_CLI_LOG_READABLE_H
#define CONCLAVE_CLI_LOG_READABLE_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "base/buf.h"
#include "cli/log/records.h"

/* Returns how many values the field has, and sets *ret to their array. */
size_t field_values(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f, const void **ret);
/* Returns value i of an unsigned, boolean or enumerated field, and 0 for other types. */
uint64_t field_unsigned(const ProtobufCFieldDescriptor *f, const void *values, size_t i);

/* Appends value i of a field. A message appears as its fields that are set, and bytes only as their length. */
void readable_value(const ProtobufCFieldDescriptor *f, const void *values, size_t i, struct buf *ret);
/* Appends the name of a code in a field of a record kind, such as "drill" and "phase". False: it has no name. */
bool readable_code(const char *kind, const char *field, uint64_t code, struct buf *ret);
/* Appends a field of a record. False: nothing was appended, because the plain form is the best one. */
bool readable_field(const struct record *record, const struct record_field *field, struct buf *ret);

#endif
