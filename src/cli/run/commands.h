/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/run is conclave run: a framework for one task. */
#ifndef CONCLAVE_CLI_RUN_COMMANDS_H
#define CONCLAVE_CLI_RUN_COMMANDS_H

int run_main(int argc, char **argv);

#endif
