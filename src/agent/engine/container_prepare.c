/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/container_prepare.h"

#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/proxy_directory.h"
#include "agent/host/container_order.h"
#include "agent/task/floating_ip.h"
#include "agent/task/plan.h"
#include "agent/common/freezer.h"
#include "agent/common/preparer.h"
#include "agent/task/status.h"
#include "agent/task/tenancy.h"
#include "agent/store/blank.h"
#include "agent/store/task_dir.h"
#include "base/check.h"
#include "base/hex.h"
#include "base/rng.h"
#include "base/syscall_limits.h"
#include "wire/resources_use.h"
#include "wire/task_labels.h"

#define ARENA_BYTES_MAX (8u << 20)

struct preparation {
    const struct prepare_host *on;
    const struct launch_task *task;
    const char *path;
    struct workload_outcome *refusal;
    struct arena arena;
    struct spec spec;
    struct plan_host host;
    uint32_t groups[64];
    const char *cgroups[SPEC_CGROUPS_MAX];
    char cgroup_text[SPEC_CGROUPS_MAX][CGROUP_PATH_MAX + 128];
    char container_id[CONTAINER_ID_TEXT];
    char sandbox[TASK_PATH_MAX + 4096];
    char identity[TASK_PATH_MAX + 4096];
    char runtime[PATH_MAX];
    char token[33];
    struct gpu_variables cards;
};

static int refuse(struct preparation *p, int code, uint32_t state, int reason, const char *text) {
    p->refusal->state = state;
    p->refusal->reason = reason;
    (void)snprintf(p->refusal->text, sizeof p->refusal->text, "%s", text);
    return code;
}

/* Who runs it, in numbers. An agent that is not root cannot change the user, and runs all tasks as its own. */
static int user_find(const char *name, struct plan_host *host, uint32_t *groups, size_t groups_max, struct err *err) {
    host->user = geteuid() == 0 ? name : getenv("USER");
    if (geteuid() != 0 || strcmp(name, "root") == 0) return 0;
    if (!*name) /* a missing user must not default to root */
        return err_set(err, ERR_INVALID,
                       "No user is specified for the task: set command.user, or user in the FrameworkInfo");
    char text[16384];
    struct passwd entry, *found = NULL;
    int sys = getpwnam_r(name, &entry, text, sizeof text, &found);
    if (!found)
        return err_set(err, ERR_NOT_FOUND, "User '%.100s' not found on this agent: %s", name,
                       sys ? strerror(sys)
                           : "select an existing account with --user (Compose: user), or create it on the agents");
    gid_t list[64];
    int n = (int)(groups_max < 64 ? groups_max : 64);
    (void)getgrouplist(name, entry.pw_gid, list, &n); /* more than that are cut */
    for (int i = 0; i < n && (size_t)i < groups_max; i++)
        groups[host->group_n++] = list[i];
    host->switch_user = true;
    host->uid = entry.pw_uid;
    host->gid = entry.pw_gid;
    host->groups = groups;
    return 0;
}

static void cgroup_name(struct preparation *p, const char *controller, const char *base) {
    size_t i = p->host.cgroup_n++;
    CHECK(i < SPEC_CGROUPS_MAX);
    (void)snprintf(p->cgroup_text[i], sizeof p->cgroup_text[i], "%s:%s/%s", controller, base, p->container_id);
    p->cgroups[i] = p->cgroup_text[i];
}

static bool writes_named_volume(const Mesos__V1__TaskInfo *info) {
    struct container_request request;
    if (!info->container || container_request_read(info->container, &request, NULL) != 0) return false;
    for (size_t i = 0; i < request.volume_n; i++)
        if (request.volumes[i].kind == VOLUME_NAMED && !request.volumes[i].read_only) return true;
    return false;
}

static void cgroups_name(struct preparation *p) {
    const struct cgroup_host *host = p->on->groups;
    p->host.cgroup_version = host->version;
    p->host.cgroups = p->cgroups;
    p->host.cgroup_n = 0;
    p->host.pids = host->pids;
    for (size_t i = 0; i < host->n; i++) {
        bool unused = !strcmp(host->base[i].controller, FREEZER_CONTROLLER) && !writes_named_volume(p->task->info);
        cgroup_name(p, unused ? FREEZER_UNUSED : host->base[i].controller, host->base[i].dir);
    }
    for (int i = 0; host->version == 2 && i < CGROUP_CONTROLLERS; i++)
        if (host->use[i] == CGROUP_USED) cgroup_name(p, cgroup_controller_names[i], host->base[0].dir);
}

