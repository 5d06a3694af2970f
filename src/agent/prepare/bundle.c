/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/bundle.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/spec.h"
#include "agent/prepare/apparmor.h"
#include "agent/prepare/gpu_files.h"
#include "agent/prepare/image_defaults.h"
#include "agent/prepare/image_stack.h"
#include "agent/prepare/oci_process.h"
#include "agent/prepare/paths.h"
#include "agent/prepare/seccomp.h"
#include "agent/common/cgroup.h"
#include "agent/common/freezer.h"
#include "agent/common/preparer.h"
#include "agent/common/affinity.h"
#include "base/text_file.h"

#define SHM_BYTES (64u << 20)
#define GROUPS    "/sys/fs/cgroup"

static json_t *words(const char *text) {
    json_t *list = json_array();
    for (char *rest = text_of("%s", text); rest;)
        (void)json_array_append_new(list, json_string(strsep(&rest, " ")));
    return list;
}

static void mount_add(json_t *list, const char *type, const char *source, const char *target, const char *options) {
    (void)json_array_append_new(list, json_pack("{ss ss ss so}", "type", type, "source", source, "destination", target,
                                                "options", words(options)));
}

static const char *bundle_path(const struct job *job) {
    return text_of("%s/" RUNTIME_BUNDLE, job->order->directory);
}

