/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/message_write.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "wire/json.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"

#define VARINT_BYTES_MAX 10
#define ARENA_BYTES_MAX  (8u << 20)
#define NS_PER_MS        1000000

static size_t varint_make(uint64_t value, uint8_t ret[VARINT_BYTES_MAX]) {
    size_t n = 0;
    for (; value >= 0x80; value >>= 7)
        ret[n++] = (uint8_t)(value | 0x80);
    ret[n++] = (uint8_t)value;
    return n;
}

static void varint_append(struct buf *out, uint64_t value) {
    uint8_t bytes[VARINT_BYTES_MAX];
    (void)buf_append(out, bytes, varint_make(value, bytes));
}

/* A length stands before its content, and is known only behind it. */
static void insert(struct buf *out, size_t at, const void *data, size_t len) {
    if (!buf_reserve(out, len)) return;
    memmove(out->data + at + len, out->data + at, out->len - at);
    memcpy(out->data + at, data, len);
    out->len += len;
}

static bool is_json(const struct message_writer *w) {
    return w->encoding == ENCODING_JSON;
}

static void list_end(struct message_writer *w) {
    if (w->levels[w->depth].list) json_end_array(&w->json);
    w->levels[w->depth].list = NULL;
}

/* Writes what stands before a value. */
static const ProtobufCFieldDescriptor *key_write(struct message_writer *w, const char *name, ProtobufCWireType wire) {
    struct message_level *level = &w->levels[w->depth];
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(level->type, name);
    CHECK(field);
    if (!is_json(w)) {
        varint_append(w->out, (uint64_t)field->id << 3 | wire);
    } else if (field != level->list) {
        list_end(w);
        json_key(&w->json, name);
        if (field->label == PROTOBUF_C_LABEL_REPEATED) level->list = field;
        if (level->list) json_begin_array(&w->json);
    }
    return field;
}

static void level_begin(struct message_writer *w, const ProtobufCMessageDescriptor *type) {
    w->levels[w->depth] = (struct message_level){.type = type, .begin = w->out->len};
    if (is_json(w)) json_begin_object(&w->json);
}

static void level_end(struct message_writer *w) {
    list_end(w);
    if (is_json(w)) json_end_object(&w->json);
}

void message_begin(struct message_writer *w, const ProtobufCMessageDescriptor *type, enum encoding encoding,
                   struct buf *out) {
    *w = (struct message_writer){.out = out, .encoding = encoding};
    json_writer_init(&w->json, out);
    level_begin(w, type);
}

void message_end(struct message_writer *w) {
    while (w->depth > 0)
        field_close(w);
    level_end(w);
}

void message_end_record(struct message_writer *w) {
    char line[24];
    message_end(w);
    int len = snprintf(line, sizeof line, "%zu\n", w->out->len - w->levels[0].begin);
    insert(w->out, w->levels[0].begin, line, (size_t)len);
}

const ProtobufCFieldDescriptor *field_of_type(const ProtobufCMessageDescriptor *message, const char *type) {
    for (unsigned i = 0; i < message->n_fields; i++)
        if (!strcasecmp(message->fields[i].name, type)) return &message->fields[i];
    return NULL;
}

void message_open_type(struct message_writer *w, const char *type) {
    const ProtobufCFieldDescriptor *body = field_of_type(w->levels[w->depth].type, type);
    field_enum(w, "type", type);
    if (body) field_open(w, body->name);
}

