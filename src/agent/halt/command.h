/* SPDX-License-Identifier: Apache-2.0
 * `conclave stop-tasks` asks the agent for a halt (request.h), and returns when no task runs. Where no agent answers,
 * it stops the tasks itself, and leaves the cause in their directories for the next agent to report. */
#ifndef CONCLAVE_AGENT_HALT_COMMAND_H
#define CONCLAVE_AGENT_HALT_COMMAND_H

#include <stdbool.h>

#include "base/err.h"

/* It is a shutdown if `shutdown` or systemd says so. With an `id`, nothing is done unless the directory's uuid begins
 * with it: a scope outlives a work directory that was emptied, and the new one's tasks are not its own. */
int halt_run(const char *work, const char *id, bool shutdown, struct err *err);

#endif
