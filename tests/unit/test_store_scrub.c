/* SPDX-License-Identifier: Apache-2.0
 * Scrubbing and repair on the simulated disk, against a model of what the store has acknowledged. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../lib/store_node.h"
#include "base/rng.h"
#include "consensus/log/file_repair.h"
#include "consensus/log/store_private.h"
#include "consensus/log/verify.h"
#include "consensus/log/vote.h"
#include "consensus/log/wal_format.h"

#define SEGMENT     (8u * DISK_BLOCK)
#define LOG_MAX     4096u
#define FILES_MAX   64u
#define STEPS_MAX   100000u
#define STATE_BYTES 600u

struct world {
    struct node node;
    struct known_nodes known;
    struct rng rng;
    struct node_entry log[LOG_MAX];
    bool acked[LOG_MAX];
    uint64_t last, applied, ids, term, voted_term;
    int snapshot_status;
    bool refuses_snapshots;
    bool busy; /* appends and votes continue during a repair */
    unsigned repairs;
    char repaired[DISK_NAME_MAX];
};

/* ---- the store's owner ---- */

static void append(struct world *w, size_t len) {
    assert_true(++w->last < LOG_MAX);
    w->log[w->last] = (struct node_entry){.term = w->term, .id = ++w->ids, .len = len};
    w->acked[w->last] = false;
    node_append(&w->node, w->term, w->ids, len, &w->acked[w->last]);
}

static void vote(struct world *w) {
    w->term++;
    if (store_set_vote(w->node.store, w->term, 100 + w->term) == 0) w->voted_term = w->term;
}

static bool on_snapshot(void *ctx) {
    struct world *w = ctx;
    if (w->refuses_snapshots) return false;
    node_snapshot(&w->node, w->applied, w->log[w->applied].term, 4, w->applied, STATE_BYTES, &w->snapshot_status);
    return true;
}

static const struct raft_entry *on_entry(void *ctx, uint64_t index) {
    static uint8_t bytes[WAL_GROUP_MAX];
    static struct raft_entry entry;
    const struct world *w = ctx;
    if (index > w->last) return NULL;
    node_entry_fill(w->log[index].id, bytes, w->log[index].len);
    entry = (struct raft_entry){.term = w->log[index].term, .type = RAFT_COMMAND, .buf = {bytes, w->log[index].len}};
    return &entry;
}

static void on_repaired(void *ctx, const struct store_damage *damage) {
    struct world *w = ctx;
    w->repairs++;
    memcpy(w->repaired, damage->file, sizeof w->repaired);
}

/* The store has two snapshots and several segments. The entries after `applied` need more than one group. */
static struct world *world_new(uint64_t seed, uint64_t segment_bytes) {
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->node = (struct node){.disk = sim_disk_new(seed), .segment_bytes = segment_bytes, .loads = true};
    rng_seed(&w->rng, seed);
    node_format(w->node.disk);
    node_bootstrap(&w->node);
    assert_int_equal(known_nodes_open(sim_disk_face(w->node.disk), &node_identity, &w->known, NULL), 0);
    w->last = w->term = 1;
    vote(w);
    while (w->last < 16) {
        append(w, w->last < 11 ? 64 : 7000);
        node_settle(&w->node);
        w->applied = w->last;
        if (w->last == 3 || w->last == 9) (void)on_snapshot(w);
    }
    w->applied = seed % 2 ? 9 : 11; /* At 9, the repair's snapshot has the name of the newest one. */
    node_run(&w->node, 50);
    return w;
}

static void world_free(struct world *w) {
    node_done(&w->node);
    sim_disk_free(w->node.disk);
    free(w);
}

static bool is_down(const struct world *w) {
    return w->node.fatal || sim_disk_dead(w->node.disk);
}

/* Operations finish in any order, and a job's callback may come long after its work. */
static void disk_step(struct world *w) {
    size_t pending = sim_disk_pending(w->node.disk);
    if (pending == 0) return;
    size_t i = rng_below(&w->rng, pending);
    if (rng_below(&w->rng, 2))
        sim_disk_work(w->node.disk, i);
    else
        sim_disk_step(w->node.disk, i);
}

