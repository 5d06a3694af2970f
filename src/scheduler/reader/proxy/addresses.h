/* SPDX-License-Identifier: Apache-2.0
 * Tells whose host a label has in an address. A shared proxy knows the names of all roles' services, and two roles may
 * each have a `db`. So where there are several roles, a service's name is served as its virtual address. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_ADDRESSES_H
#define CONCLAVE_SCHEDULER_READER_PROXY_ADDRESSES_H

#include "scheduler/reader/proxy/directory.h"

enum host_verdict {
    HOST_OUTSIDE, /* of the stacks' networks */
    HOST_OWN,
    HOST_NOT_OWN, /* It is another role's, or may become that. */
};

/* With HOST_OWN, *ret is the virtual address. */
enum host_verdict proxy_host_judge(const struct state *state, const struct proxy_directory *directory,
                                   const struct proxy_user *user, struct proxy_span host, uint32_t *ret);

#endif
