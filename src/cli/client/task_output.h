/* SPDX-License-Identifier: Apache-2.0
 * Reads a task's stdout or stderr as a stream, each byte once.
 *
 * An answer may break off, because a master has died or because a pager has not read for a while. Then the rest is
 * asked for. The agent may have deleted the beginning of the file, and the task may have emptied it. */
#ifndef CONCLAVE_CLI_CLIENT_TASK_OUTPUT_H
#define CONCLAVE_CLI_CLIENT_TASK_OUTPUT_H

#include "cli/client/client.h"

struct task_output {
    uint64_t offset; /* of the next byte; inside `take`, of the first one that it gets */
    uint64_t until;  /* the offset at which to stop; 0: the end of the file */
    void *ctx;
    /* Downloads the file from `offset` on into the sink. Returns 0 with the whole answer in *ret, or an error. */
    int (*ask)(void *ctx, uint64_t offset, const struct body_sink *sink, struct answer *ret);
    bool (*take)(void *ctx, const uint8_t *data, size_t len); /* False: no more is wanted. */
    void (*on_deleted)(void *ctx, uint64_t bytes);            /* So many bytes before the next one are lost. */
    void (*on_emptied)(void *ctx);                            /* The next byte is the first of the file. */
};

/* Reads what is there, and moves the offset. Returns 0 or the error of `ask`. */
int task_output_read(struct task_output *output);

#endif
