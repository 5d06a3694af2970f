/* SPDX-License-Identifier: Apache-2.0
 * Reports the tasks that the work directory does not know (host/strays.h), and stops the obsolete ones.
 *
 * A service copy never exits by itself, so it would run an old version and hold its ports forever. It is stopped once
 * the masters have had the time to declare it lost. A task with volumes is never stopped, because it may hold the last
 * open handles of deleted data. */
#ifndef CONCLAVE_AGENT_ORPHANS_H
#define CONCLAVE_AGENT_ORPHANS_H

#include "agent/host/strays.h"
#include "agent/link/hello.h"

struct orphans {
    struct strays found;
    uint64_t connected_ms; /* since when the agent has had a leader; 0: it has none */
    uint64_t stopping_ms;  /* when the stop signal was sent; 0: it was not */
};

/* Searches the host. *ret_changed: the orphans use other resources than before. */
int orphans_find(struct orphans *o, const struct store *store, const char *endpoint, bool *ret_changed,
                 struct err *err);
/* Call this directly after a successful orphans_find, because it signals process IDs. */
void orphans_stop_obsolete(struct orphans *o, const struct master_link *masters);
/* Updates the profile's alarm, and returns whether it has changed. */
bool orphans_alarm_update(const struct orphans *o, struct agent_profile *profile);

#endif
