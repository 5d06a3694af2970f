/* SPDX-License-Identifier: Apache-2.0
 * Turns a restored state into a rehearsal: a cluster that can run beside the original without affecting it. */
#ifndef CONCLAVE_CLI_BACKUP_REHEARSAL_H
#define CONCLAVE_CLI_BACKUP_REHEARSAL_H

#include "scheduler/state/state.h"

#define REHEARSAL_FLAG(value)                                                                                          \
    { "rehearsal", FLAG_BOOL, &(value), .help = "restore as a separate cluster that cannot affect the original" }

/* Forgets all agents, stops all services and jobs, removes the notification URLs, and changes the cluster ID. Call it
 * before incarnation_begin. The same state and incarnation give the same result on every host. */
int rehearsal_prepare(struct state *state, uint32_t incarnation, struct err *err);

#endif
