/* SPDX-License-Identifier: Apache-2.0
 * The line that shows how far a transfer is. */
#ifndef CONCLAVE_CLI_TERM_TRANSFER_PROGRESS_H
#define CONCLAVE_CLI_TERM_TRANSFER_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

struct progress {
    const char *name, *verb; /* as in "db: 12.0 MB of about 40.0 MB saved" */
    uint64_t total;          /* 0: not known */
    bool exact;              /* so it gets a bar */
    uint64_t begun_ms, shown_ms;
};
/* It shows nothing unless stderr is a terminal. */
void progress_show(struct progress *p, uint64_t bytes);
void progress_clear(struct progress *p);

#endif
