/* SPDX-License-Identifier: Apache-2.0
 * Figures for machines: one list, written as Prometheus text on /metrics and as flat JSON on /metrics/snapshot. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/process_usage.h"
#include "scheduler/agents/image_limits.h"
#include "scheduler/api/alarms.h"
#include "scheduler/api/api_quota.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"
#include "scheduler/api/metrics.h"
#include "scheduler/api/sites/site_metrics.h"
#include "scheduler/api/subscribers.h"
#include "scheduler/api/write_gate.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/scrub.h"
#include "scheduler/notify/grouping.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/maintenance.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/requests/idempotency.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/stacks.h"
#include "wire/prometheus.h"
#include "wire/resources_use.h"

#define NAME_BYTES 80 /* of a metric with its label, or of a key */

struct metrics { /* one of the two is NULL */
    struct buf *text;
    struct figures *keys;
};

/* `prometheus`, `type` and `help` are as in prometheus.h. `mesos` is the key in the snapshot. A name that is NULL is
 * left out there. */
static void put(const struct metrics *m, const char *prometheus, const char *mesos, const char *type, const char *help,
                double value) {
    if (m->text && prometheus) prometheus_put(m->text, prometheus, type, help, value);
    if (m->keys && mesos) figure_put(m->keys, mesos, value);
}

static void put_latency(const struct metrics *m, const char *name, const char *help, const struct latency *latency) {
    if (m->text) prometheus_put_latency(m->text, name, help, latency);
}

static void metrics_failover(const struct metrics *m, const struct replica_status *r) {
    int64_t sync_ms = 0, round_trip_ms = 0;
    for (const struct replica_peer_status *p = r->peers; p < r->peers + r->peer_count; p++) {
        if (p->id == r->node_id && p->sync_ms > 0) sync_ms = p->sync_ms;
        if (p->voter && p->round_trip_ms > round_trip_ms) round_trip_ms = p->round_trip_ms;
    }
    put(m, "conclave_log_sync_seconds", NULL, "gauge", "recent durable write latency in whole milliseconds",
        (double)sync_ms / 1000);
    put(m, "conclave_master_round_trip_seconds", NULL, "gauge", "highest recent round-trip time to a connected voter",
        (double)round_trip_ms / 1000);
}

/* Only the leader knows whether the followers store its entries. */
static void metrics_masters(const struct metrics *m, const struct replica_status *r) {
    unsigned failing = 0;
    if (r->role != REPLICA_LEADER) return;
    for (unsigned i = 0; i < r->health.count; i++)
        failing += !r->health.masters[i].works;
    put(m, "conclave_masters_failing", NULL, "gauge", "number of unhealthy masters; reported by the leader", failing);
    put(m, "conclave_masters_tolerance", NULL, "gauge",
        "number of voters that can fail without losing quorum; reported by the leader", r->health.tolerance);
}

static void metrics_replica(const struct metrics *m, const struct master_parts *parts) {
    struct replica_status r;
    replica_status(parts->lead->replica, &r);
    put(m, "conclave_leader", "master/elected", "gauge", "1 if this master is the active leader", parts->lead->current);
    put(m, "conclave_term", NULL, "gauge", "Raft term", (double)r.term);
    put(m, "conclave_commit_index", NULL, "gauge", "last committed entry", (double)r.commit_index);
    put(m, "conclave_applied_index", NULL, "gauge", "last applied entry", (double)r.applied_index);
    put(m, "conclave_snapshot_index", NULL, "gauge", "log index of the latest snapshot", (double)r.snapshot_index);
    put(m, "conclave_log_bytes", NULL, "gauge", "size of the log on disk", (double)r.log_bytes);
    put(m, "conclave_archive_bytes", NULL, "gauge", "size of the log archive", (double)parts->archiver.bytes);
    put(m, "conclave_disk_free_bytes", NULL, "gauge", "free space on the log's file system", (double)r.disk_free_bytes);
    put(m, "conclave_disk_reserve_bytes", NULL, "gauge", "free space threshold below which new work is rejected",
        (double)r.disk_soft_bytes);
    put(m, "conclave_disk_copy_on_write", NULL, "gauge", "1 if each log write allocates new disk space", r.disk_copies);
    put(m, "conclave_log_writes_total", NULL, "counter", "number of durable log writes", (double)r.writes);
    metrics_failover(m, &r);
    metrics_masters(m, &r);
    put(m, "conclave_pending_commands", NULL, "gauge", "proposals not yet applied", (double)r.pending_commands);
    put(m, "conclave_commands_applied_total", NULL, "counter", "commands applied", (double)parts->applied.commands);
    put(m, "conclave_proposals_total", NULL, "counter", "commands proposed by this master",
        (double)parts->lead->proposals);
    put(m, "conclave_proposals_dropped_total", NULL, "counter",
        "proposals with an unknown outcome because leadership was lost", (double)parts->lead->proposals_dropped);
}

