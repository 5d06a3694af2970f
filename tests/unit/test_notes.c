/* SPDX-License-Identifier: Apache-2.0
 * Notes of what a framework must still be sent: order, every field, and the bound. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "scheduler/frameworks/notes.h"

static void same_text(const char *a, const char *b) {
    assert_true((a == NULL) == (b == NULL));
    if (a) assert_string_equal(a, b);
}

static void notes_come_back_whole_and_in_order(void **state) {
    (void)state;
    const struct note notes[] = {
        {.kind = NOTE_TASK, .number = UINT64_MAX},
        {.kind = NOTE_NAME, .task_id = "web-1", .agent_id = "A-7"},
        {.kind = NOTE_NAME, .task_id = "web-2"},
        {.kind = NOTE_STATUS, .state = 7, .reason = -1, .task_id = "t", .message = "refused"},
        {.kind = NOTE_OPERATION, .task_id = "o", .agent_id = "a", .message = "CREATE is not supported"},
        {.kind = NOTE_RESCIND, .number = 3},
        {.kind = NOTE_EXIT, .number = 7, .task_id = "e", .reason = 9},
        {.kind = NOTE_FINISHED, .number = 4},
        {.kind = NOTE_LISTED, .number = 5},
        {.kind = NOTE_ASKED, .task_id = "o", .agent_id = "a"},
        {.kind = NOTE_ALL},
    };
    const size_t n = sizeof notes / sizeof *notes;
    struct notes u;
    struct note note;
    notes_init(&u);
    for (unsigned round = 0; round < 1000;
         round++) /* pushed and popped side by side: the queue moves through its memory */
        for (size_t i = 0; i < n; i++)
            assert_int_equal(notes_push(&u, &notes[i]), 0);
    for (unsigned round = 0; round < 1000; round++)
        for (size_t i = 0; i < n; i++) {
            assert_true(notes_first(&u, &note));
            assert_int_equal(note.kind, notes[i].kind);
            assert_int_equal(note.number, notes[i].number);
            assert_int_equal(note.state, notes[i].state);
            assert_int_equal(note.reason, notes[i].reason);
            same_text(note.task_id, notes[i].task_id);
            same_text(note.agent_id, notes[i].agent_id);
            same_text(note.message, notes[i].message);
            notes_pop(&u);
            if (round % 3 == 0) assert_int_equal(notes_push(&u, &notes[i]), 0);
        }
    unsigned left = 0;
    for (; notes_first(&u, &note); left++)
        notes_pop(&u);
    assert_int_equal(left, 334 * n);
    assert_true(notes_empty(&u));
    notes_done(&u);
}

static void notes_over_the_bound_are_refused_and_change_nothing(void **state) {
    (void)state;
    struct notes u;
    struct note note = {.kind = NOTE_TASK};
    char id[256];
    memset(id, 'x', sizeof id - 1);
    id[sizeof id - 1] = '\0';
    notes_init(&u);
    uint64_t pushed = 0;
    while (notes_push(&u, &note) == 0)
        note.number = ++pushed;
    assert_int_equal(pushed, NOTES_BYTES_MAX / note_size(&note));
    assert_true(notes_room(&u) < note_size(&note));
    const struct note named = {.kind = NOTE_NAME, .task_id = id, .agent_id = id};
    assert_int_equal(notes_push(&u, &named), ERR_LIMIT);
    for (uint64_t i = 0; i < pushed; i++) { /* room for one comes back with each that is sent */
        assert_true(notes_first(&u, &note));
        assert_int_equal(note.number, i);
        notes_pop(&u);
        note.number = pushed + i;
        assert_int_equal(notes_push(&u, &note), 0);
    }
    assert_true(notes_room(&u) < note_size(&note));
    notes_done(&u);
    assert_true(notes_empty(&u));
    assert_int_equal(notes_room(&u), NOTES_BYTES_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(notes_come_back_whole_and_in_order),
        cmocka_unit_test(notes_over_the_bound_are_refused_and_change_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
