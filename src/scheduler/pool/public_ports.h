/* SPDX-License-Identifier: Apache-2.0
 * The ports that stacks publish are given to no task, because that task would get their clients. A port that a service
 * asks for by its number stays available: the API lets only the role that publishes it do so. */
#ifndef CONCLAVE_SCHEDULER_POOL_PUBLIC_PORTS_H
#define CONCLAVE_SCHEDULER_POOL_PUBLIC_PORTS_H

#include "base/slab.h"
#include "scheduler/pool/pool.h"
#include "scheduler/state/services/services.h"
#include "wire/resources_ports.h"

struct public_ports {             /* private */
    struct slab_table port_users; /* by the number of each service that has public or fixed ports */
    struct port_set withheld;
    bool any_withheld;
    bool users_known, withheld_current;
};

static inline bool public_ports_due(const struct public_ports *all) {
    return !all->withheld_current;
}

static inline void public_ports_withhold(const struct public_ports *all, struct resources *from) {
    if (all->any_withheld) resources_ports_withhold(from, &all->withheld);
}

void public_ports_init(struct pool *pool);
/* Frees all. The next refresh looks at every service. */
void public_ports_forget(struct pool *pool);
void public_ports_follow(struct pool *pool, const struct service *service);
/* Invalidates the machines for which something changes. */
void public_ports_refresh(struct pool *pool);

#endif
