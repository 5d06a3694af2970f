/* SPDX-License-Identifier: Apache-2.0
 * The user's side of a session in a task: the terminal's mode and size, and the signals that the command line gets. */
#ifndef CONCLAVE_CLI_TASK_CONSOLE_H
#define CONCLAVE_CLI_TASK_CONSOLE_H

#include <stdbool.h>
#include <sys/ioctl.h>

/* Catches SIGWINCH and the signals that end a program. Returns a descriptor from which each can be read as one byte.
 * The second signal of the latter kind restores the terminal and ends the process at once. */
int console_signals_catch(void);
/* Has the terminal of stdin pass every key on, also Ctrl-C. It does nothing without a terminal. */
void console_raw(void);
void console_restore(void);
/* Returns false, with a size of 0, if there is no terminal. */
bool console_size(struct winsize *ret);

#endif