static void metrics_scrub(const struct metrics *m, struct scrub *scrub) {
    struct scrub_status s;
    scrub_status(scrub, &s);
    put(m, "conclave_scrub_passes_total", NULL, "counter", "completed scrub passes", (double)s.passes);
    put(m, "conclave_scrub_read_bytes_total", NULL, "counter", "bytes read by scrubbing", (double)s.read_bytes);
    put(m, "conclave_scrub_repairs_total", NULL, "counter", "damaged files that were repaired or set aside",
        (double)s.repairs);
    put(m, "conclave_scrub_damaged_files", NULL, "gauge", "damaged files that are not repaired yet",
        s.log.damaged_files);
    put(m, "conclave_scrub_last_pass_timestamp_seconds", NULL, "gauge",
        "when the last scrub pass ended; 0 if none has since startup", (double)s.last_pass_wall_ms / 1000);
}

static void metrics_latencies(const struct metrics *m, struct replica *replica) {
    struct replica_latencies l;
    replica_latencies(replica, &l);
    put_latency(m, "conclave_log_fsync_duration_seconds", "durable log write latency", l.fsync);
    put(m, "conclave_log_fsync_p99_seconds", NULL, "gauge", "99th percentile of durable write latency since startup",
        l.fsync ? (double)latency_at(l.fsync, 990) / 1e6 : 0);
    put_latency(m, "conclave_commit_duration_seconds",
                "time from proposing a log entry until a quorum has stored it; reported by the leader", l.commit);
    put_latency(m, "conclave_election_duration_seconds", "time this master spent without a known leader", l.election);
    put_latency(m, "conclave_loop_gap_seconds", "interval between state thread ticks, normally 5 ms", l.loop_gap);
}

/* The state thread must never work for long at once: nothing else happens meanwhile, heartbeats neither. */
static void metrics_loop(void *ctx, const char *name, uint64_t value) {
    const struct metrics *m = ctx;
    if (!strcmp(name, "loop_slices"))
        put(m, "conclave_loop_turns_total", NULL, "counter", "state thread loop iterations", (double)value);
    if (!strcmp(name, "loop_slice_max_us"))
        put(m, "conclave_loop_cpu_max_seconds", NULL, "gauge", "maximum CPU time used by one state thread iteration",
            (double)value / 1e6);
    if (!strcmp(name, "loop_slices_over_10ms"))
        put(m, "conclave_loop_long_turns_total", NULL, "counter",
            "state thread iterations that used more than 10 ms of CPU time", (double)value);
}

static void metrics_maintenance(const struct metrics *m, const struct state *state) {
    uint32_t waiting = 0, down = 0;
    for (const struct maintenance *machine = NULL; (machine = state_maintenance_after(state, machine));)
        *(machine->down ? &down : &waiting) += 1;
    put(m, "conclave_maintenance_machines{phase=\"scheduled\"}", NULL, "gauge",
        "machines in the maintenance schedule, by state", waiting);
    put(m, "conclave_maintenance_machines{phase=\"down\"}", NULL, NULL, NULL, down);
}

static void metrics_clients(const struct metrics *m, const struct master_parts *parts, const struct state_counts *c) {
    put(m, "conclave_agents{status=\"active\"}", NULL, "gauge", "agents by status", c->agents_active);
    put(m, "conclave_agents{status=\"unreachable\"}", "master/slaves_unreachable", NULL, NULL, c->agents_unreachable);
    put(m, "conclave_agents{status=\"gone\"}", NULL, NULL, NULL, c->agents_gone);
    put(m, "conclave_agents_connected", "master/slaves_connected", "gauge", "agents with an established connection",
        agents_here_count(parts->agents));
    put(m, "conclave_agents_indirect", NULL, "gauge", "agents that can reach a follower but not the leader",
        agents_reach(parts->agents).indirect);
    put(m, "conclave_agents_stalled", NULL, "gauge",
        "number of stalled agents, which are reachable but not working correctly", agents_reach(parts->agents).stalled);
    put(m, "conclave_agents_braked", NULL, "gauge",
        "unresponsive agents not marked as unreachable because the brake is engaged",
        agents_reach(parts->agents).braked);
    put(m, "conclave_leases", NULL, "gauge", "number of exclusive service copies that are potentially running",
        (double)state_lock_count(parts->lead->state));
    put(m, "conclave_leases_granted_total", NULL, "counter", "leases that this master has granted or renewed",
        (double)agents_leases(parts->agents).granted);
    put(m, "conclave_leases_ended_total", NULL, "counter", "lease expirations detected by this master",
        (double)agents_leases(parts->agents).ended);
    put(m, "conclave_agents_shut_down", NULL, "gauge",
        "agents whose hosts are shutting down or still offline after a shutdown",
        agents_census(parts->agents)->shut_down);
    metrics_maintenance(m, parts->lead->state);
    put(m, "conclave_frameworks{status=\"connected\"}", NULL, "gauge", "frameworks by status", c->frameworks_connected);
    put(m, "conclave_frameworks{status=\"disconnected\"}", NULL, NULL, NULL, c->frameworks_disconnected);
    put(m, "conclave_streams", NULL, "gauge", "live event streams", sessions_count(parts->sessions));
    put(m, "conclave_events_sent_total", NULL, "counter", "events written to streams",
        (double)sessions_events_sent(parts->sessions));
    put(m, "conclave_offers", "master/outstanding_offers", "gauge", "outstanding offers",
        (double)offers_outstanding(parts->offers));
}

