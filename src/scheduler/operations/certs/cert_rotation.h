/* SPDX-License-Identifier: Apache-2.0
 * The directory operations/certs replaces the cluster's CA (docs/internals/DESIGN-ROTATION.md). The leader tells each
 * master what its CA files must contain. Masters and agents then renew their certificates as they always do. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_CERTS_CERT_ROTATION_H
#define CONCLAVE_SCHEDULER_OPERATIONS_CERTS_CERT_ROTATION_H

#include "scheduler/operations/rotation.h"

extern const struct op_driver cert_rotation_driver;

/* Fills in the plan. Sets the other results only if the rotation cannot start, or needs a confirmation. */
void cert_rotation_plan(const struct master_parts *parts, struct arena *arena, RotationPlan *ret,
                        const char **ret_refusal, const char **ret_question);
/* Takes a note of another master, also on a follower. Returns false if it is of another kind. */
bool cert_rotation_note_take(struct master_parts *parts, uint64_t master, const uint8_t *data, size_t len);

#endif
