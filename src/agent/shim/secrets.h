/* SPDX-License-Identifier: Apache-2.0
 * The shim's part in a task's secrets (SHIM_FD_SECRETS). */
#ifndef CONCLAVE_AGENT_SHIM_SECRETS_H
#define CONCLAVE_AGENT_SHIM_SECRETS_H

#include "agent/common/spec.h"

/* Returns SHIM_FD_SECRETS, which exec will close; or -1 if the agent has passed none. */
int shim_secrets_take(void);
/* Adds the variables among them to a plain command's environment. Returns 0, or -1 with errno. */
int shim_secrets_export(int fd, struct spec_command *command);

#endif