static void identity_describe(struct preparation *p) {
    char below[TASK_PATH_MAX];
    identity_dir_path(p->path, p->task->key.task_id, below);
    (void)snprintf(p->identity, sizeof p->identity, "%s/%s", p->on->store->work, below);
    p->host.identity = (struct plan_identity){p->identity, p->on->identity->masters, p->on->token != NULL};
}

static void host_describe(struct preparation *p) {
    const struct store *store = p->on->store;
    char sandbox[TASK_PATH_MAX];
    container_id_make(&p->task->key, p->container_id);
    task_dir_sandbox(p->path, p->task->key.task_id, sandbox);
    (void)snprintf(p->sandbox, sizeof p->sandbox, "%s/%s", store->work, sandbox);
    p->host.agent_id = store->agent_id;
    p->host.endpoint = p->on->endpoint;
    p->host.sandbox = p->sandbox;
    p->host.container_id = p->container_id;
    if (p->on->identity) identity_describe(p);
    cgroups_name(p);
    const struct containment *c = p->on->containment;
    if (c->cards) gpus_describe(c->cards, p->on->cards, c->namespaces, &p->cards);
    p->host.cards = c->cards ? &p->cards : NULL;
    if (!executor_is_custom(p->task->executor)) return;
    uint8_t secret[16];
    random_bytes(secret, sizeof secret);
    hex16_text(secret, p->token);
    p->host.token = p->token;
}

static int syscall_limits_of(const struct launch *launch, const struct container_request *request) {
    uint32_t denied = launch->order->denied_sockets;
    if (!request->image || request->privileged || request->unconfined) return 0;
    if (!task_is_confined(launch->tasks[0].info)) return (int)(denied & DENY_SOCKET_FAMILIES);
    return DENY_SOCKET_FAMILIES | DENY_BEYOND_DOCKER | (int)(denied & DENY_SOCKETCALL);
}

/* Leaves `ret` empty for a container that needs no preparer. */
static int order_make(struct preparation *p, const struct launch *launch, struct buf *ret, struct err *err) {
    const Mesos__V1__TaskInfo *info = p->task->info;
    struct container_request request;
    char directory[CONTAINER_PATH_MAX + 4096];
    int rc = container_request_read(info->container, &request, err);
    if (rc == 0) rc = container_host_check(p->on->options, p->on->containment, &request, p->runtime, err);
    if (rc || !p->spec.prepare) return rc;
    p->spec.syscall_limits = syscall_limits_of(launch, &request);
    (void)snprintf(directory, sizeof directory, "%s/%s", p->on->store->work, p->path);
    struct task_labels labels;
    CHECK(task_labels_read(info, &labels, NULL) == 0); /* plan_make has seen them */
    p->spec.stdin_open = labels.stdin_open && request.image;
    /* Leaders before 0.5.0 send no log position. They offer no way to exempt a path or to accept a missing disk. */
    bool guards_mounts = p->on->store->witness.position.index != 0;
    char proxy_directory[PROXY_DIRECTORY_BYTES];
    bool is_proxy = task_gets_proxy_file(p->task);
    if (is_proxy && proxy_directory_provide(p->on->store->work_fd, proxy_directory, err)) return err->code;
    const struct container_order order = {.options = p->on->options,
                                          .containment = p->on->containment,
                                          .command = info->command,
                                          .container = info->container,
                                          .container_id = p->container_id,
                                          .work = p->on->store->work,
                                          .directory = directory,
                                          .role = launch->role,
                                          .cards = p->on->cards,
                                          .parent_sandbox = p->on->executor_sandbox,
                                          .runtime = request.image ? p->runtime : NULL,
                                          .volumes = p->task->volumes,
                                          .volume_n = p->task->volume_n,
                                          .storage = p->task->storage,
                                          .storage_n = p->task->storage_n,
                                          .any_host_path = launch->host_right,
                                          .root_right = launch->order->root_right,
                                          .confined = task_is_confined(info),
                                          .storage_guarded = tenancy_needs_guard(p->task, &request),
                                          .image_check = labels.image_check,
                                          .image_volumes = labels.image_volumes,
                                          .unmade_paths = labels.host_paths,
                                          .shared_paths = labels.shared_paths,
                                          .guards_mounts = guards_mounts,
                                          .subpaths = labels.subpaths,
                                          .proxy_directory = is_proxy ? proxy_directory : NULL,
                                          .identity_directory = request.image ? p->host.identity.directory : NULL,
                                          .docker_process = labels.docker_process,
                                          .image_digest = launch->order->image_digest,
                                          .saved_image = launch->order->saved_image,
                                          .attachment = p->task->attachment,
                                          .image_scope = p->on->role_pulls ? launch->role : NULL,
                                          .disk_promised_bytes = p->on->disk_promised_bytes,
                                          .disk_bytes = resources_limits(&launch->resources).disk_bytes};
    return container_order_make(&order, &p->spec, &p->arena, ret, err);
}

