/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/secrets.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/stack_change.h"
#include "scheduler/state/state_private.h"
#include "wire/names.h"

/* ---- reading ---- */

struct secret_key {
    const char *role, *name;
};

static uint64_t key_hash(const char *role, const char *name) {
    return hash64_of(name, strlen(name)) ^ hash64_of(role, strlen(role)) * UINT64_C(0x9e3779b97f4a7c15);
}

static bool has_key(const void *ctx, const void *key, uint64_t number) {
    const struct secret *secret = slab_get(&((const struct state *)ctx)->secrets, number);
    const struct secret_key *wanted = key;
    return !strcmp(secret->name, wanted->name) && !strcmp(secret->role, wanted->role);
}

static struct secret *newest_get(const struct state *state, const char *role, const char *name) {
    const struct secret_key key = {role, name};
    return slab_get(&state->secrets, map_get(&state->secret_names, key_hash(role, name), has_key, state, &key));
}

const struct secret *secret_older(const struct secret *secret) {
    const struct secret *before = QUEUE_ENTRY(secret->siblings.prev, struct secret, siblings);
    return before->version < secret->version ? before : NULL;
}

bool secret_is_newest(const struct secret *secret) {
    return QUEUE_ENTRY(secret->siblings.next, struct secret, siblings)->version <= secret->version;
}

const struct secret *state_secret(const struct state *state, const char *role, const char *name, uint64_t version) {
    const struct secret *secret = newest_get(state, role, name);
    while (secret && version && secret->version != version)
        secret = secret_older(secret);
    return secret;
}

const struct secret *state_secret_next(const struct state *state, uint64_t number) {
    return slab_next(&state->secrets, number + 1, &number);
}

uint64_t state_secret_count(const struct state *state) {
    return slab_count(&state->secrets);
}

const char *secret_fields_fault(const struct state *state, const char *role, const char *name, const char *kind,
                                size_t sealed_len) {
    bool of_cluster = state->config.level >= NOTICES_LEVEL && !strcmp(role, SECRET_OF_CLUSTER) &&
                      is_cluster_url(name) && !strcmp(kind, SECRET_KIND_SECRET);
    if (!of_cluster && (strlen(role) > STATE_ID_MAX || !role_valid(role))) return "The role is not valid: " ROLE_RULE;
    if (!secret_name_valid(name)) return "The name of a secret " SECRET_NAME_RULE;
    if (strcmp(kind, SECRET_KIND_SECRET) && strcmp(kind, SECRET_KIND_CONFIG) && strcmp(kind, SECRET_KIND_DIRECTORY))
        return "The kind must be secret, config or directory";
    if (sealed_len < SECRET_SEAL_BYTES || sealed_len > SECRET_BYTES_MAX + SECRET_SEAL_BYTES)
        return "A secret or config must not exceed 500 KB: store larger files in the image or a volume";
    return NULL;
}

const Conclave__Services__SecretUse *spec_secret_missing(const struct state *state, const char *role,
                                                         const Conclave__Services__Spec *spec) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        if (!use->has_version || !use->version || !state_secret(state, role, use->name, use->version)) break;
    return use;
}

bool service_follows_secret(const struct state *state, const struct service *service, const char *role,
                            const char *name) {
    const Conclave__Services__Spec *spec = state_version(state, service->version)->parsed;
    const Conclave__Services__SecretUse *use;
    if (service->removed || (spec->schedule && !spec->schedule->cron && !spec->schedule->awaited)) return false;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        if (!use->seed && !strcmp(use->name, name)) return !strcmp(service_role(state, service), role);
    return false;
}

bool service_lacks_secret(const struct state *state, const struct service *service, const char *name,
                          uint64_t version) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(state_version(state, service->version)->parsed, i)); i++)
        if (!use->seed && !strcmp(use->name, name) && use->version != version) return true;
    return version > 1 && (service->phase == SERVICE_PAUSED || (!service->stopped && job_lacks_run(state, service)));
}

/* ---- changes ---- */

void *secret_put(struct state *state, uint64_t number) {
    struct secret *secret = record_put(state, RECORD_SECRET, number);
    queue_init(&secret->siblings);
    return secret;
}

