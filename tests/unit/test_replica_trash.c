/* SPDX-License-Identifier: Apache-2.0
 * What the masters order for the data of removed volumes, and how a restore reuses a trashed image.
 * tests/kernels/test_only_copy.py covers the agents. */
#include "../lib/cmocka_all.h"

#include <string.h>

#include "base/alarm_table/table.h"
#include "planner_rig.h"
#include "scheduler/agents/point_orders.h"
#include "scheduler/api/points/point_alarms.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/reader/survival/lost_undos.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/volumes/replicas.h"

#define AGENTS       3
#define POINT        77
#define CAPABILITIES (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_KEEPS_POINTS | CAPABILITY_REPLICATES)

#define APPLY(...)    assert_int_equal(RIG_DO(&rig, __VA_ARGS__), OUTCOME_OK)
#define REPLICA(step) .volume = rows()->number, .epoch = rows()->epoch, .what = REPLICA_STEP(step)

static struct rig rig;
static struct arena arena;
static const struct agent *first, *second; /* the original primary and secondary */

static const struct volume *rows(void) {
    return family_after(state_family(rig.w.state, "*", "rows"), NULL);
}

static struct replica_view view_now(void) {
    struct replica_view view;
    volume_view(rig.w.state, rows(), &view);
    return view;
}

static struct point_reporter reporter_of(void *ctx, const struct agent *agent) {
    (void)ctx, (void)agent;
    return (struct point_reporter){.connected = true};
}

/* `view` is that of a replica which the agent is to remove, or NULL. */
static const Conclave__PointLink__Orders *orders_of(const struct agent *agent, const struct replica_view *view) {
    static Conclave__PointLink__Orders orders;
    static struct replica_order_message message;
    static struct replica_order order;
    const struct volume_job_scene scene = {rig.w.state, rig.now_ms, reporter_of, NULL};
    if (view) order = (struct replica_order){.view = *view, .removes = true};
    Conclave__Link__ReplicaOrder *list = view ? replica_order_write(&order, &message) : NULL;
    const Conclave__Link__VolumeOrders volume_orders = {.replicas = &list, .n_replicas = view != NULL};
    conclave__point_link__orders__init(&orders);
    assert_true(point_orders_make(&scene, agent, &volume_orders, agent->uuid, &arena, &orders));
    return &orders;
}

static const Conclave__PointLink__Removal *removal_of(const struct agent *agent, const struct replica_view *view) {
    const Conclave__PointLink__Orders *orders = orders_of(agent, view);
    assert_int_equal(orders->n_removals, 1);
    return orders->removals[0];
}

static void trash_report(const struct agent *agent, const Conclave__PointLink__Removal *removal) {
    Conclave__Points__Point p = CONCLAVE__POINTS__POINT__INIT, *list = &p;
    p.id = POINT;
    p.kind = POINT_KIND(TRASH);
    p.cause = POINT_CAUSE(REMOVAL);
    p.role = removal->role;
    p.volume = removal->name;
    p.has_mark = removal->origin->has_replicated_bytes = true;
    p.mark = removal->mark;
    p.wall_ms = removal->wall_ms;
    p.origin = removal->origin;
    p.origin->replicated_bytes = REPLICA_BYTES_LEAST;
    APPLY(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &list, .n_found = 1);
}

static void service_remove(void) {
    APPLY(service_remove, .name = (char *)"db");
    rig_run(&rig, 5000);
}

/* Removes the volume. Its primary reaches the trash, and the record goes. */
static void volume_trash(void) {
    const struct agent *home = volume_agent(rig.w.state, rows());
    uint64_t number = rows()->number;
    service_remove();
    APPLY(volume_remove, .volume = number);
    trash_report(home, removal_of(home, NULL));
    APPLY(agent_inventory, .agent = home->number, .registered = home->registered, .capabilities = CAPABILITIES,
          .absent = &number, .n_absent = 1);
    assert_null(rows());
}

static void replicated_deploy(void) {
    assert_int_equal(rig_put(&rig, "db", 1, "{'command':'run','volumes':['rows:/rows'],'replicated':['rows:64M']}"),
                     OUTCOME_OK);
    rig_run(&rig, 2000);
    first = volume_agent(rig.w.state, rows());
    second = state_agent(rig.w.state, first->number % AGENTS + 1);
    APPLY(replica_step, REPLICA(TURNED));
    APPLY(replica_step, REPLICA(SECONDARY), .has_agent = true, .agent = second->number);
    APPLY(replica_step, REPLICA(CURRENT));
}

