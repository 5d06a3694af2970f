/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/floating_ips.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "net/own_address.h"

#define PROBLEM_FILE "floating-ip.problem"
#define DRAIN_FILE   "floating-ip.drain"

static bool is_running_copy(const struct instance *task) {
    return task->floating_ip && task->path && task->workload.state == WORKLOAD_RUNNING;
}

/* The task controls its sandbox, so the file may be a pipe, or a link to a file that the task cannot read. */
static void problem_read(const struct instance *task, int work_fd, struct host_floating_ip *ret) {
    char sandbox[TASK_PATH_MAX], path[TASK_PATH_MAX + sizeof PROBLEM_FILE], text[sizeof ret->problem - 1];
    struct stat st;
    ssize_t len = 0;
    task_dir_sandbox(task->path, task->key.task_id, sandbox);
    (void)snprintf(path, sizeof path, "%s/" PROBLEM_FILE, sandbox);
    int fd = openat(work_fd, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0) return;
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_nlink == 1) len = read(fd, text, sizeof text);
    (void)close(fd);
    for (ssize_t i = 0; i < len && text[i] != '\n'; i++)
        ret->problem[i] = text[i] >= ' ' && text[i] <= '~' ? text[i] : '?';
}

static bool is_listed(const struct host_floating_ips *ips, uint32_t address) {
    for (size_t i = 0; i < ips->count; i++)
        if (ips->items[i].address == address) return true;
    return false;
}

bool floating_ips_refresh(struct host_floating_ips *ips, const struct task_table *tasks, int work_fd) {
    struct host_floating_ips now = {0};
    bool changed = false;
    for (const struct instance *task = NULL; (task = task_table_next(tasks, task));) {
        if (!is_running_copy(task)) continue;
        if (now.count == HOST_FLOATING_IPS_MAX || is_listed(&now, task->floating_ip)) continue;
        const struct host_floating_ip *old = &ips->items[now.count];
        struct host_floating_ip *ip = &now.items[now.count++];
        ip->address = task->floating_ip;
        ip->held = host_address_kind(ip->address) != HOST_ADDRESS_ABSENT;
        problem_read(task, work_fd, ip);
        changed |= ip->address != old->address || ip->held != old->held || strcmp(ip->problem, old->problem) != 0;
    }
    changed |= now.count != ips->count;
    *ips = now;
    return changed;
}

/* A link that the task has put in the file's place cannot make this change another file. */
void floating_ips_tell_drain(const struct task_table *tasks, int work_fd, bool proxy_drains) {
    char sandbox[TASK_PATH_MAX], path[TASK_PATH_MAX + sizeof DRAIN_FILE];
    for (const struct instance *task = NULL; (task = task_table_next(tasks, task));) {
        if (!is_running_copy(task)) continue;
        task_dir_sandbox(task->path, task->key.task_id, sandbox);
        (void)snprintf(path, sizeof path, "%s/" DRAIN_FILE, sandbox);
        if (proxy_drains)
            (void)mknodat(work_fd, path, S_IFREG | 0644, 0);
        else if (faccessat(work_fd, path, F_OK, 0) == 0)
            (void)unlinkat(work_fd, path, 0);
    }
}
