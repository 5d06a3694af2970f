/* SPDX-License-Identifier: Apache-2.0
 * Pseudo-terminals for tasks and nested containers. The shim makes that of a plain command. With an image the OCI
 * runtime makes it in the container's own /dev/pts, and sends the master side to a console socket. */
#ifndef CONCLAVE_AGENT_SHIM_TERMINAL_H
#define CONCLAVE_AGENT_SHIM_TERMINAL_H

#include <stdint.h>

/* Returns the master side of a new terminal, or -1 with errno. Both descriptors are closed by an exec. */
int terminal_open(uint16_t rows, uint16_t columns, int *ret_slave);
/* Returns the master side that a runtime has sent before its exit, or -1. Closes the console socket. */
int terminal_receive(int listener);
void terminal_resize(int master, uint16_t rows, uint16_t columns);

#endif