static int set_up(void **unused) {
    (void)unused;
    arena_init(&arena, 1u << 20);
    rig_open(&rig, AGENTS, (struct make_amount){.cpus = 4, .mem = 4000});
    for (uint32_t n = 1; n <= AGENTS; n++)
        APPLY(agent_inventory, .agent = n, .registered = state_agent(rig.w.state, n)->registered,
              .capabilities = CAPABILITIES);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    arena_done(&arena);
    return 0;
}

/* ---- removals ---- */

static void a_current_secondary_becomes_a_mirror(void **unused) {
    (void)unused;
    replicated_deploy();
    const struct replica_view view = view_now();
    volume_trash();
    const Conclave__PointLink__Removal *removal = removal_of(second, &view);
    assert_true(!removal->purge && removal->origin && removal->origin->n_writers == 1);
    assert_int_equal(removal->point, POINT);
    trash_report(second, removal);
    assert_int_equal(state_point_count(rig.w.state), 1);
}

static void snapshot_report(const struct agent *agent, const struct point *trash) {
    Conclave__Points__Point p = CONCLAVE__POINTS__POINT__INIT, *list = &p;
    Conclave__Points__Origin origin = CONCLAVE__POINTS__ORIGIN__INIT;
    p.id = POINT + 1;
    p.kind = POINT_KIND(SNAPSHOT);
    p.cause = POINT_CAUSE(MANUAL);
    p.role = trash->role;
    p.volume = trash->name;
    p.has_mark = p.has_bytes = origin.has_replicated_bytes = true;
    p.mark = (ProtobufCBinaryData){sizeof trash->mark, (uint8_t *)(uintptr_t)trash->mark};
    p.wall_ms = trash->wall_ms - 1;
    p.origin = &origin;
    origin.replicated_bytes = REPLICA_BYTES_LEAST;
    APPLY(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &list, .n_found = 1);
}

static bool first_machine_loses(const char *text) {
    struct json_writer w;
    struct buf out;
    buf_init(&out, 1000);
    json_writer_init(&w, &out);
    json_begin_object(&w);
    const struct caller viewer = {.granted = 1u << RIGHT_VIEW};
    lost_undos_write(&w, &(struct view){.state = rig.w.state, .caller = &viewer}, first, "");
    json_end_object(&w);
    const bool found = memmem(out.data, out.len, text, strlen(text)) != NULL;
    buf_done(&out);
    return found;
}

static void the_points_of_a_removed_volume_are_at_risk_until_they_are_mirrored(void **unused) {
    (void)unused;
    static struct alarms alarms;
    replicated_deploy();
    const struct replica_view view = view_now();
    volume_trash();
    const struct point *trash = state_point(rig.w.state, POINT);
    snapshot_report(first, trash);
    assert_true(first_machine_loses("{\"volume\":\"rows\",\"role\":\"*\",\"points\":2}"));
    trash_report(second, removal_of(second, &view));
    assert_true(first_machine_loses("\"points\":1}"));

    APPLY(point_mirror, .point = POINT + 1, .what = MIRROR_STEP(ADD),
          .machine = {sizeof second->uuid, (uint8_t *)(uintptr_t)second->uuid});
    Conclave__Log__MirrorFailure failure = CONCLAVE__LOG__MIRROR_FAILURE__INIT, *failures = &failure;
    failure.point = POINT + 1;
    failure.error = (char *)"the disk is full";
    APPLY(point_inventory, .agent = second->number, .registered = second->registered, .failures = &failures,
          .n_failures = 1);
    point_alarms(rig.w.state, trash->wall_ms, &alarms);
    assert_int_equal(alarms.n, 1);
    assert_string_equal(alarms.items[0].code, ALARM_RESTORE_POINT_NOT_MIRRORED);

    snapshot_report(second, trash);
    assert_false(first_machine_loses("points"));
}

static void an_outdated_replica_gets_no_origin_even_if_the_trash_is_empty(void **unused) {
    (void)unused;
    uint64_t id = POINT;
    replicated_deploy();
    const struct replica_view view = view_now();
    APPLY(replica_step, REPLICA(SWAP));
    APPLY(replica_step, REPLICA(ALONE));
    volume_trash();
    APPLY(point_inventory, .agent = second->number, .registered = second->registered, .absent = &id, .n_absent = 1);
    const Conclave__PointLink__Removal *removal = removal_of(first, &view);
    assert_true(!removal->purge && !removal->origin && !removal->has_wall_ms && !removal->has_point);
}

