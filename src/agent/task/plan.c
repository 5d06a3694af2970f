/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/plan.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "wire/check_info.h"
#include "wire/executor_info.h"
#include "wire/health_check.h"
#include "wire/secrets/job_identity.h"
#include "wire/resources_mesos.h"
#include "wire/resources_use.h"
#include "wire/task_container.h"
#include "wire/task_labels.h"
#include "wire/tty_info.h"

#define MEM_MIN_BYTES      ((uint64_t)MEM_MIN_MB << 20)
#define CPU_OVERHEAD_MILLI 100
#define OUTPUT_KEEP_MAX    (50ull << 20) /* of stdout and of stderr */
#define OUTPUT_KEEP_MIN    (64ull << 10) /* however little disk a task asks for */
#define PORTS_MAX          128           /* that have a variable each */
#define DEFAULT_PATH       "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static int refuse(struct workload_outcome *r, uint32_t state, int reason, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
static int refuse(struct workload_outcome *r, uint32_t state, int reason, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    r->state = state;
    r->reason = reason;
    (void)vsnprintf(r->text, sizeof r->text, fmt, ap);
    va_end(ap);
    return ERR_INVALID;
}

const char *plan_user(const Mesos__V1__TaskInfo *task, const char *framework_user) {
    if (task_is_confined(task)) return "root"; /* Its command names a user of the image, which the preparer finds. */
    if (container_image(task->container)) framework_user = "root"; /* The image decides, unless the command does. */
    return task->command && task->command->user && *task->command->user ? task->command->user
           : framework_user                                             ? framework_user
                                                                        : "";
}

static uint64_t duration_ms(const Mesos__V1__DurationInfo *d) {
    return d->nanoseconds <= 0 ? 0 : (uint64_t)d->nanoseconds / 1000000u;
}

uint64_t plan_grace_ms(const Mesos__V1__TaskInfo *task) {
    const Mesos__V1__KillPolicy *policy = task->kill_policy;
    return policy && policy->grace_period ? duration_ms(policy->grace_period) : UINT64_MAX;
}

uint64_t plan_completion_ms(const Mesos__V1__TaskInfo *task) {
    if (!task->max_completion_time) return 0;
    uint64_t ms = duration_ms(task->max_completion_time);
    return ms ? ms : 1; /* 0 would mean no limit */
}

const char *plan_role(const Mesos__V1__TaskInfo *task) {
    for (size_t i = 0; i < task->n_resources; i++)
        if (task->resources[i]->allocation_info && task->resources[i]->allocation_info->role)
            return task->resources[i]->allocation_info->role;
    return "*";
}

static int kind_check(const Mesos__V1__TaskInfo *task, struct workload_outcome *refusal) {
    if (executor_is_custom(task->executor))
        return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "This task must be run by its custom executor");
    struct err err = {0};
    if (task_container_check(task, &err) != 0) return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "%s", err.text);
    if (!task->command) return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "The task has no command");
    return 0;
}

static int arg_add(struct spec_command *to, const char *arg, struct workload_outcome *refusal) {
    if (to->arg_n == SPEC_STRINGS_MAX)
        return refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED, "The command has more than %d arguments",
                      SPEC_STRINGS_MAX);
    to->args[to->arg_n++] = arg;
    return 0;
}

static int command_plan(const Mesos__V1__CommandInfo *c, struct spec_command *ret, struct workload_outcome *refusal) {
    if (!c->value || !*c->value)
        return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "The command's 'value' field is required");
    int rc = 0;
    if (c->shell) {
        ret->file = "/bin/sh";
        rc = arg_add(ret, "sh", refusal);
        if (rc == 0) rc = arg_add(ret, "-c", refusal);
        return rc ? rc : arg_add(ret, c->value, refusal);
    }
    ret->file = c->value;
    for (size_t i = 0; rc == 0 && i < c->n_arguments; i++)
        rc = arg_add(ret, c->arguments[i], refusal);
    return rc == 0 && ret->arg_n == 0 ? arg_add(ret, c->value, refusal) : rc;
}

