/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/rollback.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/state/secrets.h"
#include "services/spec/stored_spec.h"

/* Returns the version that has replaced the target's secret `i`, or NULL. That is the one which the service mounts,
 * or the latest one if it mounts none. */
static const struct secret *replacement_find(const struct secret_rollback *r, size_t i) {
    const Conclave__Services__SecretUse *use = r->target->secrets[i];
    const Conclave__Services__Spec *now = r->service ? state_version(r->state, r->service->version)->parsed : NULL;
    uint32_t mounted = 0;
    for (size_t k = 0; now && k < now->n_secrets && mounted != use->version; k++)
        if (!strcmp(now->secrets[k]->name, use->name)) mounted = now->secrets[k]->version;
    const struct secret *secret = state_secret(r->state, r->role, use->name, mounted);
    return secret && !use->seed && secret->version > use->version ? secret : NULL;
}

Conclave__Services__Spec *rollback_secrets_keep(const struct secret_rollback *r) {
    Conclave__Services__Spec *ret = NULL;
    for (size_t i = 0; i < r->target->n_secrets; i++) {
        const struct secret *secret = replacement_find(r, i);
        if (!secret) continue;
        Conclave__Services__Spec *next =
            stored_spec_with_secret(ret ? ret : r->target, secret->name, (uint32_t)secret->version);
        stored_spec_free(ret);
        ret = next;
    }
    return ret;
}

/* A secret from another stack's file is external too. */
static bool is_from_file(const struct secret *secret, const char *stack) {
    return secret->of_file && stack && !strncmp(secret->name, stack, strlen(stack)) &&
           secret->name[strlen(stack)] == '_';
}

bool rollback_reverts_secret(const struct secret_rollback *r, size_t i, char ret[SECRET_WARNING_BYTES]) {
    const struct secret *secret = replacement_find(r, i);
    if (!secret || is_from_file(secret, r->target->stack)) return false;
    (void)snprintf(ret, SECRET_WARNING_BYTES,
                   "secret %.128s was rotated to version %" PRIu64 ", but this rollback restores version %" PRIu32
                   ", which may have been revoked",
                   secret->name, secret->version, r->target->secrets[i]->version);
    return true;
}

static bool repeats(const struct state *state, const struct service *service, const struct version *version,
                    bool keep_secrets) {
    const struct version *wanted = state_version(state, service->version);
    const struct secret_rollback rollback = {state, service_role(state, service), service, version->parsed};
    Conclave__Services__Spec *kept = keep_secrets ? rollback_secrets_keep(&rollback) : NULL;
    uint8_t packed[SPEC_PACKED_MAX];
    struct bytes spec = version->spec;
    if (kept) spec = (struct bytes){packed, stored_spec_repack(kept, spec.data, spec.len, packed)};
    stored_spec_free(kept);
    return spec.len == wanted->spec.len && !memcmp(spec.data, wanted->spec.data, spec.len) &&
           (!*version->digest || !strcmp(version->digest, wanted->digest));
}

const struct version *service_rollback_target(const struct state *state, const struct service *service,
                                              const Conclave__Log__ServiceRollback *c) {
    const struct version *target = state_version(state, service->version);
    if (c->has_version) {
        for (target = NULL; (target = service_version_after(service, target));)
            if (target->ordinal == c->version) break;
        return target;
    }
    if (service->previous) return state_version(state, service->previous);
    while (target && repeats(state, service, target, c->keep_secrets))
        target = state_version(state, target->from);
    return target;
}
