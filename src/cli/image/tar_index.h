/* SPDX-License-Identifier: Apache-2.0
 * Finds where the files of a tar lie, so that they can be read in place. It knows what programs that save images write:
 * ustar, the long names and large sizes of pax and GNU, and links. libarchive would do, but only helper programs load
 * it, and it cannot tell a file's place. */
#ifndef CONCLAVE_CLI_IMAGE_TAR_INDEX_H
#define CONCLAVE_CLI_IMAGE_TAR_INDEX_H

#include <stdint.h>

#include "base/err.h"
#include "wire/arena.h"

struct tar_member {
    struct tar_member *next;
    const char *path; /* without "." and ".." */
    const char *link; /* the path that it stands for, or NULL */
    uint64_t offset, bytes;
};

/* ERR_PARSE: the file is no tar, is cut off, or has more than 20,000 members. */
int tar_index_read(int fd, struct arena *arena, const struct tar_member **ret, struct err *err);
/* Follows links. Returns NULL if there is no such file. */
const struct tar_member *tar_find(const struct tar_member *first, const char *path);

#endif
