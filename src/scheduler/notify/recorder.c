/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/recorder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alarm_table/table.h"
#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/election_text.h"
#include "scheduler/node/master_info.h"
#include "scheduler/notify/grouping.h"
#include "scheduler/reader/question.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/volumes/replicas.h"

#define SAMPLE_MS           500
#define AGENTS_PER_TICK     1000
#define AGENTS_PER_PAUSE_MS 10 /* a large cluster is scanned less often */
#define MASTER_DELAY_MS     3000
#define JOIN_DELAY_MS       30000 /* a new master is added before it starts */
#define MACHINE_DELAY_MS    5000
#define BEFORE_ALERT_MS     6000 /* a problem must be in the history before its alert fires, or it is not grouped */
/* A problem that appears this soon after its machine has failed began with the failure. */
#define FRESH_OUTAGE_MS        15000
#define HUNG_DISK_NOTICE_MS    4500 /* a busy master reports a hung disk sooner, and an idle one later */
#define SILENCE_NOTICE_MS      1250
#define ALARM_NOTICE_MS        1000  /* half of the time between two looks */
#define BLOCKED_WRITE_MS       10000 /* plus the election timeouts below; a slower commit counts as a quorum loss */
#define BLOCKED_WRITE_TIMEOUTS 4

struct master_host {
    uint64_t id;
    char address[256];
    uint32_t agent, agents; /* that advertise the same host */
};

struct recorder {
    struct master_parts *parts;
    bool proposing;
    uint64_t blocked_since_ms, proposed_ms; /* of the last proposal */
    uint64_t blocked_ms;                    /* a quorum loss that is still to be recorded */
    bool started;                           /* in this term */
    uint64_t sample_due_ms;
    struct tracker tracker;
    struct master_host hosts[REPLICA_MEMBERS_MAX]; /* from the last complete scan */
    struct agent_scan {
        uint32_t last_agent; /* 0: none is in progress */
        uint32_t scanned, untracked;
        uint64_t due_ms, age_ms;
        struct master_host hosts[REPLICA_MEMBERS_MAX];
    } scan;
};

/* ---- proposals ---- */

static int rows_propose(struct recorder *r, Conclave__Log__IncidentEntry *rows, size_t count, proposal_done done) {
    Conclave__Log__IncidentEntry *list[INCIDENT_CHANGES_MAX];
    for (size_t i = 0; i < count; i++)
        list[i] = &rows[i];
    return leader_propose(r->parts->lead, NULL, COMMAND(incident_change, .n_entries = count, .entries = list), done, r);
}

static Conclave__Log__IncidentEntry quorum_row(const char *cause, const char *why, uint64_t ms,
                                               char text[INCIDENT_TEXT_MAX]) {
    char duration[32];
    (void)snprintf(text, INCIDENT_TEXT_MAX, "The cluster had no quorum for %s: %s",
                   incident_duration_text(ms, duration), why);
    Conclave__Log__IncidentEntry row =
        incident_row(&(struct incident_facts){INCIDENT_QUORUM, .cause = cause, .text = text}, ms);
    row.has_ended_ago_ms = true;
    return row;
}

void recorder_term_began(struct recorder *r) {
    const struct leader *lead = r->parts->lead;
    char term[24], duration[32], reason[ELECTION_TEXT_BYTES], text[INCIDENT_TEXT_MAX], quorum_text[INCIDENT_TEXT_MAX];
    Conclave__Log__IncidentEntry rows[2];
    struct gap_report gap;
    size_t count = 0;
    if (!state_keeps_incidents(lead->state)) return;
    leader_gap_report(&r->parts->gap, lead, &gap);
    if (!gap.previous_leader) return;
    if (gap.quorum_cause) rows[count++] = quorum_row(gap.quorum_cause, gap.quorum_text, gap.duration_ms, quorum_text);
    (void)snprintf(term, sizeof term, "%" PRIu64, lead->term);
    (void)snprintf(text, sizeof text, "Master %" PRIu64 " was elected after %s without a leader: %s",
                   lead->config->replica.node_id, incident_duration_text(gap.duration_ms, duration),
                   election_reason_text(&lead->election, reason));
    const struct incident_facts facts = {INCIDENT_ELECTION, term, .cause = election_cause_name(lead->election.cause),
                                         .text = text, .master = gap.previous_leader};
    rows[count] = incident_row(&facts, gap.duration_ms);
    rows[count++].has_ended_ago_ms = true;
    (void)rows_propose(r, rows, count, NULL);
}

