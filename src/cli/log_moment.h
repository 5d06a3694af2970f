/* SPDX-License-Identifier: Apache-2.0
 * A moment of the cluster's history as people give it: a position of the log, or a time. */
#ifndef CONCLAVE_CLI_LOG_MOMENT_H
#define CONCLAVE_CLI_LOG_MOMENT_H

#include "cli/log_source.h"

struct log_moment {
    struct log_position position; /* index 0 until a time is resolved */
    uint64_t wall_ms;
};

/* Reads INDEX, INDEX.N, or a time in UTC as `conclave log ls` prints it. Its milliseconds may be left out. */
int log_moment_parse(const char *text, struct log_moment *ret, struct err *err);
/* Finds the last entry that was written by that time, according to the leaders' clocks. ERR_NOT_FOUND: the log does
 * not reach back so far. */
int log_moment_resolve(struct log_source *source, struct log_moment *moment, struct err *err);

#endif
