/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/stored_spec.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/spec_secrets.h"
#include "wire/canonical.h"
#include "wire/canonical_message.h"

#define SECRETS_FIELD 281
#define CONFIGS_FIELD 282

typedef Conclave__Services__Spec Spec;
typedef Conclave__Services__SecretUse SecretUse;

struct block {
    struct block *next;
    size_t size, used;
    uint64_t bytes[];
};

struct memory {
    struct block *blocks; /* the newest first */
    size_t block_size;
    uint64_t users;
};

struct stored {
    Spec spec;
    struct memory *memory;
    SecretUse *uses[]; /* of one that shares: its secrets and configs, and behind them what these point to */
};

static void *block_take(void *ctx, size_t size) {
    struct memory *memory = ctx;
    struct block *block = memory->blocks;
    size = (size + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t);
    if (!block || block->size - block->used < size) {
        size_t capacity = size > memory->block_size ? size : memory->block_size;
        block = malloc(sizeof *block + capacity);
        CHECK(block);
        *block = (struct block){.next = memory->blocks, .size = capacity};
        memory->blocks = block;
    }
    block->used += size;
    return (uint8_t *)block->bytes + block->used - size;
}

static void block_keep(void *ctx, void *pointer) {
    (void)ctx, (void)pointer;
}

static void blocks_free(struct memory *memory) {
    for (struct block *block; (block = memory->blocks); free(block))
        memory->blocks = block->next;
}

/* The reader asks for the specification itself first, and that has its own place. */
struct unpacking {
    struct stored *stored;
    bool begun;
};

static void *part_take(void *ctx, size_t size) {
    struct unpacking *u = ctx;
    if (u->begun) return block_take(u->stored->memory, size);
    CHECK(size == sizeof u->stored->spec);
    u->begun = true;
    return &u->stored->spec;
}

Spec *stored_spec_unpack(const uint8_t *data, size_t len) {
    struct stored *stored = calloc(1, sizeof *stored);
    struct memory *memory = malloc(sizeof *memory);
    struct unpacking u = {.stored = stored};
    ProtobufCAllocator allocator = {.alloc = part_take, .free = block_keep, .allocator_data = &u};
    CHECK(stored && memory);
    *memory = (struct memory){.block_size = len + 256, .users = 1};
    stored->memory = memory;
    if (canonical_message(&(struct canonical_reader){.allocator = &allocator}, &conclave__services__spec__descriptor,
                          data, len))
        return &stored->spec;
    blocks_free(memory);
    const Spec *spec = conclave__services__spec__unpack(&allocator, len, data);
    if (spec) stored->spec = *spec;
    if (!spec) stored_spec_free(&stored->spec);
    return spec ? &stored->spec : NULL;
}

void stored_spec_free(Spec *spec) {
    struct stored *stored = (struct stored *)spec;
    if (!stored) return;
    if (--stored->memory->users == 0) {
        blocks_free(stored->memory);
        free(stored->memory);
    }
    free(stored);
}

Spec *stored_spec_with_secret(const Spec *spec, const char *name, uint32_t version) {
    size_t count = spec->n_secrets + spec->n_configs;
    struct stored *stored = malloc(sizeof *stored + count * (sizeof(SecretUse *) + sizeof(SecretUse)));
    CHECK(stored);
    SecretUse *uses = (SecretUse *)(void *)&stored->uses[count];
    stored->spec = *spec;
    stored->spec.secrets = stored->uses;
    stored->spec.configs = stored->uses + spec->n_secrets;
    stored->memory = ((const struct stored *)spec)->memory;
    stored->memory->users++;
    for (size_t i = 0; i < count; i++) {
        uses[i] = *spec_secret(spec, i);
        stored->uses[i] = &uses[i];
        if (uses[i].has_version && !uses[i].seed && !strcmp(uses[i].name, name)) uses[i].version = version;
    }
    return &stored->spec;
}

static uint8_t *varint_write(uint8_t *at, uint64_t number) {
    for (; number >= 0x80; number >>= 7)
        *at++ = (uint8_t)(number | 0x80);
    *at++ = (uint8_t)number;
    return at;
}

/* Finds where the fields of secrets and configs begin and end. They follow each other. False: it is not canonical. */
static bool uses_find(const uint8_t *data, size_t len, const uint8_t **ret_begin, const uint8_t **ret_end) {
    struct canonical c = {.p = data, .end = data + len};
    uint64_t last = 0;
    *ret_begin = *ret_end = data;
    while (!c.bad && c.p < c.end) {
        uint64_t key = canonical_varint(&c), value = canonical_varint(&c), field = key >> 3;
        if (field < last || ((key & 7) != 0 && ((key & 7) != 2 || value > (size_t)(c.end - c.p)))) return false;
        if ((key & 7) == 2) c.p += value;
        if (field < SECRETS_FIELD) *ret_begin = c.p;
        if (field <= CONFIGS_FIELD) *ret_end = c.p;
        last = field;
    }
    return !c.bad;
}

size_t stored_spec_repack(const Spec *spec, const uint8_t *before, size_t len, uint8_t ret[SPEC_PACKED_MAX]) {
    const uint8_t *begin, *end;
    const SecretUse *use;
    if (!uses_find(before, len, &begin, &end))
        return conclave__services__spec__get_packed_size(spec) > SPEC_PACKED_MAX
                   ? 0
                   : conclave__services__spec__pack(spec, ret);
    size_t at = (size_t)(begin - before), rest = len - (size_t)(end - before);
    memcpy(ret, before, at);
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        uint8_t head[2 * CANONICAL_VARINT_MAX];
        uint64_t field = i < spec->n_secrets ? SECRETS_FIELD : CONFIGS_FIELD;
        size_t size = conclave__services__secret_use__get_packed_size(use);
        size_t head_len = (size_t)(varint_write(varint_write(head, field << 3 | 2), size) - head);
        if (at + head_len + size + rest > SPEC_PACKED_MAX) return 0;
        memcpy(ret + at, head, head_len);
        at += head_len + conclave__services__secret_use__pack(use, ret + at + head_len);
    }
    memcpy(ret + at, end, rest);
    return at + rest;
}

void policy_copy(struct policy *ret, const struct policy *from) {
    *ret = *from;
    ret->need = (struct resources_need){0};
    resources_need_raise(&ret->need, &from->need);
    ret->mounts = from->mount_count ? calloc(from->mount_count, sizeof *ret->mounts) : NULL;
    for (uint32_t i = 0; i < from->mount_count; i++) {
        size_t size = strlen(from->mounts[i].name) + 1;
        CHECK(ret->mounts);
        ret->mounts[i] = from->mounts[i];
        ret->mounts[i].name = malloc(size);
        CHECK(ret->mounts[i].name);
        memcpy(ret->mounts[i].name, from->mounts[i].name, size);
    }
}
