/* SPDX-License-Identifier: Apache-2.0
 * The secrets of the launch that comes next. They stay in memory, and reach its shim as a descriptor. */
#ifndef CONCLAVE_AGENT_ENGINE_PENDING_SECRETS_H
#define CONCLAVE_AGENT_ENGINE_PENDING_SECRETS_H

#include "agent/task/launch.h"
#include "net/credential.h"

struct pending_secrets { /* begins as all zeros */
    struct launch_id launch;
    int fd;                              /* SHIM_FD_SECRETS; 0: none */
    bool pulls;                          /* it has credentials of registries */
    bool identity;                       /* the task has one */
    char token[CREDENTIAL_SECRET_BYTES]; /* of that identity, or "" */
    struct err failure;                  /* why the launch cannot have them; code 0: it can */
};

/* Takes a frame SECRETS in the place of the one before. ERR_PARSE and its like: the frame is malformed. */
int pending_secrets_take(struct pending_secrets *held, const uint8_t *payload, size_t len, struct err *err);
/* Returns why the task cannot start with what is held, or NULL. A payload of another launch is dropped. */
const char *pending_secrets_judge(struct pending_secrets *held, const struct launch_task *task);
/* Drops a payload of another launch. */
void pending_secrets_match(struct pending_secrets *held, const struct launch_id *id);
void pending_secrets_drop(struct pending_secrets *held);

/* Whether the task cannot start without secrets. Registry credentials do not count. */
bool launch_needs_secrets(const struct launch_task *task);

#endif
