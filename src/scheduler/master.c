/* SPDX-License-Identifier: Apache-2.0
 * A master applies the commands that its replica hands out, and a leader does what follows from them. Commands are
 * proposed by node/leader.h.
 *
 * A term of leadership goes like this:
 *   first_command              the replica wants the term's first command, leader_started
 *   role_changed(LEADER)       commands may be proposed
 *   apply(leader_started)      the leader is current: sessions, offers and links of agents begin
 *   role_changed(another)      all of those end */
#include "scheduler/master.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/log.h"
#include "base/version.h"
#include "net/net_pace.h"
#include "scheduler/api/access.h"
#include "scheduler/api/api.h"
#include "scheduler/backups/backups.h"
#include "scheduler/drills/drills.h"
#include "scheduler/sites/sites.h"
#include "scheduler/events/watch.h"
#include "scheduler/node/chosen_timeout.h"
#include "scheduler/node/eraser.h"
#include "scheduler/node/exposure.h"
#include "scheduler/frameworks/frameworks.h"
#include "scheduler/frameworks/inverse_offers.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/scrub.h"
#include "scheduler/node/master_zones.h"
#include "scheduler/node/members.h"
#include "scheduler/node/region.h"
#include "scheduler/node/repair_reports.h"
#include "scheduler/notify/gap_observer.h"
#include "scheduler/notify/notifier.h"
#include "scheduler/operations/certs/cert_rotation.h"
#include "scheduler/operations/operations.h"
#include "scheduler/operations/roll/host_channel.h"
#include "scheduler/state/level.h"
#include "scheduler/state/services/prepared_puts.h"
#include "scheduler/state/principals.h"

#define MASTER_LINGER_MS 60 /* a leader that has handed over stays so long, to redirect its clients */
#define PREPARE_SLICE_US 3000
#define TICK_SLICE_US    500

struct master {
    struct leader lead;
    struct master_parts parts;
    struct frameworks frameworks;
    struct region_seed region_seed;
    struct master_zones master_zones;
    struct chosen_timeout chosen_timeout;
    struct repair_reports repairs;
    struct eraser *eraser;
    struct master_process process;
    struct api *api;
    struct pool *pool;              /* of parts.offers */
    struct command_batch *admitted; /* the commands of the entry that is being applied */
    struct queue prepared;          /* struct prepared_puts of those among them that change many services */
    bool preparing;                 /* the last of these is not complete */
    struct outcome outcome;         /* scratch of apply */
    struct effects effects;         /* scratch of apply */
    struct event_watch watch;       /* fills the ring of events */

    size_t tick_step; /* the next one of the tick that began at `tick_ms`; 0: none is under way */
    uint64_t tick_ms;

    bool stopping;
    uint64_t stop_ms; /* when the stop began, or its last step */
    bool handed_over; /* this master does not lead, or no longer */
    bool may_end;

    unsigned closing; /* parts whose end is awaited */
    void (*closed)(void *ctx);
    void *closed_ctx;
    struct reader_limits reads;
};

/* ---- leadership ---- */

static void master_first_command(void *ctx, uint64_t term, struct buf *ret) {
    leader_first_command(&((struct master *)ctx)->lead, term, ret);
}

/* Streams, offers and filters belong to the term that has ended. */
static void master_term_ended(struct master *m) {
    api_term_ended(m->api);
    notifier_term_ended(m->parts.notifier);
    backups_term_ended(m->parts.backups);
    drills_term_ended(m->parts.drills);
    operations_term_ended(m->parts.operations);
    sites_term_ended(m->parts.sites);
    sessions_reset(m->parts.sessions);
    inverse_offers_reset(m->parts.inverse_offers);
    planning_reset(m->parts.planning);
    offers_reset(m->parts.offers);
}

static void master_role_changed(void *ctx, enum replica_role role, uint64_t term, uint64_t leader_id) {
    struct master *m = ctx;
    leader_gap_role_changes(&m->parts.gap, &m->lead);
    if (leader_role_changed(&m->lead, role, term, leader_id)) master_term_ended(m);
    agents_leader_changed(m->parts.agents);
    api_retry_held(m->api, clock_mono_ms());
}

