/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/process_list.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/descendants.h"
#include "base/buf.h"
#include "base/number.h"
#include "base/text_file.h"

#define PROCESSES_MAX (1u << 22) /* the kernel's own limit */

/* Columns of /proc/PID/stat, as proc(5) counts them. */
enum { PARENT = 4, USER = 14, SYSTEM, CHILDREN_USER, CHILDREN_SYSTEM, THREADS = 20, RSS = 24 };

bool process_read(pid_t pid, struct process *ret) {
    char path[32], text[1024];
    uint64_t columns[RSS + 1] = {0};
    (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    char *at = strrchr(text, ')'); /* behind the name, which may have any characters */
    const char *name = strchr(text, '(');
    if (!name || !at || strlen(at) < 4) return false;
    *at = '\0';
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
    (void)snprintf(ret->name, sizeof ret->name, "%.15s", name + 1);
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

struct process *process_children_push(struct process_list *list, pid_t parent, struct process *rest) {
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
