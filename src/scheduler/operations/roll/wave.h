/* SPDX-License-Identifier: Apache-2.0
 * Decides which hosts the cluster can spare. A wave has one master's host, or several other hosts of one zone.
 * Functions that return a text return why the answer is no, or NULL for yes. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROLL_WAVE_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROLL_WAVE_H

#include "scheduler/operations/roll/roll.h"

/* Whether the host has left the cluster. */
bool host_is_gone(const struct roll *r, const RollHost *host);
/* Whether its agent and its master work. */
const char *host_fault(const struct roll *r, const RollHost *host);
/* Whether the quorum and the replicated volumes can do without the hosts that are held. */
const char *wave_hazard(const struct roll *r);
/* Whether the services can still do without the copies that remain on the held hosts. */
const char *wave_copies_hazard(const struct roll *r);
/* Sets the progress's wave and the run's hosts, except for their hold. Some host must be pending. The search begins at
 * *cursor, and advances that if it runs out of time. */
const char *wave_choose(struct roll *r, size_t *cursor);

#endif
