/* SPDX-License-Identifier: Apache-2.0
 * Restore points at the masters: apply, the planner, the leader's decisions and its orders together. The simulator's
 * mode m adds crashes, but has no replicated volumes. */
#include "../lib/cmocka_all.h"

#include "base/rng.h"
#include "point_random.h"
#include "volume_job_rig.h"

static void a_restore_stops_the_users_only_after_it_is_prepared(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    const struct task *first = copy_of("db");
    const struct volume_job *job = restore(snapshot(POINT_CAUSE(MANUAL)));
    lead(1000);
    assert_true(job->phase == VOLUME_JOB_PREPARING && copy_of("db") == first && !first->kill_wanted);
    rig.deaf = first->number;
    obey(home());
    lead(10000);
    assert_true(job->phase == VOLUME_JOB_STOPPING && first->kill_wanted);
    assert_int_equal(advance(job, 0), OUTCOME_NO_CHANGE);
    rig_report(&rig, first, TASK_KILLED);
    lead(1000);
    assert_null(copy_of("db"));
    assert_false(slot_may_start_at(state(), service_slot_last(service("db")), home()));
    assert_int_equal(DO(volume_move, .volume = data()->number, .agent_id = other()->id), OUTCOME_REFUSED);
    assert_int_equal(DO(volume_abandon, .volume = data()->number), OUTCOME_REFUSED);
    job_run_to(job, VOLUME_JOB_DONE);
    assert_non_null(copy_of("db"));
    assert_non_null(state_point(state(), volume_job_item(state(), job, 0)->replaced));
}

static void a_restore_fails_on_a_dead_machine_without_stopping_anything(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    const struct volume_job *job = restore(snapshot(POINT_CAUSE(MANUAL)));
    dead = home();
    lead(VOLUME_JOB_ABSENCE_MS - 1000);
    assert_int_equal(job->phase, VOLUME_JOB_PREPARING);
    lead(2000);
    assert_true(job->phase == VOLUME_JOB_FAILED && service_slot_last(service("db"))->attempt == 1);
}

static void a_failover_before_the_commit_leaves_the_data_unchanged(void **unused) {
    (void)unused;
    deploy_replicated();
    const struct volume_job *job = restore(snapshot(POINT_CAUSE(MANUAL)));
    job_run_to(job, VOLUME_JOB_SETTING_ASIDE);
    fail_over();
    job_run_to(job, VOLUME_JOB_FAILED);
    assert_false(job->committed);
    assert_int_equal(copy_of("db")->agent, home()->number);
}

static void the_new_primary_repeats_the_installation(void **unused) {
    (void)unused;
    deploy_replicated();
    const struct volume_job *job = restore(snapshot(POINT_CAUSE(MANUAL)));
    obey(home());
    lead(1000);
    assert_int_equal(job->phase, VOLUME_JOB_PREPARING); /* until the secondary has staged the data too */
    assert_true(orders_of(other())->restores[0]->standby);
    job_run_to(job, VOLUME_JOB_INSTALLING);
    const uint64_t epoch = data()->epoch;
    obey(home());
    fail_over();
    assert_int_equal(advance(job, epoch), OUTCOME_NO_CHANGE);
    lead(2 * VOLUME_JOB_ABSENCE_MS);
    assert_true(job->phase == VOLUME_JOB_INSTALLING && !copy_of("db"));
    assert_int_equal(orders_of(home())->restores[0]->step, RESTORE_STEP(INSTALL));
    job_run_to(job, VOLUME_JOB_DONE);
    assert_int_equal(copy_of("db")->agent, home()->number);
}

static void a_partly_restored_volume_is_held_until_another_restore_succeeds(void **unused) {
    (void)unused;
    deploy_replicated();
    uint64_t point = snapshot(POINT_CAUSE(MANUAL));
    job_run_to(restore(point), VOLUME_JOB_INSTALLING);
    assert_int_equal(DO(volume_job_cancel, .job = job_last), OUTCOME_REFUSED);
    assert_int_equal(DO(point_remove, .points = &point, .n_points = 1, .reason = POINT_REMOVAL(PURGE)),
                     OUTCOME_REFUSED);
    APPLY(volume_job_cancel, .job = job_last, .has_force = true, .force = true);
    const uint64_t second = restore(point)->id;
    APPLY(volume_job_cancel, .job = second);
    lead(2000);
    assert_null(copy_of("db"));
    job_run_to(restore(point), VOLUME_JOB_DONE);
    assert_non_null(copy_of("db"));
}

