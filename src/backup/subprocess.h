/* SPDX-License-Identifier: Apache-2.0
 * Runs a program that must not outlive the calling thread. It gets its own session, so it cannot prompt on a terminal,
 * and its children are killed with it. */
#ifndef CONCLAVE_BACKUP_SUBPROCESS_H
#define CONCLAVE_BACKUP_SUBPROCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define SUBPROCESS_BYTES_UNKNOWN UINT64_MAX

struct subprocess {
    char *const *argv, *const *env; /* argv[0] is looked up in the caller's PATH */
    const char *directory;          /* the working directory, as an absolute path without symbolic links */
    bool no_symlinks;               /* the program must not follow links in `directory`; requires root and Linux 5.10 */
    struct buf *output;             /* NULL discards it; the program is killed if it does not fit */
    void (*on_stderr)(void *ctx, const char *data, size_t len); /* NULL discards it */
    bool (*on_tick)(void *ctx, uint64_t bytes_read);            /* false kills the program */
    void *ctx;
};

/* Returns the status as waitpid does. ERR_NOT_FOUND: the program is not installed. */
int subprocess_run(const struct subprocess *p, int *ret_status, struct err *err);

#endif
