/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/peer_healths.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/store.h"
#include "consensus/replica/agreement.h"
#include "consensus/replica/clocks.h"

void peer_healths_init(struct peer_healths *p, struct local *local, const struct applier *applier) {
    *p = (struct peer_healths){.local = local, .applier = applier};
}

/* ---- what they reported ---- */

static struct peer_health_item *item_of(struct peer_healths *p, uint64_t id) {
    for (unsigned i = 0; i < p->count; i++)
        if (p->items[i].id == id) return &p->items[i];
    return NULL;
}

const struct peer_health *peer_healths_of(const struct peer_healths *p, uint64_t id) {
    for (unsigned i = 0; i < p->count; i++)
        if (p->items[i].id == id) return &p->items[i].health;
    return NULL;
}

/* Members that have gone make room for new ones. */
static void forget_removed(struct peer_healths *p) {
    unsigned kept = 0;
    for (unsigned i = 0; i < p->count; i++)
        if (core_member(&p->local->core, p->items[i].id)) p->items[kept++] = p->items[i];
    p->count = kept;
}

/* ---- whether the states agree ---- */

static bool own_hash(void *ctx, uint64_t index, uint8_t ret[16]) {
    const struct peer_healths *p = ctx;
    const struct replica_app *app = &p->local->app;
    return app->hash && index <= applier_index(p->applier) && app->hash(app->ctx, index, ret);
}

void peer_healths_marks(struct peer_healths *p, struct peer_mark ret[PEER_MARKS]) {
    agreement_marks(applier_index(p->applier), own_hash, p, ret);
}

static void note_difference(struct peer_health_item *item, uint64_t index) {
    if (index != 0 && item->differs_index == 0) {
        item->differs_ms = clock_mono_ms();
        log_event(LOG_ERROR, "state_differs", "peer=%" PRIu64 " index=%" PRIu64, item->id, index);
    }
    item->differs_index = index;
}

static void compare_states(struct peer_healths *p) {
    struct local *l = p->local;
    struct agreement_peer peers[PEERS_MAX];
    if (!l->app.hash || l->config.hash_kind == 0 || p->count == 0) return;
    for (unsigned i = 0; i < p->count; i++) {
        const struct peer_health_item *item = &p->items[i];
        peers[i] = (struct agreement_peer){.id = item->id,
                                           .voter = core_is_voter(&l->core, item->id),
                                           .hash_kind = item->health.hash_kind,
                                           .differs_index = item->differs_index};
        memcpy(peers[i].marks, item->health.marks, sizeof peers[i].marks);
    }
    uint64_t outvoted = agreement_judge(peers, p->count, core_voters(&l->core), l->config.hash_kind, own_hash, p);
    for (unsigned i = 0; i < p->count; i++)
        note_difference(&p->items[i], peers[i].differs_index);
    if (outvoted == 0) return;
    if (l->store && store_mark_diverged(l->store) != 0) return; /* the store has reported why it ends the process */
    local_fail(l, 4,
               "this node's state at entry %" PRIu64
               " diverged from the majority: keep the directory for diagnosis, and start with --reinstall",
               outvoted);
}

void peer_healths_note(struct peer_healths *p, uint64_t id, const struct peer_health *health) {
    struct peer_health_item *item = item_of(p, id);
    if (!item && p->count == PEERS_MAX) forget_removed(p);
    if (!item && p->count < PEERS_MAX) {
        item = &p->items[p->count++];
        *item = (struct peer_health_item){.id = id};
    }
    if (!item) return;
    item->health = *health;
    item->heard_ms = clock_mono_ms();
    compare_states(p);
}

static uint64_t memory_of(const struct peer_healths *p, uint64_t id) {
    const struct peer_health *health = peer_healths_of(p, id);
    uint64_t bytes = id == p->local->id ? p->local->config.memory_bytes : health ? health->memory_bytes : 0;
    return bytes ? bytes : UINT64_MAX;
}

