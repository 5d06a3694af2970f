/* SPDX-License-Identifier: Apache-2.0
 * Runs the shipped backup jobs in a simulated agent. This header is separate from offsite.h, because the real agent
 * and undo.h each have a struct stored_point. */
#ifndef CONCLAVE_TESTS_SIM_CLUSTER_BACKUPS_AGENT_JOBS_H
#define CONCLAVE_TESTS_SIM_CLUSTER_BACKUPS_AGENT_JOBS_H

#include "../world.h"

void agent_jobs_start(struct sim_agent *a);
int agent_jobs_take(void *agent, uint16_t type, const uint8_t *payload, size_t len, struct err *err);
/* Returns the metadata of a point that the machine stores, or NULL. storage.c implements this. */
Conclave__Points__Point *storage_local_point(struct machine *m, uint64_t id);

#endif
