/* SPDX-License-Identifier: Apache-2.0 */
#include "command_make.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "resources_of.h"
#include "scheduler/state/command.h"
#include "scheduler/state/level.h"

static uint64_t envelope_cluster_ms = 1000, envelope_wall_ms = 1000;
static struct {
    uint8_t *data;
    size_t cap;
} memory;

void make_time(uint64_t cluster_ms, uint64_t wall_ms) {
    envelope_cluster_ms = cluster_ms;
    envelope_wall_ms = wall_ms;
}

static struct command_batch *batch;

int made_admit(const struct state *state, struct made made, struct err *err) {
    if (!batch) batch = command_batch_new();
    command_batch_clear(batch);
    return state_admit(state, batch, made.data, made.len, err);
}

int made_apply(struct state *state, uint64_t index, uint32_t n, struct made made, struct outcome *outcome,
               struct effects *effects, struct err *err) {
    if (!batch) batch = command_batch_new();
    return state_follow(state, batch, index, n, made.data, made.len, outcome, effects, err);
}

void make_done(void) {
    command_batch_free(batch);
    batch = NULL;
    free(memory.data);
    memory.data = NULL;
    memory.cap = 0;
}

struct made make_packed(Conclave__Log__Command *command) {
    command->cluster_ms = envelope_cluster_ms;
    command->wall_ms = envelope_wall_ms;
    size_t len = conclave__log__command__get_packed_size(command);
    if (len > memory.cap) {
        memory.data = realloc(memory.data, len);
        CHECK(memory.data);
        memory.cap = len;
    }
    conclave__log__command__pack(command, memory.data);
    return (struct made){memory.data, len};
}

/* Each maker: an initialised message `c` of this type inside an envelope. */
#define MAKE_BEGIN(TYPE, init)                                                                                         \
    Conclave__Log__Command command = CONCLAVE__LOG__COMMAND__INIT;                                                     \
    Conclave__Log__##TYPE c = CONCLAVE__LOG__##init##__INIT
#define MAKE_END(field)                                                                                                \
    command.field = &c;                                                                                                \
    return make_packed(&command)

static ProtobufCBinaryData text_bytes(const char *text) {
    return (ProtobufCBinaryData){.len = strlen(text), .data = (uint8_t *)text};
}

struct amounts { /* what a Resources message points at */
    Conclave__Log__Resources message;
    Conclave__Log__Resource parts[5], *list[5];
    Conclave__Log__Range range, *ranges[1];
};

static int64_t milli(double amount) {
    return (int64_t)(amount * 1000 + (amount < 0 ? -0.5 : 0.5));
}

static void amounts_fill(struct amounts *a, struct make_amount amount) {
    static char *const names[] = {"cpus", "disk", "gpus", "mem", "ports"};
    const double scalars[] = {amount.cpus, amount.disk, amount.gpus, amount.mem, 0};
    a->message = (Conclave__Log__Resources)CONCLAVE__LOG__RESOURCES__INIT;
    a->message.parts = a->list;
    for (int i = 0; i < 5; i++) {
        Conclave__Log__Resource *part = &a->parts[i];
        bool ports = i == 4 && amount.port_begin != 0;
        if (!ports && milli(scalars[i]) == 0) continue;
        *part = (Conclave__Log__Resource)CONCLAVE__LOG__RESOURCE__INIT;
        part->name = names[i];
        part->has_amount = !ports;
        part->amount = milli(scalars[i]);
        a->range = (Conclave__Log__Range)CONCLAVE__LOG__RANGE__INIT;
        a->range.begin = amount.port_begin;
        a->range.end = amount.port_end;
        a->ranges[0] = &a->range;
        part->ranges = a->ranges;
        part->n_ranges = ports;
        a->list[a->message.n_parts++] = part;
    }
}

