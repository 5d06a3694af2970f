/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <linux/sched.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cgroup_base.h"
#include "agent/common/cgroup_spares.h"
#include "agent/common/freezer.h"
#include "base/text_file.h"

#define REMOVE_ROUNDS    500
#define OOM_ROUNDS       250
#define ROUND_PAUSE_MS   2
#define DIRECTORIES_OPEN 512 /* while groups of the task's own are removed; musl goes no deeper than this */
#define SPARE_BYTES_MAX  (1u << 20)
#define LIMIT_NEAR_BYTES (1u << 20) /* A group is out of memory with less than one allocation to go. */

const char *const cgroup_controller_names[CGROUP_CONTROLLERS] = {"memory", "cpu", "pids"};

static void pause_ms(unsigned ms) {
    struct timespec ts = {.tv_nsec = (long)ms * 1000000L};
    (void)nanosleep(&ts, NULL);
}

static const char *file_path(char ret[CGROUP_PATH_MAX + 64], const struct cgroup_part *dir, const char *name) {
    (void)snprintf(ret, CGROUP_PATH_MAX + 64, "%s/%s", dir->dir, name);
    return ret;
}

/* Returns the path from `dir->fd`. Each step of a whole path takes a lock that all groups of the host share. */
static const char *file_at(char ret[CGROUP_PATH_MAX + 64], const struct cgroup_part *dir, const char *name) {
    return dir->fd == AT_FDCWD ? file_path(ret, dir, name) : name;
}

/* Returns 0, or -1 with errno. */
static int file_write(const struct cgroup_part *dir, const char *name, const char *text) {
    char path[CGROUP_PATH_MAX + 64];
    return text_file_write_at(dir->fd, file_at(path, dir, name), text);
}

static int file_write_u64(const struct cgroup_part *dir, const char *name, uint64_t value) {
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    return file_write(dir, name, text);
}

static size_t file_read(const struct cgroup_part *dir, const char *name, char *ret, size_t size) {
    char path[CGROUP_PATH_MAX + 64];
    return text_file_read(dir->fd, file_at(path, dir, name), ret, size);
}

static uint64_t file_read_u64(const struct cgroup_part *dir, const char *name) {
    char text[32];
    (void)file_read(dir, name, text, sizeof text);
    return strtoull(text, NULL, 10);
}

/* The number behind `key` in a file of "key number" lines. */
static uint64_t keyed_number(const char *text, const char *key) {
    size_t len = strlen(key);
    for (const char *at = text; at && *at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : NULL)
        if (strncmp(at, key, len) == 0 && at[len] == ' ') return strtoull(at + len + 1, NULL, 10);
    return 0;
}

bool cgroup_self_path(const char *self, const char *controller, char *ret, size_t size) {
    size_t want = strlen(controller);
    for (const char *line = self; line && *line; line = strchr(line, '\n') ? strchr(line, '\n') + 1 : NULL) {
        const char *list = strchr(line, ':');
        const char *path = list ? strchr(list + 1, ':') : NULL;
        if (!path) continue;
        bool found = want == 0 && path == list + 1;
        for (const char *at = list + 1; want && at < path; at += strcspn(at, ",:") + 1)
            if (strcspn(at, ",:") == want && memcmp(at, controller, want) == 0) found = true;
        if (!found) continue;
        size_t len = strcspn(path + 1, "\n");
        if (len >= size) return false;
        memcpy(ret, path + 1, len);
        ret[len] = '\0';
        if (strcmp(ret, "/") == 0) ret[0] = '\0';
        return true;
    }
    return false;
}

static pid_t none_fork(const struct cgroup *c) {
    (void)c;
    return fork();
}
static enum cgroup_oom none_oom(struct cgroup *c) {
    (void)c;
    return CGROUP_OOM_NONE;
}
static void none_remove(struct cgroup *c) {
    (void)c;
}
static const struct cgroup_ops none_ops = {"none", none_fork, none_oom, none_remove};

/* --- v1 and v2 ---------------------------------------------------------------------------------------------------- */

static const struct cgroup_part *part_dir(const struct cgroup *c, enum cgroup_controller controller) {
    for (size_t i = 0; i < c->n; i++)
        if (c->version == 2 || strcmp(c->part[i].controller, cgroup_controller_names[controller]) == 0)
            return &c->part[i];
    return NULL;
}

