/* SPDX-License-Identifier: Apache-2.0
 * Looks for troubles every two seconds, and proposes the notices of those that have begun or ended (debounce.h).
 *
 * A trouble is a master that the leader does not hear, a code among the leader's alarms, or what reader/troubles.h
 * lists. Warnings are none. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_LOOKOUT_H
#define CONCLAVE_SCHEDULER_NOTIFY_LOOKOUT_H

#include "scheduler/node/parts.h"

struct lookout *lookout_new(struct master_parts *parts, void (*collect)(void *ctx, struct alarms *ret), void *ctx);
void lookout_free(struct lookout *l);
/* Only a current leader may call it. */
void lookout_tick(struct lookout *l, uint64_t now_ms);
/* Forgets what it has seen. Call it when the term ends. */
void lookout_reset(struct lookout *l);

#endif