struct made make_leader_seeded(uint64_t term, const char *cluster16, const Conclave__Log__Config *seed) {
    MAKE_BEGIN(LeaderStarted, LEADER_STARTED);
    c.term = term;
    c.node = term;
    c.http = "10.0.0.1:5050";
    c.link = "10.0.0.1:5061";
    c.version = "0.1.0";
    c.cluster_id = (ProtobufCBinaryData){.len = 16, .data = (uint8_t *)cluster16};
    c.seed = (Conclave__Log__Config *)seed;
    MAKE_END(leader_started);
}

struct made make_leader(uint64_t term, const char *cluster16) {
    Conclave__Log__Config newest = CONCLAVE__LOG__CONFIG__INIT;
    newest.has_level = 1;
    newest.level = level_max();
    return make_leader_seeded(term, cluster16, &newest);
}

struct made make_config(const Conclave__Log__Config *config) {
    return make_config_if(config, NULL);
}

struct made make_config_if(const Conclave__Log__Config *config, const Conclave__Log__Position *changed) {
    MAKE_BEGIN(ConfigSet, CONFIG_SET);
    c.if_changed = (Conclave__Log__Position *)changed;
    c.config = (Conclave__Log__Config *)config;
    MAKE_END(config_set);
}

static struct made subscribe(const char *id, uint64_t failover_ms, uint32_t capabilities, char **roles, size_t count) {
    MAKE_BEGIN(FrameworkSubscribe, FRAMEWORK_SUBSCRIBE);
    c.framework_id = (char *)id;
    c.info = text_bytes("framework info");
    c.has_constraints = count > 1;
    c.constraints = text_bytes("offer constraints");
    c.name = "framework";
    c.user = "nobody";
    c.n_roles = count;
    c.roles = roles;
    c.failover_timeout_ms = failover_ms;
    c.has_capabilities = 1;
    c.capabilities = capabilities;
    MAKE_END(framework_subscribe);
}

struct made make_subscribe(const char *id, uint64_t failover_ms, uint32_t capabilities) {
    char *roles[] = {"*"};
    return subscribe(id, failover_ms, capabilities, roles, 1);
}

struct made make_subscribe_roles(const char *id, char **roles, size_t count) {
    return subscribe(id, 1000, CAP_MULTI_ROLE, roles, count);
}

struct made make_disconnected(uint32_t framework, uint64_t subscribed) {
    MAKE_BEGIN(FrameworkDisconnected, FRAMEWORK_DISCONNECTED);
    c.framework = framework;
    c.subscribed = subscribed;
    MAKE_END(framework_disconnected);
}

struct made make_expire(uint32_t framework, uint64_t since) {
    MAKE_BEGIN(FrameworkExpire, FRAMEWORK_EXPIRE);
    c.framework = framework;
    c.since = since;
    MAKE_END(framework_expire);
}

static char *framework_id_of(uint32_t framework, char ret[32]) {
    (void)snprintf(ret, 32, "30313233-0-%04" PRIu32, framework);
    return ret;
}

struct made make_teardown_of(const char *framework_id) {
    MAKE_BEGIN(FrameworkTeardown, FRAMEWORK_TEARDOWN);
    c.framework_id = (char *)framework_id;
    MAKE_END(framework_teardown);
}

struct made make_teardown(uint32_t framework) {
    char id[32];
    return make_teardown_of(framework_id_of(framework, id));
}

struct made make_sweep(uint32_t framework, uint64_t from) {
    MAKE_BEGIN(FrameworkSweep, FRAMEWORK_SWEEP);
    c.framework = framework;
    c.from = from;
    MAKE_END(framework_sweep);
}

struct made make_suppress(uint32_t framework, const char *role, bool suppressed) {
    MAKE_BEGIN(FrameworkSuppress, FRAMEWORK_SUPPRESS);
    char *roles[] = {(char *)role};
    c.framework = framework;
    c.n_roles = role ? 1 : 0;
    c.roles = roles;
    c.suppressed = suppressed;
    MAKE_END(framework_suppress);
}