/* A leader keeps its role while most disks hang, so that loss of quorum shows only in a late commit. */
static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct recorder *r = ctx;
    (void)outcome;
    r->proposing = false;
    if (status || !r->started) return;
    uint64_t now_ms = clock_mono_ms(), election_ms = replica_election_ms(r->parts->lead->replica);
    if (now_ms - r->proposed_ms >= BLOCKED_WRITE_MS + BLOCKED_WRITE_TIMEOUTS * election_ms)
        r->blocked_ms = now_ms - r->blocked_since_ms;
}

static void changes_propose(struct recorder *r, uint64_t now_ms) {
    struct tracker_changes changes;
    char text[INCIDENT_TEXT_MAX];
    if (r->proposing) return;
    if (r->blocked_ms) {
        Conclave__Log__IncidentEntry row =
            quorum_row("writes-blocked", "too few masters could store changes", r->blocked_ms, text);
        if (rows_propose(r, &row, 1, NULL) == 0) r->blocked_ms = 0;
        return;
    }
    tracker_changes(&r->tracker, r->parts->lead->state, now_ms, clock_wall_ms(), &changes);
    if (changes.count == 0 || rows_propose(r, changes.rows, changes.count, on_applied) != 0) return;
    r->proposing = true;
    r->proposed_ms = r->blocked_since_ms = now_ms;
    for (const Conclave__Log__IncidentEntry *row = changes.rows; row < changes.rows + changes.count; row++)
        if (row->kind == INCIDENT_MASTER && !row->number) r->blocked_since_ms = now_ms - row->begun_ago_ms;
    tracker_proposed(&r->tracker, now_ms);
}

/* ---- masters ---- */

/* A master has the host name of the agent on its machine. Without exactly one such agent, it has its address. */
static const char *master_machine(const struct recorder *r, uint64_t id) {
    for (const struct master_host *host = r->hosts; id && host < r->hosts + REPLICA_MEMBERS_MAX; host++) {
        if (host->id != id) continue;
        const struct agent *agent = host->agents == 1 ? state_agent(r->parts->lead->state, host->agent) : NULL;
        return agent ? agent->hostname : host->address;
    }
    return NULL;
}

static uint64_t master_fault_age_ms(const struct master_health *master, const struct replica_peer_status *peer) {
    if (master->fault == MASTER_FAULT_DISK_STALLED) return master->failing_ms + HUNG_DISK_NOTICE_MS;
    if (master->fault < MASTER_FAULT_PARTITIONED) return master->failing_ms;
    uint64_t longest_ms = master->failing_ms + SILENCE_NOTICE_MS;
    bool silent = master->fault == MASTER_FAULT_DOWN || peer->contact_ms + SAMPLE_MS >= (int64_t)master->failing_ms;
    return silent && peer->contact_ms >= 0 && (uint64_t)peer->contact_ms < longest_ms ? (uint64_t)peer->contact_ms
                                                                                      : longest_ms;
}

/* Any fault makes a master lag, and one that drops large packets looks silent between its reconnects. */
static unsigned master_fault_weight(enum master_fault fault) {
    if (fault == MASTER_FAULT_LAGGING) return 1;
    return fault == MASTER_FAULT_BLOCKED ? 8 : 4;
}

/* A master syncs its vote on the event loop, so an election silences one whose disk hangs. */
static bool is_silenced_by_disk(const struct state *state, const struct master_health *master) {
    if (master->fault != MASTER_FAULT_DOWN && master->fault != MASTER_FAULT_PARTITIONED) return false;
    uint64_t since_wall_ms = clock_wall_ms() - master->failing_ms;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        if (e->master != master->id || e->ended_wall_ms > since_wall_ms + master->failing_ms) continue;
        if (e->active && !strcmp(e->cause, master_fault_name(MASTER_FAULT_DISK_STALLED))) return true;
        if (e->ended_wall_ms + MACHINE_DELAY_MS >= since_wall_ms &&
            !strcmp(e->cause, election_cause_name(ELECTION_DISK_HUNG)))
            return true;
    }
    return false;
}

