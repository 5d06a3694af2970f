/* SPDX-License-Identifier: Apache-2.0 */
#include "command_random.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/command.h"
#include "scheduler/state/join_tokens.h"
#include "scheduler/state/voter_goal.h"

#define CLUSTER   "0123456789abcdef"
#define FRAMEWORK 6 /* sizes of the pools */
#define AGENT     4
#define TASK      24

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static const char *const task_ids[TASK] = {"t0",  "t1",  "t2",  "t3",  "t4",  "t5",  "t6",  "t7",
                                           "t8",  "t9",  "t10", "t11", "t12", "t13", "t14", "t15",
                                           "t16", "t17", "t18", "t19", "t20", "t21", "a/b", ""};

/* One of the newest few frameworks, so that it mostly exists. */
static uint32_t draw_framework(struct draw *draw, const struct state *state) {
    uint32_t last = 0;
    for (const struct framework *f = state_framework_next(state, 0); f; f = state_framework_next(state, f->number))
        last = f->number;
    uint32_t back = below(draw, FRAMEWORK);
    return last > back ? last - back : 1 + back;
}

/* The oldest agent that is out of reach or gone, or NULL. */
static const struct agent *agent_away(const struct state *state) {
    const struct agent *agent = state_agent_next(state, 0);
    while (agent && agent->status == AGENT_ACTIVE)
        agent = state_agent_next(state, agent->number);
    return agent;
}

/* The oldest agent that is drained, or NULL. */
static const struct agent *agent_drained(const struct state *state) {
    const struct agent *agent = state_agent_next(state, 0);
    while (agent && !agent->drained)
        agent = state_agent_next(state, agent->number);
    return agent;
}

/* A drain of the newest agent, with options that fit together. */
static struct made random_drain(struct draw *draw, const struct state *state) {
    Conclave__Log__Command command = CONCLAVE__LOG__COMMAND__INIT;
    Conclave__Log__AgentDrain c = CONCLAVE__LOG__AGENT_DRAIN__INIT;
    c.agent_id = (char *)"none";
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (!agent_given_up(a)) c.agent_id = a->id;
    bool option = below(draw, 4) != 0;
    c.has_within_ms = below(draw, 2) == 0;
    c.has_keep_copies = c.keep_copies = option && !c.has_within_ms;
    c.has_max_grace_ms = c.has_mark_gone = c.mark_gone = option && c.has_within_ms;
    c.max_grace_ms = 500;
    command.agent_drain = &c;
    return make_packed(&command);
}

static const struct task *draw_task(struct draw *draw, const struct state *state) {
    const struct agent *away = below(draw, 4) == 0 ? agent_away(state) : NULL;
    if (away && agent_task_first(away)) return agent_task_first(away); /* its record stays as long as its tasks */
    const struct framework *framework = state_framework(state, draw_framework(draw, state));
    if (!framework) return NULL;
    uint32_t skip = below(draw, 8);
    const struct task *task = framework_task_first(framework);
    while (task && skip-- > 0 && framework_task_after(framework, task))
        task = framework_task_after(framework, task);
    if (task && below(draw, 16) != 0) return task;
    return state_task_by_id(state, framework->number, task_ids[below(draw, TASK)]);
}

/* Likewise of agents, whose numbers go on as some are forgotten. */
static uint32_t draw_agent(struct draw *draw, const struct state *state) {
    uint32_t last = 0;
    for (const struct agent *a = state_agent_next(state, 0); a; a = state_agent_next(state, a->number))
        last = a->number;
    uint32_t back = below(draw, AGENT);
    return last > back ? last - back : 1 + back;
}

static uint64_t agent_since(const struct state *state, uint32_t number) {
    const struct agent *agent = state_agent(state, number);
    return agent ? agent->since : 0;
}

