/* SPDX-License-Identifier: Apache-2.0
 * When the bytes of an image's stdout or stderr arrived. The sandbox's file keeps exactly what the task wrote, so the
 * times are in a file of their own, in the container's directory, where the task cannot reach it.
 *
 * That file is a sequence of marks, in the order of their offsets. A mark says that the bytes from its offset up to
 * that of the next one arrived at its time. It is written before those bytes, so a reader never finds bytes that still
 * lack their mark. The writer does not look for lines, and blocks that follow each other within a millisecond share a
 * mark. So the cost does not grow with the number of lines.
 *
 * The file has the same bound as the output (output_trim.h). Bytes before its oldest mark have no time. */
#ifndef CONCLAVE_AGENT_SHIM_OUTPUT_TIMES_H
#define CONCLAVE_AGENT_SHIM_OUTPUT_TIMES_H

#include <stddef.h>
#include <stdint.h>

#define OUTPUT_TIMES_SUFFIX ".times" /* behind "stdout" or "stderr" */

struct output_mark { /* as it is in the file, in the byte order of the machine */
    uint64_t offset;
    uint64_t wall_us;
};

struct output_log { /* where a stream goes; the descriptors are borrowed */
    int fd;
    int times_fd; /* -1: no times are kept */
};

/* Appends bytes to the stream's file. A full disk costs the bytes or their time, and is no error. */
void output_log_append(const struct output_log *log, const void *data, size_t len);
/* Notes that what is appended from now on arrives now. */
void output_log_mark(const struct output_log *log);

#endif
