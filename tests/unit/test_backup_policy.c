/* SPDX-License-Identifier: Apache-2.0
 * Backups at the masters: apply and the leader's policy, leases and retention, against backup_model.h. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup_model.h"
#include "backup_random.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/recovery.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/volumes/replicas.h"

static void retention_deletes_only_what_no_kept_manifest_names(void **unused) {
    (void)unused;
    APPLY(image_use, .image = state_image_next(m.w.state, 0)->number, .used = false);
    runs_succeed(KEEP + 2);
    assert_int_equal(latest()->n_volumes, VOLUMES);
    assert_int_equal(latest()->n_images, 1);
    assert_int_equal(m.stored.count, KEEP * VOLUMES + 1);
    assert_int_equal(target()->snapshots, m.stored.count);
}

static void the_schedule_backs_up_every_day_and_a_missed_day_is_late(void **unused) {
    (void)unused;
    assert_false(status_after(DAY_MS).is_late);
    assert_true(status_after(2 * DAY_MS + 1000).is_late);
    m.now_ms += DAY_MS;
    pass_seconds(90);
    assert_int_equal(latest()->n_volumes, VOLUMES);
    assert_non_null(status_after(0).backup);
    assert_false(cluster_backup_is_late(m.w.state, wall_ms() + CLUSTER_BACKUP_INTERVAL_MS));
    assert_true(cluster_backup_is_late(m.w.state, wall_ms() + 3 * CLUSTER_BACKUP_INTERVAL_MS));
}

static void a_lost_machine_fails_the_run_and_keeps_its_last_backup(void **unused) {
    (void)unused;
    runs_succeed(1);
    const uint64_t last = volume_backup(m.w.state, data())->id;
    machine_lose(volume_agent(m.w.state, data()));
    APPLY(agent_forget, .agent_id = volume_agent(m.w.state, data())->id);
    for (unsigned i = 0; i <= KEEP; i++)
        assert_non_null(strstr(run(), "is unreachable"));
    assert_true(m.pruned > 0);
    assert_int_equal(latest()->volumes[0]->point->id, last);
}

static void a_backup_from_the_future_yields_to_the_points_of_a_later_volume(void **unused) {
    (void)unused;
    runs_succeed(1);
    struct point future = *volume_backup(m.w.state, family_after(state_family(m.w.state, ROLE, "files"), NULL));
    future.wall_ms += 2 * DAY_MS;
    future.mark[0] ^= 1;
    future.number = UINT64_MAX;
    assert_false(backup_is_misdated(m.w.state, &future, wall_ms()));
    future.number = 0;
    assert_true(backup_is_misdated(m.w.state, &future, wall_ms()));
    assert_false(backup_is_misdated(m.w.state, &future, future.wall_ms));
}

static void a_failing_target_ends_the_run_and_is_retried(void **unused) {
    (void)unused;
    m.failure = BACKUP_WORK_FAILURE(UNREACHABLE);
    assert_non_null(strstr(run(), "the model failed it"));
    assert_null(status_after(0).backup);
    assert_non_null(strstr(status_after(0).error, "the model failed it"));
    m.failure = 0;
    pass_seconds(2000);
    assert_non_null(status_after(0).backup);
    assert_string_equal(status_after(0).error, "");
}

static void an_upload_continues_across_a_leader_change(void **unused) {
    (void)unused;
    APPLY(backup_run, );
    for (unsigned s = 0; !status_after(0).is_uploading; s++) {
        assert_true(s < 60);
        pass_seconds(1);
    }
    worker_find(state_backup_repository(m.w.state, ROLE)->lease)->seconds_left = 100;
    leader_change();
    pass_seconds(90);
    assert_true(status_after(0).is_uploading);
    pass_seconds(30);
    assert_false(backup_run_is_active(target()));
    assert_string_equal(target()->run_error, "");
}

static uint64_t back_up_megabytes(uint64_t megabytes) {
    m.volume_bytes = megabytes << 20;
    runs_succeed(1);
    return volume_backup(m.w.state, data())->id;
}

static void only_the_largest_and_the_newest_holds_of_a_volume_stay(void **unused) {
    (void)unused;
    const uint64_t halved = back_up_megabytes(2000), largest = back_up_megabytes(1000);
    const uint64_t larger = back_up_megabytes(400), small = back_up_megabytes(100), newest = back_up_megabytes(30);
    (void)back_up_megabytes(1);
    runs_succeed(KEEP + 1);
    assert_true(bits_has(&m.stored, largest) && bits_has(&m.stored, larger) && bits_has(&m.stored, newest));
    assert_false(bits_has(&m.stored, halved) || bits_has(&m.stored, small));

    m.now_ms += backup_hold_ms(target());
    runs_succeed(KEEP + 1);
    assert_false(bits_has(&m.stored, largest));
}

static void a_volume_has_a_limited_number_of_pins(void **unused) {
    uint64_t pinned[VOLUME_PINS_MAX];
    (void)unused;
    for (size_t i = 0; i < VOLUME_PINS_MAX; i++)
        APPLY(backup_pin, .point = pinned[i] = back_up_megabytes(1));
    const uint64_t latest_id = back_up_megabytes(1);
    assert_int_equal(DO(backup_pin, .point = latest_id), OUTCOME_REFUSED);
    APPLY(backup_pin, .point = pinned[1], .name = (char *)"renamed");
    APPLY(backup_unpin, .point = pinned[0]);
    APPLY(backup_pin, .point = latest_id);
    runs_succeed(KEEP + 1);
    for (size_t i = 0; i < VOLUME_PINS_MAX; i++)
        assert_int_equal(bits_has(&m.stored, pinned[i]), i > 0);
}

static void a_restore_keeps_its_backup_and_postpones_pruning(void **unused) {
    (void)unused;
    runs_succeed(1);
    uint64_t point = volume_backup(m.w.state, data())->id;
    assert_int_equal(DO(point_remove, .points = &point, .n_points = 1, .reason = POINT_REMOVAL(PURGE)),
                     OUTCOME_REFUSED);
    APPLY(volume_restore, .job = UINT64_MAX, .point = point, .new_name = (char *)"copy");
    assert_int_equal(DO(backup_target_remove, ), OUTCOME_REFUSED);
    runs_succeed(KEEP + 1);
    assert_non_null(state_point(m.w.state, point));
    assert_int_equal(m.pruned, 0);
    APPLY(volume_job_cancel, .job = UINT64_MAX);
    runs_succeed(1);
    assert_false(bits_has(&m.stored, point));
}

static void restored_masters_wait_and_then_learn_the_later_backups(void **unused) {
    (void)unused;
    runs_succeed(1);
    const struct buf earlier = state_save(m.w.state);
    runs_succeed(1);
    const uint64_t later = volume_backup(m.w.state, data())->id, writes = m.last_snapshot;
    state_load(&m.w, earlier);
    state_begin_incarnation(m.w.state, 7, m.w.index);
    leader_change();
    m.now_ms += 2 * CLUSTER_BACKUP_INTERVAL_MS;
    pass_seconds(60);
    assert_int_equal(DO(backup_run, ), OUTCOME_REFUSED);
    assert_int_equal(m.last_snapshot, writes);
    agents_report();
    pass_seconds(30);
    assert_int_equal(latest()->incarnation, 7);
    assert_non_null(state_point(m.w.state, later));
}

static void rolled_back_masters_do_not_prune_what_they_have_forgotten(void **unused) {
    (void)unused;
    runs_succeed(1);
    const struct buf earlier = state_save(m.w.state);
    runs_succeed(1);
    state_load(&m.w, earlier);
    leader_change();
    assert_int_equal(
        DO(backup_begin, .lease = 1, .work = BACKUP_WORK(MAINTAIN), .role = ROLE, .has_agent = true, .agent = 1),
        OUTCOME_NO_CHANGE);
    m.now_ms += DAY_MS;
    pass_seconds(90);
    assert_int_equal(state_backup_repository(m.w.state, ROLE)->checks, 1);
}

static void backups_that_were_pruned_before_a_rollback_are_not_damage(void **unused) {
    (void)unused;
    runs_succeed(1);
    const struct buf earlier = state_save(m.w.state);
    runs_succeed(KEEP);
    state_load(&m.w, earlier);
    leader_change();
    runs_succeed(1);
    assert_false(state_backup_repository(m.w.state, ROLE)->damaged);
}

static void a_superseded_cluster_stops_writing(void **unused) {
    (void)unused;
    m.failure = BACKUP_WORK_FAILURE(SUPERSEDED);
    assert_string_not_equal(run(), "");
    m.failure = 0;
    m.now_ms += DAY_MS;
    pass_seconds(60);
    assert_int_equal(m.last_snapshot, 0);
    assert_non_null(strstr(backups_suspension(m.w.state), "taken over"));
}

static void machine_forget(const struct agent *agent) {
    machine_lose(agent);
    APPLY(agent_forget, .agent_id = agent->id);
}

static void masters_restore(void) {
    state_load(&m.w, state_save(m.w.state));
    state_begin_incarnation(m.w.state, 7, m.w.index);
    leader_change();
}

static void restored_masters_prune_only_after_the_original_must_have_stopped(void **unused) {
    (void)unused;
    runs_succeed(1);
    masters_restore();
    m.now_ms += DAY_MS;
    agents_report();
    pass_seconds(90);
    assert_true(backups_are_reconciled(m.w.state));
    assert_int_equal(
        DO(backup_begin, .lease = 1, .work = BACKUP_WORK(MAINTAIN), .role = ROLE, .has_agent = true, .agent = 1),
        OUTCOME_NO_CHANGE);
    assert_int_equal(state_backup_repository(m.w.state, ROLE)->checks, 0);
    m.now_ms += BACKUP_TAKEOVER_MS;
    pass_seconds(90);
    assert_int_equal(state_backup_repository(m.w.state, ROLE)->checks, 1);
}

static void restored_masters_without_an_original_agent_wait_for_the_user(void **unused) {
    (void)unused;
    masters_restore();
    for (uint32_t number = 1; number <= AGENTS; number++)
        machine_forget(state_agent(m.w.state, number));
    const struct agent *spare = state_agent(m.w.state, world_agent(&m.w, 9));
    APPLY(agent_inventory, .agent = spare->number, .registered = spare->registered,
          .capabilities = CAPABILITY_KEEPS_VOLUMES);
    assert_true(agent_keeps_volumes(spare));
    pass_seconds(60);
    assert_true(target()->restore_pending);
}

static enum outcome_code recover(const struct volume *lost, const struct agent *home) {
    uint64_t number = lost->number, point = volume_backup(m.w.state, lost)->id;
    return DO(volume_recover, .job = ++m.last_id, .agent = home->number, .volumes = &number, .n_volumes = 1,
              .points = &point, .n_points = 1);
}

static void a_replicated_volume_is_recovered_only_without_any_replica(void **unused) {
    Conclave__Log__ReplicaView message, *list = &message;
    struct replica_view view;
    (void)unused;
    runs_succeed(1);
    const struct volume *lost = family_after(state_family(m.w.state, ROLE, "files"), NULL);
    const struct agent *primary = volume_agent(m.w.state, lost);
    const struct agent *secondary = state_agent(m.w.state, AGENTS + 1 - primary->number);
    const struct agent *spare = state_agent(m.w.state, world_agent(&m.w, 9));
    agents_report();
    assert_int_equal(recover(lost, spare), OUTCOME_REFUSED);

    volume_view(m.w.state, lost, &view);
    view.stage = STAGE_READY;
    view.size = REPLICA_BYTES_LEAST;
    view.epoch = 1;
    memcpy(view.secondary, secondary->uuid, sizeof view.secondary);
    replica_view_write(&view, &message);
    APPLY(agent_inventory, .agent = primary->number, .registered = primary->registered);
    APPLY(agent_inventory, .agent = primary->number, .registered = primary->registered, .adopted = &list,
          .n_adopted = 1);
    machine_forget(primary);
    assert_int_equal(recover(lost, spare), OUTCOME_REFUSED);
    assert_non_null(strstr(m.w.outcome->reason, "volume choose"));

    machine_forget(secondary);
    assert_int_equal(recover(lost, spare), OUTCOME_OK);
    const struct volume *created = state_volume_at(m.w.state, ROLE, "files", spare->uuid);
    assert_true(created->held && created->holders == 1 && lost->phase == VOLUME_ASIDE);
    APPLY(volume_job_cancel, .job = m.last_id);
    assert_true(lost->phase == VOLUME_KEPT && lost->holders == 1 && lost->family->count == 1);
}

static enum outcome_code recovery_confirm(const struct agent *agent, uint64_t generation) {
    uint32_t number = agent->number;
    return DO(recovery_begin, .agents = &number, .n_agents = 1, .generations = &generation, .n_generations = 1);
}

static const struct volume *volume_on(const struct agent *agent) {
    return neighbour_after(state_volumes_of(m.w.state, agent), NULL);
}

static void a_recovery_covers_only_the_machines_that_were_confirmed_and_have_not_returned(void **unused) {
    const struct agent *lost = state_agent(m.w.state, 1), *other = state_agent(m.w.state, 2);
    const uint64_t planned = agent_generation(lost);
    (void)unused;
    machine_lose(lost);
    APPLY(agent_returned, .agent = lost->number);
    machine_lose(lost);
    assert_int_equal(recovery_confirm(lost, planned), OUTCOME_REFUSED);
    assert_false(recovery_is_active(target()));

    assert_int_equal(recovery_confirm(lost, agent_generation(lost)), OUTCOME_OK);
    assert_false(recovery_covers(m.w.state, target(), volume_on(lost)));
    APPLY(agent_forget, .agent_id = lost->id);
    machine_forget(other);
    state_load(&m.w, state_save(m.w.state));
    lost = state_agent(m.w.state, 1);
    assert_true(recovery_covers(m.w.state, target(), volume_on(lost)));
    assert_false(recovery_covers(m.w.state, target(), volume_on(state_agent(m.w.state, 2))));
    APPLY(recovery_step, .recovery = target()->recovery, .phase = RECOVERY_PHASE(FORGETTING), .has_agent = true,
          .agent = lost->number);
    assert_false(recovery_covers(m.w.state, target(), volume_on(lost)));
}

static void a_recovery_ignores_stale_steps_and_ends_with_its_cluster(void **unused) {
    (void)unused;
    APPLY(recovery_begin, );
    const uint64_t replaced = target()->recovery;
    APPLY(recovery_begin, );
    assert_int_equal(DO(recovery_step, .recovery = replaced, .phase = RECOVERY_PHASE(DONE)), OUTCOME_NO_CHANGE);
    APPLY(recovery_step, .recovery = target()->recovery, .phase = RECOVERY_PHASE(FINISHING));
    assert_int_equal(DO(recovery_step, .recovery = target()->recovery, .phase = RECOVERY_PHASE(RESTORING)),
                     OUTCOME_NO_CHANGE);
    assert_true(recovery_is_active(target()));
    masters_restore();
    assert_false(recovery_is_active(target()));
}

static void fault_inject(void) {
    const uint64_t kind = rng_below(&m.rng, 24);
    m.failure = kind == 0 ? BACKUP_WORK_FAILURE(FULL) : 0;
    m.slowness_s = kind % 4 ? 4 : 90;
    if (kind < 8) memset(m.cut, 0, sizeof m.cut);
    if (kind == 8 || kind == 9) m.cut[kind - 7] = true;
    if (kind == 10 || kind == 11) leader_change();
    if (kind == 12) m.now_ms += DAY_MS;
    if (kind == 13) state_load(&m.w, state_save(m.w.state));
    if (kind == 14) APPLY(backup_target_remove, );
    if (kind == 14 || kind == 15) target_set(rng_below(&m.rng, 3) == 0);
    if (kind > 19 && !backup_run_is_active(target())) APPLY(backup_run, );
}

static uint64_t seed_count(uint64_t usual) {
    const char *given = getenv("CONCLAVE_SEEDS");
    return given ? strtoull(given, NULL, 10) : usual;
}

static void faults_harm_no_backup_and_the_next_run_succeeds(void **unused) {
    uint64_t pruned = 0;
    for (uint64_t seed = 1; seed <= seed_count(20); seed++) {
        (void)(seed % 2 ? set_up : set_up_group)(unused);
        m.w.checked = false;
        rng_seed(&m.rng, seed);
        for (unsigned round = 0; round < 150; round++) {
            fault_inject();
            pass_seconds(1 + (unsigned)rng_below(&m.rng, 25));
        }
        pruned += m.pruned;
        memset(m.cut, 0, sizeof m.cut);
        m.failure = 0;
        m.slowness_s = 1;
        pass_seconds(120);
        if (*run()) fail_msg("seed %u: %s", (unsigned)seed, target()->run_error);
        assert_int_equal(latest()->n_volumes, VOLUMES);
        (void)tear_down(unused);
    }
    assert_true(pruned > 0);
}

/* Checks what a manifest would name at every second. */
static void pass_seconds_with_one_instant(unsigned seconds) {
    while (seconds-- > 0) {
        pass_seconds(1);
        const Conclave__Backup__Manifest *next = manifest_copy();
        assert_int_equal(instant_of(next, "files"), instant_of(next, "journal"));
    }
}

