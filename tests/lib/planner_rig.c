/* SPDX-License-Identifier: Apache-2.0 */
#include "cmocka_all.h"

#include "planner_rig.h"

#include <stdlib.h>

#include "base/clock.h"
#include "pool_judged.h"
#include "pool_oracle.h"
#include "scheduler/state/batches/batches.h"
#include "wire/json.h"

struct proposal {
    struct planner_ticket ticket;
    struct made command;
    uint64_t queue_ticket; /* 0: it is the planner's */
};

static void longest_note(uint64_t *longest_us, uint64_t begun_us) {
    uint64_t us = clock_cpu_us() - begun_us;
    if (us > *longest_us) *longest_us = us;
}

enum outcome_code rig_apply(struct rig *rig, struct made command) {
    uint64_t begun_us = clock_cpu_us();
    enum outcome_code code = world_apply(&rig->w, command);
    longest_note(&rig->apply_us_max, begun_us);
    rig->commands++;
    for (size_t i = 0; i < rig->w.effects.count; i++) {
        const struct effect *e = &rig->w.effects.items[i];
        const struct task *task =
            e->type == EFFECT_LAUNCH || e->type == EFFECT_KILL ? state_task(rig->w.state, e->task) : NULL;
        if (task && !task->in_batch && state_framework(rig->w.state, task->framework)->status != FRAMEWORK_CONNECTED)
            assert_int_equal(buf_append_u64(&rig->orders, e->task), 0);
    }
    if (rig->watch) rig->watch(rig);
    return code;
}

enum outcome_code rig_put(struct rig *rig, const char *name, uint32_t count, const char *json) {
    struct arena arena;
    ProtobufCMessage *spec = NULL;
    arena_init(&arena, 1u << 20);
    char *text = arena_strndup(&arena, json, strlen(json));
    for (char *quote = text; (quote = strchr(quote, '\''));)
        *quote = '"';
    if (json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, strlen(text), &arena, &spec,
                         &rig->w.err))
        fail_msg("%s", rig->w.err.text);
    enum outcome_code code = RIG_DO(rig, service_put, .name = (char *)name, .spec = (Conclave__Services__Spec *)spec,
                                    .has_count = true, .count = count);
    arena_done(&arena);
    return code;
}

/* ---- agents ---- */

void rig_report(struct rig *rig, const struct task *task, uint32_t state) {
    const char *framework = state_framework(rig->w.state, task->framework)->id;
    (void)rig_apply(rig, make_report(task->agent, framework, task->id, task->launch, state, state, (uint8_t)state));
}

void rig_health(struct rig *rig, const struct task *task, bool healthy) {
    uint8_t uuid[16] = {!healthy}; /* make_report_uuid takes the health from the first byte */
    store_u64(uuid + 8, rig->commands);
    (void)rig_apply(rig, make_report_uuid(task->agent, state_framework(rig->w.state, task->framework)->id, task->id,
                                          task->launch, TASK_RUNNING, TASK_RUNNING, uuid));
}

static void order_obey(struct rig *rig, const struct task *task) {
    const struct state *state = rig->w.state;
    if (!task || task->completed || state_agent(state, task->agent)->status != AGENT_ACTIVE) return;
    if (task->kill_wanted) {
        if (task->number != rig->deaf) rig_report(rig, task, TASK_KILLED);
        return;
    }
    const char *command = state_version(state, state_slot_of_task(state, task->number)->version)->parsed->command;
    rig_report(rig, task, TASK_RUNNING);
    if (!strcmp(command, "exit")) rig_report(rig, task, TASK_FAILED);
    if (!strcmp(command, "true")) rig_report(rig, task, TASK_FINISHED);
}

/* ---- the leader ---- */

static bool linked(void *ctx, uint32_t agent) {
    return agent != ((const struct rig *)ctx)->silent;
}

static bool heard(void *ctx, uint32_t agent, uint64_t since_ms) {
    (void)since_ms;
    return linked(ctx, agent) && agent != ((const struct rig *)ctx)->dead;
}

static uint64_t route_mark(void *ctx) {
    return state_applied_index(((const struct rig *)ctx)->w.state);
}

static bool routes_applied(void *ctx, const struct version *version, uint64_t mark) {
    (void)version, (void)mark;
    return !((const struct rig *)ctx)->routes_lag;
}

static uint32_t places(void *ctx, uint32_t agent) {
    const struct rig *rig = ctx;
    if (!linked(ctx, agent) || agent == rig->full) return 0;
    return rig->tasks_max ? rig->tasks_max : UINT32_MAX;
}

