/* SPDX-License-Identifier: Apache-2.0
 * Takes the reason of a failure from what a program has printed. */
#ifndef CONCLAVE_AGENT_COMMON_LAST_LINE_H
#define CONCLAVE_AGENT_COMMON_LAST_LINE_H

#include <stddef.h>

/* Writes the last line of the open file as printable ASCII, without the fields that loggers put before the message.
 * A line that is too long loses its middle, because the cause usually stands last. `size` is at least 32. */
void last_line_read(int fd, char *ret, size_t size);

#endif