static void a_replaced_replica_learns_that_a_choice_has_discarded_it(void **unused) {
    (void)unused;
    replicated_deploy();
    APPLY(replica_step, REPLICA(ALONE));
    const struct replica_view view = view_now();
    APPLY(volume_choose, .volume = rows()->number, .has_secondary = true, .secondary = true, .has_failed_epoch = true,
          .failed_epoch = view.epoch);
    APPLY(replica_step, REPLICA(SECONDARY), .has_agent = true, .agent = second->number % AGENTS + 1);
    APPLY(replica_step, REPLICA(CURRENT));
    const uint64_t discard_epoch = removal_of(first, &view)->discard_epoch;
    assert_true(replica_view_is_discarded(&view, first->uuid, discard_epoch));
    assert_false(replica_view_is_discarded(&view, second->uuid, discard_epoch));
    service_remove();
    APPLY(volume_remove, .volume = rows()->number, .has_purge = true, .purge = true);
    assert_true(removal_of(first, &view)->purge && !removal_of(first, &view)->has_discard_epoch);
}

/* Purges the trash entry, and lets its agent report that. */
static void trash_purge(const struct agent *agent) {
    uint64_t id = POINT;
    APPLY(point_remove, .points = &id, .n_points = 1, .reason = POINT_REMOVAL(PURGE));
    APPLY(point_inventory, .agent = agent->number, .registered = agent->registered, .absent = &id, .n_absent = 1);
}

static void a_purge_of_the_trash_reaches_an_offline_secondary(void **unused) {
    (void)unused;
    replicated_deploy();
    const struct replica_view view = view_now();
    APPLY(replica_step, REPLICA(ALONE));
    volume_trash();
    assert_false(removal_of(second, &view)->purge);
    trash_purge(first);
    assert_true(removal_of(second, &view)->purge);
}

static void a_purge_of_the_trash_reaches_an_offline_primary(void **unused) {
    (void)unused;
    replicated_deploy();
    const struct replica_view view = view_now();
    service_remove();
    APPLY(volume_remove, .volume = rows()->number);
    trash_report(second, removal_of(second, &view));
    assert_false(removal_of(first, NULL)->purge);
    trash_purge(second);
    assert_true(removal_of(first, NULL)->purge);
}

static void a_purge_of_the_trash_spares_the_writes_that_a_choice_discarded(void **unused) {
    (void)unused;
    replicated_deploy();
    APPLY(replica_step, REPLICA(ALONE));
    const struct replica_view view = view_now();
    APPLY(volume_choose, .volume = rows()->number, .has_secondary = true, .secondary = true, .has_failed_epoch = true,
          .failed_epoch = view.epoch);
    volume_trash();
    assert_true(replica_view_is_discarded(&view, first->uuid, removal_of(first, &view)->discard_epoch));
    trash_purge(second);
    assert_false(removal_of(first, &view)->purge);
}

static void a_purge_of_the_trash_spares_a_replica_that_may_be_newer(void **unused) {
    (void)unused;
    replicated_deploy();
    APPLY(replica_step, REPLICA(WAIT));
    const struct replica_view view = view_now();
    volume_trash();
    trash_purge(first);
    assert_false(removal_of(second, &view)->purge);
}

/* The machine that is left may have only the half-synced replica of a move that a choice has ended. */
static void a_recovery_releases_the_replicas_that_cannot_be_chosen(void **unused) {
    (void)unused;
    replicated_deploy();
    const struct agent *third = state_agent(rig.w.state, second->number % AGENTS + 1);
    struct volume lost = *rows();
    assert_false(volume_was_recovered_without(rig.w.state, &lost, third));
    lost.recovered = true;
    assert_true(volume_was_recovered_without(rig.w.state, &lost, third));
    assert_false(volume_was_recovered_without(rig.w.state, &lost, second));
    memcpy(lost.previous, third->uuid, sizeof lost.previous);
    assert_false(volume_was_recovered_without(rig.w.state, &lost, third));
    lost.unusable = 1u << CHOICE_PREVIOUS;
    assert_true(volume_was_recovered_without(rig.w.state, &lost, third));
}

