/* SPDX-License-Identifier: Apache-2.0
 * Copies and their volumes: the planner and apply together, with agents whose reports the test writes itself. */
#include "../lib/cmocka_all.h"

#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/agents/volume_orders.h"
#include "scheduler/planner/copy_launch.h"
#include "scheduler/planner/placement.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/replicas.h"
#include "volume_random.h"

#define DB            (char *)"db"
#define SPEC(v, more) "{'command':'" v "','volumes':['data:/data']" more "}"
#define V1            SPEC("v1", "")
#define V2            SPEC("v2", "")
#define READER        "{'command':'v1','volumes':['data:/data:ro']}"
#define ORDER(name)   CONCLAVE__LINK__VOLUME_ORDER__WHAT__##name
#define AGENTS        3

static const struct make_amount machine = {.cpus = 4, .mem = 4000};
static struct rig rig;
static bool overlap_allowed;

/* ---- looking ---- */

static const struct agent *agent(uint32_t number) {
    return state_agent(rig.w.state, number);
}

static const struct slot *slot_of(const char *name, unsigned index) {
    const struct service *service = state_service_by_name(rig.w.state, name);
    const struct slot *slot = NULL;
    while (index-- > 0)
        slot = service_slot_after(service, slot);
    return slot;
}

/* Returns the agent on which the slot's copy runs, or 0. */
static uint32_t runs_on(const char *name, unsigned index) {
    const struct task *task = state_task(rig.w.state, slot_of(name, index)->task);
    return task && task->state == TASK_RUNNING ? task->agent : 0;
}

static const struct volume *named_on(const char *name, uint32_t number) {
    return state_volume_at(rig.w.state, "*", name, agent(number)->uuid);
}

static const struct volume *data_on(uint32_t number) {
    return named_on("data", number);
}

static uint32_t other_than(uint32_t number) {
    return number % AGENTS + 1;
}

static bool is_ordered(uint32_t number, Conclave__Link__VolumeOrder__What what) {
    static const uint8_t secret[16];
    Conclave__Link__VolumeOrders orders = CONCLAVE__LINK__VOLUME_ORDERS__INIT;
    struct arena arena;
    bool found = false;
    arena_init(&arena, 1u << 20);
    assert_true(volume_orders_make(rig.w.state, agent(number), secret, &arena, &orders));
    for (size_t i = 0; i < orders.n_orders; i++)
        found |= orders.orders[i]->what == what;
    arena_done(&arena);
    return found;
}

/* After every command: the first copy of db has at most one task that has not ended. */
static void one_writer(struct rig *r) {
    unsigned writers[AGENTS + 1] = {0};
    for (const struct task *t = NULL; (t = state_task_next(r->w.state, t ? t->number : 0));)
        if (!strncmp(t->id, "db.1.", 5) && !t->completed && !task_state_terminal(t->latest_state))
            assert_true(++writers[t->agent] == 1 || overlap_allowed);
}

/* ---- acting ---- */

static enum outcome_code report(uint32_t number, Conclave__Log__VolumeFound *found) {
    return RIG_DO(&rig, agent_inventory, .agent = number, .registered = agent(number)->registered,
                  .capabilities = CAPABILITY_KEEPS_VOLUMES, .found = &found, .n_found = found != NULL);
}

/* `like` is a copy of a record, because the report may change or drop the record itself. */
static void report_as(uint32_t number, const char *name, Conclave__Log__VolumeFound__Condition condition,
                      const struct volume *like, uint64_t generation) {
    Conclave__Log__VolumeFound found = CONCLAVE__LOG__VOLUME_FOUND__INIT;
    found.role = (char *)"*";
    found.name = (char *)name;
    found.condition = condition;
    found.has_mark = found.has_generation = found.has_moved_to = like != NULL;
    if (like) found.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)like->mark};
    found.generation = generation;
    found.moved_to = like ? like->move : 0;
    found.error = condition == FOUND(FAILED) ? (char *)"the disk is full" : NULL;
    (void)report(number, &found);
}

static void all_report(void) {
    for (uint32_t i = 1; i <= AGENTS; i++)
        (void)report(i, NULL);
}

static void put(const char *name, uint32_t count, const char *json) {
    assert_int_equal(rig_put(&rig, name, count, json), OUTCOME_OK);
    rig_run(&rig, 20000);
}

static uint32_t db_start(void) {
    put(DB, 1, V1);
    uint32_t home = runs_on(DB, 1);
    assert_int_not_equal(home, 0);
    if (data_on(home)) report_as(home, "data", FOUND(KEPT), data_on(home), 0);
    return home;
}