static bool scrub_finds_damage(struct world *w) {
    store_scrub_begin(w->node.store, &w->known);
    while (store_scrub_step(w->node.store))
        node_settle(&w->node);
    return store_needs_repair(w->node.store);
}

/* Purges the store, or repairs it if `ret_index` is NULL. */
static int attempt(struct world *w, uint64_t *ret_index) {
    const struct store_repair_ops ops = {on_snapshot, on_entry, on_repaired, w};
    for (unsigned i = 0; !is_down(w); i++) {
        assert_true(i < STEPS_MAX);
        int rc = ret_index ? store_purge_step(w->node.store, &ops, ret_index, NULL)
                           : store_repair_step(w->node.store, &ops, NULL);
        if (rc != ERR_BUSY) return rc;
        if (w->busy && !is_down(w) && rng_below(&w->rng, 12) == 0) vote(w);
        if (w->busy && !is_down(w) && rng_below(&w->rng, 3) == 0) append(w, 64);
        w->node.now_ms += 5;
        store_tick(w->node.store, w->node.now_ms);
        disk_step(w);
    }
    return ERR_CLOSED;
}

static int repair(struct world *w) {
    return attempt(w, NULL);
}

static void assert_nothing_forgotten(const struct world *w) {
    const struct node *node = &w->node;
    assert_in_range(node->term, w->voted_term, w->term);
    assert_int_equal(node->voted_for, 100 + node->term);
    assert_int_equal(node->snapshot_id, node->snapshot_index);
    assert_true(node->start <= node->snapshot_index + 1 && node->start + node->n <= w->last + 1);
    for (uint64_t index = node->snapshot_index + 1; index <= w->last; index++) {
        if (index >= node->start + node->n) {
            assert_false(w->acked[index]);
            continue;
        }
        assert_int_equal(node->entries[index - node->start].id, w->log[index].id);
        assert_int_equal(node->entries[index - node->start].term, w->log[index].term);
    }
}

static void assert_survives_power_cut(struct world *w) {
    static struct verify_report report;
    node_crash(&w->node);
    if (!node_start(&w->node)) fail_msg("%s", w->node.err.text);
    assert_nothing_forgotten(w);
    assert_int_equal(verify_run(sim_disk_face(w->node.disk), false, &report, &w->node.err), 0);
    if (!report.ok) fail_msg("%s: %s", report.faults[0].file, report.faults[0].text);
    w->last = w->node.start + w->node.n - 1;
}

/* Writes until the segments of a repair have been recycled and reused. */
static void assert_log_continues(struct world *w) {
    vote(w);
    for (unsigned i = 0; i < 24; i++) {
        append(w, 64);
        node_run(&w->node, i == 0 ? 600 : 5);
        assert_true(w->acked[w->last]);
        w->applied = w->last;
        if (i % 6 == 2) (void)on_snapshot(w);
    }
    assert_survives_power_cut(w);
}

/* ---- damage ---- */

enum target { IDENTITY, VOTE, KNOWN, OLDER_SNAPSHOT, NEWEST_SNAPSHOT, OLDEST, CLOSED, OPEN, PREPARED, TARGETS };
enum harm { HEADER_BIT, BODY_BIT, BAD_SECTOR, TRUNCATED, EMPTIED, DELETED, HARMS };

/* A negative position counts from the end. */
static const char *file_with_prefix(const struct world *w, const char *prefix, int position) {
    static char names[FILES_MAX][DISK_NAME_MAX];
    size_t n = sim_disk_names(w->node.disk, names, FILES_MAX);
    int found = 0;
    for (size_t i = 0; i < n; i++)
        if (strncmp(names[i], prefix, strlen(prefix)) == 0) memmove(names[found++], names[i], DISK_NAME_MAX);
    assert_true(position < found && -position <= found);
    return names[position < 0 ? found + position : position];
}

