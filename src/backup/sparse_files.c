/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/sparse_files.h"

#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#define HUGE_HOLES_MB (UINT64_C(64) << 10) /* They take a few minutes to read. */
#define PATH_SHOWN    80

bool sparse_files_describe(const char *directory, const char *name, char ret[SPARSE_TEXT_BYTES]) {
    char root[PATH_MAX];
    uint64_t total_mb = 0, largest_mb = 0;
    const size_t root_len = (size_t)snprintf(root, sizeof root, "%s/%s", directory, name);
    FTS *walk = root_len < sizeof root ? fts_open((char *[]){root, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL) : NULL;
    if (!walk) return false;
    for (const FTSENT *entry; (entry = fts_read(walk));) {
        if (entry->fts_info != FTS_F || entry->fts_level == FTS_ROOTLEVEL) continue;
        const uint64_t size = (uint64_t)entry->fts_statp->st_size;
        const uint64_t allocated = MIN(size, (uint64_t)entry->fts_statp->st_blocks * S_BLKSIZE);
        const uint64_t holes_mb = (size - allocated) >> 20;
        total_mb += holes_mb;
        if (holes_mb <= largest_mb) continue;
        largest_mb = holes_mb;
        const char *path = entry->fts_path + root_len + 1;
        const size_t cut = strlen(path) - MIN(strlen(path), (size_t)PATH_SHOWN);
        (void)snprintf(ret, SPARSE_TEXT_BYTES, "the sparse file %s%.80s has %" PRIu64 " GB of holes", cut ? "..." : "",
                       path + cut, holes_mb >> 10);
    }
    (void)fts_close(walk);
    if (total_mb < HUGE_HOLES_MB) return false;
    for (char *at = ret; *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    return true;
}