static void cut_off(uint32_t number) {
    assert_int_equal(rig_apply(&rig, make_unreachable(number, agent(number)->since)), OUTCOME_OK);
}

static enum outcome_code move(const struct volume *volume, uint32_t to) {
    return RIG_DO(&rig, volume_move, .volume = volume->number, .agent_id = agent(to)->id);
}

static void level_raise(void) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = VOLUMES_LEVEL;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
}

static int set_up(void **unused) {
    (void)unused;
    rig_open(&rig, AGENTS, machine);
    rig.watch = one_writer;
    overlap_allowed = false;
    all_report();
    return 0;
}

static int set_up_at_level_1(void **unused) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    (void)set_up(unused);
    rig_close(&rig);
    make_time(1000, 1000);
    seed.has_level = true;
    seed.level = 1;
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &seed), 0, machine);
    rig.watch = one_writer;
    for (uint8_t i = 1; i <= AGENTS; i++)
        assert_int_equal(world_apply(&rig.w, make_agent(i, machine)), OUTCOME_OK);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

/* ---- a copy stays ---- */

static void a_copy_stays_through_all_that_its_owner_does(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    put(DB, 1, V2);
    assert_int_equal(runs_on(DB, 1), home);
    assert_int_equal(RIG_DO(&rig, service_rollback, .name = DB), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), home);
    put(DB, 1, SPEC("exit", ""));
    assert_int_equal(runs_on(DB, 1), home);
    for (int crashes = 0; crashes < 4; crashes++) {
        rig_report(&rig, state_task(rig.w.state, slot_of(DB, 1)->task), TASK_FAILED);
        rig_run(&rig, 20000);
        assert_int_equal(runs_on(DB, 1), home);
    }
    assert_int_equal(RIG_DO(&rig, service_remove, .name = DB), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_null(state_service_by_name(rig.w.state, DB));
    put("filler", 2, "{'command':'v1'}");
    assert_int_equal(db_start(), home);
    assert_int_equal(state_volume_count(rig.w.state), 1);
}

static void apply_refuses_a_launch_elsewhere(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    struct arena arena;
    arena_init(&arena, COPY_LAUNCH_ARENA_BYTES);
    rig.full = home;
    rig_report(&rig, state_task(rig.w.state, slot_of(DB, 1)->task), TASK_LOST);
    rig_run(&rig, 5000);
    const struct slot *slot = slot_of(DB, 1);
    const struct resources *taken = &state_version(rig.w.state, slot->version)->policy.need.amounts;
    const uint32_t tried[] = {other_than(home), home};
    for (int i = 0; i < 2; i++) {
        Conclave__Log__Accept *accept = copy_launch(rig.w.state, slot, agent(tried[i]), taken, &arena);
        (void)rig_apply(&rig, make_packed(COMMAND_OF(accept, accept)->message));
        assert_int_equal(rig.w.outcome->tasks[0].launched, tried[i] == home);
    }
    arena_done(&arena);
}

static void a_copy_waits_for_a_machine_that_is_away_or_drained(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    uint64_t task = slot_of(DB, 1)->task;
    assert_int_equal(rig_apply(&rig, make_drain(home, -1)), OUTCOME_OK);
    rig_run(&rig, 20000);
    cut_off(home);
    put(DB, 1, V2);
    assert_true(copy_unreachable(rig.w.state, task));
    assert_int_equal(rig_apply(&rig, make_returned(home)), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_false(state_task(rig.w.state, task)->kill_wanted); /* the update does not stop what cannot start again */
    assert_int_equal(rig_apply(&rig, make_undrain(home)), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), home);
    assert_int_not_equal(slot_of(DB, 1)->task, task);
}

static void an_update_that_cannot_run_at_home_fails_without_stopping_the_copy(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    uint64_t task = slot_of(DB, 1)->task;
    put(DB, 1, SPEC("v2", ",'resources':'cpus:5','update':{'deadline_ms':5000}"));
    assert_int_equal(state_service_by_name(rig.w.state, DB)->phase, SERVICE_STEADY);
    assert_int_equal(slot_of(DB, 1)->task, task);
    assert_int_equal(runs_on(DB, 1), home);
}

static void a_lost_writer_ends_before_its_successor_starts(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    const struct task *lost = state_task(rig.w.state, slot_of(DB, 1)->task);
    cut_off(home);
    assert_int_equal(RIG_DO(&rig, service_remove, .name = DB), OUTCOME_OK);
    rig_run(&rig, 1000);
    put(DB, 1, V1);
    rig.deaf = lost->number;
    assert_int_equal(rig_apply(&rig, make_returned(home)), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), 0);
    rig_report(&rig, lost, TASK_KILLED);
    rig_run(&rig, 1000);
    assert_int_equal(runs_on(DB, 1), home);
}

