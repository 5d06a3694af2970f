/* SPDX-License-Identifier: Apache-2.0
 * A master as a process: its loop, its signals, its limits, its end. */
#ifndef CONCLAVE_SCHEDULER_MASTER_RUN_H
#define CONCLAVE_SCHEDULER_MASTER_RUN_H

#include "base/log.h"
#include "scheduler/node/leader.h"

/* Opens a master and runs it until SIGTERM, SIGINT or a fatal fault; returns the exit status. */
int master_run(const struct master_config *config);

/* `conclave master ...`: flags, checks, master_run. Returns the exit status. */
int master_main(int argc, char **argv);
/* Reads and checks a master's flags into a zeroed *ret, and changes nothing else. Returns what flags_parse does. */
int master_config_read(int argc, char **argv, struct master_config *ret, enum log_level *ret_level, struct err *err);

#endif
