/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/start_check.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/prepare/cni.h"
#include "agent/prepare/gpu_files.h"
#include "agent/prepare/host_mounts.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/secret_files.h"
#include "agent/prepare/sysctl.h"
#include "base/array.h"

#define LINKS_MAX     40  /* per path, as in Linux */
#define SHEBANG_BYTES 256 /* that Linux reads of a script */

/* ---- paths as the task sees them ---- */

struct root_view {
    const char *root;
    json_t *mounts; /* resolved targets */
};

enum file_kind { FILE_UNKNOWN, FILE_MISSING, FILE_DIRECTORY, FILE_EXECUTABLE, FILE_OTHER };

static bool is_mounted(const struct root_view *view, const char *path) {
    for (size_t i = 0; i < json_array_size(view->mounts); i++)
        if (path_within(path, json_string_value(json_array_get(view->mounts, i)))) return true;
    return false;
}

/* Follows symbolic links inside the root. Returns NULL if the path leads through a mount, or cannot be resolved. */
static const char *path_resolve(const struct root_view *view, const char *path) {
    char *rest = text_of("%s", path), next[PATH_MAX], target[PATH_MAX], done[PATH_MAX] = "/", whole[2 * PATH_MAX];
    unsigned links = 0;
    for (const char *name; (name = strsep(&rest, "/")) != NULL;) {
        if (snprintf(whole, sizeof whole, "%s/%s", done, name) >= PATH_MAX || !path_normalise(whole, next)) return NULL;
        if (is_mounted(view, next) || snprintf(whole, sizeof whole, "%s%s", view->root, next) >= PATH_MAX) return NULL;
        ssize_t len = readlink(whole, target, sizeof target);
        if (len < 0 && errno != EINVAL && errno != ENOENT && errno != ENOTDIR) return NULL;
        if (len <= 0) {
            memcpy(done, next, strlen(next) + 1);
            continue;
        }
        if (++links > LINKS_MAX) return NULL;
        if (*target == '/') done[1] = '\0';
        rest = text_of("%.*s/%s", (int)len, target, rest ? rest : "");
    }
    return text_of("%s", done);
}

static enum file_kind file_kind(const struct root_view *view, const char *path) {
    struct stat st;
    const char *real = path_resolve(view, path);
    if (!real) return FILE_UNKNOWN;
    if (lstat(text_of("%s%s", view->root, real), &st) != 0)
        return errno == ENOENT || errno == ENOTDIR ? FILE_MISSING : FILE_UNKNOWN;
    if (S_ISDIR(st.st_mode)) return FILE_DIRECTORY;
    return S_ISREG(st.st_mode) && (st.st_mode & 0111) ? FILE_EXECUTABLE : FILE_OTHER;
}

static bool is_file(enum file_kind kind) {
    return kind == FILE_EXECUTABLE || kind == FILE_OTHER;
}

static void mount_add(struct root_view *view, const char *target) {
    const char *real = *target == '/' ? path_resolve(view, target) : NULL;
    if (real) (void)json_array_append_new(view->mounts, json_string_nocheck(real));
}

/* The view has all mounts but `except`, which may be NULL. */
static struct root_view view_make(const struct job *job, const struct task_root *root,
                                  const struct container_volume *except) {
    static const char *const system[] = {"/proc", "/sys", "/dev", CONTAINER_SANDBOX, GPU_PROGRAMS};
    const char *const masked[] = {"/tmp", "/var/tmp", job->order->work};
    struct root_view view = {root->path, json_array()};
    for (size_t i = 0; i < ARRAY_SIZE(system); i++)
        mount_add(&view, system[i]);
    for (size_t i = 0; !root->process && i < ARRAY_SIZE(masked); i++)
        mount_add(&view, masked[i]);
    for (size_t i = 0; i < json_array_size(root->volumes); i++)
        mount_add(&view, json_string_value(json_array_get(root->volumes, i)));
    for (size_t i = 0; i < job->request.volume_n; i++)
        if (&job->request.volumes[i] != except) mount_add(&view, job->request.volumes[i].target);
    return view;
}

/* ---- the command ---- */

struct command {
    const struct job *job;
    const struct task_root *root;
    const char *program, *directory;
    const char *search_path; /* NULL: unknown */
};

static void search_path_take(const char *variable, struct command *ret) {
    if (!strncmp(variable, "PATH=", strlen("PATH="))) ret->search_path = variable + strlen("PATH=");
}

