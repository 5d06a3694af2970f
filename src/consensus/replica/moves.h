/* SPDX-License-Identifier: Apache-2.0
 * Notices that members have other addresses than the log says.
 *
 * A member has moved when its own settings name another address, and another master has reached it there. So a wrong
 * setting never gets into the log. The peers find a moved member by themselves (peers.h), also without a leader. The
 * leader then writes the address down (member_change.h), so that it outlasts restarts and the old one is free. */
#ifndef CONCLAVE_CONSENSUS_MOVES_H
#define CONCLAVE_CONSENSUS_MOVES_H

#include "consensus/replica/local.h"

struct moves {
    char addresses[REPLICA_MEMBERS_MAX][REPLICA_ADDRESS_MAX]; /* of all members, in the order of core_members */
};

/* Returns the id of a member that has moved, or 0. It is also 0 while two members would have the same address. */
uint64_t moves_find(const struct local *local, struct moves *ret);
/* Returns this node's peer address by its settings; NULL if they name none that others can dial. */
const char *moves_own_address(const struct replica_config *config);

#endif