static void metrics_pool(const struct metrics *m, const struct master_parts *parts) {
    const struct pool_figures pool = pool_figures(offers_pool(parts->offers));
    put(m, "conclave_pool_leaves{state=\"hungry\"}", NULL, "gauge",
        "number of framework role subscriptions, by offer state", (double)pool.active);
    put(m, "conclave_pool_leaves{state=\"sated\"}", NULL, NULL, NULL, (double)pool.declining);
    put(m, "conclave_pool_leaves{state=\"silent\"}", NULL, NULL, NULL, (double)pool.unresponsive);
    put(m, "conclave_pool_held_agents", NULL, "gauge", "agents that are reserved for large tasks",
        (double)pool.reserved_machines);
    put(m, "conclave_pool_rooms", NULL, "gauge", "resource reservations held for replacement service copies",
        (double)pool.slot_reservations);
    put(m, "conclave_pool_fair_share_evictions_total", NULL, "counter",
        "tasks of elastic batches that this master has evicted for another role's fair share",
        (double)pool.share_evictions);
    put(m, "conclave_pool_repairs_total", NULL, "counter",
        "missed offers and task launches detected by the periodic scheduler audit", (double)pool.repairs);
}

static void metrics_tasks(const struct metrics *m, const struct state_counts *c) {
    static const struct {
        uint32_t state;
        const char *name;
    } live[] = {{TASK_STAGING, "staging"},
                {TASK_STARTING, "starting"},
                {TASK_RUNNING, "running"},
                {TASK_KILLING, "killing"},
                {TASK_UNREACHABLE, "unreachable"}},
      ended[] = {{TASK_FINISHED, "finished"}, {TASK_FAILED, "failed"},
                 {TASK_KILLED, "killed"},     {TASK_LOST, "lost"},
                 {TASK_ERROR, "error"},       {TASK_DROPPED, "dropped"},
                 {TASK_GONE, "gone"},         {TASK_GONE_BY_OPERATOR, "gone_by_operator"}};
    char name[NAME_BYTES], key[NAME_BYTES];
    put(m, "conclave_state_bytes", NULL, "gauge", "size of the cluster state, limited by state_bytes",
        (double)c->bytes);
    put(m, "conclave_tasks_live", NULL, "gauge", "number of tasks that have not completed", (double)c->tasks_live);
    for (size_t i = 0; i < sizeof live / sizeof *live; i++) {
        (void)snprintf(name, sizeof name, "conclave_tasks{state=\"%s\"}", live[i].name);
        (void)snprintf(key, sizeof key, "master/tasks_%s", live[i].name);
        put(m, name, key, i ? NULL : "gauge", "live tasks by state", (double)c->tasks_now[live[i].state]);
    }
    for (size_t i = 0; i < sizeof ended / sizeof *ended; i++) {
        (void)snprintf(name, sizeof name, "conclave_tasks_ended_total{state=\"%s\"}", ended[i].name);
        (void)snprintf(key, sizeof key, "master/tasks_%s", ended[i].name);
        put(m, name, key, i ? NULL : "counter", "terminated tasks by state", (double)c->tasks_ever[ended[i].state]);
    }
}

