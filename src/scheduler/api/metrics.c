/* SPDX-License-Identifier: Apache-2.0
 * Figures for machines: one list, written as Prometheus text on /metrics and as flat JSON on /metrics/snapshot. */
#include <stdio.h>
#include <string.h>

#include "base/process_usage.h"
#include "scheduler/api/alarms.h"
#include "scheduler/api/handlers.h"
#include "wire/json_write.h"
#include "wire/prometheus.h"
#include "wire/resources_use.h"

#define NAME_BYTES 80 /* of a metric with its label, or of a key */

struct metrics { /* one of the two is NULL */
    struct buf *text;
    struct json_writer *keys;
};

/* `prometheus`, `type` and `help` are as in prometheus.h. `mesos` is the key in the snapshot. A name that is NULL is
 * left out there. */
static void put(const struct metrics *m, const char *prometheus, const char *mesos, const char *type, const char *help,
                double value) {
    if (m->text && prometheus) prometheus_put(m->text, prometheus, type, help, value);
    if (!m->keys || !mesos) return;
    json_key(m->keys, mesos);
    json_double(m->keys, value);
}

static void put_latency(const struct metrics *m, const char *name, const char *help, const struct latency *latency) {
    if (m->text) prometheus_put_latency(m->text, name, help, latency);
}

static void metrics_replica(const struct metrics *m, const struct master_parts *parts) {
    struct replica_status r;
    replica_status(parts->lead->replica, &r);
    put(m, "conclave_leader", "master/elected", "gauge", "1 on the leader that serves", parts->lead->current);
    put(m, "conclave_term", NULL, "gauge", "Raft term", (double)r.term);
    put(m, "conclave_commit_index", NULL, "gauge", "last committed entry", (double)r.commit_index);
    put(m, "conclave_applied_index", NULL, "gauge", "last applied entry", (double)r.applied_index);
    put(m, "conclave_snapshot_index", NULL, "gauge", "entry of the newest snapshot", (double)r.snapshot_index);
    put(m, "conclave_log_bytes", NULL, "gauge", "size of the log on disk", (double)r.log_bytes);
    put(m, "conclave_archive_bytes", NULL, "gauge", "size of the archive behind the log",
        (double)parts->archiver.bytes);
    put(m, "conclave_disk_free_bytes", NULL, "gauge", "room on the log's file system", (double)r.disk_free_bytes);
    put(m, "conclave_disk_reserve_bytes", NULL, "gauge", "with less room, no new work is taken",
        (double)r.disk_soft_bytes);
    put(m, "conclave_log_writes_total", NULL, "counter", "durable writes of the log", (double)r.writes);
    put(m, "conclave_pending_commands", NULL, "gauge", "proposed and not yet applied", (double)r.pending_commands);
    put(m, "conclave_commands_applied_total", NULL, "counter", "commands applied", (double)parts->applied.commands);
    put(m, "conclave_proposals_total", NULL, "counter", "commands proposed here", (double)parts->lead->proposals);
    put(m, "conclave_proposals_dropped_total", NULL, "counter", "outcome unknown, leadership was lost",
        (double)parts->lead->proposals_dropped);
}

static void metrics_latencies(const struct metrics *m, struct replica *replica) {
    struct replica_latencies l;
    replica_latencies(replica, &l);
    put_latency(m, "conclave_log_fsync_duration_seconds", "time of a durable write of the log", l.fsync);
    put_latency(m, "conclave_commit_duration_seconds",
                "time of a log entry from its first command until a majority has it; on the leader", l.commit);
    put_latency(m, "conclave_election_duration_seconds", "time without a leader, until this master knew the next one",
                l.election);
    put_latency(m, "conclave_loop_gap_seconds", "time between two ticks of the state thread, which ticks every 5 ms",
                l.loop_gap);
}

/* The state thread must never work for long at once: nothing else happens meanwhile, heartbeats neither. */
static void metrics_loop(void *ctx, const char *name, uint64_t value) {
    const struct metrics *m = ctx;
    if (!strcmp(name, "loop_slice_max_us"))
        put(m, "conclave_loop_cpu_max_seconds", NULL, "gauge", "most CPU time that the state thread took in one turn",
            (double)value / 1e6);
    if (!strcmp(name, "loop_slices_over_10ms"))
        put(m, "conclave_loop_long_turns_total", NULL, "counter", "turns that took it more than 10 ms of CPU time",
            (double)value);
}

