/* SPDX-License-Identifier: Apache-2.0
 * Remembers the last volumes that this agent has removed, in meta/removals.
 *
 * Masters that were rolled back repeat a removal that was pending in their snapshot. A directory without a mark matches
 * every removal, so only this list shows that it is a newer one. The file is not synced, and a failure is ignored. */
#ifndef CONCLAVE_AGENT_VOLUMES_REMOVALS_H
#define CONCLAVE_AGENT_VOLUMES_REMOVALS_H

#include <stdbool.h>
#include <stdint.h>

bool removals_have(int meta_fd, const uint8_t mark[16], uint64_t generation);
void removals_add(int meta_fd, const uint8_t mark[16], uint64_t generation);

#endif
