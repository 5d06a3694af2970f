/* SPDX-License-Identifier: Apache-2.0
 * pool_bench [AGENTS]: the pool alone, at this size and at a tenth of it, with 20 tasks for each agent and a framework
 * for 25 agents. It prints the CPU time of an event, which should not grow with the cluster, and of the longest piece
 * of work, which should stay below 10 ms. */
#include "cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "pool_players.h"

#define SECOND UINT64_C(1000)

static const struct make_amount machine = {.cpus = 20, .mem = 64000, .port_begin = 31000, .port_end = 32000};
static struct rig rig;
static struct players all;

static void measure(const char *what, uint64_t ms) {
    uint64_t first = pool_next_offer(rig.pool);
    all.pool_us = rig.piece_us_max = 0;
    players_run(&all, ms);
    uint64_t offers = pool_next_offer(rig.pool) - first;
    printf("  %-46s %8.0f offers, %6.2f us each; in all %7.1f ms; longest piece %5.2f ms\n", what, (double)offers,
           offers ? (double)all.pool_us / (double)offers : 0, (double)all.pool_us / 1000,
           (double)rig.piece_us_max / 1000);
}

static void begin(uint32_t agents, struct player like) {
    static const char *const roles[] = {"a", "b", "c", "d", "e/f", "e/g", "e/h", "e"};
    rig_open(&rig, agents, machine);
    players_open(&all, &rig, 1);
    for (uint32_t i = 0; i < agents / 25; i++) {
        like.role = roles[i % (sizeof roles / sizeof *roles)];
        (void)players_add(&all, like);
    }
}

static void end(void) {
    uint64_t begun_us = clock_cpu_us();
    planner_lead(rig.planner, false);
    pool_term_ended(rig.pool);
    printf("  %-46s %.2f ms\n", "the end of the term", (double)(clock_cpu_us() - begun_us) / 1000);
    players_close(&all);
    rig_close(&rig);
}

static void sizes(uint32_t agents) {
    printf("%u agents, %u frameworks\n", agents, agents / 25);
    begin(agents, (struct player){.refuse_ms = 5 * SECOND});
    measure("a new leader offers a free cluster", SECOND);
    measure("all decline for 5 s", 20 * SECOND);
    for (const struct framework *f = NULL; (f = state_framework_next(rig.w.state, f ? f->number : 0));)
        (void)world_apply(&rig.w, make_suppress(f->number, NULL, true));
    players_run(&all, 20 * SECOND);
    measure("all are suppressed, for 10 s", 10 * SECOND);
    end();
    uint64_t span_ms = (uint64_t)agents * 20 * SECOND / 500; /* so that 500 tasks end each second */
    begin(agents, (struct player){
                      .task = {.cpus = 1, .mem = 128}, .run_ms = 1, .run_more_ms = span_ms, .refuse_ms = 5 * SECOND});
    measure("all are hungry, and fill the cluster", SECOND);
    measure("500 tasks end each second", 20 * SECOND);
    end();
}

int main(int argc, char **argv) {
    uint32_t agents = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 50000;
    sizes(agents / 10);
    sizes(agents);
    return 0;
}