static void metrics_clients(const struct metrics *m, const struct master_parts *parts, const struct state_counts *c) {
    put(m, "conclave_agents{status=\"active\"}", "master/slaves_active", "gauge", "agents by status", c->agents_active);
    put(m, "conclave_agents{status=\"unreachable\"}", "master/slaves_unreachable", NULL, NULL, c->agents_unreachable);
    put(m, "conclave_agents{status=\"gone\"}", NULL, NULL, NULL, c->agents_gone);
    put(m, "conclave_agents_connected", "master/slaves_connected", "gauge", "agents with a welcomed link",
        agents_here_count(parts->agents));
    put(m, "conclave_frameworks{status=\"connected\"}", "master/frameworks_active", "gauge", "frameworks by status",
        c->frameworks_connected);
    put(m, "conclave_frameworks{status=\"disconnected\"}", "master/frameworks_disconnected", NULL, NULL,
        c->frameworks_disconnected);
    put(m, "conclave_streams", "master/frameworks_connected", "gauge", "live event streams",
        sessions_count(parts->sessions));
    put(m, "conclave_events_sent_total", NULL, "counter", "events written to streams",
        (double)sessions_events_sent(parts->sessions));
    put(m, "conclave_offers", "master/outstanding_offers", "gauge", "outstanding offers",
        (double)offers_outstanding(parts->offers));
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
      ended[] = {{TASK_FINISHED, "finished"}, {TASK_FAILED, "failed"},   {TASK_KILLED, "killed"}, {TASK_LOST, "lost"},
                 {TASK_ERROR, "error"},       {TASK_DROPPED, "dropped"}, {TASK_GONE, "gone"}};
    char name[NAME_BYTES], key[NAME_BYTES];
    put(m, "conclave_state_bytes", NULL, "gauge", "size of the state, which state_bytes bounds", (double)c->bytes);
    put(m, "conclave_tasks_live", NULL, "gauge", "tasks not completed", (double)c->tasks_live);
    for (size_t i = 0; i < sizeof live / sizeof *live; i++) {
        (void)snprintf(name, sizeof name, "conclave_tasks{state=\"%s\"}", live[i].name);
        (void)snprintf(key, sizeof key, "master/tasks_%s", live[i].name);
        put(m, name, key, i ? NULL : "gauge", "live tasks by state", (double)c->tasks_now[live[i].state]);
    }
    for (size_t i = 0; i < sizeof ended / sizeof *ended; i++) {
        (void)snprintf(name, sizeof name, "conclave_tasks_ended_total{state=\"%s\"}", ended[i].name);
        (void)snprintf(key, sizeof key, "master/tasks_%s", ended[i].name);
        put(m, name, key, i ? NULL : "counter", "tasks ended, by state", (double)c->tasks_ever[ended[i].state]);
    }
}

/* Prometheus wants bytes, the keys of Mesos are in MB. `key` is "total" or "used". */
static void metrics_sum(const struct metrics *m, const char *metric, const char *key, const char *help,
                        const struct resources *sum) {
    char text[NAME_BYTES];
    const char *name;
    int64_t milli;
    for (uint32_t i = 0; (name = resources_figure(sum, i, &milli)) != NULL; i++) {
        double whole = (double)milli / 1000;
        (void)snprintf(text, sizeof text, "%s{name=\"%s\"}", metric, name);
        put(m, text, NULL, i ? NULL : "gauge", help, whole * (double)resources_base_units(name));
        (void)snprintf(text, sizeof text, "master/%s_%s", name, key);
        put(m, NULL, text, NULL, NULL, whole);
    }
}

