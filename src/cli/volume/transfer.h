/* SPDX-License-Identifier: Apache-2.0
 * What conclave volume save and load share: the path of their requests, and the line of progress. */
#ifndef CONCLAVE_CLI_VOLUME_TRANSFER_H
#define CONCLAVE_CLI_VOLUME_TRANSFER_H

#include "cli/service/volume_find.h"

#define TRANSFER_SILENCE_MS 150000 /* longer than a master waits for the agent, so that its reason arrives */

/* Makes `ret` the path with its query, without a terminator, so that more can follow. */
void transfer_path(const char *agent_id, const char *role, const char *name, struct buf *ret);

struct progress {
    const char *name, *verb; /* as in "db: 12.0 MB of about 40.0 MB saved" */
    uint64_t total;          /* 0: not known */
    uint64_t begun_ms, shown_ms;
};
/* It shows nothing unless stderr is a terminal. */
void progress_show(struct progress *p, uint64_t bytes);
void progress_clear(struct progress *p);

#endif
