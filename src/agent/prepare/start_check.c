/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/start_check.h"

#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/prepare/cni.h"
#include "agent/prepare/host_mounts.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/secret_files.h"
#include "agent/prepare/sysctl.h"
#include "base/text_file.h"

#define SHEBANG_BYTES 256 /* that Linux reads of a script */

static bool is_file(enum file_kind kind) {
    return kind == FILE_EXECUTABLE || kind == FILE_OTHER;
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

/* Whether a rule of binfmt_misc may apply to a text file: by its extension, or by a magic number that is text. */
static bool host_may_interpret(const char *path, char first) {
    const char *extension = strrchr(path, '.');
    char rule[1024];
    glob_t rules;
    bool found = false;
    if (glob("/proc/sys/fs/binfmt_misc/*", 0, NULL, &rules) != 0) return false;
    for (size_t i = 0; !found && i < rules.gl_pathc; i++)
        found = text_file_read(AT_FDCWD, rules.gl_pathv[i], rule, sizeof rule) &&
                (strstr(rule, text_of("\nmagic %02x", (unsigned char)first)) ||
                 (extension && strstr(rule, text_of("\nextension %s", extension))));
    globfree(&rules);
    return found;
}

/* Returns why a script's interpreter cannot run, or NULL. */
static const char *interpreter_fault(const struct root_view *view, const char *path) {
    char head[SHEBANG_BYTES + 1] = "";
    const char *real = root_view_resolve(view, path);
    int fd = real ? open(text_of("%s%s", view->root, real), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
    if (fd < 0) return NULL;
    ssize_t len = read(fd, head, SHEBANG_BYTES);
    (void)close(fd);
    if (strncmp(head, "#!", 2) != 0) {
        /* The shim passes such a script to the shell, but a container runtime does not. */
        bool is_text = len >= 0 && strlen(head) == (size_t)len;
        if (!*view->root || !is_text || host_may_interpret(path, *head)) return NULL;
        return "the script does not begin with #!; add a first line such as #!/bin/sh";
    }
    if (!strchr(head, '\n')) return NULL;
    char *name = head + 2 + strspn(head + 2, " \t");
    name[strcspn(name, " \t\n")] = '\0';
    if (*name != '/' || root_view_kind(view, name) != FILE_MISSING) return NULL;
    if (strchr(name, '\r')) return "the script has Windows line endings; convert them to LF";
    /* The task's user may not be allowed to read a file of the host, so its content is not quoted. */
    return text_of("the script's interpreter %.100s does not exist", *view->root ? name : "on its first line");
}

/* A tmpfs starts empty, so only another mount can put a program into it. */
static bool is_in_tmpfs(const struct command *command, const char *path) {
    const struct container_request *r = &command->job->request;
    for (const struct container_volume *v = r->volumes; command->root->process && v < r->volumes + r->volume_n; v++) {
        if (v->kind != VOLUME_TMPFS || *v->target != '/') continue;
        const struct root_view view = root_view_make(command->job, command->root, v);
        const char *real = root_view_resolve(&view, path), *target = root_view_resolve(&view, v->target);
        if (real && target && path_within(real, target)) return true;
    }
    return false;
}

/* The group bits are also the mask of an ACL, so without them only a capability lets another user run the file. */
static bool requires_root(const struct root_view *view, const struct command *command, const char *path) {
    struct stat st;
    const struct job *job = command->job;
    if (!command->root->process || job->user.uid == 0 || job->request.granted || job->request.privileged) return false;
    const char *real = root_view_resolve(view, path);
    return real && lstat(text_of("%s%s", view->root, real), &st) == 0 && st.st_uid == 0 && !(st.st_mode & 0011);
}

/* Returns false if the file certainly cannot run. If it exists nevertheless, *fault says why. */
static bool may_run(const struct root_view *view, const struct command *command, const char *path, const char **fault) {
    if (*path != '/') path = text_of("%s/%s", command->directory, path);
    enum file_kind kind = root_view_kind(view, path);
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
    const struct root_view view = root_view_make(job, root, v);
    enum file_kind kind = root_view_kind(&view, v->target);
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
    const struct root_view view = root_view_make(job, root, NULL);
    const struct command command = command_of(job, root);
    if (!command.program || !command.directory) return 0;
    enum file_kind kind = root_view_kind(&view, command.directory);
    job->step = text_of("enter the working directory %.150s", command.directory);
    if (is_file(kind)) return err_set(err, ERR_INVALID, "it is not a directory");
    /* In an image, the runtime creates a missing working directory. */
    if (kind == FILE_MISSING && !root->process) return err_set(err, ERR_NOT_FOUND, "it does not exist on this agent");
    job->step = text_of("run %.150s", command.program);
    return program_check(&view, &command, err);
}

int start_check_host(struct job *job, const struct task_root *root, struct err *err) {
    const struct container_request *r = &job->request;
    if (host_mounts_check_disks(job, err)) return err->code;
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