static void masters_observe(struct recorder *r, uint64_t now_ms) {
    struct replica_status status;
    char name[24], text[INCIDENT_TEXT_MAX];
    replica_status(r->parts->lead->replica, &status);
    for (unsigned i = 0; i < status.health.count; i++) {
        struct master_health *master = &status.health.masters[i];
        const struct replica_peer_status *peer = &status.peers[i];
        if (master->fault <= MASTER_FAULT_RECOVERING || state_op_holding_master(r->parts->lead->state, master->id))
            continue;
        bool may_be_joining = !master->voter && (peer->match_index == 0 || master->fault == MASTER_FAULT_LAGGING);
        bool rejected = master->fault == MASTER_FAULT_DOWN && peer->refused;
        if (is_silenced_by_disk(r->parts->lead->state, master)) master->fault = MASTER_FAULT_DISK_STALLED;
        (void)snprintf(name, sizeof name, "%" PRIu64, master->id);
        (void)snprintf(text, sizeof text, "the master at %s %s", peer->address,
                       rejected ? "was rejected, because its data directory is empty or outdated"
                                : master_fault_text(master->fault));
        const struct observation o = {{INCIDENT_MASTER, name,
                                       .cause = rejected ? "data-lost" : master_fault_name(master->fault), .text = text,
                                       .machine = master_machine(r, master->id), .master = master->id},
                                      .age_ms = master_fault_age_ms(master, peer),
                                      .delay_ms = may_be_joining ? JOIN_DELAY_MS : MASTER_DELAY_MS,
                                      .weight = master_fault_weight(master->fault)};
        (void)tracker_observe(&r->tracker, &o, now_ms);
    }
    tracker_round_end(&r->tracker, SOURCE_MASTERS, now_ms);
}

/* ---- agents ---- */

static void scan_begin(struct recorder *r) {
    struct replica_status status;
    struct member_view members[REPLICA_MEMBERS_MAX];
    r->scan = (struct agent_scan){0};
    replica_status(r->parts->lead->replica, &status);
    for (unsigned i = 0, count = members_view(r->parts->lead, &status, members); i < count; i++) {
        r->scan.hosts[i].id = members[i].id;
        (void)address_split(members[i].http, r->scan.hosts[i].address);
    }
}

static void agent_observe(struct recorder *r, const struct agent *agent, uint64_t now_ms) {
    for (struct master_host *host = r->scan.hosts; host < r->scan.hosts + REPLICA_MEMBERS_MAX; host++) {
        if (!*host->address || agent_given_up(agent) || match_agent(agent, host->address) != MATCH_HOST) continue;
        host->agent = agent->number;
        host->agents++;
    }
    const struct agent_outage outage = agents_outage(r->parts->agents, agent);
    if (!outage.cause) return;
    const struct observation o = {
        {INCIDENT_MACHINE, agent->hostname, agent->id, outage.cause, outage.text, .machine = agent->hostname},
        .age_ms = outage.age_ms,
        .delay_ms = MACHINE_DELAY_MS + outage.grace_ms,
        .weight = outage.diagnosed ? 4 : 1};
    if (tracker_observe(&r->tracker, &o, now_ms) || o.age_ms < o.delay_ms) return;
    r->scan.untracked++;
    if (o.age_ms > r->scan.age_ms) r->scan.age_ms = o.age_ms;
}

static void scan_end(struct recorder *r, uint64_t now_ms) {
    char text[64];
    (void)snprintf(text, sizeof text, "%" PRIu32 " more agents are not responding to the leader", r->scan.untracked);
    const struct observation more = {{INCIDENT_MACHINES, .cause = AGENT_OUTAGE_UNRESPONSIVE, .text = text},
                                     .age_ms = r->scan.age_ms,
                                     .machines = r->scan.untracked};
    if (more.machines) (void)tracker_observe(&r->tracker, &more, now_ms);
    tracker_round_end(&r->tracker, SOURCE_MACHINES, now_ms);
    tracker_round_end(&r->tracker, SOURCE_MORE_MACHINES, now_ms);
    memcpy(r->hosts, r->scan.hosts, sizeof r->hosts);
    r->scan.last_agent = 0;
    r->scan.due_ms = now_ms + SAMPLE_MS + r->scan.scanned / AGENTS_PER_PAUSE_MS;
}

static void scan_continue(struct recorder *r, uint64_t now_ms) {
    if (now_ms < r->scan.due_ms) return;
    if (r->scan.last_agent == 0) scan_begin(r);
    for (unsigned i = 0; i < AGENTS_PER_TICK; i++) {
        const struct agent *agent = state_agent_next(r->parts->lead->state, r->scan.last_agent);
        if (!agent) {
            scan_end(r, now_ms);
            return;
        }
        r->scan.last_agent = agent->number;
        r->scan.scanned++;
        agent_observe(r, agent, now_ms);
    }
}

/* ---- alarms and services ---- */

