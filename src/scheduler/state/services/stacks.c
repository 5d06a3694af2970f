/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/stacks.h"

#include <string.h>

#include "scheduler/state/services/stack_change.h"
#include "services/spec/spec_order.h"

uint64_t state_last_ticket(const struct state *state) {
    return state->ticket_last;
}

/* ---- stacks ---- */

struct stack_key {
    const char *role, *name;
};

static bool has_key(const void *ctx, const void *key, uint64_t number) {
    const struct stack_record *stack = slab_get(&((const struct state *)ctx)->stacks, number);
    const struct stack_key *wanted = key;
    return !strcmp(stack->name, wanted->name) && !strcmp(stack->role, wanted->role);
}

const struct stack_record *state_stack(const struct state *state, const char *role, const char *name) {
    const struct stack_key key = {role, name};
    return slab_get(&state->stacks, map_get(&state->stack_names, stack_key_hash(role, name), has_key, state, &key));
}

const struct stack_record *state_stack_next(const struct state *state, uint64_t number) {
    return slab_next(&state->stacks, number + 1, &number);
}

const struct revision *stack_revision(const struct stack_record *stack, uint64_t ordinal) {
    for (uint32_t i = 0; i < stack->revision_count; i++)
        if (stack->revisions[i]->ordinal == ordinal) return stack->revisions[i];
    return NULL;
}

const struct revision *stack_latest(const struct stack_record *stack) {
    return stack->revision_count ? stack->revisions[stack->revision_count - 1] : NULL;
}

static bool is_failed_snapshot(const struct revision *r, uint64_t ticket) {
    return r && r->action == REVISION_SNAPSHOT && r->status == REVISION_FAILED && ticket && r->ticket == ticket;
}

const struct revision *revision_undo_target(const struct stack_record *stack, const struct revision *deployment) {
    const struct revision *previous = stack_revision(stack, deployment->ordinal - 1);
    return is_failed_snapshot(previous, deployment->ticket) ? previous : stack_revision(stack, deployment->base);
}

bool revision_restores_failure(const struct stack_record *stack, const struct revision *revision) {
    return is_failed_snapshot(stack_revision(stack, revision->restored), revision->ticket);
}

const struct revision *stack_rollback_default(const struct stack_record *stack) {
    const struct revision *latest = stack_latest(stack), *base = stack_revision(stack, latest->base);
    if (base && revision_restores_failure(stack, latest)) return base;
    if (stack->removed_wall_ms) return base && latest->status == REVISION_FAILED && !latest->restored ? base : latest;
    /* Repeating an unfinished rollback must not go further back. */
    return latest->restored && latest->status != REVISION_DEPLOYED ? latest : base;
}

const struct service *stack_service_after(const struct state *state, const struct stack_record *stack,
                                          const struct service *service) {
    uint32_t framework = service ? service->framework : state_services_framework(state, stack->role);
    while (framework && (service = state_service_next(state, service ? service->number : 0))) {
        if (service->framework != framework || service->removed) continue;
        const char *name = version_stack_name(state_version(state, service->version));
        if (name && !strcmp(name, stack->name)) return service;
    }
    return NULL;
}

bool stack_has_expired(const struct stack_record *stack, uint64_t wall_ms) {
    return stack->removed_wall_ms && wall_ms >= time_add(stack->removed_wall_ms, STACK_REMOVED_KEEP_MS);
}

/* ---- revisions ---- */

const struct stack_record *revision_stack(const struct state *state, const struct revision *revision) {
    return slab_get(&state->stacks, revision->stack);
}

const char *revision_action_name(const struct revision *revision) {
    static const char *const names[] = {"up", "rollback", "snapshot"};
    return names[revision->action];
}

const char *revision_status_name(const struct revision *revision) {
    static const char *const names[] = {"submitting", "deploying", "deployed", "failed", "superseded"};
    return names[revision->status - REVISION_SUBMITTING];
}

struct revision_member revision_member(const struct state *state, const struct revision *revision, size_t i) {
    const uint8_t *at = revision->members.data + i * REVISION_MEMBER_BYTES;
    const struct version *live = state_version(state, load_u64(at));
    return (struct revision_member){live ? live : slab_get(&state->saved_versions, load_u64(at)), load_u32(at + 8),
                                    at[12] != 0};
}

struct revision_member revision_find(const struct state *state, const struct revision *revision, const char *name) {
    for (size_t low = 0, high = revision_size(revision); low < high;) {
        size_t middle = (low + high) / 2;
        const struct revision_member member = revision_member(state, revision, middle);
        int order = strcmp(name, version_service_name(state, member.version));
        if (order == 0) return member;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return (struct revision_member){0};
}

/* ---- versions ---- */

const struct version *state_saved_version_next(const struct state *state, uint64_t number) {
    return slab_next(&state->saved_versions, number + 1, &number);
}

const char *version_role(const struct state *state, const struct version *version) {
    return version_is_saved(version) ? version->role : service_role(state, state_service(state, version->service));
}

const char *version_service_name(const struct state *state, const struct version *version) {
    return version_is_saved(version) ? version->name : state_service(state, version->service)->name;
}

const char *version_stack_name(const struct version *version) {
    return version->parsed->one_off ? NULL : version->parsed->stack;
}

const struct version *version_in_effect(const struct state *state, const struct version *version) {
    const struct version *v = spec_is_awaited(version->parsed) && !spec_is_off(version->parsed) ? version : NULL;
    while (v && !v->succeeded)
        v = state_version(state, v->from);
    return v ? v : version;
}

bool version_backs_atomic(const struct state *state, const struct version *version) {
    if (!version->revisions) return false;
    const struct stack_record *stack = state_stack(state, version_role(state, version), version->parsed->stack);
    const struct revision *latest = stack_latest(stack), *base = revision_undo_target(stack, latest);
    return base && latest->atomic && !latest->creates && revision_in_progress(latest) &&
           revision_find(state, base, version_service_name(state, version)).version == version;
}

bool versions_alike(const struct version *a, const struct version *b) {
    return a == b || (a->spec.len == b->spec.len && !strcmp(a->digest, b->digest) &&
                      !memcmp(a->spec.data, b->spec.data, a->spec.len));
}

bool version_images_differ(const struct version *a, const struct version *b) {
    if (!a->parsed->image || !b->parsed->image) return false;
    return *a->digest && *b->digest ? strcmp(a->digest, b->digest) != 0
                                    : strcmp(a->parsed->image, b->parsed->image) != 0;
}
