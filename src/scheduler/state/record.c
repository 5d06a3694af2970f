/* SPDX-License-Identifier: Apache-2.0
 * The bytes of records, written, read and hashed as the tables of records.h say. What a kind of field is in bytes
 * stands here, once for all records.
 *
 * The hash covers the same bytes, with each Mesos message replaced by its own hash. So a task's 64 KiB view is not
 * hashed again when its state changes. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/config.h"
#include "scheduler/state/state_private.h"
#include "wire/canonical.h"

/* A field number that is used twice becomes a duplicate case, and does not compile. A table needs no other check. */
#define RECORD_CASE(tag, name, ...) case tag:
#define RECORD_NUMBERS(kind, kind_name, fields, type, ...)                                                             \
    static inline bool fields##_has(uint32_t number) {                                                                 \
        switch (number) { fields##_RECORD(RECORD_CASE) return true; }                                                  \
        return false;                                                                                                  \
    }
RECORDS(RECORD_NUMBERS)
#undef RECORD_NUMBERS

/* ---- writing ---- */

#define FIXED_MAX 1024 /* more than all fields of one record that have a bounded size */

struct packer {
    const struct state *state;
    struct scratch *scratch;
    uint8_t *at, *end; /* there is always room for FIXED_MAX bytes */
    bool hashed;
    int64_t replaced; /* bytes saved by writing hashes in place of messages */
};

static void room_more(struct packer *p, size_t len) {
    size_t used = (size_t)(p->at - p->scratch->data);
    p->at = scratch_grow(p->scratch, used, 2 * (used + len + FIXED_MAX)) + used;
    p->end = p->scratch->data + p->scratch->cap;
}

/* Makes room for `len` bytes besides. */
static inline void room(struct packer *p, size_t len) {
    if ((size_t)(p->end - p->at) < len + FIXED_MAX) room_more(p, len);
}

/* All numbers of fields are below 2,048, and known when this is compiled. */
static inline uint8_t *key_put(uint8_t *at, uint32_t key) {
    if (key >= 0x80) *at++ = (uint8_t)(key | 0x80);
    *at++ = (uint8_t)(key >= 0x80 ? key >> 7 : key);
    return at;
}

static inline void number_put(struct packer *p, uint32_t number, uint64_t value) {
    if (value) p->at = canonical_put_varint(key_put(p->at, number << 3), value);
}

/* Writes an optional number. Unlike number_put, it also writes a 0. */
static inline void present_put(struct packer *p, uint32_t number, uint64_t value, bool present) {
    if (present) p->at = canonical_put_varint(key_put(p->at, number << 3), value);
}

static inline void content_put(struct packer *p, uint32_t number, const void *data, size_t len) {
    room(p, len);
    p->at = canonical_put_varint(key_put(p->at, number << 3 | 2), len);
    CHECK(data || len == 0);
    if (len > 0) memcpy(p->at, data, len);
    p->at += len;
}

static inline void bytes_put(struct packer *p, uint32_t number, const void *data, size_t len) {
    if (len > 0) content_put(p, number, data, len);
}

/* `len` is a multiple of 8. */
static inline bool fixed_is_set(const uint8_t *bytes, size_t len) {
    uint64_t any = 0;
    for (size_t i = 0; i < len; i += 8)
        any |= load_u64(bytes + i);
    return any != 0;
}

static inline void fixed_put(struct packer *p, uint32_t number, const uint8_t *bytes, size_t len) {
    if (fixed_is_set(bytes, len)) p->at = canonical_put_bytes(p->at, number << 3 | 2, bytes, len);
}

/* Writes a hash in place of a message of `len` bytes. */
static void hash_put(struct packer *p, uint32_t number, struct hash128 hash, size_t len) {
    uint8_t bytes[16];
    hash_store(hash, bytes);
    p->at = canonical_put_bytes(p->at, number << 3 | 2, bytes, sizeof bytes);
    p->replaced += (int64_t)len - (int64_t)sizeof bytes;
}

static void message_put(struct packer *p, uint32_t number, struct bytes message) {
    if (p->hashed && message.len > 0)
        hash_put(p, number, hash128_of(message.data, message.len), message.len);
    else
        bytes_put(p, number, message.data, message.len);
}

