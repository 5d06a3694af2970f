/* SPDX-License-Identifier: Apache-2.0
 * Remembers why mirrors could not be fetched (mirrors.h), for the retries and for the report. */
#ifndef CONCLAVE_AGENT_VOLUMES_MIRROR_FAILURES_H
#define CONCLAVE_AGENT_VOLUMES_MIRROR_FAILURES_H

#include "agent/volumes/points_private.h"

const Conclave__PointLink__MirrorOrder *mirror_order_find(const struct volumes *v, uint64_t id); /* or NULL */
void mirror_failure_add(struct volumes *v, uint64_t id, const char *why);
/* Forgets the failures whose orders have ended, and all when the agent stops. */
void mirror_failures_prune(struct volumes *v);
bool mirror_is_due(const struct volumes *v, uint64_t id);
/* Returns why the last attempt for the order has failed, or why none can start; or NULL. */
const char *mirror_error(const struct volumes *v, const Conclave__PointLink__MirrorOrder *order);

#endif
