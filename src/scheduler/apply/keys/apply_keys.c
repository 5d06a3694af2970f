/* SPDX-License-Identifier: Apache-2.0
 * The commands of a key rotation. Masters delete a retired key, so these commands decide whether data is lost. */
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/apply/backups/apply_backup_target.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/keys/retired_values.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "scheduler/state/state_private.h"

#define SUPERSEDED_MAX 16 /* in one command */
#define MALFORMED      "The key command is malformed"

static bool key_has_phase(const struct state *state, ProtobufCBinaryData id, enum seal_key_phase phase) {
    return id.len == 16 && seal_key_phase(state, id.data) == phase;
}

static bool nonce_matches(ProtobufCBinaryData nonce, struct bytes sealed) {
    return nonce.len == SEAL_NONCE_BYTES && !memcmp(nonce.data, sealed.data, SEAL_NONCE_BYTES);
}

static void phase_advance(struct apply *a, enum seal_key_phase from, enum seal_key_phase to) {
    for (const struct seal_key *key; (key = seal_key_in(a->state, from));)
        seal_key_set(a->state, key->id, to, a->wall_ms);
}

enum outcome_code apply_key_stage(struct apply *a, const Conclave__Log__KeyStage *c) {
    struct secret value;
    if (!key_has_phase(a->state, c->key_id, SEAL_KEY_UNLISTED)) return apply_refuse(a, "The key is not new");
    for (struct sealed_place place = {0}; sealed_value_next(a->state, &place, &value);)
        if (!memcmp(value.key_id, c->key_id.data, sizeof value.key_id)) return apply_refuse(a, "The key is not new");
    phase_advance(a, SEAL_KEY_STAGED, SEAL_KEY_RETIRED);
    seal_key_set(a->state, c->key_id.data, SEAL_KEY_STAGED, a->wall_ms);
    return OUTCOME_OK;
}

static bool activation_is_valid(const Conclave__Log__KeyActivate *c) {
    for (size_t i = 0; i < c->n_superseded; i++)
        if (c->superseded[i].len != 16) return false;
    if (c->n_superseded > SUPERSEDED_MAX) return false;
    return !c->target || (c->target->key_id.len == 16 && !memcmp(c->target->key_id.data, c->key_id.data, 16));
}

static enum outcome_code recovery_key_replace(struct apply *a, const Conclave__Log__BackupTargetSet *next) {
    const struct backup_target *target = state_backup_target(a->state);
    if (!next->generation || !strcmp(next->generation, target->generation))
        return apply_refuse(a, "The recovery key is not new");
    if (strcmp(next->url, target->url) != 0) return apply_refuse(a, "The backup settings have changed");
    return backup_target_store(a, next, true);
}

/* The recovery key changes in the same command, because each backup contains the current key of the secrets. */
enum outcome_code apply_key_activate(struct apply *a, const Conclave__Log__KeyActivate *c) {
    const struct backup_target *target = state_backup_target(a->state);
    if (!key_has_phase(a->state, c->key_id, SEAL_KEY_STAGED)) return apply_refuse(a, "The key is not staged");
    if (!activation_is_valid(c)) return apply_refuse(a, MALFORMED);
    if (!target != !c->target || (target && !nonce_matches(c->target_nonce, target->sealed)))
        return apply_refuse(a, "The backup settings have changed");
    const enum outcome_code code = target ? recovery_key_replace(a, c->target) : OUTCOME_OK;
    if (code != OUTCOME_OK) return code;
    phase_advance(a, SEAL_KEY_CURRENT, SEAL_KEY_SUPERSEDED);
    seal_key_set(a->state, c->key_id.data, SEAL_KEY_CURRENT, a->wall_ms);
    for (size_t i = 0; i < c->n_superseded; i++)
        if (key_has_phase(a->state, c->superseded[i], SEAL_KEY_UNLISTED))
            seal_key_set(a->state, c->superseded[i].data, SEAL_KEY_SUPERSEDED, a->wall_ms);
    return OUTCOME_OK;
}

enum outcome_code apply_key_reseal(struct apply *a, const Conclave__Log__KeyReseal *c) {
    enum outcome_code code = OUTCOME_NO_CHANGE;
    if (!key_has_phase(a->state, c->key_id, SEAL_KEY_CURRENT)) return apply_refuse(a, SEAL_KEY_OUTDATED);
    for (size_t i = 0; i < c->n_values; i++) {
        const Conclave__Log__KeyReseal__Value *next = c->values[i];
        const struct sealed_place place = {next->kind, next->number};
        struct secret value;
        if (!sealed_value_at(a->state, place, &value) || !nonce_matches(next->nonce, value.sealed)) continue;
        if (next->sealed.len != value.sealed.len) continue;
        sealed_value_replace(a->state, place, c->key_id.data, next->sealed.data);
        code = OUTCOME_OK;
    }
    return code;
}

enum outcome_code apply_key_retire(struct apply *a, const Conclave__Log__KeyRetire *c) {
    const struct backup_repository *cluster = state_backup_repository(a->state, CLUSTER_REPOSITORY);
    const struct seal_key *current = seal_key_in(a->state, SEAL_KEY_CURRENT);
    struct secret value;
    (void)c;
    if (!current || !seal_key_in(a->state, SEAL_KEY_SUPERSEDED)) return OUTCOME_NO_CHANGE;
    /* Such a backup may pair an earlier snapshot of the state with the keys that remain. */
    if (cluster && cluster->lease && !cluster->revoked && cluster->work == BACKUP_WORK(WRITE))
        return apply_refuse(a, "A backup of the state is being written");
    for (struct sealed_place place = {0}; sealed_value_next(a->state, &place, &value);) {
        if (!memcmp(value.key_id, current->id, sizeof current->id)) continue;
        if (seal_key_phase(a->state, value.key_id) == SEAL_KEY_SUPERSEDED)
            return apply_refuse(a, "A stored value still needs the old key");
    }
    phase_advance(a, SEAL_KEY_SUPERSEDED, SEAL_KEY_RETIRED);
    struct retired_keys retired;
    retired_keys_list(a->state, &retired);
    (void)retired_values_erase_in_operations(&retired, a->state);
    return OUTCOME_OK;
}

enum outcome_code apply_earlier_backups_end(struct apply *a, const Conclave__Log__EarlierBackupsEnd *c) {
    const struct earlier_backups *found = state_earlier_backups(a->state, c->number);
    if (c->error && strlen(c->error) > BACKUP_ERROR_MAX) return apply_refuse(a, "The error is too long");
    if (!found || (c->error && !strcmp(c->error, found->error))) return OUTCOME_NO_CHANGE;
    if (!c->error) {
        earlier_backups_drop(a->state, c->number);
        return OUTCOME_OK;
    }
    struct earlier_backups *earlier = tally_touch(a->state, RECORD_EARLIER_BACKUPS, c->number);
    text_set(&earlier->error, c->error);
    return OUTCOME_OK;
}
