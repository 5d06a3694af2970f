/* SPDX-License-Identifier: Apache-2.0
 * Gives members other addresses in the log, for which the core has no call.
 *
 * The core appends its configuration as it stands whenever a role changes. So the addresses are exchanged in place, and
 * the leader is assigned the role that it has. The voters stay the same, and so does every majority. */
#ifndef CONCLAVE_CONSENSUS_READDRESS_H
#define CONCLAVE_CONSENSUS_READDRESS_H

#include <raft.h>

#include "consensus/raft/guard.h"

/* `addresses` has one for each member, in the order of core_members, and all differ. Returns what raft_assign does, and
 * must be followed by guard_settle like that. After an error the configuration is as it was. */
int core_readdress(struct raft *core, struct raft_change *request, const char *const addresses[GUARD_MEMBERS_MAX],
                   raft_change_cb cb);

#endif
