/* SPDX-License-Identifier: Apache-2.0
 * The flags of mesos-agent. */
#include <inttypes.h>
#include <string.h>

#include "agent/config.h"
#include "base/number.h"
#include "base/size.h"
#include "cli/mesos/resources.h"
#include "cli/mesos/verdicts.h"
#include "net/zookeeper/zookeeper_url.h"
#include "wire/names.h"

#define LIST_BYTES 4096 /* of a flag */

#define IN_WORK_DIR   "the agent stores all its files in its work directory, and its helper programs are built in"
#define NO_DAEMON     "containers run without the Docker daemon"
#define OWN_STORE     "the image store uses overlayfs, and its size is limited by --image-store-mb"
#define NO_APPC       "APPC images are not supported"
#define OWN_RETRIES   "the agent manages connection retries automatically"
#define CERTIFICATE   "agents authenticate with a certificate instead of a secret"
#define OWN_RECOVERY  "tasks survive an agent restart, and the agent recovers them even if its flags have changed"
#define OWN_CLEANING  "sandboxes are deleted after --gc_delay, or when their number exceeds --keep"
#define OWN_GROUPS    "the agent detects its cgroups (v1 or v2) automatically"
#define OWN_EXECUTORS "executors connect over HTTP with a token that the agent generates"
#define NO_STATISTICS "these statistics are not collected"
#define NO_MAPPING    "this flag configures the network/port_mapping isolator, which Conclave does not support"
#define NO_PORT_WATCH "the agent does not monitor which ports tasks listen on"
#define DISK_WATCHED  "a task that exceeds its disk limit is always killed; usage is measured without disk quotas"
#define NO_REVOCABLE  "oversubscription is not supported"
#define FIXED_TIME    "this duration is not configurable"
#define NO_PROVIDERS  "resource providers and CSI are not supported; remove this flag and use local volumes"
#define NO_SECCOMP                                                                                                     \
    "containers use a fixed seccomp profile, and tasks without an image use none; remove this setting if that is "     \
    "acceptable"
#define NO_DEFAULTS                                                                                                    \
    "the agent does not apply defaults to tasks; remove this flag and set the values in each framework or service"
#define NO_CAPS                                                                                                        \
    "capabilities beyond Docker's defaults require the host permission and are not configured per agent; remove this " \
    "flag"
#define IPV4_ONLY "tasks use a single host address, which is set by --ip"

/* ---- where the masters are ---- */

static int hosts_read(struct translation *t, const char *value, struct address ret[MASTERS_MAX], size_t *ret_n,
                      struct err *err) {
    if (zk_url_is(value)) return zk_url_hosts(value, MASTER_LINK_PORT, ret, ret_n, err);
    const char *list = strncmp(value, "master@", strlen("master@")) == 0 ? value + strlen("master@") : value;
    if (strchr(list, '@')) return err_set(err, ERR_INVALID, "expected HOST:PORT or zk://HOST:PORT,.../PATH");
    return zk_url_hosts(arena_text(t->arena, "zk://%s", list), MASTER_LINK_PORT, ret, ret_n, err);
}

static int take_master(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    struct address hosts[MASTERS_MAX];
    char text[ADDRESS_TEXT_MAX];
    const char *list = "";
    size_t count = 0;
    int rc = hosts_read(t, value, hosts, &count, err);
    if (rc || t->importing) return rc;
    for (size_t i = 0; i < count; i++)
        list = arena_text(t->arena, "%s%s%s", list, i ? "," : "", address_format(&hosts[i], text));
    setting_put(t, "masters", list);
    if (zk_url_is(value) && !pairs_get(&t->own, "masters"))
        remark_add(t, flag_subject(t, flag), NOTED,
                   "the agent queries these hosts on port %d to find the leader; if they do not run masters, add "
                   "--masters=HOST,...",
                   MASTER_LINK_PORT);
    return 0;
}

/* ---- plain values ---- */

static int take_attributes(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    const char *list = "";
    if (strlen(value) > LIST_BYTES) return err_set(err, ERR_LIMIT, "value exceeds %d bytes", LIST_BYTES);
    for (const char *part; (part = part_next(t->arena, &value, ";\n"));)
        list = arena_text(t->arena, "%s%s%s", list, *list ? ";" : "", part);
    setting_put(t, flag->setting, list);
    return 0;
}