static void restored_masters_do_not_repeat_an_installation(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    const struct volume_job *job = restore(snapshot(POINT_CAUSE(MANUAL)));
    job_run_to(job, VOLUME_JOB_INSTALLING);
    state_begin_incarnation(rig.w.state, 1, rig.w.index);
    assert_int_equal(orders_of(home())->n_restores, 0);
    assert_int_equal(advance(job, 0), OUTCOME_NO_CHANGE);
    job_run_to(job, VOLUME_JOB_FAILED);
}

static void a_secondary_follows_the_primary_into_the_trash(void **unused) {
    (void)unused;
    struct replica_view view;
    deploy_replicated();
    const struct agent *primary = home(), *secondary = other();
    const struct volume_job_scene scene = scene_now();
    volume_view(state(), data(), &view);
    down(false);
    assert_int_equal(replica_disposal(&scene, secondary, &view), REPLICA_AWAITS_PRIMARY);
    dead = primary;
    assert_int_equal(replica_disposal(&scene, secondary, &view), REPLICA_TO_TRASH);
    obey(primary);
    assert_null(data());
    assert_int_equal(replica_disposal(&scene, secondary, &view), REPLICA_TO_TRASH);
}

static void the_secondary_of_a_lost_primary_goes_to_the_trash(void **unused) {
    (void)unused;
    struct replica_view view;
    deploy_replicated();
    const struct agent *secondary = other();
    const struct volume_job_scene scene = scene_now();
    volume_view(state(), data(), &view);
    APPLY(agent_gone, .agent_id = home()->id);
    down(false);
    assert_null(data());
    assert_int_equal(replica_disposal(&scene, secondary, &view), REPLICA_TO_TRASH);
}

#define MIGRATION(size) LOCAL ",'replicated':['data:" size "'],'schedule':{'awaited':true}"
#define MIGRATED(size)                                                                                                 \
    LOCAL ",'replicated':['data:" size                                                                                 \
          "'],'depends_on':[{'service':'migrate','condition':'service_completed_successfully'}]"

static void only_a_wanted_version_cancels_the_conversion_that_a_migration_awaits(void **unused) {
    (void)unused;
    APPLY(deployment_begin, );
    put("migrate", "1", MIGRATION("64M"));
    put("db", "1", MIGRATED("64M"));
    lead(20000);
    APPLY(replica_step, REPLICA(TURNED));
    APPLY(deployment_begin, );
    put("migrate", "slow", MIGRATION("false"));
    put("db", "1", MIGRATED("false"));
    lead(20000);
    assert_int_equal(data()->stage, STAGE_EMPTYING);

    const uint64_t run = service_slot_last(state_service_by_name(state(), "migrate"))->task;
    assert_int_not_equal(run, 0);
    APPLY(deployment_begin, );
    put("db", "2", LOCAL ",'replicated':['data:64M']");
    lead(20000);
    assert_int_equal(data()->stage, STAGE_READY);
    assert_int_not_equal(service_slot_last(state_service_by_name(state(), "migrate"))->task, run);
}

static void a_purge_reaches_the_snapshots_and_an_offline_secondary(void **unused) {
    (void)unused;
    struct replica_view view;
    deploy_replicated();
    const struct agent *secondary = other();
    const struct volume_job_scene scene = scene_now();
    const uint64_t point = snapshot(POINT_CAUSE(MANUAL));
    volume_view(state(), data(), &view);
    down(true);
    obey(home());
    assert_true(state_point_count(state()) == 1 && state_point(state(), point)->removing);
    assert_int_equal(replica_disposal(&scene, secondary, &view), REPLICA_TO_DELETE);
}

static void purging_what_a_move_left_behind_keeps_the_snapshots(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    const uint64_t point = snapshot(POINT_CAUSE(MANUAL));
    APPLY(volume_move, .volume = data()->number, .agent_id = other()->id);
    lead(10000);
    volume_report(other(), data(), FOUND(ARRIVED), data()->move);
    assert_int_equal(data()->phase, VOLUME_MOVED);
    APPLY(volume_remove, .volume = data()->number, .has_purge = true, .purge = true);
    assert_false(state_point(state(), point)->removing);
}