char *make_agent_id(uint32_t agent, char ret[MAKE_AGENT_ID]) {
    (void)snprintf(ret, MAKE_AGENT_ID, "30313233-0-S%" PRIu32, agent);
    return ret;
}

static struct made agent_register(const uint8_t uuid[16], struct make_amount total, const char *boot_id) {
    MAKE_BEGIN(AgentRegister, AGENT_REGISTER);
    struct amounts amounts;
    amounts_fill(&amounts, total);
    c.uuid = (ProtobufCBinaryData){.len = 16, .data = (uint8_t *)uuid};
    c.hostname = "host.example";
    c.http = "10.0.0.2:5051";
    c.resources = &amounts.message;
    c.info = text_bytes("agent info");
    c.version = "0.1.0";
    c.boot_id = (char *)boot_id;
    MAKE_END(agent_register);
}

struct made make_agent_uuid(const uint8_t uuid[16], struct make_amount total) {
    return agent_register(uuid, total, NULL);
}

struct made make_agent(uint8_t who, struct make_amount total) {
    return make_agent_boot(who, total, NULL);
}

struct made make_agent_boot(uint8_t who, struct make_amount total, const char *boot_id) {
    uint8_t uuid[16];
    memset(uuid, who, sizeof uuid);
    return agent_register(uuid, total, boot_id);
}

struct made make_returned(uint32_t agent) {
    MAKE_BEGIN(AgentReturned, AGENT_RETURNED);
    c.agent = agent;
    MAKE_END(agent_returned);
}

struct made make_unreachable(uint32_t agent, uint64_t since) {
    MAKE_BEGIN(AgentUnreachable, AGENT_UNREACHABLE);
    c.agent = agent;
    c.since = since;
    MAKE_END(agent_unreachable);
}

struct made make_silent(uint32_t agent, uint64_t since, uint64_t silent_ms) {
    MAKE_BEGIN(AgentSilent, AGENT_SILENT);
    c.agent = agent;
    c.since = since;
    c.silent_ms = silent_ms;
    MAKE_END(agent_silent);
}

struct made make_gone(uint32_t agent) {
    MAKE_BEGIN(AgentGone, AGENT_GONE);
    char id[MAKE_AGENT_ID];
    c.agent_id = make_agent_id(agent, id);
    MAKE_END(agent_gone);
}

struct made make_agent_expire(uint32_t agent, uint64_t since) {
    MAKE_BEGIN(AgentExpire, AGENT_EXPIRE);
    c.agent = agent;
    c.since = since;
    MAKE_END(agent_expire);
}

struct made make_forget(uint32_t agent) {
    MAKE_BEGIN(AgentForget, AGENT_FORGET);
    char id[MAKE_AGENT_ID];
    c.agent_id = make_agent_id(agent, id);
    MAKE_END(agent_forget);
}

struct made make_drain(uint32_t agent, int64_t within_ms) {
    MAKE_BEGIN(AgentDrain, AGENT_DRAIN);
    char id[MAKE_AGENT_ID];
    c.agent_id = make_agent_id(agent, id);
    c.has_within_ms = within_ms >= 0;
    c.within_ms = within_ms >= 0 ? (uint64_t)within_ms : 0;
    MAKE_END(agent_drain);
}

struct made make_undrain(uint32_t agent) {
    MAKE_BEGIN(AgentUndrain, AGENT_UNDRAIN);
    char id[MAKE_AGENT_ID];
    c.agent_id = make_agent_id(agent, id);
    MAKE_END(agent_undrain);
}

struct made make_evict(uint32_t agent, uint64_t evict_ms) {
    MAKE_BEGIN(AgentEvict, AGENT_EVICT);
    c.agent = agent;
    c.evict_ms = evict_ms;
    MAKE_END(agent_evict);
}

struct made make_member_add(const char *peer, uint64_t highest) {
    MAKE_BEGIN(MemberAdd, MEMBER_ADD);
    c.peer = (char *)peer;
    c.http = (char *)"10.0.0.4:5050";
    c.link = (char *)"10.0.0.4:5061";
    c.highest = highest;
    MAKE_END(member_add);
}