/* Replaces a variable of the same name: the later one wins, as in Mesos. */
static bool env_set(struct spec_command *to, struct arena *arena, const char *name, const char *value) {
    size_t len = strlen(name), value_len = strlen(value);
    char *text = arena_alloc(arena, len + value_len + 2);
    if (!text) return false;
    memcpy(text, name, len);
    text[len] = '=';
    memcpy(text + len + 1, value, value_len + 1);
    for (size_t i = 0; i < to->env_n; i++)
        if (strncmp(to->env[i], text, len + 1) == 0) {
            to->env[i] = text;
            return true;
        }
    if (to->env_n == SPEC_STRINGS_MAX) return false;
    to->env[to->env_n++] = text;
    return true;
}

static int env_full(struct workload_outcome *refusal) {
    return refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED, "The task has more than %d environment variables",
                  SPEC_STRINGS_MAX);
}

/* What the framework sets. The secrets of a task's own command are added later, because a plan goes to the disk. */
static int variables_plan(const Mesos__V1__CommandInfo *c, bool own, struct arena *arena, struct spec_command *ret,
                          struct workload_outcome *refusal) {
    const Mesos__V1__Environment *env = c->environment;
    for (size_t i = 0; env && i < env->n_variables; i++) {
        const Mesos__V1__Environment__Variable *v = env->variables[i];
        if (!*v->name || strchr(v->name, '='))
            return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "An environment variable has an invalid name");
        if (v->secret && own) continue;
        if (v->secret || !v->value)
            return refuse(
                refusal, TASK_ERROR, REASON_TASK_INVALID,
                "Environment variable %.100s has no value; secrets are only supported in a task's own environment",
                v->name);
        if (!env_set(ret, arena, v->name, v->value)) return env_full(refusal);
    }
    return 0;
}

/* $PORT0, $PORT1... in the order of the TaskInfo; $PORT is the first, $PORTS are all, with commas between. */
static bool ports_set(const Mesos__V1__TaskInfo *task, struct arena *arena, struct spec_command *ret) {
    uint16_t ports[PORTS_MAX];
    char all[PORTS_MAX * sizeof "65535"], one[sizeof "65535"], name[32];
    size_t n = resources_mesos_ports(task->n_resources, task->resources, ports, PORTS_MAX), len = 0;
    bool ok = true;
    for (size_t i = 0; ok && i < n; i++) {
        (void)snprintf(name, sizeof name, "PORT%zu", i);
        (void)snprintf(one, sizeof one, "%u", ports[i]);
        len += (size_t)snprintf(all + len, sizeof all - len, "%s%s", i ? "," : "", one);
        ok = env_set(ret, arena, name, one) && (i > 0 || env_set(ret, arena, "PORT", one));
    }
    return ok && (n == 0 || env_set(ret, arena, "PORTS", all));
}

/* Sets what the libraries of executors read: those of the HTTP API, and the older drivers. */
static bool executor_set(const Mesos__V1__TaskInfo *task, const struct plan_host *host, struct arena *arena,
                         struct spec_command *ret) {
    char pid[320], grace[32];
    (void)snprintf(pid, sizeof pid, "slave(1)@%s", host->endpoint);
    (void)snprintf(grace, sizeof grace, "%llums", (unsigned long long)plan_grace_ms(task));
    const char *const own[][2] = {
        {"MESOS_SLAVE_PID", pid},
        {"MESOS_RECOVERY_TIMEOUT", "15mins"},
        {"MESOS_SUBSCRIPTION_BACKOFF_MAX", "2secs"},
        {"MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", grace},
        {"MESOS_EXECUTOR_AUTHENTICATION_TOKEN", host->token},
        {"LIBPROCESS_PORT", "0"},
    };
    bool ok = true;
    for (size_t i = 0; ok && i < sizeof own / sizeof own[0]; i++)
        ok = env_set(ret, arena, own[i][0], own[i][1]);
    return ok;
}

/* These prevail over the task's own, which cannot know its cards. An image that has only its own cards in /dev needs
 * no CUDA_VISIBLE_DEVICES, and Docker gives it none: CUDA counts them from 0, and some programs cannot read UUIDs. */
static bool gpus_set(const struct gpu_variables *cards, const struct container_request *request, struct arena *arena,
                     struct spec_command *ret) {
    bool as_docker = request->image && !request->privileged && *cards->indices;
    return (as_docker ? env_set(ret, arena, "NVIDIA_VISIBLE_DEVICES", cards->by_uuid ? cards->visible : cards->indices)
                      : env_set(ret, arena, "CUDA_VISIBLE_DEVICES", cards->visible)) &&
           env_set(ret, arena, "CUDA_DEVICE_ORDER", "PCI_BUS_ID") &&
           env_set(ret, arena, "CONCLAVE_GPUS", cards->indices);
}

