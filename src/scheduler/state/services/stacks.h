/* SPDX-License-Identifier: Apache-2.0
 * The revisions of stacks (docs/internals/DESIGN-STACK-REVISIONS.md). Pure.
 *
 *   stack           is one name in one role. The record only holds the history, so it reserves nothing.
 *   revision        lists a version and a count for each service of the stack. Only the latest can be in progress.
 *   saved version   is a version that a revision names and that its service no longer has. It keeps its number.
 *
 * A ticket orders deployments by their beginning, and ties the changes of one deployment to one revision. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_STACKS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_STACKS_H

#include "scheduler/state/services/services.h"

#define STACK_REVISIONS_LEVEL  4
#define STAGING_LEVEL          5 /* uploads, pulls, rollbacks and removals have tickets */
#define REMOVAL_ORDER_LEVEL    6 /* removed stacks are ordered by the log, and not by the clock */
#define STACK_REVISIONS        10
#define STACK_REMOVED_KEEP_MS  86400000
#define STACKS_REMOVED_OF_ROLE 20 /* beyond these two limits, the stack that was removed first is forgotten */
#define STACKS_REMOVED_MAX     1000
#define REVISION_TEXT_MAX      255 /* bytes of a message, commit, repository or directory */
#define REVISION_FAILURE_MAX   500
#define REVISION_NOTES_MAX     16384
#define REVISION_MEMBER_BYTES  13

/* Records store the values of these two. */
enum revision_action {
    REVISION_UP,
    REVISION_ROLLBACK,
    REVISION_SNAPSHOT /* what ran before a change, if no other revision describes that */
};
enum revision_status {
    REVISION_SUBMITTING = 1, /* the client has announced further changes */
    REVISION_DEPLOYING,
    REVISION_DEPLOYED,
    REVISION_FAILED,
    REVISION_SUPERSEDED /* by another change, before it had a verdict */
};

struct revision {
    REVISION_RECORD(RECORD_FIELD_MEMBER)
    uint32_t status_before;    /* before the last command that changed it; 0: that command created it */
    struct record_tally tally; /* private */
};

struct stack_record {
    STACK_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    const struct revision *revisions[STACK_REVISIONS + 2]; /* oldest first; a command adds up to two before it trims */
    uint32_t revision_count;
    struct record_tally tally; /* private */
};

struct revision_member {
    const struct version *version; /* may be a saved one */
    uint32_t count;
    bool changed; /* by this revision, whose verdict therefore depends on the service */
};

static inline bool state_keeps_revisions(const struct state *state) {
    return state_config(state)->level >= STACK_REVISIONS_LEVEL;
}

uint64_t state_last_ticket(const struct state *state);

/* Each returns NULL if there is none. A walk begins with the number 0, or with NULL. */
const struct stack_record *state_stack(const struct state *state, const char *role, const char *name);
const struct stack_record *state_stack_next(const struct state *state, uint64_t number);
const struct version *state_saved_version_next(const struct state *state, uint64_t number);
const struct revision *stack_revision(const struct stack_record *stack, uint64_t ordinal);
const struct revision *stack_latest(const struct stack_record *stack);
/* Returns the revision that a rollback restores by default. */
const struct revision *stack_rollback_default(const struct stack_record *stack);
/* Walks the stack's services, except for one-off jobs and those that are being removed. */
const struct service *stack_service_after(const struct state *state, const struct stack_record *stack,
                                          const struct service *service);

bool stack_has_expired(const struct stack_record *stack, uint64_t wall_ms);
const struct stack_record *revision_stack(const struct state *state, const struct revision *revision);
const char *revision_action_name(const struct revision *revision);
const char *revision_status_name(const struct revision *revision);

static inline bool revision_in_progress(const struct revision *revision) {
    return revision->status <= REVISION_DEPLOYING;
}

static inline size_t revision_size(const struct revision *revision) {
    return revision->members.len / REVISION_MEMBER_BYTES;
}

/* The members are sorted by service name. The second function returns one without a version if there is none. */
struct revision_member revision_member(const struct state *state, const struct revision *revision, size_t i);
struct revision_member revision_find(const struct state *state, const struct revision *revision, const char *name);

static inline bool version_is_saved(const struct version *version) {
    return version->name != NULL;
}

/* These also accept saved versions. */
const char *version_role(const struct state *state, const struct version *version);
const char *version_service_name(const struct state *state, const struct version *version);
const char *version_stack_name(const struct version *version); /* NULL for a one-off job too */
/* Returns the last version that succeeded if this one is a migration that has not, and otherwise this one. */
const struct version *version_in_effect(const struct state *state, const struct version *version);
/* Whether an atomic deployment in progress would return to this version if it failed. */
bool version_backs_atomic(const struct state *state, const struct version *version);
/* Whether both have an image, and its name or build differs. */
bool version_images_differ(const struct version *a, const struct version *b);
/* Whether both have the same specification and image build. */
bool versions_alike(const struct version *a, const struct version *b);

#endif
