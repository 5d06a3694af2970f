/* SPDX-License-Identifier: Apache-2.0
 * The agent's part in a halt (request.h):
 *
 *   at rest --a request--> stopping --no task runs--> reporting --all is acknowledged, or time is up--> done
 *
 * At a shutdown it also waits, while reporting, until the devices of replicated volumes are down.
 *
 * After a shutdown it stays done, and starts nothing until the process ends. After a stop of the tasks it is at rest
 * again as soon as it has a new scope. */
#ifndef CONCLAVE_AGENT_HALT_WATCH_H
#define CONCLAVE_AGENT_HALT_WATCH_H

#include <uv.h>

#include "agent/engine/engine.h"
#include "agent/link/master_link.h"
#include "agent/volumes/volumes.h"

struct halt_watch; /* opaque */

struct halt_watch_options { /* all pointers are borrowed */
    uv_loop_t *loop;
    const struct store *store;
    struct tasks_scope *scope;
    struct engine *engine;
    struct volumes *volumes;
    const struct master_link *masters;
    void (*on_may_end)(void *ctx); /* after halt_watch_holds */
    void *ctx;
};

/* A request that is under way takes effect before this returns. NULL without memory. */
struct halt_watch *halt_watch_open(const struct halt_watch_options *options);
/* It is freed when the loop has run. */
void halt_watch_close(struct halt_watch *w);

/* Each second. It finds a request that inotify has not told. */
void halt_watch_tick(struct halt_watch *w);
/* The agent was told to end. Returns true if that must wait for on_may_end: its host shuts down, and no unit has
 * stopped the tasks before, as under an agent that is not root. */
bool halt_watch_holds(struct halt_watch *w);

#endif
