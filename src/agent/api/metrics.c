/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/metrics.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/api/os_release.h"
#include "agent/volumes/volumes.h"
#include "base/clock.h"
#include "base/process_usage.h"
#include "wire/prometheus.h"

#define PREFIX     "conclave_agent_"
#define NAME_BYTES 80 /* of a metric with its label, behind the prefix */

/* `name` is without the prefix, which all metrics of an agent share. */
static void put(struct buf *out, const char *name, const char *type, const char *help, uint64_t value) {
    char full[sizeof PREFIX + NAME_BYTES];
    (void)snprintf(full, sizeof full, PREFIX "%.*s", NAME_BYTES, name);
    prometheus_put(out, full, type, help, (double)value);
}

static void metrics_tls(struct buf *out, struct tls *tls) {
    put(out, "tls", "gauge", "1 if connections to the masters use TLS", tls != NULL);
    if (!tls) return;
    struct tls_stats t;
    tls_stats(tls, &t);
    put(out, "tls_expires_seconds", "gauge", "seconds until the certificate or its CA expires; 0 means expired",
        t.expires_s > 0 ? (uint64_t)t.expires_s : 0);
    put(out, "tls_reloads_total", "counter", "successful certificate reloads", t.reloads);
    put(out, "tls_reload_errors_total", "counter", "failed certificate reloads", t.reload_errors);
}

static void metrics_tasks(struct buf *out, const struct engine *engine) {
    const struct engine_stats *e = engine_stats(engine);
    const struct reporter_stats *r = engine_report_stats(engine);
    const struct lifecycle_stats *l = engine_task_stats(engine);
    const struct task_table *tasks = engine_tasks(engine);
    size_t running = 0, unacknowledged = 0;
    for (const struct instance *t = task_table_next(tasks, NULL); t; t = task_table_next(tasks, t)) {
        running += t->workload.state == WORKLOAD_RUNNING && !executor_id_of(t->key.task_id);
        unacknowledged += t->updates.count;
    }
    put(out, "tasks", "gauge", "number of tasks, including finished tasks awaiting acknowledgement",
        task_table_count(tasks));
    put(out, "tasks_running", "gauge", "number of running tasks", running);
    put(out, "updates_waiting", "gauge", "number of unacknowledged status updates", unacknowledged);
    put(out, "sandboxes_kept", "gauge", "number of sandboxes retained for finished tasks", kept_count(tasks));
    put(out, "launches_total", "counter", "launch requests received", e->launches);
    put(out, "launches_again_total", "counter", "duplicate launch requests received", e->launches_again);
    put(out, "tasks_started_total", "counter", "task commands started", r->started);
    put(out, "tasks_finished_total", "counter", "tasks that reached TASK_FINISHED", r->finished);
    put(out, "tasks_failed_total", "counter", "tasks that reached TASK_FAILED or TASK_ERROR", r->failed);
    put(out, "tasks_killed_total", "counter", "tasks that reached TASK_KILLED", r->killed);
    put(out, "tasks_lost_total", "counter", "tasks that reached TASK_LOST or TASK_GONE", r->lost);
    put(out, "tasks_adopted_total", "counter", "live tasks found when the agent started", l->adopted);
    put(out, "reports_total", "counter", "status reports sent, including retries", r->reports);
    put(out, "acknowledgements_total", "counter", "updates acknowledged", r->acks);
    put(out, "journal_syncs_total", "counter",
        "journal syncs performed before starting tasks; one sync can cover several tasks", l->flushes);
    prometheus_put_latency(out, "conclave_agent_launch_duration_seconds",
                           "time from a launch request to the start of the task's command", &l->starts);
}

static void metrics_masters(struct buf *out, const struct master_link *masters) {
    const struct master_link_stats *m = master_link_stats(masters);
    put(out, "registered", "gauge", "1 if the agent is registered with a leader", master_link_is_welcome(masters));
    put(out, "leader_dials_total", "counter", "connection attempts to masters", m->dials);
    put(out, "welcomes_total", "counter", "successful registrations with a leader", m->welcomes);
    put(out, "leader_losses_total", "counter", "number of times the connection to the leader was lost", m->losses);
    put(out, "fence_refused_total", "counter", "messages rejected because they came from a former leader",
        m->fence_refused);
    put(out, "other_cluster_refused_total", "counter", "messages rejected because they came from another cluster",
        m->other_cluster_refused);
}

