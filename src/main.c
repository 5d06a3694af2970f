/* SPDX-License-Identifier: Apache-2.0
 * The program is one binary for masters, agents and operators. cli/command.c dispatches its commands. */
#include "cli/command.h"

int main(int argc, char **argv) {
    return command_main(argc, argv);
}
