/* SPDX-License-Identifier: Apache-2.0
 * The process that worker.h starts. */
#ifndef CONCLAVE_BACKUP_WORKER_MAIN_H
#define CONCLAVE_BACKUP_WORKER_MAIN_H

#include "base/err.h"
#include "conclave/backup.pb-c.h"
#include "wire/arena.h"

/* Completes a request with work that is too slow for the parent's event loop, such as deriving the manifest from a
 * state snapshot. It may block, and may write into `scratch`, a private directory that is removed afterwards. */
typedef int (*backup_prepare_fn)(Conclave__Backup__Request *request, const char *scratch, struct arena *arena,
                                 struct err *err);

/* Serves one request, and returns the exit status. `prepare` may be NULL. */
int backup_worker_serve(backup_prepare_fn prepare);
int backup_worker_main(int argc, char **argv);

#endif
