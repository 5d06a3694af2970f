/* SPDX-License-Identifier: Apache-2.0
 * Whom the kernel kills when the host runs out of memory. Masters, agents and shims come last, because the end of one
 * costs far more than the end of a task, and frees little. A child inherits its parent's adjustment. */
#ifndef CONCLAVE_BASE_OOM_SCORE_H
#define CONCLAVE_BASE_OOM_SCORE_H

#include <sys/types.h>

#define OOM_SCORE_MAX 1000

/* Makes this process one of the last. That needs a privilege, and nothing happens without it. An adjustment that
 * the process was started with is somebody's choice, and stays. */
void oom_score_protect(void);
/* Gives up an inherited protection. Call it before dropping privileges, or the process could take it back. */
void oom_score_expose(void);
/* Raises this process's adjustment to at least that, before privileges are dropped. */
void oom_score_raise(int adjustment);
/* Sets the adjustment of another process, unless that is protected. */
void oom_score_set(pid_t pid, int adjustment);

#endif