static void metrics_stacks(const struct metrics *m, const struct state *state) {
    uint32_t deploying = 0, failed = 0, removed = 0;
    for (const struct stack_record *s = NULL; m->text && (s = state_stack_next(state, s ? s->number : 0));) {
        deploying += revision_in_progress(stack_latest(s));
        failed += !s->removed_wall_ms && stack_latest(s)->status == REVISION_FAILED;
        removed += s->removed_wall_ms != 0;
    }
    put(m, "conclave_stacks_deploying", NULL, "gauge", "stacks with a deployment or rollback in progress", deploying);
    put(m, "conclave_stacks_failed", NULL, "gauge", "stacks whose latest revision has failed", failed);
    put(m, "conclave_stacks_removed", NULL, "gauge", "removed stacks that can still be restored", removed);
}

struct batch_sums {
    uint32_t phases[BATCH_CANCELLED + 1];
    uint64_t waiting, running, elastic, succeeded, failed, failures, evictions, losses, input_bytes;
};

static struct batch_sums batches_sum(const struct state *state) {
    struct batch_sums s = {.waiting = 0};
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));) {
        if (b->removed) continue;
        s.phases[batch_phase(b)]++;
        s.waiting += batch_has_ended(b) ? 0 : batch_waiting(b);
        s.running += b->running;
        s.elastic += b->elastic ? b->running : 0;
        s.succeeded += b->succeeded;
        s.failed += b->failed;
        s.failures += b->failures;
        s.evictions += b->evictions;
        s.losses += b->losses;
        s.input_bytes += b->input_bytes;
    }
    return s;
}

/* All are gauges, because a batch that is removed takes its counts along. */
static void metrics_batches(const struct metrics *m, const struct state *state) {
    if (!m->text) return;
    const struct batch_sums s = batches_sum(state);
    for (enum batch_phase phase = BATCH_RECEIVING; phase <= BATCH_CANCELLED; phase++) {
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof name, "conclave_batches{phase=\"%s\"}", batch_phase_name(phase));
        put(m, name, NULL, phase == BATCH_RECEIVING ? "gauge" : NULL, "batches by phase", s.phases[phase]);
    }
    put(m, "conclave_batch_tasks{state=\"waiting\"}", NULL, "gauge", "tasks in retained batches, by state",
        (double)s.waiting);
    put(m, "conclave_batch_tasks{state=\"running\"}", NULL, NULL, NULL, (double)s.running);
    put(m, "conclave_batch_tasks{state=\"succeeded\"}", NULL, NULL, NULL, (double)s.succeeded);
    put(m, "conclave_batch_tasks{state=\"failed\"}", NULL, NULL, NULL, (double)s.failed);
    put(m, "conclave_batch_attempts{end=\"failed\"}", NULL, "gauge", "unsuccessful task attempts in retained batches",
        (double)s.failures);
    put(m, "conclave_batch_attempts{end=\"evicted\"}", NULL, NULL, NULL, (double)s.evictions);
    put(m, "conclave_batch_attempts{end=\"lost\"}", NULL, NULL, NULL, (double)s.losses);
    put(m, "conclave_batch_elastic_tasks", NULL, "gauge", "running tasks of elastic batches", (double)s.elastic);
    put(m, "conclave_batch_input_bytes", NULL, "gauge", "size of the batch input stored in the cluster state",
        (double)s.input_bytes);
}

/* Prometheus wants bytes where Mesos has MB. */
static void metrics_sum(const struct metrics *m, const char *metric, const char *help, const struct resources *sum) {
    char text[NAME_BYTES];
    const char *name;
    int64_t milli;
    for (uint32_t i = 0; (name = resources_figure(sum, i, &milli)) != NULL; i++) {
        double whole = (double)milli / 1000;
        (void)snprintf(text, sizeof text, "%s{name=\"%s\"}", metric, name);
        put(m, text, NULL, i ? NULL : "gauge", help, whole * (double)resources_base_units(name));
    }
}

/* The capacity as 5b80e55 told it: the four usual figures, with the unit in the names of those in MB. */
static void metrics_former_total(const struct metrics *m, const struct resources *total) {
    char text[NAME_BYTES];
    int64_t milli;
    for (uint32_t i = 0; i < 4; i++) {
        const char *name = resources_figure(total, i, &milli);
        (void)snprintf(text, sizeof text, "conclave_resources_total{name=\"%s%s\"}", name,
                       resources_base_units(name) > 1 ? "_mb" : "");
        put(m, text, NULL, i ? NULL : "gauge", "total resources of active agents", (double)milli / 1000);
    }
}

static void metrics_resources(const struct metrics *m, struct master_parts *parts) {
    struct capacity *c = &parts->capacity;
    capacity_refresh(c, parts->lead->state, CAPACITY_PIECE);
    if (!c->known) return;
    metrics_sum(m, "conclave_resources_capacity", "total resources of active agents; mem and disk in bytes", &c->total);
    metrics_sum(m, "conclave_resources_used", "resources allocated to tasks", &c->used);
    metrics_sum(m, "conclave_resources_reserved", "resources reserved for roles, whether used or not", &c->reserved);
    put(m, "conclave_operations_unacknowledged", NULL, "gauge", "operations awaiting framework acknowledgment",
        (double)state_operation_count(parts->lead->state));
    metrics_former_total(m, &c->total);
    if (m->keys) figures_put_resources(m->keys, "master", &c->total, &c->used);
}

