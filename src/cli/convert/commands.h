/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/convert converts what the release 5b80e55 stored. convert.h says how. */
#ifndef CONCLAVE_CLI_CONVERT_COMMANDS_H
#define CONCLAVE_CLI_CONVERT_COMMANDS_H

int upgrade_convert_main(int argc, char **argv);

#endif
