/* SPDX-License-Identifier: Apache-2.0
 * Runs checks and orders in a child process. Lookups and foreign servers can then neither block the master nor reach
 * its memory. The request and the result are files in memory, and the owner polls for the end. */
#ifndef CONCLAVE_SCHEDULER_SITES_WORKER_H
#define CONCLAVE_SCHEDULER_SITES_WORKER_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"
#include "conclave/site_work.pb-c.h"
#include "wire/arena.h"

#define SITE_WORKER_COMMAND "site-worker"
#define SITE_WORK_BYTES_MAX (16u << 20)

struct site_worker { /* all zeros: it is not running */
    pid_t pid;
    int result_fd;
    uint64_t deadline_ms; /* monotonic */
};

int site_worker_start(struct site_worker *w, const Conclave__SiteWork__Request *request, uint64_t deadline_ms,
                      struct err *err);
/* Returns false while it runs. Afterwards *ret is in the arena, or NULL if it has crashed or missed its deadline. */
bool site_worker_finish(struct site_worker *w, uint64_t now_ms, struct arena *arena,
                        const Conclave__SiteWork__Result **ret);
void site_worker_kill(struct site_worker *w);

/* ---- in the child ---- */

int site_worker_main(int argc, char **argv);
/* Returns a descriptor of a file in memory with that content, or -1. */
int memory_file_make(const void *data, size_t len, unsigned flags);

#endif
