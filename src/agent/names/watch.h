/* SPDX-License-Identifier: Apache-2.0
 * The agent's side of the relay (relay.h). It starts one if none runs, and moves it among the shims, where a restart of
 * the agent's service does not end it. A watch that is zeroed and was never opened does nothing. */
#ifndef CONCLAVE_AGENT_NAMES_WATCH_H
#define CONCLAVE_AGENT_NAMES_WATCH_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/host/spawn.h"
#include "agent/store/store.h"

struct relay_watch {
    const struct store *store; /* NULL: it is not open */
    const struct spawn_groups *groups;
    int lock_fd;
    pid_t child;      /* a relay that this process has started and not reaped; 0: none */
    bool placed;      /* that one is in `groups` */
    uint64_t next_ms; /* after a failure, no relay is started before */
};

/* What fails is logged. Tasks then have the agent alone. */
void relay_watch_open(struct relay_watch *w, const struct store *store, const struct spawn_groups *groups);
/* Replaces a relay that has ended. Call it only while tasks run: the tasks' scope may be stopping otherwise. */
void relay_watch_tick(struct relay_watch *w);
/* Without tasks it ends the relay and waits for that, so that the agent leaves no process and no control group. */
void relay_watch_close(struct relay_watch *w, bool has_tasks);

#endif
