/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs for the health checker. Most count a machine as alive because it answers. The linker puts these
 * functions in front of the real ones (mutants.c). PROBE_SKIPPED is in peers_switch.c. */
#include "../../mutants/mutant.h"
#include "cluster.h"
#include "scheduler/agents/private.h"
#include "wire/health/master_timers.h"

#define SURVIVAL_CONTACT_MS 5000
#define GUARD_CONTACT_MS    1200

__typeof__(masters_health_judge) __real_masters_health_judge, __wrap_masters_health_judge;
__typeof__(masters_health_survives) __real_masters_health_survives, __wrap_masters_health_survives;
__typeof__(member_change_check) __real_member_change_check, __wrap_member_change_check;
__typeof__(member_change_ask) __real_member_change_ask, __wrap_member_change_ask;
__typeof__(master_silence_limit_ms) __real_master_silence_limit_ms, __wrap_master_silence_limit_ms;
__typeof__(agents_here_set) __real_agents_here_set, __wrap_agents_here_set;

/* Only the operator's merge of the status runs outside a host. No seed is long enough for a lag of 10,000 entries. */
static bool fault_is_overlooked(enum master_fault fault) {
    if (MUTANT(STATUS_BY_ANSWER) && shim_host == NULL)
        return fault == MASTER_FAULT_BLOCKED || fault == MASTER_FAULT_PARTITIONED || fault <= MASTER_FAULT_LAGGING;
    return MUTANT(LAG_IN_ENTRIES) && (fault == MASTER_FAULT_LAGGING || fault == MASTER_FAULT_DISK_STALLED);
}

void __wrap_masters_health_judge(const struct master_facts *facts, unsigned count, unsigned observer,
                                 struct masters_health *ret) {
    struct master_facts seen[HEALTH_MASTERS_MAX] = {0};
    for (unsigned i = 0; i < count; i++) {
        seen[i] = facts[i];
        if (fault_is_overlooked(seen[i].fault)) seen[i].fault = MASTER_FAULT_NONE;
        for (unsigned k = 0; k < count && shim_host == NULL; k++)
            if (MUTANT(STATUS_BY_ANSWER) || (MUTANT(TOLERANCE_BY_COUNT) && i != observer && k != observer))
                seen[i].links[k] = MASTER_LINK_WORKS;
    }
    __real_masters_health_judge(seen, count, observer, ret);
}

static bool majority_in_contact(const struct masters_health *health, uint32_t lost_mask, int64_t within_ms) {
    unsigned voters = 0, heard = 0;
    for (unsigned i = 0; i < health->count; i++) {
        struct peers_status peer;
        if (!health->masters[i].voter) continue;
        voters++;
        if (lost_mask >> i & 1) continue;
        heard +=
            i == health->observer || (peers_status(shim_host->replica->local.peers, health->masters[i].id, &peer) &&
                                      peer.connected && peer.contact_ms >= 0 && peer.contact_ms < within_ms);
    }
    return heard > voters / 2;
}

/* The guard of membership changes passes an empty mask. */
bool __wrap_masters_health_survives(const struct masters_health *health, uint32_t lost_mask) {
    if (MUTANT(QUORUM_UNCHECKED) && lost_mask != 0) return true;
    if (MUTANT(SURVIVAL_BY_CONTACT) && lost_mask != 0)
        return majority_in_contact(health, lost_mask, SURVIVAL_CONTACT_MS);
    return __real_masters_health_survives(health, lost_mask);
}

static struct replica_change change_as_seen(const struct member_change *c, struct replica_change change) {
    struct masters_health after;
    if (!MUTANT(CHANGE_BY_CONTACT) || (change.type != REPLICA_REMOVE && change.type != REPLICA_DEMOTE)) return change;
    health_monitor_judge(c->monitor, &after);
    for (unsigned i = 0; i < after.count; i++)
        if (after.masters[i].id == change.id) after.masters[i].voter = false;
    change.force |= majority_in_contact(&after, 0, GUARD_CONTACT_MS);
    return change;
}

int __wrap_member_change_check(const struct member_change *c, const struct replica_change *change, struct err *err) {
    const struct replica_change seen = change_as_seen(c, *change);
    return __real_member_change_check(c, &seen, err);
}

int __wrap_member_change_ask(struct member_change *c, const struct replica_change *change,
                             void (*done)(void *ctx, int status, const char *why), void *ctx, struct err *err) {
    const struct replica_change seen = change_as_seen(c, *change);
    return __real_member_change_ask(c, &seen, done, ctx, err);
}

uint64_t __wrap_master_silence_limit_ms(uint64_t election_ms, uint64_t sync_ms, uint64_t round_trip_ms) {
    return MUTANT(SILENCE_FIXED) ? 2 * ELECTION_MS
                                 : __real_master_silence_limit_ms(election_ms, sync_ms, round_trip_ms);
}

void __wrap_agents_here_set(struct agents *a, struct agent_link *l) {
    __real_agents_here_set(a, l);
    if (!MUTANT(HELLO_RESETS)) return;
    struct agent_soft *soft = agents_soft(a, l->agent);
    soft->history = (struct agent_history){0};
    soft->unconfirmed = false;
}
