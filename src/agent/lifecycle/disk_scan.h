/* SPDX-License-Identifier: Apache-2.0
 * A thread that measures sandboxes beside the agent's loop, a piece of one at a time. The caller chooses the next one.
 * It takes at most a fiftieth of a core, so a task with a million files slows no other down. While the disk fills fast
 * it makes no pauses. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_DISK_SCAN_H
#define CONCLAVE_AGENT_LIFECYCLE_DISK_SCAN_H

#include <uv.h>

#include "agent/common/disk_usage.h"
#include "agent/task/launch_key.h"
#include "base/err.h"

struct disk_scan;

/* Hands the walk back after one piece. `whole` says whether the walk is complete, and `us` is the piece's CPU time. The
 * callback runs on the loop and may begin the next piece. */
typedef void disk_scan_cb(void *ctx, const struct launch_key *key, struct disk_walk *walk, bool whole, uint64_t us);

int disk_scan_open(uv_loop_t *loop, disk_scan_cb *done, void *ctx, struct disk_scan **ret, struct err *err);
/* Ends the thread. Then run the loop until idle and call disk_scan_free. */
void disk_scan_close(struct disk_scan *s);
void disk_scan_free(struct disk_scan *s);

bool disk_scan_busy(const struct disk_scan *s);
/* Goes on with the walk, which it takes, for a few milliseconds. Not while it is busy. ERR_NOMEM: nothing was taken. */
int disk_scan_begin(struct disk_scan *s, const struct launch_key *key, struct disk_walk *walk);
/* No pauses from now on, or pauses again. */
void disk_scan_hurry(struct disk_scan *s, bool hurry);

#endif
