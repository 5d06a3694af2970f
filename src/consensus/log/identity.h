/* SPDX-License-Identifier: Apache-2.0
 * Whose directory is this: the file `identity`, written once when the directory is made, never changed.
 *
 * It keeps a node from starting on another cluster's or another node's data, on a later format, or on a directory that
 * has lost part of its content. A wiped directory is pristine: it has no identity. One can be made in it, but with
 * another random number (`directory`), by which the other members see that this is not the directory they have met
 * (known_nodes.h). */
#ifndef CONCLAVE_CONSENSUS_IDENTITY_H
#define CONCLAVE_CONSENSUS_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/fault.h"

#define IDENTITY_FILE       "identity"
#define IDENTITY_FILE_BYTES 64u
#define IDENTITY_FORMAT     3u /* of all files of the directory together */

/* A file that is there while a tool still makes the directory (archive_found). No master starts beside it. */
#define IDENTITY_UNFINISHED "UNFINISHED"

struct identity {
    uint8_t cluster_id[16];
    uint64_t node_id;    /* never 0 */
    uint64_t created_ms; /* wall clock, display only */
    uint64_t directory;  /* random, another one for each directory; by it the other members know ours. Never 0 */
    bool joined;         /* its node was to be added to a cluster: it never bootstraps one itself */
};

/* Writes the content of the file. */
void identity_encode(const struct identity *id, uint8_t bytes[IDENTITY_FILE_BYTES]);

/* Reads and checks the file by itself. ERR_NOT_FOUND: the directory is pristine (nothing but what a crash in
 * identity_format leaves). ERR_CORRUPT: damaged, missing beside data, or beside IDENTITY_UNFINISHED. ERR_INCOMPATIBLE:
 * another format. */
int identity_read(struct disk *disk, struct identity *ret, struct err *err);

/* As identity_read, then demands that it is `want` (created_ms and directory aside): else ERR_INVALID, and the text
 * says what was found and what to do. */
int identity_check(struct disk *disk, const struct identity *want, struct err *err);

/* Makes a pristine directory into the directory of `identity`: vote file first, then known nodes, identity last, each
 * durable. A crash in between leaves a pristine directory. ERR_EXISTS if the directory is not pristine.
 * IDENTITY_UNFINISHED does not matter here. */
int identity_format(struct disk *disk, const struct identity *identity, struct err *err);

/* Tells whether IDENTITY_UNFINISHED is there. If so, *ret_fault says what to do. */
bool identity_unfinished(struct disk *disk, struct fault *ret_fault);

#endif
