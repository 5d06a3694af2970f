/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/health_monitor.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "consensus/replica/proposals.h"
#include "wire/health/master_alarms.h"

#define JUDGE_MS       100u
#define PROBE_MS       4000u
#define PROBE_BYTES    10000u /* more than a jumbo frame */
#define BLOCKED_HELLOS 3u     /* a working link needs two, one for each direction */
#define ALARM_AFTER_MS 1000u  /* until then, the followers' reports may predate the fault */

_Static_assert(HEALTH_MASTERS_MAX == REPLICA_MEMBERS_MAX, "every member is judged");
_Static_assert(PEER_LINKS == REPLICA_MEMBERS_MAX, "every link is reported");

/* Older masters ignore a NOTE of this size that does not begin with a zero byte. */
static const uint8_t probe[PROBE_BYTES] = "probe";

void health_monitor_init(struct health_monitor *m, const struct local *local, const struct peer_healths *healths,
                         const struct pace *pace) {
    *m = (struct health_monitor){.local = local, .healths = healths, .pace = pace};
}

/* ---- probes ---- */

void health_monitor_probe(const struct health_monitor *m, uint64_t id) {
    if (local_runs(m->local) && id != m->local->id) peers_note(m->local->peers, id, probe, sizeof probe);
}

void health_monitor_probe_all(struct health_monitor *m) {
    const struct raft_configuration *members = core_members(&m->local->core);
    m->probed_ms = clock_mono_ms();
    for (unsigned i = 0; i < members->n; i++)
        health_monitor_probe(m, members->servers[i].id);
}

bool health_monitor_is_probe(const uint8_t *data, size_t len) {
    return len == sizeof probe && memcmp(data, probe, len) == 0;
}

/* ---- observations ---- */

/* A new id takes a free slot, or else that of a node outside the configuration. Returns NULL if there is none. */
static struct monitored_member *member_get(struct health_monitor *m, uint64_t id) {
    struct monitored_member *slot = NULL;
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++)
        if (m->members[i].id == id) return &m->members[i];
    for (unsigned i = 0; i < REPLICA_MEMBERS_MAX; i++)
        if (m->members[i].id == 0 || (!slot && !core_member(&m->local->core, m->members[i].id))) slot = &m->members[i];
    if (slot) *slot = (struct monitored_member){.id = id};
    return slot;
}

void health_monitor_on_hello(struct health_monitor *m, const struct peer_hello *hello) {
    struct monitored_member *member = member_get(m, hello->from);
    if (!member) return;
    if (member->process != hello->nonce) {
        member->process = hello->nonce;
        member->hellos = 0;
        member->ping_ms = 0;
        stability_restart(&member->link_stability);
        stability_restart(&member->disk_stability);
    }
    if (hello->stream == PEER_STREAM_BULK) return; /* a snapshot's connection is not a reconnect */
    member->hellos++;
    member->hello_ms = clock_mono_ms();
}

void health_monitor_on_ping(struct health_monitor *m, uint64_t id) {
    struct monitored_member *member = member_get(m, id);
    if (member) member->ping_ms = clock_mono_ms();
}

/* ---- facts ---- */

static enum master_fault reported_fault(uint32_t status, uint32_t space, bool voter) {
    if (status & PEER_STATUS_DISK_STALLED) return MASTER_FAULT_DISK_STALLED;
    if (space >= REPLICA_SPACE_HARD) return MASTER_FAULT_DISK_FULL; /* only its reserve is left */
    if (status & (PEER_STATUS_NON_VOTING | PEER_STATUS_WITHDRAWN)) return MASTER_FAULT_NOT_VOTING;
    if (voter && !(status & PEER_STATUS_ADMITTED)) return MASTER_FAULT_NOT_VOTING;
    if (status & PEER_STATUS_NO_DIRECTORY) return MASTER_FAULT_NO_DIRECTORY;
    return MASTER_FAULT_NONE;
}