static struct command command_of(const struct job *job, const struct task_root *root) {
    const json_t *process = root->process;
    const Conclave__Prepare__Order *order = job->order;
    const Mesos__V1__Environment *own = order->command->environment;
    const json_t *env = json_object_get(process, "env");
    struct command ret = {.job = job,
                          .root = root,
                          .program = order->command->shell ? "/bin/sh" : order->command->value,
                          .directory = order->working_dir ? order->working_dir : order->sandbox};
    if (process) {
        ret.program = json_string_value(json_array_get(json_object_get(process, "args"), 0));
        ret.directory = json_string_value(json_object_get(process, "cwd"));
    }
    for (size_t i = 0; i < order->n_env; i++)
        search_path_take(order->env[i], &ret);
    for (size_t i = 0; i < json_array_size(env); i++)
        search_path_take(json_string_value(json_array_get(env, i)), &ret);
    for (size_t i = 0; own && i < own->n_variables; i++)
        if (own->variables[i]->secret && !strcmp(own->variables[i]->name, "PATH")) ret.search_path = NULL;
    return ret;
}

/* Returns why a script's interpreter cannot run, or NULL. */
static const char *interpreter_fault(const struct root_view *view, const char *path) {
    char head[SHEBANG_BYTES + 1] = "";
    const char *real = path_resolve(view, path);
    int fd = real ? open(text_of("%s%s", view->root, real), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
    if (fd < 0) return NULL;
    bool is_script = read(fd, head, SHEBANG_BYTES) > 2 && !strncmp(head, "#!", 2) && strchr(head, '\n');
    (void)close(fd);
    if (!is_script) return NULL;
    char *name = head + 2 + strspn(head + 2, " \t");
    name[strcspn(name, " \t\n")] = '\0';
    if (*name != '/' || file_kind(view, name) != FILE_MISSING) return NULL;
    if (strchr(name, '\r')) return "the script has Windows line endings; convert them to LF";
    /* The task's user may not be allowed to read a file of the host, so its content is not quoted. */
    return text_of("the script's interpreter %.100s does not exist", *view->root ? name : "on its first line");
}

/* A tmpfs starts empty, so only another mount can put a program into it. */
static bool is_in_tmpfs(const struct command *command, const char *path) {
    const struct container_request *r = &command->job->request;
    for (const struct container_volume *v = r->volumes; command->root->process && v < r->volumes + r->volume_n; v++) {
        if (v->kind != VOLUME_TMPFS || *v->target != '/') continue;
        const struct root_view view = view_make(command->job, command->root, v);
        const char *real = path_resolve(&view, path), *target = path_resolve(&view, v->target);
        if (real && target && path_within(real, target)) return true;
    }
    return false;
}

/* The group bits are also the mask of an ACL, so without them only a capability lets another user run the file. */
static bool requires_root(const struct root_view *view, const struct command *command, const char *path) {
    struct stat st;
    const struct job *job = command->job;
    if (!command->root->process || job->user.uid == 0 || job->request.granted || job->request.privileged) return false;
    const char *real = path_resolve(view, path);
    return real && lstat(text_of("%s%s", view->root, real), &st) == 0 && st.st_uid == 0 && !(st.st_mode & 0011);
}

/* Returns false if the file certainly cannot run. If it exists nevertheless, *fault says why. */
static bool may_run(const struct root_view *view, const struct command *command, const char *path, const char **fault) {
    if (*path != '/') path = text_of("%s/%s", command->directory, path);
    enum file_kind kind = file_kind(view, path);
    if (kind == FILE_UNKNOWN && is_in_tmpfs(command, path)) {
        *fault = "a tmpfs hides its directory; mount the tmpfs elsewhere";
        return false;
    }
    if (kind == FILE_UNKNOWN || kind == FILE_MISSING) return kind == FILE_UNKNOWN;
    *fault = kind == FILE_EXECUTABLE ? interpreter_fault(view, path) : "it is not an executable file; check its mode";
    if (!*fault && requires_root(view, command, path)) *fault = "only root may execute it; check its mode and the user";
    return !*fault;
}

static int program_check(const struct root_view *view, const struct command *command, struct err *err) {
    const char *program = command->program, *fault = "executable file not found; check the command and the entrypoint";
    bool is_path = strchr(program, '/') != NULL;
    /* crun also takes a name that begins with a dot for a path. */
    if ((is_path || *program == '.') && may_run(view, command, program, &fault)) return 0;
    if (is_path) return err_set(err, ERR_NOT_FOUND, "%s", fault);
    /* The GPU driver's programs are added to PATH only when GPUs have been assigned. */
    if (!command->search_path || !strncmp(program, "nvidia-", strlen("nvidia-"))) return 0;
    char *rest = text_of("%s", command->search_path);
    for (const char *directory; (directory = strsep(&rest, ":")) != NULL;)
        if (may_run(view, command, text_of("%s/%s", *directory ? directory : ".", program), &fault)) return 0;
    return err_set(err, ERR_NOT_FOUND, "%s", fault);
}

/* ---- mounts ---- */

static int mount_point_check(const struct job *job, const struct task_root *root, const struct container_volume *v,
                             bool is_directory, struct err *err) {
    if (*v->target != '/') return 0;
    const struct root_view view = view_make(job, root, v);
    enum file_kind kind = file_kind(&view, v->target);
    if (kind == FILE_MISSING && !root->process)
        return err_set(err, ERR_NOT_FOUND, "for a task without an image, the path must exist on the agent");
    if (is_directory && is_file(kind))
        return err_set(err, ERR_INVALID, "a directory cannot be mounted on a file; check the source and the target");
    if (!is_directory && kind == FILE_DIRECTORY)
        return err_set(err, ERR_INVALID, "a file cannot be mounted on a directory; check the source and the target");
    return 0;
}

/* Preparing another mount may create the path, and so may the old copy, through a writable mount above it. */
static bool may_be_created(const struct container_request *r, const struct container_volume *v) {
    for (const struct container_volume *other = r->volumes; other < r->volumes + r->volume_n; other++) {
        if (other == v || other->kind != VOLUME_HOST) continue;
        if (path_within(other->source, v->source)) return true;
        if (!other->read_only && path_within(v->source, other->source)) return true;
    }
    return false;
}

static int host_source_check(const struct job *job, const struct task_root *root, const struct container_volume *v,
                             struct err *err) {
    struct stat st;
    bool exists = stat(v->source, &st) == 0;
    if (!exists && may_be_created(&job->request, v)) return 0;
    int rc = v->kind == VOLUME_HOST ? host_mount_check(job, v->source, err) : host_path_open(job, v->source, err);
    return rc < 0 ? rc : mount_point_check(job, root, v, !exists || S_ISDIR(st.st_mode), err);
}

/* ---- the checks ---- */

int start_check_root(struct job *job, const struct task_root *root, struct err *err) {
    const struct container_request *r = &job->request;
    for (const struct container_volume *v = r->volumes; v < r->volumes + r->volume_n; v++) {
        /* A subpath may be either a file or a directory. */
        bool is_directory = v->kind == VOLUME_TMPFS || (v->kind == VOLUME_NAMED && !job->order->subpaths);
        job->step = text_of("mount the volume %.150s", v->target);
        if (is_directory && mount_point_check(job, root, v, true, err)) return err->code;
        const Conclave__Secrets__Item *item = secret_find(job, CONCLAVE__SECRETS__ITEM__USE__MOUNT, v->target);
        if (v->kind == VOLUME_SECRET && item && root->process && mount_point_check(job, root, v, item->directory, err))
            return err->code;
    }
    const struct root_view view = view_make(job, root, NULL);
    const struct command command = command_of(job, root);
    if (!command.program || !command.directory) return 0;
    enum file_kind kind = file_kind(&view, command.directory);
    job->step = text_of("enter the working directory %.150s", command.directory);
    if (is_file(kind)) return err_set(err, ERR_INVALID, "it is not a directory");
    /* In an image, the runtime creates a missing working directory. */
    if (kind == FILE_MISSING && !root->process) return err_set(err, ERR_NOT_FOUND, "it does not exist on this agent");
    job->step = text_of("run %.150s", command.program);
    return program_check(&view, &command, err);
}

int start_check_host(struct job *job, const struct task_root *root, struct err *err) {
    const struct container_request *r = &job->request;
    for (const struct container_volume *v = r->volumes; v < r->volumes + r->volume_n; v++) {
        job->step = text_of("mount the %s %.150s", v->kind == VOLUME_DEVICE ? "device" : "volume", v->target);
        if ((v->kind == VOLUME_HOST || v->kind == VOLUME_DEVICE) && host_source_check(job, root, v, err))
            return err->code;
    }
    for (unsigned i = 0; i < CONTAINER_RLIMITS; i++) {
        struct rlimit own;
        if (!r->rlimits[i].name || getrlimit(i, &own) != 0 || r->rlimits[i].hard <= own.rlim_max) continue;
        job->step = text_of("set the ulimit %s", r->rlimits[i].name);
        return err_set(err, ERR_LIMIT, "it cannot exceed the agent's hard limit of %" PRIu64, (uint64_t)own.rlim_max);
    }
    if (r->network && strcmp(r->network, NETWORK_OF_STACK) != 0 && strcmp(r->network, NETWORK_NONE) != 0) {
        job->step = text_of("join the network %s", r->network);
        if (cni_check(job, err)) return err->code;
    }
    return sysctls_check(job, err);
}
