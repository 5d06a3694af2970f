/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/copy_names.h"

#include "wire/container_id.h"

struct template_values copy_template_values(const struct state *state, const struct slot *slot,
                                            const struct version *version, const struct task *copy) {
    const struct agent *agent = state_agent(state, copy->agent);
    return (struct template_values){.spec = version->parsed,
                                    .service = state_service(state, slot->service)->name,
                                    .task_id = copy->id,
                                    .agent_id = agent ? agent->id : "",
                                    .machine = agent ? agent->hostname : "",
                                    .slot = slot->index};
}

bool copy_host_name(const struct state *state, const struct slot *slot, const struct version *version,
                    const struct task *copy, char ret[HOST_NAME_BYTES]) {
    const struct template_values values = copy_template_values(state, slot, version, copy);
    const struct framework *framework = state_framework(state, copy->framework);
    template_host_name(&values, ret);
    if (*ret) return true;
    container_id_of(framework ? framework->id : "", copy->launch.index, copy->launch.n, copy->launch.k, ret);
    return false;
}
