/* SPDX-License-Identifier: Apache-2.0
 * Which services write the volumes that some puts name, or use them as caches. It is made in one pass over all
 * services, and borrows from the state and the puts. */
#ifndef CONCLAVE_SCHEDULER_API_VOLUMES_VOLUME_USERS_H
#define CONCLAVE_SCHEDULER_API_VOLUMES_VOLUME_USERS_H

#include "base/slab.h"
#include "scheduler/state/services/services.h"

struct service_list { /* in the order of their numbers */
    const struct service **items;
    size_t count;
};

struct volume_use {
    const char *role, *name;
    size_t name_len;
    struct service_list writers, cachers;
};

struct volume_users {
    struct slab_table uses; /* private */
    struct map index;       /* private */
};

/* Unless `whole` is set, a list has only two services of each of its first three sources. That is enough to find the
 * first one that is neither a given service nor of a given source. */
void volume_users_find(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count, bool whole,
                       struct volume_users *ret);
/* The name is that of a volume of one of the puts, and ends at its first colon. */
const struct volume_use *volume_use_of(const struct volume_users *users, const char *role, const char *name);
void volume_users_done(struct volume_users *users);
/* Returns the role in which the put's volumes are. */
const char *volume_role_of(const struct state *state, const Conclave__Log__ServicePut *put);

#endif
