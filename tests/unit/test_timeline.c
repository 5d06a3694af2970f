/* SPDX-License-Identifier: Apache-2.0
 * What the masters can prove about their own past, and which replicas they may therefore delete. */
#include "../lib/cmocka_all.h"

#include "planner_rig.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/timeline.h"

#define CAPABILITIES (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_REPLICATES)
#define APPLY(...)   assert_int_equal(RIG_DO(&rig, __VA_ARGS__), OUTCOME_OK)

static struct rig rig;
static struct buf disk;

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct volume *rows(void) {
    return family_after(state_family(rig.w.state, "*", "rows"), NULL);
}

static void open_at(uint32_t level) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = level;
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &config), 2, (struct make_amount){.cpus = 4, .mem = 4000});
    buf_init(&disk, 1u << 20);
    for (uint32_t n = 1; n <= 2; n++)
        (void)RIG_DO(&rig, agent_inventory, .agent = n, .registered = agent(n)->registered,
                     .capabilities = CAPABILITIES);
}

static int tear_down(void **unused) {
    (void)unused;
    buf_done(&disk);
    rig_close(&rig);
    return 0;
}

static void elect(unsigned times) {
    for (unsigned i = 0; i < times; i++) {
        rig.now_ms += 1000;
        make_time(rig.now_ms, rig.now_ms);
        assert_int_equal(world_apply(&rig.w, make_leader(state_leader(rig.w.state)->term + 1, WORLD_CLUSTER)),
                         OUTCOME_OK);
    }
}

static void disk_save(void) {
    buf_clear(&disk);
    assert_int_equal(state_snapshot(rig.w.state, &disk), 0);
}

static void disk_boot(void) {
    assert_int_equal(state_restore(rig.w.state, disk.data, disk.len, NULL), 0);
    rig.w.index = state_applied_index(rig.w.state);
    elect(1);
}

static void restart(void) {
    disk_save();
    disk_boot();
}

static void volume_create(const char *spec) {
    assert_int_equal(rig_put(&rig, "db", 1, spec), OUTCOME_OK);
    rig_run(&rig, 2000);
    APPLY(service_stop, .name = (char *)"db");
    rig_run(&rig, 2000);
}

static struct replica_view replica_create(void) {
    struct replica_view view;
    volume_create("{'command':'run','volumes':['rows:/rows'],'replicated':['rows:64M']}");
    APPLY(replica_step, .volume = rows()->number, .epoch = rows()->epoch, .what = STEP_CONVERTED);
    volume_view(rig.w.state, rows(), &view);
    view.position = timeline_now(rig.w.state);
    return view;
}

static void volume_delete(void) {
    const struct agent *home = volume_agent(rig.w.state, rows());
    uint64_t number = rows()->number;
    APPLY(volume_remove, .volume = number);
    APPLY(agent_inventory, .agent = home->number, .registered = home->registered, .capabilities = CAPABILITIES,
          .absent = &number, .n_absent = 1);
    assert_null(rows());
}

static void a_past_position_is_never_lost(void **unused) {
    (void)unused;
    open_at(TIMELINE_LEVEL - 1);
    const struct timeline_position first = timeline_now(rig.w.state);
    for (unsigned i = 0; i < 2 * TIMELINE_ENTRIES_MAX; i++) {
        const struct timeline_position last = timeline_now(rig.w.state);
        if (i == 3) restart();
        elect(1);
        assert_false(timeline_lacks(rig.w.state, first) || timeline_lacks(rig.w.state, last));
    }
}

static void a_lost_position_stays_lost_when_its_term_and_index_are_reused(void **unused) {
    (void)unused;
    open_at(TIMELINE_LEVEL);
    disk_save();
    elect(2);
    const struct timeline_position lost = timeline_now(rig.w.state);
    disk_boot();
    for (unsigned i = 0; i < 5; i++) {
        assert_true(timeline_lacks(rig.w.state, lost));
        restart();
    }
}

static void a_replica_without_a_record_is_kept(void **unused) {
    (void)unused;
    open_at(REPLICAS_LEVEL);
    disk_save();
    struct replica_view view = replica_create();
    disk_boot();
    assert_int_equal(replica_verdict(rig.w.state, agent(1), &view), REPLICA_UNKNOWN);
    view.position = (struct timeline_position){0}; /* as from an agent older than 0.5.0 */
    assert_int_equal(replica_verdict(rig.w.state, agent(1), &view), REPLICA_UNKNOWN);

    (void)replica_create();
    volume_delete(); /* another volume of the same name */
    assert_int_equal(replica_verdict(rig.w.state, agent(1), &view), REPLICA_UNKNOWN);
}

