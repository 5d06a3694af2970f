/* SPDX-License-Identifier: Apache-2.0
 * Decides between roles that have the same host name. Below PROXY_RULES_LEVEL apply lets that happen if one of them has
 * not written the name plainly. The role that has had it longer keeps it. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_HOST_OWNERS_H
#define CONCLAVE_SCHEDULER_READER_PROXY_HOST_OWNERS_H

#include "base/map.h"
#include "scheduler/state/services/services.h"

struct host_owners {
    struct host_owner *items;
    size_t count;
    struct map index;
    bool any_contested;
};

void host_owners_find(const struct state *state, struct host_owners *ret);
void host_owners_done(struct host_owners *owners);
/* `key` is that of ingress_host_key, and `framework` that of the role's services. */
bool host_is_lost(const struct host_owners *owners, uint64_t key, uint32_t framework);

#endif
