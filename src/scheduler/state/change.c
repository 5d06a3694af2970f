/* SPDX-License-Identifier: Apache-2.0
 * The only functions that change records after they were made. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/state_private.h"

/* ---- touched records ---- */

/* Hashes the record again, and updates the state's hash and size. Returns its counted size; `before` is the old one. */
static uint32_t renew(struct state *state, struct hash128 *hash, enum record_kind kind, const void *record,
                      uint32_t before) {
    uint32_t bytes;
    struct hash128 fresh = record_hash(state, kind, record, &bytes);
    state->hash = hash128_add(hash128_sub(state->hash, *hash), fresh);
    state->bytes += (uint64_t)bytes - before;
    *hash = fresh;
    return bytes;
}

static void task_settle(struct state *state, struct task *task) {
    uint32_t before = task_bytes(task), now = renew(state, &task->hash, RECORD_TASK, task, before);
    task->touched = false;
    if (now == before) return;
    task->units = (uint16_t)(now / BOUNDS_UNIT);
    CHECK(task_bytes(task) == now);
    if (task->completed && task->in_slot) return;
    uint64_t *sum = task->completed ? &state->history_bytes : &framework_get(state, task->framework)->bytes;
    *sum += (uint64_t)now - before;
}

void state_settle(struct state *state) {
    for (size_t i = 0; i < state->touched_count; i++) {
        const struct touched_record *touched = &state->touched[i];
        if (touched->kind == RECORD_AGENT) {
            struct agent *agent = touched->record;
            agent->touched = false;
            agent->record_bytes = renew(state, &agent->hash, RECORD_AGENT, agent, agent->record_bytes);
        } else if (touched->kind == RECORD_FRAMEWORK) {
            struct framework *framework = touched->record;
            uint32_t before = framework->record_bytes;
            framework->touched = false;
            framework->record_bytes = renew(state, &framework->hash, RECORD_FRAMEWORK, framework, before);
            framework->bytes += (uint64_t)framework->record_bytes - before;
        } else if (touched->kind == RECORD_ROLE) {
            struct role *role = touched->record;
            role->touched = false;
            role->record_bytes = renew(state, &role->hash, RECORD_ROLE, role, role->record_bytes);
        } else if (touched->kind == RECORD_TASK) {
            task_settle(state, touched->record);
        } else {
            struct record_tally *tally = record_tally_of(touched->kind, touched->record);
            tally->touched = false;
            tally->bytes = renew(state, &tally->hash, touched->kind, touched->record, tally->bytes);
        }
    }
    state->settled_count = state->touched_count;
    state->touched_count = 0;
    bits_clear(&state->restocked);
    state->restocked = state->restocking;
    state->restocking = (struct bits){0};
    state->told.task = NULL;
}

const struct touched_record *state_changed(const struct state *state, size_t *ret_count) {
    *ret_count = state->settled_count;
    return state->touched;
}

/* ---- new records ---- */

struct agent *agent_put(struct state *state, uint32_t number) {
    struct agent *agent = slab_put(&state->agents, number);
    record_begin(state, RECORD_AGENT, agent);
    agent->number = number;
    queue_init(&agent->tasks);
    return agent;
}

void agent_index(struct state *state, struct agent *agent) {
    map_put(&state->agent_ids, hash64_of(agent->id, strlen(agent->id)), agent->number);
    map_put(&state->agent_uuids, hash64_of(agent->uuid, sizeof agent->uuid), agent->number);
    if (agent->revoked) revoked_index(state, agent);
    state->agents_by_status[agent->status]++;
    agent_touch(state, agent);
}

struct framework *framework_put(struct state *state, uint32_t number) {
    struct framework *framework = slab_put(&state->frameworks, number);
    record_begin(state, RECORD_FRAMEWORK, framework);
    framework->number = number;
    queue_init(&framework->tasks);
    queue_init(&framework->completed);
    queue_init(&framework->operations);
    queue_init(&framework->in_removed);
    return framework;
}

void framework_index(struct state *state, struct framework *framework) {
    map_put(&state->framework_ids, hash64_of(framework->id, strlen(framework->id)), framework->number);
    state->frameworks_by_status[framework->status]++;
    framework_touch(state, framework);
}

