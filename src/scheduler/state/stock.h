/* SPDX-License-Identifier: Apache-2.0
 * Reservations, persistent volumes and operations, from feature level 2 on. Pure.
 *
 * An agent's `total` stays what the agent has said, with its static reservations. Its dynamic reservations are in its
 * record beside that, and a persistent volume is a volume (volumes.h) that has a part of them. The three together give
 * the agent's stock: the same amounts, under the terms on which they are offered and taken. So an operation needs no
 * word from the agent, and is done when it is applied.
 *
 * An agent that returns with less than is reserved on it is `uncovered`. It loses no reservation, and gives out nothing
 * until it has enough again or enough is released. The same holds while its tasks have what it no longer has under
 * those terms, because the same processors would otherwise be given twice.
 *
 * It keeps the invariants stock_is_total, reserved_for_role, volume_taken_once and operation_told_once. */
#ifndef CONCLAVE_SCHEDULER_STOCK_H
#define CONCLAVE_SCHEDULER_STOCK_H

#include "scheduler/state/volumes/volumes.h"
#include "wire/resources_reserved.h"

#define RESERVATIONS_LEVEL       2
#define RESERVED_MILLI_MAX       INT64_C(4000000000000) /* of one name on one agent, so that no sum can overflow */
#define FRAMEWORK_OPERATIONS_MAX 10000                  /* that it has not acknowledged */

bool state_reserves(const struct state *state); /* the feature level allows it */
/* Reads the resources of a command as the feature level allows: resources_from_log, or with reservations. */
int state_resources_read(const struct state *state, const Conclave__Log__Resources *from, struct resources *ret,
                         struct err *err);

/* An agent without reservations has no stock of its own. */
static inline const struct resources *agent_stock(const struct agent *agent) {
    return resources_empty(&agent->stock) ? &agent->total : &agent->stock;
}

/* Returns the record of the persistent volume that a part of the agent's stock is, or that has its name; or NULL. */
const struct volume *agent_volume_of(const struct state *state, const struct agent *agent,
                                     const struct resources_part *part);

/* A completed operation with an ID, until its framework has acknowledged it. */
#define OPERATION_RECORD(X)                                                                                            \
    X(1, number, U64)                                                                                                  \
    X(2, framework, U32)                                                                                               \
    X(3, id, TEXT)                                                                                                     \
    X(4, agent_id, TEXT) /* the agent's record may be gone */                                                          \
    X(5, role, TEXT)                                                                                                   \
    X(6, type, U32) /* enum conversion */                                                                              \
    X(7, uuid, BYTES16)                                                                                                \
    X(8, from, RESOURCES)                                                                                              \
    X(9, to, RESOURCES)

struct operation_record {
    OPERATION_RECORD(RECORD_FIELD_MEMBER)

    /* private */
    struct queue in_framework;
    struct record_tally tally;
};

/* Each returns NULL when there is none. The walks go from the oldest to the newest; 0 and NULL begin. */
const struct operation_record *state_operation(const struct state *state, uint64_t number);
const struct operation_record *state_operation_next(const struct state *state, uint64_t number);
const struct operation_record *state_operation_by_id(const struct state *state, uint32_t framework, const char *id);
const struct operation_record *framework_operation_after(const struct framework *framework,
                                                         const struct operation_record *operation);
uint64_t state_operation_count(const struct state *state);
/* Whether none of the machine's resources is available to the role. */
bool agent_is_reserved_for_others(const struct agent *agent, const char *role);

#endif
