/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/keys.h"

#include <string.h>

#include "base/check.h"
#include "wire/resources_compose.h"

#define MISPLACED(key, meant)                                                                                          \
    { key, KEY_REFUSED, .field = "specify this resource under deploy.resources.reservations." meant }
#define AMOUNT(key, resource)                                                                                          \
    { key, KEY_AMOUNT, .field = resource }
#define LIMIT(key, name)                                                                                               \
    { key, KEY_LIMIT, .field = name }
#define OF_STACK(key, kind, name)                                                                                      \
    { key, kind, .field = name, .of_stack = true }
#define DERIVED(key, kind, name)                                                                                       \
    { key, kind, .field = name, .of_stack = true, .derived = true }

static const struct compose_key probe[] = {
    {"x-http", KEY_TEXT, .field = "http"},
    {"x-https", KEY_SWITCH, .field = "https"},
    {"x-port-index", KEY_NUMBER, .field = "port_index"},
    {"x-port", KEY_NUMBER, .field = "port"},
    {0},
};

static const struct compose_key health[] = {
    {"test", KEY_TEST, .field = NULL},
    {"x-http", KEY_TEXT, .field = "http"},
    {"x-tcp", KEY_SWITCH, .field = "tcp"},
    {"x-https", KEY_SWITCH, .field = "https"},
    {"x-port-index", KEY_NUMBER, .field = "port_index"},
    {"x-port", KEY_NUMBER, .field = "port"},
    {"x-also", KEY_RECORDS, .field = "also", .keys = probe},
    {"interval", KEY_TIME, .field = "interval_ms"},
    {"timeout", KEY_TIME, .field = "timeout_ms"},
    {"start_period", KEY_TIME, .field = "start_period_ms"},
    OF_STACK("start_interval", KEY_TIME, "start_interval_ms"),
    DERIVED("x-image", KEY_SWITCH, "of_image"),
    {"retries", KEY_NUMBER, .field = "retries"},
    {"disable", KEY_DISABLE, .field = NULL},
    {0},
};

static const struct compose_key check[] = {
    {"test", KEY_TEST, .field = NULL},
    {"x-http", KEY_TEXT, .field = "http"},
    {"x-tcp", KEY_SWITCH, .field = "tcp"},
    {"x-port-index", KEY_NUMBER, .field = "port_index"},
    {"x-port", KEY_NUMBER, .field = "port"},
    {"x-statuses", KEY_LIST, .field = "statuses"},
    {"interval", KEY_TIME, .field = "interval_ms"},
    {"timeout", KEY_TIME, .field = "timeout_ms"},
    {0},
};

static const struct compose_key fetch[] = {
    {"uri", KEY_TEXT, .field = "uri"},
    {"path", KEY_TEXT, .field = "path"},
    {"executable", KEY_SWITCH, .field = "executable"},
    {"extract", KEY_SWITCH, .field = "extract"},
    {"cache", KEY_SWITCH, .field = "cache"},
    {0},
};

static const struct compose_key app_port[] = {
    {"name", KEY_TEXT, .field = "name"},
    {"service_port", KEY_NUMBER, .field = "service_port"},
    {"unmapped", KEY_NUMBER, .field = "unmapped"},
    {0},
};

static const struct compose_key app[] = {
    {"id", KEY_TEXT, .field = "id"},
    {RESOURCES_PORTS_KEY, KEY_RECORDS, .field = "port_list", .keys = app_port},
    {"check", KEY_MESSAGE, .field = "check", .keys = check},
    {"group_dependencies", KEY_LIST, .field = "group_dependencies"},
    {"written", KEY_TEXT, .field = "written"},
    {0},
};

static const struct compose_key reservations[] = {
    {"x-resources", KEY_RESOURCES, .field = "resources"},
    RESOURCES_COMPOSE_AMOUNTS(AMOUNT),
    {"generic_resources", KEY_REFUSED, .field = "this key is not supported; list all resources under x-resources"},
    {0},
};

