/* SPDX-License-Identifier: Apache-2.0 */
#include "stock.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "stock_random.h"
#include "wire/resources_operation.h"

#define RELEASES_MAX 600u

static char *const roles[FRAMEWORKS_MAX] = {"t/a", "t", "t/a"};

static uint32_t below(void *rng, uint32_t n) {
    return (uint32_t)rng_below(rng, n);
}

void stock_new(struct cluster *c) {
    if (c->cfg.mode != MODE_TASKS || (c->cfg.seed % 3 != 2 && c->cfg.seed % 12 != 1)) return;
    c->world->stock = calloc(1, sizeof *c->world->stock);
    CHECK(c->world->stock != NULL);
    c->world->stock->batch = command_batch_new();
}

char *stock_role(const struct world *w, unsigned framework) {
    return quotas_role(w->c, framework) != NULL || w->stock == NULL ? quotas_role(w->c, framework) : roles[framework];
}

/* ---- frameworks ---- */

size_t stock_operations(struct world *w, const struct deed *like, const struct resources *offered, struct arena *arena,
                        Mesos__V1__Offer__Operation *ret[DEEDS_A_CALL]) {
    struct draw draw = {.below = below, .ctx = &w->c->rng};
    struct resources left = {0};
    size_t count = 0;
    if (w->stock == NULL || below(draw.ctx, 2) == 0) return 0;
    resources_copy(&left, offered);
    for (unsigned i = 0; i < 6 && count < DEEDS_A_CALL && w->stock->deed_count < DEEDS_MAX; i++) {
        struct deed *d = &w->stock->deeds[w->stock->deed_count];
        *d = *like;
        uint32_t type = stock_draw_conversion(&draw, &left, stock_role(w, d->framework), &d->from, &d->to);
        if (type == 0 || resources_sub(&left, &d->from) != 0) continue;
        (void)resources_add(&left, &d->to);
        snprintf(d->id, sizeof d->id, "%u", w->stock->deed_count++);
        Mesos__V1__Offer__Operation *op = conversion_to_mesos(type, &d->from, &d->to, NULL, arena);
        CHECK(op != NULL);
        op->id = ARENA_MESSAGE(arena, Mesos__V1__OperationID, MESOS__V1__OPERATION_ID__INIT);
        op->id->value = d->id;
        ret[count++] = op;
    }
    resources_done(&left);
    return count;
}

void stock_task(struct world *w, unsigned framework, const struct resources *offered, struct resources *taken) {
    struct draw draw = {.below = below, .ctx = &w->c->rng};
    struct resources some = {0};
    if (w->stock == NULL || !resources_have_reserved(offered)) return;
    stock_draw_some(&draw, offered, stock_role(w, framework), &some);
    if (!resources_empty(&some)) resources_copy(taken, &some);
    resources_done(&some);
}

struct deed *stock_owed(struct world *w, unsigned framework) {
    for (unsigned i = 0; w->stock != NULL && i < w->stock->deed_count; i++) {
        struct deed *d = &w->stock->deeds[i];
        if (d->framework != framework || d->owed_us == 0 || d->owed_us > w->c->now_us) continue;
        d->owed_us = 0;
        return d;
    }
    return NULL;
}

void stock_excuse(struct world *w, unsigned framework) {
    for (unsigned i = 0; w->stock != NULL && i < w->stock->deed_count; i++)
        if (w->stock->deeds[i].framework == framework) w->stock->deeds[i].excused = true;
}

/* ---- the operator ---- */

static void operate(struct host *leader, const struct agent *agent, uint32_t type, const struct resources *from,
                    const struct resources *to) {
    Conclave__Log__Resources *taken = resources_to_log(from, NULL), *made = resources_to_log(to, NULL);
    Conclave__Log__AgentOperate body = CONCLAVE__LOG__AGENT_OPERATE__INIT;
    Conclave__Log__Command command = CONCLAVE__LOG__COMMAND__INIT;
    body.agent_id = agent->id;
    body.type = type;
    body.from = taken;
    body.to = made;
    command.agent_operate = &body;
    host_command(leader, &command);
    conclave__log__resources__free_unpacked(taken, NULL);
    conclave__log__resources__free_unpacked(made, NULL);
}

void stock_round(struct cluster *c) {
    struct draw draw = {.below = below, .ctx = &c->rng};
    struct host *leader = nemesis_leader(c);
    if (c->world->stock == NULL || leader == NULL) return;
    for (const struct agent *a = NULL; (a = state_agent_next(leader->state, a != NULL ? a->number : 0)) != NULL;) {
        struct resources from = {0}, to = {0};
        const char *role = below(draw.ctx, 3) == 0 ? "s" : "t"; /* no framework has s */
        uint32_t type = stock_draw_conversion(&draw, agent_stock(a), role, &from, &to);
        if (type != 0) operate(leader, a, type, &from, &to);
        resources_done(&from);
        resources_done(&to);
    }
}

/* Returns whether the agent had anything to release. */
static bool release_some(struct host *leader, const struct agent *agent) {
    bool any = false;
    for (uint32_t i = 0; !agent_given_up(agent) && i < resources_count(&agent->stock); i++) {
        const struct resources_part part = resources_part(&agent->stock, i);
        struct resources to = {0};
        if (part.role == NULL) continue;
        resources_map(&part.alone, part.volume != NULL ? RESOURCES_UNDERLYING : RESOURCES_POPPED, &to);
        operate(leader, agent, part.volume != NULL ? CONVERSION_DESTROY : CONVERSION_UNRESERVE, &part.alone, &to);
        resources_done(&to);
        any = true;
    }
    return any;
}

static bool is_present(const struct world *w, const struct agent *agent) {
    for (unsigned i = 0; i < w->machine_count; i++)
        if (strcmp(work_agent_id(w->machines[i].work), agent->id) == 0) return true;
    return false;
}

void stock_end(struct cluster *c) {
    if (c->world->stock == NULL) return;
    cluster_run(c, 1000); /* calls that are on their way */
    for (unsigned round = 0, any = true; any && !c->red; round++) {
        struct host *leader = nemesis_leader(c);
        any = leader == NULL;
        for (const struct agent *a = NULL; leader && (a = state_agent_next(leader->state, a ? a->number : 0));)
            any |= is_present(c->world, a) && release_some(leader, a);
        if (round == RELEASES_MAX) cluster_red(c, "stock_is_total", "what is reserved cannot be released");
        cluster_run(c, 100);
    }
}
