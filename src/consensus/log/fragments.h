/* SPDX-License-Identifier: Apache-2.0
 * Reads what is intact of damaged logs, and their copies in the archive. It changes nothing.
 *
 * A fragment is the content of groups that follow each other without damage. The log had these entries at one time, but
 * a damaged group may have truncated them later. chain.h decides which of them belong together. */
#ifndef CONCLAVE_CONSENSUS_FRAGMENTS_H
#define CONCLAVE_CONSENSUS_FRAGMENTS_H

#include "consensus/log/chain.h"
#include "consensus/log/disk.h"
#include "consensus/log/identity.h"
#include "consensus/log/wal_format.h"

struct fragment {
    uint64_t first;
    uint64_t prev_term;         /* of the entry before `first`; 0: unknown */
    struct wal_record *entries; /* they own their data */
    size_t n, cap;
};

struct fragments {
    struct fragment *items;
    size_t n, cap;
    struct {                  /* the intact group with the highest number in the current log */
        uint64_t number;      /* 0: there is none */
        struct log_place end; /* of the log after it; the term is 0 if it is unknown */
        bool final;           /* the log went on in another file */
        uint64_t seq;         /* of its segment */
    } last_group;
};

struct fragment_files {
    uint32_t aside_from;    /* the sets of files from this number on (aside.h); 0: none */
    bool current;           /* the segments of the current log */
    const char *data_dir;   /* whose archive is read too; NULL: none */
    uint64_t archived_from; /* earlier entries of the archive are not needed */
};

/* Fills *ret, which fragments_done frees, also after an error. Damage is not an error. */
int fragments_read(struct disk *disk, const struct identity *identity, struct fragment_files files,
                   struct fragments *ret, struct err *err);
void fragments_done(struct fragments *f);

/* Returns NULL if no fragment has this entry. */
const struct wal_record *fragments_entry(const struct fragments *f, struct log_place entry);
void fragments_add_runs(const struct fragments *f, struct entry_runs *runs);

#endif
