/* SPDX-License-Identifier: Apache-2.0
 * The directory cli dispatches commands, and generates their help, man pages and completion.
 *
 * Each command is declared with CLI_COMMAND (term/usage.h), above its function in the directory of its subject. One
 * that only proposes a command of the log is a row of OPERATOR_COMMANDS. */
#ifndef CONCLAVE_CLI_COMMAND_H
#define CONCLAVE_CLI_COMMAND_H

/* Runs the command that argv names and returns its exit status: 0, 1 for an error, or one of base/exit_status.h. */
int command_main(int argc, char **argv);

#endif
