/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/shutdown.h"

bool state_knows_shutdowns(const struct state *state) {
    return state_config(state)->level >= SHUTDOWN_LEVEL;
}

bool copy_halts(const struct state *state, const struct task *copy) {
    return copy && (copy->latest_state == TASK_KILLING || copy->latest_state == TASK_GONE) &&
           state_knows_shutdowns(state);
}
