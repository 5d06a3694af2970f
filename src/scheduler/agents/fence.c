/* SPDX-License-Identifier: Apache-2.0
 * Agents that have obeyed newer masters of this cluster than these. Then the masters run on old or empty directories,
 * or were restored with too low an incarnation. Only an operator knows which masters count. So the agent waits and its
 * tasks run on, while its log and an alarm here say what to do.
 *
 * A leader that was just deposed sees the same for a moment: the agent knows a later term. So that is passed over in
 * silence until it has lasted for AGENTS_DEPOSED_MS. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/agents/private.h"

#define AGENTS_DEPOSED_MS 3000
#define AGENTS_SILENT_MS  2000  /* an agent that is passed over tries again within half a second */
#define AGENTS_TOLD_MS    90000 /* and one that was told why within 30 seconds */
#define WHY_BYTES         200

/* Returns the agent's row, or NULL. */
static struct outsider *outsider_find(struct agents *a, const uint8_t uuid[16]) {
    for (size_t i = 0; i < AGENTS_OUTSIDERS_MAX; i++)
        if (a->outsiders[i].last_ms && !memcmp(a->outsiders[i].uuid, uuid, 16)) return &a->outsiders[i];
    return NULL;
}

static bool outsider_stands(const struct outsider *o, uint64_t now_ms) {
    return o->last_ms && now_ms <= o->last_ms + (o->told ? AGENTS_TOLD_MS : AGENTS_SILENT_MS);
}

static struct outsider *outsider_note(struct agents *a, const Conclave__Link__Hello *hello, uint64_t now_ms) {
    struct outsider *o = outsider_find(a, hello->uuid.data);
    if (!o) {
        o = a->outsiders;
        for (size_t i = 1; i < AGENTS_OUTSIDERS_MAX; i++)
            if (a->outsiders[i].last_ms < o->last_ms) o = &a->outsiders[i];
        o->last_ms = 0;
    }
    if (!outsider_stands(o, now_ms)) *o = (struct outsider){.begun_ms = now_ms};
    memcpy(o->uuid, hello->uuid.data, sizeof o->uuid);
    (void)snprintf(o->host, sizeof o->host, "%.63s", hello->hostname);
    o->incarnation = hello->fence->incarnation;
    o->last_ms = now_ms;
    return o;
}

/* Says why the agent may not obey these masters. Returns false if it may. *ret_deposed: we may just have been
 * deposed. */
static bool fence_is_newer(const Conclave__Link__Fence *theirs, const Conclave__Link__Fence *ours, char why[WHY_BYTES],
                           bool *ret_deposed) {
    *ret_deposed = false;
    if (theirs->incarnation != ours->incarnation) {
        (void)snprintf(why, WHY_BYTES,
                       "this agent has seen cluster incarnation %" PRIu32
                       ", but the masters are at incarnation %" PRIu32,
                       theirs->incarnation, ours->incarnation);
        return theirs->incarnation > ours->incarnation;
    }
    if (theirs->began_ms != ours->began_ms) {
        (void)snprintf(why, WHY_BYTES, "the masters belong to a different cluster that reuses this agent's cluster ID");
        return true;
    }
    (void)snprintf(why, WHY_BYTES, "this agent has seen term %" PRIu64 ", but the masters are at term %" PRIu64,
                   theirs->term, ours->term);
    *ret_deposed = true;
    return theirs->term > ours->term;
}

bool agents_fence_fits(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello) {
    const Conclave__Link__Fence ours = agents_fence(a->lead);
    uint64_t now = clock_mono_ms();
    char why[WHY_BYTES], reason[2 * WHY_BYTES];
    bool deposed;
    if (!hello->fence || !fence_is_newer(hello->fence, &ours, why, &deposed)) {
        struct outsider *before = outsider_find(a, hello->uuid.data);
        if (before) before->last_ms = 0;
        return true;
    }
    struct outsider *o = outsider_note(a, hello, now);
    if (deposed && now < o->begun_ms + AGENTS_DEPOSED_MS) {
        link_close(l->link);
        return false;
    }
    o->told = true;
    (void)snprintf(reason, sizeof reason,
                   "%s: start the masters with their latest data, or restore the cluster with a higher --incarnation "
                   "(alarm AGENTS_REFUSED in conclave status)",
                   why);
    agents_refuse(a, l, reason, false);
    return false;
}

void agents_fence_alarms(const struct agents *a, struct alarms *ret) {
    const struct outsider *first = NULL;
    uint64_t now = clock_mono_ms();
    uint32_t highest = state_incarnation(a->lead->state);
    unsigned count = 0;
    char next[320];
    for (size_t i = 0; i < AGENTS_OUTSIDERS_MAX; i++) {
        const struct outsider *o = &a->outsiders[i];
        if (!o->told || !outsider_stands(o, now)) continue;
        if (!first || o->begun_ms < first->begun_ms) first = o;
        if (o->incarnation > highest) highest = o->incarnation;
        count++;
    }
    if (count == 0) return;
    (void)snprintf(next, sizeof next,
                   "check that the masters' disks are mounted, and start the masters with their latest data "
                   "directories. To keep the current state instead (this discards the newer state and kills its "
                   "tasks), run conclave snapshot save, then restore with --incarnation %" PRIu32,
                   state_incarnation_after(highest, clock_wall_ms()));
    alarms_add(
        ret, ALARM_AGENTS_REFUSED, first->begun_ms, next,
        "%u%s agents reject these masters because they have seen a newer cluster state, including the agent on %.60s",
        count, count == AGENTS_OUTSIDERS_MAX ? " or more" : "", first->host);
}