static void master_become_current(struct master *m) {
    leader_become_current(&m->lead);
    struct state_counts counts;
    state_counts(m->lead.state, &counts);
    log_event(LOG_INFO, "leader_ready", "term=%" PRIu64 " index=%" PRIu64 " first_commit_ms=%" PRId64 " tasks=%" PRIu64,
              m->lead.term, state_applied_index(m->lead.state), m->lead.first_commit_ms, counts.tasks_live);
    master_term_ended(m);
    agents_current(m->parts.agents);
    notifier_term_began(m->parts.notifier);
}

/* Acts on an applied leader_started: this master's own makes it current, and another's has the new leader's
 * addresses. */
static void master_leader_applied(struct master *m, const struct command *command) {
    if (leader_is_first_command(&m->lead, command) && state_leader(m->lead.state)->term == m->lead.term &&
        m->lead.role == REPLICA_LEADER)
        master_become_current(m);
    agents_leader_changed(m->parts.agents);
    api_retry_held(m->api, clock_mono_ms());
}

/* ---- applying ---- */

static void effect_follow(struct master *m, const struct effect *e, bool repeated) {
    const struct task *task = e->task ? state_task(m->lead.state, e->task) : NULL;
    switch (e->type) {
    case EFFECT_LAUNCH:
        if (task) agents_send_launch(m->parts.agents, task);
        break;
    case EFFECT_KILL:
        if (task) agents_send_kill(m->parts.agents, task);
        break;
    case EFFECT_UPDATE:
        if (task && task->is_executor)
            sessions_executor_update(m->parts.sessions, task);
        else if (task && repeated)
            sessions_update_again(m->parts.sessions, task, clock_mono_ms());
        else if (task)
            sessions_update(m->parts.sessions, task);
        break;
    case EFFECT_ACK:
        if (e->framework_id) {
            agents_send_ack(m->parts.agents, e->agent, e->framework_id, e->task_id, e->launch, e->uuid);
        } else if (task) {
            const struct framework *f = state_framework(m->lead.state, task->framework);
            if (f) agents_send_ack(m->parts.agents, task->agent, f->id, task->id, task->launch, e->uuid);
        }
        break;
    case EFFECT_FRAMEWORK_REMOVED:
        sessions_end(m->parts.sessions, e->framework, NULL);
        offers_drop_framework(m->parts.offers, e->framework);
        frameworks_sweep(&m->frameworks, e->framework);
        break;
    case EFFECT_AGENT_CHANGED: {
        const struct agent *agent = state_agent(m->lead.state, e->agent);
        if (agent && agent->status == AGENT_GONE_STATUS) agents_gone(m->parts.agents, e->agent);
        if (!agent || agent->status == AGENT_FORGOTTEN_STATUS) agents_forgotten(m->parts.agents, e->agent);
        break;
    }
    case EFFECT_AGENT_LOST:
        sessions_agent_lost(m->parts.sessions, e->agent);
        break;
    case EFFECT_KILLING:
        if (task && !task->is_executor) sessions_killing(m->parts.sessions, task);
        break;
    case EFFECT_VOLUMES_CHANGED:
        agents_volumes_changed(m->parts.agents, e->agent);
        break;
    case EFFECT_BLOCKS_CHANGED:
        agents_blocks_changed(m->parts.agents, e->agent);
        break;
    case EFFECT_FRAMEWORK_CHANGED:
    case EFFECT_RESOURCES_FREED:
        break;
    }
}

static void master_follow_effects(struct master *m, const struct command *command) {
    bool repeated = command->type == COMMAND_task_report && m->outcome.code == OUTCOME_NO_CHANGE;
    if (!m->lead.current) return;
    if (command->type == COMMAND_task_report) {
        m->parts.tallies.reports++;
        m->parts.tallies.reports_invalid += m->outcome.code != OUTCOME_OK && !repeated;
    }
    agents_applied(m->parts.agents, &m->effects);
    if (command->type == COMMAND_batch_change && command->message->batch_change->has_time_limit_ms &&
        m->outcome.code == OUTCOME_OK)
        agents_time_limits_changed(m->parts.agents);
    for (size_t i = 0; i < m->effects.count; i++)
        effect_follow(m, &m->effects.items[i], repeated);
}