struct made make_member_remove(uint64_t id) {
    MAKE_BEGIN(MemberRemove, MEMBER_REMOVE);
    c.id = id;
    MAKE_END(member_remove);
}

struct launch_room {
    Conclave__Log__TaskLaunch message;
    struct amounts amounts;
};

static const char *accept_role = "*";

static const struct make_executor *accept_executor;

void make_executor(const struct make_executor *executor) {
    accept_executor = executor;
}

static void executor_put(Conclave__Log__Operation *operation, Conclave__Log__ExecutorLaunch *room) {
    room->executor_id = (char *)accept_executor->id;
    room->info = (ProtobufCBinaryData){strlen(accept_executor->info), (uint8_t *)accept_executor->info};
    if (accept_executor->resources) room->resources = resources_message_of(accept_executor->resources);
    operation->containers[0]->executor = room;
    operation->containers[0]->n_tasks = operation->n_containers;
    operation->n_containers = 1;
}

void make_role(const char *role) {
    accept_role = role;
}

struct made make_launches(uint32_t framework, uint32_t agent, bool offers_valid, Conclave__Log__TaskLaunch **launches,
                          size_t count) {
    MAKE_BEGIN(Accept, ACCEPT);
    Conclave__Log__Operation operation = CONCLAVE__LOG__OPERATION__INIT, *operations[] = {&operation};
    Conclave__Log__Container *containers = calloc(count + 1, sizeof *containers);
    Conclave__Log__Container **rows = calloc(count + 1, sizeof *rows);
    CHECK(containers && rows);
    for (size_t i = 0; i < count; i++) {
        containers[i] = (Conclave__Log__Container)CONCLAVE__LOG__CONTAINER__INIT;
        containers[i].n_tasks = 1;
        containers[i].tasks = launches + i;
        rows[i] = &containers[i];
    }
    operation.type = 1; /* LAUNCH */
    operation.n_containers = count;
    operation.containers = rows;
    Conclave__Log__ExecutorLaunch executor = CONCLAVE__LOG__EXECUTOR_LAUNCH__INIT;
    if (accept_executor && count) executor_put(&operation, &executor);
    c.framework = framework;
    c.has_agent = agent != 0;
    c.agent = agent;
    c.offers_valid = offers_valid;
    c.role = (char *)accept_role;
    c.n_operations = 1;
    c.operations = operations;
    command.accept = &c;
    struct made made = make_packed(&command);
    if (executor.resources) conclave__log__resources__free_unpacked(executor.resources, NULL);
    free(rows);
    free(containers);
    return made;
}

struct made make_accept_many(uint32_t framework, uint32_t agent, bool offers_valid, const struct make_task *tasks,
                             size_t count) {
    struct launch_room *room = calloc(count ? count : 1, sizeof *room);
    Conclave__Log__TaskLaunch **list = calloc(count ? count : 1, sizeof *list);
    CHECK(room && list);
    for (size_t i = 0; i < count; i++) {
        Conclave__Log__TaskLaunch *m = &room[i].message;
        *m = (Conclave__Log__TaskLaunch)CONCLAVE__LOG__TASK_LAUNCH__INIT;
        amounts_fill(&room[i].amounts, tasks[i].amount);
        m->task_id = (char *)tasks[i].id;
        m->name = "task";
        m->resources = &room[i].amounts.message;
        m->info = text_bytes("task info, opaque to apply");
        m->has_view = 1;
        m->view = text_bytes("task view, opaque to apply");
        m->refusal = (char *)tasks[i].refusal;
        list[i] = m;
    }
    struct made made = make_launches(framework, agent, offers_valid, list, count);
    free(list);
    free(room);
    return made;
}

struct made make_accept(uint32_t framework, uint32_t agent, const char *task_id, struct make_amount amount) {
    struct make_task task = {task_id, amount, NULL};
    return make_accept_many(framework, agent, true, &task, 1);
}

