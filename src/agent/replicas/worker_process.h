/* SPDX-License-Identifier: Apache-2.0
 * Starts the worker (worker_protocol.h), which is carried inside the binary, and tells how it has ended. */
#ifndef CONCLAVE_AGENT_REPLICAS_WORKER_PROCESS_H
#define CONCLAVE_AGENT_REPLICAS_WORKER_PROCESS_H

#include "agent/replicas/worker_protocol.h"

struct uv_loop_s;
struct worker_process;

/* `line` is the last one that it has printed. The handle is dead. */
typedef void (*worker_ended_cb)(void *ctx, bool succeeded, const char *line);

/* `lock_fd` may be -1. The callback never comes from inside a call. */
int worker_start(struct uv_loop_s *loop, const struct worker_job *job, int lock_fd, worker_ended_cb on_ended, void *ctx,
                 struct worker_process **ret, struct err *err);
/* Lets it run on without us. No callback follows. It accepts NULL. */
void worker_leave(struct worker_process *p);

#endif
