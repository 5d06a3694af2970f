/* SPDX-License-Identifier: Apache-2.0
 * Gives back the address and ports of a container whose shim is gone. The preparer does it, in a process of its own.
 * A task's end is reported only afterwards, because the next task may get the same ports. After three failed attempts
 * it is reported anyway. The same process removes what an unfinished pull or download has left in the caches. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_NETWORK_RELEASE_H
#define CONCLAVE_AGENT_LIFECYCLE_NETWORK_RELEASE_H

#include <uv.h>

#include "agent/store/store.h"
#include "agent/store/task_table.h"

struct network_release; /* opaque */

/* `done` is called from the loop, also after the last attempt has failed. Returns NULL without memory. */
struct network_release *network_release_new(uv_loop_t *loop, const struct store *store,
                                            void (*done)(void *ctx, struct instance *task), void *ctx);
/* Stops waiting. Run the loop until it is idle, and then call free(). The next agent goes on. */
void network_release_close(struct network_release *r);

/* Returns false if the task has nothing to give back. */
bool network_release_begin(struct network_release *r, struct instance *task);
/* Drops a release that still waits for its turn. Does nothing if the task has none. */
void network_release_cancel(struct instance *task);

/* Releases the networks of a work directory whose agent has stopped for good, and whose tasks were killed. It blocks,
 * and waits some seconds for shims that are still ending. Returns false if a network may remain. */
bool network_release_all(const char *work);

#endif
