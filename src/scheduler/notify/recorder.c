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
#include "scheduler/agents/leaderless.h"
#include "scheduler/node/election_text.h"
#include "scheduler/node/master_info.h"
#include "scheduler/notify/gap_observer.h"
#include "scheduler/notify/grouping.h"
#include "scheduler/notify/outage_text.h"
#include "scheduler/notify/quorum_loss.h"
#include "scheduler/reader/question.h"
#include "scheduler/state/maintenance.h"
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
#define LOSS_FOLLOW_UP_MS      60000 /* after a quorum loss, until nothing more is attributed to it */
#define MASTER_STOP_MS         5000  /* plus two election timeouts: from the announcement of a stop to the exit */
#define HOST_STOP_MS           15000 /* between the exits of a host's master and agent */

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
    uint64_t paused_ms;                     /* likewise, if this leader has slept through it */
    uint64_t ticked_ms;
    bool started; /* in this term */
    uint64_t sample_due_ms;
    struct tracker tracker;
    struct gap_observer observer;
    struct quorum_loss *loss; /* that this term has ended a moment ago, or NULL */
    struct master_stop {
        uint64_t id, announced_ms;
    } stops[REPLICA_MEMBERS_MAX];                  /* the last orderly one of each master; they outlive terms */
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
    if (gap.quorum_cause) r->loss = quorum_loss_new(lead->state, gap.duration_ms, clock_mono_ms());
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
    if (r->paused_ms) {
        Conclave__Log__IncidentEntry row =
            quorum_row("masters-stopped", "the leader was paused, and too few masters were left to elect another",
                       r->paused_ms, text);
        row.ended_ago_ms = r->loss ? quorum_loss_ended_ago_ms(r->loss, now_ms) : 0;
        row.begun_ago_ms += row.ended_ago_ms;
        if (rows_propose(r, &row, 1, NULL) == 0) r->paused_ms = 0;
        return;
    }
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

/* ---- planned outages ---- */

static const struct master_host *host_of_master(const struct recorder *r, uint64_t id) {
    for (const struct master_host *host = r->hosts; id && host < r->hosts + REPLICA_MEMBERS_MAX; host++)
        if (host->id == id) return host;
    return NULL;
}

/* Returns NULL unless the master's machine has exactly one agent. */
static const struct agent *agent_of_host(const struct recorder *r, const struct master_host *host) {
    return host && host->agents == 1 ? state_agent(r->parts->lead->state, host->agent) : NULL;
}

/* Whether an outage of that age began in the window. */
static bool began_in_window(const struct maintenance *window, uint64_t age_ms) {
    if (!window || window->down) return window != NULL;
    uint64_t start_ms = window_wall_ms(window->start_ns), begun_ms = clock_wall_ms() - age_ms;
    if (begun_ms + MACHINE_DELAY_MS < start_ms) return false;
    return !window->has_duration || begun_ms < start_ms + window->duration_ns / 1000000;
}

/* Whether the master has announced its stop within `tolerance_ms` of the start of an outage of that age. */
static bool was_stopped(const struct recorder *r, uint64_t id, uint64_t age_ms, uint64_t tolerance_ms) {
    for (const struct master_stop *stop = r->stops; id && stop < r->stops + REPLICA_MEMBERS_MAX; stop++) {
        uint64_t ago_ms = clock_mono_ms() - stop->announced_ms;
        if (stop->id == id) return ago_ms <= age_ms + tolerance_ms && age_ms <= ago_ms + tolerance_ms;
    }
    return false;
}

static void stop_note(struct recorder *r, uint64_t id) {
    struct master_stop *oldest = r->stops;
    for (struct master_stop *stop = r->stops; stop < r->stops + REPLICA_MEMBERS_MAX && oldest->id != id; stop++)
        if (stop->id == id || stop->announced_ms < oldest->announced_ms) oldest = stop;
    *oldest = (struct master_stop){id, clock_mono_ms()};
}

/* Returns why a master is down on purpose, or NULL. */
static const char *planned_master_text(const struct recorder *r, uint64_t id, uint64_t age_ms) {
    const struct state *state = r->parts->lead->state;
    const struct master_host *host = host_of_master(r, id);
    const struct agent *agent = agent_of_host(r, host);
    const struct maintenance *window = agent ? maintenance_of_agent(state, agent) : NULL;
    if (!window && host) window = state_maintenance(state, host->address, "");
    if (!window && host) window = state_maintenance(state, "", host->address);
    if (began_in_window(window, age_ms)) return OUTAGE_TEXT_MAINTENANCE;
    /* The agent reports a shutdown before it stops its tasks, so the master goes down later. */
    if (agent && agent->shutdown_wall_ms && agent->shutdown_wall_ms <= clock_wall_ms() - age_ms + HOST_STOP_MS)
        return OUTAGE_TEXT_STOPPED ", because its host shut down";
    uint64_t tolerance_ms = MASTER_STOP_MS + 2 * (uint64_t)replica_election_ms(r->parts->lead->replica);
    return was_stopped(r, id, age_ms, tolerance_ms) ? OUTAGE_TEXT_STOPPED : NULL;
}