static void master_fatal(void *ctx, int exit_status, const char *why) {
    struct master *m = ctx;
    (void)why; /* it has been logged */
    m->process.on_fatal(m->process.ctx,
                        exit_status); /* fail-stop: nothing may be written, answered or voted after this */
}

static void master_event(void *ctx, const struct cluster_event *event) {
    struct master_parts *parts = ctx;
    event_ring_add(&parts->events, event);
    if (parts->lead->current) parts->tallies.events[event->type]++;
}

/* The specifications of a command are prepared in slices, so that applying it is short. */
static int master_admit(void *ctx, const uint8_t *data, size_t len, struct err *err) {
    struct master *m = ctx;
    if (!m->preparing) {
        int rc = state_admit(m->lead.state, m->admitted, data, len, err);
        struct prepared_puts *begun =
            rc ? NULL : prepared_puts_of(m->lead.state, command_batch_last(m->admitted)->message);
        if (!begun) return rc;
        queue_push(&m->prepared, &begun->link);
    }
    struct prepared_puts *last = QUEUE_ENTRY(m->prepared.prev, struct prepared_puts, link);
    uint64_t until_us = clock_mono_us() + PREPARE_SLICE_US;
    while ((m->preparing = prepared_puts_step(last)))
        if (clock_mono_us() >= until_us) return ERR_BUSY;
    return 0;
}

static struct prepared_puts *prepared_take(struct master *m) {
    struct prepared_puts *first = QUEUE_ENTRY(m->prepared.next, struct prepared_puts, link);
    queue_remove(&first->link);
    return first;
}

static int command_apply(struct master *m, struct position at, const struct command *command, struct err *err) {
    if (!command_is_prepared(command->message))
        return state_apply(m->lead.state, at.index, at.n, command, &m->outcome, &m->effects, err);
    struct prepared_puts *prepared = prepared_take(m);
    int rc = state_apply_prepared(m->lead.state, at.index, at.n, command, prepared, &m->outcome, &m->effects, err);
    prepared_puts_free(prepared);
    return rc;
}

static void master_apply(void *ctx, uint64_t term, struct position at, const uint8_t *data, size_t len, void *ticket) {
    struct master *m = ctx;
    const struct command *command = command_batch_next(m->admitted);
    CHECK(command->data == data && command->len == len);
    (void)term; /* decides nothing: the leader's own command carries it */
    struct err err = {0};
    uint64_t leader_before = state_leader(m->lead.state)->index;
    leader_gap_command(&m->parts.gap, m->lead.state, command);
    event_watch_before(&m->watch, m->lead.state, command->message);
    int rc = command_apply(m, at, command, &err);
    if (rc) {
        log_event(LOG_ERROR, "apply_refused", "index=%" PRIu64 ".%" PRIu32 " why=%s", at.index, at.n, err.text);
        master_fatal(m, 4, err.text);
    }
    m->parts.applied.commands++;
    event_watch_after(&m->watch, m->lead.state, at.index, at.n, command->message, &m->outcome);
    if (m->watch.rebooted && m->outcome.code == OUTCOME_OK)
        notifier_agent_rebooted(m->parts.notifier, m->outcome.agent);
    reader_applied(m->parts.reader, at, data, len);
    if (m->api) api_applied(m->api);
    pool_follow(m->pool, &m->effects);
    planner_follow(planning_planner(m->parts.planning));
    batch_queue_follow(offers_queue(m->parts.offers));
    if (state_leader(m->lead.state)->index != leader_before) master_leader_applied(m, command);
    master_follow_effects(m, command);
    if (ticket) leader_proposed(&m->lead, ticket, 0, &m->outcome);
}

static void master_entry_applied(void *ctx, uint64_t index) {
    struct master *m = ctx;
    struct hash128 hash = state_hash(m->lead.state);
    command_batch_clear(m->admitted);
    applied_hash_note(&m->parts.applied, index, hash);
    event_ring_reach(&m->parts.events, index);
    archiver_applied(&m->parts.archiver, index);
    reader_entry_applied(m->parts.reader, index, hash);
    if (!m->lead.current) return; /* a follower catches up at its tick */
    planning_wake(m->parts.planning);
    offers_wake(m->parts.offers);
}