struct task *task_put(struct state *state, uint64_t number) {
    struct task *task = slab_put(&state->tasks, number);
    task->number = number;
    task->mesos_reason = MESOS_REASON_NONE;
    task->grace_or_seq = STATE_GRACE_DEFAULT;
    queue_init(&task->on_agent);
    queue_init(&task->in_framework);
    return task;
}

/* ---- sums ---- */

bool agent_counts(const struct agent *agent, const struct resources *taken) {
    return agent->port_ranges + resources_range_count(taken) <= RESOURCES_RANGES_MAX &&
           resources_can_add(&agent->used, taken);
}

bool framework_fits(const struct framework *framework, const struct resources *wanted) {
    return resources_sum_fits(&framework->used, wanted);
}

static void task_hold(struct state *state, struct task *task, uint32_t role, const struct resources *taken) {
    struct agent *agent = agent_get(state, task->agent);
    CHECK(resources_add(&agent->used, taken) == 0);
    agent_use_follow(agent);
    resources_sum_add(&framework_get(state, task->framework)->used, taken);
    role_hold(state, role, taken);
    if (agent->status != AGENT_ACTIVE) role_away(state, role, taken, true);
    role_hold_reserved(state, role, taken, true);
    holdings_add(state, task->framework, role, taken);
    agent->port_ranges += resources_range_count(taken);
}

bool task_release(struct state *state, struct task *task) {
    if (!task->holds) return false;
    task_touch(state, task);
    struct agent *agent = agent_get(state, task->agent);
    struct resources taken = task_resources(task);
    CHECK(resources_sub(&agent->used, &taken) == 0);
    agent_use_follow(agent);
    resources_sum_sub(&framework_get(state, task->framework)->used, &taken);
    role_release(state, task_role(task), &taken);
    if (agent->status != AGENT_ACTIVE) role_away(state, task_role(task), &taken, false);
    role_hold_reserved(state, task_role(task), &taken, false);
    holdings_sub(state, task->framework, task_role(task), &taken);
    agent->port_ranges -= resources_range_count(&taken);
    resources_done(&taken);
    task->holds = false;
    return true;
}

/* ---- tasks ---- */

static void task_enter_history(struct state *state, struct task *task, struct framework *framework) {
    queue_push(&framework->completed, &task->in_framework);
    state->tasks_completed++;
    if (task->in_slot) {
        state->tasks_kept++;
        return;
    }
    queue_push(&state->history, &task->in_history);
    state->history_bytes += task_bytes(task);
}

static void task_leave_history(struct state *state, struct task *task) {
    queue_remove(&task->in_framework);
    queue_remove(&task->in_history);
    state->tasks_completed--;
    if (task->in_slot)
        state->tasks_kept--;
    else
        state->history_bytes -= task_bytes(task);
}

void task_join(struct state *state, struct task *task, const struct resources *taken) {
    uint32_t role = task_role(task);
    role_get(state, role)->uses++;
    task->is_executor = executor_id_of(task->id) != NULL;
    struct framework *framework = framework_get(state, task->framework);
    if (task->completed) {
        task_enter_history(state, task, framework);
        return;
    }
    struct agent *agent = agent_get(state, task->agent);
    queue_push(&agent->tasks, &task->on_agent);
    agent->task_count++;
    agent->executor_count += task->is_executor;
    if (task_state_terminal(task->latest_state)) ended_add(agent, task->framework);
    queue_push(&framework->tasks, &task->in_framework);
    framework->task_count++;
    framework->bytes += task_bytes(task);
    state->tasks_live++;
    if (!task->is_executor) state->tasks_now[task->state]++;
    if (task->holds) task_hold(state, task, role, taken);
}

void task_index(struct state *state, struct task *task, const struct resources *taken) {
    uint64_t hash = task_key_hash(task->framework, task->id);
    /* The index names the newest task of an id: an older one is in the history, and will leave it first. */
    struct task *older = task_find(state, task->framework, task->id);
    if (older) {
        CHECK(older->completed && older->number < task->number);
        map_change(&state->task_ids, hash, older->number, task->number);
    } else {
        map_put(&state->task_ids, hash, task->number);
    }
    task_join(state, task, taken);
    task_touch(state, task);
}

