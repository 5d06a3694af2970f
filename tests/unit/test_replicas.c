/* SPDX-License-Identifier: Apache-2.0
 * Replicated volumes among services and the planner. tests/sim/replicas has the faults of agents. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "base/array.h"
#include "planner_rig.h"
#include "scheduler/networks/distributor.h"
#include "scheduler/planner/failback.h"
#include "scheduler/planner/mount_groups.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/points/lost_volumes.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/volumes/homes.h"

#define AGENTS               3
#define DB                   (char *)"db"
#define SPEC(volumes, sizes) "{'command':'run','volumes':[" volumes "],'replicated':[" sizes "]}"
#define ROWS(size)           SPEC("'rows:/rows'", "'rows:" size "'")
#define APPLY(...)           assert_int_equal(RIG_DO(&rig, __VA_ARGS__), OUTCOME_OK)
#define MEGABYTES(n)         ((uint64_t)(n) << 20)

#define STEP(v, name) RIG_DO(&rig, replica_step, .volume = (v)->number, .epoch = (v)->epoch, .what = REPLICA_STEP(name))

static struct rig rig;
static uint32_t dead;                 /* an agent that nobody hears */
static struct agent_sides dead_sides; /* what the leader knows of it */
static bool kernel_survives;          /* only its agent has died */
static uint64_t rooms[AGENTS + 1];
static bool stalls; /* no secondary catches up */

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct volume *volume(const char *name) {
    return family_after(state_family(rig.w.state, "*", name), NULL);
}

static const struct task *copy(void) {
    return state_task(rig.w.state, service_slot_last(state_service_by_name(rig.w.state, DB))->task);
}

static uint32_t primary_of(const char *name) {
    return volume_agent(rig.w.state, volume(name))->number;
}

static uint32_t secondary_of(const char *name) {
    const struct agent *secondary = volume_secondary(rig.w.state, volume(name));
    return secondary ? secondary->number : 0;
}

static uint32_t third_of(const char *name) {
    return 1 + 2 + 3 - primary_of(name) - secondary_of(name);
}

/* ---- agents that do at once what they are told ---- */

static void report_make(const struct volume *v, const struct agent *on, struct replica_report *ret) {
    const struct agent *primary = volume_agent(rig.w.state, v), *secondary = volume_secondary(rig.w.state, v);
    memset(ret, 0, sizeof *ret);
    volume_view(rig.w.state, v, &ret->view);
    ret->connected = secondary && (kernel_survives || (primary->number != dead && secondary->number != dead));
    ret->disk = DISK_UP_TO_DATE;
    ret->complete = ret->evidence.given = true;
    ret->evidence.trust = TRUST_COMPLETE;
    if (stalls && on == secondary && !v->secondary_current) ret->disk = DISK_INCONSISTENT;
    ret->primary = ret->open = on == primary;
    if (on != primary) return;
    if (ret->connected != v->secondary_current && !(ret->connected && stalls))
        ret->ask = ret->connected ? ASK_CURRENT : ASK_ALONE;
    if (v->stage != STAGE_READY) ret->ask = ASK_CONVERTED;
}

static struct agent_sides sides_of(void *ctx, const struct agent *on) {
    static struct replica_report reports[AGENTS + 1][4];
    struct agent_sides ret = {
        .reported = true, .reports = reports[on->number], .room = rooms[on->number], .address = on->number};
    (void)ctx;
    if (on->number == dead) return dead_sides;
    for (const struct volume *v = NULL; (v = state_replicated_after(rig.w.state, v));)
        if (volume_has_side_on(v, on)) report_make(v, on, &reports[on->number][ret.count++]);
    return ret;
}

static struct replica_witnesses *witnesses_of(void *ctx, const struct volume *v) {
    static struct replica_witnesses witnesses;
    (void)ctx;
    (void)v;
    return &witnesses;
}

static void volume_reconcile(const struct volume *v) {
    struct mount_groups groups;
    const struct replica_scene scene = {rig.w.state, rig.now_ms, true, false, sides_of, witnesses_of, NULL, &groups};
    struct replica_plan plan;
    uint32_t cursor = 0;
    mount_groups_init(&groups);
    mount_groups_refresh(&groups, rig.w.state, rig.now_ms);
    bool planned = replica_plan_urgent(&scene, v, &plan) || replica_plan_routine(&scene, v, &cursor, &plan);
    mount_groups_clear(&groups);
    if (!planned) return;
    if (plan.hands_over)
        (void)RIG_DO(&rig, volume_move, .volume = v->number, .agent_id = volume_secondary(rig.w.state, v)->id);
    else
        (void)rig_apply(&rig, make_packed(COMMAND_OF(replica_step, &plan.step)->message));
}

