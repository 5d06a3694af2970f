/* SPDX-License-Identifier: Apache-2.0
 * The archive behind the log: a directory with copies of committed entries, and some snapshots to replay them from.
 * Only tools and repairs read it. A master starts without it, and any of its files may be deleted at any time.
 *
 * The archive copies entries and keeps no segments, because a segment pads each write, holds truncated entries, and is
 * recycled. So the write-ahead log knows nothing of the archive. scheduler/node/archiver.h fills it on every master.
 *
 * log_archive.c has names and bytes (docs/internals/FORMATS.md), log_archive_keep.c decides what stays. Functions that
 * take a path block, and run on any thread. */
#ifndef CONCLAVE_CONSENSUS_LOG_ARCHIVE_H
#define CONCLAVE_CONSENSUS_LOG_ARCHIVE_H

#include <limits.h>

#include "consensus/log/log_reader.h"

#define LOG_ARCHIVE_DIRECTORY     "archive"  /* in the data directory */
#define LOG_ARCHIVE_FILES_MAX     16384u     /* with more of them the oldest are deleted */
#define LOG_ARCHIVE_SNAPSHOTS_MAX 32u        /* with more of them the oldest are deleted */
#define LOG_CHUNK_BYTES           (4u << 20) /* of a file of entries; the largest entry of the log fits */

/* ---- a chunk: consecutive entries, in the bytes of their file ---- */

struct log_chunk {
    uint64_t first, last; /* 0 while it is empty */
    uint8_t *data;        /* LOG_CHUNK_BYTES, aligned to a block */
    size_t len;
    bool compress; /* its file may have format 2, which programs of feature level 1 cannot read */
    bool yields;   /* it is compressed only while a processor is idle */
};

struct log_chunk *log_chunk_new(void);        /* NULL without memory */
void log_chunk_free(struct log_chunk *chunk); /* NULL is fine */
void log_chunk_clear(struct log_chunk *chunk);
/* False: the entry does not fit, or does not follow the last one. */
bool log_chunk_add(struct log_chunk *chunk, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len);
/* Makes the bytes of the file, and returns their number. The entries can be read again only after log_chunk_decode. */
size_t log_chunk_seal(struct log_chunk *chunk, const uint8_t cluster_id[16]);
/* Checks a file of `size` bytes in chunk->data, decompresses it there, and sets the other fields. An error leaves the
 * chunk empty. */
int log_chunk_decode(struct log_chunk *chunk, size_t size, const uint8_t cluster_id[16], struct err *err);
/* Reads a file and decodes it. */
int log_chunk_read(struct log_chunk *chunk, const char *path, const uint8_t cluster_id[16], struct err *err);
/* Calls cb for those of the entries from..to that it has. False: cb has stopped. */
bool log_chunk_walk(const struct log_chunk *chunk, uint64_t from, uint64_t to, log_entry_cb cb, void *ctx);

/* ---- the directory ---- */

struct archived_file {
    char name[DISK_NAME_MAX];
    bool snapshot;
    uint64_t first, last;    /* of a chunk; a snapshot has the state after entry `last` */
    uint64_t bytes, wall_ms; /* when it was written */
    bool shared;             /* the data directory has this snapshot too, so deleting it frees nothing */
    size_t owner;            /* for a caller who lists several archives */
};

struct archived_files { /* begins as all zero; free `items` */
    struct archived_file *items;
    size_t count, capacity;
};

/* Fills in what the name says. False: no file of an archive has this name. */
bool archived_file_parse(const char *name, struct archived_file *ret);
void log_chunk_name(uint64_t first, uint64_t last, char ret[DISK_NAME_MAX]);
/* False: there is no memory. */
bool archived_files_add(struct archived_files *files, const struct archived_file *file);
/* Orders them by their last entry; a snapshot comes behind the chunk that ends with it. */
void archived_files_sort(struct archived_files *files);
/* Returns the oldest entry from which sorted files lead without a gap to entry `first`. */
uint64_t archived_files_reach(const struct archived_files *files, uint64_t first);

const char *log_archive_path(const char *data_dir, const char *name, char ret[PATH_MAX]);
/* Lists the files, sorted. An archive that does not exist is empty. */
int log_archive_list(const char *data_dir, struct archived_files *ret, struct err *err);

/* ---- keeping it: for the master that owns the data directory ---- */

struct log_archive_bounds {
    uint64_t keep_ms, bytes;
    uint64_t reserve_bytes; /* that it leaves free on the disk */
};

/* Deletes the files that reach past the end of the log, because they belong to the directory's earlier data. Returns
 * the last entry that remains in the archive, or 0. */
uint64_t log_archive_open(const char *data_dir, uint64_t log_last);
/* Writes the chunk. If `chunk` is NULL, it links the newest snapshot into the archive when one is due. It deletes the
 * oldest files to stay within the bounds. *ret_bytes is the archive's size. ERR_LIMIT: there is no room for the
 * chunk. */
int log_archive_keep(const char *data_dir, const uint8_t cluster_id[16], struct log_chunk *chunk,
                     const struct log_archive_bounds *bounds, uint64_t wall_ms, uint64_t *ret_bytes, struct err *err);

/* Each atomically replaces a file of the archive with a changed version that has the same age. The caller syncs the
 * directory. They may run at the same time as log_archive_keep, but not as each other. */
int log_archive_replace_chunk(const char *data_dir, const uint8_t cluster_id[16], const struct archived_file *file,
                              struct log_chunk *chunk, struct err *err);
struct archive;
int log_archive_replace_snapshot(const char *data_dir, const uint8_t cluster_id[16], const struct archived_file *file,
                                 const struct archive *snapshot, struct err *err);

/* Tells whether the archive should keep the snapshot of entry `index`. This function and the next need sorted files. */
bool log_archive_snapshot_due(const struct archived_files *files, uint64_t index,
                              const struct log_archive_bounds *bounds, uint64_t wall_ms);
/* Returns how many of the oldest files must go. What stays then begins with a snapshot. */
size_t log_archive_surplus(const struct archived_files *files, const struct log_archive_bounds *bounds,
                           uint64_t free_bytes, uint64_t wall_ms);

#endif