static int take_role(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    (void)t, (void)flag;
    return role_valid(value) && !strpbrk(value, ";()") ? 0 : err_set(err, ERR_INVALID, "invalid role '%.60s'", value);
}

static int take_seconds(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    uint64_t ms = 0;
    int rc = mesos_duration_parse(value, &ms, err);
    if (rc == 0) setting_put(t, flag->setting, arena_text(t->arena, "%" PRIu64, (ms + 999) / 1000));
    return rc;
}

static int take_megabytes(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    struct size size;
    uint64_t bytes;
    if (size_scan(value, SIZE_ANY_SYNTAX, &size) && *size.unit && /* Mesos requires a unit. */
        decimal_scale(&size.number, size.shift, UINT64_MAX, &bytes)) {
        setting_put(t, flag->setting, arena_text(t->arena, "%" PRIu64, bytes >> SHIFT_MB));
        return 0;
    }
    return err_set(err, ERR_INVALID, "invalid size '%.40s': expected a value such as 512MB or 2GB", value);
}

/* The value has passwords, so no error quotes it. */
static int take_logins(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    if (*value != '/') return err_set(err, ERR_INVALID, "save the JSON to a file and specify its absolute path");
    setting_put(t, flag->setting, value);
    return 0;
}

/* An agent that starts sets the variable itself. */
static int take_hadoop(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    (void)err;
    if (t->importing)
        remark_add(t, flag_subject(t, flag), NOTED, "in the conclave-agent unit, set Environment=HADOOP_HOME=%s",
                   value);
    return 0;
}

/* ---- containerizers and isolators ---- */

static int take_containerizers(struct translation *t, const struct mesos_flag *flag, const char *value,
                               struct err *err) {
    (void)flag;
    for (const char *name; (name = part_next(t->arena, &value, ","));)
        if (!words_have("mesos docker", name))
            return err_set(err, ERR_INVALID, "invalid containerizer '%.40s': expected mesos or docker", name);
    return 0;
}

static const char isolators_there[] =
    "process posix/cpu posix/mem posix/disk posix/rlimits cgroups cgroups/all cgroups/cpu cgroups/mem cgroups/pids "
    "disk/du disk/xfs filesystem/posix filesystem/shared filesystem/linux namespaces/pid namespaces/ipc docker/runtime "
    "network/cni volume/sandbox_path volume/host_path linux/capabilities gpu/nvidia";
static const char isolators_without_effect[] =
    "cgroups/blkio cgroups/cpuset cgroups/devices cgroups/hugetlb cgroups/net_cls cgroups/net_prio cgroups/perf_event "
    "appc/runtime docker/volume environment_secret linux/devices network/ports volume/csi volume/image volume/secret";
static const struct pair isolators_refused[] = {
    {"linux/seccomp", NO_SECCOMP},
    {"linux/nnp",
     "no_new_privs is set only for some tasks (see CONTAINERS.md); remove this isolator if that is acceptable"},
    {"network/port_mapping", "remove this isolator and attach tasks to the bridge or a CNI network"},
};

static int take_isolation(struct translation *t, const struct mesos_flag *flag, const char *value, struct err *err) {
    struct pairs idle = {0};
    for (const char *name; (name = part_next(t->arena, &value, ","));) {
        for (size_t i = 0; i < sizeof isolators_refused / sizeof *isolators_refused; i++)
            if (!strcmp(name, isolators_refused[i].name))
                return err_set(err, ERR_INVALID, "%s: %s", name, isolators_refused[i].value);
        if (words_have(isolators_without_effect, name))
            pairs_set(t->arena, &idle, name, name);
        else if (!words_have(isolators_there, name))
            return err_set(err, ERR_INVALID, "%.60s is not a built-in Mesos isolator on Linux, and " NO_MODULES, name);
    }
    if (idle.count)
        remark_add(t, flag_subject(t, flag), NOTED, "these isolators have no effect: %s", pairs_names(t->arena, &idle));
    return 0;
}

