/* SPDX-License-Identifier: Apache-2.0 */
#include "key_random.h"

#include "backup_random.h"
#include "batch_random.h"
#include "certificate_random.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/command.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "secret_random.h"

#define MAKE(...)  make_packed(COMMAND(__VA_ARGS__)->message)
#define VALUES_MAX 16

static uint8_t sealed[SECRET_BYTES_MAX + SECRET_SEAL_BYTES];

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* It is usually the key in this phase. */
static ProtobufCBinaryData random_id(struct draw *draw, const struct state *state, enum seal_key_phase phase) {
    static uint8_t id[16] = {0xee};
    const struct seal_key *key = seal_key_in(state, phase);
    if (key && below(draw, 8)) return (ProtobufCBinaryData){sizeof key->id, (uint8_t *)(uintptr_t)key->id};
    id[1] = (uint8_t)below(draw, 256);
    id[2] = (uint8_t)below(draw, 4);
    return (ProtobufCBinaryData){below(draw, 16) ? sizeof id : 3, id};
}

static struct made random_activation(struct draw *draw, const struct state *state) {
    const struct backup_target *old = state_backup_target(state);
    Conclave__Log__BackupTargetSet target = CONCLAVE__LOG__BACKUP_TARGET_SET__INIT;
    struct secret values[VALUES_MAX];
    ProtobufCBinaryData ids[VALUES_MAX];
    size_t count = 0;
    for (struct sealed_place at = {0}; count < VALUES_MAX && sealed_value_next(state, &at, &values[count]); count++)
        ids[count] = (ProtobufCBinaryData){sizeof values->key_id, values[count].key_id};
    target.url = old && below(draw, 8) ? old->url : (char *)"/a";
    target.key_id = random_id(draw, state, SEAL_KEY_STAGED);
    target.sealed = (ProtobufCBinaryData){SECRET_SEAL_BYTES, sealed};
    target.generation = (char *)(below(draw, 2) ? "AAAA" : "BBBB");
    return MAKE(key_activate, .key_id = target.key_id, .superseded = ids, .n_superseded = count,
                .target = old || below(draw, 8) == 0 ? &target : NULL, .has_target_nonce = true,
                .target_nonce = {SEAL_NONCE_BYTES, old ? old->sealed.data : sealed});
}

static struct made random_reseal(struct draw *draw, const struct state *state) {
    Conclave__Log__KeyReseal__Value values[VALUES_MAX], *list[VALUES_MAX];
    struct secret value;
    size_t count = 0;
    for (struct sealed_place at = {0}; count < VALUES_MAX && sealed_value_next(state, &at, &value);) {
        if (seal_key_phase(state, value.key_id) == SEAL_KEY_CURRENT) continue;
        Conclave__Log__KeyReseal__Value *next = list[count] = &values[count];
        conclave__log__key_reseal__value__init(next);
        next->kind = below(draw, 16) ? at.kind : below(draw, SEALED_KINDS + 1);
        next->number = at.number;
        next->nonce = (ProtobufCBinaryData){SEAL_NONCE_BYTES, value.sealed.data};
        next->sealed = (ProtobufCBinaryData){value.sealed.len - (below(draw, 16) == 0), sealed};
        count++;
    }
    return MAKE(key_reseal, .key_id = random_id(draw, state, SEAL_KEY_CURRENT), .values = list, .n_values = count);
}

struct made key_random(struct draw *draw, const struct state *state) {
    struct made (*const others[])(struct draw *, const struct state *) = {secret_random, batch_random,
                                                                          certificate_random, backup_random};
    if (state_config(state)->level < 6 || below(draw, 8)) return others[below(draw, 4)](draw, state);
    make_time(draw->cluster_ms, draw->cluster_ms);
    const struct earlier_backups *earlier = earlier_backups_after(state, NULL);
    if (below(draw, 8) == 0)
        return MAKE(earlier_backups_end, .number = earlier ? earlier->number : 1,
                    .error = below(draw, 4) ? (char *)"denied" : NULL);
    switch (below(draw, 6)) {
    case 0:
        return MAKE(key_stage, .key_id = random_id(draw, state, SEAL_KEY_UNLISTED));
    case 1:
        return random_activation(draw, state);
    case 2:
        return MAKE(key_retire, );
    default:
        return random_reseal(draw, state);
    }
}
