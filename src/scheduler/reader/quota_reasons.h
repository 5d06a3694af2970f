/* SPDX-License-Identifier: Apache-2.0
 * Says in words how limits and guarantees keep a task from starting. Offers are left aside, because they pass. */
#ifndef CONCLAVE_SCHEDULER_READER_QUOTA_REASONS_H
#define CONCLAVE_SCHEDULER_READER_QUOTA_REASONS_H

#include "scheduler/reader/view.h"
#include "scheduler/state/services/services.h"

/* Each returns whether that is what holds, and then appends the reason without a full stop, unless `ret` is NULL. */

/* So many tasks together need more than a whole limit of the role, or of one above it. */
bool limit_too_low_say(const struct state *state, const struct role *role, const struct resources *need, uint32_t tasks,
                       struct buf *ret);
/* A limit of the role, or of one above it, has no headroom for `need`. */
bool limit_say(const struct state *state, const struct role *role, const struct resources *need, struct buf *ret);
/* What the role could take is guaranteed to others. With a `need` of NULL it asks about the smallest offer, and about
 * limits too. It looks at all agents and roles, which it takes from the budget. Only a leader knows. */
bool guarantees_say(const struct view *view, const struct role *role, const struct resources *need, int64_t *budget,
                    struct buf *ret);
/* The version would need new volumes, and its role may have no more. */
bool volumes_quota_say(const struct state *state, const struct version *version, struct buf *ret);

/* Returns how many of so many tasks the limits have headroom for. */
uint32_t limit_allows(const struct state *state, const struct role *role, const struct resources *need, uint32_t tasks);

#endif
