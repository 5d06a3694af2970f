/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/keys/key_rotation.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "backup/key.h"
#include "base/array.h"
#include "base/check.h"
#include "base/rng.h"
#include "scheduler/backups/backups.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"
#include "scheduler/reader/backups/backup_rows.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "wire/protobuf.h"

#define PHASE(name)       CONCLAVE__ROTATION__KEY_PROGRESS__PHASE__##name
#define ARRIVAL_MS        5000 /* after which a new leader gives up a staged key that it lacks */
#define RESEAL_VALUES_MAX 500  /* in one command */
#define RESEAL_BYTES_MAX  (256u << 10)

typedef Conclave__Rotation__KeyProgress Progress;
typedef Conclave__Log__BackupSecrets BackupSecrets;

struct key_run {
    struct rotation_proposal proposal;
    struct keys made;           /* the new key, until the log has announced it */
    uint64_t check;             /* the ID of the target check */
    struct sealed_place cursor; /* the values up to this one have been resealed */
};

static const struct keys *keys_of(const struct op_run *run) {
    return keyring_keys(run->lead->keyring);
}

static const struct key *new_key(const struct leader *lead, const Progress *p) {
    return p->key_id.len == 16 ? keys_find(keyring_keys(lead->keyring), p->key_id.data) : NULL;
}

static void phase_set(Progress *p, Conclave__Rotation__KeyProgress__Phase phase) {
    FIELD_SET(p, phase, phase);
    p->has_recovery_key = false;
}

/* ---- the new key ---- */

/* The log announces the key before any master stores it, so that no backup of the old recovery key can include it. */
static void key_create(struct op_run *run, struct key_run *own, Progress *p) {
    const struct key *key = own->made.items;
    struct err err;
    if (!own->made.count) {
        uint8_t bytes[SEAL_KEY_BYTES];
        random_bytes(bytes, sizeof bytes);
        CHECK(keys_add(&own->made, bytes));
        explicit_bzero(bytes, sizeof bytes);
    }
    const ProtobufCBinaryData id = {sizeof key->id, own->made.items->id};
    if (seal_key_phase(run->lead->state, key->id) == SEAL_KEY_UNLISTED) {
        rotation_propose(run, COMMAND(key_stage, .key_id = id));
        return;
    }
    if (keyring_add(run->lead->keyring, key, &err)) {
        op_halt(run, "the leader cannot store the new key: %s", err.text);
    } else {
        FIELD_SET(p, key_id, id);
        phase_set(p, PHASE(DISTRIBUTE));
        op_step(run, "sending the new key of the secrets to the masters");
    }
    explicit_bzero(own->made.items, sizeof own->made.items);
    own->made.count = 0;
}

/* Returns true if every connected master and a majority of the voters have the key. */
static bool key_is_distributed(struct op_run *run, Progress *p) {
    const struct key *key = new_key(run->lead, p);
    struct replica_status status;
    unsigned voters = 0, holders = 0;
    if (!key || seal_key_phase(run->lead->state, key->id) != SEAL_KEY_STAGED) {
        op_wait(run, "the leader does not have the new key");
        if (leader_current_for_ms(run->lead) < ARRIVAL_MS) return false;
        phase_set(p, PHASE(CREATE));
        op_step(run, "creating another key, because the previous leader has not passed on the first one");
        return false;
    }
    replica_status(run->lead->replica, &status);
    for (const struct replica_peer_status *peer = status.peers; peer < status.peers + status.peer_count; peer++) {
        const bool holds = keyring_is_held(run->lead->keyring, peer->id, key->id);
        voters += peer->voter;
        holders += peer->voter && holds;
        if (holds || !peer->connected) continue;
        op_wait(run, "master %" PRIu64 " has not stored the new key", peer->id);
        return false;
    }
    if (holders <= voters / 2) op_wait(run, "no majority of the masters has stored the new key");
    return holders > voters / 2;
}

