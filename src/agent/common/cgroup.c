/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cgroup_base.h"
#include "base/text_file.h"

#define REMOVE_ROUNDS    500
#define OOM_ROUNDS       250
#define ROUND_PAUSE_MS   2
#define DIRECTORIES_OPEN 8 /* while groups of the task's own are removed */

static void pause_ms(unsigned ms) {
    struct timespec ts = {.tv_nsec = (long)ms * 1000000L};
    (void)nanosleep(&ts, NULL);
}

static int file_path(char ret[CGROUP_PATH_MAX + 64], const char *dir, const char *name) {
    return snprintf(ret, CGROUP_PATH_MAX + 64, "%s/%s", dir, name);
}

static void file_write(const char *dir, const char *name, const char *text) {
    char path[CGROUP_PATH_MAX + 64];
    (void)file_path(path, dir, name);
    (void)text_file_write(path, text); /* a limit that the host does not have */
}

static void file_write_u64(const char *dir, const char *name, uint64_t value) {
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    file_write(dir, name, text);
}

static size_t file_read(const char *dir, const char *name, char *ret, size_t size) {
    char path[CGROUP_PATH_MAX + 64];
    (void)file_path(path, dir, name);
    return text_file_read(AT_FDCWD, path, ret, size);
}

/* The number behind `key` in a file of "key number" lines. */
static uint64_t keyed_number(const char *text, const char *key) {
    size_t len = strlen(key);
    for (const char *at = text; at && *at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : NULL)
        if (strncmp(at, key, len) == 0 && at[len] == ' ') return strtoull(at + len + 1, NULL, 10);
    return 0;
}

static pid_t none_fork(const struct cgroup *c) {
    (void)c;
    return fork();
}
static bool none_oom(struct cgroup *c) {
    (void)c;
    return false;
}
static void none_remove(struct cgroup *c) {
    (void)c;
}
static const struct cgroup_ops none_ops = {"none", none_fork, none_oom, none_remove};

/* --- v1 and v2 ---------------------------------------------------------------------------------------------------- */

static const char *part_dir(const struct cgroup *c, const char *controller) {
    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->part[i].controller, controller) == 0) return c->part[i].dir;
    return NULL;
}

static pid_t v1_fork(const struct cgroup *c) {
    pid_t pid = fork();
    for (size_t i = 0; pid > 0 && i < c->n; i++)
        file_write_u64(c->part[i].dir, "cgroup.procs", (uint64_t)pid);
    return pid;
}

