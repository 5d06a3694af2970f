/* SPDX-License-Identifier: Apache-2.0
 * The indexes of the state, and everything that only reads records. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/state_private.h"

/* ---- indexes ---- */

struct task_key {
    uint32_t framework;
    const char *id;
};

static bool agent_id_equal(const void *ctx, const void *key, uint64_t value) {
    const struct agent *agent = agent_get(ctx, (uint32_t)value);
    return agent && strcmp(agent->id, key) == 0;
}

static bool agent_uuid_equal(const void *ctx, const void *key, uint64_t value) {
    const struct agent *agent = agent_get(ctx, (uint32_t)value);
    return agent && memcmp(agent->uuid, key, sizeof agent->uuid) == 0;
}

static bool framework_id_equal(const void *ctx, const void *key, uint64_t value) {
    const struct framework *framework = framework_get(ctx, (uint32_t)value);
    return framework && strcmp(framework->id, key) == 0;
}

static bool task_id_equal(const void *ctx, const void *key, uint64_t value) {
    const struct state *state = ctx;
    const struct task_key *wanted = key;
    const struct task *task = slab_get(&state->tasks, value);
    return task && task->framework == wanted->framework && strcmp(task->id, wanted->id) == 0;
}

struct slab_table *table_of(const struct state *state, enum record_kind kind) {
#define OFFSET(number, name, fields, type, size, summary, member, ...) [number] = offsetof(struct state, member),
    static const size_t offsets[] = {[RECORD_AGENT] = offsetof(struct state, agents),
                                     [RECORD_FRAMEWORK] = offsetof(struct state, frameworks),
                                     [RECORD_ROLE] = offsetof(struct state, roles),
                                     [RECORD_TASK] = offsetof(struct state, tasks),
                                     TABLES(OFFSET)};
#undef OFFSET
    CHECK(kind >= RECORD_AGENT && kind <= RECORD_LAST && kind != RECORD_END);
    return (struct slab_table *)((uintptr_t)state + offsets[kind]);
}

uint64_t table_end(const struct state *state, enum record_kind kind) {
#define NEXT(number, name, fields, type, size, summary, member, last, ...) [number] = state->last + 1,
    const uint64_t ends[] = {[RECORD_AGENT] = state->agent_next,
                             [RECORD_FRAMEWORK] = state->framework_next,
                             [RECORD_ROLE] = state->role_next,
                             [RECORD_TASK] = state->task_next,
                             TABLES(NEXT)};
#undef NEXT
    CHECK(kind >= RECORD_AGENT && kind <= RECORD_LAST && kind != RECORD_END);
    return ends[kind];
}

uint64_t task_key_hash(uint32_t framework, const char *id) {
    return hash64_of(id, strlen(id)) ^ framework * UINT64_C(0x9e3779b97f4a7c15);
}

struct agent *agent_get(const struct state *state, uint32_t number) {
    return slab_get(&state->agents, number);
}

struct framework *framework_get(const struct state *state, uint32_t number) {
    return slab_get(&state->frameworks, number);
}

struct framework *framework_find(const struct state *state, const char *id) {
    uint64_t number = map_get(&state->framework_ids, hash64_of(id, strlen(id)), framework_id_equal, state, id);
    return number ? framework_get(state, (uint32_t)number) : NULL;
}

struct task *task_find(const struct state *state, uint32_t framework, const char *id) {
    struct task_key key = {framework, id};
    uint64_t number = map_get(&state->task_ids, task_key_hash(framework, id), task_id_equal, state, &key);
    return number ? slab_get(&state->tasks, number) : NULL;
}

/* ---- reading ---- */

void state_name_cluster(struct state *state) {
    snprintf(state->cluster_name, sizeof state->cluster_name, "%02x%02x%02x%02x", state->cluster_id[0],
             state->cluster_id[1], state->cluster_id[2], state->cluster_id[3]);
}

uint64_t state_applied_index(const struct state *state) {
    return state->applied_index;
}

uint64_t state_cluster_ms(const struct state *state) {
    return state->cluster_ms;
}

uint32_t state_incarnation(const struct state *state) {
    return state->incarnation;
}

uint64_t state_began_ms(const struct state *state) {
    return state->began_ms;
}

const uint8_t *state_cluster_id(const struct state *state) {
    return state->cluster_id;
}

const char *state_cluster_name(const struct state *state) {
    return state->cluster_name;
}

const struct leader_record *state_leader(const struct state *state) {
    return &state->leader;
}

const struct config_record *state_config(const struct state *state) {
    return &state->config;
}

const struct agent *state_agent(const struct state *state, uint32_t number) {
    return agent_get(state, number);
}

const struct agent *state_agent_by_id(const struct state *state, const char *id) {
    uint64_t number = map_get(&state->agent_ids, hash64_of(id, strlen(id)), agent_id_equal, state, id);
    return number ? agent_get(state, (uint32_t)number) : NULL;
}

const struct agent *state_agent_by_uuid(const struct state *state, const uint8_t uuid[16]) {
    uint64_t number = map_get(&state->agent_uuids, hash64_of(uuid, 16), agent_uuid_equal, state, uuid);
    return number ? agent_get(state, (uint32_t)number) : NULL;
}

const struct framework *state_framework(const struct state *state, uint32_t number) {
    return framework_get(state, number);
}

