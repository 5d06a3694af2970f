/* SPDX-License-Identifier: Apache-2.0
 * Builds protobuf messages of a bounded size in an arena. The caller chooses a limit for the arena that such a message
 * cannot reach, so an allocation that fails is fatal. */
#ifndef CONCLAVE_WIRE_BUILDER_MESSAGE_BUILDER_H
#define CONCLAVE_WIRE_BUILDER_MESSAGE_BUILDER_H

#include "wire/arena.h"

/* Sets an optional number or flag. */
#define FIELD_SET(message, field, value)                                                                               \
    do {                                                                                                               \
        (message)->field = (value);                                                                                    \
        (message)->has_##field = true;                                                                                 \
    } while (0)

/* Appends to a repeated field of strings or messages. Each call copies the list, so keep it short. */
#define FIELD_APPEND(arena, message, field, value)                                                                     \
    do {                                                                                                               \
        (message)->field = builder_list_grow((arena), (message)->field, (message)->n_##field);                         \
        (message)->field[(message)->n_##field++] = (value);                                                            \
    } while (0)

void *builder_alloc(struct arena *arena, size_t size);
void *builder_message(struct arena *arena, const ProtobufCMessageDescriptor *type);
/* Returns a copy of an array of pointers, with room for one more. */
void *builder_list_grow(struct arena *arena, const void *list, size_t count);
/* Returns valid UTF-8, shortened to what a record can store. */
char *builder_text(struct arena *arena, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
ProtobufCBinaryData builder_pack(struct arena *arena, const ProtobufCMessage *message);

#endif
