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

static bool is_well(uint64_t since_ms) {
    const struct volume *v = the_volume();
    unsigned sides = 0;
    const struct state *state = model.rig.w.state;
    for (const struct host *h = model.hosts; v && h < model.hosts + HOSTS; h++) {
        const struct replica_view *view = &h->metadata.order.view; /* One that the masters cannot account for stays. */
        if (!h->has_metadata) continue;
        if (model.master_rollbacks.count)
            sides += replica_verdict(state, state_agent(state, h->index + 1), view) != REPLICA_UNKNOWN;
        else
            sides += view->origin == state_origin(state) || view->epoch <= v->restored;
    }
    if (!v || volume_is_growing(v) || host_of(v->home)->disk.file_system_bytes < v->size) return false;
    return v->phase == VOLUME_KEPT && volume_is_whole() && sides == 2 && model.now_ms > since_ms;
}

static void sides_show(void) {
    const struct volume *v = the_volume();
    if (v)
        SAY("the log has the primary h%u, the secondary h%u, current=%d, %s", host_of(v->home)->index,
            host_of(v->secondary) ? host_of(v->secondary)->index : HOSTS, v->secondary_current,
            replication_state_name(v));
    for (const struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        SAY("h%u: side=%d disk=%d link=%d primary=%d trust=%d ahead=%d ask=%d restore=%d every_row=%d %s", h->index,
            h->has_side, h->device.disk, h->device.link, h->device.primary, h->side.wanted.trust, h->side.wanted.ahead,
            h->report.ask, h->restore, has_every_row(&h->disk), h->report.error);
}

/* Returns the invariant that is broken, or NULL. */
static const char *seed_run(uint64_t seed, enum bug bug, bool traces) {
    model_open(seed, STATE_LEVEL_MAX, bug, traces);
    model.restores_disks = seed % 4 != 0;
    model.reshapes = seed % 3 == 0;
    for (uint64_t end_ms = model.now_ms + FAULTS_MS; lasts(end_ms) && !model.broken; model_tick())
        faults_tick();
    faults_heal();
    for (uint64_t healed_ms = model.now_ms; !model.broken && !is_well(healed_ms + PATIENCE_MS); model_tick()) {
        if (model.now_ms > healed_ms && (model.now_ms - healed_ms) % PATIENCE_MS == 0 && !operator_act()) break;
        if (!lasts(healed_ms + HEALING_MS)) model.broken = "liveness";
    }
    sides_show();
    masters_close();
    return model.broken;
}

/* Each seed rolls the masters back at least once. Odd seeds stay at feature level 4 until the faults have ended. */
static const char *rollback_seed_run(uint64_t seed, enum bug bug, bool traces) {
    model_open(seed, seed % 2 ? REPLICA_CARE_LEVEL : STATE_LEVEL_MAX, bug, traces);
    model.master_rollbacks.enabled = true;
    model.reshapes = seed % 3 == 0;
    uint64_t rollback_ms = after_ms(FAULTS_MS / 4, FAULTS_MS * 3 / 4), end_ms = model.now_ms + FAULTS_MS;
    for (; (lasts(end_ms) || !model.master_rollbacks.count) && !model.broken; model_tick()) {
        faults_tick();
        if (lasts(rollback_ms) || !model.acknowledged_count) continue;
        masters_roll_back();
        rollback_ms = UINT64_MAX;
    }
    faults_heal();
    for (uint64_t healed_ms = model.now_ms; !model.broken && !is_well(healed_ms + PATIENCE_MS); model_tick()) {
        if (model.now_ms > healed_ms && (model.now_ms - healed_ms) % PATIENCE_MS == 0) operator_ends_rollback();
        if (!lasts(healed_ms + HEALING_MS)) model.broken = "liveness";
    }
    sides_show();
    masters_close();
    return model.broken;
}

static void rolled_back_masters_delete_no_last_copy(void **unused) {
    unsigned rollbacks = 0, forks = 0, choices = 0, red = 0;
    (void)unused;
    for (uint64_t seed = first_seed; seed <= last_seed; seed++) {
        const char *broken = rollback_seed_run(seed, BUG_NONE, first_seed == last_seed);
        if (broken) print_error("rollback seed %" PRIu64 " breaks %s\n", seed, broken);
        red += broken != NULL;
        rollbacks += model.master_rollbacks.count;
        forks += model.master_rollbacks.forks;
        choices += model.choices;
    }
    print_message("%u rollbacks of the masters, %u possible forks, %u choices\n", rollbacks, forks, choices);
    assert_int_equal(red, 0);
}

static void every_seed_keeps_every_write_and_heals(void **unused) {
    unsigned swaps = 0, alone = 0, waits = 0, secondaries = 0, restores = 0, red = 0;
    unsigned rollbacks = 0, clones = 0, verifies = 0, choices = 0, excused = 0, lone_resizes = 0, regroups = 0;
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
        rollbacks += model.rollbacks;
        clones += model.clones;
        verifies += model.verifies;
        choices += model.choices;
        excused += model.excused_losses;
        lone_resizes += model.lone_resizes;
        regroups += model.regroups;
    }
    print_message("%u swaps, %u stale secondaries, %u waits, %u new secondaries, %u restores\n", swaps, alone, waits,
                  secondaries, restores);
    print_message("%u rollbacks, %u clones, %u verifies, %u choices, %u losses beyond the stated limits\n", rollbacks,
                  clones, verifies, choices, excused);
    print_message("%u resizes without the secondary, %u moves of a current secondary\n", lone_resizes, regroups);
    assert_int_equal(red, 0);
    if (last_seed - first_seed >= BUG_SEEDS)
        assert_true(swaps && alone && waits && secondaries && restores && rollbacks && clones && verifies &&
                    lone_resizes && regroups);
}

static void each_planted_bug_breaks_an_invariant(void **unused) {
#define BUG_TEXT(name, text) text,
    static const char *const texts[] = {NULL, BUGS(BUG_TEXT)};
#undef BUG_TEXT
    unsigned missed = 0;
    (void)unused;
    assert_null(scenes_run(BUG_NONE));
    for (enum bug bug = BUG_NONE + 1; bug < BUG_COUNT; bug++) {
        const char *broken = scenes_run(bug);
        uint64_t seed = 0; /* a directed scene */
        while ((!broken || !strcmp(broken, "liveness")) && ++seed <= BUG_SEEDS)
            broken = (bug >= BUG_MISSING_RECORD_DELETES ? rollback_seed_run : seed_run)(seed, bug, false);
        missed += seed > BUG_SEEDS;
        print_message("%s: %s at seed %" PRIu64 "\n", texts[bug], seed > BUG_SEEDS ? "NOT FOUND" : broken, seed);
    }
    assert_int_equal(missed, 0);
}

int main(int argc, char **argv) {
    const struct CMUnitTest seeds[] = {cmocka_unit_test(every_seed_keeps_every_write_and_heals),
                                       cmocka_unit_test(rolled_back_masters_delete_no_last_copy)};
    const struct CMUnitTest bugs[] = {cmocka_unit_test(each_planted_bug_breaks_an_invariant)};
    if (argc > 1) {
        first_seed = strtoull(argv[1], NULL, 10);
        last_seed = strtoull(argv[argc - 1], NULL, 10);
    }
    int failed = cmocka_run_group_tests(seeds, NULL, NULL);
    if (argc == 1) failed += cmocka_run_group_tests(bugs, NULL, NULL);
    return failed != 0;
}