static void view_put(struct packer *p, uint32_t number, const uint8_t *view) {
    if (p->hashed && view)
        hash_put(p, number, interned_hash(view), interned_len(view));
    else
        bytes_put(p, number, view, interned_len(view));
}

static void resources_put(struct packer *p, uint32_t number, const struct resources *r) {
    size_t len = resources_bytes_size(r);
    if (len == 0) return;
    room(p, len);
    p->at = resources_bytes_put(canonical_put_number(p->at, number << 3 | 2, len), r);
}

static void task_resources_field(struct packer *p, uint32_t number, const struct task *task) {
    struct bytes shared, own;
    task_resources_bytes(task, &shared, &own);
    size_t len = shared.len + own.len;
    if (len == 0) return;
    room(p, len);
    p->at = canonical_put_number(p->at, number << 3 | 2, len);
    memcpy(p->at, shared.data, shared.len);
    memcpy(p->at + shared.len, own.data, own.len);
    p->at += len;
}

static void launch_put(struct packer *p, uint32_t number, struct launch_id launch) {
    size_t len =
        canonical_varint_size(launch.index) + canonical_varint_size(launch.n) + canonical_varint_size(launch.k);
    p->at = canonical_put_number(p->at, number << 3 | 2, len);
    p->at = canonical_put_varint(p->at, launch.index);
    p->at = canonical_put_varint(canonical_put_varint(p->at, launch.n), launch.k);
}

static void counts_put(struct packer *p, uint32_t number, const uint64_t counts[TASK_STATES]) {
    size_t len = 0;
    for (unsigned i = 0; i < TASK_STATES; i++)
        len += canonical_varint_size(counts[i]);
    p->at = canonical_put_number(p->at, number << 3 | 2, len);
    for (unsigned i = 0; i < TASK_STATES; i++)
        p->at = canonical_put_varint(p->at, counts[i]);
}

#define KEY_ROLE (1 << 3 | 2) /* inside a field of roles */

static void roles_put(struct packer *p, uint32_t number, char *const *roles, uint32_t count) {
    size_t len = 0;
    for (uint32_t i = 0; i < count; i++)
        len += 1 + canonical_varint_size(strlen(roles[i])) + strlen(roles[i]);
    if (len == 0) return;
    room(p, len);
    p->at = canonical_put_number(p->at, number << 3 | 2, len);
    for (uint32_t i = 0; i < count; i++)
        p->at = canonical_put_bytes(p->at, KEY_ROLE, roles[i], strlen(roles[i]));
}

/* `p` and `r` are the packer and the record. */
#define PUT(tag, name, kind, ...)       PUT_##kind(tag, name)
#define PUT_U64(tag, name)              number_put(p, tag, r->name);
#define PUT_U32(tag, name)              number_put(p, tag, r->name);
#define PUT_FLAG(tag, name)             number_put(p, tag, r->name);
#define PUT_BYTES16(tag, name)          fixed_put(p, tag, r->name, 16);
#define PUT_BYTES32(tag, name)          fixed_put(p, tag, r->name, 32);
#define PUT_TEXT(tag, name)             bytes_put(p, tag, r->name, strlen(r->name));
#define PUT_COUNTS(tag, name)           counts_put(p, tag, r->name);
#define PUT_HTTP_NAMES(tag, name)       bytes_put(p, tag, r->name, strlen(r->name));
#define PUT_NETWORKS(tag, name)         PUT_TEXT(tag, name)
#define PUT_REGION(tag, name)           PUT_TEXT(tag, name)
#define PUT_SETTING(tag, name)          PUT_TEXT(tag, name)
#define PUT_ROLES(tag, name)            roles_put(p, tag, r->name, r->role_count);
#define PUT_RESOURCES(tag, name)        resources_put(p, tag, &r->name);
#define PUT_AGENT_STATUS(tag, name)     number_put(p, tag, r->name);
#define PUT_AGENT_INFO(tag, name)       message_put(p, tag, r->name);
#define PUT_FRAMEWORK_STATUS(tag, name) number_put(p, tag, r->name);
#define PUT_FRAMEWORK_INFO(tag, name)   message_put(p, tag, r->name);
#define PUT_CONSTRAINTS(tag, name)      message_put(p, tag, r->name);
#define PUT_SERVICE_SPEC(tag, name)     message_put(p, tag, r->name);
#define PUT_BATCH_TERMS(tag, name)      message_put(p, tag, r->name);
#define PUT_BLOB(tag, name)             message_put(p, tag, r->name);
#define PUT_SEALED(tag, name)           message_put(p, tag, r->name);
#define PUT_TASK_ID(tag, name)          bytes_put(p, tag, r->name, strlen(r->name));
#define PUT_TASK_NAME(tag, name)        bytes_put(p, tag, r->name, strlen(r->name));
#define PUT_REASON_TEXT(tag, name)                                                                                     \
    if (r->name) content_put(p, tag, r->name, strlen(r->name));
