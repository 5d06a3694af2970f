/* SPDX-License-Identifier: Apache-2.0
 * Mirrors of restore points: apply, the leader's policy, its orders and the agents' reports, over model disks. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/agents/point_orders.h"
#include "scheduler/agents/points_report.h"
#include "scheduler/planner/volumes/mirror_policy.h"
#include "scheduler/state/points/evicted_points.h"
#include "scheduler/state/volumes/replicas.h"

#define AGENTS       4
#define POINTS       3 /* Their IDs begin with 1. */
#define POINT_BYTES  1000
#define CAPABILITIES (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_KEEPS_POINTS | CAPABILITY_REPLICATES)

#define APPLY(...)    assert_int_equal(RIG_DO(&rig, __VA_ARGS__), OUTCOME_OK)
#define REPLICA(step) .volume = data()->number, .epoch = data()->epoch, .what = REPLICA_STEP(step)
#define ON(agent)     (1u << (agent))

struct disk {
    bool has[POINTS + 1], damaged[POINTS + 1], ordered[POINTS + 1];
    uint64_t leaving, evicted; /* a point, or 0 */
    uint64_t space;
    size_t mirrored; /* how many of its points the leader lists as having a mirror */
    bool is_away, fails;
};

static struct rig rig;
static struct arena arena;
static struct disk disks[AGENTS + 1];
static struct mirror_policy policy;
static uint8_t mark[16];
static uint64_t trash;     /* the point that is a replica in the trash, or 0 */
static uint64_t discarded; /* the point with the writes that a choice has discarded, or 0 */

static const struct state *state(void) {
    return rig.w.state;
}

static const struct volume *data(void) {
    return family_after(state_family(state(), "*", "data"), NULL);
}

static uint32_t primary(void) {
    return volume_agent(state(), data())->number;
}

static uint32_t secondary(void) {
    return volume_secondary(state(), data())->number;
}

static uint32_t home_of(uint64_t id) {
    return point_agent(state(), state_point(state(), id))->number;
}

static unsigned machines_of(uint64_t id) {
    unsigned machines = 0;
    for (uint32_t n = 1; n <= AGENTS; n++)
        if (disks[n].has[id]) machines |= ON(n);
    return machines;
}

/* ---- agents ---- */

static void report(uint32_t n) {
    const struct disk *disk = &disks[n];
    Conclave__Points__Writer writer = CONCLAVE__POINTS__WRITER__INIT, *writers = &writer;
    Conclave__Points__Origin origin = CONCLAVE__POINTS__ORIGIN__INIT;
    Conclave__Points__Point points[POINTS + 1], *point_list[POINTS];
    Conclave__PointLink__MirrorProgress progress[POINTS + 1], *progress_list[POINTS];
    Conclave__PointLink__Report message = {.points = point_list, .mirrors = progress_list};
    Conclave__Log__PointInventory news;
    writer.service = (char *)"db";
    writer.index = origin.n_writers = 1;
    origin.writers = &writers;
    origin.has_replicated_bytes = trash != 0;
    origin.replicated_bytes = trash ? REPLICA_BYTES_LEAST : 0;
    for (uint64_t id = 1; id <= POINTS; id++) {
        points[id] = (Conclave__Points__Point)CONCLAVE__POINTS__POINT__INIT;
        Conclave__Points__Point *p = &points[id];
        p->id = p->wall_ms = id;
        p->kind = id == trash ? POINT_KIND(TRASH) : POINT_KIND(SNAPSHOT);
        p->cause = id == trash ? POINT_CAUSE(REMOVAL) : POINT_CAUSE(MANUAL);
        p->role = (char *)"*";
        p->volume = (char *)"data";
        p->mark = (ProtobufCBinaryData){sizeof mark, mark};
        p->bytes = POINT_BYTES;
        p->damaged = disk->damaged[id];
        p->origin = id == discarded ? NULL : &origin;
        if (id == discarded) p->kind = POINT_KIND(REPLACED);
        if (id == discarded) p->cause = POINT_CAUSE(REMOVAL);
        p->has_mark = p->has_bytes = p->has_damaged = true;
        progress[id] = (Conclave__PointLink__MirrorProgress){.point = id, .error = disk->fails ? (char *)"full" : NULL};
        if (disk->has[id]) point_list[message.n_points++] = p;
        if (disk->ordered[id]) progress_list[message.n_mirrors++] = &progress[id];
    }
    message.leaving = &disks[n].leaving;
    message.evicted = &disks[n].evicted;
    message.n_leaving = message.n_evicted = 1;
    const struct points_report parsed = {.message = &message};
    for (int round = 0; round < 3; round++) {
        assert_true(points_report_news(&parsed, state(), state_agent(state(), n), &arena, &news));
        if (points_news_is_empty(&news)) return;
        assert_int_equal(rig_apply(&rig, make_packed(COMMAND_OF(point_inventory, &news)->message)), OUTCOME_OK);
    }
    fail_msg("the report of agent %u is still news", n);
}

