/* SPDX-License-Identifier: Apache-2.0
 * What the other members report of themselves with their PINGs: the room on their disks, whether they may vote, their
 * clocks, and hashes of their states. Whether states and clocks agree is judged here (agreement.h, clocks.h). */
#ifndef CONCLAVE_CONSENSUS_PEER_HEALTHS_H
#define CONCLAVE_CONSENSUS_PEER_HEALTHS_H

#include <stdint.h>

#include "base/alarms.h"
#include "consensus/peers/peers.h"
#include "consensus/replica/applier.h"
#include "consensus/replica/local.h"

struct peer_healths {
    struct local *local;
    const struct applier *applier;
    struct peer_health_item {
        uint64_t id;
        struct peer_health health;
        uint64_t heard_ms;
        uint64_t differs_index, differs_ms; /* where its state differed from ours, and since when; 0: it does not */
    } items[PEERS_MAX];
    unsigned count;
};

void peer_healths_init(struct peer_healths *p, struct local *local, const struct applier *applier);
/* Notes what `id` has reported, and compares its state with ours. A majority against us ends the process. */
void peer_healths_note(struct peer_healths *p, uint64_t id, const struct peer_health *health);
/* NULL: it has not reported anything. */
const struct peer_health *peer_healths_of(const struct peer_healths *p, uint64_t id);
/* The hashes of our own state that we report. */
void peer_healths_marks(struct peer_healths *p, struct peer_mark ret[PEER_MARKS]);
/* Returns the largest memory limit that this node and a majority of voters reach. An unknown limit counts as
 * infinite. */
uint64_t peer_healths_memory(const struct peer_healths *p);
bool peer_healths_clock_agreed(const struct peer_healths *p, uint64_t wall_ms);
uint64_t peer_healths_majority_wall_ms(const struct peer_healths *p, uint64_t now_ms);
void peer_healths_alarms(const struct peer_healths *p, struct alarms *ret);

#endif
