/* SPDX-License-Identifier: Apache-2.0
 * The tables of scheduler/state/requests: idempotency keys and retired names. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "scheduler/state/state_private.h"
#include "state_world.h"

#define LARGE (128u << 10)

static struct world w;

static int set_up(void **unused) {
    (void)unused;
    make_time(1, 1);
    world_start(&w);
    return 0;
}

static int tear_down(void **unused) {
    (void)unused;
    world_close(&w);
    return 0;
}

/* Each application of this command increments the last ticket. */
static enum outcome_code take_ticket(const char *user, uint32_t key, size_t draft_bytes) {
    static uint8_t draft[LARGE];
    const struct command *command = COMMAND(deployment_begin, );
    Conclave__Log__Idempotency given = CONCLAVE__LOG__IDEMPOTENCY__INIT;
    uint8_t id[16] = {(uint8_t)*user};
    store_u32(id + 4, key);
    given.id = given.fingerprint = (ProtobufCBinaryData){sizeof id, id};
    given.has_draft = true;
    given.draft = (ProtobufCBinaryData){draft_bytes, draft};
    command->message->principal = (char *)user;
    command->message->idempotency = &given;
    return world_apply(&w, make_packed(command->message));
}

static void snapshot_reload(void) {
    struct buf bytes;
    buf_init(&bytes, 64u << 20);
    assert_int_equal(state_snapshot(w.state, &bytes), 0);
    if (state_restore(w.state, bytes.data, bytes.len, &w.err)) fail_msg("%s", w.err.text);
    buf_done(&bytes);
}

static void a_second_command_with_the_key_is_refused_even_after_a_snapshot(void **unused) {
    (void)unused;
    assert_int_equal(take_ticket("ada", 1, 0), OUTCOME_OK);
    assert_int_equal(take_ticket("ada", 1, 0), OUTCOME_REFUSED);
    snapshot_reload();
    assert_int_equal(take_ticket("ada", 1, 0), OUTCOME_REFUSED);
    assert_true(w.outcome->duplicate);
    assert_int_equal(state_last_ticket(w.state), 1);
    assert_int_equal(idempotency_complete_ms(w.state, "ada"), 0);
}

static void keys_expire_and_the_state_records_until_when(void **unused) {
    (void)unused;
    (void)take_ticket("ada", 1, 0);
    uint64_t created_ms = state_cluster_ms(w.state);
    make_time(created_ms + IDEMPOTENCY_KEEP_MS, 1);
    (void)take_ticket("bob", 1, 0);
    assert_int_equal(take_ticket("ada", 1, 0), OUTCOME_REFUSED);
    make_time(created_ms + IDEMPOTENCY_KEEP_MS + 1, 1);
    (void)take_ticket("bob", 2, 0);
    assert_int_equal(idempotency_stats(w.state).keys, 2);
    assert_int_equal(idempotency_complete_ms(w.state, "ada"), created_ms + 1);
}

static void a_busy_user_keeps_twenty_thousand_keys_outside_of_state_bytes(void **unused) {
    (void)unused;
    uint64_t bytes = w.state->bytes;
    w.checked = false;
    for (uint32_t key = 0; key < 20000; key++)
        assert_int_equal(take_ticket("", key, 64), OUTCOME_OK);
    assert_int_equal(take_ticket("", 0, 64), OUTCOME_REFUSED);
    assert_int_equal(w.state->bytes, bytes);
}

static void flooding_users_evict_only_their_own_keys(void **unused) {
    static const char *const flooders[] = {"x", "y", "z"};
    (void)unused;
    (void)take_ticket("ada", 0, 0);
    w.checked = false;
    for (size_t i = 0; i < 3; i++) {
        for (uint32_t key = 0; key < 100; key++) {
            if (key == 70) state_snapshot_begin(w.state); /* which must retain the evicted keys */
            assert_int_equal(take_ticket(flooders[i], key, LARGE), OUTCOME_OK);
        }
        state_snapshot_end(w.state);
        assert_true(idempotency_stats(w.state).bytes <= (i + 1) * IDEMPOTENCY_USER_BYTES + LARGE);
        snapshot_reload();
        assert_true(idempotency_complete_ms(w.state, flooders[i]) > 0);
    }
    assert_true(idempotency_stats(w.state).bytes <= IDEMPOTENCY_SHARED_BYTES + 2 * LARGE);
    for (uint32_t key = 1; key < 50; key++)
        (void)take_ticket("ada", key, 0);
    w.checked = true;
    assert_int_equal(take_ticket("ada", 0, 0), OUTCOME_REFUSED);
    assert_int_equal(idempotency_complete_ms(w.state, "ada"), 0);
}

static void a_name_that_leaves_the_full_table_raises_the_floor(void **unused) {
    const struct object_name web = {RECORD_RETIRED_SERVICE, "", "web"}, fresh = {RECORD_RETIRED_SERVICE, "", "fresh"};
    char name[16];
    (void)unused;
    name_retire(w.state, web, 7, 0);
    for (int i = 0; i < RETIRED_NAMES_MAX; i++) {
        assert_int_equal(retired_revision(w.state, fresh), 0);
        (void)snprintf(name, sizeof name, "s%d", i);
        name_retire(w.state, (struct object_name){RECORD_RETIRED_SERVICE, "", name}, 2, 0);
        state_settle(w.state);
    }
    snapshot_reload();
    assert_int_equal(slab_count(&w.state->retired_services), RETIRED_NAMES_MAX);
    assert_int_equal(retired_revision(w.state, web), 7);
    assert_int_equal(retired_revision(w.state, (struct object_name){RECORD_RETIRED_SERVICE, "", "s0"}), 2);
    assert_int_equal(retired_revision(w.state, (struct object_name){RECORD_RETIRED_STACK, "*", "web"}), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_second_command_with_the_key_is_refused_even_after_a_snapshot),
        TEST(keys_expire_and_the_state_records_until_when),
        TEST(a_busy_user_keeps_twenty_thousand_keys_outside_of_state_bytes),
        TEST(flooding_users_evict_only_their_own_keys),
        TEST(a_name_that_leaves_the_full_table_raises_the_floor),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
