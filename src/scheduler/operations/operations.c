/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/operations.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/operations/roll/roll.h"
#include "scheduler/operations/private.h"

#define TICK_MS      100
#define SCHEDULES_MS 1000
#define SETTLE_MS    10000   /* a new leader must know which hosts respond before it plans a roll */
#define LONG_WAIT_MS 3600000 /* without a step, before OPERATION_WAITING */

static void run_stop(struct operations *o) {
    if (o->driver && o->driver->stop) o->driver->stop(&o->run);
    arena_done(&o->run.arena);
    o->run.own = o->run.progress = NULL;
    o->driver = NULL;
    o->number = 0;
    o->run.loop.is_loaded = false;
    o->run.loop.waiting_for[0] = '\0';
}

static void run_load(struct operations *o, const struct cluster_op *op) {
    struct op_run *run = &o->run;
    arena_done(&run->arena);
    run->plan = op_message_load(o->driver->plan, op->plan, &run->arena);
    run->progress = op_message_load(o->driver->progress, op->progress, &run->arena);
    run->needs_cleanup = op->needs_cleanup;
    run->hosts.hold = op->hold;
    run->hosts.agent_count = op_agent_count(op);
    run->hosts.master_count = op_master_count(op);
    for (size_t i = 0; i < run->hosts.agent_count; i++)
        run->hosts.agents[i] = op_agent(op, i);
    for (size_t i = 0; i < run->hosts.master_count; i++)
        run->hosts.masters[i] = op_master(op, i);
    o->run.loop.is_loaded = true;
}

void operations_tick(struct operations *o, uint64_t now_ms) {
    struct op_run *run = &o->run;
    const struct cluster_op *op = state_op_running(run->lead->state);
    if (now_ms >= o->schedules_ms && leader_current_for_ms(run->lead) >= SETTLE_MS) {
        o->schedules_ms = now_ms + SCHEDULES_MS;
        schedules_tick(run->parts, clock_wall_ms());
    }
    if (o->driver && (!op || op->number != o->number)) run_stop(o);
    if (!op || !op_driver_of(op->kind) || o->run.loop.is_proposing || now_ms < o->run.loop.tick_ms) return;
    o->run.loop.tick_ms = now_ms + TICK_MS;
    o->driver = op_driver_of(op->kind);
    o->number = op->number;
    o->kind = op->kind;
    o->run.loop.waiting_for[0] = '\0';
    if (!o->run.loop.is_loaded) run_load(o, op);
    run->op = op;
    if (run->plan && run->progress) {
        o->driver->tick(run);
    } else {
        run->progress = builder_message(&run->arena, o->driver->progress);
        op_end(run, OP_FAILED, "the leader cannot read the operation's record; start the operation again");
    }
    run->op = NULL;
    arena_done(&run->scratch);
}

void operations_term_ended(struct operations *o) {
    run_stop(o);
}

const char *operations_waiting_for(const struct operations *o, const struct cluster_op *op) {
    if (op->status != OP_RUNNING) return NULL;
    if (op != state_op_running(o->run.lead->state)) return "a host removal is running";
    return o->number == op->number && *o->run.loop.waiting_for ? o->run.loop.waiting_for : NULL;
}

void operations_alarms(const struct operations *o, struct alarms *ret) {
    const struct leader *lead = o->run.lead;
    for (const struct cluster_op *op = NULL; (op = state_op_after(lead->state, op));) {
        const char *waiting_for = operations_waiting_for(o, op);
        char next[sizeof ret->items->next];
        if (op->status == OP_HALTED) {
            (void)snprintf(next, sizeof next,
                           "fix the cause (see conclave operation show %" PRIu64
                           "), then run conclave operation resume %" PRIu64,
                           op->number, op->number);
            alarms_add(ret, ALARM_OPERATION_HALTED, 0, next, "operation %" PRIu64 " (%s) has halted: %s", op->number,
                       op_kind_name(op->kind), op->message);
            alarms_last_about(ret, op->number);
        } else if (waiting_for && op->hold == HOLD_NONE && leader_cluster_ms(lead) - op->changed_ms >= LONG_WAIT_MS) {
            (void)snprintf(next, sizeof next, "remove the obstacle, or run conclave operation cancel %" PRIu64,
                           op->number);
            alarms_add(ret, ALARM_OPERATION_WAITING, 0, next,
                       "operation %" PRIu64 " (%s) has waited for over an hour: %s", op->number, op_kind_name(op->kind),
                       waiting_for);
            alarms_last_about(ret, op->number);
        }
    }
}

struct operations *operations_new(struct master_parts *parts) {
    struct operations *o = calloc(1, sizeof *o);
    CHECK(o);
    o->run.parts = parts;
    o->run.lead = parts->lead;
    arena_init(&o->run.arena, OP_ARENA_BYTES);
    arena_init(&o->run.scratch, OP_ARENA_BYTES);
    return o;
}

void operations_free(struct operations *o) {
    if (!o) return;
    run_stop(o);
    free(o);
}
