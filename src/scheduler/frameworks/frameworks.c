/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/frameworks/frameworks.h"

#include "scheduler/state/obligations.h"

static void on_swept(void *ctx, int status, const struct outcome *outcome) {
    struct frameworks *f = ctx;
    (void)outcome;
    f->sweeping = false;
    if (status == 0) frameworks_sweep(f, f->swept);
}

/* One command at a time: a framework may have had a hundred thousand tasks. */
void frameworks_sweep(struct frameworks *f, uint32_t framework) {
    const struct framework *record = state_framework(f->lead->state, framework);
    if (!record || record->sweep_last == 0 || f->sweeping) return;
    const struct command *sweep = COMMAND(framework_sweep, .framework = framework, .from = record->sweep_next);
    f->swept = framework;
    f->sweeping = leader_propose(f->lead, NULL, sweep, on_swept, f) == 0; /* if refused, the next tick tries again */
}

void frameworks_tick(struct frameworks *f) {
    const struct state *state = f->lead->state;
    uint64_t now = leader_cluster_ms(f->lead);
    for (const struct framework *record = NULL; (record = state_framework_next(state, record ? record->number : 0));) {
        uint64_t since = 0;
        frameworks_sweep(f, record->number);
        if (record->status != FRAMEWORK_REMOVED && framework_deadline(state, record, &since) <= now)
            (void)leader_propose(f->lead, NULL, COMMAND(framework_expire, .framework = record->number, .since = since),
                                 NULL, NULL); /* if refused, the next tick tries again */
    }
}
