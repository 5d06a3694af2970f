/* SPDX-License-Identifier: Apache-2.0
 * A private temporary directory. Its owner holds a lock on it, so the next operation can tell that a killed process
 * left it behind, and removes it. */
#ifndef CONCLAVE_BACKUP_SCRATCH_H
#define CONCLAVE_BACKUP_SCRATCH_H

#include <limits.h>

#include "base/err.h"

#define SCRATCH_PREFIX "conclave-scratch-"

struct scratch {
    char path[PATH_MAX]; /* absolute */
    int lock_fd;
};

/* Creates `parent` if it is missing. NULL selects $TMPDIR or /tmp, where leftovers are not removed. */
int scratch_create(struct scratch *scratch, const char *parent, struct err *err);
void scratch_remove(struct scratch *scratch);

#endif