static void key_distribute(struct op_run *run, Progress *p) {
    const struct backup_target *target = state_backup_target(run->lead->state);
    Conclave__Log__BackupTargetSet sealed = CONCLAVE__LOG__BACKUP_TARGET_SET__INIT;
    BackupSecrets secrets = CONCLAVE__LOG__BACKUP_SECRETS__INIT;
    char recovery_key[BACKUP_KEY_BYTES];
    struct err err;
    if (!key_is_distributed(run, p)) return;
    if (!target) {
        phase_set(p, PHASE(ACTIVATE));
        op_step(run, "switching to the new key");
        return;
    }
    secrets.key = recovery_key;
    int rc = backup_key_generate_next(target->generation, recovery_key, &err);
    if (rc == 0) rc = backup_secrets_seal(new_key(run->lead, p), &secrets, &run->scratch, &sealed, &err);
    explicit_bzero(recovery_key, sizeof recovery_key);
    if (rc) {
        op_halt(run, "%s", err.text);
        return;
    }
    phase_set(p, PHASE(ACTIVATE));
    FIELD_SET(p, recovery_key, sealed.sealed);
    op_ask(run, "Have you stored the new recovery key outside the cluster? To print it, run conclave key show");
}

static char *recovery_key_open(const struct leader *lead, const Progress *p, struct arena *arena) {
    const struct bytes sealed = {p->recovery_key.data, p->recovery_key.len};
    BackupSecrets *secrets = NULL;
    if (!p->has_recovery_key || sealed.len < SECRET_SEAL_BYTES || !new_key(lead, p)) return NULL;
    if (backup_secrets_unseal(keyring_keys(lead->keyring), p->key_id.data, sealed, arena, &secrets, NULL)) return NULL;
    return secrets->key;
}

char *key_rotation_recovery_key(const struct leader *lead, struct arena *arena) {
    const struct cluster_op *op = state_op_unfinished(lead->state, OP_KEY_ROTATE);
    const Progress *p =
        op ? protobuf_load(key_rotation_driver.progress, op->progress.data, op->progress.len, arena) : NULL;
    return p ? recovery_key_open(lead, p, arena) : NULL;
}

/* ---- the switch ---- */

static void settings_copy(const struct backup_target *target, struct arena *arena,
                          Conclave__Log__BackupTargetSet *ret) {
    ret->url = target->url;
    ret->schedule = target->schedule;
    ret->retention = builder_alloc(arena, sizeof *ret->retention);
    *ret->retention = backup_target_retention(target);
    ret->has_append_only = ret->append_only = target->append_only;
    ret->has_pulled_images = ret->pulled_images = target->pulled_images;
    ret->has_created = ret->created = true;
}

/* Creates the new cluster repository. Returns false while that takes, and after a halt. */
static bool target_prepare(struct op_run *run, struct key_run *own, const Progress *p,
                           Conclave__Log__BackupTargetSet *ret) {
    const struct backup_target *target = state_backup_target(run->lead->state);
    const char *obstacle = recovery_key_obstacle(run->lead->state, &run->scratch);
    const struct backup_check *check = NULL;
    BackupSecrets *secrets = NULL;
    struct err err;
    if (obstacle || backup_secrets_open(keys_of(run), target, &run->scratch, &secrets, &err)) {
        op_halt(run, "cannot replace the recovery key: %s", obstacle ? obstacle : err.text);
        return false;
    }
    secrets->key = recovery_key_open(run->lead, p, &run->scratch);
    if (!own->check) random_bytes(&own->check, sizeof own->check);
    int rc = secrets->key ? backups_check_new_key(run->parts->backups, own->check, secrets, &check, &err)
                          : err_set(&err, ERR_CORRUPT, "the leader cannot decrypt the new recovery key");
    if (rc == ERR_BUSY || (rc == 0 && !check->done)) {
        op_wait(run, "%s", rc ? err.text : "the hosts are checking the new repository");
        return false;
    }
    if (rc == 0 && check->hosts[0].failure) rc = err_set(&err, ERR_IO, "%.250s", check->hosts[0].error);
    if (rc == 0) rc = backup_secrets_seal(new_key(run->lead, p), secrets, &run->scratch, ret, &err);
    if (rc) op_halt(run, "cannot create the new repository, so the old keys remain in use: %s", err.text);
    settings_copy(target, &run->scratch, ret);
    return rc == 0;
}

