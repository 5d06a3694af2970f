/* SPDX-License-Identifier: Apache-2.0
 * The stdout and stderr of an image are pipes, as under Docker. Images open /dev/stdout and /proc/1/fd/1 anew, with
 * O_TRUNC and after changing their user. That would erase a file, or be refused.
 *
 * They are the two FIFOs in RUNTIME_OUTPUT, which the container also sees as /proc/1/fd. The container's init copies
 * them to the sandbox's files (init.h). The shim keeps them open, and copies what is left when the init has ended. */
#ifndef CONCLAVE_AGENT_SHIM_OUTPUT_PIPES_H
#define CONCLAVE_AGENT_SHIM_OUTPUT_PIPES_H

#include <stdbool.h>

#include "agent/shim/output_trim.h"

struct output_pipe {
    int from; /* the FIFO, which never blocks and has no end of file */
    struct output_log to;
};

/* Makes and opens the FIFOs, once the bundle exists. Returns 0, or -1 with errno. */
int output_pipes_make(struct output_pipe ret[OUTPUT_FILES], const struct output_trim *files);
/* Makes the FIFOs the caller's stdout and stderr. Returns 0, or -1 with errno. */
int output_pipes_attach(void);
/* Copies one block, and returns whether there was one. */
bool output_pipe_copy(const struct output_pipe *pipe);
/* Copies the rest. No process of the task may run any more. */
void output_pipes_drain(const struct output_pipe pipes[OUTPUT_FILES]);

#endif
