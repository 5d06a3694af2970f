/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/report.h"

#include "scheduler/operations/operations.h"

OpReport *op_report_brief(const struct master_parts *parts, const struct cluster_op *op, struct arena *arena) {
    OpReport *r = builder_message(arena, &conclave__operation_api__operation__descriptor);
    FIELD_SET(r, number, op->number);
    r->kind = (char *)op_kind_name(op->kind);
    r->target = op->target;
    r->status = (char *)op_status_name(op->status);
    r->message = op->message;
    r->waiting_for = (char *)operations_waiting_for(parts->operations, op);
    r->user = op->user;
    FIELD_SET(r, created_wall_ms, op->created_wall_ms);
    FIELD_SET(r, changed_wall_ms, op->changed_wall_ms);
    FIELD_SET(r, finished, op_is_finished(op));
    r->has_pausing = r->pausing = op->pausing;
    r->has_canceling = r->canceling = op->canceling;
    if (op->kind == OP_DRILL) FIELD_SET(r, drill, op->origin);
    if (op->kind != OP_DRILL && op->origin) FIELD_SET(r, schedule, op->origin);
    r->held_hosts = builder_alloc(arena, op_agent_count(op) * sizeof *r->held_hosts);
    for (size_t i = 0; i < op_agent_count(op); i++) {
        const struct agent *agent = state_agent(parts->lead->state, op_agent(op, i));
        if (agent) r->held_hosts[r->n_held_hosts++] = agent->hostname;
    }
    r->held_masters = builder_alloc(arena, op_master_count(op) * sizeof *r->held_masters);
    for (size_t i = 0; i < op_master_count(op); i++)
        r->held_masters[r->n_held_masters++] = op_master(op, i);
    return r;
}

OpReport *op_report(const struct master_parts *parts, const struct cluster_op *op, bool is_admin, struct arena *arena) {
    const struct op_driver *driver = op_driver_of(op->kind);
    OpReport *r = op_report_brief(parts, op, arena);
    if (!driver) return r;
    const struct op_view view = {parts,
                                 op,
                                 op_message_load(driver->plan, op->plan, arena),
                                 op_message_load(driver->progress, op->progress, arena),
                                 is_admin,
                                 arena};
    if (view.plan && view.progress) driver->describe(&view, r);
    return r;
}

OpReport *op_report_plan(const struct master_parts *parts, enum op_kind kind, const char *target,
                         const ProtobufCMessage *plan, struct arena *arena) {
    const struct op_driver *driver = op_driver_of(kind);
    const struct op_view view = {parts, NULL, plan, builder_message(arena, driver->progress), true, arena};
    OpReport *r = builder_message(arena, &conclave__operation_api__operation__descriptor);
    r->kind = (char *)op_kind_name(kind);
    r->target = (char *)target;
    driver->describe(&view, r);
    return r;
}