static void an_abandoned_volume_is_dated_by_its_abandonment(void **unused) {
    (void)unused;
    assert_int_equal(rig_put(&rig, "db", 1, "{'command':'run','volumes':['rows:/rows']}"), OUTCOME_OK);
    rig_run(&rig, 2000);
    service_remove();
    APPLY(volume_abandon, .volume = rows()->number);
    const uint64_t abandoned_wall_ms = RIG_WALL_S * UINT64_C(1000) + rig.now_ms;
    rig_run(&rig, 10000);
    APPLY(volume_remove, .volume = rows()->number);
    const Conclave__PointLink__Removal *removal = removal_of(volume_agent(rig.w.state, rows()), NULL);
    assert_null(removal->origin);
    assert_int_equal(removal->wall_ms, abandoned_wall_ms);
}

/* ---- the undo ---- */

static void restore_advance(const struct volume_job *job, bool reuses_image) {
    uint64_t epoch = volume_job_epoch(rows());
    uint32_t item = 0;
    APPLY(volume_job_step, .job = job->id, .phase = job->phase, .what = VOLUME_JOB_STEP(ADVANCE), .epochs = &epoch,
          .n_epochs = 1, .reused_images = &item, .n_reused_images = reuses_image);
}

static const struct volume_job *undo_commit(bool reuses_image) {
    replicated_deploy();
    const struct replica_view view = view_now();
    volume_trash();
    trash_report(second, removal_of(second, &view));
    APPLY(volume_restore, .job = 1, .point = POINT);
    const struct volume_job *job = state_volume_job_by_id(rig.w.state, 1);
    assert_true(orders_of(first, NULL)->restores[0]->reuse_image);
    while (!job->committed)
        restore_advance(job, reuses_image);
    assert_int_equal(orders_of(first, NULL)->restores[0]->reuse_image, reuses_image);
    assert_int_equal(volume_replicated(rows()), reuses_image);
    return job;
}

static void an_undo_gives_each_machine_its_image(void **unused) {
    (void)unused;
    const struct volume_job *job = undo_commit(true);
    assert_true(rows()->held && !uuid_is_set(rows()->secondary));
    assert_int_equal(volume_trashed_image(rig.w.state, rows(), first), POINT);
    APPLY(replica_step, REPLICA(ALONE));
    restore_advance(job, false);
    assert_true(job->phase == VOLUME_JOB_DONE && !rows()->held && rows()->claim_count == 1);
    assert_int_equal(volume_trashed_image(rig.w.state, rows(), first), 0);
    assert_int_equal(volume_trashed_image(rig.w.state, rows(), second), POINT);
}

static void an_agent_that_does_not_reuse_the_image_gets_a_local_volume(void **unused) {
    (void)unused;
    (void)undo_commit(false);
}

static void an_undo_that_is_canceled_before_the_promotion_leaves_the_trash(void **unused) {
    (void)unused;
    (void)undo_commit(true);
    APPLY(volume_job_cancel, .job = 1, .has_force = true, .force = true);
    assert_null(rows());
    APPLY(volume_restore, .job = 2, .point = POINT);
}

static void an_undo_that_is_canceled_after_the_promotion_leaves_a_whole_volume(void **unused) {
    (void)unused;
    (void)undo_commit(true);
    APPLY(replica_step, REPLICA(ALONE));
    APPLY(volume_job_cancel, .job = 1, .has_force = true, .force = true);
    assert_true(!rows()->held && !rows()->incomplete);
    assert_int_equal(volume_trashed_image(rig.w.state, rows(), first), POINT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_current_secondary_becomes_a_mirror),
        TEST(the_points_of_a_removed_volume_are_at_risk_until_they_are_mirrored),
        TEST(an_outdated_replica_gets_no_origin_even_if_the_trash_is_empty),
        TEST(a_replaced_replica_learns_that_a_choice_has_discarded_it),
        TEST(a_purge_of_the_trash_reaches_an_offline_secondary),
        TEST(a_purge_of_the_trash_reaches_an_offline_primary),
        TEST(a_purge_of_the_trash_spares_the_writes_that_a_choice_discarded),
        TEST(a_purge_of_the_trash_spares_a_replica_that_may_be_newer),
        TEST(a_recovery_releases_the_replicas_that_cannot_be_chosen),
        TEST(an_abandoned_volume_is_dated_by_its_abandonment),
        TEST(an_undo_gives_each_machine_its_image),
        TEST(an_agent_that_does_not_reuse_the_image_gets_a_local_volume),
        TEST(an_undo_that_is_canceled_before_the_promotion_leaves_the_trash),
        TEST(an_undo_that_is_canceled_after_the_promotion_leaves_a_whole_volume),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
