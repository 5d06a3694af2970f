/* SPDX-License-Identifier: Apache-2.0 */
#include "cmocka_all.h"

#include "pool_players.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"

struct ending {
    struct ranked due;
    uint64_t task;
};

void players_open(struct players *all, struct rig *rig, uint64_t seed) {
    *all = (struct players){.rig = rig};
    slab_init(&all->by_number, sizeof(struct player));
    rng_seed(&all->rng, seed);
}

void players_close(struct players *all) {
    for (struct ranked *first; (first = ranking_from(&all->ends, 0));) {
        ranking_remove(&all->ends, first);
        free(RANKED_ENTRY(first, struct ending, due));
    }
    slab_done(&all->by_number);
}

static Conclave__Log__Command *unpacked(struct made made) {
    return conclave__log__command__unpack(NULL, made.len, made.data);
}

static struct made repacked(Conclave__Log__Command *command) {
    struct made made = make_packed(command);
    conclave__log__command__free_unpacked(command, NULL);
    return made;
}

static struct made revocable_made(struct made accept) {
    Conclave__Log__Command *command = unpacked(accept);
    Conclave__Log__TaskLaunch *launch = command->accept->operations[0]->containers[0]->tasks[0];
    launch->has_revocable = launch->revocable = true;
    return repacked(command);
}

struct player *players_add(struct players *all, struct player like) {
    struct world *w = &all->rig->w;
    char *roles[] = {(char *)(like.role ? like.role : "*")};
    Conclave__Log__Command *command = unpacked(make_subscribe_roles(NULL, roles, 1));
    if (like.borrows) command->framework_subscribe->capabilities |= CAP_REVOCABLE_RESOURCES;
    assert_int_equal(world_apply(w, repacked(command)), OUTCOME_OK);
    struct player *made = slab_put(&all->by_number, w->outcome->framework);
    *made = like;
    made->role = roles[0];
    made->number = w->outcome->framework;
    made->offered_ms = all->rig->now_ms;
    pool_subscribed(all->rig->pool, made->number);
    return made;
}

static bool task_launch(struct players *all, struct player *p, const struct offer *offer, struct resources *rest) {
    struct world *w = &all->rig->w;
    char id[24];
    if ((double)resources_amount(rest, "cpus") < p->task.cpus * 1000 ||
        (double)resources_amount(rest, "mem") < p->task.mem * 1000 || (p->tasks_max && p->running >= p->tasks_max))
        return false;
    (void)snprintf(id, sizeof id, "t%" PRIu64, all->next_task++);
    make_role(p->role);
    struct made accept = make_accept(p->number, offer->agent, id, p->task);
    assert_int_equal(world_apply(w, offer->revocable ? revocable_made(accept) : accept), OUTCOME_OK);
    make_role("*");
    assert_true(w->outcome->tasks[0].launched);
    const struct task *task = state_task(w->state, w->outcome->tasks[0].task);
    struct resources taken = task_resources(task);
    assert_int_equal(resources_sub(rest, &taken), 0);
    resources_done(&taken);
    p->running++;
    p->launched++;
    if (!p->run_ms) return true;
    struct ending *end = calloc(1, sizeof *end);
    end->task = task->number;
    ranking_put(&all->ends, &end->due, all->rig->now_ms + p->run_ms + rng_below(&all->rng, p->run_more_ms + 1));
    return true;
}

static void offer_answer(struct players *all, struct player *p, struct offer *offer) {
    struct pool *pool = all->rig->pool;
    struct resources rest = {0};
    uint32_t launched = 0;
    uint64_t waited_ms = all->rig->now_ms - p->offered_ms;
    if (waited_ms > p->longest_wait_ms) p->longest_wait_ms = waited_ms;
    p->offered_ms = all->rig->now_ms;
    p->offers++;
    if (p->mute) return;
    pool_answered(pool, p->number);
    resources_copy(&rest, &offer->resources);
    while (p->task.cpus > 0 && (!p->per_offer || launched < p->per_offer) && task_launch(all, p, offer, &rest))
        launched++;
    if (launched) {
        pool_accepting(pool, offer);
        pool_refuse_rest(pool, offer, &rest, p->refuse_ms);
        pool_accepted(pool, offer, true);
    } else {
        pool_declined(pool, offer, p->refuse_ms);
    }
    resources_done(&rest);
}

static void tasks_end(struct players *all) {
    struct world *w = &all->rig->w;
    for (struct ranked *first; (first = ranking_from(&all->ends, 0)) && first->key <= all->rig->now_ms;) {
        struct ending *end = RANKED_ENTRY(first, struct ending, due);
        const struct task *task = state_task(w->state, end->task);
        ((struct player *)slab_get(&all->by_number, task->framework))->running--;
        assert_int_equal(world_report(w, task, TASK_FINISHED, TASK_FINISHED, 1), OUTCOME_OK);
        assert_int_equal(world_ack(w, task, 1), OUTCOME_OK);
        ranking_remove(&all->ends, first);
        free(end);
    }
}

void players_run(struct players *all, uint64_t ms) {
    struct rig *rig = all->rig;
    for (uint64_t end_ms = rig->now_ms + ms; rig->now_ms < end_ms;) {
        for (struct offer *offer; (offer = pool_offer_from(rig->pool, all->next_offer));) {
            struct player *p = slab_get(&all->by_number, offer->framework);
            all->next_offer = offer->number + 1;
            if (p) offer_answer(all, p, offer);
        }
        tasks_end(all);
        uint64_t begun_us = clock_cpu_us();
        rig_run(rig, RIG_TICK_MS);
        all->pool_us += clock_cpu_us() - begun_us;
    }
}

struct offer *offer_held(const struct rig *rig, uint32_t framework) {
    struct offer *offer = pool_offer_from(rig->pool, 0);
    while (offer && offer->framework != framework)
        offer = pool_offer_from(rig->pool, offer->number + 1);
    return offer;
}

double cpus_part(const struct rig *rig, uint32_t framework) {
    int64_t total = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(rig->w.state, a ? a->number : 0));)
        total += resources_amount(&a->total, "cpus");
    return (double)resources_amount(&state_framework(rig->w.state, framework)->used, "cpus") / (double)total;
}