uint64_t peer_healths_memory(const struct peer_healths *p) {
    const struct raft_configuration *members = core_members(&p->local->core);
    uint64_t own = memory_of(p, p->local->id), best = 0;
    for (unsigned i = 0; i < members->n; i++) { /* is it a majority that has as much as this one? */
        uint64_t bytes = memory_of(p, members->servers[i].id);
        unsigned voters = 0, have = 0;
        for (unsigned k = 0; k < members->n; k++) {
            if (members->servers[k].role != RAFT_VOTER) continue;
            voters++;
            have += memory_of(p, members->servers[k].id) >= bytes;
        }
        if (2 * have > voters && bytes > best) best = bytes;
    }
    return best == 0 || own < best ? own : best;
}

/* ---- whether the clocks agree ---- */

static struct clock_reading clock_of(const struct peer_healths *p, uint64_t id) {
    for (unsigned i = 0; i < p->count; i++)
        if (p->items[i].id == id) return (struct clock_reading){p->items[i].health.wall_ms, p->items[i].heard_ms};
    return (struct clock_reading){0};
}

static unsigned voter_clocks(const struct peer_healths *p, struct clock_reading own,
                             struct clock_reading voters[PEERS_MAX + 1]) {
    const struct raft_configuration *members = core_members(&p->local->core);
    unsigned count = 0;
    for (unsigned i = 0; i < members->n && count <= PEERS_MAX; i++) {
        uint64_t id = members->servers[i].id;
        if (members->servers[i].role == RAFT_VOTER) voters[count++] = id == p->local->id ? own : clock_of(p, id);
    }
    return count;
}

static enum clocks_verdict clocks_compare(const struct peer_healths *p, uint64_t wall_ms, int64_t *ret_ahead_ms) {
    struct clock_reading own = {wall_ms, clock_mono_ms()}, voters[PEERS_MAX + 1];
    return clocks_judge(own, voters, voter_clocks(p, own, voters), ret_ahead_ms);
}

uint64_t peer_healths_majority_wall_ms(const struct peer_healths *p, uint64_t now_ms) {
    struct clock_reading own = {clock_system_ms(), now_ms}, voters[PEERS_MAX + 1];
    return clocks_majority(voters, voter_clocks(p, own, voters), now_ms).wall_ms;
}

bool peer_healths_clock_agreed(const struct peer_healths *p, uint64_t wall_ms) {
    int64_t ahead_ms;
    return clocks_compare(p, wall_ms, &ahead_ms) == CLOCKS_AGREE;
}

/* ---- alarms ---- */

static void clock_alarm(const struct peer_healths *p, struct alarms *ret) {
    int64_t ahead_ms;
    if (p->count == 0 || clocks_compare(p, clock_system_ms(), &ahead_ms) != CLOCKS_DIFFER) return;
    const bool is_outvoted = peer_healths_clock_agreed(p, clock_wall_ms());
    alarms_add(ret, ALARM_CLOCK, 0, "compare the output of `date -u` on the masters, and correct the wrong clock",
               "this master's clock is %lld s %s the other masters, so %s", llabs(ahead_ms / 1000),
               ahead_ms > 0 ? "ahead of" : "behind",
               is_outvoted ? "it uses their time" : "scheduled jobs do not start while it is the leader");
}

void peer_healths_alarms(const struct peer_healths *p, struct alarms *ret) {
    clock_alarm(p, ret);
    for (unsigned i = 0; i < p->count; i++) {
        const struct peer_health_item *item = &p->items[i];
        if (!core_member(&p->local->core, item->id)) continue;
        if (item->health.space >= REPLICA_SPACE_SOFT)
            alarms_add(ret, ALARM_PEER_DISK, 0,
                       "free up space on that master's data disk; service resumes automatically",
                       "master %" PRIu64 " has %" PRIu64 " MiB free", item->id, item->health.free_bytes >> 20);
        if (item->differs_index != 0)
            alarms_add(ret, ALARM_STATE_DIFFERS, item->differs_ms,
                       "start all masters so that a majority can determine the correct state, or run `conclave hash` "
                       "and replace the master whose state differs",
                       "the state of master %" PRIu64 " at entry %" PRIu64 " differs from this master's state",
                       item->id, item->differs_index);
    }
}
