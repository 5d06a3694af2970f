/* SPDX-License-Identifier: Apache-2.0
 * Measures the planner and the state alone: their longest pieces with 100,000 copies, and what a crash loop of 10,000
 * copies costs the log. An argument, a multiple of 1,000, replaces the 100,000 and scales all else, for callgrind. */
#include "cmocka_all.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "planner_rig.h"

#define SPEC(command)                                                                                                  \
    "{'command':'" command "','port_names':['http'],'drain_ms':0,'constraints':['node.attributes.rack != r9'],"        \
    "'update':{'parallelism':0,'monitor_ms':0,'deadline_ms':3600000}}"

static const struct make_amount machine = {.cpus = 16, .mem = 64000, .port_begin = 31000, .port_end = 32000};

static void put_all(struct rig *rig, unsigned services, unsigned copies, const char *spec) {
    char name[32];
    for (unsigned i = 0; i < services; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        CHECK(rig_put(rig, name, copies / services, spec) == OUTCOME_OK);
    }
}

/* Runs until nothing is proposed any more. So many tasks must run then. */
static void measure(struct rig *rig, const char *what, uint64_t running) {
    struct state_counts counts;
    uint64_t first = rig->commands;
    rig->piece_us_max = rig->apply_us_max = 0;
    for (uint64_t before = 0; before != rig->commands;) {
        before = rig->commands;
        rig_run(rig, 1000);
    }
    state_counts(rig->w.state, &counts);
    CHECK(counts.tasks_now[TASK_RUNNING] == running);
    printf("  %-22s %7" PRIu64 " commands; longest piece %5.2f ms of CPU, longest command %5.2f ms\n", what,
           rig->commands - first, (double)rig->piece_us_max / 1000, (double)rig->apply_us_max / 1000);
}

static void pieces(unsigned copies, unsigned services) {
    struct rig rig;
    const unsigned machines = copies / 20;
    printf("%u copies of %u services on %u machines\n", copies, services, machines);
    rig_open(&rig, machines, machine);
    put_all(&rig, services, copies, SPEC("v1"));
    measure(&rig, "start", copies);
    for (uint32_t agent = 1; agent <= machines / 10; agent++)
        (void)rig_apply(&rig, make_unreachable(agent, state_agent(rig.w.state, agent)->since));
    measure(&rig, "a tenth is lost", copies);
    put_all(&rig, services, copies, SPEC("v2"));
    measure(&rig, "update, all at once", copies);
    put_all(&rig, services, 0, SPEC("v2"));
    measure(&rig, "scale to 0", 0);
    put_all(&rig, services, copies, "{'command':'v3','resources':'cpus:100'}");
    measure(&rig, "nothing fits", 0);
    rig_close(&rig);
}

/* Commands are counted. An entry of the log holds one or more, so there are at most as many entries. */
static void crash_loop(unsigned copies) {
    struct rig rig;
    const unsigned seconds = 600;                               /* two rounds of five minutes */
    rig_open(&rig, copies < 1000 ? 10 : copies / 100, machine); /* With fewer than 10, the rig checks every step. */
    put_all(&rig, 100, copies, "{'command':'exit'}");
    rig_run(&rig, 600000);
    uint64_t before = rig.commands;
    rig_run(&rig, seconds * 1000);
    printf("%u copies in a crash loop, with grown delays: %.0f commands a second\n", copies,
           (double)(rig.commands - before) / seconds);
    rig_close(&rig);
}

int main(int argc, char **argv) {
    unsigned copies = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 100000;
    if (copies == 0 || copies % 1000 != 0) {
        fprintf(stderr, "usage: planner_bench [COPIES, a multiple of 1000]\n");
        return 64;
    }
    pieces(copies, 1);
    pieces(copies, copies / 100);
    crash_loop(copies / 10);
    return 0;
}