/* After the switch, the cluster cannot restore the existing backups by itself. Returns false after a halt. */
static bool gaps_are_accepted(struct op_run *run, Progress *p) {
    const struct backup_gaps gaps = backup_gaps_find(run->parts, &run->scratch);
    if (!gaps.text || gaps.digest == p->reported_gaps) return true;
    if (leader_current_for_ms(run->lead) < ARRIVAL_MS) {
        op_wait(run, "%s", gaps.text);
        return false;
    }
    FIELD_SET(p, reported_gaps, gaps.digest);
    op_halt(run,
            "%s, so its only backups would need the old recovery key. The old keys remain in use. Fix that first; "
            "otherwise, a resume accepts it",
            gaps.text);
    return false;
}

static void key_activate(struct op_run *run, struct key_run *own, Progress *p) {
    const struct backup_target *target = state_backup_target(run->lead->state);
    Conclave__Log__KeyActivate command = CONCLAVE__LOG__KEY_ACTIVATE__INIT;
    Conclave__Log__BackupTargetSet settings = CONCLAVE__LOG__BACKUP_TARGET_SET__INIT;
    ProtobufCBinaryData superseded[KEYS_MAX];
    if (p->key_id.len == 16 && seal_key_phase(run->lead->state, p->key_id.data) == SEAL_KEY_CURRENT) {
        phase_set(p, PHASE(RESEAL));
        op_step(run, "encrypting the stored values with the new key");
        return;
    }
    if (!key_is_distributed(run, p)) return;
    if (target && !p->has_recovery_key) { /* Backups were set up in the meantime. */
        key_distribute(run, p);
        return;
    }
    if (target && !target_prepare(run, own, p, &settings)) return;
    const struct backup_repository *cluster = state_backup_repository(run->lead->state, CLUSTER_REPOSITORY);
    if (target && cluster && cluster->lease) { /* The record of the earlier backups must list all of them. */
        op_wait(run, "a backup of the state is being written or pruned");
        return;
    }
    if (target && !gaps_are_accepted(run, p)) return;
    command.key_id = p->key_id;
    command.superseded = superseded;
    for (const struct key *key = keys_of(run)->items; key < keys_of(run)->items + keys_of(run)->count; key++)
        superseded[command.n_superseded++] = (ProtobufCBinaryData){sizeof key->id, (uint8_t *)(uintptr_t)key->id};
    if (target) {
        command.target = &settings;
        FIELD_SET(&command, target_nonce, ((ProtobufCBinaryData){SEAL_NONCE_BYTES, target->sealed.data}));
    }
    rotation_propose(run, COMMAND_OF(key_activate, &command));
}

/* ---- the stored values ---- */

static bool is_outdated(const struct op_run *run, const struct key *key, const struct secret *value) {
    return memcmp(value->key_id, key->id, sizeof key->id) != 0 && keys_find(keys_of(run), value->key_id);
}

