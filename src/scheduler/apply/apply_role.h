/* SPDX-License-Identifier: Apache-2.0
 * What a role's limit means for the commands of services (apply_role_bounds.c). These change nothing. Each returns
 * OUTCOME_OK, or sets the reason. */
#ifndef CONCLAVE_SCHEDULER_APPLY_ROLE_H
#define CONCLAVE_SCHEDULER_APPLY_ROLE_H

#include "scheduler/apply/apply.h"
#include "scheduler/state/quota.h"

/* A put that is not valid is passed over, because its own check refuses it. */
enum outcome_code role_put_check(struct apply *a, const Conclave__Log__ServicePut *c);
/* Judges valid puts together. */
struct prepared_put;
enum outcome_code role_puts_check(struct apply *a, Conclave__Log__ServicePut *const *puts,
                                  const struct prepared_put *prepared, size_t count);
enum outcome_code role_scale_check(struct apply *a, const struct service *service, uint32_t count);

#endif