static struct made random_config(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_history_tasks = 1;
    config.history_tasks = below(draw, 12);
    config.has_history_frameworks = 1;
    config.history_frameworks = below(draw, 3);
    config.has_framework_reregister_timeout_ms = below(draw, 2) == 0;
    config.has_agent_forget_ms = 1;
    config.agent_forget_ms = 1000;
    config.framework_reregister_timeout_ms = 999 + below(draw, 100); /* one in a hundred is out of its range */
    static char *names[] = {(char *)"a.example", (char *)"B-2.example.", (char *)"", (char *)"no name"};
    if (below(draw, 4) == 0) { /* one or two of them; some are refused, a single "" empties the list */
        config.http_names = names + below(draw, 3);
        config.n_http_names = 1 + below(draw, 2);
    }
    config.has_offer_timeout_ms = config.history_tasks % 2;
    config.offer_timeout_ms = config.history_tasks * 10000; /* 30,000 is the default */
    const struct config_record *now = state_config(state);
    Conclave__Log__Position changed = CONCLAVE__LOG__POSITION__INIT;
    changed.index = now->changed_index - (now->changed_index > 0 && below(draw, 4) == 0);
    changed.n = now->changed_n;
    return below(draw, 2) ? make_config_if(&config, &changed) : make_config(&config);
}

static struct made random_subscribe(struct draw *draw, const struct state *state) {
    const struct framework *known = state_framework(state, draw_framework(draw, state));
    uint32_t kind = below(draw, 8);
    char id[64];
    snprintf(id, sizeof id, kind == 1 ? "brought-%u" : "30313233-0-%04u", below(draw, 40));
    const char *given = kind < 2 ? id : kind < 6 && known ? known->id : NULL;
    uint32_t capabilities = below(draw, 2) ? CAP_PARTITION_AWARE : 0;
    static char *roles[] = {(char *)"a/b", (char *)"a", (char *)"c/d/e", (char *)"a/f", (char *)"*"};
    if (below(draw, 4) == 0) { /* some of them, of which some are used already */
        uint32_t first = below(draw, 5);
        return make_subscribe_roles(given, roles + first, 1 + below(draw, 5 - first));
    }
    return make_subscribe(given, below(draw, 60), capabilities);
}

static struct made random_framework_end(struct draw *draw, const struct state *state) {
    uint32_t number = draw_framework(draw, state);
    const struct framework *framework = state_framework(state, number);
    if (below(draw, 30) == 0) return make_sweep(number, framework ? framework->sweep_next : 1);
    switch (below(draw, 8)) {
    case 0:
        return make_teardown_of(framework ? framework->id : "nobody");
    case 1:
        return make_suppress(number, below(draw, 2) ? "*" : NULL, below(draw, 2) == 0);
    case 2:
    case 3:
        return make_expire(number, state_leader(state)->index);
    case 4:
    case 5:
        return make_expire(number, framework ? framework->since : 0);
    default:
        return make_disconnected(number, framework ? framework->subscribed : 0);
    }
}

/* The text of a command's field that names a record, mostly one that there is. */
static const char *random_name(struct draw *draw, const struct state *state, const char *field, uint32_t agent,
                               char room[MAKE_AGENT_ID]) {
    const struct framework *framework = state_framework(state, draw_framework(draw, state));
    if (!strcmp(field, "agent_id")) return make_agent_id(agent, room);
    if (!strcmp(field, "framework_id")) return framework ? framework->id : "nobody";
    return task_ids[below(draw, TASK)];
}

/* One of the commands that operators give. Its fields are names, and durations that may be left out. */
static struct made random_operator(struct draw *draw, const struct state *state, uint32_t agent) {
    static const char *const names[] = {
#define OPERATOR_NAME(field, ...) #field,
        OPERATOR_COMMANDS(OPERATOR_NAME)
#undef OPERATOR_NAME
    };
    const char *name = names[below(draw, sizeof names / sizeof *names)];
    Conclave__Log__Command command = CONCLAVE__LOG__COMMAND__INIT;
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(command.base.descriptor, name);
    const ProtobufCMessageDescriptor *type = field->descriptor;
    char id[MAKE_AGENT_ID];
    if (!strcmp(name, "agent_gone")) agent += below(draw, 8); /* rarely one that exists: it is lost for the test */
    ProtobufCMessage *body = calloc(1, type->sizeof_message);
    CHECK(body);
    type->message_init(body);
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &type->fields[i];
        const char *text = f->type == PROTOBUF_C_TYPE_STRING ? random_name(draw, state, f->name, agent, id) : NULL;
        uint64_t ms = below(draw, 3) * 500;
        if (text) memcpy((char *)body + f->offset, &text, sizeof text);
        if (f->type != PROTOBUF_C_TYPE_UINT64) continue;
        memcpy((char *)body + f->offset, &ms, sizeof ms);
        *(protobuf_c_boolean *)((char *)body + f->quantifier_offset) = below(draw, 2) == 0;
    }
    memcpy((char *)&command + field->offset, &body, sizeof body);
    struct made made = make_packed(&command);
    free(body);
    return made;
}