static pid_t v1_fork(const struct cgroup *c) {
    pid_t pid = fork();
    for (size_t i = 0; pid > 0 && i < c->n; i++) {
        struct cgroup_part by_path = c->part[i];
        by_path.fd = AT_FDCWD; /* The caller may be a child of the shim that has closed its descriptors. */
        if (file_write_u64(&by_path, "cgroup.procs", (uint64_t)pid) == 0) continue;
        int sys = errno;
        (void)kill(pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
        return errno = sys, -1;
    }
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

/* Returns 0 or errno. Each step holds a lock of the whole host, so the one that may slow this process comes last. */
static int groups_enter(const struct cgroup *c) {
    const char *file = c->version == 1 ? "tasks" : "cgroup.procs";
    const struct cgroup_part *last = part_dir(c, CGROUP_CPU);
    for (size_t i = 0; i < c->n; i++)
        if (&c->part[i] != last && file_write(&c->part[i], file, "0") != 0) return errno;
    return last && file_write(last, file, "0") != 0 ? errno : 0;
}

pid_t cgroup_clone(const struct cgroup *c, unsigned flags, int *ret_errno) {
    int fd = c->version == 2 && c->n ? open(c->part[0].dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    const struct clone_args args = {.flags = flags | CLONE_INTO_CGROUP, .exit_signal = SIGCHLD, .cgroup = (uint64_t)fd};
    pid_t pid = fd < 0 ? -1 : (pid_t)syscall(SYS_clone3, &args, sizeof args);
    *ret_errno = 0;
    if (fd >= 0) (void)close(fd);
    if (pid >= 0) return pid;
    pid = (pid_t)syscall(SYS_clone, flags | SIGCHLD, NULL, NULL, NULL, NULL);
    if (pid == 0) *ret_errno = groups_enter(c);
    return pid;
}

/* Returns the bytes that the kernel cannot drop: anonymous and shared memory, and files in a tmpfs. */
static uint64_t memory_held(const struct cgroup_part *dir, unsigned version) {
    char text[4096];
    (void)file_read(dir, "memory.stat", text, sizeof text);
    return version == 2 ? keyed_number(text, "anon") + keyed_number(text, "shmem")
                        : keyed_number(text, "total_rss") + keyed_number(text, "total_shmem");
}

/* Version 2 writes "max" for no limit. */
static uint64_t memory_limit_read(const struct cgroup_part *dir, const char *name) {
    uint64_t bytes = file_read_u64(dir, name);
    return bytes ? bytes : INT64_MAX;
}

/* Counts the times that all tasks together were out of memory. Version 1 counts only how often they met their limit. */
static uint64_t all_ran_out(const struct cgroup *c) {
    char text[512];
    const struct cgroup_part *dir = part_dir(c, CGROUP_MEMORY);
    if (!dir) return 0;
    if (c->version == 1) return file_read_u64(dir, "../memory.failcnt") + file_read_u64(dir, "../memory.memsw.failcnt");
    (void)file_read(dir, "../memory.events.local", text, sizeof text);
    return keyed_number(text, "oom");
}

/* Some kernels, such as Linux 6.18, never increment memory.memsw.failcnt. On those, only the peak shows that the tasks
 * reached their combined limit. The peak may predate this task, so it is ignored if the counter works or if a cgroup
 * above the agent's tasks ran out of memory. */
static bool v1_limit_reached_uncounted(const struct cgroup *c) {
    struct pollfd outer = {.fd = c->outer_watch_fd, .events = POLLIN};
    const struct cgroup_part *dir = c->version == 1 ? part_dir(c, CGROUP_MEMORY) : NULL;
    if (!dir || file_read_u64(dir, "../memory.memsw.failcnt") > 0 || poll(&outer, 1, 0) > 0) return false;
    uint64_t peak = file_read_u64(dir, "../memory.memsw.max_usage_in_bytes");
    return peak + LIMIT_NEAR_BYTES >= memory_limit_read(dir, "../memory.memsw.limit_in_bytes");
}

static enum cgroup_oom oom_above(const struct cgroup *c) {
    return all_ran_out(c) > c->all_ran_out || v1_limit_reached_uncounted(c) ? CGROUP_OOM_AGENT : CGROUP_OOM_HOST;
}

static bool v1_killed(const struct cgroup *c) {
    char text[512];
    const struct cgroup_part *dir = part_dir(c, CGROUP_MEMORY);
    return dir && file_read(dir, "memory.oom_control", text, sizeof text) > 0 && keyed_number(text, "oom_kill") > 0;
}

static bool watch_read(struct cgroup *c) {
    eventfd_t count;
    bool fired = eventfd_read(c->watch_fd, &count) == 0;
    c->watch_fired |= fired;
    return fired;
}

/* Version 1 does not count whose memory ran out. The watch is silent when it was the host's, but it also fires for a
 * group above. The peak tells these apart, though page cache alone can drive it to the limit. */
static enum cgroup_oom v1_oom(struct cgroup *c) {
    if (!v1_killed(c)) return CGROUP_OOM_NONE;
    if (c->watch_fd >= 0 && !c->watch_fired && !watch_read(c)) return CGROUP_OOM_HOST;
    const struct cgroup_part *dir = part_dir(c, CGROUP_MEMORY);
    uint64_t peak = cgroup_memory_peak(c), with_swap = file_read_u64(dir, "memory.memsw.max_usage_in_bytes");
    if (with_swap > peak) peak = with_swap;
    return peak + LIMIT_NEAR_BYTES >= file_read_u64(dir, "memory.limit_in_bytes") ? CGROUP_OOM_LIMIT : oom_above(c);
}

/* `oom_kill` counts the victims of every OOM killer, and `oom` only the times that this group was out of memory. */
static enum cgroup_oom v2_oom(struct cgroup *c) {
    char text[512];
    (void)file_read(&c->part[0], "memory.events", text, sizeof text);
    if (keyed_number(text, "oom_kill") == 0) return CGROUP_OOM_NONE;
    return keyed_number(text, "oom") > 0 ? CGROUP_OOM_LIMIT : oom_above(c);
}

/* Returns an eventfd that fires when the cgroup that owns these files, or an ancestor, runs out of memory; or -1. */
static int watch_open(const struct cgroup_part *dir, const char *oom_control, const char *event_control) {
    char path[CGROUP_PATH_MAX + 64], order[32];
    int control = openat(dir->fd, file_at(path, dir, oom_control), O_RDONLY | O_CLOEXEC);
    if (control < 0) return -1;
    int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    (void)snprintf(order, sizeof order, "%d %d", fd, control);
    if (fd >= 0 && file_write(dir, event_control, order) != 0) {
        (void)close(fd);
        fd = -1;
    }
    (void)close(control);
    return fd;
}

int cgroup_oom_watch(struct cgroup *c) {
    const struct cgroup_part *dir = c->version == 1 ? part_dir(c, CGROUP_MEMORY) : NULL;
    if (!dir) return -1;
    c->watch_fd = watch_open(dir, "memory.oom_control", "cgroup.event_control");
    c->outer_watch_fd = watch_open(dir, "../../memory.oom_control", "../../cgroup.event_control");
    return c->watch_fd;
}

/* The event also comes when a group above this one runs out of memory. */
bool cgroup_oom_take(struct cgroup *c) {
    if (!watch_read(c)) return false;
    for (int round = 0; round < OOM_ROUNDS && !v1_killed(c); round++)
        pause_ms(ROUND_PAUSE_MS);
    return v1_killed(c);
}

uint64_t cgroup_memory_peak(const struct cgroup *c) {
    const struct cgroup_part *dir = part_dir(c, CGROUP_MEMORY);
    return dir ? file_read_u64(dir, c->version == 2 ? "memory.peak" : "memory.max_usage_in_bytes") : 0;
}

uint64_t cgroup_memory_of_all(const struct cgroup *c) {
    const struct cgroup_part *dir = c->promised[CGROUP_MEMORY] ? part_dir(c, CGROUP_MEMORY) : NULL;
    return dir ? memory_limit_read(dir, c->version == 2 ? "../memory.max" : "../memory.limit_in_bytes") : 0;
}

/* The total is far cheaper to read than its parts. */
bool cgroup_memory_exceeds(const struct cgroup *c, uint64_t bytes) {
    const struct cgroup_part *dir = part_dir(c, CGROUP_MEMORY);
    return dir && file_read_u64(dir, c->version == 2 ? "memory.current" : "memory.usage_in_bytes") > bytes &&
           memory_held(dir, c->version) > bytes;
}

void cgroup_memory_members(const struct cgroup *c, void (*each)(pid_t pid, void *ctx), void *ctx) {
    char path[CGROUP_PATH_MAX + 64], line[24];
    const struct cgroup_part *dir = part_dir(c, CGROUP_MEMORY);
    FILE *members = dir ? fopen(file_path(path, dir, "cgroup.procs"), "re") : NULL;
    if (!members) return;
    while (fgets(line, sizeof line, members))
        each((pid_t)strtol(line, NULL, 10), ctx);
    (void)fclose(members);
}

bool cgroup_forks_refused(const struct cgroup *c) {
    char text[64];
    const struct cgroup_part *dir = part_dir(c, CGROUP_PIDS);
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

static void part_close(struct cgroup_part *part) {
    if (part->fd != AT_FDCWD) (void)close(part->fd);
    part->fd = AT_FDCWD;
}

static void group_remove(struct cgroup *c) {
    for (size_t i = 0; i < c->n; i++) {
        part_close(&c->part[i]);
        cgroup_dir_remove(c->part[i].dir);
    }
}

/* The task must have made no group below it. Cached pages that it has left would count for the next task's peak. */
static bool is_as_new(const struct cgroup *c, const struct cgroup_part *dir) {
    struct stat st;
    if (fstat(dir->fd, &st) != 0 || st.st_nlink != 2) return false;
    return dir != part_dir(c, CGROUP_MEMORY) || file_read_u64(dir, "memory.usage_in_bytes") <= SPARE_BYTES_MAX;
}

void cgroup_retire(struct cgroup *c, const struct spec *spec) {
    for (size_t i = 0; i < c->n; i++) {
        struct cgroup_part *part = &c->part[i];
        if (!spec->spare || !is_as_new(c, part) || !cgroup_spare_give(part->dir, spec)) cgroup_dir_remove(part->dir);
        part_close(part);
    }
}

void cgroup_leave(const struct spec *spec) {
    for (size_t i = 0; i < spec->cgroup_n; i++) {
        const char *colon = strchr(spec->cgroups[i], ':');
        char base[CGROUP_PATH_MAX];
        (void)snprintf(base, sizeof base, "%s", colon ? colon + 1 : "");
        char *slash = strrchr(base, '/');
        if (!slash) continue;
        *slash = '\0';
        if (!cgroup_base_remove(base)) return; /* Whoever holds it sees to the others too. */
    }
}

static const struct cgroup_ops v1_ops = {"v1", v1_fork, v1_oom, group_remove};
static const struct cgroup_ops v2_ops = {"v2", v2_fork, v2_oom, group_remove};

/* Returns the quota for the kernel's default period of 100 ms. The kernel accepts 1 ms at least. */
static uint64_t quota_us(const struct spec *spec) {
    return spec->cpu_milli < 10 ? 1000 : spec->cpu_milli * 100;
}

/* An image's init is in the group too, and takes none of the task's processes. */
static uint64_t pids_max(const struct spec *spec) {
    return spec->pids + (spec->runtime != RUNTIME_NONE);
}

static uint64_t v2_weight(uint64_t shares) {
    uint64_t weight = 1 + (shares > 2 ? shares - 2 : 0) * 9999 / 262142;
    return weight > 10000 ? 10000 : weight;
}

/* One file of a controller. A list of them ends with {0}. */
struct limit {
    const char *file;
    uint64_t value;
    enum cgroup_controller controller;
    bool wanted;
    bool optional; /* A kernel may have the controller without this file, as one that does not count swap. */
};

static int limits_write(const struct cgroup *c, const struct limit *limits, struct err *err) {
    for (const struct limit *l = limits; l->file; l++) {
        const struct cgroup_part *dir = l->wanted ? part_dir(c, l->controller) : NULL;
        if (!dir || file_write_u64(dir, l->file, l->value) == 0) continue;
        int sys = errno;
        if ((sys == ENOENT || sys == EOPNOTSUPP) && (l->optional || !c->promised[l->controller])) continue;
        (void)err_sys(err, sys, "writing %llu to the task's cgroup file %s", (unsigned long long)l->value, l->file);
        return -sys;
    }
    return 0;
}

static int v1_limit(const struct cgroup *c, const struct spec *spec, struct err *err) {
    const struct limit limits[] = {
        {"memory.limit_in_bytes", spec->mem_bytes, CGROUP_MEMORY, .wanted = spec->mem_bytes > 0},
        {"memory.memsw.limit_in_bytes", spec->mem_bytes, CGROUP_MEMORY, .wanted = spec->mem_bytes > 0,
         .optional = true},
        {"cpu.shares", spec->cpu_shares, CGROUP_CPU, .wanted = spec->cpu_shares > 0},
        {"cpu.cfs_quota_us", quota_us(spec), CGROUP_CPU, .wanted = spec->cpu_milli > 0},
        {"pids.max", pids_max(spec), CGROUP_PIDS, .wanted = spec->pids > 0},
        {0}};
    return limits_write(c, limits, err);
}

static int v2_limit(const struct cgroup *c, const struct spec *spec, struct err *err) {
    const struct limit limits[] = {
        {"memory.max", spec->mem_bytes, CGROUP_MEMORY, .wanted = spec->mem_bytes > 0},
        {"memory.swap.max", 0, CGROUP_MEMORY, .wanted = spec->mem_bytes > 0, .optional = true},
        {"memory.oom.group", 1, CGROUP_MEMORY, .wanted = true},
        {"cpu.weight", v2_weight(spec->cpu_shares), CGROUP_CPU, .wanted = spec->cpu_shares > 0},
        {"cpu.max", quota_us(spec), CGROUP_CPU, .wanted = spec->cpu_milli > 0},
        {"pids.max", pids_max(spec), CGROUP_PIDS, .wanted = spec->pids > 0},
        {0}};
    return limits_write(c, limits, err);
}

/* Takes one entry of the spec's list. On version 2 they all name one directory. */
static void part_add(struct cgroup *c, const char *entry) {
    size_t len = strcspn(entry, ":");
    if (strncmp(entry, FREEZER_UNUSED ":", len + 1) == 0) return;
    if (!entry[len] || len >= sizeof c->part[0].controller || strlen(entry + len + 1) >= sizeof c->part[0].dir) return;
    for (int i = 0; i < CGROUP_CONTROLLERS; i++)
        if (strlen(cgroup_controller_names[i]) == len && memcmp(entry, cgroup_controller_names[i], len) == 0)
            c->promised[i] = true;
    if (c->version == 2 && c->n > 0) return;
    (void)snprintf(c->part[c->n].controller, sizeof c->part[0].controller, "%.*s", (int)len, entry);
    (void)snprintf(c->part[c->n].dir, sizeof c->part[0].dir, "%s", entry + len + 1);
    c->part[c->n++].fd = AT_FDCWD;
}

static void parts_take(struct cgroup *c, const struct spec *spec) {
    *c = (struct cgroup){.ops = &none_ops, .version = spec->cgroup_version, .watch_fd = -1, .outer_watch_fd = -1};
    for (size_t i = 0; i < spec->cgroup_n; i++)
        part_add(c, spec->cgroups[i]);
    if (c->n > 0) c->ops = c->version == 1 ? &v1_ops : &v2_ops;
}

static bool dir_make(const char *dir) {
    return mkdir(dir, 0755) == 0 || errno == EEXIST;
}

/* An agent that ends removes the parent if that is empty, so a shim that has just started may have to make it again. */
static bool parent_make(const char *dir) {
    char parent[CGROUP_PATH_MAX];
    const char *slash = strrchr(dir, '/');
    (void)snprintf(parent, sizeof parent, "%.*s", slash ? (int)(slash - dir) : 0, dir);
    return dir_make(parent);
}

/* A parent that was made again hands out no controllers yet. A failure shows when their limits are written. */
static void controllers_restore(const struct cgroup *c) {
    char word[16];
    for (int i = 0; i < CGROUP_CONTROLLERS; i++) {
        (void)snprintf(word, sizeof word, "+%s", cgroup_controller_names[i]);
        if (c->promised[i]) (void)file_write(&c->part[0], "../cgroup.subtree_control", word);
    }
}

static void peaks_reset(const struct cgroup_part *dir) {
    (void)file_write(dir, "memory.max_usage_in_bytes", "0");
    (void)file_write(dir, "memory.memsw.max_usage_in_bytes", "0");
}

int cgroup_open(struct cgroup *c, const struct spec *spec, struct err *err) {
    bool limited = true; /* Spares have their limits. */
    parts_take(c, spec);
    for (size_t i = 0; i < c->n; i++) {
        const char *dir = c->part[i].dir;
        bool taken = cgroup_spare_take(dir, spec);
        bool made = taken || dir_make(dir) || (errno == ENOENT && parent_make(dir) && dir_make(dir));
        int fd = made ? open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
        if (fd >= 0) c->part[i].fd = fd;
        if (taken && &c->part[i] == part_dir(c, CGROUP_MEMORY)) peaks_reset(&c->part[i]);
        limited &= taken;
        if (made) continue;
        int sys = errno;
        (void)err_sys(err, sys, "creating the cgroup %.150s", dir);
        return -sys;
    }
    c->all_ran_out = all_ran_out(c);
    if (c->version == 1) return limited ? 0 : v1_limit(c, spec, err);
    int rc = v2_limit(c, spec, err);
    if (rc != -ENOENT) return rc;
    controllers_restore(c);
    return v2_limit(c, spec, err);
}

void cgroup_find(struct cgroup *c, const struct spec *spec) {
    parts_take(c, spec);
    size_t named = c->n;
    c->n = 0;
    for (size_t i = 0; i < named; i++)
        if (access(c->part[i].dir, F_OK) == 0) c->part[c->n++] = c->part[i];
    if (c->n == 0) c->ops = &none_ops;
}

/* Version 1 refuses a memory limit above the one that includes swap, so that one is raised first. */
int cgroup_resize(const struct spec *spec, struct err *err) {
    struct cgroup c;
    cgroup_find(&c, spec);
    if (c.version != 1) return v2_limit(&c, spec, err);
    const struct cgroup_part *dir = part_dir(&c, CGROUP_MEMORY);
    if (dir && spec->mem_bytes) (void)file_write_u64(dir, "memory.memsw.limit_in_bytes", spec->mem_bytes);
    return v1_limit(&c, spec, err);
}

static const char *memory_base(const struct cgroup_host *h) {
    for (size_t i = 0; h->use[CGROUP_MEMORY] == CGROUP_USED && i < h->n; i++)
        if (h->version == 2 || strcmp(h->base[i].controller, "memory") == 0) return h->base[i].dir;
    return NULL;
}

/* On version 1 the limit with swap may never be the lower one. So it is tried both before and after. */
int cgroup_host_bound(const struct cgroup_host *h, uint64_t bytes, struct err *err) {
    const char *path = memory_base(h), *name = h->version == 2 ? "memory.max" : "memory.limit_in_bytes";
    struct cgroup_part base = {.fd = AT_FDCWD};
    const struct cgroup_part *dir = &base;
    if (!path) return 0;
    (void)snprintf(base.dir, sizeof base.dir, "%s", path);
    uint64_t before = memory_limit_read(dir, name);
    if (before == bytes) return 0;
    uint64_t held = memory_held(dir, h->version), least = held + held / 8;
    if (bytes < before && least >= before) return 0;
    if (bytes < before && least > bytes) bytes = least;
    if (h->version == 2) (void)file_write(dir, "memory.swap.max", "0");
    if (h->version == 1) (void)file_write(dir, "memory.use_hierarchy", "1"); /* Linux before 5.11 may have 0. */
    if (h->version == 1) (void)file_write_u64(dir, "memory.memsw.limit_in_bytes", bytes);
    if (file_write_u64(dir, name, bytes) != 0) return err_sys(err, errno, "writing %s in cgroup %.150s", name, path);
    if (h->version == 1) (void)file_write_u64(dir, "memory.memsw.limit_in_bytes", bytes);
    return 0;
}
