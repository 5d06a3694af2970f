/* SPDX-License-Identifier: Apache-2.0
 * Shims that were killed. The kernel ends the rest of an init's namespace before it reports the init's end, so nothing
 * of the task runs any more. A shim that is no init may leave processes behind. The agent kills those that it finds in
 * the task's control groups, and writes the exit record itself. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_LOST_SHIM_H
#define CONCLAVE_AGENT_LIFECYCLE_LOST_SHIM_H

#include "agent/store/task_table.h"

/* Ends what may be left, writes the exit record that the shim did not write, and removes the control groups. `signal`
 * ended the shim; 0: not known. *record may already be written, if an earlier agent crashed in this function. */
void lost_shim_settle(int work_fd, const struct instance *task, int signal, struct exit_record *record);

#endif
