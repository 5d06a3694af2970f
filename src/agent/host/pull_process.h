/* SPDX-License-Identifier: Apache-2.0
 * Runs the preparer to pull and unpack one image, or to check whether a task could start. */
#ifndef CONCLAVE_AGENT_HOST_PULL_PROCESS_H
#define CONCLAVE_AGENT_HOST_PULL_PROCESS_H

#include <uv.h>

#include "agent/host/container_host.h"
#include "base/buf.h"
#include "conclave/images.pb-c.h"

#define PULL_MESSAGE_BYTES 400

struct pull_process; /* opaque */

struct pull_host { /* borrowed */
    uv_loop_t *loop;
    const struct container_options *containers;
    const char *work; /* absolute */
    /* Makes the order for a request with a check. ERR_INCOMPATIBLE means that the task cannot start on this host. */
    int (*check_order)(void *ctx, const Conclave__Images__PullRequest *request, struct buf *ret, struct err *err);
    void *ctx;
};

enum pull_result { PULL_DONE, PULL_FAILED, PULL_NO_SPACE, PULL_INTERRUPTED, PULL_INVALID, PULL_UNFIT };

/* `text` is the digest for PULL_DONE (empty if unknown), and otherwise the error. It may free the process. */
typedef void pull_done_fn(void *ctx, enum pull_result result, const char *text);

/* Calls `done` once, later, unless it fails or the process is freed first. ERR_INCOMPATIBLE is from check_order. */
int pull_process_start(const struct pull_host *host, const Conclave__Images__PullRequest *request, pull_done_fn *done,
                       void *ctx, struct pull_process **ret, struct err *err);
void pull_process_progress(const struct pull_process *p, char ret[PULL_MESSAGE_BYTES]);
/* After a request that `saves`, this path has the files of agent/images/transfer.h until the process is freed. */
const char *pull_process_directory(const struct pull_process *p);
/* Kills a running pull. A pulled image is protected from eviction until this call. Accepts NULL. */
void pull_process_free(struct pull_process *p);
/* Removes the working directories that a crashed agent has left. */
void pull_processes_clean(int work_fd);

#endif