static bool master_hash_at(void *ctx, uint64_t index, uint8_t ret[16]) {
    const struct master *m = ctx;
    struct hash128 hash;
    if (!applied_hash_at(&m->parts.applied, index, &hash)) return false;
    store_u64(ret, hash.lo);
    store_u64(ret + 8, hash.hi);
    return true;
}

static void master_dropped(void *ctx, void *ticket) {
    struct master *m = ctx;
    leader_proposed(&m->lead, ticket, ERR_UNKNOWN_OUTCOME, NULL);
}

static void master_note(void *ctx, uint64_t id, const uint8_t *data, size_t len) {
    struct master *m = ctx;
    if (backups_note_take(m->parts.backups, id, data, len)) return;
    if (master_zones_receive(&m->master_zones, id, data, len)) return;
    if (drills_note_take(m->parts.drills, data, len)) return;
    if (host_channel_note_take(m->parts.hosts, id, data, len)) return;
    if (cert_rotation_note_take(&m->parts, id, data, len)) return;
    if (notifier_note_take(m->parts.notifier, id, data, len)) return;
    if (repair_report_receive(&m->lead, id, data, len)) return;
    if (!agents_note_take(m->parts.agents, id, data, len)) keyring_note_take(m->lead.keyring, id, data, len);
}

static void master_repaired(void *ctx, const char *file, const char *damage) {
    struct master *m = ctx;
    scrub_repaired(m->parts.scrub, file, damage);
}

static void master_snapshot_begin(void *ctx) {
    struct master *m = ctx;
    archiver_snapshot_begins(&m->parts.archiver);
    reader_walk_yield(m->parts.reader);
    state_snapshot_begin(m->lead.state);
}

static int master_snapshot_more(void *ctx, size_t bytes, struct buf *ret, bool *ret_end) {
    return state_snapshot_more(((struct master *)ctx)->lead.state, bytes, ret, ret_end);
}

static void master_snapshot_end(void *ctx) {
    state_snapshot_end(((struct master *)ctx)->lead.state);
}

static void *master_loader_open(void *ctx) {
    (void)ctx;
    return state_loader_new();
}

static int master_loader_data(void *loader, const uint8_t *data, size_t len, struct err *err) {
    return state_loader_data(loader, data, len, err);
}

static int master_loader_end(void *loader, struct err *err) {
    return state_loader_end(loader, err);
}

static void master_loader_free(void *loader) {
    state_loader_free(loader);
}

static bool master_loader_term(const void *loader, uint64_t *ret_term, uint64_t *ret_index, uint64_t *ret_leader) {
    const struct leader_record *leader = state_loader_leader(loader);
    *ret_term = leader->term;
    *ret_index = leader->index;
    *ret_leader = leader->node;
    return leader->index != 0;
}

static void master_loaded(void *ctx, void *loader) {
    struct master *m = ctx;
    reader_state_replaced(m->parts.reader);
    state_loader_swap(loader, m->lead.state);
    pool_state_replaced(m->pool);
    planner_state_replaced(planning_planner(m->parts.planning));
    applied_forget(&m->parts.applied);
    event_ring_restart(&m->parts.events, state_applied_index(m->lead.state));
    master_entry_applied(m, state_applied_index(m->lead.state));
    agents_leader_changed(m->parts.agents); /* the snapshot may be the first to say where the leader listens */
    api_retry_held(m->api, clock_mono_ms());
}

/* ---- stopping ---- */

static void hand_over_done(void *ctx, int status, const char *why) {
    struct master *m = ctx;
    (void)status, (void)why; /* the replica logs them */
    m->handed_over = true;
    m->stop_ms = clock_mono_ms();
    api_retry_held(m->api, m->stop_ms);
}

/* A leader that must stop hands over first. Then it stays until it knows the new leader, to redirect held requests.
 * Each of the two takes an election timeout at most. */
