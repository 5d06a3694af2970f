/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/drills/messages.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "wire/utf8.h"

#define TEXT_BYTES 640

void *drill_alloc(struct arena *arena, size_t size) {
    void *memory = arena_alloc(arena, size);
    CHECK(memory);
    return memset(memory, 0, size);
}

void *drill_message_new(struct arena *arena, const ProtobufCMessageDescriptor *type) {
    void *message = drill_alloc(arena, type->sizeof_message);
    protobuf_c_message_init(type, message);
    return message;
}

void *drill_list_grow(struct arena *arena, const void *list, size_t count) {
    void *grown = drill_alloc(arena, (count + 1) * sizeof(void *));
    return count ? memcpy(grown, list, count * sizeof(void *)) : grown;
}

char *drill_text(struct arena *arena, const char *fmt, ...) {
    char *text = drill_alloc(arena, TEXT_BYTES);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, TEXT_BYTES, fmt, ap);
    va_end(ap);
    return utf8_repair(text);
}
