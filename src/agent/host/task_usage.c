/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/task_usage.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text_file.h"

#define QUOTA_PERIOD_MS 100 /* the kernel's default, which cgroup.c keeps */

/* Reads the number behind `key` in a file of a control group. Leaves *ret alone if there is none. */
static void group_number(const char *base, const char *group, const char *file, const char *key, uint64_t *ret) {
    char path[CGROUP_PATH_MAX + 128], text[4096] = "\n";
    (void)snprintf(path, sizeof path, "%.511s/%.64s/%.32s", base, group, file);
    const char *at = text_file_read(AT_FDCWD, path, text + 1, sizeof text - 1) ? strstr(text, key) : NULL;
    if (at) *ret = strtoull(at + strlen(key), NULL, 10);
}

static void group_measure(const struct cgroup_host *groups, const char *id, struct task_usage *ret) {
    bool unified = groups->version == 2;
    uint64_t shared = 0;
    for (size_t i = 0; i < groups->n; i++) {
        const char *base = groups->base[i].dir;
        if (!unified && strcmp(groups->base[i].controller, "memory") != 0) continue;
        group_number(base, id, "memory.stat", unified ? "\nanon " : "\ntotal_rss ", &ret->rss_bytes);
        group_number(base, id, "memory.stat", unified ? "\nshmem " : "\ntotal_shmem ", &shared);
        group_number(base, id, unified ? "memory.current" : "memory.usage_in_bytes", "\n", &ret->total_bytes);
    }
    ret->held_bytes = ret->rss_bytes + shared;
}

uint64_t task_usage_throttled_ms(const struct cgroup_host *groups, const char *container_id) {
    uint64_t periods = 0;
    for (size_t i = 0; i < groups->n; i++)
        if (groups->version == 2 || strcmp(groups->base[i].controller, "cpu") == 0)
            group_number(groups->base[i].dir, container_id, "cpu.stat", "\nnr_throttled ", &periods);
    return periods * QUOTA_PERIOD_MS;
}

/* The counters of a process include the children that it has reaped. */
static void io_add(pid_t pid, struct task_usage *ret) {
    char path[32], text[512];
    (void)snprintf(path, sizeof path, "/proc/%d/io", (int)pid);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    const char *reads = strstr(text, "\nread_bytes:"), *writes = strstr(text, "\nwrite_bytes:");
    if (reads) ret->read_bytes += strtoull(reads + strlen("\nread_bytes:"), NULL, 10);
    if (writes) ret->written_bytes += strtoull(writes + strlen("\nwrite_bytes:"), NULL, 10);
}

static uint64_t ticks_since(uint64_t now, uint64_t before) {
    return now > before ? now - before : 0;
}

bool task_usage_measure(struct process_list *list, const struct task_shim *shim, const struct cgroup_host *groups,
                        const char *container_id, struct task_usage *ret) {
    struct process top;
    if (!list || shim->pid <= 0 || !process_read(shim->pid, &top)) return false;
    uint64_t user = ticks_since(top.children_user, shim->user_before);
    uint64_t kernel = ticks_since(top.children_system, shim->system_before);
    *ret = (struct task_usage){0};
    if (shim->counts_io) io_add(shim->pid, ret);
    for (struct process *p = process_children_push(list, shim->pid, NULL); p;
         p = process_children_push(list, p->pid, p->next)) {
        user += p->user + p->children_user;
        kernel += p->system + p->children_system;
        if (shim->counts_io) io_add(p->pid, ret);
        ret->processes++;
        ret->threads += (uint32_t)p->threads;
        ret->rss_bytes += p->rss_pages * (uint64_t)sysconf(_SC_PAGESIZE);
    }
    ret->user_s = (double)user / (double)sysconf(_SC_CLK_TCK);
    ret->system_s = (double)kernel / (double)sysconf(_SC_CLK_TCK);
    group_measure(groups, container_id, ret);
    return true;
}
