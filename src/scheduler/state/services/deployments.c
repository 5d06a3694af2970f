/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/deployments.h"

#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "scheduler/state/volumes/volume_change.h"
#include "services/spec/service_history.h"

const struct deployment_record *state_deployment(const struct state *state, uint64_t number) {
    return slab_get(&state->deployments, number);
}

const struct deployment_record *state_deployment_next(const struct state *state, uint64_t number) {
    return slab_next(&state->deployments, number + 1, &number);
}

const struct deployment_part *deployment_part_next(const struct state *state, uint64_t deployment, uint64_t number) {
    const struct deployment_part *part;
    while ((part = slab_next(&state->deployment_parts, number + 1, &number)) && part->deployment != deployment)
        continue;
    return part;
}

struct stack_key {
    const char *role, *stack;
};

static uint64_t key_hash(struct stack_key key) {
    return family_hash(key.role, key.stack);
}

static bool has_key(const void *state, const void *wanted, uint64_t number) {
    const struct deployment_record *d = state_deployment(state, number);
    const struct stack_key *key = wanted;
    return !strcmp(d->role, key->role) && !strcmp(d->source, key->stack);
}

const struct deployment_record *stack_active_deployment(const struct state *state, const char *role,
                                                        const char *stack) {
    const struct stack_key key = {role, stack};
    return state_deployment(state, map_get(&state->deployment_stacks, key_hash(key), has_key, state, &key));
}

static void index_add(struct state *state, const struct deployment_record *d) {
    if (!deployment_is_active(d) || !*d->source) return;
    const struct deployment_record *known = stack_active_deployment(state, d->role, d->source);
    const uint64_t hash = key_hash((struct stack_key){d->role, d->source});
    if (!known)
        map_put(&state->deployment_stacks, hash, d->number);
    else if (known->number < d->number)
        map_change(&state->deployment_stacks, hash, known->number, d->number);
}

/* An earlier deployment of the same stack takes its place. */
static void index_remove(struct state *state, const struct deployment_record *d) {
    const struct stack_key key = {d->role, d->source};
    if (!map_drop(&state->deployment_stacks, key_hash(key), d->number)) return;
    for (const struct deployment_record *other = NULL;
         (other = state_deployment_next(state, other ? other->number : 0)) && other->number < d->number;)
        if (deployment_is_active(other) && has_key(state, &key, other->number)) index_add(state, other);
}

void deployment_stack_set(struct state *state, struct deployment_record *d, const char *role, const char *source) {
    index_remove(state, d);
    text_set(&d->role, role);
    text_set(&d->source, source);
    index_add(state, d);
}

bool deployment_stages_secret(const struct state *state, const struct secret *secret) {
    if (!secret->ticket || secret->uses) return false;
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(state, d ? d->number : 0));)
        if (d->ticket == secret->ticket && d->phase <= DEPLOY_SWITCHING) return true;
    return false;
}

bool stop_overtakes_deployment(const struct state *state, const struct service *service,
                               const Conclave__Log__DeploymentStep *step) {
    const struct deployment_record *own = step ? state_deployment(state, step->deployment) : NULL;
    if (own && (step->phase != DEPLOY_STOPPING || deployment_awaits_switch(state, own))) return false;
    for (const struct deployment_record *d = NULL;
         state->deployments_active && (d = state_deployment_next(state, d ? d->number : 0));)
        if (d != own && deployment_is_active(d) && !strcmp(d->source, service->source) &&
            !strcmp(d->role, service_role(state, service)))
            return true;
    return false;
}

const char *stack_phase_name(const struct state *state, const char *role, const char *stack) {
    const struct deployment_record *d = stack_active_deployment(state, role, stack);
    const struct stack_record *record = state_stack(state, role, stack);
    if (d) return deployment_phase_name(d->phase);
    return record && record->revision_count && revision_in_progress(stack_latest(record))
               ? deployment_phase_name(DEPLOY_DEPLOYING)
               : NULL;
}

struct deployment_entry deployment_entry(const struct deployment_record *d, uint32_t index) {
    CHECK(index < deployment_size(d));
    const uint8_t *at = d->entries.data + (size_t)index * DEPLOYMENT_ENTRY_BYTES;
    return (struct deployment_entry){at[0], load_u64(at + 1), load_u64(at + 9)};
}

void deployment_entry_set(struct deployment_record *d, uint32_t index, struct deployment_entry entry) {
    CHECK(index < deployment_size(d));
    uint8_t *at = d->entries.data + (size_t)index * DEPLOYMENT_ENTRY_BYTES;
    at[0] = entry.marks;
    store_u64(at + 1, entry.revision);
    store_u64(at + 9, entry.version);
}