static void turning_the_trash_off_destroys_no_entry(void **unused) {
    (void)unused;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    deploy(LOCAL, "1");
    const uint64_t manual = snapshot(POINT_CAUSE(MANUAL)), daily = snapshot(POINT_CAUSE(SCHEDULE));
    down(false);
    config.has_trash_keep_ms = true;
    APPLY(config_set, .config = &config);
    obey(home());
    const struct point *trashed = point_of_name_after(state(), "*", "data", NULL);
    while (trashed && trashed->kind != POINT_KIND(TRASH))
        trashed = point_of_name_after(state(), "*", "data", trashed);
    assert_non_null(trashed);
    policy_run(TRASH_KEEP_DEFAULT_MS - 60000);
    assert_false(trashed->removing || state_point(state(), daily)->removing);
    policy_run(TRASH_KEEP_DEFAULT_MS);
    assert_true(trashed->removing && state_point(state(), daily)->removing && !state_point(state(), manual)->removing);
}

static void a_snapshot_dated_in_the_future_does_not_stay_the_newest(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    agent_clock_ms = RIG_WALL_S * UINT64_C(1100);
    uint64_t misdated = snapshot(POINT_CAUSE(MANUAL));
    agent_clock_ms = RIG_WALL_S * UINT64_C(1000);
    uint64_t fresh = snapshot(POINT_CAUSE(MANUAL));
    agent_clock_ms = 0;
    assert_true(point_is_newer(state_point(state(), fresh), state_point(state(), misdated)));
}

static void a_rollback_uses_the_last_trash_entry_whatever_the_clock_said(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    const int hours_ahead[] = {2, 1, -10, 0};
    for (size_t i = 0; i < 4; i++) {
        rig.clock_ahead_s = hours_ahead[i] * 3600;
        agent_clock_ms = (uint64_t)(RIG_WALL_S + rig.clock_ahead_s) * 1000;
        down(false);
        const uint64_t trashed = rig.w.index;
        obey(home());
        const struct volume_job *job = roll_back(false);
        job_run_to(job, VOLUME_JOB_DONE);
        assert_int_equal(volume_job_item(state(), job, 0)->point, trashed);
    }
    agent_clock_ms = 0;
}

static void only_good_snapshots_push_out_older_ones(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    protect(2);
    const struct point *oldest = state_point(state(), snapshot(POINT_CAUSE(SCHEDULE)));
    const struct point *export = state_point(state(), snapshot(POINT_CAUSE(EXPORT)));
    (void)snapshot(POINT_CAUSE(SCHEDULE));
    protect(1);
    failing = true;
    for (uint64_t day = 1; day <= 3; day++) {
        policy_run(day * DAY_MS);
        job_run_to(active_volume_job_after(state(), NULL), VOLUME_JOB_FAILED);
    }
    assert_true(export->removing && !oldest->removing && volume_snapshot_error(state(), data()));
    failing = false;
    policy_run(4 * DAY_MS);
    job_run_to(active_volume_job_after(state(), NULL), VOLUME_JOB_DONE);
    policy_run(0);
    assert_true(oldest->removing && !volume_snapshot_error(state(), data()) && !active_volume_job_after(state(), NULL));
}

static void a_full_disk_limit_rejects_snapshots_but_not_restarts_or_restores(void **unused) {
    (void)unused;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    role = (char *)"team";
    deploy_replicated();
    terms.role = role;
    terms.limit = (char *)"disk:100";
    APPLY(role_set, .roles = &list, .n_roles = 1);
    const uint64_t point = snapshot(POINT_CAUSE(MANUAL));
    assert_int_equal(snapshot_request(POINT_CAUSE(MANUAL)), OUTCOME_REFUSED);
    assert_non_null(strstr(rig.w.outcome->reason, "disk limit"));
    job_run_to(restore(point), VOLUME_JOB_DONE);
    assert_non_null(copy_of("db"));
}

static void a_rollback_with_data_can_be_undone_and_the_migration_deployed_again(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    deploy(LOCAL, "2");
    const struct volume_job *job = roll_back(true);
    job_run_to(job, VOLUME_JOB_SETTING_ASIDE);
    assert_true(!copy_of("web") && stack_latest(shop())->ordinal == 2);
    job_run_to(job, VOLUME_JOB_DONE);
    assert_string_equal(release_of("web"), "1");
    assert_true(copy_of("web")->launch.index > copy_of("db")->launch.index);
    const struct volume_job *undo = roll_back(true);
    assert_int_equal(volume_job_item(state(), undo, 0)->point, volume_job_item(state(), job, 0)->replaced);
    job_run_to(undo, VOLUME_JOB_DONE);
    assert_string_equal(release_of("web"), "2");
    job_run_to(roll_back(true), VOLUME_JOB_DONE);
    assert_int_equal(service("migrate")->slot_count, 2);
    deploy(LOCAL, "2");
    assert_int_equal(service("migrate")->slot_count, 3);
}

