/* SPDX-License-Identifier: Apache-2.0
 * Runs another program, or a function in a child process, and waits for it within a time limit. */
#ifndef CONCLAVE_AGENT_PREPARE_TOOL_H
#define CONCLAVE_AGENT_PREPARE_TOOL_H

#include "base/err.h"

#define TOOL_MISSING      127 /* the exit status if the program cannot be run */
#define TOOL_LINE_BYTES   256
#define TOOL_SECONDS      120
#define TOOL_SECONDS_LONG (6 * 3600) /* for downloads, which have a limit on stalls too */

struct tool {
    const char *const *argv;                 /* argv[0] is looked up in PATH */
    int (*run)(void *ctx, struct err *err);  /* runs instead of a program; argv[0] still names it */
    int (*tick)(void *ctx, struct err *err); /* is called each second; an error kills the child; may be NULL */
    void *ctx, *tick_ctx;
    int input, output; /* 0: it inherits ours */
    unsigned seconds;  /* 0: TOOL_SECONDS */
    int *ret_status;   /* gets its exit status, if it exits; may be NULL */
    char *ret_line;    /* gets the last line of its stderr before each tick, in TOOL_LINE_BYTES; may be NULL */
    char *const *env;  /* additional NAME=VALUE entries, ending with NULL; may be NULL */
};

#define ARGV(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Returns 0 if the child exits with 0. Otherwise the error has the last line of its stderr. */
int tool_run(const struct tool *tool, struct err *err);
/* Kills later tools when this process dies. In a task, the PID namespace does that. */
void tools_die_with_parent(void);

#endif
