/* SPDX-License-Identifier: Apache-2.0
 * Warns when hosts have joined or left since the peers of the floating address were listed. The masters do not update
 * the list themselves, because an update moves the address, and changes the majority of an election without VRRP. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_FLOATING_PEERS_H
#define CONCLAVE_SCHEDULER_AGENTS_FLOATING_PEERS_H

#include "base/alarms.h"

struct state;

void floating_peers_alarms(const struct state *state, struct alarms *ret);

#endif
