/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/chosen_timeout.h"

#include "scheduler/state/silence.h"

#define AGAIN_MS 1000

void chosen_timeout_tick(struct chosen_timeout *chosen, struct leader *lead, uint64_t now_ms) {
    const struct config_record *known = state_config(lead->state);
    if (known->agent_timeout_chosen || lead->config->agent_timeout_ms != known->agent_timeout_ms) return;
    if (!state_knows_silence(lead->state) || now_ms < chosen->next_ms) return;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    Conclave__Log__Position unchanged = CONCLAVE__LOG__POSITION__INIT;
    config.has_agent_timeout_ms = 1;
    config.agent_timeout_ms = known->agent_timeout_ms;
    unchanged.index = known->changed_index;
    unchanged.n = known->changed_n;
    chosen->next_ms = now_ms + AGAIN_MS;
    (void)leader_propose(lead, NULL, COMMAND(config_set, .config = &config, .if_changed = &unchanged), NULL, NULL);
}
