/* SPDX-License-Identifier: Apache-2.0
 * The directory operations/keys replaces the key of the secrets and the recovery key
 * (docs/internals/DESIGN-ROTATION.md). */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_KEYS_KEY_ROTATION_H
#define CONCLAVE_SCHEDULER_OPERATIONS_KEYS_KEY_ROTATION_H

#include "scheduler/operations/rotation.h"

extern const struct op_driver key_rotation_driver;

/* Fills in the plan. Sets the other results only if the rotation cannot start, or needs a confirmation. */
void key_rotation_plan(const struct master_parts *parts, struct arena *arena, RotationPlan *ret,
                       const char **ret_refusal, const char **ret_question);
/* Returns why the cluster must keep its recovery key for now, with the remedy; or NULL. */
const char *recovery_key_obstacle(const struct state *state, struct arena *arena);

struct backup_gaps {
    const char *text; /* NULL: there is none */
    uint64_t digest;  /* of the volumes */
};

/* Finds the volumes that have a backup, but could not get one in new repositories now. */
struct backup_gaps backup_gaps_find(const struct master_parts *parts, struct arena *arena);
/* Returns the recovery key that the unfinished rotation is about to use, or NULL. */
char *key_rotation_recovery_key(const struct leader *lead, struct arena *arena);

#endif