static void the_data_can_follow_an_earlier_rollback_of_the_release(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    deploy(LOCAL, "2");
    assert_null(roll_back(false));
    lead(20000);
    const struct volume_job *job = roll_back(true);
    assert_int_equal(state_point(state(), volume_job_item(state(), job, 0)->point)->cause, POINT_CAUSE(DEPLOYMENT));
    job_run_to(job, VOLUME_JOB_DONE);
    assert_string_equal(release_of("web"), "1");
}

static void a_snapshot_from_after_a_migration_is_not_used_to_undo_it(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    skips_snapshot = true;
    deploy(LOCAL, "2");
    skips_snapshot = false;
    deploy(LOCAL, "3");
    for (int i = 0; i < STACK_REVISIONS; i++) { /* The snapshots of one-off commands do not push out that of 3. */
        APPLY(deployment_begin, );
        (void)snapshot(POINT_CAUSE(DEPLOYMENT));
    }
    policy_run(0);
    assert_int_equal(rollback_request(1, true), OUTCOME_REFUSED);
    assert_int_equal(rollback_request(2, true), OUTCOME_OK);
}

static void a_deployment_ends_a_rollback_that_has_not_committed(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    deploy(LOCAL, "2");
    const struct volume_job *job = roll_back(true);
    job_run_to(job, VOLUME_JOB_SETTING_ASIDE);
    skips_snapshot = true;
    deploy(LOCAL, "3");
    job_run_to(job, VOLUME_JOB_FAILED);
    lead(20000);
    assert_false(job->committed);
    assert_string_equal(release_of("web"), "3");
}

static void a_removed_stack_never_starts_without_its_trashed_data(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    down(false);
    const struct volume_job *job = roll_back(false);
    lead(5000);
    assert_true(job->phase == VOLUME_JOB_WAITING && !copy_of("db"));
    failing = true;
    job_run_to(job, VOLUME_JOB_FAILED);
    assert_true(!data() && service("db")->stopped && stack_latest(shop())->status == REVISION_FAILED);
    failing = false;
    job = roll_back(false);
    job_run_to(job, VOLUME_JOB_DONE);
    assert_true(copy_of("db") && data()->number == volume_job_item(state(), job, 0)->volume);
    assert_string_equal(release_of("web"), "1");
}

/* Revision 1 has a database with a volume. In revision 2, `db` has none, or is gone. The volume is being removed. */
static void volume_abandon(bool keeps_db) {
    deploy(LOCAL, "1");
    APPLY(deployment_begin, );
    put("web", "2", "'tty':false");
    put("migrate", "2", "'schedule':{'awaited':true}");
    if (keeps_db) put("db", "2", "'tty':false");
    lead(20000);
    if (!keeps_db) APPLY(service_remove, .name = (char *)"db");
    lead(5000);
    APPLY(volume_remove, .volume = data()->number);
}

static void rollback_lose_machine(const struct agent *agent, uint64_t to) {
    assert_int_equal(rollback_request(to, false), OUTCOME_OK);
    const struct volume_job *job = state_volume_job_by_id(state(), job_last);
    assert_int_equal(job->revision, stack_latest(shop())->ordinal);
    dead = agent;
    if (job->phase == VOLUME_JOB_WAITING) APPLY(agent_unreachable, .agent = agent->number, .since = agent->registered);
    job_run_to(job, VOLUME_JOB_FAILED);
    lead(20000);
}

static void a_rollback_is_undone_if_the_trash_never_arrives(void **unused) {
    (void)unused;
    volume_abandon(true);
    rollback_lose_machine(home(), 1);
    assert_string_equal(release_of("db"), "2");
    assert_string_equal(release_of("web"), "2");
    assert_int_equal(stack_latest(shop())->status, REVISION_DEPLOYED);
    assert_int_equal(stack_rollback_default(shop())->ordinal, 1);
}

static void an_undone_rollback_keeps_the_changes_that_no_revision_had(void **unused) {
    (void)unused;
    volume_abandon(false);
    const struct agent *agent = home();
    obey(agent);
    APPLY(service_scale, .name = (char *)"web", .count = 2);
    lead(5000);
    rollback_lose_machine(agent, 1);
    assert_true(!service("db") && !data() && service("web")->counts.ready == 2);
    assert_string_equal(release_of("web"), "2");
    dead = NULL;
    job_run_to(roll_back(false), VOLUME_JOB_DONE);
    assert_string_equal(release_of("db"), "1");
}

