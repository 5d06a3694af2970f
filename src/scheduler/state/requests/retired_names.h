/* SPDX-License-Identifier: Apache-2.0
 * The last revisions of deleted services and stacks. A new service with the same name continues after that revision, so
 * that a stale `if_revision` never matches it. So does a stack at level 5. From level 6, a stack begins at 1 again, and
 * the record says which of its numbers are ambiguous (api/services/shown_revisions.h).
 *
 * When a table is full, its oldest record is merged into a floor that applies to every name without a record. */
#ifndef CONCLAVE_SCHEDULER_STATE_REQUESTS_RETIRED_NAMES_H
#define CONCLAVE_SCHEDULER_STATE_REQUESTS_RETIRED_NAMES_H

#include "scheduler/state/state.h"

#define RETIRED_NAMES_LEVEL 5
#define RETIRED_NAMES_MAX   4000 /* in each of the two tables */

#define RETIRED_STACK_RECORD(X)                                                                                        \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT) /* "" for a service, because all roles share the names of services */                             \
    X(3, name, TEXT)                                                                                                   \
    X(4, revision, U64)
#define RETIRED_SERVICE_RECORD(X) RETIRED_STACK_RECORD(X) X(920, ticket, U64)

struct retired_name {
    RETIRED_SERVICE_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

struct object_name {
    enum record_kind table; /* RECORD_RETIRED_SERVICE or RECORD_RETIRED_STACK */
    const char *role, *name;
};

/* Returns a revision that no deleted object of that name has exceeded. It is 0 below RETIRED_NAMES_LEVEL. */
uint64_t retired_revision(struct state *state, struct object_name object);
/* Returns the ticket that a deleted service had, or 0. */
uint64_t retired_ticket(struct state *state, const char *service);
/* Records the last revision of an object that is being deleted. It does nothing below RETIRED_NAMES_LEVEL. */
void name_retire(struct state *state, struct object_name object, uint64_t revision, uint64_t ticket);
/* Indexes both tables of a snapshot. */
const char *retired_names_link(struct state *state);

#endif