static void only_a_written_start_first_overlaps(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    struct volume_uses uses;
    volume_uses_make(rig.w.state, state_task(rig.w.state, slot_of(DB, 1)->task), &uses);
    assert_string_equal(uses.list[0]->writer, "db.1");
    overlap_allowed = true;
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("v2", ",'update':{'order':'start-first'}")), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_not_equal(slot_of(DB, 1)->old_task, 0);
    assert_int_equal(runs_on(DB, 1), home);
    volume_uses_make(rig.w.state, state_task(rig.w.state, slot_of(DB, 1)->task), &uses);
    assert_null(uses.list[0]->writer);
}

static void a_cache_has_no_home(void **unused) {
    (void)unused;
    put(DB, 1, SPEC("v1", ",'caches':['data']"));
    uint32_t first = runs_on(DB, 1);
    cut_off(first);
    rig_run(&rig, 1000);
    assert_int_not_equal(runs_on(DB, 1), 0);
    assert_int_equal(state_volume_count(rig.w.state), 0);
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("v1", ",'caches':['other']")), OUTCOME_REFUSED);
}

static void the_room_of_a_copy_is_kept_between_attempts(void **unused) {
    (void)unused;
    put(DB, 1, SPEC("v1", ",'resources':'cpus:3','restart':{'delay_ms':30000}"));
    uint32_t home = runs_on(DB, 1);
    rig_report(&rig, state_task(rig.w.state, slot_of(DB, 1)->task), TASK_FAILED);
    put("greedy", 3, "{'command':'v1','resources':'cpus:3'}");
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), home);
}

/* ---- who goes where ---- */

static void each_of_several_copies_finds_its_own_volume_again(void **unused) {
    (void)unused;
    uint32_t homes[AGENTS + 1];
    put(DB, AGENTS, V1);
    for (unsigned i = 1; i <= AGENTS; i++)
        homes[i] = runs_on(DB, i);
    assert_int_equal(state_volume_count(rig.w.state), AGENTS);
    put(DB, 1, V1);
    assert_int_equal(RIG_DO(&rig, service_remove, .name = DB), OUTCOME_OK);
    rig_run(&rig, 1000);
    put("filler", 1, "{'command':'v1'}");
    put(DB, AGENTS, V2);
    for (unsigned i = 1; i <= AGENTS; i++)
        assert_int_equal(runs_on(DB, i), homes[i]);
}

static void several_copies_take_volumes_that_nobody_holds(void **unused) {
    (void)unused;
    report_as(2, "data", FOUND(PLAIN), NULL, 0);
    report_as(3, "data", FOUND(PLAIN), NULL, 0);
    put(DB, 2, V1);
    assert_int_equal(runs_on(DB, 1), 2);
    assert_int_equal(runs_on(DB, 2), 3);
}

static void jobs_and_readers_follow_the_writer(void **unused) {
    (void)unused;
    put("early", 1, READER);
    uint32_t home = db_start();
    assert_int_equal(rig_put(&rig, "backup", 1, "{'command':'true','volumes':['data:/d'],'schedule':{}}"), OUTCOME_OK);
    rig_run(&rig, 2000);
    assert_int_equal(slot_end(rig.w.state, slot_of("backup", 1), 0)->agent, home);
    assert_int_equal(runs_on("early", 1), home);
    put("many", AGENTS, READER);
    assert_int_equal(service_copies_on(state_service_by_name(rig.w.state, "many"), home), 1);
}

static void of_two_directories_an_operator_chooses(void **unused) {
    (void)unused;
    report_as(1, "data", FOUND(PLAIN), NULL, 0);
    report_as(2, "data", FOUND(PLAIN), NULL, 0);
    put(DB, 1, V1);
    assert_int_equal(slot_home(rig.w.state, slot_of(DB, 1)).kind, HOME_CHOICE);
    assert_int_equal(runs_on(DB, 1), 0);
    for (uint32_t chosen = 2; chosen >= 1; chosen--) {
        assert_int_equal(RIG_DO(&rig, volume_choose, .volume = data_on(chosen)->number), OUTCOME_OK);
        rig_run(&rig, 2000);
        assert_int_equal(runs_on(DB, 1), chosen);
        assert_int_equal(data_on(3 - chosen)->phase, VOLUME_ASIDE);
    }
}

