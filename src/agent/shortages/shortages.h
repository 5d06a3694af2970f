/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/shortages finds the resources that the host has run out of, and their largest users.
 *
 *   shortages.c   schedules surveys on the thread pool, and publishes their results
 *   survey.h      what a survey knows about tasks and processes, and how it ranks users
 *   disks.c       space and inodes; mounts.h finds the host paths and volumes of tasks
 *   processes.c   memory, process IDs, open files and terminals
 *   inotify.c     watches and instances
 *   network.c     connection tracking, the neighbor table and local ports
 *   proc_lines.h  parsers for the kernel's tables
 *
 * A quick survey reads only the kernel's counters. A full survey also visits processes and files, and is followed by a
 * pause in proportion to its CPU time. Nothing here changes the host. */
#ifndef CONCLAVE_AGENT_SHORTAGES_SHORTAGES_H
#define CONCLAVE_AGENT_SHORTAGES_SHORTAGES_H

#include <uv.h>

#include "agent/common/cgroup.h"
#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/task/shortage_report.h"

struct shortages; /* opaque */

struct shortages_options { /* all are borrowed */
    uv_loop_t *loop;
    const struct store *store;
    const struct task_table *tasks;
    const struct room *room;
    const struct cgroup_host *groups;
    void (*on_changed)(void *ctx);
    void *ctx;
};

struct shortages *shortages_open(const struct shortages_options *options); /* never NULL */
/* Interrupts running surveys. Then run the loop until idle, and call shortages_free. */
void shortages_close(struct shortages *s);
void shortages_free(struct shortages *s);

/* Call it each second. */
void shortages_tick(struct shortages *s);
/* The address stays the same until shortages_free. */
const struct shortage_report *shortages_report(const struct shortages *s);

#endif
