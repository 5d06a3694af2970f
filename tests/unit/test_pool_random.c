/* SPDX-License-Identifier: Apache-2.0
 * Batches, gangs, services, frameworks and quotas come and go at random, and the rig judges each tick. Then nothing
 * changes any more, and evictions must come to an end. The arguments are the first seed and the number of seeds. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "batch_rig.h"

#define AGENTS 4
#define STEPS  40

static const char *const roles[] = {"*", "a", "a/x", "a/y", "b"};
static uint64_t first_seed = 1, seeds = 10;
static struct batch_rig b;
static struct rng rng;

static unsigned below(unsigned bound) {
    return (unsigned)rng_below(&rng, bound);
}

static const char *any_role(void) {
    return roles[below(sizeof roles / sizeof *roles)];
}

static void batch_add(void) {
    static const char *const commands[] = {"ever", "ever", "300", "1500", "exit"};
    char members[256], count[64];
    bool gang = below(3) == 0;
    const char *command = commands[below(5)], *limit = below(3) ? "" : ",'time_limit_ms':5000";
    unsigned cpus = 1 + below(3), mem = 100 + 3000 * below(3), priority = below(3), tasks = 2 + below(gang ? 4 : 12);
    (void)snprintf(count, sizeof count, gang ? "'gang':%u" : "'array':[{'first':1,'last':%u}]", tasks);
    (void)snprintf(members, sizeof members,
                   "'spec':{'command':'%s','resources':'cpus:%u;mem:%u','port_names':['p']},'priority':%u,%s%s",
                   command, cpus, mem, priority, count, limit);
    (void)batch_rig_put(&b, any_role(), members);
}

static void batch_steer(void) {
    static const char *const changes[] = {"cancel", "hold", "release", "retry", "remove"};
    char *what = (char *)changes[below(5)];
    (void)RIG_DO(&b.rig, batch_change, .batch = 1 + below(12), .what = what);
}

static void quota_set(void) {
    char guarantee[32], limit[32];
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    unsigned cpus = 1 + below(8);
    (void)snprintf(guarantee, sizeof guarantee, "cpus:%u%s", cpus, below(2) ? ";mem:15000" : "");
    (void)snprintf(limit, sizeof limit, "cpus:%u", cpus + below(4));
    terms.role = (char *)any_role();
    terms.guarantee = below(5) ? guarantee : (char *)"";
    terms.limit = below(3) ? (char *)"" : limit;
    (void)RIG_DO(&b.rig, role_set, .n_roles = 1, .roles = &list, .has_force = true, .force = true);
    rig_tick(&b.rig); /* A player must not launch on an offer that a lower limit takes back. */
}

static void player_add(void) {
    struct player like = {.role = any_role(), .task.mem = 128, .refuse_ms = 500};
    like.task.cpus = 1 + below(2);
    like.tasks_max = 1 + below(4);
    like.borrows = below(2);
    (void)players_add(&b.players, like);
}

static void step(void) {
    unsigned kind = below(16);
    if (kind < 6) batch_add();
    if (kind == 6 || kind == 7) batch_steer();
    if (kind >= 8 && kind < 11) quota_set();
    if (kind == 11) player_add();
    if (kind == 12) (void)rig_put(&b.rig, "web", below(4), "{'command':'v1','resources':'cpus:2;mem:128'}");
    if (kind == 13) b.rig.silent = below(AGENTS + 1);
    if (kind == 14) b.broken = below(2 * AGENTS);
    batch_rig_run(&b, below(800));
}

static uint64_t evictions(void) {
    uint64_t sum = 0;
    for (const struct task *task = NULL; (task = state_task_next(b.rig.w.state, task ? task->number : 0));)
        sum += task->evicted;
    return sum;
}

static bool comes_to_rest(void) {
    for (unsigned round = 0; round < 12; round++) {
        uint64_t before = evictions();
        batch_rig_run(&b, 45 * SECOND);
        if (evictions() == before) return true;
    }
    return false;
}

static void evictions_end_when_nothing_changes(void **unused) {
    (void)unused;
    uint64_t sum = 0;
    for (uint64_t seed = first_seed; seed < first_seed + seeds; seed++) {
        print_message("seed %llu\n", (unsigned long long)seed);
        rng_seed(&rng, seed);
        batch_rig_open(&b, AGENTS, 4);
        for (unsigned i = 0; i < STEPS; i++)
            step();
        assert_true(comes_to_rest());
        sum += evictions();
        batch_rig_close(&b);
    }
    assert_true(seeds == 1 || sum > seeds);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(evictions_end_when_nothing_changes)};
    if (argc == 3) first_seed = strtoull(argv[1], NULL, 10), seeds = strtoull(argv[2], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
