/* SPDX-License-Identifier: Apache-2.0
 * Reads the data directory of a master that survived the loss of a majority. Nothing is written to it. */
#ifndef CONCLAVE_CLI_BACKUP_SURVIVOR_H
#define CONCLAVE_CLI_BACKUP_SURVIVOR_H

#include "cli/log/replay.h"
#include "consensus/log/identity.h"

struct survivor {
    char dir[4096]; /* absolute */
    struct identity identity;
    uint64_t term;   /* in its vote file */
    bool non_voting; /* it was reinstalled, and has not caught up */
    uint64_t first, last, last_term;
    uint64_t snapshot; /* index of the newest one; 0 when there is none */
    char fingerprint[33];
};
/* Verifies and describes a directory. ERR_BUSY: a master runs on it; ERR_CORRUPT: a file is damaged, and the text names
 * it; ERR_NOT_FOUND: it has no data. */
int survivor_read(const char *dir, struct survivor *ret, struct err *err);

/* Writes 32 hexadecimal digits that change with the name, size or content of any file. LOCK, temporary files and
 * directories inside do not count. */
int directory_fingerprint(struct disk *disk, char ret[33], struct err *err);

/* Rebuilds the state after the last entry of a directory's log. Entries that may never have been committed count too.
 * The caller calls replay_done and closes the source. */
int survivor_replay(const char *dir, struct log_source **ret_source, struct replay *ret, struct err *err);

#endif
