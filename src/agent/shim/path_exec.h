/* SPDX-License-Identifier: Apache-2.0
 * execvp(3) as POSIX has it, and with the default PATH of glibc. That of musl does not run a script without "#!". */
#ifndef CONCLAVE_AGENT_SHIM_PATH_EXEC_H
#define CONCLAVE_AGENT_SHIM_PATH_EXEC_H

#include "agent/common/spec.h"

/* Takes PATH and the other variables from `environ`. It returns only with -1 and errno. */
int path_exec(const struct spec_command *command);

#endif
