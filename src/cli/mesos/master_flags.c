/* SPDX-License-Identifier: Apache-2.0
 * The flags of mesos-master. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "cli/mesos/verdicts.h"
#include "net/zookeeper/zookeeper_url.h"
#include "wire/names.h"

#define PING_MS     15000 /* the defaults of Mesos */
#define PINGS       5
#define WEIGHTS_MAX 1000

#define OWN_LOG      "not needed because the masters store all state in their own replicated log"
#define OWN_POOL     "free resources are allocated immediately using weighted Dominant Resource Fairness; see ROLES.md"
#define ONE_HISTORY  "the history_tasks configuration key limits completed tasks across all frameworks"
#define CLUSTER_KEY  "this is a cluster-wide setting; apply it with conclave import mesos"
#define FIXED_BOUNDS "this limit is not configurable"

static int take_count(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    uint64_t count = 0;
    (void)t, (void)flag;
    if (number_parse(value, strlen(value), 1000, &count) && count > 0) return 0;
    return err_set(err, ERR_INVALID, "invalid value '%.40s': expected a number from 1 to 1000", value);
}

/* The port stays off unless it is asked for, because a real ZooKeeper on this host may still have other clients. */
static int take_zk(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    struct address hosts[MASTERS_MAX];
    size_t count;
    if (!zk_url_is(value)) return err_set(err, ERR_INVALID, "the URL must start with zk://");
    int rc = zk_url_hosts(value, MASTER_ZK_PORT, hosts, &count, err);
    if (rc) return rc;
    const char *path = zk_url_path(value);
    size_t len = strlen(path);
    if (len > 1) setting_put(t, "zk-path", arena_text(t->arena, "%.*s", (int)len - (path[len - 1] == '/'), path));
    if (!pairs_get(&t->own, "zk-port")) remark_add(t, flag_subject(t, flag), NOTED, "%s", flag->text);
    return 0;
}

/* Mesos writes it as "12.5%". A fraction is rounded down, so the brake holds no later than Mesos would have. */
static int take_percent(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    char *end = NULL;
    double percent = strtod(value, &end);
    if (end == value || strcmp(end, "%") != 0 || !(percent >= 0 && percent <= 100))
        return err_set(err, ERR_INVALID, "invalid percentage '%.40s': expected 0%% to 100%%", value);
    setting_put(t, flag->setting, arena_text(t->arena, "%u", (unsigned)percent));
    return 0;
}

/* Mesos writes it as "1/10mins", and spaces the removals evenly. */
static int take_rate(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    const char *slash = strchr(value, '/');
    uint64_t count = 0, ms = 0;
    if (!slash || !number_parse(value, (size_t)(slash - value), UINT32_MAX, &count) || count == 0)
        return err_set(err, ERR_INVALID, "invalid rate '%.40s': expected AGENTS/DURATION, such as 1/10mins", value);
    int rc = mesos_duration_parse(slash + 1, &ms, err);
    if (rc == 0) setting_put(t, flag->setting, arena_text(t->arena, "%" PRIu64, ms / count));
    return rc;
}

/* ---- what the cluster keeps ---- */

static void key_put(struct translation *t, const struct mesos_flag *flag, uint64_t number) {
    pairs_set(t->arena, &t->keys, flag->setting, arena_text(t->arena, "%" PRIu64, number));
    if (!t->importing)
        remark_add(t, flag_subject(t, flag), NOTED,
                   "this is a cluster-wide setting; set it once with conclave config set %s %" PRIu64, flag->setting,
                   number);
}

static int take_key_time(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    uint64_t ms = 0;
    int rc = mesos_duration_parse(value, &ms, err);
    if (rc == 0) key_put(t, flag, ms);
    return rc;
}

static int take_key(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    uint64_t number = 1;
    if (flag->kind != VALUE_SWITCH && !number_parse(value, strlen(value), UINT32_MAX, &number))
        return err_set(err, ERR_INVALID, "invalid number '%.40s'", value);
    key_put(t, flag, number);
    return 0;
}