static void metrics_dns(struct buf *out, const struct dns *dns) {
    const struct dns_stats s = dns_stats(dns);
    put(out, "dns", "gauge", "1 if the DNS server is listening", dns != NULL);
    put(out, "dns_fresh_total", "counter", "service DNS queries answered with current records", s.fresh);
    put(out, "dns_stale_total", "counter", "DNS queries answered with stale records because no leader responded",
        s.stale);
    put(out, "dns_failed_total", "counter", "DNS queries answered with SERVFAIL because no leader responded", s.failed);
    put(out, "dns_forwarded_total", "counter", "DNS queries forwarded upstream", s.forwarded);
}

static void metrics_networks(struct buf *out, const struct fabric *fabric) {
    const struct fabric_stats s = fabric ? fabric_stats(fabric) : (struct fabric_stats){0};
    put(out, "networks", "gauge", "stack networks on this agent; public ports count as one network", s.networks);
    put(out, "network_backends", "gauge", "number of service copies that this agent load balances across", s.backends);
    put(out, "network_peers", "gauge", "number of known IP address blocks assigned to other agents", s.peers);
    put(out, "network_peers_silent", "gauge", "IP address blocks of other agents that do not respond to pings",
        s.peers_silent);
    put(out, "network_encrypted", "gauge", "1 if the agent has a WireGuard tunnel", s.encrypted);
    put(out, "network_address_public", "gauge", "1 if the tunnel uses a public address", s.address_public);
    put(out, "network_ipv4_missing", "gauge", "1 if the agent has no IPv4 address and cannot run stacks",
        fabric && !s.has_ipv4);
    put(out, "network_ipv6_listeners", "gauge", "listening sockets for public ports on IPv6 addresses",
        s.ipv6_listeners);
    put(out, "network_ipv6_connections", "gauge", "open IPv6 connections to public ports", s.ipv6_connections);
    put(out, "network_transactions_total", "counter", "updates to the agent's nftables table", s.transactions);
    put(out, "network_repairs_total", "counter",
        "number of times the agent restored its nftables table, tunnel or routes after an external change", s.repairs);
}

static void metrics_alarms(struct buf *out, const struct room *room) {
    for (int i = 0; i < ROOM_LACKS; i++) {
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof name, "alarms{code=\"%s\"}", room_code((enum room_lack)i));
        put(out, name, i ? NULL : "gauge", "1 if the alarm is active on this agent; for details, run conclave status",
            room->lacks[i]);
    }
}

static void metrics_controllers(struct buf *out, const struct tasks_scope *scope) {
    static const char *const states[] = {
        [CGROUP_WITHHELD] = "withheld", [CGROUP_ABSENT] = "absent", [CGROUP_USED] = "used"};
    for (int i = 0; i < CGROUP_CONTROLLERS; i++) {
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof name, "controllers{controller=\"%s\",use=\"%s\"}", cgroup_controller_names[i],
                       scope->limits ? states[scope->groups.use[i]] : "off");
        put(out, name, i ? NULL : "gauge",
            "1 if the cgroup controller is in the labeled state: used, absent, withheld or off", 1);
    }
}

static void metrics_os(struct buf *out) {
    const struct os_release *os = os_release_of_host();
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof name, "os_info{id=\"%s\",version=\"%s\"}", os->id, os->version);
    put(out, name, "gauge", "always 1; the labels identify the host's distribution", 1);
}

/* The names under which 5b80e55 told what other metrics tell today. */
static void metrics_former(struct buf *out, const struct agent_api_options *o) {
    const struct latency *starts = &engine_task_stats(o->engine)->starts;
    uint64_t now = clock_wall_ms();
    put(out, "uptime_seconds", "gauge", "seconds since the agent process started",
        now > o->started_wall_ms ? (now - o->started_wall_ms) / 1000 : 0);
    put(out, "start_microseconds_total", "counter", "total time from launch request to exec", starts->sum_us);
    put(out, "start_microseconds_max", "gauge", "longest time from launch request to exec", starts->max_us);
    put(out, "starts_timed_total", "counter", "task starts included in start_microseconds_total", starts->n);
    put(out, "stranger_refused_total", "counter", "messages rejected because they came from another cluster",
        master_link_stats(o->masters)->other_cluster_refused);
}

