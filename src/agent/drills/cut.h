/* SPDX-License-Identifier: Apache-2.0
 * Cuts this network namespace off for a limited time, with a table of the nftables family netdev.
 *
 * Two sets hold the affected interfaces. A frame passes while its interface is in `pending`, and is otherwise dropped
 * while its interface is in `cut`. All elements have timeouts, so the kernel both starts and ends the cut. The netdev
 * hooks see every protocol, including the gratuitous ARP that keepalived sends through a packet socket. */
#ifndef CONCLAVE_AGENT_DRILLS_CUT_H
#define CONCLAVE_AGENT_DRILLS_CUT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

/* Tests the kernel with a table that drops nothing. `own_ip` is the agent's address or "". Its interface is cut even if
 * that looks like the bridge of local containers. Requires that no cut is scheduled. */
int cut_check(const char *own_ip, struct err *err);
/* Schedules the cut for a time of clock_boot_ms. After an error, such as a time that has passed, nothing is cut. */
int cut_schedule(const char *own_ip, uint64_t start_ms, uint64_t duration_ms, struct err *err);
/* Whether the kernel has a cut that has not ended. */
bool cut_is_scheduled(void);
void cut_table_remove(void);

#endif