/* The index of a launch only grows, also across a restore. It prevails over a variable of the task's own. */
static bool fence_set(const struct launch_key *key, struct arena *arena, struct spec_command *ret) {
    char *text = arena_alloc(arena, 21);
    if (text) (void)snprintf(text, 21, "%llu", (unsigned long long)key->launch.index);
    return text && env_set(ret, arena, "CONCLAVE_FENCE", text);
}

static bool path_set(struct spec_command *to, struct arena *arena, const char *name, const char *directory,
                     const char *file) {
    char path[PATH_MAX];
    return snprintf(path, sizeof path, "%s/%s", directory, file) < (int)sizeof path && env_set(to, arena, name, path);
}

/* These prevail over the task's own, which may have been copied from the job that submitted it. */
static bool identity_set(const struct plan_identity *identity, bool has_image, struct arena *arena,
                         struct spec_command *ret) {
    const char *directory = has_image ? JOB_IDENTITY_MOUNT : identity->directory;
    if (!env_set(ret, arena, JOB_MASTERS_VARIABLE, identity->masters) ||
        !path_set(ret, arena, JOB_MASTERS_FILE_VARIABLE, directory, JOB_MASTERS_FILE))
        return false;
    return !identity->has_token || (path_set(ret, arena, JOB_TOKEN_FILE_VARIABLE, directory, JOB_TOKEN_FILE) &&
                                    path_set(ret, arena, JOB_CA_FILE_VARIABLE, directory, JOB_CA_FILE));
}

static int env_plan(const Mesos__V1__TaskInfo *task, const struct launch_key *key, const struct plan_host *host,
                    struct arena *arena, struct spec_command *ret, struct workload_outcome *refusal) {
    bool plain = !container_image(task->container); /* An image has its own PATH, HOME and users. */
    const char *const own[][2] = {
        {"PATH", plain ? DEFAULT_PATH : NULL},
        {"HOME", plain ? host->sandbox : NULL},
        {"MESOS_FRAMEWORK_ID", key->framework_id},
        {"MESOS_EXECUTOR_ID", task->executor ? task->executor->executor_id->value : launch_key_name(key)},
        {"MESOS_TASK_ID", host->token ? NULL : key->task_id},
        {"MESOS_SLAVE_ID", host->agent_id},
        {"MESOS_AGENT_ENDPOINT", host->endpoint},
        {"MESOS_DIRECTORY", host->sandbox},
        {"MESOS_SANDBOX", plain ? host->sandbox : CONTAINER_SANDBOX},
        {"MESOS_CONTAINER_ID", host->container_id},
        {"MESOS_CHECKPOINT", "1"},
        {"MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", "5secs"},
        {"MESOS_HTTP_COMMAND_EXECUTOR", "0"},
        {"MESOS_ALLOCATION_ROLE", host->role ? host->role : plan_role(task)},
    };
    bool ok = true;
    for (size_t i = 0; ok && i < sizeof own / sizeof own[0]; i++)
        ok = !own[i][1] || env_set(ret, arena, own[i][0], own[i][1]);
    if (host->user && plain)
        ok = ok && env_set(ret, arena, "USER", host->user) && env_set(ret, arena, "LOGNAME", host->user);
    ok = ok && ports_set(task, arena, ret) && (!host->token || executor_set(task, host, arena, ret));
    return ok ? variables_plan(task->command, true, arena, ret, refusal) : env_full(refusal);
}

/* A check of another kind is none of the shim's business. */
static int check_plan(const Mesos__V1__TaskInfo *task, struct arena *arena, struct spec *ret,
                      struct workload_outcome *refusal) {
    struct health_check check;
    struct err err = {0};
    if (!task->health_check) return 0;
    if (health_check_read(task->health_check, &check, &err) != 0)
        return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "%s", err.text);
    if (check.kind != HEALTH_CHECK_COMMAND) return 0;
    ret->check_timeout_ms = check.timeout_ms;
    int rc = command_plan(check.command, &ret->check, refusal);
    return rc ? rc : variables_plan(check.command, false, arena, &ret->check, refusal);
}