static void run(uint64_t ms) {
    for (; ms; ms -= 250) {
        rig_run(&rig, 250);
        for (const struct volume *v = NULL; (v = state_replicated_after(rig.w.state, v));)
            volume_reconcile(v);
    }
}

static void serve(const char *json) {
    assert_int_equal(rig_put(&rig, DB, 1, json), OUTCOME_OK);
    run(10000);
}

static void kill_machine(uint32_t number) {
    dead = rig.silent = rig.dead = number;
    run(3000);
}

static void capabilities_tell(uint64_t capabilities) {
    for (uint32_t n = 1; n <= AGENTS; n++)
        (void)RIG_DO(&rig, agent_inventory, .agent = n, .registered = agent(n)->registered,
                     .capabilities = CAPABILITY_KEEPS_VOLUMES | capabilities);
}

static int set_up(void **unused) {
    (void)unused;
    dead = stalls = kernel_survives = false;
    dead_sides = (struct agent_sides){.unheard_ms = REPLICA_UNHEARD_MS};
    for (uint32_t n = 1; n <= AGENTS; n++)
        rooms[n] = MEGABYTES(4096);
    rig_open(&rig, AGENTS, (struct make_amount){.cpus = 4, .mem = 4000});
    capabilities_tell(CAPABILITY_REPLICATES);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

/* ---- failover ---- */

static void the_copy_starts_on_the_secondary_when_its_machine_dies(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    assert_string_equal(replication_state_name(volume("rows")), "current");
    uint32_t old = primary_of("rows"), next = secondary_of("rows");
    const struct task *lost = copy();
    kill_machine(old);
    assert_true(copy()->agent == next && copy()->state == TASK_RUNNING && lost->state == TASK_LOST);
    assert_true(secondary_of("rows") == old && !volume("rows")->secondary_current);
}

static void unanswered_probes_end_the_wait_for_the_primarys_agent(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    uint32_t old = primary_of("rows"), next = secondary_of("rows");
    dead_sides.unheard_ms = REPLICA_UNHEARD_MS - 1;
    kill_machine(old);
    assert_int_equal(primary_of("rows"), old);
    dead_sides.machine_suspect = true;
    run(250);
    assert_int_equal(primary_of("rows"), next);
}

static void a_stale_secondary_is_never_promoted(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    const struct volume *v = volume("rows");
    uint32_t old = primary_of("rows");
    uint64_t epoch = v->epoch;
    assert_int_equal(STEP(v, ALONE), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, replica_step, .volume = v->number, .epoch = epoch, .what = REPLICA_STEP(CURRENT)),
                     OUTCOME_NO_CHANGE);
    assert_int_equal(STEP(v, SWAP), OUTCOME_NO_CHANGE);
    kill_machine(old);
    assert_int_equal(primary_of("rows"), old);
}

static void an_operator_may_choose_it_only_when_the_primary_is_away(void **unused) {
    (void)unused;
    stalls = true;
    serve(ROWS("64M"));
    uint32_t old = primary_of("rows"), next = secondary_of("rows");
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = 1, .has_secondary = true, .secondary = true),
                     OUTCOME_REFUSED);
    kill_machine(old);
    assert_int_equal(rig_apply(&rig, make_unreachable(old, agent(old)->since)), OUTCOME_OK);
    APPLY(volume_choose, .volume = 1, .has_secondary = true, .secondary = true);
    run(2000);
    assert_true(copy()->agent == next && volume("rows")->chosen == volume("rows")->epoch);
}

static void volumes_of_one_copy_fail_over_together(void **unused) {
    (void)unused;
    serve(SPEC("'rows:/rows','wal:/wal'", "'rows:64M','wal:64M'"));
    uint32_t next = secondary_of("rows");
    assert_int_equal(secondary_of("wal"), next);
    kill_machine(primary_of("rows"));
    assert_true(primary_of("rows") == next && primary_of("wal") == next && copy()->agent == next);
}

