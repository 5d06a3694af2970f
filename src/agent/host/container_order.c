/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/container_order.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/task/gpus.h"
#include "agent/task/launch_key.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "conclave/prepare.pb-c.h"
#include "wire/protobuf.h"
#include "wire/utf8.h"

#define CHECK_PROCESS "check.json"
#define INFO_PROCESS  "info-check.json"
#define COUNT(array)  (sizeof(array) / sizeof *(array))

/* Tools get these variables of the agent. */
static const char *const inherited[] = {"http_proxy",  "https_proxy",     "ftp_proxy", "no_proxy",
                                        "HTTP_PROXY",  "HTTPS_PROXY",     "NO_PROXY",  "SSL_CERT_FILE",
                                        "HADOOP_HOME", "HADOOP_CONF_DIR", "JAVA_HOME"};

/* Packing only reads, but the generated structs are not const. */
static void *lend(const void *p) {
    return (void *)(uintptr_t)p;
}

/* A failure shows in arena->error. */
static char *join(struct arena *arena, const char *a, const char *b, const char *c) {
    char *text = arena_alloc(arena, strlen(a) + strlen(b) + strlen(c) + 1);
    if (text) (void)stpcpy(stpcpy(stpcpy(text, a), b), c);
    return text;
}

static size_t tool_env_make(struct arena *arena, char *ret[COUNT(inherited) + 1]) {
    size_t n = 0;
    ret[n++] = container_tools_path();
    for (size_t i = 0; i < COUNT(inherited); i++) {
        const char *value = getenv(inherited[i]);
        if (value) ret[n++] = join(arena, inherited[i], "=", value);
    }
    return n;
}

static void host_describe(const struct container_order *o, struct arena *arena, Conclave__Prepare__Order *m) {
    char role[TASK_NAME_MAX];
    task_id_encode(o->role, role);
    m->container_id = lend(o->container_id);
    m->work = lend(o->work);
    m->directory = lend(o->directory);
    if (o->parent_sandbox) m->parent_sandbox = join(arena, o->work, "/", o->parent_sandbox);
    m->volumes = join(arena, o->work, "/volumes/", role);
    m->role = lend(o->role);
    m->shared_paths = lend(o->shared_paths);
    m->has_guards_mounts = m->guards_mounts = o->guards_mounts;
    m->any_host_path = o->any_host_path;
    m->has_confined = m->confined = o->confined;
    m->has_storage_guarded = m->storage_guarded = o->storage_guarded;
    m->image_scope = lend(o->image_scope);
    m->has_root_right = m->root_right = o->root_right;
    m->image_digest = lend(o->image_digest);
    m->saved_image = lend(o->saved_image);
    m->has_address = o->attachment != NULL;
    m->address = o->attachment ? o->attachment->address : 0;
    m->has_guest = m->guest = o->attachment && o->attachment->guest;
    m->own_resolv_conf = *o->containment->resolv_conf != '\0';
    m->host_paths = lend(o->options->host_paths);
    m->registry_auth = lend(o->options->registry_auth);
    m->cni_config = lend(o->options->cni_config);
    m->cni_plugins = lend(o->options->cni_plugins);
    m->bridge_subnet = lend(o->options->bridge_subnet);
    m->image_store_bytes = o->options->image_store_mb << 20;
    m->fetch_cache_bytes = o->options->fetch_cache_mb << 20;
    m->has_disk_bytes = m->has_disk_promised_bytes = o->disk_bytes != 0;
    m->disk_bytes = o->disk_bytes;
    m->disk_promised_bytes = o->disk_promised_bytes;
    m->fetch_bytes = o->disk_bytes ? o->disk_bytes : o->options->fetch_mb << 20;
}

/* A failure shows in arena->error. */
static void writers_describe(const struct container_order *o, struct arena *arena, Conclave__Prepare__Order *m) {
    Conclave__Prepare__Writer *writers = arena_alloc(arena, (o->volume_n + 1) * sizeof *writers);
    m->writers = arena_alloc(arena, (o->volume_n + 1) * sizeof *m->writers);
    for (size_t i = 0; writers && m->writers && i < o->volume_n; i++) {
        if (!o->volumes[i]->writer) continue;
        conclave__prepare__writer__init(&writers[i]);
        writers[i].volume = o->volumes[i]->name;
        writers[i].name = o->volumes[i]->writer;
        m->writers[m->n_writers++] = &writers[i];
    }
}

static void cards_describe(const struct container_order *o, uint32_t minors[GPUS_MAX], Conclave__Prepare__Order *m) {
    m->gpu_minors = minors;
    for (uint32_t minor = 0; minor < GPUS_MAX; minor++)
        if (o->cards >> minor & 1) minors[m->n_gpu_minors++] = minor;
    if (o->cards) m->gpu_root = lend(o->containment->cards->root);
}

static Conclave__Prepare__Process process_of(const struct spec_command *command, const char *file) {
    Conclave__Prepare__Process m = CONCLAVE__PREPARE__PROCESS__INIT;
    m.file = lend(file);
    m.program = lend(command->file);
    m.args = lend(command->args), m.n_args = command->arg_n;
    m.env = lend(command->env), m.n_env = command->env_n;
    return m;
}

