/* SPDX-License-Identifier: Apache-2.0
 * An offer of a whole machine can be many times a framework's fair share, and nothing takes its tasks back. So while a
 * rival could use the same machine, an offer is trimmed to what the framework lacks of its share, or to its share of
 * all that is free if that is more. It is never trimmed below the framework's largest task. */
#ifndef CONCLAVE_SCHEDULER_POOL_OFFER_TRIM_H
#define CONCLAVE_SCHEDULER_POOL_OFFER_TRIM_H

#include "scheduler/pool/pool.h"

struct client;
struct machine;

/* Computes the part of m->free to offer while a rival waits. Returns false if all of it should be offered. */
bool offer_trim(const struct pool *pool, const struct client *client, const struct machine *m, struct resources *ret);

#endif
