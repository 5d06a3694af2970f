/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/executors.h"

const struct task *state_executor(const struct state *state, uint32_t framework, uint32_t agent, const char *id) {
    char record_id[ID_BYTES_MAX + 1];
    const struct task *found =
        executor_record_id(agent, id, record_id) ? state_task_by_id(state, framework, record_id) : NULL;
    return found && !found->completed ? found : NULL;
}