/* The child begins in the group, because a move would wait for a grace period of the kernel (clone_into.h). */
static pid_t v2_fork(const struct cgroup *c) {
    int fd = open(c->part[0].dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return v1_fork(c);
    const struct clone_args args = {.flags = CLONE_INTO_CGROUP, .exit_signal = SIGCHLD, .cgroup = (uint64_t)fd};
    pid_t pid = (pid_t)syscall(SYS_clone3, &args, sizeof args);
    (void)close(fd);
    return pid >= 0 ? pid : v1_fork(c); /* a container's system call filter may forbid clone3 */
}

static bool v1_oom(struct cgroup *c) {
    char text[512];
    const char *dir = part_dir(c, "memory");
    return dir && file_read(dir, "memory.oom_control", text, sizeof text) > 0 && keyed_number(text, "oom_kill") > 0;
}

static bool v2_oom(struct cgroup *c) {
    char text[512];
    return file_read(c->part[0].dir, "memory.events", text, sizeof text) > 0 && keyed_number(text, "oom_kill") > 0;
}

int cgroup_oom_watch(const struct cgroup *c) {
    char path[CGROUP_PATH_MAX + 64], order[32];
    const char *dir = part_dir(c, "memory");
    if (!dir) return -1;
    (void)file_path(path, dir, "memory.oom_control");
    int control = open(path, O_RDONLY | O_CLOEXEC);
    if (control < 0) return -1;
    int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    (void)snprintf(order, sizeof order, "%d %d", fd, control);
    if (fd >= 0) file_write(dir, "cgroup.event_control", order);
    (void)close(control);
    return fd;
}

/* The event also comes when a group above this one runs out of memory. */
bool cgroup_oom_take(struct cgroup *c, int watch_fd) {
    eventfd_t count;
    if (eventfd_read(watch_fd, &count) != 0) return false;
    for (int round = 0; round < OOM_ROUNDS && !v1_oom(c); round++)
        pause_ms(ROUND_PAUSE_MS);
    return v1_oom(c);
}

uint64_t cgroup_memory_peak(const struct cgroup *c) {
    char text[32] = "";
    const char *dir = part_dir(c, c->version == 2 ? "" : "memory");
    if (dir) (void)file_read(dir, c->version == 2 ? "memory.peak" : "memory.max_usage_in_bytes", text, sizeof text);
    return strtoull(text, NULL, 10);
}

bool cgroup_forks_refused(const struct cgroup *c) {
    char text[64];
    const char *dir = part_dir(c, c->version == 2 ? "" : "pids");
    return dir && file_read(dir, "pids.events", text, sizeof text) > 0 && keyed_number(text, "max") > 0;
}

static int below_remove(const char *path, const struct stat *st, int kind, struct FTW *at) {
    (void)st, (void)at;
    if (kind == FTW_DP) (void)rmdir(path);
    return 0;
}

void cgroup_dir_remove(const char *dir) {
    for (int round = 0; round < REMOVE_ROUNDS && rmdir(dir) != 0 && errno == EBUSY; round++) {
        (void)nftw(dir, below_remove, DIRECTORIES_OPEN, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
        pause_ms(ROUND_PAUSE_MS); /* or the last processes are dying */
    }
}

static void group_remove(struct cgroup *c) {
    for (size_t i = 0; i < c->n; i++)
        cgroup_dir_remove(c->part[i].dir);
}

void cgroup_leave(const struct cgroup *c) {
    for (size_t i = 0; i < c->n; i++) {
        char base[CGROUP_PATH_MAX];
        (void)snprintf(base, sizeof base, "%s", c->part[i].dir);
        char *slash = strrchr(base, '/');
        if (!slash) continue;
        *slash = '\0';
        cgroup_base_remove(base);
    }
}

static const struct cgroup_ops v1_ops = {"v1", v1_fork, v1_oom, group_remove};
static const struct cgroup_ops v2_ops = {"v2", v2_fork, v2_oom, group_remove};

/* Returns the quota for the kernel's default period of 100 ms. The kernel accepts 1 ms at least. */
static uint64_t quota_us(const struct spec *spec) {
    return spec->cpu_milli < 10 ? 1000 : spec->cpu_milli * 100;
}

static void v1_limit(const struct cgroup *c, const struct spec *spec) {
    const char *dir = part_dir(c, "memory");
    if (dir && spec->mem_bytes) {
        file_write_u64(dir, "memory.limit_in_bytes", spec->mem_bytes);
        file_write_u64(dir, "memory.memsw.limit_in_bytes", spec->mem_bytes);
    }
    dir = part_dir(c, "cpu");
    if (dir && spec->cpu_shares) file_write_u64(dir, "cpu.shares", spec->cpu_shares);
    if (dir && spec->cpu_milli) file_write_u64(dir, "cpu.cfs_quota_us", quota_us(spec));
    dir = part_dir(c, "pids");
    if (dir && spec->pids) file_write_u64(dir, "pids.max", spec->pids);
}

static void v2_limit(const struct cgroup *c, const struct spec *spec) {
    const char *dir = c->part[0].dir;
    if (spec->mem_bytes) {
        file_write_u64(dir, "memory.max", spec->mem_bytes);
        file_write(dir, "memory.swap.max", "0");
        file_write(dir, "memory.oom.group", "1");
    }
    if (spec->cpu_shares) {
        uint64_t weight = 1 + (spec->cpu_shares > 2 ? spec->cpu_shares - 2 : 0) * 9999 / 262142;
        file_write_u64(dir, "cpu.weight", weight > 10000 ? 10000 : weight);
    }
    if (spec->cpu_milli) file_write_u64(dir, "cpu.max", quota_us(spec));
    if (spec->pids) file_write_u64(dir, "pids.max", spec->pids);
}

/* Makes the directory and, if needed, its parent. The parent may have been removed while it was empty. */
static bool dir_make(const char *path) {
    char parent[CGROUP_PATH_MAX];
    if (mkdir(path, 0755) == 0 || errno == EEXIST) return true;
    const char *slash = strrchr(path, '/');
    if (errno != ENOENT || !slash || (size_t)(slash - path) >= sizeof parent) return false;
    memcpy(parent, path, (size_t)(slash - path));
    parent[slash - path] = '\0';
    return (mkdir(parent, 0755) == 0 || errno == EEXIST) && (mkdir(path, 0755) == 0 || errno == EEXIST);
}

/* Collects the directories of `spec` for which `there` succeeds. That callback either finds or makes one. */
static void parts_take(struct cgroup *c, const struct spec *spec, bool (*there)(const char *path)) {
    *c = (struct cgroup){.ops = &none_ops};
    for (size_t i = 0; i < spec->cgroup_n; i++) {
        const char *colon = strchr(spec->cgroups[i], ':');
        if (!colon || (size_t)(colon - spec->cgroups[i]) >= sizeof c->part[0].controller) continue;
        if (strlen(colon + 1) >= sizeof c->part[0].dir) continue;
        if (!there(colon + 1)) continue;
        memcpy(c->part[c->n].controller, spec->cgroups[i], (size_t)(colon - spec->cgroups[i]));
        (void)snprintf(c->part[c->n].dir, sizeof c->part[c->n].dir, "%s", colon + 1);
        c->n++;
    }
    if (c->n == 0) return;
    c->version = spec->cgroup_version;
    c->ops = c->version == 1 ? &v1_ops : &v2_ops;
}

void cgroup_open(struct cgroup *c, const struct spec *spec) {
    parts_take(c, spec, dir_make);
    if (c->version == 1) v1_limit(c, spec);
    if (c->version == 2) v2_limit(c, spec);
}

static bool dir_there(const char *path) {
    return access(path, F_OK) == 0;
}

/* Version 1 refuses a memory limit above the one that includes swap, so the first pass only raises that one. */
void cgroup_resize(const struct spec *spec) {
    struct cgroup c;
    cgroup_find(&c, spec);
    for (int pass = 0; c.version == 1 && pass < 2; pass++)
        v1_limit(&c, spec);
    if (c.version == 2) v2_limit(&c, spec);
}

void cgroup_find(struct cgroup *c, const struct spec *spec) {
    parts_take(c, spec, dir_there);
}