static void metrics_networks(const struct metrics *m, const struct master_parts *parts) {
    const struct network_counts n = state_network_counts(parts->lead->state);
    put(m, "conclave_network_blocks", NULL, "gauge", "network_pool blocks allocated to machines", (double)n.blocks);
    put(m, "conclave_network_blocks_max", NULL, "gauge", "blocks in network_pool", (double)n.blocks_max);
    put(m, "conclave_network_services", NULL, "gauge", "allocated virtual addresses", (double)n.services);
    put(m, "conclave_network_copies", NULL, "gauge", "number of service copies with an assigned IP address",
        (double)n.copies);
    put(m, "conclave_network_encryption", NULL, "gauge", "value of the encryption setting",
        state_config(parts->lead->state)->encryption);
    put(m, "conclave_network_sent_bytes_total", NULL, "counter", "network updates sent to agents",
        (double)agents_network_bytes_sent(parts->agents));
}

static void metrics_images(const struct metrics *m, struct agents *agents, bool limits) {
    const char *metric = limits ? "conclave_role_image_limit_bytes" : "conclave_role_image_bytes";
    size_t count;
    const struct image_usage *rows = agents_image_usage(agents, &count);
    if (!m->text) return;
    prometheus_put_head(m->text, metric, "gauge",
                        limits ? "image storage limit of a role on its fullest agent; reported by the leader"
                               : "size of a role's pushed images on its fullest agent; reported by the leader");
    for (size_t i = 0; i < count; i++) {
        (void)buf_printf(m->text, "%s{role=\"", metric);
        for (const char *at = rows[i].role; *at; at++) {
            if (*at == '"') (void)buf_append_byte(m->text, '\\');
            (void)buf_append_byte(m->text, (uint8_t)*at);
        }
        (void)buf_printf(m->text, "\"} %" PRIu64 "\n", limits ? rows[i].limit_bytes : rows[i].bytes);
    }
}

static void metrics_secrets(const struct metrics *m, const struct leader *lead) {
    put(m, "conclave_secret_versions", NULL, "gauge", "number of stored secret and config versions",
        (double)state_secret_count(lead->state));
    put(m, "conclave_secret_versions_lost", NULL, "gauge",
        "secret and config versions that this master has no key to decrypt",
        (double)secrets_lost(lead->state, keyring_keys(lead->keyring), NULL));
}

static void metrics_tls(const struct metrics *m, const struct master_parts *parts) {
    struct tls_stats t;
    put(m, "conclave_tls", NULL, "gauge", "1 if master and agent connections use TLS", parts->tls != NULL);
    if (!parts->tls) return;
    tls_stats(parts->tls, &t);
    put(m, "conclave_tls_expires_seconds", NULL, "gauge", "seconds until the certificate or its CA expires",
        (double)t.expires_s);
    put(m, "conclave_tls_reloads_total", NULL, "counter", "successful certificate reloads", (double)t.reloads);
    put(m, "conclave_tls_reload_errors_total", NULL, "counter", "failed certificate reloads", (double)t.reload_errors);
    put(m, "conclave_tls_handshakes_total", NULL, "counter", "successful TLS handshakes", (double)t.handshakes);
    put(m, "conclave_tls_handshake_errors_total", NULL, "counter", "failed TLS handshakes", (double)t.handshake_errors);
    put(m, "conclave_tls_resumptions_total", NULL, "counter", "number of resumed agent TLS sessions",
        (double)t.resumptions);
}

