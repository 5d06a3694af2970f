/* SPDX-License-Identifier: Apache-2.0
 * Directed schedules. Each starts with a whole volume under writes. */
#include "model.h"

#include "base/array.h"

#define PATIENCE_MS 60000
#define FOREVER     UINT64_MAX

static struct host *primary, *secondary; /* at the start of the scene */
static struct snapshot snapshot;

void model_tick(void) {
    model.now_ms += TICK_MS;
    drbd_tick();
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        agent_tick(h);
    if (model.clones) agent_tick(&model.clone);
    masters_tick();
    restores_tick();
    rollbacks_tick();
}

void model_open(uint64_t seed, uint32_t level, enum bug bug, bool traces) {
    memset(&model, 0, sizeof model);
    rng_seed(&model.rng, seed);
    model.traces = traces;
    masters_open(level);
    model.bug = bug;
}

static void run(uint64_t ms) {
    for (uint64_t end_ms = model.now_ms + ms; lasts(end_ms) && !model.broken;)
        model_tick();
}

static void expect(bool condition, const char *invariant) {
    if (!condition && !model.broken) model.broken = invariant;
}

#define AWAIT(condition, ms, invariant)                                                                                \
    do {                                                                                                               \
        uint64_t end_ms = model.now_ms + (ms);                                                                         \
        do                                                                                                             \
            model_tick();                                                                                              \
        while (!(condition) && lasts(end_ms) && !model.broken);                                                        \
        expect((condition), (invariant));                                                                              \
    } while (0)

static bool acknowledges(void) {
    return model.acknowledged_ms == model.now_ms;
}

static void await_current(void) {
    run(10000);
    AWAIT(acknowledges() && the_volume()->secondary_current, PATIENCE_MS, "liveness");
    run(5000);
    expect(volume_is_whole() && !model.excused_losses, "synced_writes_stay");
}

/* The witnesses know nothing later than this snapshot, as if it had been taken after the last heartbeat. */
static void restore_unwitnessed(struct host *h) {
    snapshot.heartbeat = h->heartbeat;
    host_restore(h, &snapshot, model.now_ms + TICK_MS);
}

/* A report that the secondary is current commits only after an agent restart, a lost link, and the primary's death. */
static void late_step(void) {
    primary->cut_ms = model.now_ms + 15000;
    run(15000);
    AWAIT(primary->seen.ask == ASK_CURRENT && model.entry_count, PATIENCE_MS, "liveness");
    if (model.broken) return;
    model.entries[model.entry_count - 1].due_ms = model.now_ms + 30000;
    model.term++;
    primary->cut_ms = FOREVER;
    primary->killed_ms = model.now_ms + 5000;
    agent_kill(primary);
    run(25000);
    host_power_cut(primary, FOREVER);
    run(30000);
}

/* The old primary has diverged, and returns while the disk of the new one is detached. */
static void diskless_primary_meets_diverged_secondary(void) {
    primary->cut_ms = primary->unheard_ms = FOREVER;
    AWAIT(secondary->device.primary && acknowledges(), PATIENCE_MS, "liveness");
    primary->unheard_ms = 0;
    AWAIT(secondary->device.link == LINK_CONNECTING, PATIENCE_MS, "liveness");
    secondary->failing_ms = model.now_ms + 3000;
    AWAIT(!secondary->device.primary, PATIENCE_MS, "liveness");
    primary->cut_ms = 0;
    await_current();
}

static void unwitnessed_restores(void) {
    for (unsigned round = 0; round < 10 && !model.broken; round++) {
        struct host *h = host_of(round % 2 ? the_volume()->home : the_volume()->secondary);
        snapshot_take(h, &snapshot);
        run(3000);
        restore_unwitnessed(h);
        await_current();
    }
}

static void clean_stop_counts_once(void) {
    unsigned verifies = model.verifies;
    secondary->halts = true;
    AWAIT(!secondary->halts, PATIENCE_MS, "liveness");
    snapshot_take(secondary, &snapshot);
    await_current();
    expect(model.verifies == verifies || !snapshot.metadata.stopped_cleanly, "clean_stop_needs_no_verify");
    /* Without a new generation, DRBD would trust its bitmap. */
    snapshot.disk.current = secondary->disk.current;
    restore_unwitnessed(secondary);
    await_current();
}

