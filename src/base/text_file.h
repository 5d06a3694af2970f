/* SPDX-License-Identifier: Apache-2.0
 * Small files whose content is text, as the kernel has them below /proc and /sys/fs/cgroup. Nothing but system calls,
 * so that a child between clone and exec may use it. */
#ifndef CONCLAVE_BASE_TEXT_FILE_H
#define CONCLAVE_BASE_TEXT_FILE_H

#include <stddef.h>

/* Reads the file at `path`, relative to `dir_fd`, up to size - 1 bytes, and appends a NUL. Returns how many bytes there
 * are; 0, and "", also for a file that cannot be read. */
size_t text_file_read(int dir_fd, const char *path, char *ret, size_t size);

/* Writes `text` into the file, which must be there, by one call. 0, or -1 with errno. */
int text_file_write(const char *path, const char *text);
int text_file_write_at(int dir_fd, const char *path, const char *text);

#endif