static void metrics_http(const struct metrics *m, const struct call *call) {
    struct http_stats h;
    http_server_stats(call->server, &h);
    put(m, "conclave_http_requests_total", NULL, "counter", "requests dispatched to the API", (double)h.requests);
    put(m, "conclave_http_bad_requests_total", NULL, "counter", "requests rejected before reaching the API",
        (double)h.bad_requests);
    put(m, "conclave_http_denied_total", NULL, "counter", "requests denied for missing credentials or permissions",
        (double)call->parts->tallies.requests_refused);
    const struct idempotency_stats keys = idempotency_stats(call->lead->state);
    put(m, "conclave_idempotency_keys", NULL, "gauge", "stored idempotency keys", (double)keys.keys);
    put(m, "conclave_idempotency_evictions_total", NULL, "counter", "idempotency keys dropped early at a limit",
        (double)keys.evictions);
    put(m, "conclave_idempotent_resends_total", NULL, "counter", "resent changes that got their stored response",
        (double)call->parts->tallies.responses_repeated);
    put(m, "conclave_http_connections", NULL, "gauge", "open connections", h.connections);
    put(m, "conclave_http_streams_cut_total", NULL, "counter", "connections closed because the client read too slowly",
        (double)h.streams_cut);
    const struct write_gate_stats writes = write_gate_stats(call->modules->write_gate);
    put(m, "conclave_writes_waiting", NULL, "gauge", "write requests waiting for admission", (double)writes.waiting);
    put(m, "conclave_writes_rejected_total", NULL, "counter", "write requests that timed out waiting for admission",
        (double)writes.rejected);
    put(m, "conclave_agent_links", NULL, "gauge", "open agent connections, including standby connections",
        agents_links_count(call->parts->agents));
}

/* One sample a code, though many agents may have the same alarm. Without an alarm there is none. */
static void metrics_alarms(const struct metrics *m, const struct call *call) {
    struct alarms alarms = {0};
    bool first = true;
    api_alarms_collect(call, &alarms);
    for (unsigned i = 0; i < alarms.n; i++) {
        unsigned before = 0, count = 0;
        char name[NAME_BYTES];
        for (unsigned k = 0; k < alarms.n; k++) {
            bool same = !alarms.items[k].only_warns && strcmp(alarms.items[k].code, alarms.items[i].code) == 0;
            before += same && k < i;
            count += same;
        }
        if (before || alarms.items[i].only_warns) continue;
        (void)snprintf(name, sizeof name, "conclave_alarms{code=\"%s\"}", alarms.items[i].code);
        put(m, name, NULL, first ? "gauge" : NULL, "active alarms on this master; see conclave status for details",
            count);
        first = false;
    }
}

static void metrics_incidents(const struct metrics *m, const struct master_parts *parts) {
    struct grouping groups;
    struct incident incident;
    uint64_t active = 0, election_ms = 0;
    if (!m->text) return;
    incidents_group(parts->lead->state, &groups);
    for (size_t i = 0; i < groups.count; i++) {
        const struct incident_entry *e = groups.items[i].entry;
        if (groups.items[i].first == i && incident_collect(&groups, i, NULL, &incident)) active += incident.active;
        if (e->kind == INCIDENT_ELECTION) election_ms = incident_entry_duration(e, 0);
    }
    put(m, "conclave_incidents_active", NULL, "gauge", "unresolved incidents; see conclave incidents", (double)active);
    put(m, "conclave_last_leaderless_seconds", NULL, "gauge", "time without a leader before the last recorded election",
        (double)election_ms / 1000);
    put(m, "conclave_quorum_losses_total", NULL, "counter",
        "losses of quorum that this master has recorded as the leader",
        (double)parts->tallies.events[EVENT_quorum_lost]);
}

static void metrics_write(const struct metrics *m, const struct call *call) {
    struct master_parts *parts = call->parts;
    struct state_counts counts;
    state_counts(parts->lead->state, &counts);
    metrics_replica(m, parts);
    metrics_scrub(m, parts->scrub);
    metrics_latencies(m, parts->lead->replica);
    replica_counters(parts->lead->replica, metrics_loop, (void *)m);
    metrics_clients(m, parts, &counts);
    metrics_pool(m, parts);
    metrics_tasks(m, &counts);
    put(m, "conclave_services", NULL, "gauge", "number of services and jobs; see /metrics/services for details",
        (double)state_service_count(parts->lead->state));
    metrics_stacks(m, parts->lead->state);
    metrics_batches(m, parts->lead->state);
    metrics_resources(m, parts);
    metrics_networks(m, parts);
    metrics_images(m, parts->agents, false);
    metrics_images(m, parts->agents, true);
    metrics_secrets(m, parts->lead);
    metrics_tls(m, parts);
    metrics_http(m, call);
    metrics_alarms(m, call);
    metrics_incidents(m, parts);
}

static void own_metrics(const struct call *call) {
    struct buf body;
    struct process_usage usage;
    buf_init(&body, (1u << 20) + SITE_METRICS_BYTES_MAX);
    metrics_write(&(struct metrics){.text = &body}, call);
    site_metrics_write(call->parts->sites, &body);
    process_usage(&usage);
    prometheus_put_process(&body, &usage, call->parts->started_wall_ms);
    const struct http_field type = {"Content-Type", PROMETHEUS_CONTENT_TYPE};
    http_reply(call->x, 200, &type, 1, body.data, body.len);
    buf_done(&body);
}