bool deployment_entry_is_held(struct deployment_entry entry) {
    return (entry.marks & (MARK_WAS_ACTIVE | MARK_SWITCHED)) == MARK_WAS_ACTIVE ||
           (entry.marks & (MARK_ACTION_BEGUN | MARK_ACTION_RESUMED | MARK_ACTED)) == MARK_ACTION_BEGUN;
}

const char *deployment_phase_name(uint32_t phase) {
    static const char *const names[] = {[DEPLOY_STAGING] = "staging",
                                        [DEPLOY_CHECKING] = "checking",
                                        [DEPLOY_SNAPSHOTTING] = "snapshotting",
                                        [DEPLOY_STOPPING] = "stopping",
                                        [DEPLOY_RENEWING] = "renewing-volumes",
                                        [DEPLOY_PREPARING] = "starting-dependencies",
                                        [DEPLOY_SWITCHING] = "switching",
                                        [DEPLOY_CLEANING] = "deleting-volumes",
                                        [DEPLOY_DEPLOYING] = "deploying",
                                        [DEPLOY_RELEASING] = "releasing",
                                        [DEPLOY_DONE] = "done",
                                        [DEPLOY_FAILED] = "failed"};
    CHECK(phase >= DEPLOY_STAGING && phase <= DEPLOY_FAILED);
    return names[phase];
}

/* Tickets are not secret, so only the user's own uploads are dropped. */
static void staged_secrets_drop(struct state *state, const struct deployment_record *d) {
    const char *author = *d->user ? d->user : USER_ANONYMOUS;
    const struct secret *secret;
    for (uint64_t number = 0; (secret = slab_next(&state->secrets, number, &number)); number++)
        if (secret->ticket == d->ticket && !secret->uses && !strcmp(secret->author, author)) secret_drop(state, number);
}

void deployment_phase_enter(struct state *state, struct deployment_record *d, enum deployment_phase phase) {
    CHECK(deployment_is_active(d) && phase >= d->phase);
    if (d->phase <= DEPLOY_SWITCHING && phase > DEPLOY_SWITCHING) {
        const struct deployment_part *part;
        for (uint64_t number = 0; (part = deployment_part_next(state, d->number, number));) {
            number = part->number;
            record_drop(state, RECORD_DEPLOYMENT_PART, number);
        }
        if (d->failed_phase) staged_secrets_drop(state, d);
    }
    d->phase = phase;
    if (deployment_is_active(d)) return;
    d->phase = d->failed_phase ? DEPLOY_FAILED : DEPLOY_DONE;
    d->ended_ms = state->cluster_ms;
    state->deployments_active--;
    index_remove(state, d);
}

static bool has_stopped_services(const struct deployment_record *d) {
    for (uint32_t i = 0; i < deployment_size(d); i++)
        if (deployment_entry_is_held(deployment_entry(d, i))) return true;
    return false;
}

void deployment_fail(struct state *state, struct deployment_record *d, const char *failure) {
    if (d->phase >= DEPLOY_RELEASING) return;
    d->failed_phase = d->phase;
    text_set(&d->failure, failure);
    deployment_phase_enter(state, d, has_stopped_services(d) ? DEPLOY_RELEASING : DEPLOY_FAILED);
}

void deployments_begin_incarnation(struct state *state) {
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(state, d ? d->number : 0));)
        if (d->phase < DEPLOY_RELEASING)
            deployment_fail(state, tally_touch(state, RECORD_DEPLOYMENT, d->number),
                            "the cluster was restored from a backup");
}

const char *deployments_link(struct state *state) {
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(state, d ? d->number : 0));)
        index_add(state, d);
    return deployments_fault(state);
}

const char *deployments_fault(const struct state *state) {
    const struct deployment_part *part;
    uint64_t active = 0;
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(state, d ? d->number : 0));) {
        bool has_failed = d->phase == DEPLOY_RELEASING || d->phase == DEPLOY_FAILED;
        if (d->phase < DEPLOY_STAGING || d->phase > DEPLOY_FAILED || d->failed_phase >= DEPLOY_RELEASING ||
            has_failed != (d->failed_phase != 0) || d->entries.len % DEPLOYMENT_ENTRY_BYTES || !d->ticket)
            return "a deployment is malformed";
        const struct deployment_record *latest = stack_active_deployment(state, d->role, d->source);
        if (latest ? !deployment_is_active(latest) : deployment_is_active(d) && *d->source)
            return "the index of active deployments is wrong";
        active += deployment_is_active(d);
    }
    for (uint64_t number = 0; (part = slab_next(&state->deployment_parts, number, &number)); number++) {
        const struct deployment_record *d = state_deployment(state, part->deployment);
        if (!d || d->phase > DEPLOY_SWITCHING) return "staged definitions have outlived their deployment's switch";
        if (!part->definitions.len || part->definitions.data[part->definitions.len - 1])
            return "staged definitions are malformed";
    }
    return active == state->deployments_active ? NULL : "the number of active deployments is wrong";
}
