/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster_op_random.h"

#include "drill_random.h"
#include "scheduler/state/command.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/principals.h"

#define MAKE(...) make_packed(COMMAND(__VA_ARGS__)->message)
#define AUTHOR    (char *)"planner"
#define HOSTS_MAX 3

static uint8_t bytes[16] = {1, 2, 3};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static uint64_t op_draw(struct draw *draw, const struct state *state) {
    const struct cluster_op *op = state_op_unfinished(state, OP_DRILL + below(draw, OP_KINDS - OP_DRILL));
    if (!op) op = state_op_running(state);
    return op ? op->number : below(draw, 4);
}

static struct made begin_make(struct draw *draw, const struct state *state) {
    const struct cluster_op *schedule = below(draw, 3) ? NULL : state_op_unfinished(state, OP_SCHEDULE);
    const uint32_t kind = schedule ? OP_ROLL : below(draw, OP_KINDS + 1);
    char *user = below(draw, 2) ? AUTHOR : (char *)"";
    return MAKE(cluster_op_begin, .kind = kind, .target = (char *)"hosts", .user = user, .plan = {3, bytes},
                .has_schedule = schedule != NULL, .schedule = schedule ? schedule->number : 0,
                .has_due_wall_ms = schedule != NULL, .due_wall_ms = below(draw, 3));
}

static struct made step_make(struct draw *draw, const struct cluster_op *op) {
    uint32_t agents[HOSTS_MAX];
    uint64_t master = 1 + below(draw, 3);
    const uint32_t status = below(draw, 4) ? OP_RUNNING : below(draw, OP_CANCELED + 2);
    const uint32_t hold = status == OP_RUNNING || !below(draw, 8) ? below(draw, HOLD_STOPPED + 1) : HOLD_NONE;
    const size_t agent_count = hold ? below(draw, HOSTS_MAX + 1) : 0, master_count = hold ? below(draw, 2) : 0;
    const uint64_t step = op->step + !below(draw, 8);
    const bool needs_cleanup = below(draw, 2);
    for (size_t i = 0; i < agent_count; i++)
        agents[i] = (i ? agents[i - 1] : 1) + below(draw, 4);
    return MAKE(cluster_op_step, .operation = op->number, .step = step, .status = status, .message = (char *)"working",
                .progress = {3, bytes}, .has_needs_cleanup = true, .needs_cleanup = needs_cleanup, .has_hold = true,
                .hold = hold, .agents = agents, .n_agents = agent_count, .masters = &master, .n_masters = master_count);
}

static struct made control_make(struct draw *draw, const struct state *state) {
    const uint64_t number = op_draw(draw, state);
    const Conclave__Log__ClusterOpControl__Action action = 1 + below(draw, 3);
    return MAKE(cluster_op_control, .operation = number, .action = action, .message = (char *)"by ada",
                .has_confirm = true, .confirm = below(draw, 2));
}

static struct made author_make(struct draw *draw, const struct state *state) {
    if (!state_principal(state, AUTHOR))
        return MAKE(principal_add, .name = AUTHOR, .kind = (char *)"person", .rights = (char *)"admin",
                    .secret_hash = {sizeof bytes, bytes});
    if (below(draw, 2)) return MAKE(principal_remove, .name = AUTHOR);
    return MAKE(principal_rights, .name = AUTHOR, .revoke = (char *)"admin", .grant = (char *)"view");
}

struct made cluster_op_random(struct draw *draw, const struct state *state) {
    const struct cluster_op *running = state_op_running(state);
    const uint32_t choice = below(draw, 32);
    if (state_config(state)->level < OP_LEVEL || choice >= 16) return command_random(draw, state);
    if (choice == 0 || (state_drill_active(state) && choice < 12)) return drill_random(draw, state);
    draw->cluster_ms += 500;
    make_time(draw->cluster_ms, draw->cluster_ms);
    if (choice == 1) return author_make(draw, state);
    if (choice < 5) return control_make(draw, state);
    return running && choice < 14 ? step_make(draw, running) : begin_make(draw, state);
}
