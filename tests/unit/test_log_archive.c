/* SPDX-License-Identifier: Apache-2.0
 * The archive behind the log: its files, what it keeps, and the moments by which people ask it. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#undef fail /* the CLI has a function of this name */
#include "base/rng.h"
#include "cli/log/moment.h"

#define CLUSTER    ((const uint8_t *)"0123456789abcdef")
#define FULL_ENTRY (LOG_CHUNK_BYTES - 56) /* the headers of the file and of the entry take the rest */

static void fill(struct log_chunk *chunk, uint64_t first, uint64_t last) {
    log_chunk_clear(chunk);
    for (uint64_t index = first; index <= last; index++)
        assert_true(log_chunk_add(chunk, index, 3, LOG_ENTRY_COMMANDS, CLUSTER, index % 16));
}

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    uint64_t *next = ctx;
    return index == (*next)++ && term == 3 && type == LOG_ENTRY_COMMANDS && len == index % 16 &&
           !memcmp(data, CLUSTER, len);
}

static void changes_are_seen(bool compress) {
    struct log_chunk *chunk = log_chunk_new();
    uint64_t next = 12;
    fill(chunk, 10, 40);
    assert_false(log_chunk_add(chunk, 42, 3, LOG_ENTRY_BARRIER, NULL, 0));
    chunk->compress = compress;
    size_t size = log_chunk_seal(chunk, CLUSTER);
    assert_memory_equal(chunk->data, compress ? "CNCLVEN2" : "CNCLVEN1", 8);
    for (size_t at = 0; at < size; at++) {
        assert_int_equal(log_chunk_decode(chunk, at, CLUSTER, NULL), ERR_CORRUPT);
        chunk->data[at] ^= 0x40;
        assert_int_equal(log_chunk_decode(chunk, size, CLUSTER, NULL), ERR_CORRUPT);
        chunk->data[at] ^= 0x40;
    }
    assert_int_equal(log_chunk_decode(chunk, size, (const uint8_t *)"another cluster!", NULL), ERR_CORRUPT);
    assert_int_equal(log_chunk_decode(chunk, size, CLUSTER, NULL), 0);
    assert_true(log_chunk_walk(chunk, 12, 30, on_entry, &next));
    assert_int_equal(next, 31);
    log_chunk_free(chunk);
}

static void no_byte_of_a_chunk_changes_unseen(void **unused) {
    (void)unused;
    changes_are_seen(false);
    changes_are_seen(true);
}

static bool entry_is(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    return index == 7 && term == 3 && type == LOG_ENTRY_COMMANDS && len == FULL_ENTRY && !memcmp(data, ctx, len);
}

/* Returns the size of the file. */
static size_t full_chunk_comes_back(uint8_t *entry) {
    struct log_chunk *chunk = log_chunk_new();
    assert_true(log_chunk_add(chunk, 7, 3, LOG_ENTRY_COMMANDS, entry, FULL_ENTRY));
    assert_int_equal(chunk->len, LOG_CHUNK_BYTES);
    chunk->compress = chunk->yields = true;
    size_t size = log_chunk_seal(chunk, CLUSTER);
    memset(chunk->data + size, 0xff, LOG_CHUNK_BYTES - size);
    assert_int_equal(log_chunk_decode(chunk, size, CLUSTER, NULL), 0);
    assert_true(chunk->last == 7 && log_chunk_walk(chunk, 7, 7, entry_is, entry));
    log_chunk_free(chunk);
    return size;
}

static void a_chunk_is_compressed_only_if_that_makes_it_shorter(void **unused) {
    (void)unused;
    uint8_t *entry = calloc(1, FULL_ENTRY);
    assert_in_range(full_chunk_comes_back(entry), DISK_BLOCK, LOG_CHUNK_BYTES / 100);
    random_bytes(entry, FULL_ENTRY);
    assert_int_equal(full_chunk_comes_back(entry), LOG_CHUNK_BYTES);
    free(entry);
}

/* Each file has 100 bytes, and was written at the time of its last entry. */
#define CHUNK(from, to)                                                                                                \
    { .first = (from), .last = (to), .bytes = 100, .wall_ms = (to) }
#define SNAPSHOT(index)                                                                                                \
    { .snapshot = true, .first = (index), .last = (index), .bytes = 100, .wall_ms = (index) }
#define BOUNDS(...) (&(struct log_archive_bounds){__VA_ARGS__})

static struct archived_file items[] = {CHUNK(1, 10), CHUNK(11, 20), SNAPSHOT(20), CHUNK(21, 30),
                                       SNAPSHOT(50), CHUNK(51, 60), CHUNK(61, 70)};
static const struct archived_files files = {items, 7, 7};

static void history_reaches_back_to_the_last_gap(void **unused) {
    (void)unused;
    assert_int_equal(archived_files_reach(&files, 72), 72);
    assert_int_equal(archived_files_reach(&files, 71), 51);
    assert_int_equal(archived_files_reach(&files, 25), 1);
}