static void a_failed_rollback_starts_no_service_that_was_stopped_without_its_volume(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    const struct agent *agent = home();
    APPLY(service_stop, .name = (char *)"db");
    lead(5000);
    APPLY(volume_remove, .volume = data()->number);
    obey(agent);
    rollback_lose_machine(agent, 1);
    assert_true(service("db")->stopped && !data());
}

static const struct task *web_spend_retries(void) {
    const struct task *copy = copy_of("web");
    rig_health(&rig, copy, false);
    rig_health(&rig, copy, false);
    assert_true(service_slot_last(service("web"))->spent_ms);
    return copy;
}

static void a_copy_that_fails_its_checks_during_a_snapshot_gets_time_to_recover(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    put("web", "2", "'health':{'command':'query','timeout_ms':1000}");
    lead(1000);
    rig_health(&rig, copy_of("web"), true);
    lead(60000);
    const uint64_t first = copy_of("web")->number;
    assert_int_equal(snapshot_request(POINT_CAUSE(MANUAL)), OUTCOME_OK);
    (void)web_spend_retries();
    lead(SNAPSHOT_PAUSE_DEFAULT_MS - 1000);
    const struct volume_job *job = state_volume_job_by_id(state(), job_last);
    obey(home());
    lead(2000);
    assert_true(job->phase == VOLUME_JOB_DONE && copy_of("web") && copy_of("web")->number == first);
    assert_false(service_slot_last(service("web"))->stop_ms);
    rig_health(&rig, copy_of("web"), true);
    lead(60000);

    /* A snapshot that copies for a long time does not protect a copy that stays unhealthy. */
    assert_int_equal(snapshot_request(POINT_CAUSE(MANUAL)), OUTCOME_OK);
    assert_int_equal(web_spend_retries()->number, first);
    rig_run(&rig, 3 * SNAPSHOT_PAUSE_DEFAULT_MS);
    assert_true(active_volume_job_after(state(), NULL) && copy_of("web")->number != first);
}

/* Returns the trash entry of the first deployment. */
static uint64_t redeploy_empty(void) {
    deploy(LOCAL, "1");
    down(false);
    obey(home());
    deploy(LOCAL, "1");
    return state_point_next(state(), 0)->id;
}

static void only_a_rollback_with_data_replaces_a_fresh_volume_with_the_trash(void **unused) {
    (void)unused;
    const uint64_t trashed = redeploy_empty();
    assert_null(roll_back(false));
    assert_non_null(strstr(stack_latest(shop())->notes, "stays in the trash"));
    const struct volume_job *job = roll_back(true);
    job_run_to(job, VOLUME_JOB_DONE);
    assert_true(volume_job_item(state(), job, 0)->point == trashed && volume_job_item(state(), job, 0)->replaced);
}

static void a_rollback_with_data_takes_the_trash_of_its_target(void **unused) {
    (void)unused;
    const uint64_t trashed = redeploy_empty();
    down(false);
    obey(home());
    assert_int_equal(rollback_request(1, true), OUTCOME_OK);
    const struct volume_job *job = state_volume_job_by_id(state(), job_last);
    job_run_to(job, VOLUME_JOB_DONE);
    assert_true(job->item_count == 1 && volume_job_item(state(), job, 0)->point == trashed);
    assert_string_equal(release_of("web"), "1");
}

static void the_trash_of_a_deleted_history_does_not_belong_to_a_new_revision(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    down(false);
    obey(home());
    APPLY(stack_purge, .stack = (char *)"shop", .role = role);
    deploy(LOCAL, "1");
    const uint64_t live = data()->number;
    for (const struct service *s = NULL; (s = state_service_next(state(), s ? s->number : 0));)
        APPLY(service_remove, .name = s->name);
    lead(5000);
    assert_true(stack_latest(shop())->ordinal == 1 && state_point_next(state(), 0)->revision == 1);
    assert_null(roll_back(true));
    assert_int_equal(data()->number, live);
}