void task_set_state(struct state *state, struct task *task, uint32_t new_state, uint64_t wall_ms) {
    CHECK(!task->completed && new_state < TASK_STATES);
    CHECK(!task_state_terminal(task->state) || task->state == new_state); /* invariant terminal_is_final */
    task_touch(state, task);
    if (task->state != new_state && !task->is_executor) {
        state->tasks_now[task->state]--;
        state->tasks_now[new_state]++;
        state->tasks_ever[new_state]++;
    }
    task->state = (uint8_t)new_state;
    task->mesos_reason = MESOS_REASON_NONE;
    interned_put(&state->interned, task->message);
    task->message = NULL;
    task->changed_wall_ms = wall_ms;
    if (new_state == TASK_RUNNING && task->started_wall_ms == 0) task->started_wall_ms = wall_ms;
}

void task_set_generated(struct state *state, struct task *task, uint32_t new_state, int mesos_reason,
                        const char *reason_text, uint64_t wall_ms) {
    task_set_state(state, task, new_state, wall_ms);
    task->mesos_reason = (int16_t)mesos_reason;
    task->message = reason_text ? interned_text(&state->interned, reason_text) : NULL;
    if (task->confirmed) task_sent_done(state, task); /* the status; a TaskInfo is needed still */
    /* Agents report health only when it changes, so a copy that may be taken back keeps its last verdict. */
    if (!task->in_slot || task_state_terminal(new_state)) task->has_healthy = task->healthy = false;
    if (task->unacked) {
        task->unacked = false;
        task->has_uuid = false; /* The agent's repetition counts as new, unless acknowledge_late comes first. */
    }
}

void task_confirm(struct state *state, struct task *task) {
    if (task->confirmed) return;
    task_touch(state, task);
    task_sent_done(state, task);
    task->confirmed = true;
}

void task_complete(struct state *state, struct task *task) {
    CHECK(!task->completed && !task->holds && task_state_terminal(task->state));
    task_touch(state, task);
    struct agent *agent = agent_get(state, task->agent);
    struct framework *framework = framework_get(state, task->framework);
    const struct lease *lease = state_lease_of_task(state, task->number);
    if (lease) lease_drop(state, lease);
    queue_remove(&task->on_agent);
    agent->task_count--;
    agent->executor_count -= task->is_executor;
    if (task_state_terminal(task->latest_state)) ended_drop(agent, task->framework);
    queue_remove(&task->in_framework);
    framework->task_count--;
    framework->bytes -= task_bytes(task);
    if (!task->is_executor) state->tasks_now[task->state]--;
    state->tasks_live--;
    if (!task_state_terminal(task->latest_state)) task->latest_state = task->state;
    if (task->confirmed)
        task_status_complete(state, task);
    else
        task_sent_done(state, task);
    task->completed = true;
    task->grace_or_seq = state->sequence_next++;
    task->unacked = false;
    task->kill_wanted = false;
    state->completed_last++;
    task_enter_history(state, task, framework);
}

void task_forget(struct state *state, struct task *task) {
    CHECK(task->completed && !task->touched);
    if (state->epoch.active) epoch_save(state, RECORD_TASK, task->number);
    task_leave_history(state, task);
    state->bytes -= task_bytes(task);
    state->hash = hash128_sub(state->hash, task->hash);
    map_drop(&state->task_ids, task_key_hash(task->framework, task->id), task->number); /* if it is the newest */
    role_leave(state, task_role(task));
    task_done(state, task);
    slab_drop(&state->tasks, task->number);
}

void task_leave_slot(struct state *state, struct task *task) {
    if (!task->completed) {
        task->in_slot = false;
    } else if (!task->touched) {
        task_forget(state, task);
    } else { /* effects of this command may name it, so it goes by way of the common history */
        task_leave_history(state, task);
        task->in_slot = false;
        task->grace_or_seq = state->sequence_next++;
        task_enter_history(state, task, framework_get(state, task->framework));
    }
}