static void only_abandon_and_remove_start_empty(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    uint64_t number = data_on(home)->number;
    assert_int_equal(RIG_DO(&rig, volume_abandon, .volume = number), OUTCOME_REFUSED);
    assert_int_equal(RIG_DO(&rig, volume_remove, .volume = number), OUTCOME_REFUSED);
    assert_int_equal(rig_apply(&rig, make_gone(home)), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), 0);
    assert_int_equal(RIG_DO(&rig, volume_remove, .volume = number), OUTCOME_REFUSED);
    assert_int_equal(RIG_DO(&rig, volume_abandon, .volume = number), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_not_equal(runs_on(DB, 1), 0);
    assert_int_equal(RIG_DO(&rig, volume_remove, .volume = number), OUTCOME_OK);
    assert_null(state_volume(rig.w.state, number));
}

/* ---- moves ---- */

/* Moves the database up to the entry that changes its home, and returns what the old record was then. */
static struct volume moved(uint32_t from, uint32_t to) {
    assert_int_equal(move(data_on(from), to), OUTCOME_OK);
    assert_false(is_ordered(from, ORDER(SERVE)) || is_ordered(to, ORDER(FETCH))); /* the copy still runs */
    rig_run(&rig, 1000);
    assert_true(is_ordered(from, ORDER(SERVE)) && is_ordered(to, ORDER(FETCH)));
    const struct volume old = *data_on(from);
    report_as(to, "data", FOUND(ARRIVED), &old, old.move);
    return old;
}

static void a_moved_volume_is_used_once_the_old_directory_is_sealed(void **unused) {
    (void)unused;
    uint32_t from = db_start(), to = other_than(from);
    const struct volume old = moved(from, to);
    rig_run(&rig, 5000);
    assert_int_equal(runs_on(DB, 1), 0);
    assert_true(is_ordered(from, ORDER(SEAL)));
    report_as(from, "data", FOUND(MOVED), &old, 0);
    rig_run(&rig, 1000);
    assert_int_equal(runs_on(DB, 1), to);
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = old.number), OUTCOME_REFUSED);
    assert_int_equal(move(data_on(to), from), OUTCOME_REFUSED);
}

static void removing_the_old_directory_does_not_stand_for_its_seal(void **unused) {
    (void)unused;
    uint32_t from = db_start(), to = other_than(from);
    uint64_t old = moved(from, to).number;
    assert_int_equal(RIG_DO(&rig, volume_remove, .volume = old), OUTCOME_OK);
    rig_run(&rig, 5000);
    assert_int_equal(runs_on(DB, 1), 0);
    assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = from, .registered = agent(from)->registered,
                            .capabilities = CAPABILITY_KEEPS_VOLUMES, .absent = &old, .n_absent = 1),
                     OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_int_equal(runs_on(DB, 1), to);
}

static void two_directories_of_one_name_do_not_move_to_one_machine(void **unused) {
    (void)unused;
    uint32_t first = db_start(), second = other_than(first), to = other_than(second);
    report_as(second, "data", FOUND(PLAIN), NULL, 0);
    assert_int_equal(move(data_on(first), to), OUTCOME_OK);
    assert_int_equal(move(data_on(second), to), OUTCOME_REFUSED);
}

static void a_copy_that_returns_leaves_its_abandoned_volume(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    cut_off(home);
    assert_int_equal(RIG_DO(&rig, volume_abandon, .volume = data_on(home)->number), OUTCOME_OK);
    assert_int_equal(rig_apply(&rig, make_returned(home)), OUTCOME_OK);
    rig_report(&rig, state_task(rig.w.state, slot_of(DB, 1)->task), TASK_RUNNING);
    rig_run(&rig, 20000);
    assert_int_not_equal(runs_on(DB, 1), 0);
    assert_int_not_equal(runs_on(DB, 1), home);
}

static void a_stray_copy_can_be_chosen_when_its_source_is_lost(void **unused) {
    (void)unused;
    uint32_t from = db_start(), to = other_than(from);
    const struct volume old = *data_on(from);
    report_as(to, "data", FOUND(ARRIVED), &old, 7);
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = data_on(to)->number), OUTCOME_REFUSED);
    assert_int_equal(rig_apply(&rig, make_gone(from)), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = data_on(to)->number), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), to);
    assert_int_equal(state_volume(rig.w.state, old.number)->phase, VOLUME_MOVED);
}

static void a_stray_copy_is_not_chosen_over_a_later_one(void **unused) {
    (void)unused;
    uint32_t first = db_start(), stray = other_than(first), later = other_than(stray);
    const struct volume old = *data_on(first);
    report_as(later, "data", FOUND(KEPT), &old, 9);
    report_as(stray, "data", FOUND(ARRIVED), &old, 7);
    cut_off(later);
    assert_int_equal(data_on(stray)->phase, VOLUME_STRAY);
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = data_on(stray)->number), OUTCOME_REFUSED);
    assert_int_equal(data_on(later)->holders, 1);
}

