/* SPDX-License-Identifier: Apache-2.0
 * The results of conclave backup test. Pure.
 *
 * From RESTORE_TESTS_LEVEL on, the record of each stack stores its own last result. Below that level, and for a stack
 * that has no revisions yet, all stacks share one result in the backup target's record. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_RESTORE_TESTS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_RESTORE_TESTS_H

#include "scheduler/state/services/stacks.h"
#include "wire/rights.h"

#define RESTORE_TESTS_LEVEL 6

struct restore_test { /* borrows from the state */
    uint64_t record;  /* the number of the stack's record; 0: it is the shared result */
    const char *role, *stack;
    const char *error; /* "": the test has passed */
    uint64_t wall_ms, duration_ms;
};

/* Returns the record that stores the results of this stack, or NULL if it uses the shared one. */
const struct stack_record *restore_test_record(const struct state *state, const char *role, const char *stack);
/* Walks the services of the stack, or of the plain file with that name. NULL begins and ends the walk. */
const struct service *tested_service_after(const struct state *state, const char *role, const char *stack,
                                           const struct service *service);

/* Whether the state shows a passed test of the stack now: a temporary stack has restored the backups of the volumes
 * that the stack writes, and its services are healthy on them. */
bool restore_test_is_evident(const struct state *state, const char *role, const char *stack);

/* These omit the failures of removed stacks, which no further test could clear. Each returns whether it found one. */
bool restore_test_shared(const struct state *state, struct restore_test *ret);
/* Walks all results. *test begins as all zero. */
bool restore_test_next(const struct state *state, struct restore_test *test);
/* Finds the latest failure that the caller may see, or else the latest success. */
bool restore_test_summary(const struct state *state, const struct caller *caller, struct restore_test *ret);

#endif
