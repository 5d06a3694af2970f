/* SPDX-License-Identifier: Apache-2.0
 * Creates, changes and drops the records of stacks.h. Like state_private.h, this is only for the pure core. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_STACK_CHANGE_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_STACK_CHANGE_H

#include "scheduler/state/services/service_change.h"
#include "scheduler/state/services/stacks.h"

#define RENUMBERING_LEVEL 6 /* a new history begins with revision 1, even if a deleted one had the same name */

static inline uint64_t stack_key_hash(const char *role, const char *name) {
    return hash64_of(name, strlen(name)) ^ hash64_of(role, strlen(role)) * UINT64_C(0x9e3779b97f4a7c15);
}

/* The stack must get a revision in the same command. */
const struct stack_record *stack_add(struct state *state, const char *role, const char *name);
struct stack_record *stack_change(struct state *state, const struct stack_record *stack);
void stack_drop(struct state *state, const struct stack_record *stack);
/* Drops the oldest revisions beyond the limit, except for the one that a rollback would restore. */
void stack_trim(struct state *state, const struct stack_record *stack);

struct revision *revision_add(struct state *state, const struct stack_record *stack);
struct revision *revision_change(struct state *state, const struct revision *revision);
/* The members must be sorted by service name. */
void revision_members_set(struct state *state, struct revision *revision, const struct revision_member *members,
                          size_t count);

/* Saves a version that is about to be dropped, and takes over what was derived from its specification. */
void version_save(struct state *state, struct version *version);
/* Stops a saved version from keeping its secrets. Does nothing for other versions. */
void version_secrets_release(struct state *state, const struct version *version);

/* stack_invariants.c. Both return NULL, or what is wrong. The first links a snapshot's records, after services_link. */
const char *stacks_link(struct state *state);
const char *stacks_fault(const struct state *state);

/* Returns what the automatic rollback of a deployment restores: the failed snapshot that was taken for it, or else its
 * base. May return NULL. */
const struct revision *revision_undo_target(const struct stack_record *stack, const struct revision *deployment);
/* Whether the revision is an automatic rollback to such a snapshot. */
bool revision_restores_failure(const struct stack_record *stack, const struct revision *revision);

#endif