static void a_plain_companion_keeps_it_where_it_is(void **unused) {
    (void)unused;
    serve(SPEC("'rows:/rows','wal:/wal'", "'rows:64M'"));
    uint32_t old = primary_of("rows");
    assert_ptr_equal(volume_swap_hindrance(rig.w.state, volume("rows")), volume("wal"));
    kill_machine(old);
    assert_int_equal(primary_of("rows"), old);
}

/* ---- a full machine, and failbacks ---- */

#define LARGE_DB "{'command':'run','resources':'cpus:3;mem:1','volumes':['rows:/rows'],'replicated':['rows:64M']}"
#define BACKUP   "{'command':'true','volumes':['rows:/rows:ro','dumps:/dumps'],'schedule':{'cron':'* * * * *'}}"

static const struct service *service(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

static void revive(void) {
    dead = rig.silent = rig.dead = 0;
    run(1000);
    assert_true(volume("rows")->secondary_current);
}

/* Fills the secondary's machine with a copy that is free to move, unless `more` says otherwise. */
static void secondary_fill(const char *more) {
    char json[200];
    rig.full = third_of("rows");
    (void)snprintf(json, sizeof json, "{'command':'run','resources':'cpus:2;mem:1'%s}", more);
    assert_int_equal(rig_put(&rig, "filler", 1, json), OUTCOME_OK);
    run(1000);
    rig.full = 0;
    assert_int_equal(service_copies_on(service("filler"), secondary_of("rows")), 1);
}

static void a_displaced_copy_serves_until_its_replacement_is_healthy(void **unused) {
    (void)unused;
    serve(LARGE_DB);
    secondary_fill(",'health':{'command':'check'}");
    const struct slot *filler = service_slot_last(service("filler"));
    const struct task *old = state_task(rig.w.state, filler->task);
    rig_health(&rig, old, true);
    rig.forgetful = true;
    kill_machine(primary_of("rows"));
    run(60000);
    assert_true(!copy() && filler->task && slot_endpoint(rig.w.state, filler) == old && !old->kill_wanted);
    rig_health(&rig, state_task(rig.w.state, filler->task), true);
    run(10000);
    assert_true(copy() && copy()->agent == primary_of("rows") && !filler->room_for);
}

static void an_unhealthy_copy_does_not_wait_for_its_replacement(void **unused) {
    (void)unused;
    serve(LARGE_DB);
    secondary_fill(",'health':{'command':'check'}");
    kill_machine(primary_of("rows"));
    assert_true(copy() && copy()->agent == primary_of("rows"));
}

static void a_displacement_is_undone_when_nobody_waits(void **unused) {
    (void)unused;
    serve(LARGE_DB);
    secondary_fill("");
    const struct slot *filler = service_slot_last(service("filler"));
    const struct task *old = state_task(rig.w.state, filler->task);
    rig.full = third_of("rows");
    kill_machine(primary_of("rows"));
    Conclave__Log__Step step = CONCLAVE__LOG__STEP__INIT, *steps[] = {&step};
    step.what = (char *)"move";
    step.has_slot = true;
    step.slot = filler->number;
    static const char *const details[] = {"", "x", "2", "99", "1"}; /* Only slot 1 lacks a copy. */
    for (size_t i = 0; i < ARRAY_SIZE(details); i++) {
        step.detail = (char *)details[i];
        assert_int_equal(RIG_DO(&rig, service_step, .name = (char *)"filler", .revision = service("filler")->revision,
                                .n_steps = 1, .steps = steps),
                         i + 1 < ARRAY_SIZE(details) ? OUTCOME_NO_CHANGE : OUTCOME_OK);
    }
    run(10000);
    assert_true(filler->room_for && !old->kill_wanted);
    APPLY(service_scale, .name = DB, .count = 0);
    run(1000);
    assert_true(!filler->replace_ms && filler->task == old->number && !old->kill_wanted);
}

static void the_roles_change_back_if_no_room_can_be_made(void **unused) {
    (void)unused;
    serve(LARGE_DB);
    secondary_fill(",'volumes':['files:/files']");
    uint32_t old = primary_of("rows");
    kill_machine(old);
    run(60000);
    revive();
    run(FAILBACK_IDLE_MS - 3000);
    assert_null(copy());
    run(5000);
    assert_true(copy() && copy()->agent == old && copy()->state == TASK_RUNNING);
}

/* Returns the machine that has the job's plain volume. */
static uint32_t backup_start(void) {
    serve(ROWS("64M"));
    assert_int_equal(rig_put(&rig, "backup", 0, BACKUP), OUTCOME_OK);
    run(65000);
    assert_int_equal(primary_of("dumps"), primary_of("rows"));
    return primary_of("dumps");
}

static void a_waiting_job_gets_its_volume_back_after_five_stable_minutes(void **unused) {
    (void)unused;
    uint32_t old = backup_start();
    kill_machine(old);
    revive();
    run(FAILBACK_STABLE_MS / 2);
    kill_machine(old);
    revive();
    uint64_t task = copy()->number;
    run(FAILBACK_STABLE_MS - 3000);
    assert_true(copy()->number == task && service("backup")->open > 0);
    run(8000);
    assert_true(primary_of("rows") == old && copy()->agent == old && copy()->state == TASK_RUNNING);
    assert_int_equal(service("backup")->open, 0);
}

static void the_handover_before_a_reboot_is_undone_too(void **unused) {
    (void)unused;
    uint32_t old = backup_start();
    APPLY(agent_shutdown, .agent = old, .registered = agent(old)->registered, .begun = true);
    run(3000);
    assert_int_equal(secondary_of("rows"), old);
    APPLY(agent_shutdown, .agent = old, .registered = agent(old)->registered, .begun = false);
    run(FAILBACK_STABLE_MS + 5000);
    assert_int_equal(copy()->agent, old);
}

static void assert_no_failback(void) {
    uint32_t primary = primary_of("rows");
    run(1000);
    uint64_t task = copy()->number;
    run(FAILBACK_STABLE_MS + 65000);
    assert_true(primary_of("rows") == primary && copy()->number == task);
}

static void without_a_waiting_job_the_roles_stay(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    kill_machine(primary_of("rows"));
    revive();
    assert_no_failback();
}

static void the_move_of_an_operator_is_not_undone(void **unused) {
    (void)unused;
    uint32_t old = backup_start();
    APPLY(volume_move, .volume = 1, .agent_id = agent(secondary_of("rows"))->id);
    run(3000);
    assert_int_equal(secondary_of("rows"), old);
    assert_no_failback();
}

static void a_failback_strands_no_other_user(void **unused) {
    (void)unused;
    kill_machine(backup_start());
    revive();
    assert_int_equal(rig_put(&rig, "index", 1, "{'command':'run','volumes':['rows:/rows:ro','index:/index']}"),
                     OUTCOME_OK);
    assert_no_failback();
}

static void a_failback_needs_room_for_the_writer(void **unused) {
    (void)unused;
    char json[200];
    uint32_t old = backup_start();
    kill_machine(old);
    revive();
    (void)snprintf(json, sizeof json, "{'command':'run','resources':'cpus:3.85;mem:1','constraints':['node.id == %s']}",
                   agent(old)->id);
    assert_int_equal(rig_put(&rig, "filler", 1, json), OUTCOME_OK);
    assert_no_failback();
}

static void a_cancelled_failback_is_not_repeated(void **unused) {
    (void)unused;
    kill_machine(backup_start());
    revive();
    run(FAILBACK_STABLE_MS - 3000);
    rig_run(&rig, 5000); /* Nobody proposes the swap meanwhile. */
    assert_int_equal(volume("rows")->phase, VOLUME_MOVING);
    APPLY(volume_stay, .volume = 1, .move = volume("rows")->move, .why = (char *)"cancelled");
    assert_no_failback();
}

static void below_level_4_nothing_is_displaced_or_changed_back(void **unused) {
    (void)unused;
    rig_close(&rig);
    make_time(1000, 1000);
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    seed.has_level = true;
    seed.level = 3;
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), AGENTS,
                  (struct make_amount){.cpus = 4, .mem = 4000});
    capabilities_tell(CAPABILITY_REPLICATES);
    serve(LARGE_DB);
    secondary_fill("");
    kill_machine(primary_of("rows"));
    revive();
    run(FAILBACK_IDLE_MS + 30000);
    assert_true(!copy() && !volume("rows")->failover_ms);
}

