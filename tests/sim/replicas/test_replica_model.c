/* SPDX-License-Identifier: Apache-2.0
 * Runs seeds of model.h, and then each planted bug. `test_replica_model FIRST LAST` runs other seeds, and
 * `test_replica_model SEED` shows one. */
#include "model.h"

#define FAULTS_MS   150000
#define HEALING_MS  120000
#define SEEDS       300
#define BUG_SEEDS   200
#define PATIENCE_MS 30000

struct model model;
static uint64_t first_seed = 1, last_seed = SEEDS;

static void tick(void) {
    model.now_ms += TICK_MS;
    drbd_tick();
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        agent_tick(h);
    masters_tick();
}

static bool is_well(uint64_t since_ms) {
    const struct volume *v = the_volume();
    unsigned sides = 0;
    for (const struct host *h = model.hosts; v && h < model.hosts + HOSTS; h++) {
        const struct replica_view *view = &h->note.order.view; /* One that the masters cannot account for stays. */
        sides += h->has_note && (view->origin == state_origin(model.rig.w.state) || view->epoch <= v->restored);
    }
    return v && v->phase == VOLUME_KEPT && v->secondary_current && !v->unconfirmed && sides == 2 &&
           model.acknowledged_ms == model.now_ms && model.now_ms > since_ms;
}

/* The one case that needs a command: the masters were lost before a new secondary had heard of its volume. */
static void operator_look(void) {
    const struct volume *v = the_volume();
    const struct agent *secondary = v && v->unconfirmed ? volume_secondary(model.rig.w.state, v) : NULL;
    if (secondary && !model.hosts[secondary->number - 1].has_side)
        masters_propose(COMMAND(volume_choose, .volume = v->number), false);
}

static void model_open(uint64_t seed, enum bug bug, bool traces) {
    memset(&model, 0, sizeof model);
    rng_seed(&model.rng, seed);
    model.traces = traces;
    masters_open();
    model.bug = bug;
}

static void run(uint64_t ms) {
    for (uint64_t end_ms = model.now_ms + ms; lasts(end_ms) && !model.broken;)
        tick();
}

/* A report that the secondary is current commits only after the agent's restart, a lost link, and the primary's death.
 * Random faults seldom find that. */
static const char *late_step_run(enum bug bug) {
    model_open(1, bug, false);
    run(PATIENCE_MS);
    struct host *primary = &model.hosts[volume_agent(model.rig.w.state, the_volume())->number - 1];
    primary->cut_ms = model.now_ms + 15000;
    run(15000);
    while (primary->seen.ask != ASK_CURRENT || model.entry_count == 0)
        tick();
    model.entries[model.entry_count - 1].due_ms = model.now_ms + 30000;
    model.term++;
    primary->cut_ms = UINT64_MAX;
    primary->killed_ms = model.now_ms + 5000;
    agent_kill(primary);
    run(25000);
    host_power_cut(primary, UINT64_MAX);
    run(PATIENCE_MS);
    masters_close();
    return model.broken;
}

/* Returns the invariant that is broken, or NULL. */
static const char *seed_run(uint64_t seed, enum bug bug, bool traces) {
    model_open(seed, bug, traces);
    for (uint64_t end_ms = model.now_ms + FAULTS_MS; lasts(end_ms) && !model.broken; tick())
        faults_tick();
    faults_heal();
    for (uint64_t healed_ms = model.now_ms; !model.broken && !is_well(healed_ms + PATIENCE_MS); tick()) {
        if (model.now_ms == healed_ms + PATIENCE_MS) operator_look();
        if (!lasts(healed_ms + HEALING_MS)) model.broken = "liveness";
    }
    masters_close();
    return model.broken;
}

static void every_seed_keeps_every_write_and_heals(void **unused) {
    unsigned swaps = 0, alone = 0, waits = 0, secondaries = 0, restores = 0, red = 0;
    (void)unused;
    for (uint64_t seed = first_seed; seed <= last_seed; seed++) {
        const char *broken = seed_run(seed, BUG_NONE, first_seed == last_seed);
        if (broken) print_error("seed %" PRIu64 " breaks %s\n", seed, broken);
        red += broken != NULL;
        swaps += model.steps[REPLICA_STEP(SWAP)];
        alone += model.steps[REPLICA_STEP(ALONE)];
        waits += model.steps[REPLICA_STEP(WAIT)];
        secondaries += model.steps[REPLICA_STEP(SECONDARY)];
        restores += model.restores;
    }
    print_message("%u swaps, %u stale secondaries, %u waits, %u new secondaries, %u restores\n", swaps, alone, waits,
                  secondaries, restores);
    assert_int_equal(red, 0);
    if (last_seed - first_seed >= BUG_SEEDS) assert_true(swaps && alone && waits && secondaries && restores);
}

static void each_planted_bug_loses_a_write_or_has_two_primaries(void **unused) {
#define BUG_TEXT(name, text) text,
    static const char *const texts[] = {NULL, BUGS(BUG_TEXT)};
#undef BUG_TEXT
    unsigned missed = 0;
    (void)unused;
    assert_null(late_step_run(BUG_NONE));
    for (enum bug bug = BUG_NONE + 1; bug < BUG_COUNT; bug++) {
        const char *broken = late_step_run(bug);
        uint64_t seed = 0; /* the directed schedule */
        while ((!broken || !strcmp(broken, "liveness")) && ++seed <= BUG_SEEDS)
            broken = seed_run(seed, bug, false);
        missed += seed > BUG_SEEDS;
        print_message("%s: %s at seed %" PRIu64 "\n", texts[bug], seed > BUG_SEEDS ? "NOT FOUND" : broken, seed);
    }
    assert_int_equal(missed, 0);
}

int main(int argc, char **argv) {
    const struct CMUnitTest seeds[] = {cmocka_unit_test(every_seed_keeps_every_write_and_heals)};
    const struct CMUnitTest bugs[] = {cmocka_unit_test(each_planted_bug_loses_a_write_or_has_two_primaries)};
    if (argc > 1) {
        first_seed = strtoull(argv[1], NULL, 10);
        last_seed = strtoull(argv[argc - 1], NULL, 10);
    }
    int failed = cmocka_run_group_tests(seeds, NULL, NULL);
    return failed || (argc == 1 && cmocka_run_group_tests(bugs, NULL, NULL));
}
