/* SPDX-License-Identifier: Apache-2.0 */
#include "stock_random.h"

#include <stdio.h>

#include "base/check.h"
#include "scheduler/state/command.h"
#include "scheduler/state/stock.h"
#include "volume_random.h"

#define MAKE(...)       make_packed(COMMAND(__VA_ARGS__)->message)
#define ONE_OF(choices) ((char *)(choices)[below(draw, sizeof(choices) / sizeof *(choices))])
#define OPERATIONS      3 /* of one ACCEPT */

static char *roles[] = {(char *)"eng", (char *)"eng/db", (char *)"ads"};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static const struct agent *agent_draw(struct draw *draw, const struct state *state) {
    const struct agent *chosen = NULL;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (a->uuid[15] == 0xEE &&
            (!chosen || chosen->status != AGENT_ACTIVE || (a->status == AGENT_ACTIVE && below(draw, 2))))
            chosen = a;
    return chosen;
}

static const struct framework *framework_find(const struct state *state) {
    const struct framework *f = NULL;
    while ((f = state_framework_next(state, f ? f->number : 0)))
        if (f->status == FRAMEWORK_CONNECTED && framework_role(f, roles[0]) >= 0) break;
    return f;
}

/* An agent may come back with other static reservations, or with less than is reserved on it. */
static struct made random_register(struct draw *draw, const struct state *state) {
    static const char *const totals[] = {"cpus:8;mem:4096;disk:2048;ports:[31000-31020]",
                                         "cpus:6;cpus(eng):2;mem:4096;disk:1024;disk(ads):1024;ports:[31000-31020]",
                                         "cpus:8;mem:4096;disk:2048;ports:[31000-31020]", "cpus:1;mem:256;disk:64"};
    uint8_t uuid[16] = {(uint8_t)below(draw, 3), (uint8_t)(state_applied_index(state) / 1000), [15] = 0xEE};
    struct resources total;
    CHECK(resources_parse_reserved(ONE_OF(totals), &total, NULL) == 0);
    Conclave__Log__Resources *m = resources_to_log(&total, NULL);
    struct made made = MAKE(agent_register, .uuid = {16, uuid}, .hostname = (char *)"h", .http = (char *)"h:1",
                            .resources = m, .info = {0, uuid}, .version = (char *)"1");
    conclave__log__resources__free_unpacked(m, NULL);
    resources_done(&total);
    return made;
}

/* Mostly what is free, and sometimes what tasks hold too. */
static void pool_draw(struct draw *draw, const struct agent *agent, struct resources *ret) {
    resources_copy(ret, agent_stock(agent));
    if (below(draw, 4)) resources_remain(ret, &agent->used);
}

static struct made random_operate(struct draw *draw, const struct agent *agent) {
    struct resources pool = {0}, from = {0}, to = {0};
    pool_draw(draw, agent, &pool);
    uint32_t type = stock_draw_conversion(draw, &pool, ONE_OF(roles), &from, &to);
    Conclave__Log__Resources *taken = resources_to_log(&from, NULL), *given = resources_to_log(&to, NULL);
    struct made made = MAKE(agent_operate, .agent_id = agent->id, .type = below(draw, 16) ? type : below(draw, 13),
                            .from = taken, .to = given);
    conclave__log__resources__free_unpacked(taken, NULL);
    conclave__log__resources__free_unpacked(given, NULL);
    resources_done(&pool), resources_done(&from), resources_done(&to);
    return made;
}

struct step {
    Conclave__Log__Operation operation;
    Conclave__Log__Container container, *containers[1];
    Conclave__Log__TaskLaunch launch, *launches[1];
    char id[16];
};

