/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/halt stops all tasks of a host in order, when it shuts down or their scope is stopped.
 *
 *   systemd --ExecStop--> conclave stop-tasks --meta/halt--> the agent, which stops and reports the tasks (watch.h)
 *   (systemd_scope.h)     (command.c)         \------------> the shims, if no agent does that
 *
 * The file meta/halt is empty while there is no request. The command locks it for as long as it runs, and writes one
 * letter for the cause. The agent appends a letter each second while it is at work, and another one when it has done.
 * It empties the file when the halt is over. Nothing is synced: a request without a lock has expired. */
#ifndef CONCLAVE_AGENT_HALT_REQUEST_H
#define CONCLAVE_AGENT_HALT_REQUEST_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/task/halt.h"

#define HALT_FILE "halt"

/* Opens the file, and makes it if it is missing. Returns -1 with errno. The other functions accept that too. */
int halt_request_open(int meta_fd);

/* ---- for the command ---- */

/* Waits for an earlier command, and keeps the lock until the file is closed. False: no agent will hear of it. */
bool halt_request_make(int fd, enum halt halt);
/* Returns a number that grows while the agent is at work. */
off_t halt_request_progress(int fd, bool *ret_done);

/* ---- for the agent ---- */

enum halt halt_request_read(int fd);
void halt_request_answer(int fd, bool done);
/* Removes a request whose command has ended. False: a command still runs. */
bool halt_request_clear(int fd);

#endif
