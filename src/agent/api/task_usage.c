/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/api/task_usage.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/descendants.h"
#include "base/number.h"
#include "base/text_file.h"

#define PROCESSES_MAX (1u << 22) /* the kernel's own limit */

/* Columns of /proc/PID/stat, as proc(5) counts them. */
enum { PARENT = 4, USER = 14, SYSTEM, CHILDREN_USER, CHILDREN_SYSTEM, THREADS = 20, RSS = 24 };

struct process {
    pid_t pid, parent;
    uint64_t user, system, children_user, children_system; /* ticks */
    uint64_t threads, rss_pages;
    bool counted;         /* numbers can be reused while the list is read, so parents may form a circle */
    struct process *next; /* whose children are still to be counted */
};

struct process_list {
    struct process *items; /* by parent */
    size_t count;
};

static bool process_read(pid_t pid, struct process *ret) {
    char path[32], text[1024];
    uint64_t columns[RSS + 1] = {0};
    (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    char *at = strrchr(text, ')'); /* behind the name, which may have any characters */
    if (!at || strlen(at) < 4) return false;
    at += 3;
    for (int i = PARENT; i <= RSS; i++)
        columns[i] = strtoull(at, &at, 10);
    *ret = (struct process){.pid = pid,
                            .parent = (pid_t)columns[PARENT],
                            .user = columns[USER],
                            .system = columns[SYSTEM],
                            .children_user = columns[CHILDREN_USER],
                            .children_system = columns[CHILDREN_SYSTEM],
                            .threads = columns[THREADS],
                            .rss_pages = columns[RSS]};
    return true;
}

static int parent_order(const void *a, const void *b) {
    return ((const struct process *)a)->parent - ((const struct process *)b)->parent;
}

struct process_list *process_list_read(void) {
    struct buf all;
    struct process one;
    uint64_t pid;
    DIR *dir = descendants_known() ? opendir("/proc") : NULL;
    if (!dir) return NULL;
    buf_init(&all, PROCESSES_MAX * sizeof one);
    for (const struct dirent *e; (e = readdir(dir));)
        if (number_parse(e->d_name, strlen(e->d_name), INT_MAX, &pid) && process_read((pid_t)pid, &one))
            (void)buf_append(&all, &one, sizeof one);
    (void)closedir(dir);
    struct process_list *list = all.len && !all.failed ? malloc(sizeof *list) : NULL;
    if (!list) {
        buf_done(&all);
        return NULL;
    }
    *list = (struct process_list){.items = (void *)all.data, .count = all.len / sizeof one};
    qsort(list->items, list->count, sizeof one, parent_order);
    return list;
}

void process_list_free(struct process_list *list) {
    if (list) free(list->items);
    free(list);
}

/* Puts the children of `parent` before the list `rest`. */
static struct process *children_push(struct process_list *list, pid_t parent, struct process *rest) {
    const struct process key = {.parent = parent};
    struct process *p = bsearch(&key, list->items, list->count, sizeof key, parent_order);
    if (!p) return rest;
    while (p > list->items && p[-1].parent == parent)
        p--;
    for (; p < list->items + list->count && p->parent == parent && !p->counted; p++) {
        p->counted = true;
        p->next = rest;
        rest = p;
    }
    return rest;
}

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
    for (struct process *p = children_push(list, shim->pid, NULL); p; p = children_push(list, p->pid, p->next)) {
        user += p->user + p->children_user;
        kernel += p->system + p->children_system;
        ret->processes++;
        ret->threads += (uint32_t)p->threads;
        ret->rss_bytes += p->rss_pages * (uint64_t)sysconf(_SC_PAGESIZE);
    }
    ret->user_s = (double)user / (double)sysconf(_SC_CLK_TCK);
    ret->system_s = (double)kernel / (double)sysconf(_SC_CLK_TCK);
    group_measure(groups, container_id, ret);
    return true;
}
