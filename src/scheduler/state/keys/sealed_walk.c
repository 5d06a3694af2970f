/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/keys/sealed_walk.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/batches/change.h"
#include "scheduler/state/batches/environment.h"
#include "scheduler/state/state_private.h"

static const struct slab_table *records_of(const struct state *state, uint32_t kind) {
    const struct slab_table *const tables[SEALED_KINDS] = {[SEALED_IN_SECRET] = &state->secrets,
                                                           [SEALED_IN_BATCH] = &state->batches,
                                                           [SEALED_IN_CERTIFICATE] = &state->certificates,
                                                           [SEALED_IN_DNS_HOOK] = &state->certificates,
                                                           [SEALED_IN_ACME_ACCOUNT] = &state->acme_accounts,
                                                           [SEALED_IN_BACKUP_TARGET] = &state->backup_targets,
                                                           [SEALED_IN_RESERVED_KEY] = &state->backup_repositories};
    return tables[kind];
}

static bool cluster_value(const char *kind, const char *name, const uint8_t key_id[16], struct bytes sealed,
                          struct secret *ret) {
    *ret = (struct secret){
        .role = (char *)SECRET_OF_CLUSTER, .name = (char *)name, .kind = (char *)kind, .sealed = sealed};
    memcpy(ret->key_id, key_id, sizeof ret->key_id);
    return sealed.len > 0;
}

bool sealed_value_at(const struct state *state, struct sealed_place place, struct secret *ret) {
    const void *record = place.kind < SEALED_KINDS ? slab_get(records_of(state, place.kind), place.number) : NULL;
    const struct certificate *certificate = record;
    const struct acme_account *account = record;
    const struct backup_target *target = record;
    const struct backup_repository *repository = record;
    if (!record) return false;
    switch (place.kind) {
    case SEALED_IN_SECRET:
        *ret = *(const struct secret *)record;
        return true;
    case SEALED_IN_BATCH:
        return batch_environment(state, record, ret);
    case SEALED_IN_CERTIFICATE:
        return cluster_value(SEALED_SITE_KEY, certificate->name, certificate->key_id, certificate->sealed, ret);
    case SEALED_IN_DNS_HOOK:
        return cluster_value(SEALED_DNS_HOOK, certificate->name, certificate->hook_key_id, certificate->sealed_hook,
                             ret);
    case SEALED_IN_ACME_ACCOUNT:
        return cluster_value(SEALED_ACCOUNT_KEY, "", account->key_id, account->sealed, ret);
    case SEALED_IN_BACKUP_TARGET:
        return cluster_value(SECRET_KIND_SECRET, SEALED_BACKUP_NAME, target->key_id, target->sealed, ret);
    default:
        return cluster_value(SECRET_KIND_SECRET, SEALED_BACKUP_NAME, repository->reserved_key_id, repository->reserved,
                             ret);
    }
}

bool sealed_value_next(const struct state *state, struct sealed_place *place, struct secret *ret) {
    while (place->kind < SEALED_KINDS) {
        if (!slab_next(records_of(state, place->kind), place->number + 1, &place->number))
            *place = (struct sealed_place){.kind = place->kind + 1};
        else if (sealed_value_at(state, *place, ret))
            return true;
    }
    return false;
}

static void value_set(uint8_t id[16], struct bytes *value, const uint8_t key_id[16], const uint8_t *sealed) {
    memcpy(id, key_id, 16);
    bytes_set(value, sealed, value->len);
}

static void environment_set(struct batch *batch, const uint8_t key_id[16], const uint8_t *sealed) {
    struct buf value;
    buf_init(&value, batch->environment.len);
    CHECK(buf_append(&value, key_id, ENVIRONMENT_KEY_BYTES) == 0);
    CHECK(buf_append(&value, sealed, batch->environment.len - ENVIRONMENT_KEY_BYTES) == 0);
    bytes_set(&batch->environment, value.data, value.len);
    buf_done(&value);
}

/* A certificate keeps its revision, so that an order in progress can still store its result. */
void sealed_value_replace(struct state *state, struct sealed_place place, const uint8_t key_id[16],
                          const uint8_t *sealed) {
    if (place.kind == SEALED_IN_SECRET) {
        struct secret *secret = tally_touch(state, RECORD_SECRET, place.number);
        value_set(secret->key_id, &secret->sealed, key_id, sealed);
    } else if (place.kind == SEALED_IN_BATCH) {
        environment_set(batch_change(state, place.number), key_id, sealed);
    } else if (place.kind == SEALED_IN_CERTIFICATE) {
        struct certificate *certificate = tally_touch(state, RECORD_CERTIFICATE, place.number);
        value_set(certificate->key_id, &certificate->sealed, key_id, sealed);
    } else if (place.kind == SEALED_IN_DNS_HOOK) {
        struct certificate *certificate = tally_touch(state, RECORD_CERTIFICATE, place.number);
        value_set(certificate->hook_key_id, &certificate->sealed_hook, key_id, sealed);
    } else if (place.kind == SEALED_IN_ACME_ACCOUNT) {
        struct acme_account *account = tally_touch(state, RECORD_ACME_ACCOUNT, place.number);
        value_set(account->key_id, &account->sealed, key_id, sealed);
    } else if (place.kind == SEALED_IN_BACKUP_TARGET) {
        struct backup_target *target = backup_target_change(state);
        value_set(target->key_id, &target->sealed, key_id, sealed);
    } else {
        struct backup_repository *repository = tally_touch(state, RECORD_BACKUP_REPOSITORY, place.number);
        value_set(repository->reserved_key_id, &repository->reserved, key_id, sealed);
    }
}
