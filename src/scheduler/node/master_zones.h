/* SPDX-License-Identifier: Apache-2.0
 * The zones of the masters. Each master periodically sends its --zone to the others in a note, so this works at every
 * feature level. The zone of a master that is older than 0.4.0, or was never connected, is unknown. */
#ifndef CONCLAVE_SCHEDULER_NODE_MASTER_ZONES_H
#define CONCLAVE_SCHEDULER_NODE_MASTER_ZONES_H

#include "scheduler/node/leader.h"

struct master_zones { /* starts as all zeros */
    struct master_zone {
        uint64_t id, received_ms;
        char name[DOMAIN_NAME_BYTES];
    } peers[REPLICA_MEMBERS_MAX];
    uint64_t send_ms;
};

void master_zones_tick(struct leader *lead, uint64_t now_ms);
/* Returns false if the note is of another kind. */
bool master_zones_receive(struct master_zones *zones, uint64_t id, const uint8_t *data, size_t len);
/* Returns "" if the master has declared no zone, or its zone is unknown. */
const char *master_zone(const struct leader *lead, uint64_t id);
/* Returns whether the master has said which zone it is in, or that it is in none. */
bool master_zone_is_reported(const struct leader *lead, uint64_t id);

#endif