static void a_manifest_never_mixes_two_instants_of_a_group(void **unused) {
    (void)unused;
    runs_succeed(1);
    for (unsigned round = 0; round < 100; round++) {
        m.failure = rng_below(&m.rng, 4) ? 0 : BACKUP_WORK_FAILURE(FULL);
        m.slowness_s = 3;
        if (rng_below(&m.rng, 3) == 0) APPLY(backup_run, );
        pass_seconds_with_one_instant(1 + (unsigned)rng_below(&m.rng, 8));
    }
    m.failure = 0;
    const uint64_t begun_ms = wall_ms();
    runs_succeed(1);
    assert_true(instant_of(latest(), "files") > begun_ms && instant_of(latest(), "journal") > begun_ms);
}

static void a_group_is_completed_although_the_schedule_is_faster_than_its_uploads(void **unused) {
    static uint8_t bytes[32];
    (void)unused;
    runs_succeed(1);
    const uint64_t begun_ms = wall_ms();
    APPLY(backup_target_set, .url = target()->url, .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes},
          .schedule = (char *)"* * * * *");
    for (uint64_t lease = 0; wall_ms() < begun_ms + 600000; pass_seconds_with_one_instant(1)) {
        const struct backup_repository *r = state_backup_repository(m.w.state, ROLE);
        if (r->lease && r->lease != lease) worker_find(r->lease)->seconds_left = 70;
        lease = r->lease;
    }
    assert_true(instant_of(manifest_copy(), "files") > begun_ms);
}

