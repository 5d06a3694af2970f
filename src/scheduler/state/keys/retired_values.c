/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/keys/retired_values.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "conclave/rotation.pb-c.h"
#include "scheduler/state/batches/environment.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/state_private.h"
#include "wire/protobuf.h"

#define ARENA_BYTES (128u << 20)

/* ---- the keys ---- */

static const struct seal_key *retired_after(const struct state *state, const struct seal_key *key) {
    uint64_t number = key ? key->number + 1 : 0;
    while ((key = slab_next(&state->seal_keys, number, &number)) && key->phase != SEAL_KEY_RETIRED)
        number++;
    return key;
}

void retired_keys_list(const struct state *state, struct retired_keys *ret) {
    ret->count = 0;
    for (const struct seal_key *key = NULL; ret->count < SEAL_KEYS_MAX && (key = retired_after(state, key));)
        memcpy(ret->ids[ret->count++], key->id, sizeof key->id);
}

uint64_t retired_keys_digest(const struct state *state) {
    uint64_t digest = 0;
    for (const struct seal_key *key = NULL; (key = retired_after(state, key));)
        digest = (digest + hash64_of(key->id, sizeof key->id)) | 1;
    return digest;
}

uint64_t retired_keys_wall_ms(const struct state *state) {
    uint64_t latest = 0;
    for (const struct seal_key *key = NULL; (key = retired_after(state, key));)
        if (key->changed_wall_ms > latest) latest = key->changed_wall_ms;
    return latest;
}

bool retired_keys_appear_in(const struct retired_keys *keys, const uint8_t *data, size_t len) {
    for (size_t i = 0; i < keys->count && len > 0; i++)
        if (memmem(data, len, keys->ids[i], sizeof keys->ids[i])) return true;
    return false;
}

static bool is_retired(const struct retired_keys *keys, ProtobufCBinaryData id) {
    return id.len == 16 && retired_keys_appear_in(keys, id.data, id.len);
}

static bool needs_erasure(const uint8_t *sealed, size_t len) {
    for (size_t i = SEAL_NONCE_BYTES; i < len; i++)
        if (sealed[i]) return true;
    return false;
}

/* ---- packed messages ---- */

struct erasure {
    const struct retired_keys *keys;
    uint8_t *data; /* the packed message */
    size_t len;
    struct arena arena; /* has the parsed one, whose values are copies */
    bool has_changed;
};

/* The value is overwritten where it is, because packing the message again could change other bytes. */
static void value_erase(struct erasure *e, ProtobufCBinaryData key_id, ProtobufCBinaryData sealed) {
    if (!is_retired(e->keys, key_id) || !needs_erasure(sealed.data, sealed.len)) return;
    uint8_t *found = memmem(e->data, e->len, sealed.data, sealed.len);
    if (!found) return; /* The message has the same value twice, and both are erased. */
    memset(found + SEAL_NONCE_BYTES, 0, sealed.len - SEAL_NONCE_BYTES);
    e->has_changed = true;
}

/* The progress of another kind of operation does not parse, or names no retired key. */
static void progress_erase(struct erasure *e, const uint8_t *data, size_t len) {
    const Conclave__Rotation__KeyProgress *progress =
        len ? protobuf_load(&conclave__rotation__key_progress__descriptor, data, len, &e->arena) : NULL;
    if (progress) value_erase(e, progress->key_id, progress->recovery_key);
}

static bool bytes_find(const ProtobufCMessage *message, const char *name, ProtobufCBinaryData *ret) {
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    if (!f || f->type != PROTOBUF_C_TYPE_BYTES || f->label == PROTOBUF_C_LABEL_REPEATED) return false;
    memcpy(ret, (const char *)message + f->offset, sizeof *ret);
    return true;
}