/* ---- the secondary ---- */

static void a_secondary_that_stays_away_is_replaced(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    uint32_t old = secondary_of("rows"), third = third_of("rows");
    struct replica_view left;
    volume_view(rig.w.state, volume("rows"), &left);
    stalls = true;
    kill_machine(old);
    rig.now_ms += REPLICA_REPLACE_MS - 10000;
    run(1000);
    assert_int_equal(secondary_of("rows"), old);
    run(10000);
    assert_int_equal(secondary_of("rows"), third);
    assert_int_equal(replica_verdict(rig.w.state, agent(old), &left), REPLICA_NEEDED);
    stalls = false;
    run(1000);
    assert_int_equal(replica_verdict(rig.w.state, agent(old), &left), REPLICA_OBSOLETE);
}

static void one_that_a_roll_holds_keeps_its_place(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    uint32_t old = secondary_of("rows"), third = third_of("rows");
    assert_int_equal(RIG_DO(&rig, cluster_op_begin, .kind = OP_ROLL, .target = (char *)"hosts", .user = (char *)"ada"),
                     OUTCOME_OK);
    const struct cluster_op *op = state_op_running(rig.w.state);
    assert_int_equal(RIG_DO(&rig, cluster_op_step, .operation = op->number, .step = op->step, .status = OP_RUNNING,
                            .message = (char *)"", .has_hold = true, .hold = HOLD_STOPPED, .agents = &old,
                            .n_agents = 1),
                     OUTCOME_OK);
    kill_machine(old);
    rig.now_ms += REPLICA_REPLACE_MS;
    run(11000);
    assert_int_equal(secondary_of("rows"), old);
    op = state_op_running(rig.w.state);
    assert_int_equal(RIG_DO(&rig, cluster_op_step, .operation = op->number, .step = op->step, .status = OP_HALTED,
                            .message = (char *)""),
                     OUTCOME_OK);
    run(11000);
    assert_int_equal(secondary_of("rows"), third);
}