const struct framework *state_framework_by_id(const struct state *state, const char *id) {
    return framework_find(state, id);
}

const struct task *state_task(const struct state *state, uint64_t number) {
    return slab_get(&state->tasks, number);
}

const struct task *state_task_by_id(const struct state *state, uint32_t framework, const char *task_id) {
    return task_find(state, framework, task_id);
}

const struct agent *state_agent_next(const struct state *state, uint32_t number) {
    uint64_t found = 0;
    return slab_next(&state->agents, (uint64_t)number + 1, &found);
}

const struct framework *state_framework_next(const struct state *state, uint32_t number) {
    uint64_t found = 0;
    return slab_next(&state->frameworks, (uint64_t)number + 1, &found);
}

const struct task *state_task_next(const struct state *state, uint64_t number) {
    uint64_t found = 0;
    return number == UINT64_MAX ? NULL : slab_next(&state->tasks, number + 1, &found);
}

uint64_t state_role_count(const struct state *state) {
    return slab_count(&state->roles);
}

void state_counts(const struct state *state, struct state_counts *ret) {
    ret->agents_active = state->agents_by_status[AGENT_ACTIVE];
    ret->agents_unreachable = state->agents_by_status[AGENT_UNREACHABLE_STATUS];
    ret->agents_gone = state->agents_by_status[AGENT_GONE_STATUS] + state->agents_by_status[AGENT_FORGOTTEN_STATUS];
    ret->frameworks_connected = state->frameworks_by_status[FRAMEWORK_CONNECTED];
    ret->frameworks_disconnected = state->frameworks_by_status[FRAMEWORK_DISCONNECTED];
    ret->tasks_live = 0; /* state->tasks_live includes executors. */
    for (uint32_t i = 0; i < TASK_STATES; i++)
        ret->tasks_live += state->tasks_now[i];
    ret->tasks_completed = state->tasks_completed;
    memcpy(ret->tasks_ever, state->tasks_ever, sizeof ret->tasks_ever);
    memcpy(ret->tasks_now, state->tasks_now, sizeof ret->tasks_now);
    ret->bytes = state->bytes;
    ret->history_bytes = state->history_bytes;
}

static const struct task *queue_task(const struct queue *head, const struct queue *at, size_t offset) {
    return at == head ? NULL : (const struct task *)(const void *)((const uint8_t *)at - offset);
}

const struct task *agent_task_first(const struct agent *agent) {
    return queue_task(&agent->tasks, agent->tasks.next, offsetof(struct task, on_agent));
}

const struct task *agent_task_after(const struct agent *agent, const struct task *task) {
    return queue_task(&agent->tasks, task->on_agent.next, offsetof(struct task, on_agent));
}

const struct task *framework_task_first(const struct framework *framework) {
    return queue_task(&framework->tasks, framework->tasks.next, offsetof(struct task, in_framework));
}

const struct task *framework_task_after(const struct framework *framework, const struct task *task) {
    return queue_task(&framework->tasks, task->in_framework.next, offsetof(struct task, in_framework));
}

const struct task *framework_completed_first(const struct framework *framework) {
    return queue_task(&framework->completed, framework->completed.next, offsetof(struct task, in_framework));
}

const struct task *framework_completed_after(const struct framework *framework, const struct task *task) {
    return queue_task(&framework->completed, task->in_framework.next, offsetof(struct task, in_framework));
}

bool task_unswept(const struct state *state, const struct task *task) {
    const struct framework *framework = framework_get(state, task->framework);
    return !task->completed && framework->sweep_last > 0 && task->number >= framework->sweep_next &&
           task->number <= framework->sweep_last;
}

bool task_lost_by_master(const struct task *task) {
    return !task->completed && task->state == TASK_LOST && !task->unacked;
}

bool task_kill_wanted(const struct state *state, const struct task *task) {
    return task->kill_wanted || task_unswept(state, task);
}

bool framework_can(const struct framework *framework, uint32_t capability) {
    return (framework->capabilities & capability) != 0;
}

int framework_role(const struct framework *framework, const char *role) {
    for (uint32_t i = 0; i < framework->role_count; i++)
        if (strcmp(framework->roles[i], role) == 0) return (int)i;
    return -1;
}

bool agent_given_up(const struct agent *agent) {
    return agent->status == AGENT_GONE_STATUS || agent->status == AGENT_FORGOTTEN_STATUS;
}

/* ---- drain.h ---- */

bool agent_drains(const struct agent *agent) {
    return agent->drained || agent->down;
}

bool agent_sheds_copies(const struct agent *agent, bool of_global) {
    return (agent->drained && !agent->keep_copies) || (agent->vacating && !of_global);
}

bool agent_evict_due(const struct agent *agent, uint64_t cluster_ms) {
    return agent->evict_ms != 0 && !agent->evicted && agent->evict_ms <= cluster_ms;
}

bool agent_gone_due(const struct agent *agent) {
    return agent->mark_gone && agent->task_count == 0 && !agent_given_up(agent);
}

void agent_drain_clear(struct agent *agent) {
    agent->drained = agent->drained_wall_ms = agent->evict_ms = agent->max_grace_ms = 0;
    agent->evicted = agent->keep_copies = agent->mark_gone = agent->has_max_grace = agent->move_volumes = false;
    agent->drained_by_op = false;
}