/* In log.proto, a field `sealed` belongs to the `key_id` of its message, or of the nearest enclosing one. */
static void message_erase(struct erasure *e, const ProtobufCMessage *message, ProtobufCBinaryData key_id) {
    ProtobufCBinaryData sealed;
    if (!message) return;
    (void)bytes_find(message, "key_id", &key_id);
    if (bytes_find(message, "sealed", &sealed)) value_erase(e, key_id, sealed);
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &message->descriptor->fields[i];
        const void *member = (const char *)message + f->offset;
        const ProtobufCMessage *const *children = member;
        size_t count = 1;
        if (f->type != PROTOBUF_C_TYPE_MESSAGE || (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) continue;
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            memcpy(&count, (const char *)message + f->quantifier_offset, sizeof count);
            memcpy(&children, member, sizeof children);
        }
        for (size_t n = 0; n < count; n++)
            message_erase(e, children[n], key_id);
    }
}

static void command_erase(struct erasure *e, const Conclave__Log__Command *command) {
    const Conclave__Log__BatchPut *batch = command->batch_put;
    const Conclave__Log__ClusterOpStep *step = command->cluster_op_step;
    message_erase(e, &command->base, (ProtobufCBinaryData){0});
    if (step) progress_erase(e, step->progress.data, step->progress.len);
    if (!batch || batch->environment.len <= ENVIRONMENT_KEY_BYTES) return;
    const ProtobufCBinaryData both = batch->environment;
    value_erase(e, (ProtobufCBinaryData){ENVIRONMENT_KEY_BYTES, both.data},
                (ProtobufCBinaryData){both.len - ENVIRONMENT_KEY_BYTES, both.data + ENVIRONMENT_KEY_BYTES});
}

int retired_values_erase_in_command(const struct retired_keys *keys, uint8_t *data, size_t len) {
    struct erasure e = {.keys = keys, .data = data, .len = len};
    if (!retired_keys_appear_in(keys, data, len)) return 0;
    arena_init(&e.arena, ARENA_BYTES);
    const Conclave__Log__Command *command = protobuf_load(&conclave__log__command__descriptor, data, len, &e.arena);
    if (command) command_erase(&e, command);
    const bool has_failed = !command || e.arena.error;
    arena_done(&e.arena);
    return has_failed ? ERR_PARSE : e.has_changed;
}

/* ---- states ---- */

bool retired_values_erase_in_operations(const struct retired_keys *keys, struct state *state) {
    bool has_changed = false;
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op));) {
        if (op->kind != OP_KEY_ROTATE || !retired_keys_appear_in(keys, op->progress.data, op->progress.len)) continue;
        struct erasure e = {.keys = keys, .data = malloc(op->progress.len), .len = op->progress.len};
        CHECK(e.data);
        memcpy(e.data, op->progress.data, e.len);
        arena_init(&e.arena, ARENA_BYTES);
        progress_erase(&e, op->progress.data, op->progress.len);
        if (e.has_changed) {
            struct cluster_op *touched = tally_touch(state, RECORD_CLUSTER_OP, op->number);
            bytes_set(&touched->progress, e.data, e.len);
            has_changed = true;
        }
        arena_done(&e.arena);
        free(e.data);
    }
    return has_changed;
}

bool retired_values_erase_in_state(const struct retired_keys *keys, struct state *state) {
    bool has_changed = retired_values_erase_in_operations(keys, state);
    struct secret value;
    for (struct sealed_place place = {0}; sealed_value_next(state, &place, &value);) {
        if (!retired_keys_appear_in(keys, value.key_id, sizeof value.key_id)) continue;
        if (!needs_erasure(value.sealed.data, value.sealed.len)) continue;
        uint8_t *erased = calloc(1, value.sealed.len);
        CHECK(erased);
        memcpy(erased, value.sealed.data, SEAL_NONCE_BYTES);
        sealed_value_replace(state, place, value.key_id, erased);
        free(erased);
        has_changed = true;
    }
    state_settle(state);
    return has_changed;
}

size_t erased_values_count(const struct state *state) {
    struct secret value;
    size_t count = 0;
    for (struct sealed_place place = {0}; sealed_value_next(state, &place, &value);)
        count += !needs_erasure(value.sealed.data, value.sealed.len);
    return count;
}
