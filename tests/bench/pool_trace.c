/* SPDX-License-Identifier: Apache-2.0
 * pool_trace DIRECTORY: how tightly the pool packs. The directory has the files of Alibaba's cluster-trace-gpu-v2023.
 * Its tasks are drawn at random and placed on its machines. They take whole GPUs and never end. The figure is how many
 * of the GPUs are given out when the first task is refused. Exit status 1: below 95 % for some seed. */
#include "cmocka_all.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/rng.h"
#include "planner_rig.h"
#include "resources_of.h"
#include "scheduler/pool/demand.h"

#define SEEDS    10
#define ROWS_MAX 20000
#define LEAST    95.0

struct table {
    struct make_amount rows[ROWS_MAX];
    size_t count;
};

struct placing {
    struct demand *demand;
    uint32_t agent; /* 0: none yet */
};

/* Both files begin with a name, thousandths of cpus, MiB and GPUs. */
static void table_read(const char *directory, const char *name, struct table *ret) {
    char path[4096], line[1024];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "r");
    for (bool head = true; file && ret->count < ROWS_MAX && fgets(line, sizeof line, file); head = false) {
        double values[3] = {0};
        char *at = strchr(line, ',');
        for (int i = 0; i < 3 && at && *at == ','; i++)
            values[i] = strtod(at + 1, &at);
        if (!head) ret->rows[ret->count++] = (struct make_amount){values[0] / 1000, values[1], .gpus = values[2]};
    }
    if (file) (void)fclose(file);
    if (ret->count > 0) return;
    (void)fprintf(stderr, "pool_trace: %s is missing or has no rows\n", path);
    exit(2);
}

static bool meets(void *ctx, const struct agent *agent) {
    (void)ctx, (void)agent;
    return true;
}

static uint64_t rank(void *ctx, const struct agent *agent) {
    (void)ctx, (void)agent;
    return 0;
}

static bool grant(void *ctx, const struct agent *agent, const struct resources *free_now) {
    struct placing *p = ctx;
    (void)free_now;
    p->agent = agent->number;
    demand_count(p->demand, 0);
    return true;
}

static bool place(struct rig *rig, uint32_t framework, struct make_amount task) {
    static const struct demand_callbacks callbacks = {meets, rank, grant};
    struct placing p = {0};
    char text[128];
    (void)snprintf(text, sizeof text, "cpus:%.3f;mem:%.0f;gpus:%.0f", task.cpus, task.mem, task.gpus);
    struct resources_need need = {.amounts = resources_of(text)};
    p.demand = demand_new(rig->pool, &(struct demand_terms){.framework = framework, .need = &need, .packed = true},
                          &callbacks, &p);
    demand_count(p.demand, 1);
    rig_tick(rig);
    demand_free(p.demand);
    resources_need_done(&need);
    if (!p.agent) return false;
    (void)snprintf(text, sizeof text, "t%" PRIu64, rig->w.index);
    CHECK(world_apply(&rig->w, make_accept(framework, p.agent, text, task)) == OUTCOME_OK);
    CHECK(rig->w.outcome->tasks[0].launched);
    return true;
}

static double first_refusal(const struct table *machines, const struct table *tasks, uint64_t seed) {
    struct rig rig;
    struct rng rng;
    double all = 0, given = 0;
    rig_open(&rig, 0, (struct make_amount){0});
    rig.w.checked = false;
    rng_seed(&rng, seed);
    for (uint32_t i = 0; i < machines->count; i++) {
        uint8_t uuid[16] = {0};
        store_u32(uuid, i + 1);
        CHECK(world_apply(&rig.w, make_agent_uuid(uuid, machines->rows[i])) == OUTCOME_OK);
        all += machines->rows[i].gpus;
    }
    uint32_t framework = world_framework(&rig.w, 0, CAP_GPU_RESOURCES);
    const struct make_amount *task;
    while (place(&rig, framework, *(task = &tasks->rows[rng_below(&rng, tasks->count)])))
        given += task->gpus;
    printf("seed %2" PRIu64 ": %5.1f %% of %.0f GPUs; refused %.1f cpus, %.0f MB, %.0f GPUs\n", seed, 100 * given / all,
           all, task->cpus, task->mem, task->gpus);
    rig_close(&rig);
    return 100 * given / all;
}

int main(int argc, char **argv) {
    static struct table machines, tasks;
    double least = 100;
    if (argc != 2) {
        (void)fputs("usage: pool_trace DIRECTORY\n", stderr);
        return 2;
    }
    table_read(argv[1], "openb_node_list_all_node.csv", &machines);
    table_read(argv[1], "openb_pod_list_default.csv", &tasks);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        double given = first_refusal(&machines, &tasks, seed);
        if (given < least) least = given;
    }
    printf("the first refusal comes after at least %.1f %% of the GPUs; it must be %.0f %%\n", least, LEAST);
    return least < LEAST;
}
