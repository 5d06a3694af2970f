/* SPDX-License-Identifier: Apache-2.0
 * The agent runs the tasks of one host. It finds the leader by itself, takes orders only from it, and keeps
 * unacknowledged updates on its own disk. Tasks go on while masters are away, and when the agent restarts or
 * crashes.
 *
 *   LAUNCH --> store (launch on disk, start noted in the journal) --> shim (a process of its own) --> the task
 *                                                                        |
 *   REPORT <-- updates (kept until ACK) <-- workload (state machine) <---+ started, exit record
 *
 * These headers lead to the other files. A module without I/O says "Pure" in its header.
 *
 *   engine.h       the parts that start, watch and report tasks
 *   master_link.h  the search for the leader
 *   shim.h         the process that runs one task
 *   volumes/       named volumes: their marks, users and transfers
 *   preparer.h     images, URIs, networks and volumes; the code is in prepare/
 *   cgroup.h       limits of memory, cpu and processes; disk_limits.h has that of the disk
 *   executors.h    custom executors and task groups
 *   shim/nested.h  further commands inside a running task */
#ifndef CONCLAVE_AGENT_AGENT_H
#define CONCLAVE_AGENT_AGENT_H

/* Entries of the command table; argv[0] is the command's name. They return the exit status of the process: 0 ok, 1
 * error, 4 refused for good or damaged files, 64 wrong usage. A wrong flag changes nothing. */
int agent_main(int argc, char **argv);
/* `shim --dir D` runs the one task of the directory D, and then exits. It must be started inside D (shim.h).
 * Agents normally run an embedded static copy instead (shim_image.h), and use this command only as a fallback. */
int shim_main(int argc, char **argv);

#endif