void field_open(struct message_writer *w, const char *name) {
    const ProtobufCFieldDescriptor *field = key_write(w, name, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    CHECK(field->type == PROTOBUF_C_TYPE_MESSAGE && w->depth + 1 < MESSAGE_DEPTH_MAX);
    w->depth++;
    level_begin(w, field->descriptor);
}

void field_close(struct message_writer *w) {
    uint8_t length[VARINT_BYTES_MAX];
    CHECK(w->depth > 0);
    level_end(w);
    size_t begin = w->levels[w->depth--].begin;
    if (!is_json(w)) insert(w->out, begin, length, varint_make(w->out->len - begin, length));
}

void field_message(struct message_writer *w, const char *name, const void *message) {
    const ProtobufCMessage *m = message;
    if (!m) {
        w->out->failed = true;
        return;
    }
    const ProtobufCFieldDescriptor *field = key_write(w, name, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    CHECK(field->descriptor == m->descriptor);
    if (is_json(w)) {
        json_message(&w->json, m, JSON_ANY_DOUBLE);
        return;
    }
    varint_append(w->out, protobuf_c_message_get_packed_size(m));
    (void)protobuf_print(m, w->out);
}

void field_bytes(struct message_writer *w, const char *name, const void *data, size_t len) {
    ProtobufCType type = key_write(w, name, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)->type;
    CHECK(type == PROTOBUF_C_TYPE_STRING || type == PROTOBUF_C_TYPE_BYTES);
    if (!is_json(w)) {
        varint_append(w->out, len);
        (void)buf_append(w->out, data, len);
    } else if (type == PROTOBUF_C_TYPE_STRING) {
        json_string_len(&w->json, data, len);
    } else {
        json_raw(&w->json, "", 0); /* counts as the value, which follows */
        (void)json_append_base64(w->out, data, len);
    }
}

void field_string(struct message_writer *w, const char *name, const char *text) {
    field_bytes(w, name, text, strlen(text));
}

void field_number(struct message_writer *w, const char *name, uint64_t value) {
    ProtobufCType type = key_write(w, name, PROTOBUF_C_WIRE_TYPE_VARINT)->type;
    CHECK(type == PROTOBUF_C_TYPE_BOOL || type == PROTOBUF_C_TYPE_INT32 || type == PROTOBUF_C_TYPE_UINT32 ||
          type == PROTOBUF_C_TYPE_INT64 || type == PROTOBUF_C_TYPE_UINT64);
    if (!is_json(w))
        varint_append(w->out, value);
    else if (type == PROTOBUF_C_TYPE_BOOL)
        json_bool(&w->json, value != 0);
    else
        json_u64(&w->json, value);
}

void field_double(struct message_writer *w, const char *name, double value) {
    uint64_t bits;
    ProtobufCType type = key_write(w, name, PROTOBUF_C_WIRE_TYPE_64BIT)->type;
    CHECK(type == PROTOBUF_C_TYPE_DOUBLE);
    memcpy(&bits, &value, sizeof bits);
    if (is_json(w))
        json_double(&w->json, value);
    else
        (void)buf_append_u64(w->out, bits);
}

void field_enum(struct message_writer *w, const char *name, const char *value) {
    const ProtobufCFieldDescriptor *field = key_write(w, name, PROTOBUF_C_WIRE_TYPE_VARINT);
    CHECK(field->type == PROTOBUF_C_TYPE_ENUM);
    const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value_by_name(field->descriptor, value);
    CHECK(known);
    if (is_json(w))
        json_string(&w->json, value);
    else
        varint_append(w->out, (uint64_t)known->value);
}

void field_id(struct message_writer *w, const char *name, const char *id) {
    field_open(w, name);
    field_string(w, "value", id);
    field_close(w);
}

void field_time(struct message_writer *w, const char *name, uint64_t ms) {
    field_open(w, name);
    field_number(w, "nanoseconds", ms < INT64_MAX / NS_PER_MS ? ms * NS_PER_MS : INT64_MAX);
    field_close(w);
}

void field_resources(struct message_writer *w, const char *name, const struct resources *resources, const char *role) {
    struct arena arena;
    Mesos__V1__Resource **list = NULL;
    size_t n = 0;
    arena_init(&arena, ARENA_BYTES_MAX);
    if (resources_to_mesos(resources, role, &arena, &n, &list)) w->out->failed = true;
    for (size_t i = 0; i < n; i++)
        field_message(w, name, list[i]);
    arena_done(&arena);
}