/* Returns the name of the file, which is valid until the next call. */
static const char *damage(struct world *w, enum target target, enum harm harm) {
    static const struct {
        const char *prefix;
        int position;
    } files[TARGETS] = {{"identity", 0}, {"vote", 0},  {"known", 0}, {"snapshot-", 0}, {"snapshot-", -1},
                        {"log-", 0},     {"log-", -3}, {"log-", -2}, {"log-", -1}};
    const char *name = file_with_prefix(w, files[target].prefix, files[target].position);
    struct sim_disk *disk = w->node.disk;
    size_t size = 0;
    (void)sim_disk_data(disk, name, &size);
    if (harm == HEADER_BIT) sim_disk_flip(disk, name, 20, 3);
    if (harm == BODY_BIT) sim_disk_flip(disk, name, size > DISK_BLOCK ? DISK_BLOCK + 90 : size / 2, 3);
    if (harm == BAD_SECTOR) sim_disk_set_bad_sector(disk, name, size - 1);
    if (harm == TRUNCATED || harm == EMPTIED) sim_disk_truncate(disk, name, harm == EMPTIED ? 0 : size / 2);
    if (harm == DELETED) sim_disk_delete(disk, name);
    return name;
}

/* ---- tests ---- */

static void any_damage_to_any_file_is_repaired(void **state) {
    (void)state;
    for (unsigned i = 0; i < TARGETS * HARMS * 3; i++) {
        enum target target = i / 3 / HARMS;
        enum harm harm = i / 3 % HARMS;
        struct world *w = world_new(i, SEGMENT);
        if (i % 3 == 2) w->applied = w->last;
        const char *name = damage(w, target, harm);
        bool matters = target != PREPARED || harm > BODY_BIT;
        assert_int_equal(scrub_finds_damage(w), matters);
        if (matters) {
            assert_int_equal(repair(w), 0);
            assert_int_equal(w->repairs, 1);
            assert_string_equal(w->repaired, name);
            assert_false(scrub_finds_damage(w));
        }
        if (rng_below(&w->rng, 2)) assert_survives_power_cut(w);
        assert_log_continues(w);
        world_free(w);
    }
}

/* With `transient`, the damage disappears after the pass. Every start must then succeed, so no refusal can hide a loss.
 * Otherwise, a start may refuse only because of the original damage. Returns whether the fault struck. */
static bool repair_with_fault(uint64_t seed, bool transient, enum sim_disk_fault fault, uint64_t step) {
    struct world *w = world_new(seed, SEGMENT);
    char segment[DISK_NAME_MAX];
    w->busy = seed / 2 % 2;
    for (enum target target = 0; transient && target < OLDEST; target++)
        (void)damage(w, target, BODY_BIT);
    memcpy(segment, damage(w, OPEN, BODY_BIT), sizeof segment);
    assert_true(scrub_finds_damage(w));
    for (enum target target = 0; transient && target <= OPEN; target++)
        if (target < OLDEST || target == OPEN) (void)damage(w, target, BODY_BIT);
    uint64_t before = sim_disk_steps(w->node.disk);
    sim_disk_fault_after(w->node.disk, step, fault);
    int rc = repair(w);
    bool struck = sim_disk_steps(w->node.disk) - before >= step;
    sim_disk_fault_after(w->node.disk, 0, SIM_DISK_NONE);
    if (rc != 0 && !is_down(w)) {
        rc = repair(w);
        assert_true(rc == 0 || is_down(w));
    }
    node_crash(&w->node);
    if (!node_start(&w->node)) {
        if (transient || rc == 0 || !strstr(w->node.err.text, segment)) fail_msg("%s", w->node.err.text);
        sim_disk_flip(w->node.disk, segment, DISK_BLOCK + 90, 3);
    }
    assert_survives_power_cut(w);
    assert_log_continues(w);
    world_free(w);
    return struck;
}

static void every_step_with(enum sim_disk_fault fault, unsigned seeds) {
    const char *wanted = getenv("SCRUB_SEEDS");
    uint64_t runs = 0;
    if (wanted) seeds = (unsigned)strtoul(wanted, NULL, 10);
    for (unsigned i = 0; i < 2 * seeds; i++) {
        uint64_t step = 1;
        while (repair_with_fault(i / 2, i % 2, fault, step))
            step++;
        assert_true(step > 15);
        runs += step - 1;
    }
    print_message("%llu interrupted repairs\n", (unsigned long long)runs);
}