static void step_draw(struct draw *draw, struct resources *pool, const char *role, struct step *s) {
    struct resources from = {0}, to = {0};
    *s = (struct step){CONCLAVE__LOG__OPERATION__INIT,
                       CONCLAVE__LOG__CONTAINER__INIT,
                       {&s->container},
                       CONCLAVE__LOG__TASK_LAUNCH__INIT,
                       {&s->launch},
                       ""};
    (void)snprintf(s->id, sizeof s->id, "s%u", below(draw, 24));
    s->operation.type = below(draw, 4) ? stock_draw_conversion(draw, pool, role, &from, &to) : 0;
    if (s->operation.type) {
        s->operation.id = below(draw, 2) ? s->id : NULL;
        s->operation.from = resources_to_log(&from, NULL);
        s->operation.to = resources_to_log(&to, NULL);
    } else {
        resources_done(&from);
        stock_draw_some(draw, pool, below(draw, 8) ? role : ONE_OF(roles), &from);
        s->operation.type = 1; /* LAUNCH */
        s->operation.containers = s->containers;
        s->operation.n_containers = s->container.n_tasks = 1;
        s->container.tasks = s->launches;
        s->launch.task_id = s->launch.name = s->id;
        s->launch.resources = resources_to_log(&from, NULL);
        s->launch.info = (ProtobufCBinaryData){1, (uint8_t *)s->id};
    }
    if (below(draw, 8)) resources_remain(pool, &from);
    (void)resources_add(pool, &to);
    resources_done(&from), resources_done(&to);
}

static struct made random_accept(struct draw *draw, const struct framework *f, const struct agent *agent) {
    struct step steps[OPERATIONS];
    Conclave__Log__Operation *list[OPERATIONS];
    struct resources pool = {0};
    char *role = ONE_OF(roles);
    size_t count = 1 + below(draw, OPERATIONS);
    pool_draw(draw, agent, &pool);
    for (size_t i = 0; i < count; i++) {
        step_draw(draw, &pool, role, &steps[i]);
        list[i] = &steps[i].operation;
    }
    struct made made =
        MAKE(accept, .framework = f->number, .has_agent = true, .agent = agent->number,
             .offers_valid = below(draw, 16) != 0, .role = role, .operations = list, .n_operations = count);
    for (size_t i = 0; i < count; i++) {
        conclave__log__resources__free_unpacked(steps[i].operation.from, NULL);
        conclave__log__resources__free_unpacked(steps[i].operation.to, NULL);
        conclave__log__resources__free_unpacked(steps[i].launch.resources, NULL);
    }
    resources_done(&pool);
    return made;
}

/* Ends a task of the agent, or lets its agent report that a destroyed volume is gone. */
static struct made random_end(struct draw *draw, const struct state *state, const struct agent *agent) {
    const struct task *task = agent_task_first(agent);
    const struct volume *v = NULL;
    while ((v = neighbour_after(state_volumes_of(state, agent), v)) && v->phase != VOLUME_REMOVING)
        continue;
    uint64_t absent = v ? v->number : 0;
    if (!task || (v && below(draw, 2)))
        return MAKE(agent_inventory, .agent = agent->number, .registered = agent->registered,
                    .capabilities = CAPABILITY_KEEPS_VOLUMES, .absent = &absent, .n_absent = 1);
    if (task->unacked) return make_acknowledge_uuid(task->framework, task->id, task->uuid);
    return make_report(task->agent, state_framework(state, task->framework)->id, task->id, task->launch, TASK_FINISHED,
                       TASK_FINISHED, 0xF0);
}

struct made stock_random(struct draw *draw, const struct state *state) {
    if (!state_leader(state)->index) return make_leader(1, "0123456789abcdef");
    const struct framework *f = framework_find(state);
    const struct agent *agent = agent_draw(draw, state);
    const struct operation_record *o = state_operation_next(state, 0);
    uint32_t kind = below(draw, 64);
    if (kind < 16 || !state_reserves(state)) return volume_random(draw, state);
    if (!f) return make_subscribe_roles(NULL, roles, sizeof roles / sizeof *roles);
    if (!agent || kind == 16 || (agent->status != AGENT_ACTIVE && kind < 32)) return random_register(draw, state);
    if (kind < 22) return random_operate(draw, agent);
    if (kind < 28 && o)
        return MAKE(operation_acknowledge, .framework = o->framework, .id = o->id,
                    .uuid = {kind == 22 ? 15 : 16, (uint8_t *)(uintptr_t)o->uuid});
    return kind < 48 ? random_end(draw, state, agent) : random_accept(draw, f, agent);
}
