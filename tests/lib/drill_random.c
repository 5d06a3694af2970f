/* SPDX-License-Identifier: Apache-2.0 */
#include "drill_random.h"

#include "scheduler/state/command.h"
#include "scheduler/state/drills.h"

#define MAKE(...) make_packed(COMMAND(__VA_ARGS__)->message)

struct made drill_random(struct draw *draw, const struct state *state) {
    static uint8_t bytes[] = {1, 2, 3};
    if (state_config(state)->level < 5 || draw->below(draw->ctx, 2)) return command_random(draw, state);
    const struct drill *drill = state_drill_active(state);
    const struct agent *agent = state_agent_next(state, draw->below(draw->ctx, 4));
    uint32_t choice = draw->below(draw->ctx, 5), number = agent ? agent->number : 1;
    draw->cluster_ms += 500;
    make_time(draw->cluster_ms, draw->cluster_ms);
    if (drill && choice)
        return MAKE(drill_step, .drill = drill->number, .phase = draw->below(draw->ctx, 7), .progress = {3, bytes},
                    .has_result = true, .result = choice, .summary = (char *)"web was down");
    return MAKE(drill_begin, .kind = choice, .target = (char *)"a", .user = (char *)"admin", .agents = &number,
                .n_agents = choice != DRILL_LEADER, .duration_ms = choice == DRILL_LEADER ? 0 : 1000,
                .plan = {3, bytes});
}