void metrics_write(const struct agent_api_options *o, struct buf *ret) {
    struct process_usage usage;
    metrics_masters(ret, o->masters);
    metrics_tls(ret, o->tls);
    metrics_dns(ret, o->dns);
    metrics_networks(ret, o->fabric);
    put(ret, "replicas_may_hang", "gauge",
        "1 if the agent hosts a replicated volume on a kernel before 6.0, or a file system other than ext4 or XFS",
        volumes_may_hang(o->volumes));
    put(ret, "unsupported_drbd_version", "gauge",
        "DRBD module version (100 * major + minor) if the module is unsupported, otherwise 0",
        volumes_unsupported_drbd());
    put(ret, "untested_drbd_version", "gauge",
        "real DRBD version (100 * major + minor) if a later module presents itself as 8.4, otherwise 0",
        volumes_untested_drbd());
    metrics_tasks(ret, o->engine);
    metrics_alarms(ret, engine_room(o->engine));
    metrics_controllers(ret, o->scope);
    metrics_os(ret);
    metrics_former(ret, o);
    process_usage(&usage);
    prometheus_put_process(ret, &usage, o->started_wall_ms);
}

/* ---- the keys of Mesos ---- */

static int text_order(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void figures_frameworks(struct figures *f, const struct task_table *tasks) {
    const char **ids = calloc(task_table_count(tasks) + 1, sizeof *ids);
    size_t n = 0, different = 0;
    if (!ids) return;
    for (const struct instance *t = NULL; (t = task_table_next(tasks, t));)
        ids[n++] = t->key.framework_id;
    qsort(ids, n, sizeof *ids, text_order);
    for (size_t i = 0; i < n; i++)
        different += i == 0 || strcmp(ids[i - 1], ids[i]) != 0;
    figure_put(f, "slave/frameworks_active", (double)different);
    free(ids);
}

/* A command task's shim counts as its executor. */
static void figures_tasks(struct figures *f, const struct engine *engine) {
    const struct reporter_stats *r = engine_report_stats(engine);
    unsigned states[TASK_UNKNOWN + 1] = {0}, shims[WORKLOAD_STATES] = {0}, terminating = 0;
    for (const struct instance *t = NULL; (t = task_table_next(engine_tasks(engine), t));) {
        if (t->updates.latest <= TASK_UNKNOWN && !executor_id_of(t->key.task_id)) states[t->updates.latest]++;
        if (t->parent) continue;
        if (t->workload.kill != KILL_NONE && t->workload.state != WORKLOAD_ENDED)
            terminating++;
        else
            shims[t->workload.state]++;
    }
    figure_put(f, "slave/tasks_staging", states[TASK_STAGING]);
    figure_put(f, "slave/tasks_starting", states[TASK_STARTING]);
    figure_put(f, "slave/tasks_running", states[TASK_RUNNING]);
    figure_put(f, "slave/tasks_killing", states[TASK_KILLING]);
    figure_put(f, "slave/tasks_finished", (double)r->finished);
    figure_put(f, "slave/tasks_failed", (double)(r->failed - r->errors));
    figure_put(f, "slave/tasks_error", (double)r->errors);
    figure_put(f, "slave/tasks_killed", (double)r->killed);
    figure_put(f, "slave/tasks_lost", (double)(r->lost - r->gone));
    figure_put(f, "slave/tasks_gone", (double)r->gone);
    figure_put(f, "slave/container_launch_errors", (double)r->launch_errors);
    figure_put(f, "slave/executors_terminated", (double)r->shims_ended);
    figure_put(f, "slave/executors_preempted", 0); /* Only the leader evicts. */
    figure_put(f, "slave/executors_registering",
               shims[WORKLOAD_ACCEPTED] + shims[WORKLOAD_STARTING] + shims[WORKLOAD_PREPARING]);
    figure_put(f, "slave/executors_running", shims[WORKLOAD_RUNNING]);
    figure_put(f, "slave/executors_terminating", terminating);
}

void metrics_figures(struct figures *f, const void *options) {
    const struct agent_api_options *o = options;
    struct resources used = task_table_used(engine_tasks(o->engine));
    figure_put(f, "slave/registered", master_link_is_welcome(o->masters));
    figure_put(f, "slave/uptime_secs", ((double)clock_wall_ms() - (double)o->started_wall_ms) / 1000);
    figure_put(f, "slave/executor_directory_max_allowed_age_secs", (double)o->kept_age_s);
    figure_put(f, "slave/recovery_time_secs", (double)engine_stats(o->engine)->recovery_us / 1e6);
    figure_put(f, "containerizer/fetcher/cache_size_total_bytes", (double)o->fetch_cache_bytes);
    figure_put(f, "gc/path_removals_pending", (double)kept_count(engine_tasks(o->engine)));
    figures_put_resources(f, "slave", o->profile->offered, &used);
    figures_frameworks(f, engine_tasks(o->engine));
    figures_tasks(f, o->engine);
    resources_done(&used);
}
