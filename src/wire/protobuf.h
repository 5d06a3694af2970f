/* SPDX-License-Identifier: Apache-2.0
 * Binary protobuf from untrusted senders. protobuf-c's own unpack recurses without bound and takes any bytes for text.
 * So the bytes are walked with the descriptor first. Messages nest at most PROTOBUF_DEPTH_MAX deep, lengths are inside
 * their message, and wire types are the schema's. Strings are valid UTF-8 without NUL, required fields are there, and
 * no singular message is given twice.
 * Pure: no I/O, no clock. A schema must have at most 256 fields a message. */
#ifndef CONCLAVE_WIRE_PROTOBUF_H
#define CONCLAVE_WIRE_PROTOBUF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "base/err.h"
#include "wire/arena.h"

#define PROTOBUF_DEPTH_MAX 64

enum protobuf_flag {
    /* Refuse fields and enum values that the schema does not have with ERR_INCOMPATIBLE: a replica must stop at what it
     * does not know. Without it unknown fields are kept aside, and unknown enum values leave optional fields unset. */
    PROTOBUF_REFUSE_UNKNOWN = 1,
};

/* Walks the bytes only. ERR_PARSE with the path of the field, or ERR_INCOMPATIBLE. `err` may be NULL. */
int protobuf_check(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len, unsigned flags,
                   struct err *err);
/* Checks, then unpacks into the arena; the message lives as long as the arena. Adds ERR_LIMIT, ERR_NOMEM. */
int protobuf_parse(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len, unsigned flags,
                   struct arena *arena, ProtobufCMessage **ret, struct err *err);
/* The same for bytes that were checked before they were kept. Returns the message, or NULL on any error. */
void *protobuf_load(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len, struct arena *arena);
/* Appends the packed message; returns what buf_append says. */
int protobuf_print(const ProtobufCMessage *message, struct buf *ret);
/* True if the tree holds a field or an enum value that its schema does not know. Recursion is bounded as above. */
bool protobuf_has_unknown(const ProtobufCMessage *message);

#endif