#define PUT_LAUNCH(tag, name)         launch_put(p, tag, r->name);
#define PUT_TASK_STATE(tag, name)     number_put(p, tag, r->name);
#define PUT_TASK_VIEW(tag, name)      view_put(p, tag, r->name);
#define PUT_REASON(tag, name)         present_put(p, tag, (uint16_t)r->name, r->name != MESOS_REASON_NONE);
#define PUT_TASK_ROLE(tag, name)      number_put(p, tag, task_role(r));
#define PUT_TASK_RESOURCES(tag, name) task_resources_field(p, tag, r);
#define PUT_TASK_INFO(tag, name)      message_put(p, tag, task_info(r));
#define PUT_TASK_STATUS(tag, name)    message_put(p, tag, task_status(p->state, r));
#define PUT_KILL_GRACE(tag, name)                                                                                      \
    present_put(p, tag, task_kill_grace_ms(r), task_kill_grace_ms(r) != STATE_GRACE_DEFAULT);
#define PUT_COMPLETED_SEQ(tag, name) number_put(p, tag, task_completed_seq(r));

/* *ret_replaced says by how many bytes the hashed form is shorter than the full one. */
static size_t pack(const struct state *state, enum record_kind kind, const void *record, bool hashed,
                   int64_t *ret_replaced) {
    uint8_t *begin = scratch_reserve(state->scratch, 2 * FIXED_MAX);
    struct packer packer = {.state = state,
                            .scratch = state->scratch,
                            .at = begin,
                            .end = begin + state->scratch->cap,
                            .hashed = hashed},
                  *p = &packer;
    switch (kind) {
#define RECORD_PUT(tag, kind_name, fields, type, ...)                                                                  \
    case RECORD_##fields: {                                                                                            \
        const type *r = record;                                                                                        \
        fields##_RECORD(PUT) break;                                                                                    \
    }
        RECORDS(RECORD_PUT)
#undef RECORD_PUT
    }
    CHECK(p->at < p->end);
    *ret_replaced = p->replaced;
    return (size_t)(p->at - p->scratch->data);
}

size_t record_bytes(const struct state *state, enum record_kind kind, const void *record, bool hashed) {
    int64_t replaced;
    return pack(state, kind, record, hashed, &replaced);
}

struct hash128 record_hash(const struct state *state, enum record_kind kind, const void *record, uint32_t *ret_bytes) {
    int64_t replaced;
    size_t len = pack(state, kind, record, true, &replaced);
    *ret_bytes = bounds_count(kind, (uint64_t)((int64_t)len + replaced));
    state->scratch->data[len] = (uint8_t)kind; /* last, so that the bytes need not move */
    return hash128_of(state->scratch->data, len + 1);
}

/* ---- reading ---- */

struct unpacker {
    struct canonical c;
    struct state *state;
    char id[STATE_ID_MAX + 1]; /* of a task, until its resources come */
    struct bytes name;         /* likewise; borrowed */
    uint32_t role;             /* likewise */
};

static inline bool key_take(struct canonical *c, uint32_t key) {
    if (key < 0x80) return canonical_has(c, (uint8_t)key);
    if (c->end - c->p < 2 || c->p[0] != (uint8_t)(key | 0x80) || c->p[1] != (uint8_t)(key >> 7)) return false;
    c->p += 2;
    return true;
}