/* Restored masters do not know that the volume has moved away and back. */
static void a_later_copy_in_the_place_of_a_volume_counts_once_it_is_chosen(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    const struct volume known = *data_on(home);
    for (int reports = 0; reports < 2; reports++) {
        report_as(home, "data", FOUND(ARRIVED), &known, 77);
        assert_string_equal(volume_state_name(data_on(home)), "replaced");
    }
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = known.number), OUTCOME_OK);
    report_as(home, "data", FOUND(ARRIVED), &known, 77);
    assert_string_equal(volume_state_name(data_on(home)), "kept");
    assert_true(data_on(home)->generation == 77 && data_on(home)->holders == 1);
}

static void a_choice_is_for_the_copy_that_is_left_after_the_first_was_scaled_away(void **unused) {
    (void)unused;
    put(DB, 2, V1);
    uint32_t home = runs_on(DB, 2);
    uint64_t first = slot_of(DB, 1)->number;
    Conclave__Log__ServiceEdit edit = CONCLAVE__LOG__SERVICE_EDIT__INIT, *edits[] = {&edit};
    edit.name = DB, edit.what = CONCLAVE__LOG__SERVICE_EDIT__WHAT__CHOOSE_SURPLUS;
    edit.slots = &first, edit.n_slots = 1;
    assert_int_equal(rig_put(&rig, DB, 1, V1), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, service_put_all, .n_edits = 1, .edits = edits), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(slot_of(DB, 1)->index, 2);
    (void)RIG_DO(&rig, volume_choose, .volume = data_on(home)->number);
    const struct claim *dormant = state_claim(rig.w.state, "*", "data", DB, 1);
    assert_true(!dormant || !dormant->slot);
    assert_int_equal(state_claim(rig.w.state, "*", "data", DB, 2)->volume, data_on(home)->number);
}

static void a_failed_move_leaves_the_old_home_in_use(void **unused) {
    (void)unused;
    uint32_t from = db_start(), to = other_than(from);
    assert_int_equal(move(data_on(from), to), OUTCOME_OK);
    rig_run(&rig, 1000);
    const struct volume old = *data_on(from);
    report_as(to, "data", FOUND(FAILED), &old, old.move);
    rig_run(&rig, 1000);
    assert_int_equal(runs_on(DB, 1), from);
    assert_non_null(strstr(data_on(from)->failure, "the disk is full"));
    report_as(to, "data", FOUND(ARRIVED), &old, old.move); /* too late */
    assert_true(is_ordered(to, ORDER(REMOVE)));
    assert_int_equal(data_on(from)->holders, 1);
}

static void a_failed_move_starts_the_copy_on_its_drained_machine(void **unused) {
    for (int deadline = 0; deadline <= 1; deadline++) {
        uint32_t from = db_start(), to = other_than(from);
        assert_int_equal(rig_apply(&rig, make_drain(from, deadline ? 3600000 : -1)), OUTCOME_OK);
        assert_int_equal(move(data_on(from), to), OUTCOME_OK);
        rig_run(&rig, 1000);
        const struct volume old = *data_on(from);
        report_as(to, "data", FOUND(FAILED), &old, old.move);
        rig_run(&rig, 20000);
        assert_int_equal(runs_on(DB, 1), deadline ? 0 : from);
        assert_true(agent(from)->drained > 0);
        (void)tear_down(unused), (void)set_up(unused);
    }
}

static void a_move_to_a_machine_with_readers_stops_nothing(void **unused) {
    (void)unused;
    uint32_t from = db_start();
    uint64_t task = slot_of(DB, 1)->task;
    put("reader", 6, READER);
    assert_int_equal(move(data_on(from), other_than(from)), OUTCOME_REFUSED);
    rig_run(&rig, 5000);
    assert_int_equal(slot_of(DB, 1)->task, task);
}

static void volumes_of_one_copy_move_together(void **unused) {
    (void)unused;
    put(DB, 1, "{'command':'v1','volumes':['data:/data','wal:/wal']}");
    uint32_t from = runs_on(DB, 1), to = other_than(from);
    const struct volume data = moved(from, to), wal = *named_on("wal", from);
    assert_null(data_on(to));
    report_as(to, "wal", FOUND(ARRIVED), &wal, wal.move);
    assert_true(data_on(to) && named_on("wal", to) && data.move == wal.move);
}

