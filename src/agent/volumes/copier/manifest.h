/* SPDX-License-Identifier: Apache-2.0
 * A manifest lists the entries of a tree depth first, with the names of each directory in strcmp order. It is read and
 * written as a stream, so memory use does not depend on the size of the tree. docs/internals/DESIGN-SNAPSHOTS.md
 * has the layout. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_MANIFEST_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_MANIFEST_H

#include <limits.h>
#include <stdio.h>

#include "base/hash.h"

#define MANIFEST_FILE_MAGIC   0x464d4e43u /* "CNMF" */
#define MANIFEST_FILE_VERSION 1

enum file_flag {
    FILE_DIRECTORY = 1 << 0,
    FILE_REGULAR = 1 << 1,
    FILE_SETTLED = 1 << 2, /* any write to the source after it was copied has changed its ctime */
    FILE_LINKED = 1 << 3,  /* the source has several names */
    FILE_SHARED = 1 << 4,  /* the copy is a hard link into the previous snapshot, and must not be modified */
    FILE_HASHED = 1 << 5,  /* `content` is valid */
    FILE_PATCHED = 1 << 6, /* later passes update the copy in place */
    FILE_PRESENT = 1 << 7  /* set in every entry */
};

struct file_record {
    uint8_t flags;
    uint32_t generation; /* these four identify the version of the source that was copied */
    uint64_t inode, size, ctime_ns;
    struct hash128 content; /* file_data.h */
    uint64_t metadata;      /* file_metadata.h; valid in a sealed manifest, and with FILE_SHARED */
};

struct manifest_reader {
    uint64_t history; /* see struct mirror_options */
    bool has_entry;   /* the next three describe the next entry */
    unsigned depth;
    char name[NAME_MAX + 1];
    struct file_record record;
    bool damaged; /* reading stopped before the end marker */
    /* private */
    FILE *file;
    uint32_t crc;
};

/* Borrows the file, and reads the first entry. A NULL file has no entries. */
void manifest_read_begin(struct manifest_reader *r, FILE *file);
void manifest_read_next(struct manifest_reader *r);
/* Skips deeper entries, and returns whether the next one is at this depth. */
bool manifest_has_sibling(struct manifest_reader *r, unsigned depth);
/* Skips the siblings before `name`, and consumes its entry. Returns zeros if there is none. */
struct file_record manifest_find(struct manifest_reader *r, unsigned depth, const char *name);

struct manifest_writer { /* private */
    FILE *file;
    uint32_t crc;
    int sys;
};

/* Borrows the file. With NULL nothing is written. */
void manifest_write_begin(struct manifest_writer *w, FILE *file, uint64_t history);
/* The top directory has depth 0 and the name ".". */
void manifest_write(struct manifest_writer *w, unsigned depth, const char *name, const struct file_record *record);
/* Flushes the file. Returns 0, or the errno of the first write that failed. */
int manifest_write_end(struct manifest_writer *w);

/* Opens a file for reading, or creates it for reading and writing. Returns NULL with errno. */
FILE *manifest_open(int dir_fd, const char *name, bool create);

#endif