static void one_that_is_given_up_is_replaced_at_once(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    uint32_t third = third_of("rows");
    kill_machine(secondary_of("rows"));
    assert_int_equal(rig_apply(&rig, make_gone(dead)), OUTCOME_OK);
    run(1000);
    assert_true(secondary_of("rows") == third && volume("rows")->secondary_current);
}

/* ---- moves ---- */

static void a_drain_changes_the_roles(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    uint32_t old = primary_of("rows"), next = secondary_of("rows");
    assert_int_equal(rig_apply(&rig, make_drain(old, -1)), OUTCOME_OK);
    run(3000);
    assert_true(copy()->agent == next && secondary_of("rows") == old && volume("rows")->secondary_current);
    assert_int_equal(state_volume_count(rig.w.state), 1);
}

static void the_copy_runs_on_until_a_third_machine_has_the_files(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    uint32_t third = third_of("rows");
    uint64_t task = copy()->number;
    stalls = true;
    APPLY(volume_move, .volume = 1, .agent_id = agent(third)->id);
    run(5000);
    assert_true(secondary_of("rows") == third && copy()->number == task && !copy()->kill_wanted);
    stalls = false;
    run(3000);
    assert_true(copy()->agent == third && volume("rows")->phase == VOLUME_KEPT);
}

/* ---- conversions and limits ---- */

static void only_false_makes_it_plain_again_and_it_never_shrinks(void **unused) {
    (void)unused;
    serve(SPEC("'rows:/rows'", ""));
    assert_false(volume_replicated(volume("rows")));
    serve(ROWS("128M"));
    serve(ROWS("1G"));
    serve(ROWS("64M"));
    serve(SPEC("'rows:/rows'", ""));
    assert_true(volume("rows")->size == MEGABYTES(1024) && volume("rows")->secondary_current);
    serve(ROWS("false"));
    assert_true(!volume_replicated(volume("rows")) && copy()->state == TASK_RUNNING);
    assert_int_equal(state_volume_count(rig.w.state), 1);
}

static void it_grows_only_when_both_machines_have_room(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    serve(ROWS("20G"));
    assert_int_equal(volume("rows")->size, MEGABYTES(64));
    assert_non_null(strstr(volume("rows")->trouble, "too little free space"));
    kill_machine(primary_of("rows"));
    assert_int_equal(copy()->state, TASK_RUNNING);
    serve(ROWS("256M"));
    assert_int_equal(volume("rows")->size, MEGABYTES(64)); /* These agents are too old to grow alone. */
    rooms[dead] = MEGABYTES(191);
    dead = rig.silent = rig.dead = 0;
    run(5000);
    assert_int_equal(volume("rows")->size, MEGABYTES(64));
    assert_non_null(strstr(volume("rows")->trouble, agent(secondary_of("rows"))->hostname));
    rooms[secondary_of("rows")] = MEGABYTES(192);
    run(1000);
    assert_true(volume("rows")->size == MEGABYTES(256) && !volume("rows")->growth && !*volume("rows")->trouble);
}