static int info_check_plan(const Mesos__V1__TaskInfo *task, struct arena *arena, struct spec *ret,
                           struct workload_outcome *refusal) {
    struct health_check check = {0};
    struct err err = {0};
    if (task->check && check_info_read(task->check, &check, &err) != 0)
        return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "%s", err.text);
    if (!check.command) return 0;
    ret->info_check_timeout_ms = check.timeout_ms;
    int rc = command_plan(check.command, &ret->info_check, refusal);
    return rc ? rc : variables_plan(check.command, false, arena, &ret->info_check, refusal);
}

static int labels_plan(const Mesos__V1__TaskInfo *task, struct spec *ret, struct workload_outcome *refusal) {
    struct task_labels labels;
    struct err err = {0};
    if (task_labels_read(task, &labels, &err) != 0)
        return refuse(refusal, TASK_ERROR, REASON_TASK_INVALID, "%s", err.text);
    ret->working_dir = labels.working_dir;
    ret->stop_signal = labels.stop_signal;
    ret->stop_scope_turned = labels.stop_scope == (container_image(task->container) ? SCOPE_ALL : SCOPE_FIRST);
    return 0;
}

uint64_t plan_output_bytes(uint64_t disk_bytes) {
    uint64_t quarter = disk_bytes > 0 ? disk_bytes / 4 : OUTPUT_KEEP_MAX;
    return quarter < OUTPUT_KEEP_MIN ? OUTPUT_KEEP_MIN : quarter < OUTPUT_KEEP_MAX ? quarter : OUTPUT_KEEP_MAX;
}

uint64_t plan_cpu_shares(uint64_t cpu_milli) {
    return (cpu_milli + CPU_OVERHEAD_MILLI) * 1024u / 1000u;
}

static void limits_plan(const struct resources *r, const struct plan_host *host, struct spec *ret) {
    const struct resources_limits limits = resources_limits(r);
    ret->cgroup_version = host->cgroup_version;
    for (size_t i = 0; i < host->cgroup_n && i < SPEC_CGROUPS_MAX; i++)
        ret->cgroups[ret->cgroup_n++] = host->cgroups[i];
    ret->mem_bytes = limits.mem_bytes < MEM_MIN_BYTES ? MEM_MIN_BYTES : limits.mem_bytes;
    ret->cpu_shares = plan_cpu_shares(limits.cpu_milli);
    ret->pids = host->pids;
    ret->output_bytes = plan_output_bytes(limits.disk_bytes);
}

static bool has_controller(const struct plan_host *host, const char *prefix) {
    for (size_t i = 0; i < host->cgroup_n; i++)
        if (!strncmp(host->cgroups[i], prefix, strlen(prefix))) return true;
    return false;
}

/* Resources are limited where the host can. A limit that the task sets itself must bind, or the task is refused. */
static int own_limits_plan(const Mesos__V1__TaskInfo *task, uint64_t pids, const struct plan_host *host,
                           struct spec *ret, struct workload_outcome *refusal) {
    struct task_limits limits;
    const char *missing = NULL;
    (void)task_limits_read(task, &limits, NULL);
    if (limits.mem_bytes > ret->mem_bytes) ret->mem_bytes = limits.mem_bytes == UINT64_MAX ? 0 : limits.mem_bytes;
    if (limits.cpu_milli != UINT64_MAX) ret->cpu_milli = limits.cpu_milli;
    if (pids && pids < ret->pids) ret->pids = pids;
    if (limits.mem_bytes && ret->mem_bytes && !has_controller(host, "memory:")) missing = "memory";
    if (ret->cpu_milli && !has_controller(host, "cpu:")) missing = "cpu";
    if (pids && !has_controller(host, "pids:")) missing = "pids";
    if (!missing) return 0;
    return refuse(refusal, TASK_FAILED, REASON_LAUNCH_FAILED,
                  "This agent cannot enforce the task's limit, because the %s cgroup is unavailable: remove the limit",
                  missing);
}

