/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/convert/record_writer.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/snapshot.h"
#include "wire/canonical.h"

void writer_init(struct record_writer *w) {
    *w = (struct record_writer){0};
    buf_init(&w->plain, SNAPSHOT_RECORD_MAX);
    buf_init(&w->hashed, SNAPSHOT_RECORD_MAX);
}

void writer_done(struct record_writer *w) {
    buf_done(&w->plain);
    buf_done(&w->hashed);
}

void writer_begin(struct record_writer *w, enum record_kind kind) {
    w->kind = kind;
    w->next = record_fields(kind);
    buf_clear(&w->plain);
    buf_clear(&w->hashed);
}

static const struct record_field *field_take(struct record_writer *w, const char *name) {
    while (w->next->number && strcmp(w->next->name, name) != 0)
        w->next++;
    CHECK(w->next->number);
    return w->next++;
}

static void varint_put(struct buf *b, uint64_t value) {
    uint8_t bytes[CANONICAL_VARINT_MAX];
    (void)buf_append(b, bytes, (size_t)(canonical_put_varint(bytes, value) - bytes));
}

static void content_put(struct buf *b, uint32_t number, const void *data, size_t len) {
    varint_put(b, number << 3 | 2);
    varint_put(b, len);
    (void)buf_append(b, data, len);
}

static void hash_bytes(struct hash128 hash, uint8_t ret[16]) {
    store_u64(ret, hash.lo);
    store_u64(ret + 8, hash.hi);
}

void writer_number(struct record_writer *w, const char *name, uint64_t value) {
    const struct record_field *f = field_take(w, name);
    if (value == 0 && f->kind != FIELD_REASON && f->kind != FIELD_KILL_GRACE) return;
    varint_put(&w->plain, f->number << 3);
    varint_put(&w->plain, value);
    varint_put(&w->hashed, f->number << 3);
    varint_put(&w->hashed, value);
}

static bool is_message(enum field_kind kind) {
    return kind == FIELD_AGENT_INFO || kind == FIELD_FRAMEWORK_INFO || kind == FIELD_TASK_INFO ||
           kind == FIELD_TASK_STATUS || kind == FIELD_TASK_VIEW;
}

void writer_bytes(struct record_writer *w, const char *name, ProtobufCBinaryData bytes) {
    static const uint8_t zero[16];
    const struct record_field *f = field_take(w, name);
    uint8_t hash[16];
    if (bytes.len == 0 && f->kind != FIELD_REASON_TEXT) return;
    if (f->kind == FIELD_BYTES16 && bytes.len == sizeof zero && !memcmp(bytes.data, zero, sizeof zero)) return;
    content_put(&w->plain, f->number, bytes.data, bytes.len);
    if (is_message(f->kind)) {
        hash_bytes(hash128_of(bytes.data, bytes.len), hash);
        bytes = (ProtobufCBinaryData){sizeof hash, hash};
    }
    content_put(&w->hashed, f->number, bytes.data, bytes.len);
}

void writer_text(struct record_writer *w, const char *name, const char *text) {
    writer_bytes(w, name, (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text});
}

void writer_list_number(struct buf *list, uint64_t value) {
    varint_put(list, value);
}

void writer_list_text(struct buf *list, const char *text) {
    content_put(list, 1, text, strlen(text));
}

uint32_t writer_end(struct record_writer *w, struct buf *ret) {
    (void)buf_append_byte(&w->hashed, (uint8_t)w->kind);
    if (w->plain.failed || w->hashed.failed) ret->failed = true;
    (void)buf_append_byte(ret, (uint8_t)w->kind);
    (void)buf_append_u32(ret, (uint32_t)w->plain.len);
    (void)buf_append(ret, w->plain.data, w->plain.len);
    w->sum = hash128_add(w->sum, hash128_of(w->hashed.data, w->hashed.len));
    w->count++;
    return bounds_count(w->kind, w->plain.len);
}

void writer_finish(struct record_writer *w, struct buf *ret) {
    uint8_t hash[16];
    hash_bytes(w->sum, hash);
    writer_begin(w, RECORD_END);
    writer_number(w, "records", w->count);
    writer_bytes(w, "hash", (ProtobufCBinaryData){sizeof hash, hash});
    (void)writer_end(w, ret);
}
