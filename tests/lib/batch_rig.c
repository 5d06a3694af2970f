/* SPDX-License-Identifier: Apache-2.0 */
#include "cmocka_all.h"

#include "batch_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/json.h"

struct task_end {
    uint64_t due_ms;
    uint32_t state;
};

void batch_rig_open(struct batch_rig *b, uint32_t agents, double cpus) {
    *b = (struct batch_rig){0};
    rig_open(&b->rig, agents, (struct make_amount){.cpus = cpus, .mem = 16000, .port_begin = 31000, .port_end = 31999});
    players_open(&b->players, &b->rig, 1);
    slab_init(&b->ends, sizeof(struct task_end));
    rig_tick(&b->rig);
}

void batch_rig_close(struct batch_rig *b) {
    slab_done(&b->ends);
    players_close(&b->players);
    rig_close(&b->rig);
}

const struct batch *batch_rig_put(struct batch_rig *b, const char *role, const char *members) {
    struct world *w = &b->rig.w;
    char text[1024];
    struct arena arena;
    ProtobufCMessage *terms = NULL;
    int len = snprintf(text, sizeof text, "{%s}", members);
    for (char *quote = text; (quote = strchr(quote, '\''));)
        *quote = '"';
    arena_init(&arena, 1u << 20);
    if (json_parse_exact(&conclave__batches__terms__descriptor, (uint8_t *)text, (size_t)len, &arena, &terms, &w->err))
        fail_msg("%s", w->err.text);
    if (RIG_DO(&b->rig, batch_put, .terms = (Conclave__Batches__Terms *)terms, .role = (char *)role) != OUTCOME_OK)
        fail_msg("%s", w->outcome->reason);
    arena_done(&arena);
    return state_batch(w->state, w->outcome->batch);
}

void batch_rig_change(struct batch_rig *b, const struct batch *batch, const char *what) {
    assert_int_equal(RIG_DO(&b->rig, batch_change, .batch = batch->number, .what = (char *)what), OUTCOME_OK);
}

void batch_rig_quota(struct batch_rig *b, const char *role, const char *guarantee, const char *limit) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)role;
    terms.guarantee = (char *)guarantee;
    terms.limit = (char *)limit;
    if (RIG_DO(&b->rig, role_set, .n_roles = 1, .roles = &list, .has_force = true, .force = true) > OUTCOME_NO_CHANGE)
        fail_msg("%s", b->rig.w.outcome->reason);
}

static void task_begin(struct batch_rig *b, const struct task *task) {
    const struct batch *batch = batch_attempt_of(b->rig.w.state, task).batch;
    const char *command = batch ? batch->parsed->spec->command : "";
    uint64_t ms = strtoull(command, NULL, 10);
    struct task_end *end = slab_put(&b->ends, task->number);
    *end = (struct task_end){ms ? b->rig.now_ms + ms + rng_below(&b->players.rng, ms) : UINT64_MAX, TASK_FINISHED};
    if (batch && (!strcmp(command, "exit") || task->agent == b->broken)) *end = (struct task_end){0, TASK_FAILED};
    if (batch && b->failing_percent && rng_below(&b->players.rng, 100) < b->failing_percent)
        *end = (struct task_end){0, TASK_FAILED};
    if (batch && b->announces && end->due_ms) rig_report(&b->rig, task, TASK_RUNNING);
}

static void task_finish(struct batch_rig *b, const struct task *task, uint32_t state) {
    struct player *player = slab_get(&b->players.by_number, task->framework);
    rig_report(&b->rig, task, state);
    if (!player) return;
    player->running--;
    assert_int_equal(world_ack(&b->rig.w, task, (uint8_t)state), OUTCOME_OK);
}

static void tasks_run(struct batch_rig *b) {
    const struct state *state = b->rig.w.state;
    const struct task *task;
    struct task_end *end;
    for (; (task = state_task_next(state, b->last_task)); b->last_task = task->number)
        if (task->in_batch || task->revocable) task_begin(b, task);
    for (uint64_t number = 0; (end = slab_next(&b->ends, number, &number)); number++) {
        task = state_task(state, number);
        if (task && task->kill_wanted && end->state != TASK_KILLED)
            *end = (struct task_end){b->rig.now_ms + BATCH_RIG_GRACE_MS, TASK_KILLED};
        if (task && task->holds && b->rig.now_ms < end->due_ms) continue;
        if (task && task->holds) task_finish(b, task, end->state);
        slab_drop(&b->ends, number);
    }
}

void batch_rig_run(struct batch_rig *b, uint64_t ms) {
    for (uint64_t end_ms = b->rig.now_ms + ms; b->rig.now_ms < end_ms;) {
        tasks_run(b);
        players_run(&b->players, RIG_TICK_MS);
    }
}

void batch_rig_await(struct batch_rig *b, const struct batch *batch, uint64_t ms) {
    for (uint64_t end_ms = b->rig.now_ms + ms; batch->launches == 0; batch_rig_run(b, RIG_TICK_MS))
        if (b->rig.now_ms >= end_ms) fail_msg("batch %llu has not started", (unsigned long long)batch->number);
}

uint32_t batch_rig_tasks_on(const struct batch_rig *b, const struct batch *batch, uint32_t agent) {
    uint32_t count = 0;
    for (uint64_t number = 0; (number = bits_next(&batch->tasks, number));)
        count += state_task(b->rig.w.state, number)->agent == agent;
    return count;
}