static const struct agent *agent_at_fault(const struct recorder *r, const struct problem *p) {
    const struct state *state = r->parts->lead->state;
    const struct volume *volume = p->volume ? state_volume(state, p->volume) : NULL;
    if (!volume) return state_agent(state, p->agent);
    const struct agent *primary = volume_agent(state, volume), *secondary = volume_secondary(state, volume);
    if (primary && agents_outage(r->parts->agents, primary).cause) return primary;
    return secondary && agents_outage(r->parts->agents, secondary).cause ? secondary : NULL;
}

/* The alarm about a link between two masters also covers the stable period after its repair. */
static bool is_repaired_link(const struct recorder *r, const struct problem *p) {
    struct replica_status status;
    if (strcmp(p->name, ALARM_MASTER_LINK_BROKEN) != 0) return false;
    uint64_t ends = strtoull(p->cause, NULL, 10);
    replica_status(r->parts->lead->replica, &status);
    unsigned a = masters_health_index(&status.health, ends >> 32),
             b = masters_health_index(&status.health, ends & UINT32_MAX);
    return a < status.health.count && b < status.health.count &&
           status.health.masters[a].links[b] <= MASTER_LINK_RECOVERING;
}

static void problem_observe(struct recorder *r, const struct problem *p, uint64_t now_ms) {
    const struct state *state = r->parts->lead->state;
    char subject[INCIDENT_NAME_MAX + 1], text[INCIDENT_TEXT_MAX + 1];
    struct observation o = {.delay_ms = TRACKER_NEVER};
    if (!problem_entry_key(state, p, subject, &o.facts) || is_repaired_link(r, p)) return;
    const struct agent *agent = agent_at_fault(r, p);
    const struct agent_outage outage = agent ? agents_outage(r->parts->agents, agent) : (struct agent_outage){0};
    if (p->delay_ms != PROBLEM_NEVER) o.delay_ms = p->delay_ms - BEFORE_ALERT_MS + outage.grace_ms;
    o.facts.machine = agent ? agent->hostname : master_machine(r, p->master);
    o.facts.master = p->master;
    o.facts.text = p->text;
    if (o.facts.kind == INCIDENT_ALARM) {
        (void)snprintf(text, sizeof text, "%.*s", (int)p->advice_at, p->text);
        o.facts.text = text;
        o.facts.cause = p->name;
        o.age_ms = ALARM_NOTICE_MS;
    } else {
        const struct service *service = state_service_by_name(state, p->name);
        if (!service) return;
        o.facts.role = service_role(state, service);
        o.facts.cause = p->code ? p->code : "UNAVAILABLE";
        if (outage.age_ms < FRESH_OUTAGE_MS) o.age_ms = outage.age_ms;
        if (outage.cause) o.delay_ms = MACHINE_DELAY_MS + outage.grace_ms;
        if (outage.cause && !p->dependency) { /* The diagnosis is a forecast, which would mislead in a history. */
            (void)snprintf(text, sizeof text, "it has a copy or volume on the failed machine %.255s", agent->hostname);
            o.facts.text = text;
        }
    }
    (void)tracker_observe(&r->tracker, &o, now_ms);
}

void recorder_take_problems(struct recorder *r, const struct buf *problems, uint64_t now_ms) {
    struct problem p;
    if (!r->started) return;
    for (size_t at = 0; problem_next(problems, &at, &p);)
        problem_observe(r, &p, now_ms);
    tracker_round_end(&r->tracker, SOURCE_ALARMS, now_ms);
    tracker_round_end(&r->tracker, SOURCE_SERVICES, now_ms);
}

/* ---- the whole ---- */

void recorder_tick(struct recorder *r, uint64_t now_ms) {
    if (!state_keeps_incidents(r->parts->lead->state)) return;
    if (!r->started) tracker_adopt(&r->tracker, r->parts->lead->state, now_ms);
    r->started = true;
    scan_continue(r, now_ms);
    if (now_ms < r->sample_due_ms) return;
    r->sample_due_ms = now_ms + SAMPLE_MS;
    masters_observe(r, now_ms);
    changes_propose(r, now_ms);
}

void recorder_term_ended(struct recorder *r) {
    tracker_reset(&r->tracker);
    r->scan = (struct agent_scan){0};
    r->started = false;
    r->blocked_ms = 0;
}

struct recorder *recorder_new(struct master_parts *parts) {
    struct recorder *r = calloc(1, sizeof *r);
    CHECK(r);
    r->parts = parts;
    return r;
}

void recorder_free(struct recorder *r) {
    tracker_reset(&r->tracker);
    free(r);
}