static void obey(uint32_t n) {
    const struct volume_job_scene scene = {.state = state()};
    Conclave__PointLink__Orders orders = CONCLAVE__POINT_LINK__ORDERS__INIT;
    struct disk *disk = &disks[n];
    assert_true(
        point_orders_make(&scene, state_agent(state(), n), &(Conclave__Link__VolumeOrders){0}, mark, &arena, &orders));
    memset(disk->ordered, 0, sizeof disk->ordered);
    for (size_t i = 0; i < orders.n_deletions; i++) {
        const uint64_t id = orders.deletions[i];
        const bool is_last = machines_of(id) == ON(n) && !disk->damaged[id];
        if (is_last && !state_point(state(), id)->removing) fail_msg("agent %u is to delete the only copy", n);
        disk->has[id] = disk->damaged[id] = false;
    }
    disk->mirrored = orders.n_mirrored;
    for (size_t i = 0; i < orders.n_mirrors; i++) {
        const uint64_t id = orders.mirrors[i]->point->id;
        const struct disk *source = &disks[home_of(id)];
        disk->ordered[id] = true;
        disk->has[id] |= source->has[id] && !source->damaged[id] && !source->is_away && !disk->fails;
    }
}

/* ---- the leader ---- */

static void propose(void *ctx, const struct command *command) {
    (void)ctx;
    assert_int_equal(rig_apply(&rig, make_packed(command->message)), OUTCOME_OK);
}

static struct mirror_machine machine_of(void *ctx, const struct agent *agent) {
    const struct disk *disk = &disks[agent->number];
    (void)ctx;
    return (struct mirror_machine){!disk->is_away, !disk->is_away, disk->is_away ? 0 : disk->space, 0};
}

static void settle(void) {
    for (int round = 0; round < 12; round++) {
        for (uint32_t n = 1; n <= AGENTS; n++) {
            if (disks[n].is_away) continue;
            report(n);
            obey(n);
            report(n);
        }
        (void)mirror_policy_run(&policy, state());
    }
}

static void secondary_set(uint32_t n) {
    APPLY(replica_step, REPLICA(SECONDARY), .has_agent = true, .agent = n);
    APPLY(replica_step, REPLICA(CURRENT));
}

/* Starts the writer of a volume that has three snapshots. */
static void deploy(const char *keys) {
    char spec[200];
    (void)snprintf(spec, sizeof spec, "{'command':'run','volumes':['data:/data']%s}", keys);
    assert_int_equal(rig_put(&rig, "db", 1, spec), OUTCOME_OK);
    rig_run(&rig, 500);
    memcpy(mark, data()->mark, sizeof mark);
    for (uint64_t id = 1; id <= POINTS; id++)
        disks[primary()].has[id] = true;
    settle();
}

static uint32_t other_than(unsigned machines) {
    uint32_t n = 1;
    while (machines & ON(n))
        n++;
    return n;
}

static void deploy_replicated(void) {
    deploy(",'replicated':['data:64M']");
    APPLY(replica_step, REPLICA(TURNED));
    secondary_set(other_than(ON(primary())));
    settle();
}

static int set_up(void **unused) {
    (void)unused;
    policy = (struct mirror_policy){.propose = propose, .machine_of = machine_of};
    trash = discarded = 0;
    arena_init(&arena, 256u << 20);
    rig_open(&rig, AGENTS, (struct make_amount){.cpus = 4, .mem = 4000});
    for (uint32_t n = 1; n <= AGENTS; n++) {
        disks[n] = (struct disk){.space = (uint64_t)n * 10 * POINT_BYTES};
        APPLY(agent_inventory, .agent = n, .registered = state_agent(state(), n)->registered,
              .capabilities = CAPABILITIES);
    }
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    arena_done(&arena);
    return 0;
}

/* ---- tests ---- */

static void points_follow_the_sides_of_their_volume(void **unused) {
    (void)unused;
    deploy_replicated();
    const uint32_t first = primary(), second = secondary(), third = other_than(ON(first) | ON(second));
    assert_int_equal(machines_of(1), ON(first) | ON(second));
    assert_int_equal(state_point_count(state()), POINTS);
    assert_true(disks[first].mirrored == POINTS && disks[second].mirrored == 0);

    disks[first].is_away = true;
    APPLY(replica_step, REPLICA(SWAP));
    settle();
    assert_int_equal(home_of(1), second);

    disks[first].is_away = false;
    disks[third].fails = true;
    secondary_set(third);
    settle();
    assert_int_equal(machines_of(1), ON(first) | ON(second));
    disks[third].fails = false;
    settle();
    assert_int_equal(machines_of(1), ON(second) | ON(third));
}