/* Like agents_outage, but the text says if a silence was planned. An agent's report of a shutdown is lost if the leader
 * on its host stops at the same moment, so the stop of that master counts too. */
static struct agent_outage outage_of(const struct recorder *r, const struct agent *agent) {
    struct agent_outage outage = agents_outage(r->parts->agents, agent);
    if (!outage.cause || strcmp(outage.cause, AGENT_OUTAGE_UNRESPONSIVE) != 0) return outage;
    for (const struct master_host *host = r->hosts; host < r->hosts + REPLICA_MEMBERS_MAX; host++)
        if (agent_of_host(r, host) == agent && was_stopped(r, host->id, outage.age_ms, HOST_STOP_MS))
            outage.text = "its agent went offline together with its master, which " OUTAGE_TEXT_STOPPED;
    if (agent->scheduled && began_in_window(maintenance_of_agent(r->parts->lead->state, agent), outage.age_ms))
        outage.text = "its agent " OUTAGE_TEXT_MAINTENANCE;
    return outage;
}

/* ---- masters ---- */

/* A master has the host name of the agent on its machine. Without exactly one such agent, it has its address. */
static const char *master_machine(const struct recorder *r, uint64_t id) {
    const struct master_host *host = host_of_master(r, id);
    const struct agent *agent = agent_of_host(r, host);
    if (agent) return agent->hostname;
    return host ? host->address : NULL;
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
    /* This master may have been cut off during a quorum loss, so the views of all masters decide about that time. */
    const uint64_t led_ms = r->loss ? quorum_loss_ended_ago_ms(r->loss, now_ms) : UINT64_MAX;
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
        const uint64_t age_ms = master_fault_age_ms(master, peer);
        const char *why = master->fault == MASTER_FAULT_DOWN ? planned_master_text(r, master->id, age_ms) : NULL;
        if (rejected) why = "was rejected, because its data directory is empty or outdated";
        (void)snprintf(text, sizeof text, "the master at %s %s", peer->address,
                       why ? why : master_fault_text(master->fault));
        const struct observation o = {{INCIDENT_MASTER, name,
                                       .cause = rejected ? "data-lost" : master_fault_name(master->fault), .text = text,
                                       .machine = master_machine(r, master->id), .master = master->id},
                                      .age_ms = age_ms < led_ms ? age_ms : led_ms,
                                      .delay_ms = may_be_joining ? JOIN_DELAY_MS : MASTER_DELAY_MS,
                                      .weight = master_fault_weight(master->fault)};
        (void)tracker_observe(&r->tracker, &o, now_ms);
    }
    tracker_round_end(&r->tracker, SOURCE_MASTERS, now_ms);
}

/* ---- what had failed without a quorum ---- */

/* Whether an outage of that age was there when the quorum returned. */
static bool reaches_into_loss(const struct recorder *r, uint64_t age_ms, uint64_t now_ms) {
    return r->loss && age_ms + SILENCE_NOTICE_MS >= quorum_loss_ended_ago_ms(r->loss, now_ms);
}

static void absent_master_record(struct recorder *r, const struct absent_master *m, const char *address,
                                 uint64_t now_ms) {
    const char *planned = m->fault == MASTER_FAULT_DOWN ? planned_master_text(r, m->id, m->begun_ago_ms) : NULL;
    char name[24], text[INCIDENT_TEXT_MAX];
    (void)snprintf(name, sizeof name, "%" PRIu64, m->id);
    if (planned || !m->observer)
        (void)snprintf(text, sizeof text, "the master at %s %s", address, planned ? planned : "was not running");
    else
        (void)snprintf(text, sizeof text, "the master at %s %s, as seen from master %" PRIu64, address,
                       m->fault == MASTER_FAULT_DOWN ? "was unreachable" : master_fault_text(m->fault), m->observer);
    const struct incident_facts facts = {
        INCIDENT_MASTER, name, .cause = master_fault_name(m->fault), .text = text, .machine = master_machine(r, m->id),
        .master = m->id};
    (void)tracker_infer(&r->tracker, &facts, m->begun_ago_ms, m->ended_ago_ms, now_ms);
}

/* If this leader is still in office after a long pause, the others had no quorum to replace it. Otherwise its term ends
 * before anything is recorded. */
static void pause_check(struct recorder *r, uint64_t now_ms) {
    const struct leader *lead = r->parts->lead;
    const uint64_t paused_ms = r->started ? now_ms - r->ticked_ms : 0;
    struct replica_status status;
    r->ticked_ms = now_ms;
    if (paused_ms < leader_gap_limit_ms(lead)) return;
    replica_status(lead->replica, &status);
    if (status.health.count < 2) return; /* The pause of an only master is just a slow response. */
    quorum_loss_free(r->loss);
    r->loss = quorum_loss_new(lead->state, paused_ms, now_ms);
    r->paused_ms = paused_ms;
    r->blocked_ms = 0;
    r->proposed_ms = r->blocked_since_ms = now_ms;
}