static void short_outages_need_no_verify(void) {
    unsigned verifies = model.verifies;
    primary->cut_ms = model.now_ms + 8000;
    await_current();
    agent_kill(primary);
    agent_kill(secondary);
    await_current();
    expect(model.verifies == verifies, "outage_needs_no_verify");
}

static void primary_restored_to_when_it_was_alone(void) {
    secondary->cut_ms = secondary->unheard_ms = model.now_ms + 20000;
    run(19000);
    snapshot_take(primary, &snapshot);
    await_current();
    restore_unwitnessed(primary);
    await_current();
}

static void both_crash_and_one_is_restored(void) {
    for (unsigned round = 0; round < 2 && !model.broken; round++) {
        struct host *h = host_of(round ? the_volume()->home : the_volume()->secondary);
        snapshot_take(h, &snapshot);
        run(20000);
        leader_change(model.now_ms + 3000);
        host_power_cut(h == primary ? secondary : primary, model.now_ms + 3000);
        host_restore(h, &snapshot, model.now_ms + 3000);
        await_current();
    }
}

static void only_good_side_is_restored_twice(void) {
    host_power_cut(secondary, FOREVER);
    run(15000);
    snapshot_take(primary, &snapshot);
    for (unsigned round = 0; round < 2 && !model.broken; round++) {
        run(20000);
        model.beyond_limit = false;
        host_restore(primary, &snapshot, model.now_ms + 3000);
        run(30000);
        expect(the_volume()->waits && operator_act(), "restored_side_waits");
        AWAIT(acknowledges(), PATIENCE_MS, "liveness");
    }
}

static void restored_side_is_ahead_of_a_failed_disk(void) {
    model.down_ms = model.now_ms + 15000;
    primary->failing_ms = model.now_ms + 12000;
    run(8000);
    snapshot_take(secondary, &snapshot);
    snapshot.heartbeat.for_leader.tick -= 2;
    host_power_cut(primary, model.down_ms);
    host_restore(secondary, &snapshot, model.down_ms);
    run(PATIENCE_MS);
    expect(operator_act(), "liveness");
    await_current();
}

static void hung_primary(void) {
    primary->hung_ms = FOREVER;
    AWAIT(acknowledges(), 60000, "hung_primary_fails_over");
}

static void hung_primary_loses_its_link(void) {
    primary->hung_ms = FOREVER;
    run(8000);
    primary->cut_ms = FOREVER;
    AWAIT(acknowledges(), 52000, "hung_primary_fails_over");
}

static void hung_primary_blocks_its_agent(void) {
    primary->unheard_ms = FOREVER;
    run(45000);
    expect(!model.steps[REPLICA_STEP(SWAP)], "writing_primary_stays");
    primary->hung_ms = FOREVER;
    AWAIT(acknowledges(), 60000, "hung_primary_fails_over");
}

static void hung_secondary(void) {
    secondary->hung_ms = FOREVER;
    AWAIT(acknowledges(), 30000, "hung_secondary_is_dropped");
}

static void both_hang(void) {
    primary->hung_ms = secondary->hung_ms = model.now_ms + 60000;
    run(59000);
    expect(!model.steps[REPLICA_STEP(SWAP)] && *the_volume()->trouble, "shared_hang_only_alarms");
    await_current();
}

/* The primary connects without csums-alg, as it would after an unnoticed downgrade. */
static void options_differ(void) {
    primary->cut_ms = model.now_ms + 8000;
    for (uint64_t end_ms = model.now_ms + PATIENCE_MS; lasts(end_ms); model_tick())
        primary->device.checksums = false;
    await_current();
    expect(!model.wipes, "mismatch_wipes_nothing");
}

/* The masters forget that the secondary went stale, and promote it while the primary is off. When the primary returns,
 * its epoch is lower than theirs. */
static void volume_fork(void) {
    model.master_rollbacks.enabled = true;
    masters_back_up();
    secondary->cut_ms = secondary->unheard_ms = model.now_ms + 20000;
    run(19000);
    host_power_cut(primary, model.now_ms + 30000);
    masters_roll_back();
    run(PATIENCE_MS);
}

