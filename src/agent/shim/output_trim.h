/* SPDX-License-Identifier: Apache-2.0
 * Bounds what a task's stdout and stderr take. The newest bytes stay, and the older part is freed in place as a hole.
 * Size and offsets stay as they are, so the task goes on writing and readers go on following. On a file system without
 * holes the file is cut to its newest bytes, half as many as the bound. A first line then says how much is gone.
 *
 * Runs in the shim, which opens the files before the task can put a link in their place. The caller's loop asks how
 * long it may wait, and then lets this module look: after 100 ms while a file grows fast. Otherwise each pause is twice
 * as long as the one before, up to 5 s. */
#ifndef CONCLAVE_AGENT_SHIM_OUTPUT_TRIM_H
#define CONCLAVE_AGENT_SHIM_OUTPUT_TRIM_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/shim/output_times.h"

#define OUTPUT_PAUSE_MIN_MS 100
#define OUTPUT_PAUSE_MAX_MS 5000
#define OUTPUT_FILES        2

struct output_file {
    struct output_log log; /* A file that could not be opened is left alone. */
    uint64_t size;         /* when it was last looked at */
};

struct output_trim {
    struct output_file files[OUTPUT_FILES];
    uint64_t keep;    /* bytes of each file; 0: no bound */
    uint64_t next_ms; /* when to look again */
    uint64_t looked_ms;
    unsigned pause_ms;
    bool no_holes; /* the file system cannot free a part of a file */
};

/* Makes or opens `sandbox`/stdout and `sandbox`/stderr. Call it before the task runs. */
void output_trim_open(struct output_trim *t, const char *sandbox, uint64_t keep, uint64_t now_ms);
/* Also makes the files for their times, in the working directory, which is the container's. */
void output_trim_times_open(struct output_trim *t);
/* How long a poll may wait before output_trim_look is due; -1: for ever. */
int output_trim_wait_ms(const struct output_trim *t, uint64_t now_ms);
/* Frees what is over, if it is time to look; `now_ms` UINT64_MAX looks in any case. */
void output_trim_look(struct output_trim *t, uint64_t now_ms);

/* Bytes at the beginning of an output file that were freed, for its readers. */
uint64_t output_gone(int fd);

#endif
