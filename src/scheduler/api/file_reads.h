/* SPDX-License-Identifier: Apache-2.0
 * Bounds the reads of snapshots and of the archive, which run on libuv's pool and may end after the server. */
#ifndef CONCLAVE_SCHEDULER_API_FILE_READS_H
#define CONCLAVE_SCHEDULER_API_FILE_READS_H

#include <stdbool.h>

#define FILE_PAGE (1u << 20) /* bytes of a file in one answer */

struct file_reads *file_reads_new(void); /* Returns NULL without memory. */
void file_reads_free(struct file_reads *file_reads);

/* Whether a further read must be answered with 503. */
bool file_reads_full(const struct file_reads *reads);
void file_read_begin(struct file_reads *reads);
void file_read_end(struct file_reads *reads);

#endif
