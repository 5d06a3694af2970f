/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/skipped_data.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/api/points/point_calls.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/rollback_data.h"

struct request {
    const struct call *call;
    const struct state *state;
    const Conclave__Log__StackRollback *command;
    bool skip_unreachable;
};

/* Whether apply also regards the machine as unreachable. The state follows a lost connection with a delay. */
static bool is_marked_down(const struct agent *agent) {
    return !agent || agent->status != AGENT_ACTIVE || agent->silent;
}

static bool is_retired(const struct agent *agent) {
    return !agent || agent_given_up(agent) || agent->drained;
}

static bool is_unavailable(const void *ctx, const uint8_t home[16]) {
    const struct request *r = ctx;
    const struct agent *agent = state_agent_by_uuid(r->state, home);
    if (is_marked_down(agent)) return true;
    bool connected = agents_here(r->call->parts->agents, agent->number);
    /* A rollback with data changes no version until its data is ready, so it can wait for an agent to reconnect. */
    return !connected && (!r->command->with_data || r->skip_unreachable || agent->drained);
}

/* The snapshot of a volume that still exists is skipped only on request, because that leaves its newer data in use. */
static bool may_skip(const struct request *r, const struct skipped_data *data) {
    const struct agent *agent = state_agent_by_uuid(r->state, data->home);
    if (r->skip_unreachable || (r->command->force && is_marked_down(agent))) return true;
    return is_retired(agent) && !(data->point && point_volume(r->state, data->point));
}

/* The CLI repeats the plan for a while if the code is "pending", so a short disconnection fails no rollback. */
static void obstacle_add(const struct request *r, const struct skipped_data *data, const char *remedy,
                         struct restore_plan *plan) {
    if (plan->obstacle_count == PLAN_OBSTACLES_MAX) return;
    struct restore_obstacle *o = &plan->obstacles[plan->obstacle_count++];
    o->code = is_marked_down(state_agent_by_uuid(r->state, data->home)) ? "machine_down" : "pending";
    o->name = r->command->stack;
    (void)snprintf(
        o->text, sizeof o->text,
        "machine %.64s is unreachable, and has the data of volume %.100s: start its agent and try again; %.440s",
        data->machine, data->name, remedy);
}

/* Data with a mirror is never skipped. Returns whether the plan must be repeated after the mirror has taken over. */
static bool mirror_await(const struct request *r, const struct skipped_data *data, struct restore_plan *plan) {
    if (!data->point || !point_failover_request(r->call, data->point)) return false;
    if (plan->obstacle_count == PLAN_OBSTACLES_MAX) return true;
    struct restore_obstacle *o = &plan->obstacles[plan->obstacle_count++];
    o->code = "pending";
    o->name = r->command->stack;
    (void)snprintf(o->text, sizeof o->text, "the data of volume %.100s is failing over to its mirror: try again",
                   data->name);
    return true;
}

/* Once the volume exists again, the rollback needs nothing from the trash. */
static void unreachable_add(const struct request *r, const struct skipped_data *data, struct restore_plan *plan) {
    const struct point *p = data->point;
    const struct point *backup = p && p->kind == POINT_KIND(TRASH) ? point_mark_backup(r->state, p) : NULL;
    const bool has_role = backup && strcmp(backup->role, "*") != 0;
    char remedy[440] = "";
    if (backup && !point_volume(r->state, p))
        (void)snprintf(remedy, sizeof remedy,
                       "if it is lost, first run conclave volume restore %.150s%s%.100s --from " POINT_ID_FORMAT
                       " to use the backup; ",
                       backup->name, has_role ? " --role " : "", has_role ? backup->role : "", backup->id);
    const size_t len = strlen(remedy);
    (void)snprintf(remedy + len, sizeof remedy - len, "to roll back without this data, add --skip-unreachable-data");
    obstacle_add(r, data, remedy, plan);
}

static void machines_list(const struct request *r, const struct data_plan *data,
                          Conclave__Log__StackRollback *command) {
    uint8_t *list = arena_alloc(r->call->arena, (size_t)data->skipped_count * 16);
    CHECK(list);
    for (size_t i = 0; i < data->skipped_count; i++)
        memcpy(list + i * 16, data->skipped[i].home, 16);
    command->has_skipped_machines = true;
    command->skipped_machines = (ProtobufCBinaryData){(size_t)data->skipped_count * 16, list};
}

/* Below SKIPPED_DATA_LEVEL, apply skips data only with `force`. The plan has no obstacle, so `force` permits no
 * downgrade, but it must also select the same data. Returns the plan that the rollback follows. */
static struct restore_plan *skips_force(const struct request *r, const struct revision *target,
                                        struct restore_plan *plan, Conclave__Log__StackRollback *command) {
    bool was_forced = command->force;
    for (const struct skipped_data *s = plan->data.skipped; s < plan->data.skipped + plan->data.skipped_count; s++)
        if (!is_marked_down(state_agent_by_uuid(r->state, s->home)))
            obstacle_add(r, s, "below feature level 6, its data can be skipped only after the agent timeout", plan);
    if (plan->obstacle_count) return plan;
    command->has_force = command->force = true;
    struct restore_plan *forced = restore_plan_of_command(r->state, target, command, NULL);
    bool is_same = forced->data.count == plan->data.count && !forced->obstacle_count;
    if (!is_same && was_forced) {
        restore_plan_free(plan);
        return forced;
    }
    if (!is_same) obstacle_add(r, plan->data.skipped, "to restore older data instead, add --force", plan);
    restore_plan_free(forced);
    return plan;
}

struct restore_plan *plan_with_skipped_data(const struct call *call, const struct revision *target,
                                            bool skip_unreachable, Conclave__Log__StackRollback *command) {
    const struct request r = {call, call->lead->state, command, skip_unreachable};
    struct restore_plan *plan =
        restore_plan_skipping(r.state, target, command, (struct machine_filter){is_unavailable, &r});
    const struct data_plan *data = &plan->data;
    for (const struct skipped_data *s = data->skipped; s < data->skipped + data->skipped_count; s++)
        if (!mirror_await(&r, s, plan) && !may_skip(&r, s)) unreachable_add(&r, s, plan);
    if (plan->obstacle_count || !data->skipped_count) return plan;
    if (state_config(r.state)->level < SKIPPED_DATA_LEVEL) return skips_force(&r, target, plan, command);
    machines_list(&r, data, command);
    return plan;
}
