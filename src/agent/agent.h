/* SPDX-License-Identifier: Apache-2.0
 * The directory agent has the process that runs the tasks of one host. The agent finds the leader by itself, takes
 * orders only from it, and keeps unacknowledged updates on its own disk. Tasks go on while masters are away, and when
 * the agent restarts or crashes.
 *
 *   LAUNCH --> store (launch on disk, start noted in the journal) --> shim (a process of its own) --> the task
 *                                                                        |
 *   REPORT <-- updates (kept until ACK) <-- workload (state machine) <---+ started, exit record
 *
 * agent.c only wires the parts up. Each directory below uses only those that follow it, and the header that is named
 * says more about it. A module without I/O says "Pure" in its header.
 *
 *   api/api.h              the answers of the HTTP server
 *   halt/request.h         the end of all tasks, when the host shuts down
 *   link/uplink.h          all talk with the leader
 *   engine/engine.h        orders, executors and recovery
 *   lifecycle/lifecycle.h  one container from its start to its last report
 *   volumes/volumes.h      named volumes: their marks, users and transfers
 *   host/containment.h     what this host permits, and the start of a shim
 *   store/store.h          the work directory, and the table of tasks
 *   task/workload.h        the rules for tasks, which are pure
 *   prepare/job.h          the programs for images, URIs, networks and volumes; they also use volumes/disk
 *   shim/shim.h            the program that runs one task
 *   common/spec.h          what several of these programs link */
#ifndef CONCLAVE_AGENT_AGENT_H
#define CONCLAVE_AGENT_AGENT_H

/* Entries of the command table; argv[0] is the command's name. They return the exit status of the process: 0 ok, 1
 * error, 4 refused for good or damaged files, 64 wrong usage. A wrong flag changes nothing. */
int agent_main(int argc, char **argv);
/* `shim --dir D` runs the one task of the directory D, and then exits. It must be started inside D (shim.h).
 * Agents normally run an embedded static copy instead (shim_image.h), and use this command only as a fallback. */
int shim_main(int argc, char **argv);

#endif