/* 0 if it is not there: a 0 is never written. */
static inline uint64_t number_take(struct unpacker *u, uint32_t number, uint64_t most) {
    if (!key_take(&u->c, number << 3)) return 0;
    uint64_t value = canonical_varint(&u->c);
    if (value == 0 || value > most) u->c.bad = true;
    return value;
}

/* Reads an optional number, which may be 0. Returns `otherwise` if it is absent. */
static uint64_t present_take(struct unpacker *u, uint32_t number, uint64_t most, uint64_t otherwise) {
    if (!key_take(&u->c, number << 3)) return otherwise;
    uint64_t value = canonical_varint(&u->c);
    if (value > most) u->c.bad = true;
    return value;
}

static struct bytes content_take(struct unpacker *u) {
    uint64_t len = canonical_varint(&u->c);
    if (len > (size_t)(u->c.end - u->c.p)) u->c.bad = true;
    if (u->c.bad) return (struct bytes){0};
    struct bytes ret = {(uint8_t *)(uintptr_t)u->c.p, (size_t)len};
    u->c.p += len;
    return ret;
}

static inline struct bytes bytes_take(struct unpacker *u, uint32_t number) {
    if (!key_take(&u->c, number << 3 | 2)) return (struct bytes){0};
    struct bytes ret = content_take(u);
    if (ret.len == 0) u->c.bad = true;
    return ret;
}

static struct canonical place_in(struct bytes bytes) {
    return (struct canonical){.p = bytes.data, .end = bytes.data ? bytes.data + bytes.len : NULL};
}

/* The bytes with a NUL behind them, in the scratch buffer. */
static char *text_of(struct unpacker *u, struct bytes bytes) {
    char *text = (char *)scratch_reserve(u->state->scratch, bytes.len + 1);
    if (bytes.len > 0 && memchr(bytes.data, '\0', bytes.len)) u->c.bad = true;
    if (bytes.len > 0) memcpy(text, bytes.data, bytes.len);
    text[bytes.len] = '\0';
    return text;
}

static inline void fixed_take(struct unpacker *u, uint32_t number, uint8_t *ret, size_t len) {
    struct bytes bytes = bytes_take(u, number);
    memset(ret, 0, len);
    if (bytes.len == len) memcpy(ret, bytes.data, len);
    if (bytes.len != 0 && !fixed_is_set(ret, len)) u->c.bad = true;
}

/* `valid` also checks that the text fits. */
static void list_take(struct unpacker *u, uint32_t number, bool (*valid)(const char *text), char *ret) {
    const char *text = text_of(u, bytes_take(u, number));
    if (!valid(text))
        u->c.bad = true;
    else
        memcpy(ret, text, strlen(text) + 1);
}

static void counts_take(struct unpacker *u, uint32_t number, uint64_t ret[TASK_STATES]) {
    struct bytes bytes = bytes_take(u, number);
    struct canonical inside = place_in(bytes);
    for (unsigned i = 0; i < TASK_STATES; i++)
        ret[i] = bytes.len ? canonical_varint(&inside) : 0;
    if (!canonical_done(&inside)) u->c.bad = true;
}

static void launch_take(struct unpacker *u, uint32_t number, struct launch_id *ret) {
    struct bytes bytes = bytes_take(u, number);
    struct canonical inside = place_in(bytes);
    uint64_t index = canonical_varint(&inside), n = canonical_varint(&inside), k = canonical_varint(&inside);
    if (!canonical_done(&inside) || n > UINT32_MAX || k > UINT32_MAX) u->c.bad = true;
    *ret = (struct launch_id){index, (uint32_t)n, (uint32_t)k};
}

static void roles_take(struct unpacker *u, uint32_t number, char **ret, uint32_t *ret_count) {
    struct bytes bytes = bytes_take(u, number);
    struct unpacker inside = {.state = u->state, .c = place_in(bytes)};
    while (!inside.c.bad && inside.c.p < inside.c.end && *ret_count < STATE_ROLES_MAX && key_take(&inside.c, KEY_ROLE))
        ret[(*ret_count)++] = text_copy(text_of(&inside, content_take(&inside)));
    if (!canonical_done(&inside.c)) u->c.bad = true;
}