/* ---- status of agents and frameworks ---- */

void agent_set_status(struct state *state, struct agent *agent, enum agent_status status) {
    agent_touch(state, agent);
    bool crosses = (agent->status == AGENT_ACTIVE) != (status == AGENT_ACTIVE);
    for (const struct task *task = crosses ? agent_task_first(agent) : NULL; task;
         task = agent_task_after(agent, task)) {
        if (!task->holds) continue;
        struct resources taken = task_resources(task);
        role_away(state, task_role(task), &taken, status != AGENT_ACTIVE);
        resources_done(&taken);
    }
    state->agents_by_status[agent->status]--;
    state->agents_by_status[status]++;
    agent->status = status;
}

void agent_forget(struct state *state, struct agent *agent) {
    CHECK(agent->task_count == 0 && !agent->touched);
    blocks_drop(state, agent);
    if (state->epoch.active) epoch_save(state, RECORD_AGENT, agent->number);
    state->agents_by_status[agent->status]--;
    state->hash = hash128_sub(state->hash, agent->hash);
    state->bytes -= agent->record_bytes;
    CHECK(map_drop(&state->agent_ids, hash64_of(agent->id, strlen(agent->id)), agent->number));
    CHECK(map_drop(&state->agent_uuids, hash64_of(agent->uuid, sizeof agent->uuid), agent->number));
    if (agent->revoked) revoked_unindex(state, agent);
    uint32_t number = agent->number;
    agent_unstock(state, agent);
    agent_done(agent);
    slab_drop(&state->agents, number);
}

void framework_set_status(struct state *state, struct framework *framework, enum framework_status status) {
    framework_touch(state, framework);
    state->frameworks_by_status[framework->status]--;
    state->frameworks_by_status[status]++;
    framework->status = status;
}

void framework_remove(struct state *state, struct framework *framework) {
    CHECK(framework->status != FRAMEWORK_REMOVED);
    framework_set_status(state, framework, FRAMEWORK_REMOVED);
    while (framework->operation_count > 0)
        operation_drop(state, framework_operation_after(framework, NULL));
    for (uint32_t i = 0; i < framework->role_count; i++)
        role_leave(state, role_find(state, framework->roles[i])->number);
    framework->removed_seq = state->sequence_next++;
    queue_push(&state->removed, &framework->in_removed);
    state->removed_last++;
}

/* ---- bounded history ---- */

static void framework_forget(struct state *state, struct framework *framework) {
    CHECK(framework->status == FRAMEWORK_REMOVED && framework->task_count == 0 && !framework->touched);
    if (state->epoch.active) epoch_save(state, RECORD_FRAMEWORK, framework->number);
    while (!queue_empty(&framework->completed))
        task_forget(state, QUEUE_ENTRY(framework->completed.next, struct task, in_framework));
    queue_remove(&framework->in_removed);
    state->frameworks_by_status[FRAMEWORK_REMOVED]--;
    state->hash = hash128_sub(state->hash, framework->hash);
    state->bytes -= framework->record_bytes;
    CHECK(map_drop(&state->framework_ids, hash64_of(framework->id, strlen(framework->id)), framework->number));
    uint32_t number = framework->number;
    framework_done(framework);
    slab_drop(&state->frameworks, number);
}

void history_trim(struct state *state, bool bounds_changed) {
    if (!bounds_changed && state->completed_last == 0 && state->removed_last == 0) return;
    while (state->tasks_completed - state->tasks_kept > state->config.history_tasks ||
           state->history_bytes > state->config.history_bytes)
        task_forget(state, QUEUE_ENTRY(state->history.next, struct task, in_history));
    struct queue *at = state->removed.next;
    while (at != &state->removed && state->frameworks_by_status[FRAMEWORK_REMOVED] > state->config.history_frameworks) {
        struct framework *framework = QUEUE_ENTRY(at, struct framework, in_removed);
        at = at->next;
        /* One that still has live tasks stays until they have ended. */
        if (framework->task_count == 0) framework_forget(state, framework);
    }
    state->completed_last = 0;
    state->removed_last = 0;
}
