/* SPDX-License-Identifier: Apache-2.0
 * Computations that take a processor only while nothing else wants it. */
#ifndef CONCLAVE_BASE_IDLE_H
#define CONCLAVE_BASE_IDLE_H

/* Runs `work` under SCHED_IDLE, or else as usual, and returns when it is done. On a busy machine that takes hundreds of
 * times as long. So `work` must hold nothing that others wait for: no lock, no malloc, and no change of a file. */
void idle_run(void (*work)(void *ctx), void *ctx);

#endif