static void a_copy_that_vanishes_before_its_companion_arrives_ends_the_move(void **unused) {
    (void)unused;
    put(DB, 1, "{'command':'v1','volumes':['data:/data','wal:/wal']}");
    uint32_t from = runs_on(DB, 1), to = other_than(from);
    const struct volume data = moved(from, to), wal = *named_on("wal", from);
    report_as(to, "data", FOUND(MISSING), &data, data.move);
    report_as(to, "wal", FOUND(ARRIVED), &wal, wal.move);
    rig_run(&rig, 1000);
    assert_int_equal(runs_on(DB, 1), from);
}

/* Each order in which the two agents may report to masters that know nothing of the move. */
static void a_restore_from_before_a_move_never_starts_the_old_directory(void **unused) {
    for (int variant = 0; variant < 4; variant++) {
        bool used = variant & 1, new_home_first = variant & 2;
        struct buf backup;
        uint32_t from = db_start(), to = other_than(from);
        assert_int_equal(RIG_DO(&rig, service_stop, .name = DB), OUTCOME_OK);
        rig_run(&rig, 1000);
        buf_init(&backup, 1u << 20);
        assert_int_equal(state_snapshot(rig.w.state, &backup), 0);
        assert_int_equal(RIG_DO(&rig, service_restart, .name = DB), OUTCOME_OK);
        rig_run(&rig, 1000);
        const struct volume old = moved(from, to);
        assert_int_equal(state_restore(rig.w.state, backup.data, backup.len, &rig.w.err), 0);
        buf_done(&backup);
        state_begin_incarnation(rig.w.state, 1, rig.w.index);
        assert_int_equal(RIG_DO(&rig, service_restart, .name = DB), OUTCOME_OK);
        for (int turn = 0; turn < 2; turn++) {
            rig_run(&rig, 2000);
            assert_int_equal(runs_on(DB, 1), turn && used && new_home_first ? to : 0);
            if (new_home_first == (turn == 0))
                report_as(to, "data", used ? FOUND(KEPT) : FOUND(ARRIVED), &old, old.move);
            else
                report_as(from, "data", FOUND(MOVED), &old, 0);
        }
        rig_run(&rig, 2000);
        assert_int_equal(runs_on(DB, 1), to);
        assert_int_equal(data_on(from)->phase, VOLUME_MOVED);
        (void)tear_down(unused), (void)set_up(unused);
    }
}

static void a_volume_is_followed_through_forgotten_moves_and_conversions(void **unused) {
    (void)unused;
    uint32_t from = db_start(), to = other_than(from);
    struct volume old = *data_on(from);
    old.move = rig.w.index + 100;
    report_as(from, "data", FOUND(MOVED), &old, 0);
    struct replica_view view;
    Conclave__Log__ReplicaView message, *adopted = &message;
    volume_view(rig.w.state, data_on(from), &view);
    memcpy(view.primary, agent(to)->uuid, sizeof view.primary);
    memcpy(view.secondary, agent(other_than(to))->uuid, sizeof view.secondary);
    view.generation = old.move;
    view.epoch = 3;
    view.size = 64u << 20;
    view.stage = STAGE_READY;
    replica_view_write(&view, &message);
    assert_int_equal(RIG_DO(&rig, agent_inventory, .agent = to, .registered = agent(to)->registered,
                            .capabilities = CAPABILITY_KEEPS_VOLUMES, .adopted = &adopted, .n_adopted = 1),
                     OUTCOME_OK);
    assert_true(volume_replicated(data_on(to)));
    assert_int_equal(data_on(to)->claim_count, 1);
    assert_int_equal(data_on(from)->phase, VOLUME_MOVED);

    report_as(other_than(to), "data", FOUND(KEPT), &old, old.move + 1);
    rig_run(&rig, 5000);
    assert_false(volume_replicated(data_on(to)));
    assert_int_equal(runs_on(DB, 1), other_than(to));
}

/* ---- an upgraded cluster ---- */

static void at_level_1_the_planner_alone_keeps_a_copy_at_home(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    put(DB, 1, V2);
    assert_int_equal(runs_on(DB, 1), home);
    assert_int_equal(rig_apply(&rig, make_drain(home, -1)), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), home);
    cut_off(home);
    rig_run(&rig, 20000);
    assert_true(copy_unreachable(rig.w.state, slot_of(DB, 1)->task));
    assert_int_equal(state_volume_count(rig.w.state), 0);
    assert_int_equal(report(home, NULL), OUTCOME_REFUSED);
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("v1", ",'caches':['data']")), OUTCOME_REFUSED);
}