static void a_record_from_before_the_conversion_deletes_nothing(void **unused) {
    (void)unused;
    open_at(REPLICA_CARE_LEVEL);
    volume_create("{'command':'run','volumes':['rows:/rows']}");
    disk_save();
    const struct replica_view view = replica_create();
    disk_boot();
    assert_int_equal(replica_verdict(rig.w.state, agent(1), &view), REPLICA_UNKNOWN);
    APPLY(volume_remove, .volume = rows()->number);
    assert_int_equal(replica_verdict(rig.w.state, agent(1), &view), REPLICA_UNKNOWN);
}

static void a_removal_outlives_its_record_and_a_restart(void **unused) {
    (void)unused;
    open_at(TIMELINE_LEVEL);
    const struct replica_view view = replica_create();
    volume_delete();
    restart();
    assert_int_equal(replica_verdict(rig.w.state, agent(2), &view), REPLICA_OBSOLETE);
}

static void below_level_5_a_forgotten_removal_keeps_the_replica(void **unused) {
    (void)unused;
    open_at(TIMELINE_LEVEL - 1);
    const struct replica_view view = replica_create();
    volume_delete();
    assert_int_equal(replica_verdict(rig.w.state, agent(2), &view), REPLICA_OBSOLETE);
    restart();
    assert_int_equal(replica_verdict(rig.w.state, agent(2), &view), REPLICA_UNKNOWN);
}

static struct replica_report returned;

static struct agent_sides sides_of(void *ctx, const struct agent *of) {
    return (struct agent_sides){.reports = &returned, .count = of == ctx};
}

static void step(Conclave__Log__ReplicaStep__What what) {
    APPLY(replica_step, .volume = rows()->number, .epoch = rows()->epoch, .what = what);
}

static bool is_disputed_by(const struct agent *side, const struct replica_view *view) {
    const struct replica_scene scene = {.state = rig.w.state, .sides_of = sides_of, .ctx = (void *)(uintptr_t)side};
    returned.view = *view;
    return volume_is_disputed(&scene, rows());
}

/* The views have no position, as from an old agent. One from masters whose memory was restored proves as little. */
static void a_second_history_is_noticed_without_a_position(void **unused) {
    (void)unused;
    struct replica_view shared, lost;
    open_at(PRIMARY_LIST_LEVEL);
    (void)replica_create();
    const uint32_t first = volume_agent(rig.w.state, rows())->number;
    APPLY(replica_step, .volume = rows()->number, .epoch = rows()->epoch, .what = REPLICA_STEP(SECONDARY),
          .has_agent = true, .agent = 3 - first);
    step(REPLICA_STEP(CURRENT));
    volume_view(rig.w.state, rows(), &shared);
    disk_save();
    step(REPLICA_STEP(ALONE));
    volume_view(rig.w.state, rows(), &lost);

    disk_boot();
    step(REPLICA_STEP(SWAP));
    step(REPLICA_STEP(ALONE));
    restart();
    assert_true(rows()->epoch > lost.epoch && is_disputed_by(agent(first), &lost));
    assert_false(is_disputed_by(agent(first), &shared));

    for (unsigned i = 0; i < 2 * PRIMARY_LIST_MAX; i++) {
        struct replica_view former;
        step(REPLICA_STEP(CURRENT));
        volume_view(rig.w.state, rows(), &former);
        step(REPLICA_STEP(SWAP));
        assert_false(is_disputed_by(agent(first), &former) || is_disputed_by(agent(first), &shared));
        if (i + 2 < PRIMARY_LIST_MAX) assert_true(is_disputed_by(agent(first), &lost));
    }
    assert_int_equal(rows()->primaries.len, PRIMARY_LIST_MAX * PRIMARY_ENTRY_BYTES);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_past_position_is_never_lost, tear_down),
        cmocka_unit_test_teardown(a_lost_position_stays_lost_when_its_term_and_index_are_reused, tear_down),
        cmocka_unit_test_teardown(a_replica_without_a_record_is_kept, tear_down),
        cmocka_unit_test_teardown(a_record_from_before_the_conversion_deletes_nothing, tear_down),
        cmocka_unit_test_teardown(a_removal_outlives_its_record_and_a_restart, tear_down),
        cmocka_unit_test_teardown(below_level_5_a_forgotten_removal_keeps_the_replica, tear_down),
        cmocka_unit_test_teardown(a_second_history_is_noticed_without_a_position, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