static void points_follow_the_replicas_of_a_removed_volume(void **unused) {
    (void)unused;
    trash = POINTS;
    memset(mark, 1, sizeof mark);
    disks[1].has[1] = disks[1].has[trash] = true;
    settle();
    assert_int_equal(machines_of(1), ON(1));
    disks[2].has[trash] = true;
    settle();
    assert_int_equal(machines_of(1), ON(1) | ON(2));
}

static void discarded_writes_get_a_mirror_beside_the_trash(void **unused) {
    (void)unused;
    trash = POINTS;
    discarded = 1;
    memset(mark, 1, sizeof mark);
    disks[1].has[trash] = disks[2].has[discarded] = true;
    settle();
    assert_int_equal(machines_of(discarded), ON(1) | ON(2));
}

static void a_purge_lasts_until_every_machine_has_deleted_the_point(void **unused) {
    uint64_t id = 1;
    (void)unused;
    deploy_replicated();
    disks[secondary()].is_away = true;
    APPLY(point_remove, .points = &id, .n_points = 1, .reason = POINT_REMOVAL(PURGE));
    settle();
    assert_true(state_point(state(), id)->removing);
    assert_int_equal(home_of(id), secondary());
    disks[secondary()].is_away = false;
    settle();
    assert_null(state_point(state(), id));
    assert_int_equal(machines_of(id), 0);
}

static void a_mirror_repairs_a_damaged_or_evicted_point_without_an_alert(void **unused) {
    (void)unused;
    deploy_replicated();
    disks[primary()].damaged[1] = true;
    disks[primary()].has[2] = false;
    disks[primary()].evicted = 2;
    settle();
    for (uint64_t id = 1; id <= POINTS; id++) {
        assert_true(point_is_usable(state_point(state(), id)));
        assert_int_equal(machines_of(id), ON(primary()) | ON(secondary()));
    }
    assert_false(disks[primary()].damaged[1]);
    assert_null(state_evicted_point_next(state(), 0));
}

static void an_only_copy_moves_to_a_machine_that_works(void **unused) {
    (void)unused;
    deploy("");
    const uint32_t own = primary(), largest = own == AGENTS ? AGENTS - 1 : AGENTS;
    disks[largest].fails = true;
    disks[own].leaving = 1;
    settle();
    assert_int_equal(machines_of(1), ON(home_of(1)));
    assert_true(home_of(1) != own && home_of(1) != largest);
    assert_ptr_equal(point_volume(state(), state_point(state(), 1)), data());
    assert_null(state_mirror_next(state(), 0));
    assert_int_equal(machines_of(2), ON(own));
}

static void a_move_obeys_the_constraints_and_the_eviction_is_recorded(void **unused) {
    char keys[100];
    (void)unused;
    (void)snprintf(keys, sizeof keys, ",'constraints':['node.id == %s']", state_agent(state(), 1)->id);
    deploy(keys);
    disks[1].leaving = 1;
    settle();
    assert_int_equal(machines_of(1), ON(1));
    disks[1].has[1] = false;
    disks[1].evicted = 1;
    settle();
    assert_int_equal(state_evicted_point_next(state(), 0)->id, 1);
}

/* obey() fails if an order would delete the last copy. */
static void random_faults_never_cost_the_last_copy(void **unused) {
    struct rng rng;
    (void)unused;
    deploy_replicated();
    rng_seed(&rng, 99);
    for (int step = 0; step < 4000; step++) {
        const uint32_t n = 1 + (uint32_t)rng_below(&rng, AGENTS), kind = (uint32_t)rng_below(&rng, 32);
        if (kind == 0) disks[n].is_away = !disks[n].is_away;
        if (kind == 1) disks[n].fails = !disks[n].fails;
        if (kind == 2) disks[n].leaving = rng_below(&rng, POINTS + 1);
        if (kind == 3) APPLY(replica_step, REPLICA(SWAP));
        if (kind == 4 && n != primary() && n != secondary()) secondary_set(n);
        if (kind > 24) (void)mirror_policy_run(&policy, state());
        if (kind > 4 && kind <= 24 && !disks[n].is_away) (kind % 2 ? report : obey)(n);
    }
    for (uint32_t n = 1; n <= AGENTS; n++) {
        disks[n].is_away = disks[n].fails = false;
        disks[n].leaving = 0;
    }
    settle();
    for (uint64_t id = 1; id <= POINTS; id++) {
        assert_int_equal(machines_of(id), ON(primary()) | ON(secondary()));
        assert_int_equal(home_of(id), primary());
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(points_follow_the_sides_of_their_volume),
        TEST(points_follow_the_replicas_of_a_removed_volume),
        TEST(discarded_writes_get_a_mirror_beside_the_trash),
        TEST(a_purge_lasts_until_every_machine_has_deleted_the_point),
        TEST(a_mirror_repairs_a_damaged_or_evicted_point_without_an_alert),
        TEST(an_only_copy_moves_to_a_machine_that_works),
        TEST(a_move_obeys_the_constraints_and_the_eviction_is_recorded),
        TEST(random_faults_never_cost_the_last_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