int bundle_root_mount(const struct job *job, const char *image, const char **ret_root, struct err *err) {
    const char *bundle = bundle_path(job), *layer = text_of("%s/../" TASK_LAYER, job->order->sandbox);
    const char *upper = text_of("%s/upper", layer), *work = text_of("%s/work", layer);
    struct stack stack;
    *ret_root = text_of("%s/rootfs", bundle);
    if (mkdir(bundle, 0700) != 0 || mount("bundle", bundle, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0700,size=64m") != 0 ||
        mkdir(*ret_root, 0755) != 0)
        return err_sys(err, errno, "creating the bundle");
    if (mkdir(layer, 0700) != 0 || mkdir(upper, 0755) != 0 || mkdir(work, 0700) != 0)
        return err_sys(err, errno, "creating the writable layer");
    int rc = stack_load(AT_FDCWD, image, &stack, err);
    return rc ? rc : stack_mount(&stack, upper, work, *ret_root, err);
}

static json_t *system_mounts(const struct job *job) {
    const struct container_request *r = &job->request;
    json_t *list = json_array();
    /* The first has the runtime check the image's /proc. The second covers it, and has the pipes in /proc/1/fd. */
    mount_add(list, "proc", "proc", "/proc", "nosuid noexec nodev");
    mount_add(list, "bind", text_of("%s/" RUNTIME_PROC, job->order->directory), "/proc", "rbind nosuid noexec nodev");
    mount_add(list, "sysfs", "sysfs", "/sys", r->privileged ? "nosuid noexec nodev" : "nosuid noexec nodev ro");
    if (r->privileged) {
        mount_add(list, "bind", "/dev", "/dev", "rbind nosuid");
    } else {
        mount_add(list, "tmpfs", "tmpfs", "/dev", "nosuid mode=755 size=1m");
        mount_add(list, "devpts", "devpts", "/dev/pts", "nosuid noexec newinstance ptmxmode=0666 mode=0620 gid=5");
        mount_add(list, "mqueue", "mqueue", "/dev/mqueue", "nosuid noexec nodev");
    }
    mount_add(list, "tmpfs", "shm", "/dev/shm",
              text_of("nosuid noexec nodev mode=1777 size=%" PRIu64, r->shm_bytes ? r->shm_bytes : SHM_BYTES));
    mount_add(list, "bind", job->order->sandbox, CONTAINER_SANDBOX, "bind nosuid nodev");
    return list;
}

static void gpu_file_add(void *list, const char *source, const char *target, bool device) {
    mount_add(list, "bind", source, target, device ? "bind nosuid noexec ro" : "bind nosuid nodev ro");
}

static void group_add(json_t *list, const char *directory, const char *controller) {
    if (access(directory, F_OK) == 0)
        mount_add(list, "bind", directory, text_of(GROUPS "/%s", controller), "bind nosuid noexec nodev ro");
}

/* On v1 the JVM ignores all limits unless it finds this controller too. The task is in the preparer's group of it, or
 * in `cpu_group` if the host has mounted the two together. */
static void companion_add(json_t *list, const char *controller, const char *cpu_group) {
    char self[8192], path[CGROUP_PATH_MAX];
    struct stat top, cpu;
    const char *hierarchy = text_of(GROUPS "/%s", controller);
    (void)text_file_read(AT_FDCWD, "/proc/self/cgroup", self, sizeof self);
    if (!cgroup_self_path(self, controller, path, sizeof path) || stat(hierarchy, &top) != 0) return;
    bool together = cpu_group && stat(cpu_group, &cpu) == 0 && cpu.st_dev == top.st_dev;
    group_add(list, together ? cpu_group : text_of("%s%s", hierarchy, path), controller);
}

/* The task sees its own control groups, read-only. The JVM and others size themselves by these limits. They look for
 * them at the path in /proc/self/cgroup, which the cgroup namespace makes "/". */
static void groups_add(const struct job *job, json_t *list) {
    const char *cpu_group = NULL;
    if (job->order->n_cgroups == 0) return;
    if (job->order->cgroups[0][0] == ':') {
        group_add(list, job->order->cgroups[0] + 1, "");
        return;
    }
    mount_add(list, "tmpfs", "tmpfs", GROUPS, "nosuid noexec nodev mode=755 size=4k");
    for (size_t i = 0; i < job->order->n_cgroups; i++) {
        char *directory = text_of("%s", job->order->cgroups[i]);
        const char *controller = strsep(&directory, ":");
        if (!strcmp(controller, FREEZER_CONTROLLER) || !strcmp(controller, FREEZER_UNUSED)) continue;
        if (directory) group_add(list, directory, controller);
        if (strcmp(controller, "cpu") == 0) cpu_group = directory;
    }
    companion_add(list, "cpuacct", cpu_group);
    companion_add(list, "cpuset", cpu_group);
}

/* Opens or creates a directory of the overlay. Links are followed as the container would follow them. */
static int overlay_directory_open(const struct job *job, const char *path) {
    int root = path_open(AT_FDCWD, "rootfs", O_PATH | O_DIRECTORY, 0);
    int fd = path_open(root, path, O_PATH | O_DIRECTORY, RESOLVE_IN_ROOT);
    return fd < 0 && errno == ENOENT ? path_make(root, path + 1, false, &job->user) : fd;
}

/* Whether `m` is the innermost mount above the path, and has or can get a mount point for it. */
static bool holds_mount_point(const struct mounts *mounts, const struct mounted *m, const char *path) {
    if (!m->directory || !path_within(path, m->target) || path[strlen(m->target)] != '/') return false;
    for (const struct mounted *later = m + 1; later < mounts->items + mounts->n; later++)
        if (path_within(path, later->target)) return false;
    int fd = path_open(m->fd, path + strlen(m->target) + 1, O_PATH | O_DIRECTORY, RESOLVE_BENEATH);
    if (fd < 0) return errno == ENOENT && !(m->attributes & MOUNT_ATTR_RDONLY);
    (void)close(fd);
    return true;
}

/* A temporary volume below `m` is mounted after it. By then `m` hides its source, so the source is bound outside the
 * root first. A service from before feature level 4 may have data at that path in `m`, which must stay visible. */
static int nested_temporaries_add(const struct job *job, const struct mounts *mounts, const struct mounted *m,
                                  json_t *list, struct err *err) {
    const char *path;
    for (size_t cursor = 0; job->order->docker_process && (path = temporary_volume_next(job, &cursor));) {
        int fd = holds_mount_point(mounts, m, path) ? overlay_directory_open(job, path) : -1;
        if (fd < 0) continue;
        const char *source = text_of("%s/temporary%zu", bundle_path(job), cursor);
        if (mkdir(source, 0700) != 0 || mount(path_of(fd), source, NULL, MS_BIND, NULL) != 0)
            return err_sys(err, errno, "mounting the anonymous volume %.100s", path);
        mount_add(list, "bind", source, path, "bind rw nodev");
    }
    return 0;
}

/* A runtime may remount a volume with exactly the options that it is given, so they repeat the mount's flags. */
static int volumes_add(const struct job *job, const struct mounts *mounts, json_t *list, struct err *err) {
    for (size_t i = 0; i < mounts->n; i++) {
        const struct mounted *m = &mounts->items[i];
        const char *name = text_of("volume%zu", i);
        int rc = mount_attach_below(job, m, AT_FDCWD, name, err);
        if (rc) return rc;
        const char *options = text_of("rbind%s%s%s", m->attributes & MOUNT_ATTR_RDONLY ? " ro" : "",
                                      m->attributes & MOUNT_ATTR_NODEV ? " nodev nosuid" : "",
                                      m->attributes & MOUNT_ATTR_NOEXEC ? " noexec" : "");
        mount_add(list, "bind", path_of(m->fd),
                  *m->target == '/' ? m->target : text_of(CONTAINER_SANDBOX "/%s", m->target), options);
        rc = nested_temporaries_add(job, mounts, m, list, err);
        if (rc) return rc;
    }
    return 0;
}

/* Each is a second mount of a directory of the overlay. */
static int writable_add(const struct job *job, const json_t *paths, json_t *list, struct err *err) {
    for (size_t i = 0; i < json_array_size(paths); i++) {
        const char *path = json_string_value(json_array_get(paths, i));
        int fd = overlay_directory_open(job, path);
        if (fd < 0 && !job->request.read_only) continue;
        if (fd < 0) return err_sys(err, errno, "opening VOLUME %.100s", path);
        mount_add(list, "bind", path_of(fd), path, "bind rw nodev");
    }
    return 0;
}

/* Entrypoint scripts detect a container by /.dockerenv, and older tools read /etc/mtab. The image's own files stay. */
static void docker_files_add(void) {
    int root = path_open(AT_FDCWD, "rootfs", O_PATH | O_DIRECTORY, 0);
    (void)mknodat(root, ".dockerenv", S_IFREG | 0755, 0);
    (void)mkdirat(root, "etc", 0755);
    int etc = path_open(root, "etc", O_PATH | O_DIRECTORY, RESOLVE_IN_ROOT);
    (void)!symlinkat("/proc/mounts", etc, "mtab");
}

static json_t *linux_make(const struct job *job) {
    const struct container_request *r = &job->request;
    json_t *object = json_pack("{s[{ss}{ss}{ss ss}]}", "namespaces", "type", "mount", "type", "cgroup", "type", "pid",
                               "path", SHIM_DIRECTORY RUNTIME_PID_NAMESPACE);
    if (r->privileged) return object;
    int rc = json_object_set_new(object, "maskedPaths",
                                 words("/proc/acpi /proc/kcore /proc/keys /proc/latency_stats /proc/timer_list "
                                       "/proc/scsi /sys/firmware /sys/devices/virtual/powercap"));
    rc |= json_object_set_new(object, "readonlyPaths",
                              words("/proc/asound /proc/bus /proc/fs /proc/irq /proc/sys /proc/sysrq-trigger"));
    if (!r->unconfined)
        rc |= json_object_set_new(object, "seccomp", seccomp_profile(r->bounding, job->order->confined));
    return rc ? NULL : object;
}

static int json_save(const json_t *value, const char *name, struct err *err) {
    return value && json_dump_file(value, name, JSON_COMPACT) == 0 ? 0 : err_sys(err, errno, "writing %s", name);
}

/* The container's root can leave a set-user-ID program in a sandbox. No user of the host may reach it there. */
static int sandbox_close(const char *sandbox, struct err *err) {
    if (!sandbox || chmod(text_of("%s/..", sandbox), 0700) == 0) return 0;
    return err_sys(err, errno, "restricting host users' access to the sandbox");
}

/* A runtime resets the affinity of each process that it starts. The hook binds the task's command, and the member of
 * the process binds the commands of exec and of health checks. Returns the hooks, or NULL for an unbound task. */
static json_t *cpus_bind(const struct job *job, json_t *process) {
    const struct cpu_mask mask = affinity_load(job->dir_fd, SPEC_CPU_MASK);
    const char *list = NULL;
    for (unsigned cpu = 0; cpu < CPU_MASK_BITS; cpu++)
        if (cpu_mask_has(&mask, cpu)) list = list ? text_of("%s,%u", list, cpu) : text_of("%u", cpu);
    if (!list) return NULL;
    (void)json_object_set_new(process, "execCPUAffinity", json_pack("{ss ss}", "initial", list, "final", list));
    return json_pack("{s[{ss s[sss]}]}", "createRuntime", "path", AFFINITY_HOOK_PROGRAM, "args", "conclave", "shim",
                     AFFINITY_HOOK_FLAG);
}

int bundle_make(const struct job *job, json_t *process, const json_t *writable, const struct mounts *mounts,
                struct err *err) {
    json_t *list = system_mounts(job);
    const char *profile = apparmor_profile_for(&job->request);
    if (profile) (void)json_object_set_new(process, "apparmorProfile", json_string(profile));
    json_t *hooks = cpus_bind(job, process);
    if (chdir(bundle_path(job)) != 0) return err_sys(err, errno, "entering the bundle");
    if (job->order->docker_process) docker_files_add();
    groups_add(job, list);
    gpu_files_list(job, &(struct gpu_files){gpu_file_add, list});
    int rc = sandbox_close(job->order->sandbox, err);
    if (rc == 0) rc = sandbox_close(job->order->parent_sandbox, err);
    if (rc == 0 && (job->request.read_only || job->order->docker_process)) rc = writable_add(job, writable, list, err);
    if (rc == 0) rc = volumes_add(job, mounts, list, err);
    for (size_t i = 0; rc == 0 && i < job->order->n_checks; i++)
        rc = json_save(oci_process_derive(process, job->order->checks[i]), job->order->checks[i]->file, err);
    if (rc == 0) rc = json_save(oci_process_template(process), basename(RUNTIME_TEMPLATE), err);
    const char *home = image_user_home(path_open(AT_FDCWD, "rootfs", O_PATH | O_DIRECTORY, 0), job->user.uid);
    if (rc == 0) rc = json_save(oci_process_any_user(process, home), basename(RUNTIME_ANY_USER), err);
    if (rc) return rc;
    oci_process_terminal(process, job->order->container->tty_info);
    (void)umount2(GROUPS "/unified", MNT_DETACH); /* crun refuses to run beside a hybrid hierarchy */
    return json_save(json_pack("{ss so s{ss sb} so so so*}", "ociVersion", "1.0.2", "process", process, "root", "path",
                               "rootfs", "readonly", job->request.read_only, "mounts", list, "linux", linux_make(job),
                               "hooks", hooks),
                     "config.json", err);
}