/* Returns NULL if the value is damaged. */
static Conclave__Log__KeyReseal__Value *value_reseal(struct op_run *run, const struct key *key,
                                                     struct sealed_place place, const struct secret *value) {
    const struct seal_label label = {value->role, value->name, value->kind, value->version};
    Conclave__Log__KeyReseal__Value *next =
        builder_message(&run->scratch, &conclave__log__key_reseal__value__descriptor);
    uint8_t *plain = builder_alloc(&run->scratch, value->sealed.len);
    if (keys_open(keys_of(run), value, plain)) return NULL;
    next->kind = place.kind;
    next->number = place.number;
    next->nonce = (ProtobufCBinaryData){SEAL_NONCE_BYTES, value->sealed.data};
    next->sealed = (ProtobufCBinaryData){value->sealed.len, builder_alloc(&run->scratch, value->sealed.len)};
    key_seal(key, &label, plain, secret_bytes(value), next->sealed.data);
    explicit_bzero(plain, value->sealed.len);
    return next;
}

/* Proposes the next values. Returns true if none is left. */
static bool values_reseal(struct op_run *run, struct key_run *own, const Progress *p) {
    const struct key *key = new_key(run->lead, p);
    Conclave__Log__KeyReseal__Value *values[RESEAL_VALUES_MAX];
    struct sealed_place place = own->cursor;
    struct secret value;
    size_t count = 0, bytes = 0;
    if (!key) {
        op_wait(run, "the leader does not have the new key");
        return false;
    }
    while (count < ARRAY_SIZE(values) && sealed_value_next(run->lead->state, &place, &value)) {
        if (!is_outdated(run, key, &value)) {
            if (!count) own->cursor = place;
            continue;
        }
        if (count && bytes + value.sealed.len > RESEAL_BYTES_MAX) break;
        bytes += value.sealed.len;
        values[count] = value_reseal(run, key, place, &value);
        if (values[count++]) continue;
        op_halt(run, "the stored %s '%.100s' is damaged, and cannot be decrypted: set it again, or remove it",
                value.kind, value.name);
        return false;
    }
    if (count)
        rotation_propose(run, COMMAND(key_reseal, .key_id = p->key_id, .values = values, .n_values = count));
    else
        own->cursor = (struct sealed_place){0};
    return count == 0;
}

/* ---- the end ---- */

static void erasure_begin(struct op_run *run, Progress *p) {
    phase_set(p, PHASE(ERASE));
    op_step(run, "erasing the values that the old key opens from the masters' logs and archives");
}

/* Each master erases its files by itself (node/eraser.h). */
static void erasure_await(struct op_run *run) {
    struct replica_status status;
    struct name_list off = {0};
    replica_status(run->lead->replica, &status);
    for (const struct replica_peer_status *peer = status.peers; peer < status.peers + status.peer_count; peer++) {
        const char *error = keyring_erasure_pending(run->lead->keyring, peer->id);
        if (!error) continue;
        if (peer->connected || peer->id == status.node_id) {
            op_wait(run, "master %" PRIu64 " has not erased them yet%s%s", peer->id, *error ? ": " : "", error);
            return;
        }
        name_list_add(&off, "%" PRIu64, peer->id);
    }
    op_end(run, OP_SUCCEEDED, "%s%s%s",
           state_backup_target(run->lead->state)
               ? "the key of the secrets and the recovery key were replaced. Keep the old recovery key for the earlier "
                 "backups; conclave backup ls shows when they expire"
               : "the key of the secrets was replaced. Copy the new secrets.key from a master's data directory to a "
                 "safe place",
           off.count ? ". These masters are off, and erase the old key and its values when they return: " : "",
           off.text);
}

static void key_retire(struct op_run *run, struct key_run *own, Progress *p) {
    const struct backup_target *target = state_backup_target(run->lead->state);
    struct replica_status status;
    if (seal_key_in(run->lead->state, SEAL_KEY_SUPERSEDED)) {
        /* A request that was under way during the switch may have stored another value with the old key. */
        if (values_reseal(run, own, p)) rotation_propose(run, COMMAND(key_retire, ));
        return;
    }
    replica_status(run->lead->replica, &status);
    for (const struct replica_peer_status *peer = status.peers; peer < status.peers + status.peer_count; peer++) {
        if ((!peer->connected && peer->id != status.node_id) || !keyring_has_retired(run->lead->keyring, peer->id))
            continue;
        op_wait(run, "master %" PRIu64 " has not deleted the old key", peer->id);
        return;
    }
    if (!target) {
        erasure_begin(run, p);
        return;
    }
    phase_set(p, PHASE(BACK_UP));
    FIELD_SET(p, earlier_run, target->run);
    op_step(run, "backing up everything with the new recovery key");
}