static void a_crash_at_any_step_of_a_repair_forgets_nothing(void **state) {
    (void)state;
    every_step_with(SIM_DISK_DIE, 4);
}

static void an_error_at_any_step_of_a_repair_forgets_nothing(void **state) {
    (void)state;
    every_step_with(SIM_DISK_TEAR, 4);
    every_step_with(SIM_DISK_NOSPACE, 4);
}

static bool log_files_have_entry(const struct world *w, uint64_t index) {
    static char names[FILES_MAX][DISK_NAME_MAX];
    uint8_t entry[64];
    node_entry_fill(w->log[index].id, entry, sizeof entry);
    for (size_t i = sim_disk_names(w->node.disk, names, FILES_MAX); i-- > 0;) {
        size_t size = 0;
        const uint8_t *data = sim_disk_data(w->node.disk, names[i], &size);
        if (strncmp(names[i], "snapshot-", 9) != 0 && size && memmem(data, size, entry, sizeof entry)) return true;
    }
    return false;
}

/* The master repeats the purge after a crash or an error, and then deletes the earlier snapshots. */
static bool purge_with_fault(uint64_t seed, enum sim_disk_fault fault, uint64_t step) {
    struct world *w = world_new(seed, SEGMENT);
    uint64_t index = 0;
    w->busy = seed / 2 % 2;
    for (unsigned i = 0; i < 12; i++) { /* These snapshots leave spare segments. */
        append(w, 64);
        node_run(&w->node, 50);
        w->applied = w->last - 1;
        if (i % 5 == 4) (void)on_snapshot(w);
    }
    assert_true(log_files_have_entry(w, w->applied));
    const uint64_t before = sim_disk_steps(w->node.disk);
    sim_disk_fault_after(w->node.disk, step, fault);
    const int rc = attempt(w, &index);
    const bool struck = sim_disk_steps(w->node.disk) - before >= step;
    sim_disk_fault_after(w->node.disk, 0, SIM_DISK_NONE);
    if (is_down(w)) {
        assert_survives_power_cut(w);
        vote(w);
    }
    if (rc != 0) assert_int_equal(attempt(w, &index), 0);
    assert_int_equal(index, w->applied);
    for (;;) {
        const char *name = file_with_prefix(w, "snapshot-", 0);
        struct snapshot_id id;
        assert_true(snapshot_name_parse(name, &id));
        if (id.index == index) break;
        sim_disk_delete(w->node.disk, name);
    }
    assert_int_equal(store_check_files(w->node.store, NULL), 0);
    assert_survives_power_cut(w);
    for (uint64_t i = 2; i <= index; i++)
        assert_false(log_files_have_entry(w, i));
    assert_log_continues(w);
    world_free(w);
    return struck;
}

static void a_purge_leaves_no_earlier_entry_and_forgets_no_later_one(void **state) {
    const enum sim_disk_fault faults[] = {SIM_DISK_DIE, SIM_DISK_TEAR, SIM_DISK_NOSPACE};
    uint64_t runs = 0;
    (void)state;
    for (unsigned i = 0; i < 3 * 4; i++) {
        uint64_t step = 1;
        while (purge_with_fault(i / 3, faults[i % 3], step))
            step++;
        assert_true(step > 15);
        runs += step - 1;
    }
    print_message("%llu interrupted purges\n", (unsigned long long)runs);
}

static void a_repair_waits_for_disk_space(void **state) {
    (void)state;
    for (enum target target = 0; target < PREPARED; target++) {
        struct world *w = world_new(target, SEGMENT);
        (void)damage(w, target, BODY_BIT);
        sim_disk_set_capacity(w->node.disk, sim_disk_used(w->node.disk));
        assert_true(scrub_finds_damage(w));
        assert_int_equal(repair(w), ERR_IO);
        append(w, 64);
        node_settle(&w->node);
        assert_true(w->acked[w->last] && w->repairs == 0);
        sim_disk_set_capacity(w->node.disk, 0);
        assert_int_equal(repair(w), 0);
        assert_survives_power_cut(w);
        world_free(w);
    }
}