static enum answer wanted(void *ctx, uint32_t framework, uint32_t role, const struct agent *agent,
                          const struct resources *free_now) {
    const struct rig *rig = ctx;
    (void)role, (void)agent;
    return !rig->wants || rig->wants(framework, free_now) ? ANSWER_YES : ANSWER_NO;
}

static void rescinded(void *ctx, const struct offer *offer, bool unanswered) {
    struct rig *rig = ctx;
    (void)offer;
    rig->rescinded++;
    rig->unanswered += unanswered;
}

static void applied(struct world *w) {
    struct rig *rig = QUEUE_ENTRY(w, struct rig, w);
    pool_follow(rig->pool, &w->effects);
    planner_follow(rig->planner);
    batch_queue_follow(rig->queue);
}

static bool opens(void *ctx, const struct version *version) {
    (void)version;
    return !((const struct rig *)ctx)->keyless;
}

static bool utc(void *ctx, const char *name, const struct zone **ret) {
    (void)ctx, (void)name;
    *ret = NULL;
    return true;
}

static int proposal_keep(struct rig *rig, const struct command *command, struct proposal proposal) {
    struct made made = make_packed(command->message);
    proposal.command = (struct made){malloc(made.len), made.len};
    memcpy(proposal.command.data, made.data, made.len);
    return buf_append(&rig->proposed, &proposal, sizeof proposal);
}

static int propose(void *ctx, const struct command *command, struct planner_ticket ticket) {
    return proposal_keep(ctx, command, (struct proposal){.ticket = ticket});
}

static int queue_propose(void *ctx, const struct command *command, uint64_t ticket) {
    return proposal_keep(ctx, command, (struct proposal){.queue_ticket = ticket});
}

static bool batch_opens(void *ctx, const struct batch *batch) {
    (void)batch;
    return !((const struct rig *)ctx)->keyless;
}

static void proposals_commit(struct rig *rig) {
    struct proposal *all = (struct proposal *)rig->proposed.data;
    size_t count = rig->proposed.len / sizeof *all;
    for (size_t i = 0; i < count; i++) {
        (void)rig_apply(rig, all[i].command);
        if (all[i].queue_ticket)
            batch_queue_settle(rig->queue, all[i].queue_ticket, rig->w.outcome);
        else
            planner_settle(rig->planner, all[i].ticket, rig->w.outcome);
    }
    for (size_t i = 0; i < count; i++) {
        if (rig->forgetful) (void)rig_apply(rig, all[i].command);
        free(all[i].command.data);
    }
    buf_clear(&rig->proposed);
    if (!rig->forgetful || count == 0) return;
    planner_lead(rig->planner, false);
    batch_queue_lead(rig->queue, true);
    pool_term_ended(rig->pool);
    planner_lead(rig->planner, true);
}

static void links_follow(struct rig *rig) {
    const uint32_t away[] = {rig->silent, rig->full};
    for (size_t i = 0; i < 2; i++) {
        if (rig->away[i] == away[i]) continue;
        pool_agent_changed(rig->pool, rig->away[i]);
        pool_agent_changed(rig->pool, rig->away[i] = away[i]);
    }
}

void pool_offer_wrong(const char *invariant, const char *why) {
    fail_msg("%s: %s", invariant, why);
}

static void all_check(struct rig *rig) {
    struct err *err = &rig->w.err;
    if (pool_check(rig->pool, err) || planner_check(rig->planner, err) || batch_queue_check(rig->queue, err))
        fail_msg("at %llu ms: %s", (unsigned long long)rig->now_ms, err->text);
    if (!pool_oracle_rests(rig->pool, err))
        rig->restless_ms = rig->now_ms;
    else if (rig->now_ms > rig->restless_ms + ORACLE_GRACE_MS)
        fail_msg("at %llu ms: %s", (unsigned long long)rig->now_ms, err->text);
}

