/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/mesos is for those who come from Mesos. It translates what they have into Conclave's own flags,
 * keys and rights, so master and agent know nothing of it. Each file uses only those below it:
 *
 *   start.c          the program under the names mesos-master and mesos-agent
 *   membership.c     which master of which cluster that is
 *   import.c         conclave import mesos
 *   report.c         prints what that has found
 *   etc.c            reads the files of Mesos' packages in /etc
 *   users.c          derives rights from ACLs, and names each difference
 *   acls.c           reads ACLs, and decides as Mesos does
 *   given.c          reads command lines and variables as Mesos does, and has each flag judged
 *   master_flags.c, agent_flags.c, shared_flags.c   the verdict on each flag (verdicts.h)
 *   resources.c      rewrites --resources
 *   translation.c    collects the results */
#ifndef CONCLAVE_CLI_MESOS_COMMANDS_H
#define CONCLAVE_CLI_MESOS_COMMANDS_H

#include <stdbool.h>

/* Whether the program was started under one of Mesos' names. */
bool mesos_program_is(const char *path);
int mesos_program_main(int argc, char **argv);

#endif