static void the_secondary_goes_only_where_there_is_room(void **unused) {
    (void)unused;
    memset(rooms, 0, sizeof rooms);
    serve(ROWS("1G"));
    assert_int_equal(secondary_of("rows"), 0);
    uint32_t roomy = primary_of("rows") == AGENTS ? AGENTS - 1 : AGENTS;
    rooms[roomy] = MEGABYTES(1024);
    run(1000);
    assert_int_equal(secondary_of("rows"), roomy);
}

static void a_conversion_restarts_the_other_users(void **unused) {
    (void)unused;
    serve(SPEC("'rows:/rows'", ""));
    assert_int_equal(rig_put(&rig, "reader", 1, SPEC("'rows:/rows:ro'", "")), OUTCOME_OK);
    run(1000);
    const struct slot *reader = service_slot_last(state_service_by_name(rig.w.state, "reader"));
    uint64_t before = reader->task;
    serve(ROWS("64M"));
    assert_true(before && reader->task > before);
}

static void a_version_without_the_key_cancels_an_unfinished_conversion(void **unused) {
    (void)unused;
    serve(SPEC("'rows:/rows'", ""));
    assert_int_equal(rig_put(&rig, DB, 1, ROWS("64M")), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(volume("rows")->stage, STAGE_FILLING);
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("'rows:/rows'", "")), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(volume("rows")->stage, STAGE_PLAIN);
}

static void the_limit_of_disk_counts_its_size(void **unused) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    (void)unused;
    terms.role = (char *)"*";
    terms.limit = (char *)"disk:100";
    APPLY(role_set, .roles = &list, .n_roles = 1);
    serve(ROWS("64M"));
    assert_int_equal(rig_put(&rig, "more", 1, SPEC("'more:/more'", "'more:64M'")), OUTCOME_OK);
    run(2000);
    assert_null(volume("more"));
    terms.limit = (char *)"disk:128";
    APPLY(role_set, .roles = &list, .n_roles = 1);
    run(2000);
    assert_non_null(volume("more"));
}

static void it_needs_drbd_unless_all_agents_share_a_kernel(void **unused) {
    (void)unused;
    capabilities_tell(0);
    serve(ROWS("64M"));
    assert_null(copy());
    capabilities_tell(CAPABILITY_SHARES_KERNEL);
    run(2000);
    assert_true(copy() && !volume_replicated(volume("rows")));
}

/* ---- encryption ---- */

static void tell_nobody(void *ctx, const char *network, uint32_t number) {
    (void)ctx, (void)network, (void)number;
}

static void with_encryption_both_sides_get_a_block_and_a_view(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    int64_t budget = 100000;
    (void)unused;
    capabilities_tell(CAPABILITY_REPLICATES | CAPABILITY_KNOWS_ENCRYPTION | CAPABILITY_ENCRYPTS);
    serve(ROWS("64M"));
    assert_int_equal(RIG_DO(&rig, agent_network, .agent = primary_of("rows"), .host = 1), OUTCOME_NO_CHANGE);
    config.has_encryption = config.encryption = 1;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    struct distributor *distributor = distributor_new(rig.w.state);
    for (uint32_t n = 1; n <= AGENTS; n++)
        assert_int_equal(RIG_DO(&rig, agent_network, .agent = n, .host = n),
                         n == third_of("rows") ? OUTCOME_NO_CHANGE : OUTCOME_OK);
    do
        distributor_work(distributor, &budget, tell_nobody, NULL);
    while (distributor_gather(distributor));
    for (uint32_t n = 1; n <= AGENTS; n++)
        assert_int_equal(distributor_view_for(distributor, NETWORK_REPLICAS, n) != NULL, n != third_of("rows"));
    distributor_free(distributor);
}

/* ---- the previous secondary, verifies and repairs ---- */

