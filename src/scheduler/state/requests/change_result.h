/* SPDX-License-Identifier: Apache-2.0
 * Collects what a response needs to know about the state right after a command.
 *
 * The result is stored with the command's idempotency key, so it is part of the state hash. Changing the result of an
 * existing command therefore requires a feature level. The format of a response is not stored, and may change. */
#ifndef CONCLAVE_SCHEDULER_STATE_REQUESTS_CHANGE_RESULT_H
#define CONCLAVE_SCHEDULER_STATE_REQUESTS_CHANGE_RESULT_H

#include "scheduler/state/command.h"
#include "scheduler/state/state.h"

struct change_result { /* must not be moved, and borrows its strings from the state and the outcome */
    Conclave__Log__ChangeResult message;
    Conclave__Log__Position position; /* private */
};

void change_result_of_outcome(const struct state *state, const struct outcome *outcome, struct change_result *ret);
/* Describes the current state of what a command refers to, as if the command had changed nothing. */
void change_result_unchanged(const struct state *state, const struct command *command, struct change_result *ret);
void change_result_done(struct change_result *result);

#endif
