/* SPDX-License-Identifier: Apache-2.0 */
#include "pb.h"

#include "wire/canonical.h"

enum { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

struct field {
    uint64_t key, value;
    struct span content;
};

struct span span_of_text(const char *text) {
    return (struct span){(const uint8_t *)text, strlen(text)};
}

struct span span_of_buf(const struct buf *b) {
    return b->data ? (struct span){b->data, b->len} : span_of_text("");
}

bool span_equal(struct span a, struct span b) {
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static bool field_read(struct span *rest, struct field *ret) {
    if (rest->len == 0) return false;
    struct canonical c = {.p = rest->data, .end = rest->data + rest->len};
    uint64_t key = canonical_varint(&c), value = 0, len = 0;
    switch (key & 7) {
    case WIRE_VARINT:
        value = canonical_varint(&c);
        break;
    case WIRE_BYTES:
        len = canonical_varint(&c);
        break;
    case WIRE_FIXED64:
        len = 8;
        break;
    case WIRE_FIXED32:
        len = 4;
        break;
    default:
        return false;
    }
    size_t left = (size_t)(c.end - c.p);
    if (c.bad || key < 8 || len > left) return false;
    *ret = (struct field){key, value, {c.p, len}};
    *rest = (struct span){c.p + len, left - len};
    return true;
}

static bool field_find(struct span *rest, uint32_t key, struct field *ret) {
    while (field_read(rest, ret))
        if (ret->key == key) return true;
    return false;
}

bool pb_valid(struct span message) {
    for (struct field field; message.len > 0;)
        if (!field_read(&message, &field)) return false;
    return true;
}

bool pb_next(struct span *rest, uint32_t number, struct span *ret) {
    struct field field;
    if (!field_find(rest, number << 3 | WIRE_BYTES, &field)) return false;
    *ret = field.content;
    return true;
}

struct span pb_get(struct span message, uint32_t number) {
    struct span found = {0};
    (void)pb_next(&message, number, &found);
    return found;
}

uint64_t pb_number(struct span message, uint32_t number) {
    struct field field;
    return field_find(&message, number << 3 | WIRE_VARINT, &field) ? field.value : 0;
}

double pb_double(struct span message, uint32_t number) {
    struct field field;
    uint64_t bits = field_find(&message, number << 3 | WIRE_FIXED64, &field) ? load_u64(field.content.data) : 0;
    double value;
    memcpy(&value, &bits, sizeof value);
    return value;
}

static void put_varint(struct buf *out, uint64_t value) {
    uint8_t bytes[CANONICAL_VARINT_MAX];
    (void)buf_append(out, bytes, (size_t)(canonical_put_varint(bytes, value) - bytes));
}

void pb_put(struct buf *out, uint32_t number, struct span value) {
    if (!value.data) return;
    put_varint(out, number << 3 | WIRE_BYTES);
    put_varint(out, value.len);
    (void)buf_append(out, value.data, value.len);
}

void pb_put_number(struct buf *out, uint32_t number, uint64_t value) {
    put_varint(out, number << 3 | WIRE_VARINT);
    put_varint(out, value);
}

void pb_put_double(struct buf *out, uint32_t number, double value) {
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    put_varint(out, number << 3 | WIRE_FIXED64);
    (void)buf_append_u64(out, bits);
}

void pb_wrap(struct buf *out, size_t start, uint32_t number) {
    uint8_t head[2 * CANONICAL_VARINT_MAX];
    size_t len = out->len - start;
    size_t head_len = (size_t)(canonical_put_number(head, number << 3 | WIRE_BYTES, len) - head);
    if (buf_append(out, head, head_len)) return;
    memmove(out->data + start + head_len, out->data + start, len);
    memcpy(out->data + start, head, head_len);
}

void pb_copy(struct buf *out, struct span message, uint32_t except) {
    struct field field;
    for (const uint8_t *start = message.data; field_read(&message, &field); start = message.data) {
        uint64_t number = field.key >> 3;
        if (number >= 32 || !(except & PB_BIT(number))) (void)buf_append(out, start, (size_t)(message.data - start));
    }
}
