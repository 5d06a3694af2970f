/* SPDX-License-Identifier: Apache-2.0
 * The masters that an agent asks for the leader. The last list of a leader comes first, because all masters may have
 * been replaced since the agent was started with --masters. The work directory keeps that list. */
#ifndef CONCLAVE_AGENT_LINK_MASTER_LIST_H
#define CONCLAVE_AGENT_LINK_MASTER_LIST_H

#include <string.h>

#include "agent/store/store.h"
#include "net/address.h"
#include "net/ports.h"

struct master_list {
    struct address items[MASTERS_MAX];
    size_t count;
    size_t learned; /* how many of them, the first ones, are from a leader */
    struct store *store;
    const struct address *given; /* by --masters; borrowed */
    size_t given_count;
};

static inline bool address_same(const struct address *a, const struct address *b) {
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

void master_list_init(struct master_list *list, struct store *store, const struct address *given, size_t count);
/* Takes the list of the leader that has welcomed the agent. What cannot be read is left out. */
void master_list_take(struct master_list *list, char *const *masters, size_t n);

#endif
