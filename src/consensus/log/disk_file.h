/* SPDX-License-Identifier: Apache-2.0
 * The real disk: one directory, one writer thread. `write` goes through O_DIRECT and O_DSYNC where the file system can,
 * through the page cache with O_DSYNC where it cannot (tmpfs). Jobs run on libuv's pool. */
#ifndef CONCLAVE_CONSENSUS_DISK_FILE_H
#define CONCLAVE_CONSENSUS_DISK_FILE_H

#include <stdbool.h>
#include <uv.h>

#include "base/err.h"
#include "consensus/log/disk.h"

#define DISK_DEFAULT_DIR "/var/lib/conclave" /* on a host that `conclave init` or `conclave join` has set up */

#define DISK_LOCK_FILE "LOCK"        /* in every data directory; it never moves */
#define DISK_KEY_FILE  "secrets.key" /* of the application; it never moves either */

#define DISK_BACKUP_DIRECTORY ".backup" /* temporary files of the backup worker */
#define DISK_TEMP_PREFIX      "tmp-"    /* of files that a crash may leave, and that the next disk_file_open removes */

/* Opens the directory `path` (made, with mode 0700, if only its last part is missing) for the exclusive use of this
 * process: a lock on the file LOCK in it is held until the disk is closed or the process ends, however it ends. The
 * loop must run once more after disk_close to free the last memory.
 * Errors: ERR_LOCKED (another process has it; the text names its pid), ERR_NOT_FOUND, ERR_IO. */
int disk_file_open(const char *path, uv_loop_t *loop, struct disk **ret, struct err *err);

/* Opens an existing directory for reading, also one that a running process has locked. Everything that changes anything
 * returns ERR_FORBIDDEN; `write` and `run` must not be used. No loop and no threads. */
int disk_file_open_readonly(const char *path, struct disk **ret, struct err *err);

/* Whether a process holds the lock of the directory now. */
bool disk_file_in_use(struct disk *d);

#endif