static void master_stop_step(struct master *m, uint64_t now_ms) {
    const struct replica_change change = {.type = REPLICA_TRANSFER, .cause = ELECTION_SHUTDOWN};
    struct err err;
    bool late = now_ms - m->stop_ms > replica_election_ms(m->lead.replica) + REPLICA_DRAIN_MS;
    if (m->lead.role != REPLICA_LEADER && !m->handed_over) {
        m->handed_over = true; /* we never led, or do no longer */
        m->stop_ms = now_ms;
    }
    if (!m->handed_over) {
        int rc = replica_handing_over(m->lead.replica) ? 0
                                                       : replica_change(m->lead.replica, &change, hand_over_done, m,
                                                                        &err); /* ERR_BUSY: again in a moment */
        if (rc == 0 || (rc == ERR_BUSY && !late)) return;
        log_event(LOG_WARN, "stopping_as_leader", "why=\"%s\"", err.text);
        m->may_end = true;
    } else if (late || (now_ms - m->stop_ms >= MASTER_LINGER_MS && leader_known(&m->lead, NULL, NULL))) {
        m->may_end = true;
    }
}

void master_stop(struct master *m) {
    if (m->stopping || m->lead.role != REPLICA_LEADER) m->may_end = true; /* a second order does not wait */
    if (m->stopping) return;
    m->stopping = true;
    m->stop_ms = clock_mono_ms();
    gap_observer_announce_stop(&m->lead, m->stop_ms);
    if (!m->may_end) master_stop_step(m, m->stop_ms);
}

bool master_may_end(const struct master *m) {
    return m->may_end;
}

int master_listen_also(struct master *m, const struct address *address, struct err *err) {
    return api_listen_also(m->api, address, err);
}

int master_listen_local(struct master *m, const char *path, struct err *err) {
    return api_listen_local(m->api, path, err);
}

bool master_checks_access(const struct master *m) {
    return !access_ready(&m->parts) || access_checked(&m->lead);
}

void master_addresses(const struct master *m, char *ret, size_t size) {
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *others[REPLICA_MEMBERS_MAX];
    const char *own = m->lead.config->http_advertise;
    size_t n = members_https(&m->lead, views, others), len = (size_t)snprintf(ret, size, "%s", own);
    for (size_t i = 0; i < n && len < size; i++)
        if (strcmp(others[i], own) != 0) len += (size_t)snprintf(ret + len, size - len, ",%s", others[i]);
}

const struct leader *master_leader(const struct master *m) {
    return &m->lead;
}

/* ---- time ---- */

static void master_keep_snapshot(struct master *m, uint64_t now_ms) {
    struct replica_status r;
    if (!kept_snapshot_looks(&m->parts.kept, now_ms)) return;
    replica_status(m->lead.replica, &r);
    kept_snapshot_follow(&m->parts.kept, m->parts.loop, r.snapshot_index);
}

static void master_keep_certificate(struct master *m, uint64_t now_ms, bool now) {
    const char *names = m->parts.freshness.ever ? state_config(m->lead.state)->http_names : NULL;
    m->parts.issuer.clock_agreed = replica_clock_agreed(m->lead.replica, clock_wall_ms());
    bool changed = issuer_tick(&m->parts.issuer, m->lead.config, names, now_ms, now);
    tls_poll(m->parts.tls, now_ms, now || changed);
}

static void master_check_exposure(struct master *m) {
    bool open = state_config(m->lead.state)->open && !state_access_on(m->lead.state);
    if (open || !m->parts.freshness.ever || !exposure_needs_open(m->lead.config)) return;
    log_event(LOG_ERROR, "not_open",
              EXPOSURE_REFUSAL ". To allow unauthenticated access to a cluster without users, start it with its "
                               "previous settings and run conclave config set open 1");
    master_fatal(m, EXIT_USAGE, EXPOSURE_REFUSAL);
}

/* The steps of a tick. Each returns whether it is to be called once more. */

static bool tick_leadership(struct master *m, uint64_t now_ms) {
    replica_clock_follow(m->lead.replica, now_ms);
    leader_tick(&m->lead, now_ms);
    leader_gap_tick(&m->parts.gap, &m->lead, now_ms);
    lag_note(&m->parts.applied.lag, state_applied_index(m->lead.state), now_ms);
    api_retry_held(m->api, now_ms);
    return false;
}

