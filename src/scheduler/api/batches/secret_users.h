/* SPDX-License-Identifier: Apache-2.0
 * Each start of a task takes the newest version of its secrets. So a change of a secret changes the batches that name
 * it and have not ended. */
#ifndef CONCLAVE_SCHEDULER_API_BATCHES_SECRET_USERS_H
#define CONCLAVE_SCHEDULER_API_BATCHES_SECRET_USERS_H

#include "scheduler/state/state.h"
#include "wire/rights.h"

/* ERR_FORBIDDEN: the caller could not have made one of them. */
int batches_secret_set_check(const struct state *state, const struct caller *caller, const char *role, const char *name,
                             struct err *err);
/* ERR_EXISTS: there is one, and all its further tasks would fail. */
int batches_secret_remove_check(const struct state *state, const char *role, const char *name, struct err *err);

#endif
