/* SPDX-License-Identifier: Apache-2.0 */
#include "services/compose/keys.h"

#include "services/compose/backup.h"
#include "services/compose/failover.h"
#include "services/compose/host_mounts.h"
#include "services/compose/key_rows.h"
#include "services/compose/replicas.h"
#include "services/compose/storage.h"
#include "wire/resources_task.h"

#define WINDOWS    "this key only applies to Windows, so remove it"
#define NO_SWAP    "swap cannot be used to exceed the memory limit"
#define NO_GPUS    "request GPUs under deploy.resources.reservations.x-resources"
#define NO_HOOKS   "move the command to the entrypoint, or to a separate service listed in depends_on"
#define ONLY_PLAIN "this key is not valid in a stack, only in a plain service file; see docs/reference/SERVICE-KEYS.md"
#define NO_MODELS  "run the model's server as a service"

static const struct stack_key health[] = {
    READ("test", stack_test_read),
    NOTED("x-also", NULL, ONLY_PLAIN),
    READ("interval", stack_timing_read),
    READ("timeout", stack_timing_read),
    READ("start_period", stack_timing_read),
    READ("start_interval", stack_timing_read),
    READ("retries", stack_timing_read),
    LOOKED_UP("disable"),
    {0},
};

static const struct stack_key limits[] = {
    LOOKED_UP(RESOURCES_CPUS_OPTION), LOOKED_UP("memory"), READ("pids", stack_pids_read), {0}};

static const struct stack_key reservations[] = {
    SAME("x-resources"),
    LOOKED_UP(RESOURCES_CPUS_OPTION),
    LOOKED_UP("memory"),
    SAME("x-disk"),
    REFUSED("generic_resources", NULL,
            "list all resources under x-resources, in the format of the agent's --resources flag"),
    REFUSED("devices", NULL, NO_GPUS),
    {0},
};

static const struct stack_key resources[] = {GROUP("limits", limits), GROUP("reservations", reservations), {0}};

static const struct stack_key placement[] = {
    READ("constraints", stack_constraints_read),
    SAME("max_replicas_per_node"),
    NOTED("x-rules", NULL, ONLY_PLAIN),
    NOTED("preferences", NULL, "copies are always spread over the machines"),
    {0},
};

static const struct stack_key restart_policy[] = {
    READ("condition", stack_condition_read),
    READ("delay", stack_timing_read),
    SAME("max_attempts"),
    READ("window", stack_timing_read),
    {0},
};

static const struct stack_key rollout[] = {
    SAME("parallelism"),
    SAME("order"),
    SAME("monitor"),
    SAME("delay"),
    READ("failure_action", stack_failure_action_read),
    NOTED("max_failure_ratio", "|0|0.0|", "an update fails if any copy fails"),
    {0},
};

static const struct stack_key deploy[] = {
    READ("mode", stack_mode_read),
    READ("replicas", stack_replicas_read),
    READ("labels", stack_pairs_read),
    GROUP("resources", resources),
    GROUP("placement", placement),
    GROUP("restart_policy", restart_policy),
    GROUP("update_config", rollout),
    GROUP("rollback_config", rollout),
    READ("endpoint_mode", stack_endpoint_mode_read),
    {0},
};

static const struct stack_key schedule[] = {SAME("cron"), SAME("zone"),    SAME("overlap"),
                                            SAME("keep"), SAME("timeout"), {0}};

/* The keys are read in this order, whatever their order in the file is. Extensions of services/body/keys.c need a row
 * here only if stacks read them differently (stack_keys_read). */
