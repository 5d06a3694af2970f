/* SPDX-License-Identifier: Apache-2.0
 * Protobuf by hand, for the few messages that a busy cluster is made of.
 *
 * The canonical encoding is the one that protobuf-c's pack writes: fields in the order of their numbers, each at most
 * once, numbers as short as possible, nothing unknown. The reader takes nothing else. Other bytes may still be a valid
 * message, so the caller hands them to protobuf-c, which defines every message.
 *
 * fuzz_canonical checks that both read the same from all bytes that the reader takes.
 *
 * A key is field number * 8 + wire type: 0 for numbers, 2 for bytes, text and messages. The reader's are below 128, so
 * that each is one byte. Nothing allocates; nothing is read behind `end`. */
#ifndef CONCLAVE_WIRE_CANONICAL_H
#define CONCLAVE_WIRE_CANONICAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define CANONICAL_TEXT_MAX   255u /* bytes of a text; longer ones are for protobuf-c */
#define CANONICAL_VARINT_MAX 10u
#define CANONICAL_FIELD_MAX  12u /* bytes of a number with its key (fields up to 2,047), or of a key with a length */

/* ---- reading ---- */

/* A position in a message. After a fault `bad` is set, and everything reads as 0 or empty. */
struct canonical {
    const uint8_t *p, *end;
    bool bad;
};

struct canonical_number {
    uint64_t value;
    size_t len; /* of its bytes; 0: they are no number, or could be shorter */
};
/* The number at the beginning of these bytes, of which there is at least one. */
struct canonical_number canonical_number_at(const uint8_t *p, const uint8_t *end);

static inline uint64_t canonical_varint(struct canonical *c) {
    if (!c->bad && c->p != c->end) {
        if (*c->p < 0x80) return *c->p++; /* as most are */
        struct canonical_number number = canonical_number_at(c->p, c->end);
        c->p += number.len;
        if (number.len > 0) return number.value;
    }
    c->bad = true;
    return 0;
}

static inline bool canonical_next(const struct canonical *c, uint8_t key) {
    return !c->bad && c->p != c->end && *c->p == key;
}

/* Takes the key if it is the next. */
static inline bool canonical_has(struct canonical *c, uint8_t key) {
    if (!canonical_next(c, key)) return false;
    c->p++;
    return true;
}

static inline bool canonical_bool(struct canonical *c) {
    uint64_t value = canonical_varint(c);
    if (value > 1) c->bad = true;
    return value == 1;
}

static inline void canonical_key(struct canonical *c, uint8_t key) {
    if (!canonical_has(c, key)) c->bad = true;
}

static inline uint64_t canonical_u64(struct canonical *c, uint8_t key) {
    canonical_key(c, key);
    return canonical_varint(c);
}

static inline uint32_t canonical_u32(struct canonical *c, uint8_t key) {
    uint64_t value = canonical_u64(c, key);
    if (value > UINT32_MAX) c->bad = true;
    return (uint32_t)value;
}

/* Returns the content of a field of bytes, borrowed from the message; NULL with length 0 when it is bad. */
static inline const uint8_t *canonical_bytes(struct canonical *c, uint8_t key, size_t *ret_len) {
    canonical_key(c, key);
    uint64_t len = canonical_varint(c);
    if (len > (size_t)(c->end - c->p)) c->bad = true;
    *ret_len = c->bad ? 0 : (size_t)len;
    const uint8_t *at = c->bad ? NULL : c->p;
    c->p += *ret_len;
    return at;
}

/* ASCII without NUL: eight bytes at a time, each without its highest bit and not zero. The last eight may overlap those
 * before. */
static inline bool canonical_plain(const uint8_t *p, size_t len) {
    const uint64_t ones = UINT64_C(0x0101010101010101), tops = ones << 7;
    uint64_t wrong = 0, word;
    for (size_t at = 0; len >= 8 && at < len; at += 8) {
        memcpy(&word, p + (at < len - 8 ? at : len - 8), 8);
        wrong |= (word | (word - ones)) & tops;
    }
    for (size_t at = 0; len < 8 && at < len; at++)
        wrong |= (uint64_t)(p[at] == 0) | (uint64_t)(p[at] & 0x80);
    return wrong == 0;
}

/* Copies a text, ends it with a NUL and returns its length. Only ASCII without NUL, which needs no further test. */
static inline size_t canonical_text(struct canonical *c, uint8_t key, char ret[CANONICAL_TEXT_MAX + 1]) {
    size_t len;
    const uint8_t *at = canonical_bytes(c, key, &len);
    if (len > CANONICAL_TEXT_MAX || (!c->bad && !canonical_plain(at, len))) c->bad = true;
    if (c->bad) len = 0;
    if (len > 0) memcpy(ret, at, len);
    ret[len] = '\0';
    return len;
}

/* Returns the position at the beginning of a nested message. */
static inline struct canonical canonical_inside(struct canonical *c, uint8_t key) {
    size_t len;
    const uint8_t *at = canonical_bytes(c, key, &len);
    return (struct canonical){.p = at, .end = at ? at + len : NULL, .bad = c->bad};
}

/* Whether all of it was read and good. */
static inline bool canonical_done(const struct canonical *c) {
    return !c->bad && c->p == c->end;
}

/* ---- writing: each returns where the next goes; the caller has made room ---- */

static inline size_t canonical_varint_size(uint64_t value) {
    size_t n = 1;
    for (; value >= 0x80; value >>= 7)
        n++;
    return n;
}

/* Of a field of `len` bytes, with its length and a key of one byte. */
static inline size_t canonical_field_size(size_t len) {
    return 1 + canonical_varint_size(len) + len;
}

static inline uint8_t *canonical_put_varint(uint8_t *p, uint64_t value) {
    for (; value >= 0x80; value >>= 7)
        *p++ = (uint8_t)(value | 0x80);
    *p++ = (uint8_t)value;
    return p;
}

static inline uint8_t *canonical_put_number(uint8_t *p, uint32_t key, uint64_t value) {
    return canonical_put_varint(canonical_put_varint(p, key), value);
}

static inline uint8_t *canonical_put_bytes(uint8_t *p, uint32_t key, const void *data, size_t len) {
    p = canonical_put_number(p, key, len);
    if (len > 0) memcpy(p, data, len);
    return p + len;
}

#endif