static void a_replacement_that_does_not_read_back_is_discarded(void **state) {
    (void)state;
    for (unsigned i = 0; i < 4; i++) {
        struct world *w = world_new(i, SEGMENT);
        (void)damage(w, NEWEST_SNAPSHOT, BODY_BIT);
        const char *segment = damage(w, OPEN, BODY_BIT);
        size_t size;
        assert_true(scrub_finds_damage(w));
        sim_disk_corrupt_next_sync(w->node.disk, i < 2 ? SNAPSHOT_TEMP : REPAIR_TEMP);
        assert_int_equal(repair(w), ERR_IO);
        assert_non_null(sim_disk_data(w->node.disk, segment, &size));
        assert_int_equal(repair(w), 0);
        assert_non_null(sim_disk_data(w->node.disk, DAMAGED_SEGMENT, &size));
        assert_survives_power_cut(w);
        world_free(w);
    }
}

static void the_log_is_repaired_without_a_new_snapshot(void **state) {
    (void)state;
    struct world *w = world_new(1, SEGMENT);
    w->refuses_snapshots = true;
    (void)damage(w, CLOSED, DELETED);
    assert_true(scrub_finds_damage(w));
    assert_int_equal(repair(w), 0);
    assert_survives_power_cut(w);
    world_free(w);
}

static void a_segment_that_is_put_back_after_its_repair_is_ignored(void **state) {
    (void)state;
    for (unsigned restarts = 0; restarts < 2; restarts++) {
        struct world *w = world_new(1, SEGMENT);
        const char *name = damage(w, CLOSED, BODY_BIT);
        assert_true(scrub_finds_damage(w));
        assert_int_equal(repair(w), 0);
        assert_int_equal(disk_rename(sim_disk_face(w->node.disk), DAMAGED_SEGMENT, name, NULL), 0);
        assert_int_equal(disk_sync_dir(sim_disk_face(w->node.disk), NULL), 0);
        if (restarts) assert_survives_power_cut(w);
        assert_log_continues(w);
        world_free(w);
    }
}

static void a_truncated_spare_is_not_reused(void **state) {
    (void)state;
    struct world *w = world_new(0, SEGMENT);
    (void)on_snapshot(w);
    node_settle(&w->node);
    sim_disk_truncate(w->node.disk, file_with_prefix(w, "spare-", 0), 100);
    assert_log_continues(w);
    world_free(w);
}

static void groups_larger_than_one_read_are_verified(void **state) {
    (void)state;
    struct world *w = world_new(0, 3u << 20);
    append(w, 1500000);
    append(w, 700000);
    node_run(&w->node, 50);
    assert_false(scrub_finds_damage(w));
    sim_disk_flip(w->node.disk, file_with_prefix(w, "log-", 0), 1400000, 0);
    assert_true(scrub_finds_damage(w));
    assert_int_equal(repair(w), 0);
    assert_survives_power_cut(w);
    world_free(w);
}

/* One random operation of a follower. */
static void follower_step(struct world *w, bool *installing) {
    uint64_t choice = rng_below(&w->rng, 60);
    bool snapshot_idle = w->snapshot_status != -1;
    disk_step(w);
    if (*installing && !snapshot_idle) return;
    *installing = false;
    if (choice < 14) {
        append(w, 64);
    } else if (choice < 17) {
        vote(w);
    } else if (choice < 19 && w->last > w->applied) {
        assert_int_equal(store_truncate(w->node.store, w->last--), 0);
    } else if (choice < 26 && snapshot_idle && w->last > w->applied + 2) {
        w->applied = w->last - 2;
        (void)on_snapshot(w);
    } else if (choice == 26 && snapshot_idle) {
        w->applied = w->last += 3;
        w->log[w->last].term = w->term;
        *installing = true;
        node_snapshot(&w->node, w->last, w->term, 0, w->last, STATE_BYTES, &w->snapshot_status);
    } else if (choice == 27) {
        assert_int_equal(known_nodes_meet(&w->known, ++w->ids, 1, NULL, 0, NULL), 0);
    }
}

