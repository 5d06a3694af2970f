/* SPDX-License-Identifier: Apache-2.0 */
#include "cmocka_all.h"

#include "planner_rig.h"

#include <stdlib.h>

#include "base/clock.h"
#include "wire/json.h"

struct proposal {
    struct planner_ticket ticket;
    struct made command;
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
        if (e->type == EFFECT_LAUNCH || e->type == EFFECT_KILL)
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

static uint32_t places(void *ctx, uint32_t agent) {
    return linked(ctx, agent) && agent != ((const struct rig *)ctx)->full ? UINT32_MAX : 0;
}

static void rescind(void *ctx, uint32_t agent) {
    struct rig *rig = ctx;
    for (size_t i = rig->book.count; i-- > 0;) {
        if (rig->book.items[i]->agent != agent || rig->book.items[i]->accepting) continue;
        book_end(&rig->book, rig->book.items[i]);
        rig->rescinded++;
    }
}

static bool utc(void *ctx, const char *name, const struct zone **ret) {
    (void)ctx, (void)name;
    *ret = NULL;
    return true;
}

static int propose(void *ctx, const struct command *command, struct planner_ticket ticket) {
    struct made made = make_packed(command->message);
    struct proposal proposal = {ticket, {malloc(made.len), made.len}};
    memcpy(proposal.command.data, made.data, made.len);
    return buf_append(&((struct rig *)ctx)->proposed, &proposal, sizeof proposal);
}

static void proposals_commit(struct rig *rig) {
    struct proposal *all = (struct proposal *)rig->proposed.data;
    size_t count = rig->proposed.len / sizeof *all;
    for (size_t i = 0; i < count; i++) {
        (void)rig_apply(rig, all[i].command);
        planner_settle(rig->planner, &rig->book, all[i].ticket, rig->w.outcome, rig->now_ms);
    }
    for (size_t i = 0; i < count; i++) {
        if (rig->forgetful) (void)rig_apply(rig, all[i].command);
        free(all[i].command.data);
    }
    buf_clear(&rig->proposed);
    if (!rig->forgetful || count == 0) return;
    planner_free(rig->planner);
    rig->planner = planner_new();
}

static void tick(struct rig *rig) {
    const struct planner_view view = {.state = rig->w.state,
                                      .book = &rig->book,
                                      .cluster_ms = rig->now_ms,
                                      .mono_ms = rig->now_ms,
                                      .wall_s = RIG_WALL_S + rig->now_ms / 1000,
                                      .clock_agreed = !rig->clock_wrong,
                                      .ctx = rig,
                                      .linked = linked,
                                      .places = places,
                                      .rescind = rescind,
                                      .zone = utc,
                                      .propose = propose};
    make_time(rig->now_ms, view.wall_s * 1000);
    for (size_t at = 0; at < rig->orders.len; at += sizeof(uint64_t))
        order_obey(rig, state_task(rig->w.state, load_u64(rig->orders.data + at)));
    buf_clear(&rig->orders);
    for (bool more = true; more;) {
        uint64_t begun_us = clock_cpu_us();
        more = planner_run(rig->planner, &view);
        longest_note(&rig->piece_us_max, begun_us);
        proposals_commit(rig);
    }
}

void rig_run(struct rig *rig, uint64_t ms) {
    for (uint64_t end_ms = rig->now_ms + ms; rig->now_ms < end_ms;) {
        rig->now_ms += RIG_TICK_MS;
        tick(rig);
    }
}

void rig_open(struct rig *rig, uint32_t agents, struct make_amount each) {
    *rig = (struct rig){.planner = planner_new(), .now_ms = 1000};
    world_start(&rig->w);
    book_init(&rig->book);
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
    book_done(&rig->book);
    buf_done(&rig->proposed);
    buf_done(&rig->orders);
    world_close(&rig->w);
}