static const struct compose_key limits[] = {
    RESOURCES_COMPOSE_LIMITS(LIMIT), OF_STACK("pids", KEY_OPTION, "pids-limit"), {0}};

static const struct compose_key resources[] = {
    {"reservations", KEY_GROUP, .keys = reservations},
    {"limits", KEY_GROUP, .keys = limits},
    {0},
};

static const struct compose_key placement[] = {
    {"constraints", KEY_LIST, .field = "constraints"},
    {"x-rules", KEY_LIST, .field = "rules"},
    {"max_replicas_per_node", KEY_NUMBER, .field = "max_per_machine"},
    {"preferences", KEY_REFUSED,
     .field = "this key is not supported; copies are always spread over zones and machines"},
    {0},
};

static const struct compose_key restart[] = {
    {"condition", KEY_TEXT, .field = "condition"},
    {"delay", KEY_TIME, .field = "delay_ms"},
    {"max_attempts", KEY_NUMBER, .field = "max_attempts"},
    {"window", KEY_TIME, .field = "window_ms"},
    {"x-growth-percent", KEY_NUMBER, .field = "growth_percent"},
    DERIVED("x-implied", KEY_SWITCH, "implied"),
    {"x-max-delay", KEY_TIME, .field = "max_delay_ms"},
    {"x-unreachable-after", KEY_TIME, .field = "unreachable_after_ms"},
    {"x-unreachable-delay", KEY_TIME, .field = "unreachable_ms"},
    {"x-unreachable-kept", KEY_SWITCH, .field = "unreachable_kept"},
    {0},
};

static const struct compose_key rollout[] = {
    {"parallelism", KEY_NUMBER, .field = "parallelism"},
    {"order", KEY_TEXT, .field = "order"},
    {"monitor", KEY_TIME, .field = "monitor_ms"},
    {"delay", KEY_TIME, .field = "delay_ms"},
    {"failure_action", KEY_TEXT, .field = "failure_action"},
    {"x-deadline", KEY_TIME, .field = "deadline_ms"},
    {"x-min-healthy-percent", KEY_NUMBER, .field = "min_healthy_percent"},
    {"x-max-over-percent", KEY_NUMBER, .field = "max_over_percent"},
    {"max_failure_ratio", KEY_REFUSED, .field = "this key is not supported; an update fails if any copy fails"},
    {0},
};

static const struct compose_key deploy[] = {
    {"replicas", KEY_COUNT, .field = NULL},
    {"resources", KEY_GROUP, .keys = resources},
    {"placement", KEY_GROUP, .keys = placement},
    {"restart_policy", KEY_MESSAGE, .field = "restart", .keys = restart},
    {"update_config", KEY_MESSAGE, .field = "update", .keys = rollout},
    {"rollback_config", KEY_MESSAGE, .field = "rollback", .keys = rollout},
    OF_STACK("mode", KEY_MODE, "global"),
    OF_STACK("labels", KEY_LABELS, "deploy_labels"),
    {0},
};

static const struct compose_key schedule[] = {
    {"cron", KEY_TEXT, .field = "cron"},
    {"zone", KEY_TEXT, .field = "zone"},
    {"overlap", KEY_TEXT, .field = "overlap"},
    {"keep", KEY_NUMBER, .field = "keep"},
    {"timeout", KEY_TIME, .field = "timeout_ms"},
    {"awaited", KEY_SWITCH, .field = "awaited"},
    {0},
};

static const struct compose_key dependency[] = {
    {"service", KEY_TEXT, .field = "service"},
    {"condition", KEY_TEXT, .field = "condition"},
    {"required", KEY_SWITCH, .field = "required"},
    {0},
};

