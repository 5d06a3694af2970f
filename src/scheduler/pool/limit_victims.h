/* SPDX-License-Identifier: Apache-2.0
 * The batches of a role may have used up its limit while machines are free. A service of that role then evicts them
 * wherever they run, because a limit is one sum for the whole cluster. */
#ifndef CONCLAVE_SCHEDULER_POOL_LIMIT_VICTIMS_H
#define CONCLAVE_SCHEDULER_POOL_LIMIT_VICTIMS_H

#include "scheduler/pool/pool.h"

struct pending_request;

/* Returns the lines of the ledger, as bits, in which a task that takes so much would exceed a limit, even after the
 * terminating tasks have ended. */
uint32_t limits_lack(struct pool *pool, const struct pending_request *request, const struct resources *taken);
/* Whether one task of the request exceeds a limit, and would not without the preemptible tasks of its role. */
bool limits_need_victims(struct pool *pool, const struct pending_request *request);
/* Evicts such tasks until it will fit. The search goes on after the agent *cursor. */
void limits_preempt(struct pool *pool, const struct pending_request *request, uint64_t *cursor);

#endif