static int take_weights(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    for (const char *pair; (pair = part_next(t->arena, &value, ","));) {
        const char *equals = strchrnul(pair, '='), *role = arena_text(t->arena, "%.*s", (int)(equals - pair), pair);
        char *end = NULL;
        double weight = *equals ? strtod(equals + 1, &end) : 0;
        if (!end || *end || !role_valid(role) || !(weight >= 0.001 && weight <= 1e6))
            return err_set(err, ERR_INVALID,
                           "invalid weight '%.60s': expected ROLE=WEIGHT with a weight from 0.001 to 1000000", pair);
        if (t->weights.count == WEIGHTS_MAX) return err_set(err, ERR_LIMIT, "too many roles (max %d)", WEIGHTS_MAX);
        pairs_set(t->arena, &t->weights, role, arena_text(t->arena, "%.10g", weight));
    }
    if (!t->importing) remark_add(t, flag_subject(t, flag), NOTED, "%s", flag->text);
    return 0;
}

/* ---- flags that count together ---- */

static void timeout_finish(struct translation *t) {
    const char *ping = given_value(t, "agent_ping_timeout"), *pings = given_value(t, "max_agent_ping_timeouts");
    uint64_t ms = PING_MS, count = PINGS;
    if ((!ping && !pings) || (ping && mesos_duration_parse(ping, &ms, NULL))) return;
    if (pings && !number_parse(pings, strlen(pings), 1000, &count)) return;
    const char *product = arena_text(t->arena, "%" PRIu64, ms * count);
    if (t->importing)
        pairs_set(t->arena, &t->keys, "agent_timeout_ms", product);
    else
        setting_put(t, "agent-timeout-ms", product);
}

static void master_finish(struct translation *t) {
    const char *ip = given_value(t, "ip"), *port = given_value(t, "port"), *outer = given_value(t, "advertise_port");
    if (ip) setting_put(t, "listen", ip);
    if (advertised_ip(t)) setting_put(t, "advertise", advertised_ip(t));
    if (port) setting_put(t, "http-port", port);
    if (outer && strcmp(outer, port ? port : "5050") != 0)
        remark_add(t, "--advertise_port", REFUSED,
                   "a master always advertises the port it listens on: use the same value as --port");
    timeout_finish(t);
}

