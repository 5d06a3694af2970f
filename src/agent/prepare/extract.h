/* SPDX-License-Identifier: Apache-2.0
 * Unpacks an archive into the working directory with libarchive. It refuses entries that lead out of the directory,
 * directly or through a link, and devices. Files belong to the caller and lose their set-id bits.
 * All functions limit the memory of the calling process. wire/uri.c decides by a file's name whether it is unpacked. */
#ifndef CONCLAVE_AGENT_PREPARE_EXTRACT_H
#define CONCLAVE_AGENT_PREPARE_EXTRACT_H

#include "agent/prepare/budget.h"

/* `single` is NULL for tar and zip. Otherwise `fd` is one compressed file, which gets this name. */
int extract(int fd, const char *single, struct budget *budget, struct err *err);
/* Reads an archive or a compressed file to its end, and writes nothing. ERR_PARSE: it is damaged. */
int extract_test(int fd, struct budget *budget, struct err *err);
/* Only undoes gzip, bzip2, xz or zstd. */
int extract_stream(int from, int to, struct err *err);
/* Limits the memory of this process, which is about to read an archive. The functions above do that themselves. */
void extract_memory_bound(void);

#endif
