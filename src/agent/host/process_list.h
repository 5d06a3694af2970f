/* SPDX-License-Identifier: Apache-2.0
 * The processes of the host at one moment, as a tree. It only reads /proc, and any thread may call it. */
#ifndef CONCLAVE_AGENT_HOST_PROCESS_LIST_H
#define CONCLAVE_AGENT_HOST_PROCESS_LIST_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct process {
    pid_t pid, parent;
    char name[16];
    uint64_t user, system, children_user, children_system; /* ticks */
    uint64_t threads, rss_pages;
    bool counted;         /* numbers can be reused while the list is read, so parents may form a circle */
    struct process *next; /* whose children are still to be counted */
};

struct process_list {
    struct process *items; /* by parent */
    size_t count;
};

/* Returns false if the process has ended. */
bool process_read(pid_t pid, struct process *ret);

struct process_list *process_list_read(void); /* NULL: /proc cannot be read, or memory is short */
void process_list_free(struct process_list *list);
/* Puts the children of `parent` before the list `rest`. Each process is returned only once. */
struct process *process_children_push(struct process_list *list, pid_t parent, struct process *rest);

#endif
