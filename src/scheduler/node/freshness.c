/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/freshness.h"

#define PAUSE_MS 1000 /* a master that has not ticked for so long did not hear its leader either */

static void on_read(void *ctx, int status) {
    struct freshness *f = ctx;
    f->asking = false;
    if (status) return;
    f->ever = true;
    f->term = f->asked_term;
}

static bool hears_leader(const struct freshness *f, const struct leader *lead, uint64_t now_ms) {
    return leader_known(lead, NULL, NULL) && now_ms < f->tick_ms + PAUSE_MS;
}

/* A follower whose disk is full or hangs still hears its leader, but applies nothing new. */
static bool takes_entries(const struct leader *lead) {
    struct replica_status status;
    if (lead->current) return true;
    replica_status(lead->replica, &status);
    return status.space != REPLICA_SPACE_FULL && !status.disk_stalled;
}

void freshness_tick(struct freshness *f, const struct leader *lead, uint64_t now_ms) {
    bool hears = hears_leader(f, lead, now_ms) && takes_entries(lead);
    f->tick_ms = now_ms;
    if (!hears) {
        f->term = f->asked_term = 0;
    } else if (lead->current) {
        f->ever = true;
        f->term = lead->term;
    } else if (f->term != lead->term && !f->asking) {
        f->asking = true;
        f->asked_term = lead->term;
        replica_read(lead->replica, on_read, f);
    }
}

bool freshness_holds(const struct freshness *f, const struct leader *lead, uint64_t now_ms) {
    return hears_leader(f, lead, now_ms) && f->term == lead->term;
}