static bool tick_agents(struct master *m, uint64_t now_ms) {
    return agents_tick_step(m->parts.agents, now_ms);
}

static bool tick_node(struct master *m, uint64_t now_ms) {
    struct master_parts *p = &m->parts;
    master_keep_certificate(m, now_ms, false);
    master_keep_snapshot(m, now_ms);
    keyring_tick(m->lead.keyring, now_ms);
    master_zones_tick(&m->lead, now_ms);
    repair_reports_tick(&m->lead, now_ms);
    archiver_tick(&p->archiver, now_ms);
    scrub_tick(p->scrub, now_ms);
    if (!m->stopping) eraser_tick(m->eraser, now_ms);
    capacity_tick(&p->capacity, m->lead.state, CAPACITY_PIECE);
    freshness_tick(&p->freshness, &m->lead, now_ms);
    return false;
}

static bool tick_api(struct master *m, uint64_t now_ms) {
    api_tick(m->api, now_ms);
    master_check_exposure(m);
    if (m->stopping) master_stop_step(m, clock_mono_ms());
    return false;
}

static bool tick_scheduling(struct master *m, uint64_t now_ms) {
    struct master_parts *p = &m->parts;
    planning_tick(p->planning, now_ms);
    pool_input_waits(m->pool, net_input_waits(p->net));
    offers_tick(p->offers, now_ms);
    notifier_tick(p->notifier, now_ms);
    drills_tick(p->drills);
    host_channel_tick(p->hosts, now_ms);
    return false;
}

static bool tick_streams(struct master *m, uint64_t now_ms) {
    if (!m->lead.current) return false;
    sessions_tick(m->parts.sessions, now_ms);
    inverse_offers_tick(m->parts.inverse_offers, now_ms);
    return false;
}

static bool tick_proposals(struct master *m, uint64_t now_ms) {
    if (!m->lead.current) return false;
    region_seed_tick(&m->region_seed, &m->lead, now_ms);
    chosen_timeout_tick(&m->chosen_timeout, &m->lead, now_ms);
    if (members_tick(m->parts.members, now_ms)) agents_members_changed(m->parts.agents);
    frameworks_tick(&m->frameworks);
    backups_tick(m->parts.backups, now_ms);
    sites_tick(m->parts.sites, now_ms);
    operations_tick(m->parts.operations, now_ms);
    return false;
}

bool master_tick(struct master *m, uint64_t now_ms) {
    static bool (*const steps[])(struct master *, uint64_t) = {tick_leadership, tick_agents,  tick_node,     tick_api,
                                                               tick_scheduling, tick_streams, tick_proposals};
    uint64_t until_us = clock_mono_us() + TICK_SLICE_US;
    if (m->tick_step == 0) m->tick_ms = now_ms;
    do {
        if (!steps[m->tick_step](m, m->tick_ms)) m->tick_step = (m->tick_step + 1) % (sizeof steps / sizeof *steps);
    } while (m->tick_step != 0 && clock_mono_us() < until_us);
    return m->tick_step != 0;
}

void master_reload(struct master *m) {
    master_keep_certificate(m, clock_mono_ms(), true);
}

/* ---- opening and closing ---- */

static int open_tls(struct master *m, struct err *err) {
    const struct master_config *c = m->lead.config;
    struct tls_identity self = {.role = TLS_MASTER, .node = c->replica.node_id};
    memcpy(self.cluster_id, c->replica.cluster_id, sizeof self.cluster_id);
    int rc = issuer_open(&m->parts.issuer, c, err);
    if (rc == 0) rc = tls_open(&c->tls, &self, &m->parts.tls, err);
    if (rc == 0 && !m->parts.tls)
        log_event(LOG_WARN, "no_tls",
                  "cluster connections do not use TLS, so anyone with network access can impersonate a master or "
                  "agent: use a trusted network, or set --tls-ca, --tls-cert and --tls-key");
    return rc;
}

static void master_alarms(void *ctx, struct alarms *ret) {
    api_alarms_of(((const struct master *)ctx)->api, ret);
}

