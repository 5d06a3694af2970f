/* SPDX-License-Identifier: Apache-2.0
 * The directory cli is the table of commands, with the help, the manual page and the completion that follow from it.
 *
 * Each command is one row of the table in command.c, which term/usage.h explains. Its function gets what follows the
 * command's own words in argv[1..argc), and returns an exit status. To add one, write that function in the directory of
 * its subject, declare it in commands.h there, and add a row. One that only proposes a command of the log is a row of
 * OPERATOR_COMMANDS. */
#ifndef CONCLAVE_CLI_COMMAND_H
#define CONCLAVE_CLI_COMMAND_H

/* Runs the command that argv names and returns its exit status: 0, 1 for an error, or one of base/exit_status.h. */
int command_main(int argc, char **argv);

int completion_main(int argc, char **argv);

#endif
