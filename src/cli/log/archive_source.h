/* SPDX-License-Identifier: Apache-2.0
 * Reads the archive behind the log: that of a data directory, or those of all running masters together. Committed
 * entries are the same everywhere, so one master fills the gaps of another. */
#ifndef CONCLAVE_CLI_LOG_ARCHIVE_SOURCE_H
#define CONCLAVE_CLI_LOG_ARCHIVE_SOURCE_H

#include "cli/client/options.h"
#include "consensus/log/archive.h"
#include "consensus/log/log_archive.h"

struct archive_source {          /* all zero: it has no files */
    struct archived_files files; /* sorted */
    uint8_t cluster_id[16];      /* set by the caller */
    /* private */
    struct options o;
    struct log_chunk *chunk; /* the last one that was read */
};

/* Lists the files anew. The first master of the options is the one whose log is read. If it cannot tell, a note on
 * stderr says so, and there are no files. */
void archive_source_list(struct archive_source *a, const struct options *o);
void archive_source_done(struct archive_source *a);

/* Calls cb for the entries *from..to, and moves *from on. It ends early where no file has the next entry. If cb stops,
 * *from becomes UINT64_MAX. */
int archive_source_entries(struct archive_source *a, uint64_t *from, uint64_t to, log_entry_cb cb, void *ctx,
                           struct err *err);
int archive_source_snapshot(const struct archive_source *a, const struct archived_file *file, struct archive *ret,
                            struct err *err);

#endif