static const struct compose_key secret_use[] = {
    {"source", KEY_TEXT, .field = "name"},
    {"x-version", KEY_NUMBER, .field = "version", .derived = true},
    {"target", KEY_TEXT, .field = "target"},
    {"uid", KEY_NUMBER, .field = "uid"},
    {"gid", KEY_NUMBER, .field = "gid"},
    {"mode", KEY_TEXT, .field = "mode"},
    {"x-writable", KEY_SWITCH, .field = "writable", .derived = true},
    {"x-seed", KEY_SWITCH, .field = "seed", .derived = true},
    {"x-variable", KEY_TEXT, .field = "variable", .derived = true},
    {0},
};

static const struct compose_key failover[] = {
    {"volume-size", KEY_TEXT, .field = "volume_size"},
    {0},
};

static const struct compose_key storage[] = {
    {"name", KEY_TEXT, .field = "name"},
    {"type", KEY_TEXT, .field = "type"},
    {"device", KEY_TEXT, .field = "device"},
    {"o", KEY_TEXT, .field = "options"},
    {0},
};

const struct compose_key compose_keys[] = {
    {"x-stack", KEY_TEXT, .field = "stack", .derived = true},
    DERIVED("x-stack-service", KEY_TEXT, "stack_service"),
    {"image", KEY_TEXT, .field = "image"},
    {"entrypoint", KEY_WORDS, .field = "entrypoint"},
    {"command", KEY_COMMAND, .field = NULL},
    {"env_file", KEY_ENV_FILE, .field = "environment"},
    {"environment", KEY_VARIABLES, .field = "environment"},
    {"labels", KEY_LABELS, .field = "labels"},
    {"user", KEY_TEXT, .field = "user"},
    {"working_dir", KEY_TEXT, .field = "working_dir"},
    {"stop_signal", KEY_TEXT, .field = "stop_signal"},
    {"stop_grace_period", KEY_TIME, .field = "stop_grace_ms"},
    {RESOURCES_PORTS_KEY, KEY_PORTS, .field = "port_names"},
    {"healthcheck", KEY_MESSAGE, .field = "health", .keys = health},
    {"x-readiness", KEY_MESSAGE, .field = "readiness", .keys = check},
    {"x-fetch", KEY_RECORDS, .field = "fetch", .keys = fetch},
    {"x-options", KEY_LIST, .field = "parameters"},
    {"restart", KEY_RESTART, .field = "restart"},
    {"deploy", KEY_GROUP, .keys = deploy},
    {"x-drain", KEY_TIME, .field = "drain_ms"},
    {"x-stop-scope", KEY_TEXT, .field = "stop_scope"},
    {"x-role", KEY_ROLE, .field = NULL},
    {"x-schedule", KEY_MESSAGE, .field = "schedule", .keys = schedule},
    {"volumes", KEY_LIST, .field = "volumes"},
    {"x-caches", KEY_WORDS, .field = "caches", .derived = true},
    {"x-replicated", KEY_WORDS, .field = "replicated", .derived = true},
    DERIVED("x-per-copy", KEY_WORDS, "per_copy"),
    DERIVED("x-nocopy", KEY_WORDS, "no_copy"),
    DERIVED("x-subpaths", KEY_LIST, "subpaths"),
    DERIVED("x-beside", KEY_WORDS, "beside"),
    {"x-storage", KEY_RECORDS, "storage", storage, .of_stack = true},
    OF_STACK("x-shared-paths", KEY_LIST, "shared_paths"),
    DERIVED("x-existing-paths", KEY_LIST, "existing_paths"),
    {"tmpfs", KEY_WORDS, .field = "tmpfs"},
    {"read_only", KEY_SWITCH, .field = "read_only"},
    OF_STACK("tty", KEY_SWITCH, "tty"),
    OF_STACK("stdin_open", KEY_SWITCH, "stdin_open"),
    {"network_mode", KEY_TEXT, .field = "network_mode"},
    OF_STACK("networks", KEY_LIST, "networks"),
    DERIVED("x-aliases", KEY_LIST, "aliases"),
    DERIVED("x-isolated", KEY_SWITCH, "isolated"),
    DERIVED("x-encrypted", KEY_SWITCH, "encrypted"),
    DERIVED("x-dnsrr", KEY_SWITCH, "direct"),
    DERIVED("x-network-of", KEY_TEXT, "network_of"),
    DERIVED("x-public-ports", KEY_LIST, "public_ports"),
    OF_STACK("expose", KEY_LIST, "expose"),
    OF_STACK("links", KEY_LIST, "links"),
    OF_STACK("dns", KEY_OPTIONS, "dns"),
    OF_STACK("dns_opt", KEY_OPTIONS, "dns-opt"),
    OF_STACK("dns_search", KEY_OPTIONS, "dns-search"),
    OF_STACK("extra_hosts", KEY_OPTIONS, "add-host"),
    {"x-host", KEY_SWITCH, .field = "host"},
    OF_STACK("cap_add", KEY_OPTIONS, "cap-add"),
    OF_STACK("cap_drop", KEY_OPTIONS, "cap-drop"),
    OF_STACK("devices", KEY_OPTIONS, "device"),
    OF_STACK("domainname", KEY_OPTION, "domainname"),
    OF_STACK("group_add", KEY_OPTIONS, "group-add"),
    OF_STACK("hostname", KEY_OPTION, "hostname"),
    OF_STACK("privileged", KEY_OPTION, "privileged"),
    OF_STACK("security_opt", KEY_OPTIONS, "security-opt"),
    OF_STACK("shm_size", KEY_OPTION, "shm-size"),
    OF_STACK("sysctls", KEY_OPTIONS, "sysctl"),
    OF_STACK("ulimits", KEY_OPTIONS, "ulimit"),
    {"x-confined", KEY_SWITCH, .field = "confined"},
    {"x-failover", KEY_MESSAGE, "failover", failover, .of_stack = true},
    {"x-exclusive", KEY_SWITCH, .field = "exclusive"},
    {"x-exclusive-lease", KEY_TIME, .field = "lease_ms"},
    {"x-all-networks", KEY_SWITCH, .field = "all_networks"},
    {"x-proxy", KEY_TEXT, .field = "proxy"},
    {"x-socket-families", KEY_WORDS, .field = "socket_families"},
    {"build", KEY_REFUSED, .field = "builds are only supported in stacks; upload the image with conclave image push"},
    {"container_name", KEY_REFUSED,
     .field = "copies are named after their service; this key is only supported in stacks (-p NAME)"},
    {"replicas", KEY_REFUSED, .field = "this key belongs under deploy"},
    RESOURCES_COMPOSE_MISPLACED(MISPLACED),
    {"depends_on", KEY_RECORDS, "depends_on", dependency, .of_stack = true, .of_app = true},
    {"secrets", KEY_RECORDS, "secrets", secret_use, .of_stack = true, .of_app = true},
    {"configs", KEY_RECORDS, "configs", secret_use, .of_stack = true},
    {"x-pull-secret", KEY_TEXT, .field = "pull_secret"},
    {"x-marathon", KEY_MESSAGE, .field = "app", .keys = app},
    {0},
};

const struct compose_key *compose_key_find(const struct compose_key *table, const char *name) {
    for (const struct compose_key *key = table; key->name; key++)
        if (!strcmp(key->name, name)) return key;
    return NULL;
}

const struct compose_key *compose_keys_below(const char *path) {
    const struct compose_key *key = compose_keys;
    while (key && *path) {
        size_t len = strcspn(path, ".");
        while (key->name && (strncmp(key->name, path, len) != 0 || key->name[len]))
            key++;
        key = key->keys;
        path += len + (path[len] == '.');
    }
    return key;
}

struct key_place key_place(ProtobufCMessage *message, const char *field) {
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, field);
    CHECK(f);
    return (struct key_place){(char *)message + f->offset, (char *)message + f->quantifier_offset, f};
}
