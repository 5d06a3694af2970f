/* SPDX-License-Identifier: Apache-2.0
 * The directory in which a task finds its identity (wire/secrets/job_identity.h): the masters' addresses and, with
 * TLS, the CA and its token.
 *
 * It is next to the sandbox, so no download includes it. The agent owns it, and replaces the addresses and the CA while
 * the task runs. Only the task's user can read the token, which is useless once the task has ended. */
#ifndef CONCLAVE_AGENT_STORE_IDENTITY_DIR_H
#define CONCLAVE_AGENT_STORE_IDENTITY_DIR_H

#include "agent/store/task_dir.h"

struct cluster_contact { /* how to reach the masters */
    const char *masters; /* HOST:PORT,... */
    const char *ca;      /* PEM; NULL without TLS */
};

/* The path is relative to what `container` is relative to. */
void identity_dir_path(const char *container, const char *task_id, char ret[TASK_PATH_MAX]);
/* `token` is NULL without TLS, and `owner` is NULL for a task that runs as the agent's user. */
int identity_dir_create(int work_fd, const char *container, const char *task_id, const struct cluster_contact *contact,
                        const char *token, const struct task_owner *owner, struct err *err);
/* Replaces each file atomically. Does nothing for a task without an identity. */
int identity_dir_update(int work_fd, const char *container, const char *task_id, const struct cluster_contact *contact,
                        struct err *err);

#endif