/* ---- flags that count together ---- */

static bool list_has(struct translation *t, const char *flag, const char *wanted) {
    const char *list = given_value(t, flag);
    for (const char *name; list && (name = part_next(t->arena, &list, ","));)
        if (words_have(wanted, name)) return true;
    return false;
}

/* A task that has always taken more memory than it asked for must not begin to die of that. */
static void limits_finish(struct translation *t) {
    if (list_has(t, "containerizers", "docker") || pairs_get(&t->own, "cgroups") ||
        list_has(t, "isolation", "cgroups cgroups/all cgroups/cpu cgroups/mem"))
        return;
    setting_put(t, "cgroups", "false");
    remark_add(t, "--isolation", NOTED,
               "as in Mesos, tasks have no CPU or memory limits without cgroups/cpu,cgroups/mem");
}

static void resources_finish(struct translation *t) {
    const char *given = given_value(t, "resources"), *role = given_value(t, "default_role"), *text = NULL;
    const char *work_dir = pairs_get(&t->settings, "work-dir");
    struct resources_host host = {0};
    struct err err = {0};
    if (role) agent_host_look(work_dir ? work_dir : "/", &host);
    if (resources_rewrite(t->arena, given ? given : "", role ? role : "*", &host, &text, &err))
        remark_add(t, "--resources", REFUSED, "%s", err.text);
    else if (*text)
        setting_put(t, "resources", text);
}

static void addresses_finish(struct translation *t) {
    const char *ip = given_value(t, "ip"), *port = given_value(t, "port"), *outer = given_value(t, "advertise_port");
    const char *host = advertised_ip(t);
    if (ip || port)
        setting_put(t, "listen",
                    arena_text(t->arena, "%s%s%s", ip ? ip : "0.0.0.0", port ? ":" : "", port ? port : ""));
    if (host) setting_put(t, "advertise", outer ? arena_text(t->arena, "%s:%s", host, outer) : host);
    if (outer && !host) remark_add(t, "--advertise_port", REFUSED, "this flag requires --advertise_ip or --ip");
}

static void agent_finish(struct translation *t) {
    addresses_finish(t);
    resources_finish(t);
    limits_finish(t);
    if (list_has(t, "isolation", "gpu/nvidia") && !given_value(t, "nvidia_gpu_devices"))
        setting_put(t, "gpu-devices", "all");
}