void rig_tick(struct rig *rig) {
    const struct planner_now now = {.cluster_ms = rig->now_ms,
                                    .mono_ms = rig->now_ms,
                                    .wall_s = (uint64_t)(RIG_WALL_S + rig->clock_ahead_s) + rig->now_ms / 1000,
                                    .clock_agreed = !rig->clock_wrong};
    make_time(rig->now_ms, now.wall_s * 1000);
    pool_time(rig->pool, rig->now_ms);
    planner_time(rig->planner, &now);
    batch_queue_time(rig->queue, rig->now_ms, now.wall_s * 1000);
    links_follow(rig);
    for (size_t at = 0; at < rig->orders.len; at += sizeof(uint64_t))
        order_obey(rig, state_task(rig->w.state, load_u64(rig->orders.data + at)));
    buf_clear(&rig->orders);
    uint64_t grants = batch_queue_grants(rig->queue);
    while (planner_busy(rig->planner) || batch_queue_busy(rig->queue) || pool_busy(rig->pool)) {
        uint64_t begun_us = clock_cpu_us();
        if (planner_busy(rig->planner))
            planner_run(rig->planner);
        else if (batch_queue_busy(rig->queue))
            batch_queue_run(rig->queue);
        else
            pool_run(rig->pool);
        batch_queue_flush(rig->queue);
        longest_note(&rig->piece_us_max, begun_us);
        if (rig->proposed.len / sizeof(struct proposal) <
                (state_batch_count(rig->w.state) > 0 ? QUEUE_COMMANDS_MAX : PLANNER_UNDER_WAY_MAX) &&
            batch_queue_grants(rig->queue) < grants + QUEUE_STARTS_MAX)
            continue;
        proposals_commit(rig);
        grants = batch_queue_grants(rig->queue);
    }
    if (rig->w.checked) all_check(rig);
    proposals_commit(rig);
}

void rig_run(struct rig *rig, uint64_t ms) {
    for (uint64_t end_ms = rig->now_ms + ms; rig->now_ms < end_ms;) {
        rig->now_ms += RIG_TICK_MS;
        rig_tick(rig);
    }
}

void rig_port_fact(struct rig *rig, const struct task *task, enum port_fact fact) {
    Mesos__V1__Label label = MESOS__V1__LABEL__INIT, *list[] = {&label};
    Mesos__V1__Labels labels = MESOS__V1__LABELS__INIT;
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    uint8_t uuid[16] = {97}, packed[256];
    store_u64(uuid + 8, rig->commands);
    label.key = (char *)(fact == PORT_FACTS ? "other" : port_fact_label(fact));
    label.value = (char *)"1";
    labels.labels = list;
    labels.n_labels = 1;
    id.value = task->id;
    status.task_id = &id;
    status.state = MESOS__V1__TASK_STATE__TASK_RUNNING;
    status.labels = &labels;
    launch.index = task->launch.index;
    launch.n = task->launch.n;
    launch.k = task->launch.k;
    const ProtobufCBinaryData bytes = {protobuf_c_message_pack(&status.base, packed), packed};
    (void)RIG_DO(rig, task_report, .agent = task->agent,
                 .framework_id = state_framework(rig->w.state, task->framework)->id, .task_id = task->id,
                 .launch = &launch, .state = TASK_RUNNING, .latest_state = TASK_RUNNING, .uuid = {sizeof uuid, uuid},
                 .status = bytes, .has_healthy = true, .healthy = true);
}

void rig_open(struct rig *rig, uint32_t agents, struct make_amount each) {
    make_time(1000, 1000);
    rig_open_with(rig, make_leader(1, WORLD_CLUSTER), agents, each);
}

void rig_open_with(struct rig *rig, struct made leader, uint32_t agents, struct make_amount each) {
    *rig = (struct rig){.now_ms = 1000};
    world_open(&rig->w);
    assert_int_equal(world_apply(&rig->w, leader), OUTCOME_OK);
    rig->pool = pool_new(&(struct pool_view){
        .state = rig->w.state, .ctx = rig, .max_tasks = places, .wanted = wanted, .rescinded = rescinded});
    rig->planner = planner_new(&(struct planner_view){.state = rig->w.state,
                                                      .pool = rig->pool,
                                                      .ctx = rig,
                                                      .linked = linked,
                                                      .heard = heard,
                                                      .places = places,
                                                      .route_mark = route_mark,
                                                      .routes_applied = routes_applied,
                                                      .zone = utc,
                                                      .opens = opens,
                                                      .propose = propose});
    rig->queue = batch_queue_new(&(struct batch_queue_view){
        .state = rig->w.state, .pool = rig->pool, .ctx = rig, .opens = batch_opens, .propose = queue_propose});
    batch_queue_lead(rig->queue, true);
    rig->w.applied = applied;
    pool_time(rig->pool, rig->now_ms);
    planner_lead(rig->planner, true);
    buf_init(&rig->proposed, 1u << 24);
    buf_init(&rig->orders, 1u << 24);
    rig->w.checked = agents < 10;
    for (uint32_t i = 1; i <= agents; i++) {
        uint8_t uuid[16] = {0};
        store_u32(uuid, i);
        assert_int_equal(world_apply(&rig->w, make_agent_uuid(uuid, each)), OUTCOME_OK);
    }
}

void rig_close(struct rig *rig) {
    planner_free(rig->planner);
    batch_queue_free(rig->queue);
    pool_free(rig->pool);
    buf_done(&rig->proposed);
    buf_done(&rig->orders);
    world_close(&rig->w);
}