/* ---- keys that only Mesos has ---- */

#define SUMMED_MAX 2000 /* offers or roles that one answer looks at */

/* Only the leader knows who is connected. */
static void figures_connections(struct figures *f, const struct master_parts *parts) {
    const struct state *state = parts->lead->state;
    struct state_counts c;
    const struct agents_census *census = agents_census(parts->agents);
    uint32_t connected = sessions_count(parts->sessions), known = 0;
    state_counts(state, &c);
    uint32_t here = census->here < c.agents_active ? census->here : c.agents_active; /* the census may be older */
    uint32_t active = census->taking_tasks < here ? census->taking_tasks : here;
    for (const struct framework *one = NULL; (one = state_framework_next(state, one ? one->number : 0));) {
        known += one->status != FRAMEWORK_REMOVED;
        connected += one->status == FRAMEWORK_INNER;
    }
    figure_put(f, "master/slaves_active", active);
    figure_put(f, "master/slaves_inactive", c.agents_active - active);
    figure_put(f, "master/slaves_disconnected", c.agents_active - here);
    figure_put(f, "master/frameworks_active", connected);
    figure_put(f, "master/frameworks_connected", connected);
    figure_put(f, "master/frameworks_inactive", known > connected ? known - connected : 0);
    figure_put(f, "master/frameworks_disconnected", known > connected ? known - connected : 0);
}

#define CALLS(name) (double)t->calls[MESOS__V1__SCHEDULER__CALL__TYPE__##name]

static void figures_tallies(struct figures *f, const struct tallies *t) {
    figure_put(f, "master/messages_launch_tasks", CALLS(ACCEPT));
    figure_put(f, "master/messages_decline_offers", CALLS(DECLINE));
    figure_put(f, "master/messages_kill_task", CALLS(KILL));
    figure_put(f, "master/messages_reconcile_tasks", CALLS(RECONCILE));
    figure_put(f, "master/messages_resource_request", CALLS(REQUEST));
    figure_put(f, "master/messages_revive_offers", CALLS(REVIVE));
    figure_put(f, "master/messages_suppress_offers", CALLS(SUPPRESS));
    figure_put(f, "master/messages_status_update_acknowledgement", CALLS(ACKNOWLEDGE));
    figure_put(f, "master/messages_unregister_framework", CALLS(TEARDOWN));
    figure_put(f, "master/messages_framework_to_executor", CALLS(MESSAGE));
    figure_put(f, "master/messages_reconcile_operations", CALLS(RECONCILE_OPERATIONS));
    figure_put(f, "master/messages_operation_status_update_acknowledgement", CALLS(ACKNOWLEDGE_OPERATION_STATUS));
    figure_put(f, "master/messages_register_framework", (double)t->subscribes_new);
    figure_put(f, "master/messages_reregister_framework", (double)t->subscribes_again);
    figure_put(f, "master/messages_status_update", (double)t->reports);
    figure_put(f, "master/valid_status_updates", (double)(t->reports - t->reports_invalid));
    figure_put(f, "master/invalid_status_updates", (double)t->reports_invalid);
    figure_put(f, "master/messages_unregister_slave", (double)t->events[EVENT_agent_left]);
    figure_put(f, "master/slave_removals/reason_unhealthy", (double)t->events[EVENT_agent_unreachable]);
    figure_put(f, "master/slave_registrations", (double)t->events[EVENT_agent_registered]);
    figure_put(f, "master/slave_reregistrations", (double)t->events[EVENT_agent_returned]);
    figure_put(f, "master/slave_unreachable_completed", (double)t->events[EVENT_agent_unreachable]);
    figure_put(f, "master/slave_removals", (double)(t->events[EVENT_agent_unreachable] + t->events[EVENT_agent_gone]));
}

static void figures_timer(struct figures *f, const char *name, const struct latency *l) {
    static const struct {
        const char *name;
        unsigned of_10000;
    } shares[] = {{"p50", 5000},  {"p90", 9000},   {"p95", 9500}, {"p99", 9900},
                  {"p999", 9990}, {"p9999", 9999}, {"max", 10000}};
    char key[NAME_BYTES];
    (void)snprintf(key, sizeof key, "%s/count", name);
    figure_put(f, key, (double)l->n);
    if (l->n == 0) return;
    figure_put(f, name, (double)l->last_us / 1000);
    (void)snprintf(key, sizeof key, "%s/min", name);
    figure_put(f, key, (double)l->min_us / 1000);
    for (size_t i = 0; i < sizeof shares / sizeof *shares; i++) {
        uint64_t us = latency_at_share(l, shares[i].of_10000, 10000);
        (void)snprintf(key, sizeof key, "%s/%s", name, shares[i].name);
        figure_put(f, key, (double)(us < l->max_us ? us : l->max_us) / 1000);
    }
}