static void the_oldest_files_go_up_to_a_snapshot(void **unused) {
    (void)unused;
    assert_int_equal(log_archive_surplus(&files, BOUNDS(1000, 700, 500), 500, 1019), 0);
    assert_int_equal(log_archive_surplus(&files, BOUNDS(1000, 700, 500), 500, 1020), 2); /* age */
    assert_int_equal(log_archive_surplus(&files, BOUNDS(1000, 700, 500), 500, 9000), 4);
    assert_int_equal(log_archive_surplus(&files, BOUNDS(1000, 699, 500), 500, 0), 2); /* size */
    assert_int_equal(log_archive_surplus(&files, BOUNDS(1000, 700, 500), 299, 0), 4); /* room */
    assert_int_equal(log_archive_surplus(&files, BOUNDS(1000, 700, 500), 99, 0), 7);
}

static void a_snapshot_is_kept_behind_a_gap_and_for_each_part(void **unused) {
    (void)unused;
    assert_false(log_archive_snapshot_due(&files, 70, BOUNDS(700, 804, 0), 149));
    assert_true(log_archive_snapshot_due(&files, 70, BOUNDS(700, 804, 0), 150));
    assert_true(log_archive_snapshot_due(&files, 70, BOUNDS(700, 800, 0), 149));
    assert_true(log_archive_snapshot_due(&files, 71, BOUNDS(700, 804, 0), 149));
    assert_false(log_archive_snapshot_due(&files, 50, BOUNDS(700, 804, 0), 9000));
    assert_false(log_archive_snapshot_due(&(struct archived_files){items, 2, 2}, 20, BOUNDS(700, 804, 0), 0));
    assert_true(log_archive_snapshot_due(&(struct archived_files){items + 1, 1, 1}, 20, BOUNDS(700, 804, 0), 0));
}

static void files_give_way_to_a_shorter_log_and_to_a_full_disk(void **unused) {
    (void)unused;
    char dir[] = "log-archive-XXXXXX", lock[64], path[PATH_MAX];
    struct log_chunk *chunk = log_chunk_new();
    struct err err;
    uint64_t bytes = 0;
    assert_non_null(mkdtemp(dir));
    (void)snprintf(lock, sizeof lock, "%s/LOCK", dir);
    assert_int_equal(symlink(".", lock), 0);
    for (uint64_t first = 1; first < 30; first += 10) {
        fill(chunk, first, first + 9);
        assert_int_equal(log_archive_keep(dir, CLUSTER, chunk, BOUNDS(1000, 1u << 20, 0), 0, &bytes, &err), 0);
    }
    assert_int_equal(bytes, 3 * DISK_BLOCK);
    assert_int_equal(log_archive_open(dir, 30), 30);
    assert_int_equal(log_archive_open(dir, 29), 20);
    assert_int_equal(log_archive_open(dir, 30), 20);
    assert_int_equal(log_archive_keep(dir, CLUSTER, chunk, BOUNDS(1000, 1u << 20, INT64_MAX), 0, &bytes, &err),
                     ERR_LIMIT);
    assert_int_equal(rmdir(log_archive_path(dir, "", path)), 0); /* so it was empty */
    assert_int_equal(unlink(lock), 0);
    assert_int_equal(log_archive_keep(dir, CLUSTER, chunk, BOUNDS(1000, 1u << 20, 0), 0, &bytes, &err), ERR_NOT_FOUND);
    assert_int_equal(rmdir(dir), 0);
    log_chunk_free(chunk);
}

static uint64_t time_of(const char *text) {
    struct moment moment;
    assert_int_equal(moment_parse(text, 100000, &moment, NULL), 0);
    assert_true(moment.is_time);
    return moment.wall_ms;
}

static void a_moment_is_read_strictly(void **unused) {
    (void)unused;
    static const char *const wrong[] = {"",
                                        "0",
                                        "3w",
                                        "-3d",
                                        "2026-02-29",
                                        "2026-00-10",
                                        "2026-1-1",
                                        "1969-12-31",
                                        "2026-01-01T",
                                        "2026-01-01T24:00",
                                        "2026-01-01T10",
                                        "2026-01-01T10:00:6",
                                        "2026-01-01T10:00+1",
                                        "2026-01-01T10:00Zx"};
    struct moment moment;
    assert_int_equal(time_of("2025-01-01"), 1735689600000);
    assert_int_equal(time_of("2025-01-01T00:01:02.003Z"), 1735689662003);
    assert_int_equal(time_of("2024-12-31 22:30-01:30"), 1735689600000);
    assert_int_equal(time_of("90s"), 10000);
    assert_int_equal(time_of("7d"), 0);
    assert_int_equal(moment_parse("2026.12", 0, &moment, NULL), 0);
    assert_true(!moment.is_time && moment.position.index == 2026);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_string_equal(moment_parse(wrong[i], 0, &moment, NULL) == ERR_INVALID ? "refused" : wrong[i], "refused");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_byte_of_a_chunk_changes_unseen),
        cmocka_unit_test(a_chunk_is_compressed_only_if_that_makes_it_shorter),
        cmocka_unit_test(history_reaches_back_to_the_last_gap),
        cmocka_unit_test(the_oldest_files_go_up_to_a_snapshot),
        cmocka_unit_test(a_snapshot_is_kept_behind_a_gap_and_for_each_part),
        cmocka_unit_test(files_give_way_to_a_shorter_log_and_to_a_full_disk),
        cmocka_unit_test(a_moment_is_read_strictly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