struct made make_kill_of(const char *framework_id, const char *task_id, int64_t grace_ms) {
    MAKE_BEGIN(TaskKill, TASK_KILL);
    c.framework_id = (char *)framework_id;
    c.task_id = (char *)task_id;
    c.has_grace_ms = grace_ms >= 0;
    c.grace_ms = grace_ms >= 0 ? (uint64_t)grace_ms : 0;
    MAKE_END(task_kill);
}

struct made make_kill(uint32_t framework, const char *task_id, int64_t grace_ms) {
    char id[32];
    return make_kill_of(framework_id_of(framework, id), task_id, grace_ms);
}

static Conclave__Log__LaunchId launch_message(struct launch_id launch) {
    Conclave__Log__LaunchId m = CONCLAVE__LOG__LAUNCH_ID__INIT;
    m.index = launch.index;
    m.n = launch.n;
    m.k = launch.k;
    return m;
}

/* The id of the agent in the form that agents send; then text that names the state. */
static ProtobufCBinaryData status_bytes(uint32_t agent, uint32_t state, uint8_t ret[96]) {
    char id[MAKE_AGENT_ID];
    int len = (int)strlen(make_agent_id(agent, id));
    const uint8_t head[] = {0x2a, (uint8_t)(len + 2), 0x0a, (uint8_t)len}; /* agent_id, value */
    memcpy(ret, head, sizeof head);
    int more = snprintf((char *)ret + sizeof head, 96 - sizeof head, "%sstatus %s", id, task_state_name(state));
    return (ProtobufCBinaryData){.len = sizeof head + (size_t)more, .data = ret};
}

struct made make_report_uuid(uint32_t agent, const char *framework_id, const char *task_id, struct launch_id launch,
                             uint32_t state, uint32_t latest, const uint8_t uuid[16]) {
    MAKE_BEGIN(TaskReport, TASK_REPORT);
    Conclave__Log__LaunchId id = launch_message(launch);
    uint8_t status[96];
    c.agent = agent;
    c.framework_id = (char *)framework_id;
    c.task_id = (char *)task_id;
    c.launch = &id;
    c.state = state;
    c.latest_state = latest;
    c.uuid = (ProtobufCBinaryData){.len = 16, .data = (uint8_t *)uuid};
    c.status = status_bytes(agent, state, status);
    c.has_healthy = state == TASK_RUNNING;
    c.healthy = uuid[0] % 2 == 0;
    MAKE_END(task_report);
}

struct made make_report(uint32_t agent, const char *framework_id, const char *task_id, struct launch_id launch,
                        uint32_t state, uint32_t latest, uint8_t uuid) {
    uint8_t bytes[16];
    memset(bytes, uuid, sizeof bytes);
    return make_report_uuid(agent, framework_id, task_id, launch, state, latest, bytes);
}

struct made make_acknowledge_uuid(uint32_t framework, const char *task_id, const uint8_t uuid[16]) {
    MAKE_BEGIN(TaskAcknowledge, TASK_ACKNOWLEDGE);
    c.framework = framework;
    c.task_id = (char *)task_id;
    c.uuid = (ProtobufCBinaryData){.len = 16, .data = (uint8_t *)uuid};
    MAKE_END(task_acknowledge);
}

struct made make_acknowledge(uint32_t framework, const char *task_id, uint8_t uuid) {
    uint8_t bytes[16];
    memset(bytes, uuid, sizeof bytes);
    return make_acknowledge_uuid(framework, task_id, bytes);
}

struct made make_vanished(uint32_t agent, const char *framework_id, const char *task_id, struct launch_id launch) {
    MAKE_BEGIN(TaskVanished, TASK_VANISHED);
    Conclave__Log__LaunchId id = launch_message(launch);
    c.agent = agent;
    c.framework_id = (char *)framework_id;
    c.task_id = (char *)task_id;
    c.launch = &id;
    MAKE_END(task_vanished);
}
