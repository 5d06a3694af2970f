/* SPDX-License-Identifier: Apache-2.0
 * Brings a copy of a directory tree up to date, in as many passes as the caller wants. The source may be hostile, and
 * may change during a pass. After a pass during which it did not change, the copy is exact. Sockets and devices are
 * left out, as in tar.h.
 *
 * Each pass merges the source with the manifest of the pass before it, and writes a new one. Memory holds only the
 * names of the open directories, and a record for each file with several names. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_MIRROR_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_MIRROR_H

#include <stdio.h>

#include "agent/volumes/copier/tree_walk.h"

struct mirror_options { /* everything is borrowed */
    int from_fd, to_fd;
    int scratch_fd; /* an empty directory on the mount of `to_fd`, which the caller removes afterwards */
    /* Set for a single pass over a source that does not change. Such a copy may use all the space on the disk. */
    const struct link_set *idle_links;
    /* The previous snapshot, to which the first pass links unchanged files; or NULL. */
    FILE *previous_manifest;
    int previous_fd;
    uint64_t recheck_bytes; /* how much of that data is read, so that damage is not inherited */
    /* Changes when the source may have crashed. A crash can lose a new ctime and keep the write that caused it. */
    uint64_t history;
};

struct mirror_pass {
    /* The caller guarantees that writing to a file with an earlier ctime changes that ctime. 0: no such guarantee. */
    uint64_t settled_before_ns;
    bool distrusts_times; /* the clock has stepped since an earlier pass */
    bool paused;          /* the writers are waiting, so deletions are postponed */
};

struct mirror;

int mirror_open(const struct mirror_options *options, struct mirror **ret, struct err *err);
/* After an error only mirror_close may follow. */
int mirror_run(struct mirror *m, const struct mirror_pass *pass, struct err *err);
/* Returns the manifest of the last pass, which lacks some hashes. */
FILE *mirror_manifest(const struct mirror *m);
void mirror_close(struct mirror *m);

#endif
