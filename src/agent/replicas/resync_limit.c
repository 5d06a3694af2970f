/* SPDX-License-Identifier: Apache-2.0
 * Applies the rates of resync_rate.h. DRBD sends a new rate to its peer, so the primary controls the resync alone.
 * The worker runs outside the lanes, because a rate affects no data and must not delay a failover. */
#include <stdio.h>

#include "agent/replicas/kernel.h"
#include "agent/replicas/replicas_private.h"
#include "base/clock.h"
#include "base/log.h"

static void on_ended(void *ctx, bool succeeded, const char *line) {
    struct replicas *r = ctx;
    r->limiter = NULL;
    if (succeeded) return;
    log_event(LOG_WARN, "resync_limit_failed", "%s", line);
    r->limit_ms = clock_mono_ms() + RESYNC_SAMPLE_MS;
    for (size_t i = 0; i < r->n; i++)
        if (r->sides[i]->applied_rate_kb) r->sides[i]->applied_rate_kb = UINT32_MAX; /* unknown */
}

static bool worker_launch(struct replica *s, uint32_t rate_kb) {
    struct replicas *r = s->owner;
    struct worker_job job = {.action = ACT_LIMIT_RESYNC, .metadata = s->side.stored, .resync_rate_kb = rate_kb};
    memcpy(job.self, r->options.store->uuid, sizeof job.self);
    memcpy(job.key, s->place.key, sizeof job.key);
    (void)snprintf(job.work, sizeof job.work, "%s", r->options.store->work);
    log_event(LOG_DEBUG, "resync_limit", "directory=%s kb_per_second=%" PRIu32, s->place.directory, rate_kb);
    return worker_start(r->options.loop, &job, -1, on_ended, r, &r->limiter, NULL) == 0;
}

void resync_limit_step(struct replica *s) {
    const struct side_facts *f = &s->facts;
    const uint64_t now_ms = clock_mono_ms();
    struct write_totals totals;
    if (!f->primary || !kernel_write_totals(s->side.stored.number, &totals)) {
        s->resync_rate = (struct resync_rate){0};
    } else if (f->link != LINK_CONNECTED || f->suspended) {
        resync_rate_update(&s->resync_rate, RESYNC_DISCONNECTED, totals, now_ms);
    } else {
        resync_rate_update(&s->resync_rate, f->resyncing ? RESYNC_RUNNING : RESYNC_COMPLETE, totals, now_ms);
    }
    if (f->link != LINK_CONNECTED && s->applied_rate_kb) s->applied_rate_kb = UINT32_MAX; /* A connect resets it. */

    const uint32_t rate_kb = s->resync_rate.kb;
    if (rate_kb == s->applied_rate_kb || f->link != LINK_CONNECTED || f->suspended || s->device.action) return;
    if (s->owner->limiter || now_ms < s->owner->limit_ms) return;
    if (worker_launch(s, rate_kb ? rate_kb : RESYNC_RATE_FULL_KB)) s->applied_rate_kb = rate_kb;
}