static void metrics_resources(const struct metrics *m, struct master_parts *parts) {
    struct capacity *c = &parts->capacity;
    const char *name;
    int64_t whole;
    capacity_refresh(c, parts->lead->state, CAPACITY_PIECE);
    if (!c->known) return;
    metrics_sum(m, "conclave_resources_capacity", "total", "what active agents have; mem and disk in bytes", &c->total);
    metrics_sum(m, "conclave_resources_used", "used", "what tasks have of it", &c->used);
    for (uint32_t i = 0; (name = resources_figure(&c->total, i, &whole)) != NULL; i++) {
        char key[NAME_BYTES];
        (void)snprintf(key, sizeof key, "master/%s_percent", name);
        put(m, NULL, key, NULL, NULL, whole > 0 ? (double)resources_amount(&c->used, name) / (double)whole : 0);
    }
}

static void metrics_tls(const struct metrics *m, const struct master_parts *parts) {
    struct tls_stats t;
    put(m, "conclave_tls", NULL, "gauge", "1 where links between masters and of agents have TLS", parts->tls != NULL);
    if (!parts->tls) return;
    tls_stats(parts->tls, &t);
    put(m, "conclave_tls_expires_seconds", NULL, "gauge", "until the certificate or its CA ends", (double)t.expires_s);
    put(m, "conclave_tls_reloads_total", NULL, "counter", "times that new certificates were taken", (double)t.reloads);
    put(m, "conclave_tls_reload_errors_total", NULL, "counter", "times that they could not be",
        (double)t.reload_errors);
    put(m, "conclave_tls_handshakes_total", NULL, "counter", "that ended well", (double)t.handshakes);
    put(m, "conclave_tls_handshake_errors_total", NULL, "counter", "that did not", (double)t.handshake_errors);
}

static void metrics_http(const struct metrics *m, const struct call *call) {
    struct http_stats h;
    http_server_stats(call->server, &h);
    put(m, "conclave_http_requests_total", NULL, "counter", "requests handed to the API", (double)h.requests);
    put(m, "conclave_http_bad_requests_total", NULL, "counter", "refused before the API", (double)h.bad_requests);
    put(m, "conclave_http_denied_total", NULL, "counter", "requests without credentials or the right of their route",
        (double)call->parts->requests_refused);
    put(m, "conclave_http_connections", NULL, "gauge", "open connections", h.connections);
    put(m, "conclave_http_streams_cut_total", NULL, "counter", "slow readers cut", (double)h.streams_cut);
    put(m, "conclave_agent_links", NULL, "gauge", "open agents' links, warm ones too",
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
            bool same = strcmp(alarms.items[k].code, alarms.items[i].code) == 0;
            before += same && k < i;
            count += same;
        }
        if (before) continue;
        (void)snprintf(name, sizeof name, "conclave_alarms{code=\"%s\"}", alarms.items[i].code);
        put(m, name, NULL, first ? "gauge" : NULL, "alarms of this master, as conclave status explains them", count);
        first = false;
    }
}

static void metrics_write(const struct metrics *m, const struct call *call) {
    struct master_parts *parts = call->parts;
    struct state_counts counts;
    state_counts(parts->lead->state, &counts);
    metrics_replica(m, parts);
    metrics_latencies(m, parts->lead->replica);
    replica_counters(parts->lead->replica, metrics_loop, (void *)m);
    metrics_clients(m, parts, &counts);
    metrics_tasks(m, &counts);
    put(m, "conclave_services", NULL, "gauge", "services and jobs; /metrics/services has each one",
        (double)state_service_count(parts->lead->state));
    metrics_resources(m, parts);
    metrics_tls(m, parts);
    metrics_http(m, call);
    metrics_alarms(m, call);
}

void api_metrics(struct call *call) {
    struct buf body;
    struct process_usage usage;
    buf_init(&body, 1u << 20);
    metrics_write(&(struct metrics){.text = &body}, call);
    process_usage(&usage);
    prometheus_put_process(&body, &usage, call->parts->started_wall_ms);
    const struct http_field type = {"Content-Type", PROMETHEUS_CONTENT_TYPE};
    http_reply(call->x, 200, &type, 1, body.data, body.len);
    buf_done(&body);
}

void api_metrics_snapshot(struct call *call) {
    struct buf body;
    struct json_writer w;
    buf_init(&body, 1u << 20);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    metrics_write(&(struct metrics){.keys = &w}, call);
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}
