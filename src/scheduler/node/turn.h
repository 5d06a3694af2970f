/* SPDX-License-Identifier: Apache-2.0
 * The pool, the planner and the links of agents each work in short pieces, from timers of their own. Their pieces must
 * not add up in one turn of the loop. So a piece waits for the next turn if others have already run in this one. It is
 * the first to be due there, so none starves. */
#ifndef CONCLAVE_SCHEDULER_NODE_TURN_H
#define CONCLAVE_SCHEDULER_NODE_TURN_H

#include <stdbool.h>
#include <uv.h>

#define TURN_LONG_MS 2 /* The loop's clock counts whole milliseconds, so this is between one and two. */

static inline bool turn_is_long(const uv_loop_t *loop) {
    return uv_hrtime() / 1000000 >= uv_now(loop) + TURN_LONG_MS;
}

/* For the beginning of a timer's callback. Returns true if it has put the timer off, and the callback must return. */
static inline bool turn_yields(uv_timer_t *timer, uv_timer_cb callback) {
    return turn_is_long(timer->loop) && uv_timer_start(timer, callback, 1, 0) == 0;
}

#endif