/* Returns false while the masters' views may still arrive. Nothing is recorded until then, because the start of an
 * entry cannot be corrected. */
static bool loss_follow(struct recorder *r, uint64_t now_ms) {
    const struct state *state = r->parts->lead->state;
    const uint64_t ended_ago_ms = quorum_loss_ended_ago_ms(r->loss, now_ms);
    struct replica_status status;
    struct absent_master absent;
    if (ended_ago_ms < QUORUM_LOSS_VIEWS_MS) return false;
    replica_status(r->parts->lead->replica, &status);
    const bool was_observed = quorum_loss_was_observed(r->loss, 0);
    for (const struct master_health *m = status.health.masters; m < status.health.masters + status.health.count; m++)
        if (!was_observed && m->voter && m->fault == MASTER_FAULT_DOWN && reaches_into_loss(r, m->failing_ms, now_ms))
            quorum_loss_master_add(r->loss, m->id, now_ms);
    while (quorum_loss_next_master(r->loss, now_ms, &absent)) {
        unsigned i = masters_health_index(&status.health, absent.id);
        if (i < status.health.count && !state_op_holding_master(state, absent.id))
            absent_master_record(r, &absent, status.peers[i].address, now_ms);
    }
    if (was_observed) tracker_masters_worked(&r->tracker, quorum_loss_begun_ago_ms(r->loss, now_ms), now_ms);
    quorum_loss_machines_record(r->loss, state, &r->tracker, now_ms);
    if (ended_ago_ms < LOSS_FOLLOW_UP_MS) return true;
    quorum_loss_free(r->loss);
    r->loss = NULL;
    return true;
}

void recorder_take_view(struct recorder *r, uint64_t sender, const struct gap_view *view) {
    if (gap_view_find(view, GAP_STOPPING))
        stop_note(r, sender);
    else if (r->loss && view->term == r->parts->lead->term)
        quorum_loss_view_add(r->loss, sender, view);
}

/* A host that returns later is recorded anyway, and may have been restarted only after the loss. */
void recorder_agent_rebooted(struct recorder *r, uint32_t agent, uint64_t now_ms) {
    if (r->loss && quorum_loss_ended_ago_ms(r->loss, now_ms) <= MACHINE_DELAY_MS)
        quorum_loss_agent_add(r->loss, agent, EVIDENCE_REBOOTED, now_ms);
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
    const struct agent_outage outage = outage_of(r, agent);
    if (!outage.cause) return;
    const struct observation o = {
        {INCIDENT_MACHINE, agent->hostname, agent->id, outage.cause, outage.text, .machine = agent->hostname},
        .age_ms = outage.age_ms,
        .delay_ms = MACHINE_DELAY_MS + outage.grace_ms,
        .weight = outage.diagnosed ? 4 : 1};
    if (!outage.diagnosed && o.age_ms + 2 * SAMPLE_MS >= o.delay_ms && reaches_into_loss(r, o.age_ms, now_ms) &&
        !quorum_loss_was_observed(r->loss, agents_leaderless_patience_ms(r->parts->agents, 0)))
        quorum_loss_agent_add(r->loss, agent->number, EVIDENCE_STILL_ABSENT, now_ms);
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
    const struct agent_outage outage = agent ? outage_of(r, agent) : (struct agent_outage){0};
    if (p->delay_ms != PROBLEM_NEVER) o.delay_ms = p->delay_ms - BEFORE_ALERT_MS + outage.grace_ms;
    o.facts.machine = agent ? agent->hostname : master_machine(r, p->master);
    o.from_outage = outage.cause != NULL;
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
            service_outage_text(agent->hostname, outage_is_planned(outage.cause, outage.text), text);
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
    const struct gap_view *own_view = gap_observer_tick(&r->observer, r->parts, now_ms);
    if (own_view) recorder_take_view(r, r->parts->lead->config->replica.node_id, own_view);
    if (!r->parts->lead->current) return;
    pause_check(r, now_ms);
    if (!r->started) tracker_adopt(&r->tracker, r->parts->lead->state, now_ms);
    r->started = true;
    scan_continue(r, now_ms);
    if (now_ms < r->sample_due_ms) return;
    r->sample_due_ms = now_ms + SAMPLE_MS;
    masters_observe(r, now_ms);
    if (!r->loss || loss_follow(r, now_ms)) changes_propose(r, now_ms);
}

void recorder_term_ended(struct recorder *r) {
    tracker_reset(&r->tracker);
    r->scan = (struct agent_scan){0};
    r->started = false;
    r->blocked_ms = r->paused_ms = 0;
    quorum_loss_free(r->loss);
    r->loss = NULL;
}

struct recorder *recorder_new(struct master_parts *parts) {
    struct recorder *r = calloc(1, sizeof *r);
    CHECK(r);
    r->parts = parts;
    return r;
}

void recorder_free(struct recorder *r) {
    tracker_reset(&r->tracker);
    quorum_loss_free(r->loss);
    free(r);
}
