/* SPDX-License-Identifier: Apache-2.0
 * Lets tools read and write snapshots without the core's types, in a data directory or in a file of any name. It also
 * creates a data directory from a snapshot. Only snapshot_file.h knows the format.
 *
 * This is not the directory `archive/`, which keeps old entries of the log: see log_archive.h for that.
 *
 * All functions run on any thread and block. */
#ifndef CONCLAVE_CONSENSUS_ARCHIVE_H
#define CONCLAVE_CONSENSUS_ARCHIVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "consensus/log/disk.h"
#include "consensus/log/fault.h"

#define ARCHIVE_MEMBERS_MAX     16
#define ARCHIVE_ADDRESS_MAX     128
#define ARCHIVE_DIRECTORY_FILES 64u /* most snapshots of a directory that are looked at */

struct archive_member {
    uint64_t id;
    char address[ARCHIVE_ADDRESS_MAX]; /* HOST:PORT of its peer port */
    bool voter;
};

/* A snapshot in memory; archive_done frees it. All zero is an empty one. */
struct archive {
    uint64_t index, term; /* of the last entry in it */
    uint64_t conf_index;  /* of the entry that made the configuration, 0 unknown */
    struct archive_member members[ARCHIVE_MEMBERS_MAX];
    unsigned member_count;
    uint8_t *state; /* what replica_app.snapshot gave */
    size_t state_len;
};
void archive_done(struct archive *a);

struct archive_row {
    uint64_t index, term, bytes;
    char name[DISK_NAME_MAX];
};
/* The snapshot files of a directory, newest first. */
int archive_list(struct disk *disk, struct archive_row ret[ARCHIVE_DIRECTORY_FILES], size_t *ret_n, struct err *err);
/* Reads and verifies one of them. ERR_CORRUPT: *ret_fault says where. */
int archive_read(struct disk *disk, const uint8_t cluster_id[16], const struct archive_row *row, struct archive *ret,
                 struct fault *ret_fault, struct err *err);

/* A snapshot file of any name and of any cluster. ERR_CORRUPT: not one, or damaged; *ret_fault says where. */
int archive_file_read(const char *path, uint8_t ret_cluster_id[16], struct archive *ret, struct fault *ret_fault,
                      struct err *err);
/* Makes the file, whole and durable or not at all, and never over another one (ERR_EXISTS). *ret_bytes: its size. */
int archive_file_write(const char *path, const uint8_t cluster_id[16], const struct archive *archive,
                       uint64_t *ret_bytes, struct err *err);

/* The members of a configuration entry of the log (type 3). ERR_CORRUPT. */
int archive_members_decode(const uint8_t *data, size_t len, struct archive *ret, struct err *err);

/* Makes `path` the data directory of a node whose log begins after the snapshot, in the snapshot's term. The directory
 * must be missing or empty (else ERR_EXISTS). What a file system or archive_set_aside leaves in it does not count.
 *
 * The files are created in place, because the path may be a mount point, or its parent may not be writable. After an
 * interruption the directory is unchanged, complete, or has IDENTITY_UNFINISHED. In the last case no master starts, and
 * the next call begins anew. Root creates the files as the directory's owner. */
int archive_found(const char *path, const uint8_t cluster_id[16], uint64_t node_id, const struct archive *archive,
                  struct err *err);

/* Moves the files of a node's data directory into a new directory inside it, whose name is written to `ret_name`. It is
 * "" if no node's data is there, or if an interrupted call had moved them. The directory is then unfinished until
 * archive_found. ERR_LOCKED: a master runs there. */
int archive_set_aside(const char *path, char ret_name[DISK_NAME_MAX], struct err *err);

#endif
