/* SPDX-License-Identifier: Apache-2.0
 * Gives a container its secrets and configs. They come in SHIM_FD_SECRETS, and lie only in memory. */
#ifndef CONCLAVE_AGENT_PREPARE_SECRET_FILES_H
#define CONCLAVE_AGENT_PREPARE_SECRET_FILES_H

#include "agent/prepare/job.h"
#include "wire/secrets/task_secrets.h"

/* Sets job->payload, which stays NULL for a task without secrets. */
int secrets_read(struct job *job, struct err *err);
/* Returns NULL if there is no such item. */
const Conclave__Secrets__Item *secret_find(const struct job *job, Conclave__Secrets__Item__Use use, const char *target);
/* Puts the value into a tmpfs of its own, as a file or a directory. Returns a detached mount of that, or an error. */
int secret_mount_make(const struct job *job, const Conclave__Secrets__Item *item, struct err *err);
/* Returns a path under which this process's tools can read the value, or NULL with errno. */
const char *secret_path_make(const ProtobufCBinaryData *value);

#endif
