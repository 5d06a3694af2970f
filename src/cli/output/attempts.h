/* SPDX-License-Identifier: Apache-2.0
 * Finds the tasks of a service whose output may still exist. The masters know only the last attempts of each copy, so
 * the agents are asked too. Those of an older release cannot list their tasks. */
#ifndef CONCLAVE_CLI_OUTPUT_ATTEMPTS_H
#define CONCLAVE_CLI_OUTPUT_ATTEMPTS_H

#include "cli/client/client.h"

struct attempt {
    const char *task, *agent;
};

struct attempts {
    struct attempt *items; /* by copy, and the oldest first; a task may be named twice */
    size_t count;
    size_t unasked; /* machines that have not answered, or that were too many */
};

/* Finds the tasks of the framework whose ids begin with `prefix`. The result lies in the arena. */
int attempts_find(const struct options *o, const char *framework, const char *prefix, struct arena *arena,
                  struct attempts *ret, struct err *err);

#endif
