/* SPDX-License-Identifier: Apache-2.0
 * Copies what a task wrote from the HTTP server of its agent, for conclave task logs and conclave run. */
#ifndef CONCLAVE_CLI_TASK_LOGS_H
#define CONCLAVE_CLI_TASK_LOGS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/err.h"

struct output_copy { /* how far one file was copied */
    uint64_t offset;
    bool skipped; /* the agent had deleted a part before it was copied */
    bool missing; /* the file did not exist at the last look */
    bool in_line; /* the last byte was no line feed */
};

/* Copies `file` ("stdout" or "stderr") of the task's sandbox to `out`, from where `at` says, and updates that. A
 * file that does not exist yet counts as empty. If the agent has deleted old output, a note on stderr says how much. */
int task_logs_copy(const char *master, const char *agent_http, const char *framework_id, const char *task_id,
                   const char *file, struct output_copy *at, FILE *out, struct err *err);

#endif