static int executor_files_write(const struct preparation *p, struct err *err) {
    char sandbox[TASK_PATH_MAX];
    int fd = p->on->store->work_fd;
    task_dir_sandbox(p->path, p->task->key.task_id, sandbox);
    int rc = container_dir_text_write(fd, p->path, CONTAINER_OUTPUT, sandbox, err);
    return rc ? rc : container_dir_text_write(fd, p->path, CONTAINER_TOKEN, p->token, err);
}

/* A custom executor's task has a directory for its launch and its updates, but nothing that a shim could run. */
static int custom_task_prepare(struct preparation *p, const struct launch *launch) {
    struct err err = {0};
    int fd = p->on->store->work_fd;
    int rc = container_dir_create(fd, p->path, launch->message, launch->message_len, &err);
    if (rc == 0) rc = task_dir_create(fd, p->path, p->task->key.task_id, NULL, &err);
    if (rc == 0 && p->on->executor_sandbox)
        rc = container_dir_text_write(fd, p->path, CONTAINER_OUTPUT, p->on->executor_sandbox, &err);
    if (rc == 0) return 0;
    (void)container_dir_discard(fd, p->path, NULL);
    return refuse(p, ERR_IO, TASK_FAILED, REASON_LAUNCH_FAILED, err.text);
}

static bool waits_for_volumes(const struct launch_task *task) {
    for (size_t i = 0; i < task->volume_n; i++)
        if (task->volumes[i]->writer || task->volumes[i]->has_replicated) return true;
    return false;
}

static int number_write(const struct preparation *p, const char *file, int number, struct err *err) {
    char text[16];
    (void)snprintf(text, sizeof text, "%d", number);
    return number ? container_dir_text_write(p->on->store->work_fd, p->path, file, text, err) : 0;
}

static int directory_get(const struct preparation *p, const struct launch *launch, struct err *err) {
    int fd = p->on->store->work_fd;
    struct blank blank;
    if (p->task->batch && retention_blank(p->on->retention, &blank) &&
        blank_take(fd, &blank, p->path, p->task->key.task_id))
        return container_dir_fill(fd, p->path, launch->message, launch->message_len, err);
    int rc = container_dir_create(fd, p->path, launch->message, launch->message_len, err);
    if (rc != ERR_EXISTS || !retention_vacate(p->on->retention, p->path, p->task->key.task_id)) return rc;
    return container_dir_create(fd, p->path, launch->message, launch->message_len, err);
}

/* The agent watches a time limit only once it has heard of the start. */
static bool is_brief(const struct preparation *p) {
    uint64_t limit_ms = plan_completion_ms(p->task->info);
    return p->task->batch && !p->spec.prepare && (limit_ms == 0 || limit_ms > SPEC_BRIEF_MS);
}

static int directory_make(struct preparation *p, const struct launch *launch) {
    struct err err = {0};
    struct buf spec, order;
    int fd = p->on->store->work_fd;
    const struct task_owner owner = {p->host.uid, p->host.gid};
    buf_init(&spec, SPEC_BYTES_MAX * 2);
    buf_init(&order, ORDER_BYTES_MAX);
    int rc = order_make(p, launch, &order, &err);
    p->spec.brief = is_brief(p);
    p->spec.leased = p->host.leased;
    if (p->spec.brief && p->spec.cgroup_version == 1) p->spec.spare = cgroup_spares_deal(p->on->spares);
    if (rc == 0) rc = spec_encode(&p->spec, &spec, &err);
    int code = rc ? ERR_INVALID : ERR_IO; /* what fails from here on is no fault of the task */
    if (rc == 0) rc = directory_get(p, launch, &err);
    if (rc == 0) rc = task_dir_create(fd, p->path, p->task->key.task_id, p->host.switch_user ? &owner : NULL, &err);
    if (rc == 0 && p->on->identity)
        rc = identity_dir_create(fd, p->path, p->task->key.task_id, p->on->identity, p->on->token,
                                 p->host.switch_user ? &owner : NULL, &err);
    if (rc == 0 && order.len) rc = container_dir_write(fd, p->path, PREPARER_ORDER, &order, &err);
    if (rc == 0 && waits_for_volumes(p->task)) rc = container_dir_text_write(fd, p->path, PREPARER_WAIT, "", &err);
    if (rc == 0 && p->task->executor) rc = executor_files_write(p, &err);
    if (rc == 0) rc = number_write(p, SPEC_RESERVED, p->spec.reserved_mb, &err);
    if (rc == 0) rc = number_write(p, SPEC_STOP_SCOPE, p->spec.stop_scope_turned, &err);
    if (rc == 0) rc = number_write(p, SPEC_SYSCALLS, p->spec.syscall_limits, &err);
    if (rc == 0) rc = container_dir_gpus_write(fd, p->path, p->on->cards, &err);
    if (rc == 0) rc = container_dir_cpu_mask_write(fd, p->path, &p->on->cpu_mask, &err);
    if (rc == 0) rc = container_dir_spec_write(fd, p->path, &spec, &err);
    buf_done(&spec);
    buf_done(&order);
    if (rc == 0) return 0;
    (void)container_dir_discard(fd, p->path, NULL); /* an unfinished directory is of no use, and takes room */
    return refuse(p, code, TASK_FAILED, REASON_LAUNCH_FAILED, err.text);
}

