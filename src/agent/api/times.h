/* SPDX-License-Identifier: Apache-2.0
 * Looks up when the bytes of a task's stdout or stderr arrived (agent/shim/output_times.h). It bisects the file of
 * marks, so the work does not grow with the output. */
#ifndef CONCLAVE_AGENT_API_TIMES_H
#define CONCLAVE_AGENT_API_TIMES_H

#include "agent/shim/output_times.h"
#include "wire/json_write.h"

#define OUTPUT_MARKS_MAX 4096 /* in one answer */

struct times_question {
    uint64_t offset;                       /* the first byte whose time is wanted */
    uint64_t since_wall_ms, until_wall_ms; /* both belong to the span; UINT64_MAX: it has no end */
};

/* Writes Times of output.proto. Either descriptor may be -1. A line belongs to the span if its first byte does. */
void output_times_write(struct json_writer *w, const struct output_log *log, const struct times_question *q);

#endif
