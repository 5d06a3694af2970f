/* SPDX-License-Identifier: Apache-2.0
 * The allocator of libraft spreads a burst of frees over turns. */
#include "../lib/cmocka_all.h"

#include <malloc.h>
#include <raft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "consensus/raft/heap.h"

#define BURST 100000u

static void drop(size_t count) {
    for (size_t i = 0; i < count; i++)
        raft_free(raft_malloc(32));
}

static int begin(void **state) {
    (void)state;
    core_heap_install();
    return (int)core_heap_turn();
}

static int end(void **state) {
    (void)state;
    core_heap_drain();
    return 0;
}

static void a_burst_is_freed_over_many_turns(void **state) {
    (void)state;
    drop(BURST);
    size_t waiting = BURST - CORE_HEAP_TURN_BLOCKS;
    while (waiting > 0) {
        size_t left = core_heap_turn();
        assert_in_range(waiting - left, 1, 3 * CORE_HEAP_TURN_BLOCKS);
        waiting = left;
    }
}

/* How many freed blocks glibc has still to sort. The allocator of a sanitizer has none. */
static size_t unsorted_blocks(void) {
    static char text[1 << 16], buffer[BUFSIZ];
    static FILE *report; /* It is opened once, because opening it would sort them. */
    if (!report) {
        report = fmemopen(text, sizeof text, "w");
        assert_non_null(report);
        assert_int_equal(setvbuf(report, buffer, _IOFBF, sizeof buffer), 0);
    }
    rewind(report);
    assert_int_equal(malloc_info(0, report), 0);
    assert_int_equal(fputc('\0', report), 0);
    assert_int_equal(fflush(report), 0);
    const char *row = strstr(text, "<unsorted ");
    return row ? strtoull(strstr(row, "count=\"") + strlen("count=\""), NULL, 10) : 0;
}

static void no_turn_leaves_its_blocks_for_a_later_one_to_sort(void **state) {
    (void)state;
    static void *dropped[BURST], *kept[BURST]; /* The kept ones keep their neighbours from merging. */
    for (size_t i = 0; i < BURST; i++) {
        dropped[i] = raft_malloc(200);
        kept[i] = malloc(200);
    }
    (void)unsorted_blocks();
    for (size_t i = 0; i < BURST; i++)
        raft_free(dropped[i]);
    while (core_heap_turn() > 0)
        assert_in_range(unsorted_blocks(), 0, CORE_HEAP_TURN_BLOCKS);
    for (size_t i = 0; i < BURST; i++)
        free(kept[i]);
}

static void the_backlog_is_bounded_under_a_steady_load(void **state) {
    (void)state;
    size_t load = (size_t)4 * CORE_HEAP_TURN_BLOCKS;
    for (int turn = 0; turn < 400; turn++) {
        drop(load);
        assert_in_range(core_heap_turn(), 0, 64 * load);
    }
}

static void nothing_waits_after_a_drain(void **state) {
    (void)state;
    drop(BURST);
    core_heap_drain();
    drop(BURST);
    assert_int_equal(core_heap_turn(), 0);
}

static void other_thread(void *ret_waiting) {
    drop(BURST);
    *(size_t *)ret_waiting = core_heap_turn();
    core_heap_drain();
}

static void other_threads_free_at_once(void **state) {
    (void)state;
    uv_thread_t thread;
    size_t waiting = 1;
    assert_int_equal(uv_thread_create(&thread, other_thread, &waiting), 0);
    assert_int_equal(uv_thread_join(&thread), 0);
    assert_int_equal(waiting, 0);
    assert_int_equal(core_heap_turn(), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_burst_is_freed_over_many_turns, begin, end),
        cmocka_unit_test_setup_teardown(no_turn_leaves_its_blocks_for_a_later_one_to_sort, begin, end),
        cmocka_unit_test_setup_teardown(the_backlog_is_bounded_under_a_steady_load, begin, end),
        cmocka_unit_test_setup_teardown(nothing_waits_after_a_drain, begin, end),
        cmocka_unit_test_setup_teardown(other_threads_free_at_once, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