/* Only the leader has offers. Beyond so many, their sum would hold the state thread, and the keys are left out. */
static void figures_taken(struct figures *f, const struct master_parts *parts) {
    const struct capacity *c = &parts->capacity;
    struct resources offered = {0};
    const char *name;
    int64_t milli;
    if (!parts->lead->current || !c->known || offers_outstanding(parts->offers) > SUMMED_MAX) return;
    for (const struct offer *o = NULL; (o = offers_from(parts->offers, o ? o->number + 1 : 0));)
        resources_sum_add(&offered, &o->resources);
    for (uint32_t i = 0; (name = resources_figure(&c->total, i, &milli)); i++) {
        char key[2 * NAME_BYTES];
        (void)snprintf(key, sizeof key, "allocator/mesos/resources/%s/offered_or_allocated", name);
        figure_put(f, key, (double)(resources_amount(&c->used, name) + resources_amount(&offered, name)) / 1000);
    }
    resources_done(&offered);
}

static void figures_shares(struct figures *f, const struct master_parts *parts) {
    const struct role *role = NULL;
    for (unsigned n = 0; parts->capacity.known && n < SUMMED_MAX; n++) {
        char key[STATE_ID_MAX + NAME_BYTES];
        role = state_role_next(parts->lead->state, role ? role->number : 0);
        if (!role) return;
        const struct resources_share share = resources_share(&role->used, &parts->capacity.total);
        (void)snprintf(key, sizeof key, "allocator/mesos/roles/%s/shares/dominant", role->name);
        figure_put(f, key, (double)share.part / (double)share.whole);
    }
}

static void figures_allocator(struct figures *f, const struct master_parts *parts) {
    const struct capacity *c = &parts->capacity;
    const char *name;
    int64_t milli;
    figure_put(f, "allocator/mesos/allocation_runs", (double)offers_rounds(parts->offers)->n);
    figures_timer(f, "allocator/mesos/allocation_run_ms", offers_rounds(parts->offers));
    for (uint32_t i = 0; c->known && (name = resources_figure(&c->total, i, &milli)); i++) {
        char key[2 * NAME_BYTES];
        (void)snprintf(key, sizeof key, "allocator/mesos/resources/%s/total", name);
        figure_put(f, key, (double)milli / 1000);
    }
}

/* The replicated log does the work of Mesos' registrar. */
static void figures_registrar(struct figures *f, const struct master_parts *parts) {
    struct replica_status r;
    struct replica_latencies l;
    struct state_counts c;
    struct member_view members[REPLICA_MEMBERS_MAX];
    replica_status(parts->lead->replica, &r);
    replica_latencies(parts->lead->replica, &l);
    state_counts(parts->lead->state, &c);
    figure_put(f, "registrar/log/recovered", parts->applied.entry != 0);
    figure_put(f, "registrar/log/ensemble_size", members_view(parts->lead, &r, members));
    figure_put(f, "registrar/queued_operations", (double)r.pending_commands);
    figure_put(f, "registrar/registry_size_bytes", (double)c.bytes);
    figures_timer(f, "registrar/state_store_ms", l.commit);
}

void master_figures(struct figures *f, const void *ctx) {
    const struct call *call = ctx;
    const struct master_parts *parts = call->parts;
    metrics_write(&(struct metrics){.keys = f}, call);
    figure_put(f, "master/uptime_secs", ((double)clock_wall_ms() - (double)parts->started_wall_ms) / 1000);
    figure_put(f, "master/operator_event_stream_subscribers", subscribers_count(call->modules->subscribers));
    if (parts->lead->current) figures_connections(f, parts);
    figures_tallies(f, &parts->tallies);
    figures_allocator(f, parts);
    figures_taken(f, parts);
    figures_shares(f, parts);
    figures_quota(f, parts->lead->state);
    figures_registrar(f, parts);
}

/* With ?agent=ID the master fetches that agent's metrics, because the CLI shows its secret to no agent. */
void api_metrics(struct call *call) {
    char id[STATE_ID_MAX + 1] = "";
    if (!call_query_text(call, "agent", id, sizeof id)) return;
    const struct agent *agent = state_agent_by_id(call->lead->state, id);
    if (!id[0])
        own_metrics(call);
    else if (agent)
        relay_agent(call, agent, "/metrics", "metrics.txt");
    else
        call_reply_text(call, 404, "Agent ID not found: see conclave agent ls");
}

void api_metrics_snapshot(struct call *call) {
    figures_reply(call->x, master_figures, call);
}
