/* SPDX-License-Identifier: Apache-2.0
 * Fetches snapshot files of a master over its API. They arrive page by page in a temporary file without a name, and are
 * verified like any other snapshot file. */
#ifndef CONCLAVE_CLI_LOG_SNAPSHOT_FETCH_H
#define CONCLAVE_CLI_LOG_SNAPSHOT_FETCH_H

#include "cli/client/api.h"
#include "consensus/log/archive.h"

/* Lists the snapshots of the first master that answers; *ret_master is its number in the options. */
int snapshots_fetch(const struct options *o, struct archive_row ret[ARCHIVE_DIRECTORY_FILES], size_t *ret_n,
                    size_t *ret_master, struct err *err);
/* Fetches one of them. ERR_NOT_FOUND: the master has deleted it meanwhile; ERR_CORRUPT: it is damaged there. */
int snapshot_fetch(const struct options *o, size_t master, const struct archive_row *row, struct archive *ret,
                   struct err *err);
/* Fetches a snapshot that includes entry `index`. If the master has none, it is asked to write one. */
int snapshot_fetch_fresh(const struct options *o, uint64_t index, struct archive *ret, struct err *err);

/* Asks the leader for a position that is not before anything acknowledged so far (ReadIndex). */
int read_index_fetch(const struct options *o, uint64_t *ret_index, uint64_t *ret_node, struct err *err);

/* Copies a file of a master, page by page, by setting the call's offset. Returns the descriptor of a temporary file, or
 * an error. */
int file_fetch(const char *host, struct api_call *call, uint64_t bytes, struct err *err);

#endif
