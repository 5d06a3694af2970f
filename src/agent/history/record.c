/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/history/record.h"

#include <string.h>

#include "agent/common/sealed.h"
#include "base/check.h"
#include "wire/names.h"

#define MAGIC          "CNH1"
#define BODY_BYTES_MAX (256u << 10)
#define POSITION_MAX   (UINT64_C(1) << 36) /* keeps every time in milliseconds below 2^64 */

_Static_assert(USAGE_METRICS <= 64, "the presence mask has 64 bits");

static int role_byte_rank(char c) {
    if (c == '/') return 1;
    return c ? (uint8_t)c + 1 : 0;
}

int series_key_compare(const struct series_key *a, const struct series_key *b) {
    size_t i = 0;
    while (a->role[i] && a->role[i] == b->role[i])
        i++;
    if (a->role[i] != b->role[i]) return role_byte_rank(a->role[i]) - role_byte_rank(b->role[i]);
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    return strcmp(a->name, b->name);
}

static void varint_append(struct buf *out, uint64_t value) {
    uint8_t bytes[10];
    size_t len = 0;
    for (; value >= 0x80; value >>= 7)
        bytes[len++] = (uint8_t)(value | 0x80);
    bytes[len++] = (uint8_t)value;
    (void)buf_append(out, bytes, len);
}

void history_record_append(struct buf *out, const struct series_key *key, uint32_t width_s,
                           const struct history_sample *samples, size_t count) {
    static const uint8_t head[SEALED_HEAD];
    const size_t start = out->len;
    uint64_t position = 0;
    CHECK(width_s > 0 && width_s <= HISTORY_HOUR_S);
    (void)buf_append(out, head, sizeof head);
    (void)buf_append_byte(out, (uint8_t)key->kind);
    (void)buf_append(out, key->role, strlen(key->role) + 1);
    (void)buf_append(out, key->name, strlen(key->name) + 1);
    varint_append(out, width_s);
    for (const struct history_sample *s = samples; s < samples + count; s++) {
        uint64_t present = 0;
        CHECK(s->start_s / width_s >= position);
        varint_append(out, s->start_s / width_s - position);
        position = s->start_s / width_s;
        for (unsigned m = 0; m < USAGE_METRICS; m++)
            if (s->totals[m]) present |= UINT64_C(1) << m;
        varint_append(out, present);
        for (unsigned m = 0; m < USAGE_METRICS; m++)
            if (s->totals[m]) varint_append(out, s->totals[m]);
    }
    if (out->failed)
        out->len = start;
    else
        sealed_close(out->data + start, out->len - start, load_u32(MAGIC));
}

static bool varint_take(struct history_record *r, uint64_t *ret) {
    *ret = 0;
    for (unsigned shift = 0; shift < 64 && r->at < r->end; shift += 7) {
        uint8_t byte = *r->at++;
        *ret |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) return true;
    }
    return false;
}

static bool text_take(struct history_record *r, const char **ret) {
    const uint8_t *end = memchr(r->at, '\0', (size_t)(r->end - r->at));
    if (!end || end - r->at > ID_BYTES_MAX) return false;
    *ret = (const char *)r->at;
    r->at = end + 1;
    return true;
}

static bool body_parse(const uint8_t *body, size_t len, struct history_record *ret) {
    uint64_t width_s;
    if (len == 0 || body[0] >= SERIES_KINDS) return false;
    *ret = (struct history_record){.key.kind = body[0], .at = body + 1, .end = body + len};
    if (!text_take(ret, &ret->key.role) || !text_take(ret, &ret->key.name) || !varint_take(ret, &width_s)) return false;
    ret->width_s = (uint32_t)width_s;
    return width_s > 0 && width_s <= HISTORY_HOUR_S;
}

bool history_record_next(const uint8_t *data, size_t len, size_t *offset, struct history_record *ret) {
    while (*offset + SEALED_HEAD <= len) {
        const uint8_t *head = data + *offset;
        const size_t body_len = load_u32(head + 4);
        if (load_u32(head) != load_u32(MAGIC) || body_len > BODY_BYTES_MAX || body_len > len - *offset - SEALED_HEAD ||
            sealed_check(head, SEALED_HEAD + body_len, load_u32(MAGIC), NULL) != 0) {
            (*offset)++;
            continue;
        }
        *offset += SEALED_HEAD + body_len;
        if (body_parse(head + SEALED_HEAD, body_len, ret)) return true;
    }
    return false;
}

bool history_sample_next(struct history_record *record, struct history_sample *ret) {
    uint64_t distance, present, value;
    if (!varint_take(record, &distance) || distance > POSITION_MAX - record->position) return false;
    if (!varint_take(record, &present)) return false;
    record->position += distance;
    *ret = (struct history_sample){.start_s = record->position * record->width_s};
    for (; present; present &= present - 1) {
        const int metric = __builtin_ctzll(present);
        if (!varint_take(record, &value)) return false;
        if (metric < USAGE_METRICS) ret->totals[metric] = value;
    }
    return true;
}