/* A slow disk at either end delays the messages between two masters. */
static struct guard_pace pair_pace(const struct health_monitor *m, uint64_t id) {
    struct guard_pace pace = pace_of(m->pace, id);
    unsigned own_sync_ms = pace_own_sync_us(m->pace) / 1000;
    if (own_sync_ms > pace.sync_ms) pace.sync_ms = own_sync_ms;
    return pace;
}

/* Updates `member->link`. Returns the member's report if it is recent, and otherwise NULL. */
static const struct peer_health *link_observe(const struct health_monitor *m, struct monitored_member *member,
                                              uint64_t now_ms) {
    struct peers_status peer = {0};
    if (m->local->peers) (void)peers_status(m->local->peers, member->id, &peer);
    struct guard_pace pace = pair_pace(m, member->id);
    uint64_t limit_ms = master_silence_limit_ms(m->local->config.election_ms, pace.sync_ms, pace.round_trip_ms);
    bool receives = peer.heard && member->ping_ms != 0 &&
                    (now_ms - member->ping_ms < limit_ms || peer.receiving_slowly || peer.sending_slowly);
    bool sends = peer.connected && peer.unanswered_ms >= 0 && (uint64_t)peer.unanswered_ms < limit_ms;
    bool stable = stability_update(&member->link_stability, receives && sends, now_ms);
    if (receives && sends) {
        member->hellos = 0;
        member->link = stable ? MASTER_LINK_WORKS : MASTER_LINK_RECOVERING;
    } else {
        bool rejected = peer.fault && *peer.fault;
        bool reconnects = member->hellos >= BLOCKED_HELLOS && now_ms - member->hello_ms < 4 * limit_ms;
        member->link = reconnects && !rejected ? MASTER_LINK_BLOCKED : MASTER_LINK_DOWN;
    }
    return receives ? peer_healths_of(m->healths, member->id) : NULL;
}

static enum master_link_state reported_link(const struct peer_health *report, uint64_t id) {
    for (unsigned i = 0; i < PEER_LINKS; i++) {
        const struct peer_link_report *link = &report->links[i];
        if (link->id == id) return link->state <= MASTER_LINK_BLOCKED ? link->state : MASTER_LINK_DOWN;
    }
    return MASTER_LINK_UNREPORTED;
}

static bool keeps_up(const struct health_monitor *m, struct monitored_member *member, const struct guard_status *guard,
                     uint64_t now_ms) {
    for (unsigned i = 0; guard->view.role == GUARD_LEADER && i < guard->peer_count; i++) {
        if (guard->peers[i].id != member->id) continue;
        struct guard_pace pace = pair_pace(m, member->id);
        uint64_t match_index = guard->peers[i].match_index;
        uint64_t limit_ms = master_lag_limit_ms(pace.sync_ms, pace.round_trip_ms);
        /* A follower that is receiving large entries about as fast as the majority is not lagging. */
        bool near_majority = match_index + PROPOSALS_IN_FLIGHT >= guard->commit_index;
        if (near_majority && local_sending_slowly(m->local, member->id)) limit_ms += PEERS_TRANSIT_MS;
        return catch_up_update(&member->catch_up, match_index, guard->stored_index, limit_ms, now_ms);
    }
    member->catch_up = (struct catch_up){0};
    return true;
}

static void facts_collect(const struct health_monitor *m, struct monitored_member *member,
                          const struct guard_status *guard, uint64_t now_ms, struct master_facts *facts) {
    const struct raft_configuration *members = core_members(&m->local->core);
    const struct peer_health *report = NULL;
    if (member->id == m->local->id)
        facts->fault = m->own_fault;
    else
        report = link_observe(m, member, now_ms);
    if (report) facts->fault = reported_fault(report->status, report->space, facts->voter);
    for (unsigned i = 0; report && i < members->n && i < HEALTH_MASTERS_MAX; i++)
        facts->links[i] = reported_link(report, members->servers[i].id);
    bool stable = stability_update(&member->disk_stability, facts->fault != MASTER_FAULT_DISK_STALLED, now_ms);
    if (!keeps_up(m, member, guard, now_ms) && facts->fault == MASTER_FAULT_NONE) facts->fault = MASTER_FAULT_LAGGING;
    if (!stable && facts->fault == MASTER_FAULT_NONE) facts->fault = MASTER_FAULT_RECOVERING;
}