static void resources_take(struct unpacker *u, uint32_t number, struct resources *ret) {
    struct bytes bytes = bytes_take(u, number);
    struct resources made = {0};
    if (u->c.bad || (bytes.len > 0 && resources_bytes_take(bytes.data, bytes.len, &made, NULL))) {
        u->c.bad = true;
        return;
    }
    resources_done(ret);
    *ret = made;
}

static void message_take(struct unpacker *u, uint32_t number, struct bytes *ret) {
    struct bytes message = bytes_take(u, number);
    bytes_set(ret, message.data, message.len);
}

static void task_id_take(struct unpacker *u, uint32_t number) {
    const char *id = text_of(u, bytes_take(u, number));
    size_t len = strlen(id);
    if (len == 0 || len > STATE_ID_MAX) u->c.bad = true;
    if (!u->c.bad) memcpy(u->id, id, len + 1);
}

static void task_name_take(struct unpacker *u, uint32_t number) {
    u->name = bytes_take(u, number);
    if (u->name.len > 0 && memchr(u->name.data, '\0', u->name.len)) u->c.bad = true;
}

static int16_t reason_take(struct unpacker *u, uint32_t number) {
    return (int16_t)present_take(u, number, INT16_MAX, (uint64_t)MESOS_REASON_NONE);
}

static char *reason_text_take(struct unpacker *u, uint32_t number) {
    if (!key_take(&u->c, number << 3 | 2)) return NULL;
    return interned_text(&u->state->interned, text_of(u, content_take(u)));
}

static void task_resources_take(struct unpacker *u, uint32_t number, struct task *task) {
    struct resources resources = {0};
    resources_take(u, number, &resources);
    if (!u->c.bad) task_launch_set(u->state, task, u->id, u->role, u->name, &resources);
    resources_done(&resources);
}

static void task_info_take(struct unpacker *u, uint32_t number, struct task *task) {
    struct bytes info = bytes_take(u, number);
    if (info.len > 0 && task->confirmed) u->c.bad = true; /* the agent has it */
    if (info.len > 0 && !u->c.bad) task_sent_set(u->state, task, info.data, info.len);
}

static void task_status_take(struct unpacker *u, uint32_t number, struct task *task) {
    struct bytes status = bytes_take(u, number);
    if (status.len > STATE_TASK_BYTES_MAX || (status.len > 0 && !task->confirmed)) u->c.bad = true;
    if (status.len > 0 && !u->c.bad) task_status_set(u->state, task, status.data, status.len);
}

static void kill_grace_take(struct unpacker *u, uint32_t number, struct task *task) {
    task->grace_or_seq = present_take(u, number, STATE_GRACE_DEFAULT - 1, STATE_GRACE_DEFAULT);
}

/* A completed task has no grace. */
static void completed_seq_take(struct unpacker *u, uint32_t number, struct task *task) {
    uint64_t seq = number_take(u, number, UINT64_MAX);
    if (seq == 0) return;
    if (task->grace_or_seq != STATE_GRACE_DEFAULT) u->c.bad = true;
    task->completed = true;
    task->grace_or_seq = seq;
}