static const struct mesos_flag flags[] = {
    {"master", HONOURED, "master hosts or zk:// URL; each host is queried on port 5061 to find the leader",
     .take = take_master},
    {"resources", HONOURED, "resources and static reservations, as text or JSON; disk sources are not supported",
     .kind = VALUE_TEXT},
    {"default_role", HONOURED, "default role for resources that do not specify a role", .take = take_role},
    {"attributes", HONOURED, "agent attributes for use by constraints and frameworks", .take = take_attributes,
     .setting = "attributes"},
    {"containerizers", HONOURED, "both containerizers are always enabled; images require crun and skopeo",
     .take = take_containerizers},
    {"isolation", HONOURED, "isolators to enable; support varies by isolator", .take = take_isolation},
    {"gc_delay", HONOURED, "how long sandboxes are kept", .take = take_seconds, .setting = "keep-seconds"},
    {"executor_registration_timeout", HONOURED, "how long to wait for an executor to subscribe", .take = take_seconds,
     .setting = "executor-seconds"},
    {"fetcher_cache_size", HONOURED, "disk space for cached URIs", .take = take_megabytes, .setting = "fetch-cache-mb"},
    {"hadoop_home", HONOURED, "location of the Hadoop client for hdfs:// URIs", .take = take_hadoop},
    {"docker_config", HONOURED, "registry credentials; must be a file path", .kind = VALUE_PATH, .take = take_logins,
     .setting = "registry-auth"},
    {"nvidia_gpu_devices", HONOURED, "GPUs available to tasks; if unset, the gpu/nvidia isolator enables all GPUs",
     .setting = "gpu-devices"},
    {"network_cni_config_dir", HONOURED, "directory of CNI network configurations", .setting = "cni-config"},
    {"network_cni_plugins_dir", HONOURED, "directory of CNI plugins", .setting = "cni-plugins"},

    {"runtime_dir", NOTED, IN_WORK_DIR, .kind = VALUE_TEXT},
    {"launcher_dir", NOTED, IN_WORK_DIR, .kind = VALUE_TEXT},
    {"fetcher_cache_dir", NOTED, IN_WORK_DIR, .kind = VALUE_TEXT},
    {"docker_store_dir", NOTED, IN_WORK_DIR, .kind = VALUE_TEXT},
    {"docker_volume_checkpoint_dir", NOTED, IN_WORK_DIR, .kind = VALUE_TEXT},
    {"network_cni_root_dir_persist", NOTED, IN_WORK_DIR, SWITCH},
    {"launcher", NOTED, "tasks run in namespaces if the host allows it", .harmless = "linux"},
    {"switch_user", NOTED,
     "an agent running as root runs each task as the task's user; otherwise tasks run as the agent's user", SWITCH_ON},
    {"image_providers", NOTED, NO_APPC, .harmless = "docker DOCKER"},
    {"appc_simple_discovery_uri_prefix", NOTED, NO_APPC, .kind = VALUE_TEXT},
    {"appc_store_dir", NOTED, NO_APPC, .kind = VALUE_TEXT},
    {"image_provisioner_backend", NOTED, OWN_STORE, .harmless = "overlay"},
    {"image_gc_config", NOTED, OWN_STORE, .kind = VALUE_TEXT},
    {"docker", NOTED, NO_DAEMON, .kind = VALUE_TEXT},
    {"docker_socket", NOTED, NO_DAEMON, .kind = VALUE_TEXT},
    {"docker_remove_delay", NOTED, NO_DAEMON, .kind = VALUE_TEXT},
    {"docker_kill_orphans", NOTED, NO_DAEMON, SWITCH},
    {"docker_mesos_image", NOTED, NO_DAEMON, .kind = VALUE_TEXT},
    {"docker_stop_timeout", NOTED, "the grace period is set by the task's kill policy", .kind = VALUE_TEXT},
    {"executor_shutdown_grace_period", NOTED, "each executor specifies its own grace period", .harmless = "5secs"},
    {"docker_volume_chown", NOTED,
     "a new volume inherits its owner from the mount path in the image, or from the first task that uses it", SWITCH},
    {"volume_gid_range", NOTED, "volumes are not assigned their own group IDs", .kind = VALUE_TEXT},
    {"host_path_volume_force_creation", NOTED, "a host path must exist before a task mounts it", .kind = VALUE_TEXT},
    {"default_container_shm_size", NOTED,
     "if a task sets no /dev/shm size, shared memory counts toward its memory limit", .kind = VALUE_TEXT},
    {"disallow_sharing_agent_ipc_namespace", NOTED, "tasks always have their own IPC and PID namespaces", SWITCH},
    {"disallow_sharing_agent_pid_namespace", NOTED, "tasks always have their own IPC and PID namespaces", SWITCH},
    {"allowed_devices", NOTED, "the devices cgroup is not used; a task with the host permission can request a device",
     .kind = VALUE_TEXT},
    {"registration_backoff_factor", NOTED, OWN_RETRIES, .kind = VALUE_TEXT},
    {"authentication_backoff_factor", NOTED, OWN_RETRIES, .kind = VALUE_TEXT},
    {"authentication_timeout_min", NOTED, OWN_RETRIES, .kind = VALUE_TEXT},
    {"authentication_timeout_max", NOTED, OWN_RETRIES, .kind = VALUE_TEXT},
    {"credential", NOTED, CERTIFICATE, .kind = VALUE_PATH},
    {"http_credentials", NOTED, "agents authenticate the cluster's users; import this file with conclave user import",
     .kind = VALUE_PATH},
    {"recovery_timeout", NOTED, OWN_RECOVERY, .kind = VALUE_TEXT},
    {"reconfiguration_policy", NOTED, OWN_RECOVERY, .kind = VALUE_TEXT},
    {"strict", NOTED, OWN_RECOVERY, SWITCH},
    {"executor_reregistration_timeout", NOTED, OWN_RECOVERY, .kind = VALUE_TEXT},
    {"executor_reregistration_retry_interval", NOTED, OWN_RECOVERY, .kind = VALUE_TEXT},
    {"gc_disk_headroom", NOTED, OWN_CLEANING, .kind = VALUE_TEXT},
    {"gc_non_executor_container_sandboxes", NOTED, OWN_CLEANING, SWITCH},
    {"disk_watch_interval", NOTED, OWN_CLEANING, .kind = VALUE_TEXT},
    {"max_completed_executors_per_framework", NOTED, OWN_CLEANING, .kind = VALUE_TEXT},
    {"container_logger", NOTED, "stdout and stderr are written to sandbox files that retain the most recent 50 MB",
     .kind = VALUE_TEXT},
    {"cgroups_hierarchy", NOTED, OWN_GROUPS, .kind = VALUE_TEXT},
    {"cgroups_root", NOTED, OWN_GROUPS, .kind = VALUE_TEXT},
    {"cgroups_destroy_timeout", NOTED, OWN_GROUPS, .kind = VALUE_TEXT},
    {"agent_subsystems", NOTED, OWN_GROUPS, .former = "slave_subsystems"},
    {"systemd_enable_support", NOTED, OWN_GROUPS, SWITCH_ON},
    {"systemd_runtime_directory", NOTED, OWN_GROUPS, .kind = VALUE_TEXT},
    {"cgroups_enable_cfs", NOTED, "cpus sets a relative weight; a CPU quota applies only if the task specifies limits",
     SWITCH_OFF},
    {"cgroups_limit_swap", NOTED, "swap accounting is not configurable", SWITCH},
    {"cgroups_net_cls_primary_handle", NOTED, "task packets are not tagged with a class ID", .kind = VALUE_TEXT},
    {"cgroups_net_cls_secondary_handles", NOTED, "task packets are not tagged with a class ID", .kind = VALUE_TEXT},
    {"cgroups_cpu_enable_pids_and_tids_count", NOTED, "task processes are always counted", SWITCH},
    {"enforce_container_disk_quota", NOTED, DISK_WATCHED, SWITCH_ON},
    {"container_disk_watch_interval", NOTED, DISK_WATCHED, .kind = VALUE_TEXT},
    {"xfs_project_range", NOTED, DISK_WATCHED, .kind = VALUE_TEXT},
    {"xfs_kill_containers", NOTED, DISK_WATCHED, SWITCH_ON},
    {"jwt_secret_key", NOTED, OWN_EXECUTORS, .kind = VALUE_PATH, .former = "executor_secret_key"},
    {"http_command_executor", NOTED, OWN_EXECUTORS, SWITCH},
    {"http_executor_domain_sockets", NOTED, OWN_EXECUTORS, SWITCH_OFF},
    {"domain_socket_location", NOTED, OWN_EXECUTORS, .kind = VALUE_TEXT},
    {"agent_features", NOTED, "agent capabilities are not configurable", .kind = VALUE_TEXT},
    {"http_heartbeat_interval", NOTED, FIXED_TIME, .kind = VALUE_TEXT},
    {"fetcher_stall_timeout", NOTED, FIXED_TIME, .harmless = "1mins"},
    {"perf_events", NOTED, NO_STATISTICS, .kind = VALUE_TEXT},
    {"perf_interval", NOTED, NO_STATISTICS, .kind = VALUE_TEXT},
    {"perf_duration", NOTED, NO_STATISTICS, .kind = VALUE_TEXT},
    {"network_cni_metrics", NOTED, NO_STATISTICS, SWITCH_OFF},
    {"network_enable_snmp_statistics", NOTED, NO_STATISTICS, SWITCH_OFF},
    {"network_enable_socket_statistics_details", NOTED, NO_STATISTICS, SWITCH_OFF},
    {"network_enable_socket_statistics_summary", NOTED, NO_STATISTICS, SWITCH_OFF},
    {"ephemeral_ports_per_container", NOTED, NO_MAPPING, .kind = VALUE_TEXT},
    {"eth0_name", NOTED, NO_MAPPING, .kind = VALUE_TEXT},
    {"lo_name", NOTED, NO_MAPPING, .kind = VALUE_TEXT},
    {"egress_rate_limit_per_container", NOTED, NO_MAPPING, .kind = VALUE_TEXT},
    {"egress_unique_flow_per_container", NOTED, NO_MAPPING, SWITCH_OFF},
    {"egress_flow_classifier_parent", NOTED, NO_MAPPING, .kind = VALUE_TEXT},
    {"container_ports_watch_interval", NOTED, NO_PORT_WATCH, .kind = VALUE_TEXT},
    {"container_ports_isolated_range", NOTED, NO_PORT_WATCH, .kind = VALUE_TEXT},
    {"check_agent_port_range_only", NOTED, NO_PORT_WATCH, SWITCH},
    {"revocable_cpu_low_priority", NOTED, NO_REVOCABLE, SWITCH},
    {"oversubscribed_resources_interval", NOTED, NO_REVOCABLE, .kind = VALUE_TEXT},
    {"qos_correction_interval_min", NOTED, NO_REVOCABLE, .kind = VALUE_TEXT},
    {"ip6", NOTED, IPV4_ONLY, .kind = VALUE_TEXT},
    {"ip6_discovery_command", NOTED, IPV4_ONLY, .kind = VALUE_TEXT},

    {"authenticate_http_executors", GUARDED,
     "when TLS and users are enabled, every executor must authenticate with its token", SWITCH_OFF},
    {"acls", GUARDED, "agent ACLs are not read or imported; agents enforce the cluster's user permissions",
     .kind = VALUE_PATH},

    {"docker_registry", REFUSED,
     "image names without a registry refer to Docker Hub; remove this flag and configure a mirror in "
     "/etc/containers/registries.conf",
     .harmless = "https://registry-1.docker.io"},
    {"docker_ignore_runtime", REFUSED,
     "an image's command, environment variables and working directory always apply; remove this flag", SWITCH_OFF},
    {"sandbox_directory", REFUSED,
     "containers always mount the sandbox at /mnt/mesos/sandbox; remove this flag and use $MESOS_SANDBOX",
     .harmless = "/mnt/mesos/sandbox"},
    {"frameworks_home", REFUSED, "local URIs must be absolute paths; update the URIs and remove this flag",
     .kind = VALUE_TEXT},
    {"executor_environment_variables", REFUSED, NO_DEFAULTS, .harmless = "{}"},
    {"default_container_info", REFUSED, NO_DEFAULTS, .kind = VALUE_PATH},
    {"default_container_dns", REFUSED, NO_DEFAULTS, .kind = VALUE_PATH},
    {"effective_capabilities", REFUSED, NO_CAPS, .kind = VALUE_PATH, .former = "allowed_capabilities"},
    {"bounding_capabilities", REFUSED, NO_CAPS, .kind = VALUE_PATH},
    {"seccomp_config_dir", REFUSED, NO_SECCOMP, .kind = VALUE_PATH},
    {"seccomp_profile_name", REFUSED, NO_SECCOMP, .kind = VALUE_PATH},
    {"enforce_container_ports", REFUSED, NO_PORT_WATCH "; remove this flag and attach tasks to the bridge network",
     SWITCH_OFF},
    {"recover", REFUSED, "the agent always recovers its tasks; to stop them, run conclave stop-tasks",
     .harmless = "reconnect"},
    {"resource_provider_config_dir", REFUSED, NO_PROVIDERS, .kind = VALUE_PATH},
    {"csi_plugin_config_dir", REFUSED, NO_PROVIDERS, .kind = VALUE_PATH},
    {"disk_profile_adaptor", REFUSED, NO_PROVIDERS, .kind = VALUE_TEXT},
    {"authenticatee", REFUSED, NO_MODULES, .harmless = "crammd5"},
    {"authorizer", REFUSED, NO_MODULES, .harmless = "local"},
    {"secret_resolver", REFUSED, NO_MODULES, .kind = VALUE_TEXT},
    {"resource_estimator", REFUSED, NO_MODULES, .kind = VALUE_TEXT},
    {"qos_controller", REFUSED, NO_MODULES, .kind = VALUE_TEXT},
    {0},
};

const struct mesos_table agent_table = {flags, agent_finish};