/* ---- verdicts ---- */

void health_monitor_judge(struct health_monitor *m, struct masters_health *ret) {
    const struct raft_configuration *members = core_members(&m->local->core);
    struct master_facts facts[HEALTH_MASTERS_MAX] = {0};
    struct monitored_member *monitored[HEALTH_MASTERS_MAX];
    struct guard_status guard;
    unsigned count = members->n < HEALTH_MASTERS_MAX ? members->n : HEALTH_MASTERS_MAX, observer = count;
    uint64_t now_ms = clock_mono_ms();
    guard_status(m->local->guard, &guard);
    for (unsigned i = 0; i < count; i++) {
        facts[i].id = members->servers[i].id;
        facts[i].voter = members->servers[i].role == RAFT_VOTER;
        if (facts[i].id == m->local->id) observer = i;
        monitored[i] = member_get(m, facts[i].id);
        CHECK(monitored[i]);
        facts_collect(m, monitored[i], &guard, now_ms, &facts[i]);
    }
    for (unsigned i = 0; observer < count && i < count; i++)
        facts[observer].links[i] = monitored[i]->link;
    masters_health_judge(facts, count, observer, ret);
    for (unsigned i = 0; i < count; i++) {
        struct monitored_member *member = monitored[i];
        if (ret->masters[i].works) {
            member->failing_since_ms = 0;
            if (member->working_since_ms == 0) member->working_since_ms = now_ms;
            ret->masters[i].working_ms = now_ms - member->working_since_ms;
            continue;
        }
        member->working_since_ms = 0;
        if (member->failing_since_ms == 0) member->failing_since_ms = now_ms;
        ret->masters[i].failing_ms = now_ms - member->failing_since_ms;
    }
    m->judged_ms = now_ms;
}

void health_monitor_report(struct health_monitor *m, struct peer_link_report ret[PEER_LINKS]) {
    uint64_t now_ms = clock_mono_ms();
    for (unsigned i = 0; i < PEER_LINKS; i++) {
        struct monitored_member *member = &m->members[i];
        if (member->id != 0 && member->id != m->local->id) (void)link_observe(m, member, now_ms);
        ret[i] = (struct peer_link_report){.id = member->id, .state = (uint8_t)member->link};
    }
}

void health_monitor_tick(struct health_monitor *m, uint32_t status, uint32_t space, uint64_t now_ms) {
    struct masters_health health;
    if (!local_runs(m->local)) return;
    m->own_fault = reported_fault(status, space, core_is_voter(&m->local->core, m->local->id));
    if (now_ms >= m->probed_ms + PROBE_MS) health_monitor_probe_all(m);
    if (now_ms >= m->judged_ms + JUDGE_MS) health_monitor_judge(m, &health);
}

/* Clients derive MASTER_DOWN themselves, because they must also report it when there is no leader. */
void health_monitor_alarms(struct health_monitor *m, struct alarms *ret) {
    const struct raft_configuration *members = core_members(&m->local->core);
    const char *addresses[HEALTH_MASTERS_MAX] = {0};
    struct masters_health health;
    if (!local_leads(m->local)) return;
    health_monitor_judge(m, &health);
    bool of_cluster = ret->of_cluster;
    ret->of_cluster = true;
    for (unsigned i = 0; i < health.count; i++) {
        const struct master_health *master = &health.masters[i];
        addresses[i] = members->servers[i].address;
        bool reported_elsewhere = master->fault == MASTER_FAULT_DOWN || master_fault_is_self_reported(master->fault);
        if (master->failing_ms >= ALARM_AFTER_MS && !reported_elsewhere) master_alarm_add(master, addresses[i], ret);
    }
    master_link_alarms_add(&health, addresses, ret);
    ret->of_cluster = of_cluster;
}
