/* SPDX-License-Identifier: Apache-2.0
 * What an agent finds when it starts: the directories that an earlier process has left, judged by its journal.
 *
 *   ended, and acknowledged        kept for people to read
 *   certainly never started        taken back; the leader, to whom it was never confirmed, sends it again
 *   anything else                  resumed: its shim lives, or its end becomes an update; it is never started again
 *   in the journal alone           the caller reports it lost: it may have started, and its directory is gone */
#ifndef CONCLAVE_AGENT_ENGINE_RECOVERY_H
#define CONCLAVE_AGENT_ENGINE_RECOVERY_H

#include "agent/task/launch.h"
#include "agent/store/store.h"
#include "agent/task/updates.h"

struct recovery_callbacks {
    /* The callback may take over the updates, but must then reinitialise `updates`. It may return ERR_NOMEM. */
    int (*on_resumed)(void *ctx, const char *path, const struct launch_task *launched, struct updates *updates);
    /* The oldest first. `spare` is as for kept_add. */
    void (*on_kept)(void *ctx, const struct launch_key *key, const char *path, uint64_t ended_wall_ms, bool spare);
    /* This is called last, for each task that the journal lists as started and unsettled, even a resumed one. */
    void (*on_noted)(void *ctx, const struct launch_key *key);
};

struct recovery_counts {
    uint64_t stray_gpus; /* the cards of tasks that run on in damaged directories */
    size_t kept, taken_back, damaged;
};

/* When it returns 0, the journal is on disk and the store has noted this boot of the host. If a shim still runs, the
 * host was not restarted after all, and store->rebooted becomes false. */
int recovery_run(struct store *store, const struct recovery_callbacks *callbacks, void *ctx,
                 struct recovery_counts *ret, struct err *err);

#endif