/* These mutants remove the rules that tell a concurrent change from damage. The cluster simulator rarely hits those
 * races. */
static enum { NO_MUTANT, BLAMES_COMPACTED_SEGMENT, BLAMES_PRUNED_SNAPSHOT, BLAMES_NEW_VOTE, MUTANTS } mutant;

__typeof__(wal_mark_damaged) __real_wal_mark_damaged, __wrap_wal_mark_damaged;
__typeof__(store_snapshot_marked) __real_store_snapshot_marked, __wrap_store_snapshot_marked;
__typeof__(store_small_file) __real_store_small_file, __wrap_store_small_file;

bool __wrap_wal_mark_damaged(struct wal *w, uint64_t seq) {
    return __real_wal_mark_damaged(w, seq) || mutant == BLAMES_COMPACTED_SEGMENT;
}

bool __wrap_store_snapshot_marked(const struct store *s, const struct snapshot_id *id) {
    return __real_store_snapshot_marked(s, id) || mutant == BLAMES_PRUNED_SNAPSHOT;
}

void __wrap_store_small_file(const struct store *s, enum store_file kind, struct small_file *ret) {
    __real_store_small_file(s, kind, ret);
    if (mutant == BLAMES_NEW_VOTE) *ret = s->scrub.small;
}

static bool busy_follower_reports_damage(void) {
    bool reported = false;
    for (unsigned seed = 0; seed < 6 && !reported; seed++) {
        struct world *w = world_new(seed, SEGMENT);
        bool installing = false;
        while (w->last < 1500 && !reported) {
            store_scrub_begin(w->node.store, &w->known);
            while (store_scrub_step(w->node.store))
                follower_step(w, &installing);
            reported = store_needs_repair(w->node.store);
        }
        world_free(w);
    }
    return reported;
}

static void concurrent_changes_are_not_mistaken_for_damage(void **state) {
    (void)state;
    for (mutant = NO_MUTANT + 1; mutant < MUTANTS; mutant++)
        if (!busy_follower_reports_damage()) fail_msg("mutant %d was not caught", mutant);
    mutant = NO_MUTANT;
    assert_false(busy_follower_reports_damage());
}

static void truncations_and_installs_may_overlap_a_repair(void **state) {
    (void)state;
    for (unsigned seed = 0; seed < 100; seed++) {
        struct world *w = world_new(seed, SEGMENT);
        const struct store_repair_ops ops = {on_snapshot, on_entry, on_repaired, w};
        bool installing = false;
        (void)damage(w, OPEN, BODY_BIT);
        assert_true(scrub_finds_damage(w));
        /* The model moves to a snapshot when its transfer begins, whereas the core does so when it is installed. */
        while (w->node.receiving || store_repair_step(w->node.store, &ops, NULL) != 0)
            follower_step(w, &installing);
        node_settle(&w->node);
        assert_survives_power_cut(w);
        world_free(w);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_damage_to_any_file_is_repaired),
        cmocka_unit_test(a_crash_at_any_step_of_a_repair_forgets_nothing),
        cmocka_unit_test(an_error_at_any_step_of_a_repair_forgets_nothing),
        cmocka_unit_test(a_purge_leaves_no_earlier_entry_and_forgets_no_later_one),
        cmocka_unit_test(a_repair_waits_for_disk_space),
        cmocka_unit_test(a_replacement_that_does_not_read_back_is_discarded),
        cmocka_unit_test(the_log_is_repaired_without_a_new_snapshot),
        cmocka_unit_test(a_segment_that_is_put_back_after_its_repair_is_ignored),
        cmocka_unit_test(a_truncated_spare_is_not_reused),
        cmocka_unit_test(groups_larger_than_one_read_are_verified),
        cmocka_unit_test(concurrent_changes_are_not_mistaken_for_damage),
        cmocka_unit_test(truncations_and_installs_may_overlap_a_repair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