static void raising_the_level_pins_a_copy_where_it_runs(void **unused) {
    (void)unused;
    uint32_t home = db_start(), other = other_than(home);
    put("reader", 2, READER);
    put("reader", 1, READER);
    uint64_t task = slot_of(DB, 1)->task, reader = slot_of("reader", 1)->task;
    level_raise();
    report_as(other, "data", FOUND(PLAIN), NULL, 0);
    rig_run(&rig, 1000);
    assert_int_equal(data_on(home)->holders, 1);
    assert_int_equal(slot_of("reader", 1)->task, reader);
    put(DB, 1, V2); /* the agent of its home is too old to start the new copy */
    assert_int_equal(slot_of(DB, 1)->old_task, task);
    assert_false(state_task(rig.w.state, task)->kill_wanted);
    report_as(home, "data", FOUND(PLAIN), NULL, 0);
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), home);
    assert_int_not_equal(slot_of(DB, 1)->task, task);
}

/* ---- anything ---- */

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

/* The second replica is loaded from a snapshot again and again, so its queues and indexes have another history. */
static void replicas_agree_whatever_agents_and_operators_say(void **unused) {
    (void)unused;
    unsigned phases[VOLUME_REMOVING + 1] = {0}, arrivals = 0, paths = 0;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct rng rng;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        struct world a, b;
        struct buf bytes;
        rng_seed(&rng, seed);
        world_open(&a), world_open(&b);
        buf_init(&bytes, 64u << 20);
        for (unsigned step = 1; step <= 8000; step++) {
            struct made made = volume_random(&draw, a.state);
            a.checked = step % 8 == 0, b.checked = false;
            assert_int_equal(world_try(&a, made), 0);
            assert_int_equal(world_try(&b, made), 0);
            assert_true(hash128_equal(state_hash(a.state), state_hash(b.state)));
            for (const struct volume *v = NULL; (v = state_volume_next(a.state, v ? v->number : 0));)
                phases[v->phase]++, arrivals += v->predecessor != 0, paths += volume_is_path(v);
            if (step % 200) continue;
            if (step % 3000 == 0) state_begin_incarnation(a.state, state_incarnation(a.state) + 1, a.index);
            buf_clear(&bytes);
            assert_int_equal(state_snapshot(a.state, &bytes), 0);
            if (state_restore(b.state, bytes.data, bytes.len, &b.err))
                fail_msg("seed %u: %s", (unsigned)seed, b.err.text);
        }
        buf_done(&bytes);
        world_close(&a), world_close(&b);
    }
    for (unsigned phase = 0; phase <= VOLUME_REMOVING; phase++)
        assert_true(phases[phase] > 0);
    assert_true(arrivals > 0);
    assert_true(paths > 0);
}

/* ---- ephemeral agents ---- */

static void ephemeral_mark(uint32_t number) {
    const struct agent *a = agent(number);
    Conclave__Log__Resources *resources = resources_to_log(&a->total, NULL);
    assert_int_equal(RIG_DO(&rig, agent_register, .uuid = {sizeof a->uuid, (uint8_t *)(uintptr_t)a->uuid},
                            .hostname = a->hostname, .http = a->http, .resources = resources, .version = a->version,
                            .info = {a->info.len, a->info.data}, .has_ephemeral = true, .ephemeral = true),
                     OUTCOME_OK);
    conclave__log__resources__free_unpacked(resources, NULL);
    (void)report(number, NULL);
}

static enum outcome_code shut_down_and_leave(uint32_t number, bool reboots) {
    (void)RIG_DO(&rig, agent_shutdown, .agent = number, .registered = agent(number)->registered, .begun = true,
                 .has_reboots = true, .reboots = reboots);
    return RIG_DO(&rig, agent_leave, .agent = number, .since = agent(number)->since, .powered_off = true);
}

static void only_an_ephemeral_agent_leaves_and_not_for_a_reboot(void **unused) {
    (void)unused;
    ephemeral_mark(1);
    ephemeral_mark(2);
    assert_int_equal(RIG_DO(&rig, agent_leave, .agent = 1, .since = agent(1)->since), OUTCOME_NO_CHANGE);
    assert_int_equal(shut_down_and_leave(1, false), OUTCOME_OK);
    assert_int_equal(agent(1)->status, AGENT_FORGOTTEN_STATUS);
    assert_int_equal(shut_down_and_leave(2, true), OUTCOME_NO_CHANGE);
    assert_int_equal(shut_down_and_leave(3, false), OUTCOME_NO_CHANGE);
}

static void a_home_that_is_marked_later_keeps_its_copy_and_does_not_leave(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    const struct volume before = *data_on(home);
    ephemeral_mark(home);
    report_as(home, "data", FOUND(KEPT), &before, 0);
    put(DB, 1, V2);
    assert_int_equal(runs_on(DB, 1), home);
    cut_off(home);
    assert_int_equal(shut_down_and_leave(home, false), OUTCOME_NO_CHANGE);
}