static struct made random_agent(struct draw *draw, const struct state *state) {
    uint32_t number = draw_agent(draw, state);
    const struct agent *away = agent_away(state), *drained = agent_drained(state);
    if (below(draw, 4) == 0) return make_agent_expire(away ? away->number : number, away ? away->since : 1);
    if (drained && below(draw, 8) == 0) return make_evict(drained->number, drained->evict_ms);
    switch (below(draw, 16)) {
    case 0:
        return random_operator(draw, state, drained && below(draw, 2) ? drained->number : number);
    case 1:
        return drained ? make_undrain(drained->number) : random_drain(draw, state);
    case 2:
    case 3:
    case 4:
        return make_unreachable(number, agent_since(state, number) + (below(draw, 8) == 0));
    case 5:
        if (state_config(state)->level >= 3) return make_silent(number, agent_since(state, number), 20000);
        return make_returned(number);
    case 6:
    case 7:
    case 8:
    case 9:
        return make_returned(number);
    default: {
        struct make_amount total = {.cpus = 2 + below(draw, 4),
                                    .mem = 400,
                                    .gpus = below(draw, 2),
                                    .port_begin = 31000,
                                    .port_end = 31000 + below(draw, 9)};
        return make_agent_boot((uint8_t)below(draw, 2 * AGENT), total, below(draw, 3) ? "boot 1" : "boot 2");
    }
    }
}

static struct made random_accept(struct draw *draw, const struct state *state) {
    struct make_task tasks[4];
    uint32_t count = 1 + below(draw, 4);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t port = below(draw, 3) == 0 ? 31000 + below(draw, 10) : 0;
        tasks[i] = (struct make_task){.id = task_ids[below(draw, TASK)],
                                      .amount = {.cpus = 0.25 * below(draw, 4),
                                                 .mem = 16 * below(draw, 3),
                                                 .port_begin = port,
                                                 .port_end = port + below(draw, 3)},
                                      .refusal = below(draw, 12) == 0 ? "a stateless rule" : NULL};
    }
    uint32_t agent = below(draw, AGENT + 2) == 0 ? below(draw, 2) : draw_agent(draw, state);
    uint32_t number = draw_framework(draw, state);
    const struct framework *framework = state_framework(state, number);
    make_role(framework && below(draw, 16) ? framework->roles[below(draw, framework->role_count)] : "a");
    static const struct make_executor executors[] = {{"e", "info", "cpus:0.25"},
                                                     {"e", "info", NULL},
                                                     {"e", "else", "cpus:0.25"},
                                                     {"f", "info", "ports:[31003-31003]"}};
    uint32_t executor = below(draw, 16);
    make_executor(executor >= 12 ? &executors[executor - 12] : NULL);
    struct made made = make_accept_many(number, agent, below(draw, 8) != 0, tasks, count);
    make_executor(NULL);
    make_role("*");
    return made;
}

static struct made random_report(struct draw *draw, const struct state *state, const struct task *task) {
    static const uint32_t states[] = {TASK_RUNNING, TASK_STARTING, TASK_FINISHED, TASK_FAILED,
                                      TASK_KILLED,  TASK_KILLING,  TASK_LOST,     TASK_RUNNING};
    const struct framework *framework = state_framework(state, task->framework);
    struct launch_id launch = task->launch;
    if (below(draw, 16) == 0) launch.k++;
    uint32_t now = below(draw, 64) == 0 ? below(draw, 16) : states[below(draw, 8)];
    uint32_t latest = below(draw, 2) ? now : states[below(draw, 8)];
    uint32_t agent = below(draw, 32) == 0 ? draw_agent(draw, state) : task->agent;
    return make_report(agent, framework->id, task->id, launch, now, latest, (uint8_t)below(draw, 4));
}