const struct stack_key stack_service_keys[] = {
    SAME("image"),
    READ("build", stack_build_read),
    LOOKED_UP("extends"),
    LOOKED_UP("profiles"),
    READ("entrypoint", stack_entrypoint_read),
    READ("command", stack_command_read),
    READ("env_file", stack_env_file_read),
    READ("environment", stack_environment_read),
    READ("label_file", stack_label_file_read),
    READ("labels", stack_pairs_read),
    SAME("user"),
    SAME("working_dir"),
    READ("tty", stack_stdio_read),
    READ("stdin_open", stack_stdio_read),
    SAME("stop_signal"),
    SAME("stop_grace_period"),
    {"healthcheck", STACK_SUPPORTED, .read = stack_health_read, .keys = health},
    READ("restart", stack_restart_read),
    READ("scale", stack_replicas_read),
    GROUP("deploy", deploy),
    READ("volumes", stack_mounts_read),
    LOOKED_UP("volumes_from"),
    READ("tmpfs", stack_tmpfs_read),
    READ("read_only", stack_same_switch_read),
    READ("cap_add", stack_options_read),
    READ("cap_drop", stack_options_read),
    READ("devices", stack_devices_read),
    READ("domainname", stack_option_read),
    READ("group_add", stack_options_read),
    READ("hostname", stack_option_read),
    READ("pids_limit", stack_pids_read),
    READ("privileged", stack_privileged_read),
    READ("pull_policy", stack_pull_read),
    READ("security_opt", stack_security_read),
    READ("shm_size", stack_option_read),
    READ("sysctls", stack_sysctls_read),
    READ("ulimits", stack_ulimits_read),
    LOOKED_UP(RESOURCES_CPUS_OPTION),
    LOOKED_UP("cpu_period"),
    LOOKED_UP("cpu_quota"),
    LOOKED_UP("mem_limit"),
    LOOKED_UP("mem_reservation"),
    LOOKED_UP(STACK_FAILOVER_KEY),
    SAME("x-exclusive"),
    NOTED("x-readiness", NULL, ONLY_PLAIN),
    NOTED("x-fetch", NULL, ONLY_PLAIN),
    NOTED("x-options", NULL, ONLY_PLAIN),
    SAME("x-role"),
    READ("x-run-write", stack_run_write_read),
    READ("x-shared-paths", stack_shared_paths_read),
    READ("x-confined", stack_confined_read),
    READ("x-socket-families", stack_socket_families_read),
    {"x-schedule", STACK_SUPPORTED, .read = stack_schedule_read, .keys = schedule},

    READ("configs", stack_values_read),
    READ("depends_on", stack_depends_on_read),
    READ("secrets", stack_values_read),
    READ("x-pull-secret", stack_pull_secret_read),

    READ("container_name", stack_container_name_read),
    READ("dns", stack_options_read),
    READ("dns_opt", stack_options_read),
    READ("dns_search", stack_options_read),
    LOOKED_UP("expose"),
    LOOKED_UP("external_links"),
    LOOKED_UP("extra_hosts"),
    LOOKED_UP("links"),
    REFUSED("mac_address", NULL, "addresses are assigned automatically, so remove this key"),
    LOOKED_UP("network_mode"),
    LOOKED_UP("networks"),
    LOOKED_UP(RESOURCES_PORTS_KEY),

    NOTED("annotations", NULL, "Conclave does not read annotations; use labels to attach metadata"),
    NOTED("attach", NULL, "only conclave compose up streams output"),
    NOTED("cpu_shares", "|0|", "a copy's CPU share is determined by its CPU reservation"),
    NOTED("develop", NULL, "files are not watched for changes"),
    NOTED("device_cgroup_rules", NULL, "device access is not restricted by cgroups"),
    NOTED("init", "|true|yes|y|on|", "every container already runs an init process"),
    NOTED("logging", NULL, "output is always written to the sandbox; view it with conclave logs"),
    NOTED("mem_swappiness", NULL, NO_SWAP),
    NOTED("memswap_limit", NULL, NO_SWAP),
    NOTED("oom_kill_disable", NO, "the agent manages the out-of-memory kill priority of tasks"),
    NOTED("oom_score_adj", "|0|", "the agent manages the out-of-memory kill priority of tasks"),
    NOTED("platform", "|linux|", "each agent pulls the image for its own CPU architecture"),
    NOTED("pull_refresh_after", NULL, "tags are refreshed by running conclave up --pull"),
    NOTED("storage_opt", NULL, "disk usage is limited by deploy.resources.reservations.x-disk"),
    NOTED("userns_mode", "|host|", "containers do not use user namespaces"),

    REFUSED("blkio_config", NULL, "disk I/O cannot be limited, so remove this key"),
    REFUSED("cgroup", "|private|", "a copy can only see its own cgroups; mount /sys/fs/cgroup as a volume instead"),
    REFUSED("cgroup_parent", NULL, "cgroups are managed by the agent, so remove this key"),
    REFUSED("cpu_count", "|0|", WINDOWS),
    REFUSED("cpu_percent", "|0|", WINDOWS),
    REFUSED("cpu_rt_period", "|0|", "real-time CPU scheduling is not available, so remove this key"),
    REFUSED("cpu_rt_runtime", "|0|", "real-time CPU scheduling is not available, so remove this key"),
    REFUSED("cpuset", NULL, "copies cannot be pinned to CPUs; use cpus to limit CPU usage"),
    REFUSED("credential_spec", NULL, WINDOWS),
    REFUSED(RESOURCES_GPUS_OPTION, NULL, NO_GPUS),
    REFUSED("ipc", "|private|shareable|", "each copy has private shared memory; use shm_size to increase its size"),
    REFUSED("isolation", "|default|", WINDOWS),
    REFUSED("models", NULL, NO_MODELS),
    REFUSED("pid", NULL, "a copy sees only its own processes; mount the host's /proc as a volume instead"),
    REFUSED("post_start", NULL, NO_HOOKS),
    REFUSED("pre_start", NULL, NO_HOOKS),
    REFUSED("pre_stop", NULL, "run the command from the entrypoint when it receives the stop signal"),
    REFUSED("provider", NULL, "Docker plugins are not available, so create the resource in advance"),
    REFUSED("runtime", "|runc|crun|io.containerd.runc.v2|", "select crun or runc with the agent's --runtime flag"),
    REFUSED("use_api_socket", NO, "there is no Docker daemon; see docs/reference/API.md for the master API"),
    REFUSED("uts", NULL, "use the hostname key to set the container's hostname"),
    {0},
};

const struct stack_key stack_top_keys[] = {
    LOOKED_UP("services"),
    LOOKED_UP("name"),
    LOOKED_UP("include"),
    READ(STACK_FAILOVER_KEY, stack_failover_read),
    LOOKED_UP(STACK_BACKUP_KEY),
    READ("volumes", stack_volumes_read),

    READ("configs", stack_values_declare),
    READ("secrets", stack_values_declare),

    READ("networks", stack_networks_read),

    NOTED("version", NULL, "the Compose specification is no longer versioned"),
    REFUSED("models", NULL, NO_MODELS),
    {0},
};

void (*const stack_steps[])(struct stack_reader *r) = {
    stack_health_step,
    stack_volumes_from_step,
    stack_networks_step,
    stack_relative_step,
    stack_beside_step,
    stack_order_step,
    stack_resources_step,
    stack_host_mounts_step,
    stack_storage_step,
    stack_replicas_step,
    stack_failover_step,
    stack_backup_step,
    NULL,
};