/* `u` and `r` are the unpacker and the record. */
#define TAKE(tag, name, kind, ...)       TAKE_##kind(tag, name) if (u->c.bad) return #name;
#define TAKE_U64(tag, name)              r->name = number_take(u, tag, UINT64_MAX);
#define TAKE_U32(tag, name)              r->name = (uint32_t)number_take(u, tag, UINT32_MAX);
#define TAKE_FLAG(tag, name)             r->name = number_take(u, tag, 1) != 0;
#define TAKE_BYTES16(tag, name)          fixed_take(u, tag, r->name, 16);
#define TAKE_BYTES32(tag, name)          fixed_take(u, tag, r->name, 32);
#define TAKE_TEXT(tag, name)             text_set(&r->name, text_of(u, bytes_take(u, tag)));
#define TAKE_COUNTS(tag, name)           counts_take(u, tag, r->name);
#define TAKE_HTTP_NAMES(tag, name)       list_take(u, tag, config_names_sound, r->name);
#define TAKE_NETWORKS(tag, name)         list_take(u, tag, networks_valid, r->name);
#define TAKE_REGION(tag, name)           list_take(u, tag, config_region_sound, r->name);
#define TAKE_SETTING(tag, name)          list_take(u, tag, config_text_valid, r->name);
#define TAKE_ROLES(tag, name)            roles_take(u, tag, r->name, &r->role_count);
#define TAKE_RESOURCES(tag, name)        resources_take(u, tag, &r->name);
#define TAKE_AGENT_STATUS(tag, name)     r->name = (enum agent_status)number_take(u, tag, AGENT_STATUSES - 1);
#define TAKE_AGENT_INFO(tag, name)       message_take(u, tag, &r->name);
#define TAKE_FRAMEWORK_STATUS(tag, name) r->name = (enum framework_status)number_take(u, tag, FRAMEWORK_STATUSES - 1);
#define TAKE_FRAMEWORK_INFO(tag, name)   message_take(u, tag, &r->name);
#define TAKE_CONSTRAINTS(tag, name)      message_take(u, tag, &r->name);
#define TAKE_SERVICE_SPEC(tag, name)     message_take(u, tag, &r->name);
#define TAKE_BATCH_TERMS(tag, name)      message_take(u, tag, &r->name);
#define TAKE_BLOB(tag, name)             message_take(u, tag, &r->name);
#define TAKE_SEALED(tag, name)           message_take(u, tag, &r->name);
#define TAKE_TASK_ID(tag, name)          task_id_take(u, tag);
#define TAKE_TASK_NAME(tag, name)        task_name_take(u, tag);
#define TAKE_REASON_TEXT(tag, name)      r->name = reason_text_take(u, tag);
#define TAKE_LAUNCH(tag, name)           launch_take(u, tag, &r->name);
#define TAKE_TASK_STATE(tag, name)       r->name = (uint8_t)number_take(u, tag, TASK_STATES - 1);
#define TAKE_TASK_VIEW(tag, name)                                                                                      \
    struct bytes name = bytes_take(u, tag);                                                                            \
    r->name = interned_get(&u->state->interned, name.data, name.len);
#define TAKE_REASON(tag, name)         r->name = reason_take(u, tag);
#define TAKE_TASK_ROLE(tag, name)      u->role = (uint32_t)number_take(u, tag, UINT32_MAX);
#define TAKE_TASK_RESOURCES(tag, name) task_resources_take(u, tag, r);
#define TAKE_TASK_INFO(tag, name)      task_info_take(u, tag, r);
#define TAKE_TASK_STATUS(tag, name)    task_status_take(u, tag, r);
#define TAKE_KILL_GRACE(tag, name)     kill_grace_take(u, tag, r);
#define TAKE_COMPLETED_SEQ(tag, name)  completed_seq_take(u, tag, r);

/* NULL, or the name of the field that is malformed. */
static const char *fields_take(struct unpacker *u, enum record_kind kind, void *record) {
    switch (kind) {
#define RECORD_TAKE(tag, kind_name, fields, type, ...)                                                                 \
    case RECORD_##fields: {                                                                                            \
        type *r = record;                                                                                              \
        fields##_RECORD(TAKE) break;                                                                                   \
    }
        RECORDS(RECORD_TAKE)
#undef RECORD_TAKE
    }
    return NULL;
}

static bool field_known(enum record_kind kind, uint32_t number) {
    switch (kind) {
#define RECORD_HAS(of, kind_name, fields, type, ...)                                                                   \
    case RECORD_##fields:                                                                                              \
        return fields##_has(number);
        RECORDS(RECORD_HAS)
#undef RECORD_HAS
    }
    return false;
}

int record_read(struct state *state, enum record_kind kind, void *record, const uint8_t *data, size_t len,
                struct err *err) {
    struct unpacker u = {.c = {.p = data, .end = data + len}, .state = state};
    const char *wrong = fields_take(&u, kind, record);
    if (wrong) return err_set(err, ERR_CORRUPT, "field %s of a %s is malformed", wrong, record_kind_name(kind));
    if (u.c.p == u.c.end) return 0;
    uint64_t key = canonical_varint(&u.c);
    if (!u.c.bad && key >> 3 <= UINT32_MAX && !field_known(kind, (uint32_t)(key >> 3)))
        return err_set(err, ERR_INCOMPATIBLE, "field %" PRIu64 " of a %s is not supported by this version", key >> 3,
                       record_kind_name(kind));
    return err_set(err, ERR_CORRUPT, "a %s is not canonically encoded", record_kind_name(kind));
}

