/* SPDX-License-Identifier: Apache-2.0
 * Room on the disk of the data directory, and what is not done without it. There are two marks (store.h):
 *
 *   soft  nothing is taken that makes the state grow
 *   hard  a leader hands over to a voter with more room. What comes into the log must fit into the space that the log
 *         has set aside: a follower takes no entries when less than a segment of it is left, a leader no commands when
 *         less than a quarter is. So no write ever fails for lack of room
 *
 * Above the hard mark there is room for our own snapshot, which frees log space. A snapshot from the leader frees it
 * too. So that is received and installed at any level, if it leaves room for one segment. All limits end by themselves
 * when there is room again. */
#ifndef CONCLAVE_CONSENSUS_DISK_SPACE_H
#define CONCLAVE_CONSENSUS_DISK_SPACE_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/alarms.h"
#include "consensus/log/store.h"
#include "consensus/replica/types.h"
#include "consensus/replica/local.h"
#include "consensus/replica/member_change.h"
#include "consensus/replica/peer_healths.h"

struct disk_space {
    struct local *local;
    const struct peer_healths *healths;
    struct member_change *change;
    uint64_t looked_ms;
    struct store_space found; /* at the last look */
    enum replica_space level;
    uint64_t level_ms;          /* since when */
    bool handing_over;          /* to a voter with more room */
    uint64_t handed_ms;         /* when it was last tried; 0: never */
    uint64_t requests_declined; /* AppendEntries whose entries were left out */
};

void disk_space_init(struct disk_space *s, struct local *local, const struct peer_healths *healths,
                     struct member_change *change);
void disk_space_tick(struct disk_space *s, uint64_t now_ms);
/* Whether the state may grow: neither we nor half of the voters are below the soft mark. */
bool disk_space_may_grow(const struct disk_space *s);
/* Returns the free space that keeps a master clear of the soft mark, or 0 if all masters have it. */
uint64_t disk_space_wanted(const struct disk_space *s);
/* Not even a command that ends a task fits into the log. */
bool disk_space_log_full(const struct disk_space *s);
/* Takes the entries out of a message that would be too much for the disk; what remains is a heartbeat. */
void disk_space_trim(struct disk_space *s, struct raft_message *message);
void disk_space_alarms(const struct disk_space *s, struct alarms *ret);

/* The level that follows `before`. */
enum replica_space disk_space_judge(enum replica_space before, const struct store_space *space);
/* Whether the file of a snapshot of so many bytes may begin to arrive. */
bool disk_space_receives(const struct store_space *space, uint64_t bytes);

#endif
