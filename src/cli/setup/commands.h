/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/setup has the commands that change or check the installation on this host, and the one that says
 * how another host joins. */
#ifndef CONCLAVE_CLI_SETUP_COMMANDS_H
#define CONCLAVE_CLI_SETUP_COMMANDS_H

int join_main(int argc, char **argv);

#endif