static const struct mesos_flag flags[] = {
    {"quorum", HONOURED, "quorum size, which must be a majority of --masters; if it is 1, --masters is optional",
     .take = take_count},
    {"webui_dir", HONOURED, "directory of web UI files to serve", .setting = "webui-dir"},
    {"agent_ping_timeout", HONOURED,
     "the ping timeout multiplied by the maximum number of timeouts sets the initial agent_timeout_ms",
     .former = "slave_ping_timeout", .take = take_duration_checked},
    {"max_agent_ping_timeouts", HONOURED,
     "the ping timeout multiplied by the maximum number of timeouts sets the initial agent_timeout_ms",
     .former = "max_slave_ping_timeouts", .take = take_count},
    {"recovery_agent_removal_limit", HONOURED,
     "if more than this percentage of agents stop responding, the masters pause rescheduling (the brake) instead of "
     "exiting",
     .former = "recovery_slave_removal_limit", .setting = "agent-brake-percent", .take = take_percent},
    {"agent_removal_rate_limit", HONOURED, "maximum rate at which agents are marked as unreachable",
     .former = "slave_removal_rate_limit", .setting = "agent-removal-interval-ms", .take = take_rate},

    {"zk", NOTED, "leader election is built in; with --zk-port=2181, the masters also serve ZooKeeper clients",
     .take = take_zk},
    {"offer_timeout", NOTED, CLUSTER_KEY, .take = take_key_time, .setting = "offer_timeout_ms"},
    {"registry_max_agent_age", NOTED, CLUSTER_KEY, .take = take_key_time, .setting = "agent_forget_ms"},
    {"max_completed_frameworks", NOTED, CLUSTER_KEY, .take = take_key, .setting = "history_frameworks"},
    {"require_agent_domain", NOTED, CLUSTER_KEY, SWITCH_OFF, .take = take_key, .setting = "require_agent_domain"},
    {"weights", NOTED, "weights are stored in the cluster; set them with conclave import mesos or conclave role set",
     .take = take_weights},
    {"roles", NOTED, "roles do not need to be declared; conclave import mesos grants permissions for these roles only",
     .kind = VALUE_TEXT},
    {"credentials", NOTED, "the masters do not read this file; conclave import mesos creates users from it",
     .kind = VALUE_PATH},
    {"cluster", NOTED, "clusters have an ID instead of a name", .kind = VALUE_TEXT},
    {"registry", NOTED, OWN_LOG, .harmless = "replicated_log"},
    {"registry_strict", NOTED, OWN_LOG, SWITCH_OFF},
    {"registry_fetch_timeout", NOTED, OWN_LOG, .kind = VALUE_TEXT},
    {"registry_store_timeout", NOTED, OWN_LOG, .kind = VALUE_TEXT},
    {"registry_gc_interval", NOTED, OWN_LOG, .kind = VALUE_TEXT},
    {"registry_max_agent_count", NOTED, OWN_LOG, .kind = VALUE_TEXT},
    {"log_auto_initialize", NOTED,
     "an empty data directory is always initialized; use --join to avoid creating a new cluster", SWITCH_ON},
    {"agent_reregister_timeout", NOTED,
     "a new leader waits agent_timeout_ms for each agent, and up to --agent-brake-ms longer if most agents are not "
     "responding",
     .former = "slave_reregister_timeout"},
    {"role_sorter", NOTED, OWN_POOL, .former = "user_sorter", .harmless = "drf"},
    {"framework_sorter", NOTED, OWN_POOL, .harmless = "drf"},
    {"allocation_interval", NOTED, OWN_POOL, .kind = VALUE_TEXT},
    {"allocator_agent_recovery_factor", NOTED, OWN_POOL, .kind = VALUE_TEXT},
    {"allocator_recovery_timeout", NOTED, OWN_POOL, .kind = VALUE_TEXT},
    {"fair_sharing_excluded_resource_names", NOTED, "all resources count toward a role's share", .kind = VALUE_TEXT},
    {"filter_gpu_resources", NOTED, "GPU agents are offered only to frameworks with the GPU_RESOURCES capability",
     SWITCH_ON},
    {"min_allocatable_resources", NOTED,
     "an offer contains at least 0.01 cpus and 32 MB; a framework can request a higher minimum", .kind = VALUE_TEXT},
    {"max_completed_tasks_per_framework", NOTED, ONE_HISTORY, .kind = VALUE_TEXT},
    {"max_unreachable_tasks_per_framework", NOTED,
     "unreachable tasks are retained until their agent is removed from the cluster state", .kind = VALUE_TEXT},
    {"max_executors_per_agent", NOTED, "each agent limits its own task count with --tasks-max",
     .former = "max_executors_per_slave"},
    {"max_operator_event_stream_subscribers", NOTED, FIXED_BOUNDS, .kind = VALUE_TEXT},
    {"offer_constraints_re2_max_mem", NOTED, FIXED_BOUNDS, .kind = VALUE_TEXT},
    {"offer_constraints_re2_max_program_size", NOTED, FIXED_BOUNDS, .kind = VALUE_TEXT},
    {"rate_limits", NOTED, "framework rate limiting is not supported; use role limits instead", .kind = VALUE_TEXT},
    {"publish_per_framework_metrics", NOTED, "per-framework metrics are not available", SWITCH_OFF},
    {"authentication_v0_timeout", NOTED, "frameworks send their secret with each request", .kind = VALUE_TEXT},

    {"authenticate_frameworks", GUARDED, NEEDS_USERS, SWITCH_OFF, .former = "authenticate"},
    {"authenticate_http_frameworks", GUARDED, NEEDS_USERS, SWITCH_OFF},
    {"authenticate_agents", GUARDED, "with TLS, every agent requires a certificate issued for the cluster", SWITCH_OFF,
     .former = "authenticate_slaves"},
    {"acls", GUARDED, "the masters do not read ACLs; conclave import mesos converts them to permissions",
     .kind = VALUE_PATH},
    {"root_submissions", GUARDED,
     "running tasks as root requires a per-user permission; conclave import mesos takes this flag into account",
     SWITCH_ON},

    {"whitelist", REFUSED, "agent allowlists are not supported; remove this flag and use conclave agent drain",
     .kind = VALUE_PATH, .harmless = "*"},
    {"allocator", REFUSED, NO_MODULES, .harmless = "hierarchical HierarchicalDRF"},
    {"authenticators", REFUSED, NO_MODULES, .harmless = "crammd5"},
    {"authorizers", REFUSED, NO_MODULES, .harmless = "local"},
    {"http_framework_authenticators", REFUSED, NO_MODULES, .harmless = "basic"},
    {"master_contender", REFUSED, NO_MODULES, .kind = VALUE_TEXT},
    {0},
};

const struct mesos_table master_table = {flags, master_finish};
