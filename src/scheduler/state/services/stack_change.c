/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/stack_change.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

/* A limit can evict a record that the same command has changed, so this also removes it from the touched records. */
static void record_evict(struct state *state, enum record_kind kind, uint64_t number) {
    void *record = slab_get(table_of(state, kind), number);
    struct record_tally *tally = record_tally_of(kind, record);
    for (size_t i = 0; tally->touched; i++) {
        if (state->touched[i].record != record) continue;
        state->touched_count--;
        memmove(&state->touched[i], &state->touched[i + 1], (state->touched_count - i) * sizeof *state->touched);
        tally->touched = false;
    }
    if (kind == RECORD_SAVED_VERSION) version_release(record);
    record_drop(state, kind, number);
}

/* ---- saved versions ---- */

#define COPY(tag, field, kind)  COPY_##kind(field)
#define COPY_U64(name)          saved->name = version->name;
#define COPY_FLAG(name)         saved->name = version->name;
#define COPY_TEXT(name)         text_set(&saved->name, version->name);
#define COPY_SERVICE_SPEC(name) bytes_set(&saved->name, version->name.data, version->name.len);

void version_save(struct state *state, struct version *version) {
    const struct service *service = state_service(state, version->service);
    struct version *saved = record_put(state, RECORD_SAVED_VERSION, version->number);
    SAVED_VERSION_KEPT(COPY)
    text_set(&saved->role, service_role(state, service));
    text_set(&saved->name, service->name);
    saved->secret_last = state->secret_last;
    saved->revisions = version->revisions;
    saved->parsed = version->parsed;
    saved->policy = version->policy;
    saved->ingress = version->ingress;
    version->parsed = NULL;
    version->policy = (struct policy){0};
    version->ingress = (struct ingress){0};
    /* `down` deletes the secrets that came from files, but a deployment must remain reversible. */
    saved->holds_secrets = service->removed && service->replaced &&
                           !state_stack(state, saved->role, saved->parsed->stack)->removed_wall_ms;
    if (saved->holds_secrets) secrets_count(state, saved, 1);
}

void version_secrets_release(struct state *state, const struct version *version) {
    if (!version->holds_secrets) return;
    struct version *saved = tally_touch(state, RECORD_SAVED_VERSION, version->number);
    saved->holds_secrets = false;
    secrets_count(state, saved, -1);
}

static void version_reference(struct state *state, const struct version *known, int by) {
    struct version *version =
        slab_get(version_is_saved(known) ? &state->saved_versions : &state->versions, known->number);
    version->revisions += by;
    if (version->revisions || !version_is_saved(version)) return;
    if (version->holds_secrets) secrets_count(state, version, -1);
    record_evict(state, RECORD_SAVED_VERSION, version->number);
}

/* ---- revisions ---- */

static struct object_name name_of(const struct stack_record *stack) {
    return (struct object_name){RECORD_RETIRED_STACK, stack->role, stack->name};
}

static bool renumbers(const struct state *state) {
    return state_config(state)->level >= RENUMBERING_LEVEL;
}

struct revision *revision_add(struct state *state, const struct stack_record *known) {
    struct stack_record *stack = stack_change(state, known);
    struct revision *revision = record_put(state, RECORD_REVISION, ++state->revision_last);
    CHECK(stack->revision_count < STACK_REVISIONS + 2);
    revision->stack = stack->number;
    if (stack->revision_count)
        revision->ordinal = stack_latest(stack)->ordinal + 1;
    else
        revision->ordinal = renumbers(state) ? 1 : retired_revision(state, name_of(stack)) + 1;
    stack->revisions[stack->revision_count++] = revision;
    stack->edited = false;
    return revision;
}

struct revision *revision_change(struct state *state, const struct revision *revision) {
    return tally_touch(state, RECORD_REVISION, revision->number);
}

static void members_release(struct state *state, const struct revision *revision) {
    for (size_t i = 0; i < revision_size(revision); i++)
        version_reference(state, revision_member(state, revision, i).version, -1);
}

void revision_members_set(struct state *state, struct revision *revision, const struct revision_member *members,
                          size_t count) {
    uint8_t *packed = calloc(count + 1, REVISION_MEMBER_BYTES);
    CHECK(packed);
    for (size_t i = 0; i < count; i++) {
        uint8_t *at = packed + i * REVISION_MEMBER_BYTES;
        store_u64(at, members[i].version->number);
        store_u32(at + 8, members[i].count);
        at[12] = members[i].changed;
        version_reference(state, members[i].version, 1);
    }
    members_release(state, revision);
    bytes_set(&revision->members, packed, count * REVISION_MEMBER_BYTES);
    free(packed);
}

static void revision_drop(struct state *state, const struct stack_record *known, uint32_t i) {
    struct stack_record *stack = slab_get(&state->stacks, known->number);
    members_release(state, stack->revisions[i]);
    record_evict(state, RECORD_REVISION, stack->revisions[i]->number);
    for (stack->revision_count--; i < stack->revision_count; i++)
        stack->revisions[i] = stack->revisions[i + 1];
}

/* ---- stacks ---- */

const struct stack_record *stack_add(struct state *state, const char *role, const char *name) {
    struct stack_record *stack = record_put(state, RECORD_STACK, ++state->stack_last);
    text_set(&stack->role, role);
    text_set(&stack->name, name);
    if (renumbers(state)) stack->point_floor = state->point_last;
    map_put(&state->stack_names, stack_key_hash(role, name), stack->number);
    return stack;
}

struct stack_record *stack_change(struct state *state, const struct stack_record *stack) {
    return tally_touch(state, RECORD_STACK, stack->number);
}

void stack_trim(struct state *state, const struct stack_record *stack) {
    while (stack->revision_count > STACK_REVISIONS)
        revision_drop(state, stack, stack->revisions[0]->ordinal == stack_latest(stack)->base ? 1 : 0);
}

void stack_drop(struct state *state, const struct stack_record *stack) {
    uint64_t last = stack_latest(stack)->ordinal, earlier = retired_revision(state, name_of(stack));
    name_retire(state, name_of(stack), renumbers(state) && earlier > last ? earlier : last, 0);
    while (stack->revision_count)
        revision_drop(state, stack, stack->revision_count - 1);
    CHECK(map_drop(&state->stack_names, stack_key_hash(stack->role, stack->name), stack->number));
    record_evict(state, RECORD_STACK, stack->number);
}
