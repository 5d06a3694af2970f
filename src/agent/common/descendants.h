/* SPDX-License-Identifier: Apache-2.0
 * The processes below this one, found by their parents: those of a task whose shim is no init of a PID namespace, and
 * those of a health check. */
#ifndef CONCLAVE_AGENT_COMMON_DESCENDANTS_H
#define CONCLAVE_AGENT_COMMON_DESCENDANTS_H

#include <stdbool.h>
#include <sys/types.h>

/* False where /proc shows another namespace's numbers: then none of the functions below can be used. */
bool descendants_known(void);

/* In an image, orphans go to its init (shim/init.h). After this call, the functions below find those too. The mark is a
 * value of RLIMIT_LOCKS, which children inherit and Linux ignores. The caller must be in a shim's PID namespace. */
void descendants_mark(void);
/* Kills the processes with the mark of `marker`, which has died. */
void descendants_kill_marked(pid_t marker);

/* Signals every descendant of this process, which must be a subreaper. Each is proved to be one before it is signalled,
 * so a reused pid harms no other process. What is forked meanwhile may be missed: repeat. */
void descendants_signal(int sig);

/* Kills them all, and reaps them until none is left, however long the kernel takes. */
void descendants_end(void);

#endif