static struct made random_task(struct draw *draw, const struct state *state) {
    const struct task *task = draw_task(draw, state);
    if (!task) return make_kill(draw_framework(draw, state), task_ids[below(draw, TASK)], -1);
    const struct framework *framework = state_framework(state, task->framework);
    switch (below(draw, 16)) {
    case 0:
        return make_kill_of(framework->id, task->id, (int64_t)below(draw, 4) - 1);
    case 1:
        return make_vanished(task->agent, framework->id, task->id, task->launch);
    case 2:
    case 3:
    case 4:
    case 5:
    case 6:
        return make_acknowledge_uuid(task->framework, task->id, task->uuid);
    default:
        return random_report(draw, state, task);
    }
}

/* Few masters come and go, by hand or with a token. */
static struct made random_member(struct draw *draw, const struct state *state) {
    static char *const peers[] = {"10.0.0.4:5060", "10.0.0.5:5060", "10.0.0.6:5060"};
    const struct join_token *token = state_join_token_next(state, 0);
    Conclave__Log__MemberAdd member = CONCLAVE__LOG__MEMBER_ADD__INIT;
    uint8_t hash[16] = {(uint8_t)(1 + below(draw, 4))};
    uint64_t number = token ? token->number + below(draw, 2) : 0;
    member.peer = member.http = member.link = peers[below(draw, 3)];
    switch (below(draw, 8)) {
    case 0:
        return make_member_add(member.peer, below(draw, 5));
    case 1:
        return make_member_remove(below(draw, 8));
    case 2:
        if (state_config(state)->level >= VOTER_GOAL_LEVEL && hash[0] == 1)
            return make_packed(COMMAND(voter_goal, .voters = (uint32_t)(number % 6), .masters = 4,
                                       .spread = (uint32_t)(number % 5), .standby = number)
                                   ->message);
        if (state_config(state)->level >= VOTER_GOAL_LEVEL && hash[0] == 2)
            return make_packed(COMMAND(member_pin, .id = 1 + number % 3, .pinned = number % 4 != 3, .peer = member.peer,
                                       .http = member.http, .link = member.link, .has_voters = true, .voters = 4)
                                   ->message);
        return make_packed(COMMAND(join_token_revoke, .id = number)->message);
    case 3:
        if (state_config(state)->level >= MEMBER_REPLACE_LEVEL && hash[0] > 1)
            return make_packed(COMMAND(member_replace, .id = 1 + number % 3, .step = hash[0] - 1u, .peer = member.peer,
                                       .http = member.http, .link = member.link)
                                   ->message);
        return make_packed(COMMAND(member_promoted, .id = token ? token->member : 0)->message);
    case 4:
    case 5:
        return make_packed(COMMAND(member_join, .token = number, .host = {16, hash}, .member = &member)->message);
    default:
        return make_packed(COMMAND(join_token_add, .hash = {16, hash}, .agent = hash[0] == 1,
                                   .expires_wall_ms = below(draw, 8) ? UINT64_MAX : 1)
                               ->message);
    }
}

struct made command_random(struct draw *draw, const struct state *state) {
    draw->cluster_ms += below(draw, 64) == 0 ? 1000 : below(draw, 4); /* after a second agents may be forgotten */
    make_time(draw->cluster_ms - (below(draw, 16) == 0 ? 3 : 0), 1700000000000 + draw->cluster_ms);
    uint32_t kind = below(draw, 128);
    if (kind < 2 || !state_leader(state)->index) return make_leader(state_leader(state)->term + 1, CLUSTER);
    if (kind == 127) return random_member(draw, state);
    if (kind < 3) return random_config(draw, state);
    if (kind < 10) return random_subscribe(draw, state);
    if (kind < 16) return random_framework_end(draw, state);
    if (kind < 30) return random_agent(draw, state);
    if (kind < 60) return random_accept(draw, state);
    return random_task(draw, state);
}