uint64_t record_number(const uint8_t *data, size_t len) {
    struct canonical c = {.p = data, .end = data + len};
    return canonical_has(&c, 1 << 3) ? canonical_varint(&c) : 0;
}

/* ---- the life of what a record owns ---- */

void record_begin(struct state *state, enum record_kind kind, void *record) {
    static const uint8_t nothing[1];
    CHECK(record_read(state, kind, record, nothing, 0, NULL) == 0);
}

static void roles_done(char **roles, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        free(roles[i]);
}

#define DONE(tag, name, kind, ...) DONE_##kind(name)
#define DONE_U64(name)
#define DONE_U32(name)
#define DONE_FLAG(name)
#define DONE_BYTES16(name)
#define DONE_BYTES32(name)
#define DONE_AGENT_STATUS(name)
#define DONE_FRAMEWORK_STATUS(name)
#define DONE_TEXT(name)           free(r->name);
#define DONE_ROLES(name)          roles_done(r->name, r->role_count);
#define DONE_RESOURCES(name)      resources_done(&r->name);
#define DONE_SERVICE_SPEC(name)   bytes_done(&r->name);
#define DONE_BATCH_TERMS(name)    bytes_done(&r->name);
#define DONE_BLOB(name)           bytes_done(&r->name);
#define DONE_SEALED(name)         bytes_done(&r->name);
#define DONE_AGENT_INFO(name)     bytes_done(&r->name);
#define DONE_FRAMEWORK_INFO(name) bytes_done(&r->name);
#define DONE_CONSTRAINTS(name)    bytes_done(&r->name);

void leader_record_done(struct leader_record *r) {
    LEADER_RECORD(DONE)
}

void member_record_done(struct member_record *r) {
    MEMBER_RECORD(DONE)
}

void agent_done(struct agent *r) {
    AGENT_RECORD(DONE)
    resources_done(&r->stock);
    resources_done(&r->wiping);
    resources_done(&r->used);
    free(r->ended);
}

void role_done(struct role *r) {
    ROLE_RECORD(DONE)
    free(r->quota);
    resources_done(&r->away);
    resources_done(&r->used_reserved);
    resources_done(&r->sample);
    resources_done(&r->reserved);
    resources_done(&r->used);
}

void framework_done(struct framework *r) {
    FRAMEWORK_RECORD(DONE)
    resources_done(&r->used);
}

#define FIELDS_DONE(tag, kind_name, fields, type, ...)                                                                 \
    static void kind_name##_fields_done(void *record) {                                                                \
        type *r = record;                                                                                              \
        (void)r;                                                                                                       \
        fields##_RECORD(DONE)                                                                                          \
    }
TABLES(FIELDS_DONE)
#undef FIELDS_DONE

void record_fields_done(enum record_kind kind, void *record) {
#define FIELDS_DONE(tag, kind_name, ...) [tag] = kind_name##_fields_done,
    static void (*const functions[])(void *) = {TABLES(FIELDS_DONE)};
#undef FIELDS_DONE
    functions[kind](record);
}

/* ---- the records that are few and always there: globals, leader, config, masters ---- */

bool head_record(const struct state *state, uint32_t i, enum record_kind *ret_kind, const void **ret) {
    const struct {
        enum record_kind kind;
        const void *record;
    } first[] = {{RECORD_GLOBALS, state}, {RECORD_LEADER, &state->leader}, {RECORD_CONFIG, &state->config}};
    const uint32_t count = sizeof first / sizeof *first;
    if (i >= count + state->member_count) return false;
    *ret_kind = i < count ? first[i].kind : RECORD_MEMBER;
    *ret = i < count ? first[i].record : &state->members[i - count];
    return true;
}

struct hash128 state_hash(const struct state *state) {
    struct hash128 hash = state->hash;
    enum record_kind kind;
    const void *record;
    uint32_t bytes;
    for (uint32_t i = 0; head_record(state, i, &kind, &record); i++)
        hash = hash128_add(hash, record_hash(state, kind, record, &bytes));
    return hash;
}