void secret_join(struct state *state, struct secret *secret) {
    struct secret *before = newest_get(state, secret->role, secret->name);
    uint64_t hash = key_hash(secret->role, secret->name);
    if (!before) {
        map_put(&state->secret_names, hash, secret->number);
        return;
    }
    queue_push(before->siblings.next, &secret->siblings);
    map_change(&state->secret_names, hash, before->number, secret->number);
}

void secret_drop(struct state *state, uint64_t number) {
    struct secret *secret = tally_forget(state, RECORD_SECRET, number);
    const struct secret *older = secret_older(secret);
    uint64_t hash = key_hash(secret->role, secret->name);
    CHECK(secret->uses == 0); /* invariant secrets_outlive_their_users */
    if (secret_is_newest(secret) && older) map_change(&state->secret_names, hash, number, older->number);
    if (secret_is_newest(secret) && !older) CHECK(map_drop(&state->secret_names, hash, number));
    queue_remove(&secret->siblings);
    record_free(state, RECORD_SECRET, secret);
}

void secret_leave(struct state *state, uint64_t number) {
    ((struct secret *)slab_get(&state->secrets, number))->left = state->secrets_left = true;
}

void secrets_count(struct state *state, const struct version *version, int by) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(version->parsed, i)); i++) {
        const char *role = version_role(state, version);
        struct secret *secret = slab_get(&state->secrets, state_secret(state, role, use->name, use->version)->number);
        secret->uses += by;
        if (secret->uses == 0) secret_leave(state, secret->number);
    }
}

void secrets_sweep(struct state *state) {
    struct secret *secret;
    for (uint64_t number = 0; state->secrets_left && (secret = slab_next(&state->secrets, number, &number)); number++) {
        bool unused = secret->left && secret->uses == 0;
        secret->left = false;
        if (unused && (secret->of_file || !secret_is_newest(secret))) secret_drop(state, number);
    }
    state->secrets_left = false;
}

/* ---- invariants ---- */

const char *secrets_link(struct state *state) {
    struct secret *secret;
    for (uint64_t number = 0; (secret = slab_next(&state->secrets, number, &number)); number++) {
        const struct secret *before = newest_get(state, secret->role, secret->name);
        if (secret_fields_fault(state, secret->role, secret->name, secret->kind, secret->sealed.len)) return "a secret";
        if (secret->version <= (before ? before->version : 0) || secret->version > UINT32_MAX)
            return "the version of a secret";
        secret_join(state, secret);
    }
    return NULL;
}

static void uses_tally(const struct state *state, const struct slab_table *versions, struct slab_table *ret) {
    const Conclave__Services__SecretUse *use;
    const struct version *version;
    for (uint64_t number = 0; (version = slab_next(versions, number, &number)); number++) {
        if (version_is_saved(version) && !version->holds_secrets) continue;
        const char *role = version_role(state, version);
        for (size_t i = 0; (use = spec_secret(version->parsed, i)); i++) {
            uint64_t used = state_secret(state, role, use->name, use->version)->number;
            uint32_t *uses = slab_get(ret, used);
            ++*(uses ? uses : (uint32_t *)slab_put(ret, used));
        }
    }
}

/* services_fault has seen that every use names a secret. */
const char *secrets_fault(const struct state *state) {
    struct slab_table tally;
    const char *fault = NULL;
    uint64_t names = 0;
    slab_init(&tally, sizeof(uint32_t));
    uses_tally(state, &state->versions, &tally);
    uses_tally(state, &state->saved_versions, &tally);
    for (const struct secret *s = NULL; !fault && (s = state_secret_next(state, s ? s->number : 0));) {
        const uint32_t *uses = slab_get(&tally, s->number);
        names += secret_is_newest(s);
        if (s->uses != (uses ? *uses : 0) || s->left) fault = "a secret miscounts its uses";
        if (state_secret(state, s->role, s->name, s->version) != s) fault = "a secret is not found under its name";
    }
    slab_done(&tally);
    return fault || names == map_count(&state->secret_names) ? fault : "the index of secrets has other names";
}