static void a_directory_on_an_ephemeral_agent_is_not_claimed_and_ends_with_it(void **unused) {
    (void)unused;
    ephemeral_mark(1);
    report_as(1, "data", FOUND(PLAIN), NULL, 0);
    put(DB, 1, V1);
    assert_int_equal(runs_on(DB, 1), 0);
    assert_int_equal(RIG_DO(&rig, volume_choose, .volume = data_on(1)->number), OUTCOME_REFUSED);
    assert_int_equal(shut_down_and_leave(1, false), OUTCOME_OK);
    rig_run(&rig, 20000);
    assert_in_range(runs_on(DB, 1), 2, AGENTS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static bool db_is_stuck(void) {
    struct soft soft = {.cluster_ms = state_cluster_ms(rig.w.state)};
    struct diagnosis d;
    int64_t budget = 1000;
    diagnose(&(struct view){.state = rig.w.state, .soft = &soft}, state_service_by_name(rig.w.state, DB), &budget, &d);
    bool stuck = d.stuck;
    diagnosis_done(&d);
    return stuck;
}

/* A client asks right after its change, which can be before the planner's next step. */
static void a_corrected_update_is_not_reported_as_stuck(void **unused) {
    (void)unused;
    uint32_t home = db_start();
    put(DB, 1, SPEC("v2", ",'constraints':['node.hostname == nowhere']"));
    assert_true(db_is_stuck());
    assert_int_equal(rig_put(&rig, DB, 1, SPEC("v3", "")), OUTCOME_OK);
    assert_false(db_is_stuck());
    rig_run(&rig, 20000);
    assert_int_equal(runs_on(DB, 1), home);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_copy_stays_through_all_that_its_owner_does),
        TEST(apply_refuses_a_launch_elsewhere),
        TEST(a_copy_waits_for_a_machine_that_is_away_or_drained),
        TEST(an_update_that_cannot_run_at_home_fails_without_stopping_the_copy),
        TEST(a_lost_writer_ends_before_its_successor_starts),
        TEST(only_a_written_start_first_overlaps),
        TEST(a_cache_has_no_home),
        TEST(the_room_of_a_copy_is_kept_between_attempts),
        TEST(each_of_several_copies_finds_its_own_volume_again),
        TEST(several_copies_take_volumes_that_nobody_holds),
        TEST(jobs_and_readers_follow_the_writer),
        TEST(of_two_directories_an_operator_chooses),
        TEST(only_abandon_and_remove_start_empty),
        TEST(a_moved_volume_is_used_once_the_old_directory_is_sealed),
        TEST(removing_the_old_directory_does_not_stand_for_its_seal),
        TEST(two_directories_of_one_name_do_not_move_to_one_machine),
        TEST(a_copy_that_returns_leaves_its_abandoned_volume),
        TEST(a_stray_copy_can_be_chosen_when_its_source_is_lost),
        TEST(a_stray_copy_is_not_chosen_over_a_later_one),
        TEST(a_copy_that_vanishes_before_its_companion_arrives_ends_the_move),
        TEST(a_later_copy_in_the_place_of_a_volume_counts_once_it_is_chosen),
        TEST(a_choice_is_for_the_copy_that_is_left_after_the_first_was_scaled_away),
        TEST(a_failed_move_leaves_the_old_home_in_use),
        TEST(a_failed_move_starts_the_copy_on_its_drained_machine),
        TEST(a_move_to_a_machine_with_readers_stops_nothing),
        TEST(volumes_of_one_copy_move_together),
        TEST(a_restore_from_before_a_move_never_starts_the_old_directory),
        TEST(a_volume_is_followed_through_forgotten_moves_and_conversions),
        TEST(a_corrected_update_is_not_reported_as_stuck),
        TEST(only_an_ephemeral_agent_leaves_and_not_for_a_reboot),
        TEST(a_home_that_is_marked_later_keeps_its_copy_and_does_not_leave),
        TEST(a_directory_on_an_ephemeral_agent_is_not_claimed_and_ends_with_it),
        cmocka_unit_test_setup_teardown(at_level_1_the_planner_alone_keeps_a_copy_at_home, set_up_at_level_1,
                                        tear_down),
        cmocka_unit_test_setup_teardown(raising_the_level_pins_a_copy_where_it_runs, set_up_at_level_1, tear_down),
        cmocka_unit_test(replicas_agree_whatever_agents_and_operators_say),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
