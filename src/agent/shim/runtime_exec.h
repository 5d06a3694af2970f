/* SPDX-License-Identifier: Apache-2.0
 * Has the OCI runtime start one more command in a running container, for a keeper (nested.h).
 * The command is described by RUNTIME_TEMPLATE (preparer.h), so it gets the task's user, capabilities and limits. */
#ifndef CONCLAVE_AGENT_SHIM_RUNTIME_EXEC_H
#define CONCLAVE_AGENT_SHIM_RUNTIME_EXEC_H

#include <stdio.h>

#include "agent/common/spec.h"

enum runtime_exec_file { EXEC_PROCESS, EXEC_PID, EXEC_LOG, EXEC_CONSOLE, EXEC_FILES };

struct runtime_exec {
    char paths[EXEC_FILES][64]; /* in the bundle */
};

/* Writes the process file, and replaces the command of `nested` by the runtime's. Returns -1 with errno on failure. */
int runtime_exec_plan(struct runtime_exec *r, const struct spec *task, struct spec *nested);
/* Removes the files. */
void runtime_exec_done(const struct runtime_exec *r);

/* Copies the template, and adds the variables, arguments and terminal of `nested`. Returns false, with an incomplete
 * copy, unless the template is a whole object with an array `env`. */
bool runtime_process_print(FILE *template, const struct spec *nested, FILE *out);

#endif