static void masters_poll(void *ctx, void (*done)(void *done_ctx, const struct views *views), void *done_ctx) {
    api_masters_poll(((const struct master *)ctx)->api, done, done_ctx);
}

/* Opens lower layers first: offers use sessions and agents, which report changes to them. */
static int open_parts(struct master *m, struct err *err) {
    struct master_parts *p = &m->parts;
    int rc = members_new(&m->lead, &p->members);
    if (rc == 0) rc = sessions_new(&m->lead, p->loop, &p->sessions);
    if (rc) return err_set(err, rc, "out of memory");
    p->inverse_offers = inverse_offers_new(&m->lead, p->sessions);
    const struct agents_options links = {.loop = p->loop,
                                         .net = p->net,
                                         .tls = p->tls,
                                         .issuer = &p->issuer,
                                         .listen = &m->lead.config->link_listen,
                                         .links_max = p->shares.links};
    rc = agents_new(&m->lead, &links, &p->agents, err);
    if (rc == 0) agents_on_message(p->agents, sessions_message, p->sessions);
    if (rc) return rc;
    rc = offers_new(&m->lead, p->loop, p->sessions, p->agents, &p->offers);
    p->zones = zones_new();
    if (rc == 0) rc = planning_new(&m->lead, p->loop, p->agents, p->offers, p->zones, &p->planning);
    if (rc) return err_set(err, rc, "out of memory");
    const struct soft_sources soft = {.lead = &m->lead,
                                      .started_wall_ms = p->started_wall_ms,
                                      .sessions = p->sessions,
                                      .agents = p->agents,
                                      .offers = p->offers,
                                      .planning = p->planning};
    m->reads = reader_limits_default;
    if (p->shares.memory / 4 < m->reads.answers_bytes) m->reads.answers_bytes = p->shares.memory / 4;
    if (p->shares.memory / 8 < m->reads.spare_bytes) m->reads.spare_bytes = p->shares.memory / 8;
    rc = reader_new(p->loop, &soft, &m->reads, &p->reader);
    if (rc) return err_set(err, rc, "out of memory");
    m->pool = offers_pool(p->offers);
    m->lead.listener = offers_listener(p->offers);
    m->frameworks.lead = &m->lead;
    p->notifier = notifier_new(p, (struct alarm_sources){master_alarms, masters_poll, m});
    p->backups = backups_new(p);
    p->sites = sites_new(p);
    p->drills = drills_new((struct drill_host){p, m->process.kill, master_alarms, m});
    p->operations = operations_new(p);
    p->hosts = host_channel_new(p);
    return api_open(p, &m->api, err);
}

static int open_replica(struct master *m, struct err *err) {
    const struct replica_app app = {.ctx = m,
                                    .first_command = master_first_command,
                                    .admit = master_admit,
                                    .apply = master_apply,
                                    .entry_applied = master_entry_applied,
                                    .hash = master_hash_at,
                                    .dropped = master_dropped,
                                    .role_changed = master_role_changed,
                                    .snapshot_begin = master_snapshot_begin,
                                    .snapshot_more = master_snapshot_more,
                                    .snapshot_end = master_snapshot_end,
                                    .loader_open = master_loader_open,
                                    .loader_data = master_loader_data,
                                    .loader_end = master_loader_end,
                                    .loader_free = master_loader_free,
                                    .loader_term = master_loader_term,
                                    .loaded = master_loaded,
                                    .note = master_note,
                                    .repaired = master_repaired,
                                    .fatal = master_fatal};
    struct replica_config replica = m->lead.config->replica;
    replica.net = m->parts.net;
    replica.hash_kind = STATE_HASH_KIND;
    replica.tls = m->parts.tls;
    memcpy(replica.http, m->lead.config->http_advertise, sizeof replica.http);
    memcpy(replica.link, m->lead.config->link_advertise, sizeof replica.link);
    replica.program_level = level_max();
    replica.memory_bytes = m->parts.shares.memory;
    replica.waiting_bytes = m->parts.shares.waiting;
    if (!replica.snapshot_bytes) replica.snapshot_bytes = m->parts.shares.log;
    _Static_assert(sizeof replica.program_version >= VERSION_BYTES, "the whole version");
    (void)snprintf(replica.program_version, sizeof replica.program_version, "%s", conclave_version);
    return replica_open(m->parts.loop, &replica, &app, &m->lead.replica, err);
}

