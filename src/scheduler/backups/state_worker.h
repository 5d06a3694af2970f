/* SPDX-License-Identifier: Apache-2.0
 * The worker process for a WRITE. It loads the snapshot file that it is about to upload, and derives the manifest from
 * that state, so the two always agree and the master's state thread does none of the work. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_STATE_WORKER_H
#define CONCLAVE_SCHEDULER_BACKUPS_STATE_WORKER_H

#define STATE_WORKER_COMMAND "backup-state-worker"

int state_worker_main(int argc, char **argv);

#endif
