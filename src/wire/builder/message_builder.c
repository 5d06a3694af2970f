/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/builder/message_builder.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "wire/utf8.h"

#define TEXT_BYTES 640

void *builder_alloc(struct arena *arena, size_t size) {
    void *memory = arena_alloc(arena, size);
    CHECK(memory);
    return memset(memory, 0, size);
}

void *builder_message(struct arena *arena, const ProtobufCMessageDescriptor *type) {
    void *message = builder_alloc(arena, type->sizeof_message);
    protobuf_c_message_init(type, message);
    return message;
}

void *builder_list_grow(struct arena *arena, const void *list, size_t count) {
    void *grown = builder_alloc(arena, (count + 1) * sizeof(void *));
    return count ? memcpy(grown, list, count * sizeof(void *)) : grown;
}

char *builder_text(struct arena *arena, const char *fmt, ...) {
    char text[TEXT_BYTES];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, TEXT_BYTES, fmt, ap);
    va_end(ap);
    const size_t size = strlen(utf8_repair(text)) + 1;
    return memcpy(builder_alloc(arena, size), text, size);
}

ProtobufCBinaryData builder_pack(struct arena *arena, const ProtobufCMessage *message) {
    uint8_t *data = builder_alloc(arena, protobuf_c_message_get_packed_size(message));
    return (ProtobufCBinaryData){.len = protobuf_c_message_pack(message, data), .data = data};
}