int master_open(const struct master_config *config, const struct master_process *process, uv_loop_t *loop,
                struct master **ret, struct err *err) {
    struct master *m = calloc(1, sizeof *m);
    if (!m || leader_init(&m->lead, config) || applied_init(&m->parts.applied))
        return err_set(err, ERR_NOMEM, "out of memory");
    struct master_parts *p = &m->parts;
    m->process = *process;
    p->loop = loop;
    p->lead = &m->lead;
    p->shares = process->shares;
    m->lead.stream_bytes = p->shares.streams;
    m->lead.history_bytes = p->shares.history;
    p->started_wall_ms = clock_wall_ms();
    kept_snapshot_init(&p->kept, config->replica.data_dir);
    event_ring_init(&p->events, p->shares.events);
    m->watch = (struct event_watch){.on_event = master_event, .ctx = p};
    m->lead.state = state_new();
    m->lead.keyring = keyring_new(&m->lead);
    m->lead.zones = &m->master_zones;
    m->lead.repairs = &m->repairs;
    p->scrub = scrub_new(p);
    m->eraser = eraser_new(p);
    m->admitted = command_batch_new();
    queue_init(&m->prepared);
    p->net = net_open(loop);
    if (!m->lead.state || !p->net) return err_set(err, ERR_NOMEM, "out of memory");
    int rc = net_pace(p->net, err);
    if (rc == 0) rc = open_tls(m, err);
    if (rc == 0) rc = open_parts(m, err);
    if (rc == 0) rc = open_replica(m, err);
    if (rc == 0) archiver_open(&p->archiver, &m->lead, loop);
    if (rc == 0) *ret = m;
    return rc;
}

static void on_net_closed(void *ctx) {
    struct master *m = ctx;
    m->closed(m->closed_ctx);
}

static void on_part_closed(void *ctx) {
    struct master *m = ctx;
    if (--m->closing == 0) net_close(m->parts.net, on_net_closed, m);
}

static void on_replica_closed(void *ctx) {
    struct master *m = ctx;
    m->closing = 2;
    api_close(m->api, on_part_closed, m);
    agents_close(m->parts.agents, on_part_closed, m);
}

/* The replica closes first, because its dropped proposals call back into the other parts. */
void master_close(struct master *m, void (*closed)(void *ctx), void *ctx) {
    m->closed = closed;
    m->closed_ctx = ctx;
    if (leader_step_down(&m->lead)) master_term_ended(m);
    api_stop(m->api);
    reader_close(m->parts.reader);
    sessions_close(m->parts.sessions);
    planning_close(m->parts.planning);
    offers_close(m->parts.offers);
    replica_close(m->lead.replica, on_replica_closed, m);
}

void master_free(struct master *m) {
    api_free(m->api);
    operations_free(m->parts.operations);
    host_channel_free(m->parts.hosts);
    notifier_free(m->parts.notifier);
    backups_free(m->parts.backups);
    sites_free(m->parts.sites);
    drills_free(m->parts.drills);
    inverse_offers_free(m->parts.inverse_offers);
    sessions_free(m->parts.sessions);
    planning_free(m->parts.planning);
    zones_free(m->parts.zones);
    offers_free(m->parts.offers);
    reader_free(m->parts.reader);
    members_free(m->parts.members);
    effects_done(&m->effects);
    while (!queue_empty(&m->prepared))
        prepared_puts_free(prepared_take(m));
    command_batch_free(m->admitted);
    tls_close(m->parts.tls);
    keyring_free(m->lead.keyring);
    issuer_done(&m->parts.issuer);
    state_free(m->lead.state);
    kept_snapshot_done(&m->parts.kept);
    scrub_free(m->parts.scrub);
    eraser_free(m->eraser);
    archiver_done(&m->parts.archiver);
    event_ring_done(&m->parts.events);
    applied_done(&m->parts.applied);
    capacity_done(&m->parts.capacity);
    leader_done(&m->lead);
    free(m);
}
