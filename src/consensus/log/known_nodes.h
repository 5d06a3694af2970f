/* SPDX-License-Identifier: Apache-2.0
 * Which data directory each member's id belongs to: the file `known_nodes`.
 *
 * A member whose directory was wiped has forgotten its votes and acknowledgements. Under its old id it could vote twice
 * in a term, or help to elect a leader that lacks an acknowledged entry. So every directory has a random number
 * (identity.h). Every member durably notes the first number that it meets under each id, before it answers, and refuses
 * any other for ever. A new directory takes no part until more than half of the other voters have noted its number. Two
 * such majorities overlap, so at most one directory is ever admitted under an id, unless the shared members were wiped
 * too.
 *
 * (Each member keeps the numbers in its own directory and not in the replicated log: they must be there before the
 * first entry is, and they must bind a member that does not have the newest entries.)
 *
 * The file has two slots of one block, both written at each change, in place: a full disk does not matter. A change
 * that was cut short has not been answered to anybody, so either slot is the truth then. */
#ifndef CONCLAVE_CONSENSUS_KNOWN_NODES_H
#define CONCLAVE_CONSENSUS_KNOWN_NODES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/fault.h"
#include "consensus/log/identity.h"

#define KNOWN_NODES_FILE "known_nodes"
#define KNOWN_NODES_MAX  128u /* ids remembered; beyond it those that are no members any more are forgotten */

#define KNOWN_NODES_FILE_BYTES (2 * DISK_BLOCK)

struct known_node {
    uint64_t id, directory;
};

struct known_nodes {
    struct disk *disk; /* borrowed */
    struct identity identity;
    uint64_t version;
    bool admitted; /* this directory has been accepted by a majority of the others, once */
    uint32_t count;
    struct known_node nodes[KNOWN_NODES_MAX];
};

/* Writes the content that the file has between two changes. */
void known_nodes_encode(const struct known_nodes *known_nodes, uint8_t ret[KNOWN_NODES_FILE_BYTES]);

/* Makes the file of a new directory: nobody met, not admitted. Durable and atomic. */
int known_nodes_format(struct disk *disk, const struct identity *identity, struct err *err);

/* Only reads. Returns 0, with ret_fault->file set when one slot is damaged, and *ret_repair when it must be written
 * anew. A missing file, two damaged slots or another directory's are ERR_CORRUPT, with *ret_fault. */
int known_nodes_read(struct disk *disk, const struct identity *identity, struct known_nodes *ret, bool *ret_repair,
                     struct fault *ret_fault, struct err *err);

/* The same, and writes a damaged slot anew. */
int known_nodes_open(struct disk *disk, const struct identity *identity, struct known_nodes *ret, struct err *err);

/* Returns 0 when `directory` is the one that is known under `id`; an id that was not known is noted, durably. Else
 * ERR_FORBIDDEN: another one is known; ERR_LIMIT: no room (KNOWN_NODES_MAX members); or the disk's error, and then
 * nothing may be believed of the file. `members` are those that must not be forgotten. */
int known_nodes_meet(struct known_nodes *known_nodes, uint64_t id, uint64_t directory, const uint64_t *members,
                     unsigned n_members, struct err *err);

/* Notes, durably, that this directory is admitted. */
int known_nodes_admit(struct known_nodes *known_nodes, struct err *err);

/* How many of the others must have accepted a directory before it is admitted: more than half of them; 0 of 0. */
unsigned known_nodes_needed(unsigned others);

/* Whether the directory has ever met another master. A restored one has not. A damaged file counts as yes. */
bool known_nodes_any(struct disk *disk, const struct identity *identity);

#endif