static void backup_await(struct op_run *run, Progress *p) {
    const struct backup_target *target = state_backup_target(run->lead->state);
    if (!target) {
        erasure_begin(run, p);
    } else if (backups_suspension(run->lead->state)) {
        op_halt(run, "%s", backups_suspension(run->lead->state));
    } else if (target->run <= p->earlier_run) {
        rotation_propose(run, COMMAND(backup_run, ));
    } else if (target->finished_run <= p->earlier_run) {
        op_wait(run, "the backup is running; see conclave backup status");
    } else if (*target->run_error) {
        FIELD_SET(p, earlier_run, target->finished_run);
        op_halt(run,
                "the new keys are in use, but their first backup is incomplete: %.250s. The earlier backups remain; "
                "see conclave backup ls",
                target->run_error);
    } else {
        erasure_begin(run, p);
    }
}

/* ---- the driver ---- */

/* Every phase leaves a working cluster, so a cancellation needs no cleanup. */
static void tick(struct op_run *run) {
    if (!run->own) run->own = calloc(1, sizeof(struct key_run));
    struct key_run *own = run->own;
    Progress *p = run->progress;
    CHECK(own);
    if (rotation_is_proposing(run)) return;
    switch (p->phase) {
    case PHASE(CREATE):
        key_create(run, own, p);
        break;
    case PHASE(DISTRIBUTE):
        key_distribute(run, p);
        break;
    case PHASE(ACTIVATE):
        key_activate(run, own, p);
        break;
    case PHASE(RESEAL):
        if (!values_reseal(run, own, p)) break;
        phase_set(p, PHASE(RETIRE));
        op_step(run, "retiring the old key");
        break;
    case PHASE(RETIRE):
        key_retire(run, own, p);
        break;
    case PHASE(BACK_UP):
        backup_await(run, p);
        break;
    default:
        erasure_await(run);
    }
}

static void stop(struct op_run *run) {
    if (run->own) explicit_bzero(run->own, sizeof(struct key_run));
    free(run->own);
}

static void describe(const struct op_view *view, OpReport *ret) {
    const bool has_backups = ((const RotationPlan *)view->plan)->has_backups;
    const char *const phases[] = {[PHASE(CREATE)] = "create a new key for the secrets",
                                  [PHASE(DISTRIBUTE)] = "send it to the masters",
                                  [PHASE(ACTIVATE)] = has_backups
                                                          ? "confirm the new recovery key, and switch to both keys"
                                                          : "switch to the new key",
                                  [PHASE(RESEAL)] = "encrypt the stored values again",
                                  [PHASE(RETIRE)] = "retire the old key",
                                  [PHASE(BACK_UP)] = has_backups ? "back up everything into new repositories" : NULL,
                                  [PHASE(ERASE)] = "erase the old values from the masters' files"};
    const Progress *p = view->progress;
    rotation_describe(view, phases, ARRAY_SIZE(phases), p->phase, ret);
    if (view->op && view->op->status == OP_CANCELED && p->has_recovery_key && p->phase == PHASE(ACTIVATE))
        FIELD_APPEND(view->arena, ret, notes,
                     (char *)"Keep the old recovery key, because the new one may never have come into use; conclave "
                             "backup key prints the current one.");
}

const struct op_driver key_rotation_driver = {.plan = &conclave__rotation__plan__descriptor,
                                              .progress = &conclave__rotation__key_progress__descriptor,
                                              .tick = tick,
                                              .stop = stop,
                                              .describe = describe};
