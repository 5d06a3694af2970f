/* SPDX-License-Identifier: Apache-2.0
 * Helpers for building the messages of drills. The messages have a bounded size, so an allocation that fails in an
 * arena of DRILL_ARENA_BYTES is fatal. */
#ifndef CONCLAVE_SCHEDULER_READER_DRILLS_MESSAGES_H
#define CONCLAVE_SCHEDULER_READER_DRILLS_MESSAGES_H

#include "conclave/drill.pb-c.h"
#include "wire/arena.h"

#define DRILL_ARENA_BYTES (256u << 20)

/* Sets an optional number or flag. */
#define FIELD_SET(message, field, value)                                                                               \
    do {                                                                                                               \
        (message)->field = (value);                                                                                    \
        (message)->has_##field = true;                                                                                 \
    } while (0)

/* Appends to a repeated field of strings or messages. */
#define FIELD_APPEND(arena, message, field, value)                                                                     \
    do {                                                                                                               \
        (message)->field = drill_list_grow((arena), (message)->field, (message)->n_##field);                           \
        (message)->field[(message)->n_##field++] = (value);                                                            \
    } while (0)

typedef Conclave__DrillApi__Drill DrillReport; /* a plan is a report without measurements */
typedef Conclave__DrillApi__Check DrillCheck;
typedef Conclave__Drill__Progress DrillProgress;

void *drill_alloc(struct arena *arena, size_t size);
void *drill_message_new(struct arena *arena, const ProtobufCMessageDescriptor *type);
/* Returns a copy of an array of pointers, with room for one more. */
void *drill_list_grow(struct arena *arena, const void *list, size_t count);
/* Returns valid UTF-8, shortened to what a record can store. */
char *drill_text(struct arena *arena, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
