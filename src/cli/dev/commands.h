/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/dev runs a cluster on one machine, for development. dev.h describes it. */
#ifndef CONCLAVE_CLI_DEV_COMMANDS_H
#define CONCLAVE_CLI_DEV_COMMANDS_H

int dev_main(int argc, char **argv);
int dev_up_main(int argc, char **argv);
int dev_status_main(int argc, char **argv);
int dev_kill_main(int argc, char **argv);
int dev_stop_main(int argc, char **argv);
int dev_pause_main(int argc, char **argv);
int dev_resume_main(int argc, char **argv);
int dev_down_main(int argc, char **argv);
int dev_clean_main(int argc, char **argv);

#endif