static uint32_t below(void *rng, uint32_t n) {
    return (uint32_t)rng_below(rng, n);
}

/* A second replica is reloaded from snapshots, and must keep deciding the same. */
static void random_commands_keep_the_invariants_across_snapshots(void **unused) {
    (void)unused;
    for (uint64_t seed = 1; seed <= seed_count(6); seed++) {
        struct rng rng;
        struct world w, twin;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        rng_seed(&rng, seed);
        world_open(&w);
        world_open(&twin);
        w.checked = twin.checked = false;
        for (int step = 0; step < 3000; step++) {
            const struct made command = backup_random(&draw, w.state);
            assert_true(world_try(&w, command) == 0 && world_try(&twin, command) == 0);
            if (step % 50) continue;
            assert_true(hash128_equal(state_hash(twin.state), state_hash(w.state)));
            if (state_check(w.state, &w.err)) fail_msg("seed %u, step %d: %s", (unsigned)seed, step, w.err.text);
            state_load(&twin, state_save(w.state));
        }
        world_close(&w);
        world_close(&twin);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(retention_deletes_only_what_no_kept_manifest_names),
        TEST(the_schedule_backs_up_every_day_and_a_missed_day_is_late),
        TEST(a_lost_machine_fails_the_run_and_keeps_its_last_backup),
        TEST(a_backup_from_the_future_yields_to_the_points_of_a_later_volume),
        TEST(a_failing_target_ends_the_run_and_is_retried),
        TEST(an_upload_continues_across_a_leader_change),
        TEST(only_the_largest_and_the_newest_holds_of_a_volume_stay),
        TEST(a_volume_has_a_limited_number_of_pins),
        TEST(a_restore_keeps_its_backup_and_postpones_pruning),
        TEST(restored_masters_wait_and_then_learn_the_later_backups),
        TEST(rolled_back_masters_do_not_prune_what_they_have_forgotten),
        TEST(backups_that_were_pruned_before_a_rollback_are_not_damage),
        TEST(a_superseded_cluster_stops_writing),
        cmocka_unit_test_setup_teardown(a_manifest_never_mixes_two_instants_of_a_group, set_up_group, tear_down),
        cmocka_unit_test_setup_teardown(a_group_is_completed_although_the_schedule_is_faster_than_its_uploads,
                                        set_up_group, tear_down),
        TEST(restored_masters_prune_only_after_the_original_must_have_stopped),
        TEST(restored_masters_without_an_original_agent_wait_for_the_user),
        TEST(a_replicated_volume_is_recovered_only_without_any_replica),
        TEST(a_recovery_covers_only_the_machines_that_were_confirmed_and_have_not_returned),
        TEST(a_recovery_ignores_stale_steps_and_ends_with_its_cluster),
        cmocka_unit_test(faults_harm_no_backup_and_the_next_run_succeeds),
        cmocka_unit_test(random_commands_keep_the_invariants_across_snapshots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
