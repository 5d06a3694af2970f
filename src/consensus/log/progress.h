/* SPDX-License-Identifier: Apache-2.0
 * What this node knows for certain to be committed: the file `progress`. It says which entry was applied here last, and
 * how much of the log each other member had on its disk when it last spoke.
 *
 * The file detects two faults. A leader's log may contradict an entry that was applied here, which means that the
 * cluster has lost acknowledged work. Or a member's log may be shorter than before, because its directory was restored
 * from an older copy.
 *
 * The file is written now and then, without waiting for the disk, so it may be older than the truth; it never says more
 * than was true. A file that is missing, damaged or another directory's says nothing. Pure but for the two functions
 * that name a disk. This is the file's first block; proof.h describes the rest. */
#ifndef CONCLAVE_CONSENSUS_PROGRESS_H
#define CONCLAVE_CONSENSUS_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/identity.h"
#include "consensus/log/place.h"

#define PROGRESS_FILE        "progress"
#define PROGRESS_MEMBERS_MAX 15u

struct progress_member {
    uint64_t id, directory; /* directory: its number, as in known_nodes.h */
    uint64_t process;       /* the process that said so, by the nonce of its hellos */
    struct log_place held;  /* committed entries up to here were on its disk */
};

struct progress {
    struct log_place applied; /* the last entry applied here; index 0: none is known */
    uint64_t leader;          /* who led its term; 0: not known */
    uint32_t count;
    struct progress_member members[PROGRESS_MEMBERS_MAX];
    uint64_t leader_seen_wall_ms; /* when this master last knew a working leader; older versions write 0 */
};

/* Notes a member's position, unless a later one is known. If the table is full, it replaces the member with the lowest
 * index. */
void progress_note(struct progress *p, const struct progress_member *member);
/* What is known of that directory; NULL: nothing. */
const struct progress_member *progress_member_of(const struct progress *p, uint64_t id, uint64_t directory);

void progress_encode(const struct identity *identity, const struct progress *p, uint8_t ret[DISK_BLOCK]);
/* False: it is damaged or not of this directory, and *ret is empty. */
bool progress_decode(const struct identity *identity, const uint8_t block[DISK_BLOCK], struct progress *ret);

/* Reads the file; 0 also when it says nothing. */
int progress_read(struct disk *disk, const struct identity *identity, struct progress *ret, struct err *err);
/* Removes the file durably. Call it when the log begins anew, because the file describes the old log. */
int progress_forget(struct disk *disk, struct err *err);

#endif
