/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/past_failures.h"

/* Whether a command or the shutdown of its host has ended a copy that was working. */
static bool was_stopped(const struct task *copy) {
    if (copy->has_healthy && !copy->healthy) return false;
    return copy->state == TASK_GONE || copy->state == TASK_KILLED;
}

bool failures_are_past(const struct state *state, const struct slot *slot) {
    const struct task *last = slot_end(state, slot, 0), *earlier;
    if (!last || !was_stopped(last)) return false;
    for (unsigned i = 1; (earlier = slot_end(state, slot, i)); i++)
        if (!was_stopped(earlier)) return earlier->number < last->number;
    return false;
}
