/* SPDX-License-Identifier: Apache-2.0
 * Frameworks for a rig (planner_rig.h). They answer their offers at the next tick. Include cmocka_all.h first. */
#ifndef CONCLAVE_TESTS_POOL_PLAYERS_H
#define CONCLAVE_TESTS_POOL_PLAYERS_H

#include "base/ranking.h"
#include "base/rng.h"
#include "base/slab.h"
#include "planner_rig.h"

struct player {
    const char *role;             /* NULL: "*" */
    struct make_amount task;      /* without cpus it declines everything */
    uint32_t tasks_max;           /* at once; 0: any number */
    uint32_t per_offer;           /* the most that it launches of one offer; 0: all that fit */
    uint64_t run_ms, run_more_ms; /* a task runs for the first and a random part of the second; 0: for ever */
    uint64_t refuse_ms;
    bool borrows; /* it has REVOCABLE_RESOURCES. batch_rig.h ends its evicted tasks, so run_ms must be 0 */
    bool mute;    /* it answers nothing */
    /* measured */
    uint32_t number, running;
    uint64_t offers, launched, offered_ms, longest_wait_ms;
};

struct players {
    struct rig *rig;
    struct slab_table by_number;
    struct ranking ends;
    struct rng rng;
    uint64_t next_offer, next_task;
    uint64_t pool_us; /* CPU time of the rig's ticks, without the players' own commands */
};

void players_open(struct players *all, struct rig *rig, uint64_t seed);
void players_close(struct players *all);
/* Subscribes a framework that behaves so. The result lives until players_close. */
struct player *players_add(struct players *all, struct player like);
void players_run(struct players *all, uint64_t ms);

/* Returns the first offer that the framework has not answered, or NULL. */
struct offer *offer_held(const struct rig *rig, uint32_t framework);
/* Returns the part of the cluster's cpus that the framework's tasks use. */
double cpus_part(const struct rig *rig, uint32_t framework);

#endif