static int launch_plan(struct preparation *p, const struct launch *launch) {
    struct err err = {0};
    const Mesos__V1__TaskInfo *info = p->task->info;
    host_describe(p);
    p->host.role = launch->role;
    p->host.leased = p->task->lease_ms != 0;
    if (p->host.leased && !p->on->containment->namespaces)
        return refuse(p, ERR_INVALID, TASK_FAILED, REASON_LAUNCH_FAILED,
                      "This host does not provide PID namespaces, so it cannot reliably stop an exclusive copy: run "
                      "the agent as root, or exclude this host with a constraint");
    int rc =
        user_find(plan_user(info, launch->user), &p->host, p->groups, sizeof p->groups / sizeof p->groups[0], &err);
    if (rc == ERR_INVALID) return refuse(p, ERR_INVALID, TASK_ERROR, REASON_TASK_INVALID, err.text);
    if (rc) return refuse(p, ERR_INVALID, TASK_FAILED, REASON_LAUNCH_FAILED, err.text);
    rc = plan_make(info, &p->task->key, &launch->resources, &p->host, &p->arena, &p->spec, p->refusal);
    if (rc == 0 && task_floating_ip(p->task)) p->spec.cpu_shares = FLOATING_IP_CPU_SHARES;
    return rc;
}

static int prepare(struct preparation *p, const struct launch *launch) {
    int rc = launch_plan(p, launch);
    return rc ? rc : directory_make(p, launch);
}

int container_prepare_preview(const struct prepare_host *host, const struct launch *launch, struct buf *ret,
                              struct err *err) {
    struct workload_outcome refusal = {0};
    struct preparation *p = calloc(1, sizeof *p);
    if (!p) return err_set(err, ERR_NOMEM, "out of memory");
    p->on = host;
    p->task = &launch->tasks[0];
    p->path = "preview";
    p->refusal = &refusal;
    arena_init(&p->arena, ARENA_BYTES_MAX);
    int rc = launch_plan(p, launch);
    p->spec.prepare = true;
    if (rc)
        rc = err_set(err, refusal.state == TASK_FAILED ? ERR_INCOMPATIBLE : ERR_INVALID, "%s", refusal.text);
    else if (order_make(p, launch, ret, err))
        rc = err->code = ERR_INCOMPATIBLE;
    arena_done(&p->arena);
    free(p);
    return rc;
}

int container_prepare(const struct prepare_host *host, const char *path, const struct launch *launch,
                      struct workload_outcome *refusal) {
    CHECK(launch->task_n == 1 && !launch->fault.code);
    struct preparation *p = calloc(1, sizeof *p);
    if (!p) {
        *refusal = (struct workload_outcome){
            .state = TASK_FAILED, .reason = REASON_LAUNCH_FAILED, .text = "The agent is out of memory"};
        return ERR_IO;
    }
    p->on = host;
    p->task = &launch->tasks[0];
    p->path = path;
    p->refusal = refusal;
    arena_init(&p->arena, ARENA_BYTES_MAX);
    int rc = executor_is_custom(p->task->info->executor) ? custom_task_prepare(p, launch) : prepare(p, launch);
    CHECK(rc == 0 || task_state_terminal(refusal->state));
    arena_done(&p->arena);
    free(p);
    return rc;
}