/* An image that says nothing of memory has no limit. A custom executor's grows with its tasks instead. */
static void reservation_plan(const Mesos__V1__TaskInfo *task, const struct resources *r, const struct plan_host *host,
                             struct spec *ret) {
    struct task_limits limits;
    uint64_t reserved = resources_limits(r).mem_bytes;
    (void)task_limits_read(task, &limits, NULL);
    if (container_image(task->container) && !reserved && !limits.mem_bytes && !host->token) ret->mem_bytes = 0;
    if (reserved < MEM_MIN_BYTES) reserved = MEM_MIN_BYTES;
    if (ret->mem_bytes == 0 || ret->mem_bytes > reserved)
        ret->reserved_mb = reserved >> 20 < INT_MAX ? (int)(reserved >> 20) : INT_MAX;
}

bool plan_prepares(const Mesos__V1__CommandInfo *command, const struct container_request *r) {
    return container_needs_mounts(r) || (command && command->n_uris);
}

static void container_plan(const Mesos__V1__CommandInfo *command, const struct container_request *r,
                           const struct plan_host *host, struct arena *arena, struct spec *ret) {
    ret->prepare = plan_prepares(command, r);
    ret->own_network = r->network != NULL;
    if (!ret->stop_signal) ret->stop_signal = r->stop_signal;
    if (r->hostname)
        ret->hostname = arena_strndup(arena, r->hostname, strlen(r->hostname));
    else if (r->network)
        ret->hostname = host->container_id;
    /* A task that chooses its mounts could deceive a set-uid program with its own /etc. For an image the runtime
     * sets it (prepare/oci_process.c). */
    ret->no_new_privs = !r->image && (container_needs_mounts(r) || r->capabilities_set || r->no_new_privs);
    ret->caps_dropped = r->capabilities_set ? ~r->bounding : 0;
    ret->caps_granted = r->granted;
    for (size_t i = 0; i < SPEC_RLIMITS; i++)
        ret->rlimits[i] = (struct spec_rlimit){r->rlimits[i].name, r->rlimits[i].soft, r->rlimits[i].hard};
}

static void terminal_plan(const Mesos__V1__ContainerInfo *container, struct spec *ret) {
    if (!container || !container->tty_info) return;
    ret->terminal = true;
    ret->rows = tty_rows(container->tty_info);
    ret->columns = tty_columns(container->tty_info);
}

int plan_nested(const Mesos__V1__CommandInfo *command, const Mesos__V1__ContainerInfo *container, struct arena *arena,
                struct spec *ret, struct workload_outcome *refusal) {
    ret->sandbox = "";
    terminal_plan(container, ret);
    int rc = command_plan(command, &ret->command, refusal);
    return rc ? rc : variables_plan(command, false, arena, &ret->command, refusal);
}

int plan_make(const Mesos__V1__TaskInfo *task, const struct launch_key *key, const struct resources *resources,
              const struct plan_host *host, struct arena *arena, struct spec *ret, struct workload_outcome *refusal) {
    struct container_request request;
    int rc = kind_check(task, refusal);
    (void)container_request_read(task->container, &request, NULL);
    if (rc == 0 && !request.image) rc = command_plan(task->command, &ret->command, refusal);
    if (rc == 0) rc = env_plan(task, key, host, arena, &ret->command, refusal);
    if (rc == 0 && host->cards && !gpus_set(host->cards, &request, arena, &ret->command)) rc = env_full(refusal);
    if (rc == 0 && host->leased && !fence_set(key, arena, &ret->command)) rc = env_full(refusal);
    if (rc == 0 && host->identity.directory && !identity_set(&host->identity, request.image, arena, &ret->command))
        rc = env_full(refusal);
    if (rc == 0) rc = check_plan(task, arena, ret, refusal);
    if (rc == 0) rc = info_check_plan(task, arena, ret, refusal);
    if (rc == 0) rc = labels_plan(task, ret, refusal);
    if (rc) return rc;
    limits_plan(resources, host, ret);
    ret->sandbox = host->sandbox;
    ret->switch_user = host->switch_user;
    ret->uid = host->uid;
    ret->gid = host->gid;
    for (size_t i = 0; i < host->group_n && i < sizeof ret->groups / sizeof ret->groups[0]; i++)
        ret->groups[ret->group_n++] = host->groups[i];
    container_plan(task->command, &request, host, arena, ret);
    terminal_plan(task->container, ret);
    ret->attached = task_is_attached(task);
    rc = own_limits_plan(task, request.pids, host, ret, refusal);
    reservation_plan(task, resources, host, ret);
    return rc;
}