static void a_rollback_does_not_wait_for_a_skipped_machine(void **unused) {
    (void)unused;
    deploy(LOCAL, "1");
    down(false);
    const uint64_t id = ++job_last;
    APPLY(stack_rollback, .stack = shop()->name, .role = role, .to = 1, .latest = stack_latest(shop())->number,
          .has_job = true, .job = id, .has_skipped_machines = true,
          .skipped_machines = {16, (uint8_t *)(uintptr_t)home()->uuid});
    assert_null(state_volume_job_by_id(state(), id));
    assert_non_null(strstr(stack_latest(shop())->notes, "gets an empty volume"));
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

/* A second replica is reloaded from snapshots, and must keep deciding the same. */
static void random_histories_keep_the_invariants_across_snapshots(void **unused) {
    (void)unused;
    const char *more = getenv("CONCLAVE_SEEDS");
    unsigned restores = 0, rollbacks = 0;
    for (uint64_t seed = 1; seed <= (more ? strtoull(more, NULL, 10) : 8); seed++) {
        struct rng rng;
        struct world w, twin;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        struct buf bytes;
        rng_seed(&rng, seed);
        world_open(&w);
        world_open(&twin);
        w.checked = twin.checked = false;
        for (int step = 0; step < 3000; step++) {
            const struct made command = point_random(&draw, w.state);
            assert_true(world_try(&w, command) == 0 && world_try(&twin, command) == 0);
            if (step % 50) continue;
            assert_true(hash128_equal(state_hash(twin.state), state_hash(w.state)));
            buf_init(&bytes, 64u << 20);
            assert_int_equal(state_snapshot(w.state, &bytes), 0);
            if (state_check(w.state, &w.err) || state_restore(twin.state, bytes.data, bytes.len, &w.err))
                fail_msg("seed %u, step %d: %s", (unsigned)seed, step, w.err.text);
            buf_done(&bytes);
        }
        for (const struct volume_job *job = NULL; (job = state_volume_job_next(w.state, job ? job->number : 0));) {
            restores += job->committed;
            rollbacks += job->committed && job->with_data;
        }
        world_close(&w);
        world_close(&twin);
    }
    assert_in_range(restores, 10, UINT32_MAX);
    assert_in_range(rollbacks, 2, UINT32_MAX);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_restore_stops_the_users_only_after_it_is_prepared),
        TEST(a_restore_fails_on_a_dead_machine_without_stopping_anything),
        TEST(a_failover_before_the_commit_leaves_the_data_unchanged),
        TEST(the_new_primary_repeats_the_installation),
        TEST(a_partly_restored_volume_is_held_until_another_restore_succeeds),
        TEST(restored_masters_do_not_repeat_an_installation),
        TEST(a_secondary_follows_the_primary_into_the_trash),
        TEST(the_secondary_of_a_lost_primary_goes_to_the_trash),
        TEST(only_a_wanted_version_cancels_the_conversion_that_a_migration_awaits),
        TEST(a_purge_reaches_the_snapshots_and_an_offline_secondary),
        TEST(purging_what_a_move_left_behind_keeps_the_snapshots),
        TEST(turning_the_trash_off_destroys_no_entry),
        TEST(a_snapshot_dated_in_the_future_does_not_stay_the_newest),
        TEST(a_rollback_uses_the_last_trash_entry_whatever_the_clock_said),
        TEST(only_good_snapshots_push_out_older_ones),
        TEST(a_full_disk_limit_rejects_snapshots_but_not_restarts_or_restores),
        TEST(a_rollback_with_data_can_be_undone_and_the_migration_deployed_again),
        TEST(the_data_can_follow_an_earlier_rollback_of_the_release),
        TEST(a_snapshot_from_after_a_migration_is_not_used_to_undo_it),
        TEST(a_deployment_ends_a_rollback_that_has_not_committed),
        TEST(a_removed_stack_never_starts_without_its_trashed_data),
        TEST(a_rollback_is_undone_if_the_trash_never_arrives),
        TEST(an_undone_rollback_keeps_the_changes_that_no_revision_had),
        TEST(a_failed_rollback_starts_no_service_that_was_stopped_without_its_volume),
        TEST(a_copy_that_fails_its_checks_during_a_snapshot_gets_time_to_recover),
        TEST(only_a_rollback_with_data_replaces_a_fresh_volume_with_the_trash),
        TEST(a_rollback_with_data_takes_the_trash_of_its_target),
        TEST(the_trash_of_a_deleted_history_does_not_belong_to_a_new_revision),
        TEST(a_rollback_does_not_wait_for_a_skipped_machine),
        cmocka_unit_test(random_histories_keep_the_invariants_across_snapshots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