static const char *choice_refusal(enum replica_choice choice) {
    const struct replica_scene scene = {rig.w.state, rig.now_ms, true, false, sides_of, witnesses_of, NULL, NULL};
    return replica_choice_refusal(&scene, volume("rows"), choice);
}

/* Returns the previous secondary. */
static uint32_t move_to_third_begin(void) {
    serve(ROWS("64M"));
    uint32_t previous = secondary_of("rows");
    stalls = true;
    APPLY(volume_move, .volume = volume("rows")->number, .agent_id = agent(third_of("rows"))->id);
    run(3000);
    assert_true(uuid_same(volume("rows")->previous, agent(previous)->uuid));
    return previous;
}

static void the_previous_secondary_is_kept_until_the_new_one_is_current(void **unused) {
    (void)unused;
    (void)move_to_third_begin();
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = volume("rows")->number), OUTCOME_REFUSED);
    stalls = false;
    run(3000);
    assert_false(uuid_is_set(volume("rows")->previous));
}

static void choosing_the_previous_secondary_ends_a_move(void **unused) {
    (void)unused;
    uint32_t previous = move_to_third_begin();
    kill_machine(primary_of("rows"));
    assert_non_null(strstr(choice_refusal(CHOICE_SECONDARY), "inconsistent"));
    APPLY(replica_step, .volume = volume("rows")->number, .epoch = volume("rows")->epoch, .what = REPLICA_STEP(WAIT));
    APPLY(volume_choose, .volume = volume("rows")->number, .has_previous = true, .previous = true);
    run(3000);
    assert_true(volume("rows")->phase == VOLUME_KEPT && primary_of("rows") == previous && copy()->agent == previous);
}

static void a_choice_waits_only_for_a_failover_that_can_come(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    const struct volume *v = volume("rows");
    dead = primary_of("rows");
    kernel_survives = true;
    assert_non_null(strstr(choice_refusal(CHOICE_SECONDARY), "its replica is still connected; start that agent"));
    kernel_survives = false;
    assert_non_null(strstr(choice_refusal(CHOICE_SECONDARY), "wait for a failover"));
    assert_int_equal(STEP(v, ALONE), OUTCOME_OK);
    dead_sides.unheard_ms = REPLICA_UNHEARD_MS - 1;
    assert_non_null(strstr(choice_refusal(CHOICE_SECONDARY), "may still be running"));
    dead_sides.unheard_ms = REPLICA_UNHEARD_MS;
    assert_null(choice_refusal(CHOICE_SECONDARY));
    for (uint64_t epoch = v->epoch - 1, last = v->epoch; epoch <= last; epoch++)
        assert_int_equal(RIG_DO(&rig, volume_choose, .volume = v->number, .has_secondary = true, .secondary = true,
                                .has_failed_epoch = true, .failed_epoch = epoch),
                         epoch == last ? OUTCOME_OK : OUTCOME_REFUSED);
    assert_int_equal(v->discard_epoch, v->epoch);
}

static void a_half_synced_secondary_is_not_live_data(void **unused) {
    (void)unused;
    struct data_obstacle obstacle = {0};
    stalls = true;
    serve(ROWS("64M"));
    assert_int_equal(volume("rows")->unusable, 0);
    kill_machine(primary_of("rows"));
    assert_true(volume_side_is_unusable(volume("rows"), CHOICE_PRIMARY));
    APPLY(agent_gone, .agent_id = agent(dead)->id);
    assert_true(volume_side_is_unusable(volume("rows"), CHOICE_SECONDARY));
    assert_null(lost_volume_backup(rig.w.state, NULL, volume("rows"), &obstacle));
    assert_string_equal(obstacle.code, "no-backup");
    stalls = false;
    run(1000);
    obstacle = (struct data_obstacle){0};
    assert_null(lost_volume_backup(rig.w.state, NULL, volume("rows"), &obstacle));
    assert_string_equal(obstacle.code, "live-data");
}

static bool is_verifying(const char *name) {
    return volume(name)->verify != volume(name)->verified;
}

static void verify_end(const char *name, uint64_t differing) {
    const struct volume *v = volume(name);
    APPLY(replica_step, .volume = v->number, .epoch = v->epoch, .what = REPLICA_STEP(PROGRESS), .has_verified = true,
          .verified = v->verify, .has_differing = true, .differing = differing);
}