static void rollback_with_memory_forks_the_volume(void) {
    model.master_rollbacks.with_memory = true;
    volume_fork();
    expect(model.master_rollbacks.forked && the_volume()->unconfirmed, "forked_volume_waits");
}

/* The former primary's data must survive before and after the operator raises the feature level. */
static void rollback_forks_the_volume(void) {
    volume_fork();
    /* At level 4, a restart from a later snapshot makes the masters forget the term that proves the loss. */
    leader_change(model.now_ms);
    masters_back_up();
    masters_roll_back();
    run(30000);
    operator_ends_rollback();
    run(30000);
    expect(model.master_rollbacks.forked && the_volume()->unconfirmed, "forked_volume_waits");
}

static void grows_alone(void) {
    const uint64_t wanted = the_volume()->size + SIZE;
    run(15000);
    masters_ask_growth();
    AWAIT(the_volume()->usable_size == wanted, PATIENCE_MS, "grows_without_secondary");
    expect(primary->disk.file_system_bytes == wanted, "size_is_real");
}

static void grows_whatever_ails_the_secondary(void) {
    uint64_t *const faults[] = {&secondary->cut_ms, &secondary->failing_ms, &secondary->frozen_ms};
    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        *faults[i] = FOREVER;
        grows_alone();
        *faults[i] = 0;
        await_current();
    }
}

static void secondary_returns_without_room(void) {
    host_power_cut(secondary, FOREVER);
    grows_alone();
    secondary->off_ms = 0;
    secondary->full_ms = FOREVER;
    run(PATIENCE_MS);
    expect(!model.size_refusals && !model.wipes && *the_volume()->trouble, "small_secondary_waits");
    host_power_cut(primary, model.now_ms + 3000);
    AWAIT(acknowledges(), PATIENCE_MS, "primary_needs_no_small_secondary");
    secondary->full_ms = 0;
    await_current();
}

static void moved_secondary_stays_until_the_sync(void) {
    struct host *third = &model.hosts[0 + 1 + 2 - primary->index - secondary->index];
    third->cut_ms = FOREVER;
    model.regroup_epoch = the_volume()->epoch;
    run(PATIENCE_MS);
    expect(host_of(the_volume()->secondary) == third && secondary->disk.exists, "previous_secondary_stays");
    third->cut_ms = 0;
    await_current();
    expect(host_of(the_volume()->home) == primary && !secondary->disk.exists, "only_the_secondary_moves");
}

const char *scenes_run(enum bug bug) {
    static void (*const scenes[])(void) = {late_step,
                                           unwitnessed_restores,
                                           clean_stop_counts_once,
                                           short_outages_need_no_verify,
                                           primary_restored_to_when_it_was_alone,
                                           both_crash_and_one_is_restored,
                                           only_good_side_is_restored_twice,
                                           restored_side_is_ahead_of_a_failed_disk,
                                           hung_primary,
                                           hung_primary_blocks_its_agent,
                                           hung_primary_loses_its_link,
                                           hung_secondary,
                                           both_hang,
                                           options_differ,
                                           diskless_primary_meets_diverged_secondary,
                                           rollback_forks_the_volume,
                                           grows_whatever_ails_the_secondary,
                                           secondary_returns_without_room,
                                           moved_secondary_stays_until_the_sync,
                                           rollback_with_memory_forks_the_volume};
    const char *traced = getenv("SCENE");
    for (size_t i = 0; i < ARRAY_SIZE(scenes); i++) {
        uint32_t level = scenes[i] == rollback_forks_the_volume ? REPLICA_CARE_LEVEL : STATE_LEVEL_MAX;
        model_open(1, level, bug, !bug && traced && strtoul(traced, NULL, 10) == i);
        run(20000);
        await_current();
        primary = host_of(the_volume()->home);
        secondary = host_of(the_volume()->secondary);
        if (!model.broken) scenes[i]();
        masters_close();
        if (model.broken && !bug) print_error("scene %zu breaks %s; SCENE=%zu shows it\n", i, model.broken, i);
        if (model.broken && (!bug || strcmp(model.broken, "liveness") != 0)) return model.broken;
    }
    return NULL;
}
