/* SPDX-License-Identifier: Apache-2.0
 * Reads the labels that an agent has put into the last status of a task. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_STATUS_LABELS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_STATUS_LABELS_H

#include "scheduler/state/state.h"

/* Copies the value of the first label that has this key and a valid value. `valid` must limit its length. */
bool label_reported(const struct state *state, const struct task *task, const char *key, bool (*valid)(const char *),
                    char *ret);
/* Returns whether the label has the value "true". */
bool flag_reported(const struct state *state, const struct task *task, const char *key);

#endif