static void scheduled_verifies_run_one_at_a_time(void **unused) {
    (void)unused;
    serve(SPEC("'rows:/rows','logs:/logs'", "'rows:64M','logs:64M'"));
    assert_false(is_verifying("rows") || is_verifying("logs"));
    rig.now_ms += VERIFY_INTERVAL_MS;
    run(1000);
    const char *first = is_verifying("rows") ? "rows" : "logs", *second = is_verifying("rows") ? "logs" : "rows";
    assert_true(is_verifying(first) && !is_verifying(second));
    assert_string_equal(replication_state_name(volume(first)), "current");
    verify_end(first, 4096);
    assert_true(volume(first)->secondary_current);
    run(1000);
    assert_true(!is_verifying(first) && is_verifying(second) && volume(first)->differing == 4096);
}

static void a_repairing_verify_resyncs_the_secondary(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    APPLY(replica_step, .volume = volume("rows")->number, .what = REPLICA_STEP(VERIFY), .has_verify_mode = true,
          .verify_mode = VERIFY_REPAIR);
    verify_end("rows", 4096);
    assert_false(volume("rows")->secondary_current);
    run(1000);
    assert_true(volume("rows")->secondary_current && !volume("rows")->differing);
}

static void a_volume_in_use_is_not_repaired(void **unused) {
    (void)unused;
    serve(ROWS("64M"));
    assert_int_equal(RIG_DO(&rig, replica_step, .volume = volume("rows")->number, .what = REPLICA_STEP(PROGRESS),
                            .has_repair = true, .repair = true),
                     OUTCOME_REFUSED);
}

#define RIGGED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        RIGGED(the_copy_starts_on_the_secondary_when_its_machine_dies),
        RIGGED(unanswered_probes_end_the_wait_for_the_primarys_agent),
        RIGGED(a_stale_secondary_is_never_promoted),
        RIGGED(an_operator_may_choose_it_only_when_the_primary_is_away),
        RIGGED(volumes_of_one_copy_fail_over_together),
        RIGGED(a_plain_companion_keeps_it_where_it_is),
        RIGGED(a_displaced_copy_serves_until_its_replacement_is_healthy),
        RIGGED(an_unhealthy_copy_does_not_wait_for_its_replacement),
        RIGGED(a_displacement_is_undone_when_nobody_waits),
        RIGGED(the_roles_change_back_if_no_room_can_be_made),
        RIGGED(a_waiting_job_gets_its_volume_back_after_five_stable_minutes),
        RIGGED(the_handover_before_a_reboot_is_undone_too),
        RIGGED(without_a_waiting_job_the_roles_stay),
        RIGGED(the_move_of_an_operator_is_not_undone),
        RIGGED(a_failback_strands_no_other_user),
        RIGGED(a_failback_needs_room_for_the_writer),
        RIGGED(a_cancelled_failback_is_not_repeated),
        RIGGED(below_level_4_nothing_is_displaced_or_changed_back),
        RIGGED(a_secondary_that_stays_away_is_replaced),
        RIGGED(one_that_a_roll_holds_keeps_its_place),
        RIGGED(one_that_is_given_up_is_replaced_at_once),
        RIGGED(a_drain_changes_the_roles),
        RIGGED(the_copy_runs_on_until_a_third_machine_has_the_files),
        RIGGED(only_false_makes_it_plain_again_and_it_never_shrinks),
        RIGGED(a_conversion_restarts_the_other_users),
        RIGGED(a_version_without_the_key_cancels_an_unfinished_conversion),
        RIGGED(it_grows_only_when_both_machines_have_room),
        RIGGED(the_secondary_goes_only_where_there_is_room),
        RIGGED(the_limit_of_disk_counts_its_size),
        RIGGED(it_needs_drbd_unless_all_agents_share_a_kernel),
        RIGGED(with_encryption_both_sides_get_a_block_and_a_view),
        RIGGED(the_previous_secondary_is_kept_until_the_new_one_is_current),
        RIGGED(choosing_the_previous_secondary_ends_a_move),
        RIGGED(a_choice_waits_only_for_a_failover_that_can_come),
        RIGGED(a_half_synced_secondary_is_not_live_data),
        RIGGED(scheduled_verifies_run_one_at_a_time),
        RIGGED(a_repairing_verify_resyncs_the_secondary),
        RIGGED(a_volume_in_use_is_not_repaired),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