static void order_print(const struct container_order *o, const struct spec *spec, struct arena *arena,
                        struct buf *ret) {
    Conclave__Prepare__Order m = CONCLAVE__PREPARE__ORDER__INIT;
    Conclave__Prepare__User user = CONCLAVE__PREPARE__USER__INIT;
    Conclave__Prepare__Process check = process_of(&spec->check, CHECK_PROCESS);
    Conclave__Prepare__Process info = process_of(&spec->info_check, INFO_PROCESS), *checks[2];
    char *tool_env[COUNT(inherited) + 1];
    uint32_t minors[GPUS_MAX];
    host_describe(o, arena, &m);
    cards_describe(o, minors, &m);
    writers_describe(o, arena, &m);
    user.uid = spec->uid, user.gid = spec->gid;
    user.groups = lend(spec->groups), user.n_groups = spec->group_n;
    if (spec->switch_user || (o->runtime && o->command->user && *o->command->user)) m.user = &user;
    m.command = lend(o->command);
    m.container = lend(o->container);
    m.sandbox = lend(spec->sandbox);
    m.working_dir = lend(spec->working_dir);
    m.env = lend(spec->command.env), m.n_env = spec->command.env_n;
    m.cgroups = lend(spec->cgroups), m.n_cgroups = spec->cgroup_n;
    m.image_check = lend(o->image_check), m.image_volumes = lend(o->image_volumes);
    m.unmade_paths = lend(o->unmade_paths);
    m.subpaths = lend(o->subpaths);
    m.proxy_directory = lend(o->proxy_directory);
    m.identity_directory = lend(o->identity_directory);
    m.has_docker_process = m.docker_process = o->docker_process;
    m.storage = lend(o->storage), m.n_storage = o->storage_n;
    m.checks = checks;
    if (spec->check.file) checks[m.n_checks++] = &check;
    if (spec->info_check.file) checks[m.n_checks++] = &info;
    m.tool_env = tool_env, m.n_tool_env = tool_env_make(arena, tool_env);
    if (!arena->error) (void)protobuf_print(&m.base, ret);
}

/* The runtime runs as root, so it gets nothing of the task's environment. It leaves control groups to the shim.
 *
 * On v2 runc takes the group beside its own that has the container's name, and cannot be told to take none. It does
 * without only if that group neither exists nor can be made. So the name must differ from that of the task's group. */
static void runtime_command(const struct container_order *o, const struct spec *spec, const char *const *words,
                            struct arena *arena, struct spec_command *ret) {
    ret->arg_n = ret->env_n = 0;
    ret->file = ret->args[ret->arg_n++] = o->runtime;
    ret->args[ret->arg_n++] = join(arena, "--root=", o->directory, "/" RUNTIME_BUNDLE "/state");
    ret->args[ret->arg_n++] = spec->runtime == RUNTIME_CRUN ? "--cgroup-manager=disabled" : "--rootless=true";
    while (*words)
        ret->args[ret->arg_n++] = *words++;
    ret->args[ret->arg_n++] = join(arena, "oci-", o->container_id, "");
}

static void exec_plan(const struct container_order *o, const struct spec *spec, const char *process,
                      struct arena *arena, struct spec_command *command) {
    const char *const exec[] = {"exec", join(arena, "--process=", o->directory, process), NULL};
    if (command->file) runtime_command(o, spec, exec, arena, command);
}

static void runtime_plan(const struct container_order *o, struct spec *spec, struct arena *arena) {
    const char *const run[] = {join(arena, "--log=", SHIM_DIRECTORY, RUNTIME_LOG),
                               "run",
                               "--detach",
                               join(arena, "--bundle=", o->directory, "/" RUNTIME_BUNDLE),
                               join(arena, "--pid-file=", o->directory, "/" RUNTIME_PID),
                               spec->terminal ? "--console-socket=" SHIM_DIRECTORY RUNTIME_CONSOLE : NULL,
                               NULL};
    spec->runtime = strcmp(basename(o->runtime), "crun") ? RUNTIME_RUNC : RUNTIME_CRUN;
    runtime_command(o, spec, run, arena, &spec->command);
    exec_plan(o, spec, "/" RUNTIME_BUNDLE "/" CHECK_PROCESS, arena, &spec->check);
    exec_plan(o, spec, "/" RUNTIME_BUNDLE "/" INFO_PROCESS, arena, &spec->info_check);
}

int container_order_make(const struct container_order *order, struct spec *spec, struct arena *arena, struct buf *ret,
                         struct err *err) {
    static const uint8_t head[SEALED_HEAD];
    if (order->runtime && !utf8_text_valid((const uint8_t *)order->work, strlen(order->work)))
        return err_set(
            err, ERR_INVALID,
            "This agent cannot run images, because OCI runtimes require the --work-dir path to be valid UTF-8");
    (void)buf_append(ret, head, sizeof head);
    order_print(order, spec, arena, ret);
    if (order->runtime) runtime_plan(order, spec, arena);
    if (ret->failed || arena->error) return err_set(err, ERR_LIMIT, "The container specification is too large");
    sealed_close(ret->data, ret->len, ORDER_MAGIC);
    return 0;
}
