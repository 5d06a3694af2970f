/* SPDX-License-Identifier: Apache-2.0
 * Starts rolls at the times of their schedules. */
#include <inttypes.h>

#include "base/clock.h"
#include "scheduler/operations/roll/plan.h"
#include "services/spec/zones.h"
#include "wire/protobuf.h"

#define LATE_S 3600 /* a roll that cannot start within this time is skipped, so that it keeps to its window */

static bool schedule_read(const struct master_parts *parts, const RollRequest *request, struct cron *ret,
                          const struct zone **ret_zone) {
    struct err err;
    return request->schedule && cron_read(request->schedule, ret, &err) == 0 &&
           zones_find(parts->zones, request->time_zone, ret_zone, &err) == 0;
}

/* Returns the time at which the schedule was due, or 0. A last run in the future means that the clock was set back. */
static uint64_t due_wall_ms(const struct master_parts *parts, const struct cluster_op *op, const RollRequest *request,
                            uint64_t wall_ms) {
    const uint64_t now_s = wall_ms / 1000;
    const struct zone *zone;
    struct cron cron;
    if (now_s < LATE_S || !schedule_read(parts, request, &cron, &zone)) return 0;
    const uint64_t first_s = cron_next(&cron, zone, now_s - LATE_S);
    if (first_s > now_s) return 0;
    const uint64_t due_ms = cron_latest(&cron, zone, first_s, now_s) * 1000;
    return due_ms > op->due_wall_ms || op->due_wall_ms > wall_ms + LATE_S * UINT64_C(1000) ? due_ms : 0;
}

/* A roll whose plan is refused starts anyway and halts at once, so that it raises an alarm. */
static void roll_start(struct master_parts *parts, const struct cluster_op *op, const RollPlan *schedule,
                       uint64_t due_ms, struct arena *arena) {
    RollRequest request = *schedule->request;
    request.schedule = request.time_zone = NULL;
    const struct roll_draft draft = roll_draft_make(parts, &request, NULL, arena);
    draft.plan->accepts_no_quorum = schedule->accepts_no_quorum;
    draft.plan->refusal = (char *)draft.refusal;
    (void)leader_propose(parts->lead, op->user,
                         COMMAND(cluster_op_begin, .kind = OP_ROLL, .target = (char *)draft.target, .user = op->user,
                                 .plan = builder_pack(arena, &draft.plan->base), .has_schedule = true,
                                 .schedule = op->number, .has_due_wall_ms = true, .due_wall_ms = due_ms),
                         NULL, NULL);
}

void schedules_tick(struct master_parts *parts, uint64_t wall_ms) {
    const struct state *state = parts->lead->state;
    char why[OP_TEXT_MAX];
    struct arena arena;
    if (!state_op_unfinished(state, OP_SCHEDULE) || op_begin_is_blocked(state, OP_ROLL, why, sizeof why)) return;
    if (!replica_clock_agreed(parts->lead->replica, wall_ms)) return; /* Hosts would reboot outside their window. */
    arena_init(&arena, OP_ARENA_BYTES);
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op));) {
        const RollPlan *plan = op->status == OP_SCHEDULED ? protobuf_load(&conclave__roll__plan__descriptor,
                                                                          op->plan.data, op->plan.len, &arena)
                                                          : NULL;
        const uint64_t due_ms = plan ? due_wall_ms(parts, op, plan->request, wall_ms) : 0;
        if (!due_ms) continue;
        roll_start(parts, op, plan, due_ms, &arena);
        break;
    }
    arena_done(&arena);
}

static void schedule_describe(const struct op_view *view, OpReport *ret) {
    const RollRequest *request = ((const RollPlan *)view->plan)->request;
    const struct zone *zone;
    struct cron cron;
    roll_describe(view, ret);
    if ((view->op && view->op->status != OP_SCHEDULED) || !schedule_read(view->parts, request, &cron, &zone)) return;
    const uint64_t next_s = cron_next(&cron, zone, clock_wall_ms() / 1000);
    if (next_s != CRON_NEVER) FIELD_SET(ret, next_wall_ms, next_s * 1000);
}

const struct op_driver schedule_driver = {&conclave__roll__plan__descriptor, &conclave__roll__progress__descriptor,
                                          .describe = schedule_describe};
