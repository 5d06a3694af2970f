/* SPDX-License-Identifier: Apache-2.0
 * Small text files that are read and replaced as a whole: configuration, certificates, keys. */
#ifndef CONCLAVE_BASE_FILES_WHOLE_FILE_H
#define CONCLAVE_BASE_FILES_WHOLE_FILE_H

#include <stddef.h>
#include <sys/types.h>

#include "base/err.h"

/* Reads a regular file into ret[0..size), as saved_text.h makes it and with a terminator. ERR_NOT_FOUND, ERR_IO;
 * ERR_INVALID if it is no regular file, does not fit, or contains a NUL. */
int whole_file_read(const char *path, char *ret, size_t size, struct err *err);
/* Replaces a file durably. After a crash it has the old text or the new one. The umask does not apply to `mode`. */
int whole_file_write(const char *path, mode_t mode, const char *text, struct err *err);

#endif
