/* SPDX-License-Identifier: Apache-2.0
 * Masters in the state: which ids are given, that none is given twice, and where they are reached. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/state/command.h"
#include "scheduler/state/join_tokens.h"
#include "scheduler/state/voter_goal.h"
#include "state_world.h"

static uint64_t add(struct world *w, const char *peer, uint64_t highest) {
    assert_int_equal(world_apply(w, make_member_add(peer, highest)), OUTCOME_OK);
    return w->outcome->member;
}

static void an_id_is_above_every_one_that_is_known_and_never_given_twice(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    assert_int_equal(add(&w, "10.0.0.4:5060", 3), 4);
    assert_string_equal(state_member(w.state, 4)->peer, "10.0.0.4:5060");
    assert_int_equal(world_apply(&w, make_member_remove(4)), OUTCOME_OK);
    assert_null(state_member(w.state, 4));
    assert_int_equal(add(&w, "10.0.0.4:5060", 3), 5);
    assert_int_equal(world_apply(&w, make_member_remove(9)), OUTCOME_OK); /* one that the cluster began with */
    assert_int_equal(add(&w, "10.0.0.5:5060", 3), 10);
    assert_int_equal(add(&w, "10.0.0.6:5060", 20), 21);
    assert_int_equal(world_apply(&w, make_member_remove(2)), OUTCOME_NO_CHANGE);
    world_close(&w);
}

static void one_that_never_came_in_makes_room_for_the_next_at_its_address(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    assert_int_equal(add(&w, "10.0.0.4:5060", 3), 4);
    assert_int_equal(add(&w, "10.0.0.4:5060", 3), 5);
    assert_null(state_member(w.state, 4));
    assert_ptr_equal(state_member_nth(w.state, 0), state_member(w.state, 5));
    assert_null(state_member_nth(w.state, 1));
    world_close(&w);
}

static void what_is_over_a_bound_is_refused(void **state) {
    (void)state;
    struct world w;
    char peer[200];
    world_start(&w);
    for (int i = 0; i < STATE_MEMBERS_MAX; i++) {
        (void)snprintf(peer, sizeof peer, "10.0.1.%d:5060", i);
        (void)add(&w, peer, 3);
    }
    assert_int_equal(world_apply(&w, make_member_add("10.0.2.1:5060", 3)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_member_add("", 3)), OUTCOME_REFUSED);
    memset(peer, 'a', sizeof peer);
    peer[sizeof peer - 1] = '\0';
    assert_int_equal(world_apply(&w, make_member_add(peer, 3)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_member_add("10.0.1.1:5060", UINT64_MAX)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_member_remove(0)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_member_remove(UINT64_MAX)), OUTCOME_REFUSED);
    world_close(&w);
}

static void a_snapshot_keeps_them(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    (void)add(&w, "10.0.0.4:5060", 3);
    (void)add(&w, "10.0.0.5:5060", 3);
    (void)world_apply(&w, make_member_remove(4));
    struct buf bytes;
    buf_init(&bytes, 1u << 20);
    assert_int_equal(state_snapshot(w.state, &bytes), 0);
    struct hash128 before = state_hash(w.state);
    assert_int_equal(state_restore(w.state, bytes.data, bytes.len, &w.err), 0);
    buf_done(&bytes);
    assert_true(hash128_equal(state_hash(w.state), before));
    assert_int_equal(add(&w, "10.0.0.6:5060", 3), 6);
    world_close(&w);
}

static enum outcome_code token_add(struct world *w, uint16_t seed, bool agent, uint64_t expires) {
    uint8_t hash[16] = {0};
    store_u16(hash, seed);
    return world_apply(
        w,
        make_packed(COMMAND(join_token_add, .hash = {16, hash}, .agent = agent, .expires_wall_ms = expires)->message));
}

/* Returns the id that the master gets, or 0. */
static uint64_t join(struct world *w, uint64_t token, uint8_t host, char *peer) {
    Conclave__Log__MemberAdd member = CONCLAVE__LOG__MEMBER_ADD__INIT;
    uint8_t hash[16] = {host};
    member.peer = member.http = member.link = peer;
    member.highest = 1;
    (void)world_apply(
        w, make_packed(COMMAND(member_join, .token = token, .host = {16, hash}, .member = &member)->message));
    return w->outcome->member;
}

static void a_token_admits_one_master_who_may_ask_again_until_it_votes(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    assert_int_equal(token_add(&w, 1, false, UINT64_MAX), OUTCOME_OK);
    assert_int_equal(token_add(&w, 2, true, UINT64_MAX), OUTCOME_OK);
    assert_int_equal(token_add(&w, 3, false, 0), OUTCOME_OK);
    for (uint64_t useless = 2; useless <= 4; useless++)
        assert_int_equal(join(&w, useless, 1, "a:1"), 0);
    assert_int_equal(join(&w, 1, 1, "a:1"), 2);
    assert_int_equal(join(&w, 1, 1, "a:1"), 2);
    assert_int_equal(join(&w, 1, 2, "a:1"), 0);
    assert_int_equal(join(&w, 1, 1, "b:1"), 0);
    assert_int_equal(world_apply(&w, make_packed(COMMAND(member_promoted, .id = 2)->message)), OUTCOME_OK);
    assert_int_equal(join(&w, 1, 1, "a:1"), 0);
    assert_int_equal(token_add(&w, 4, false, UINT64_MAX), OUTCOME_OK);
    assert_int_equal(join(&w, 4, 2, "b:1"), 3);
    assert_int_equal(world_apply(&w, make_member_remove(3)), OUTCOME_OK);
    assert_int_equal(join(&w, 4, 2, "b:1"), 0);
    world_close(&w);
}

static void tokens_are_bounded_and_end_with_their_incarnation(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    assert_int_equal(token_add(&w, 0, true, 0), OUTCOME_OK); /* it has expired, and makes room */
    for (uint16_t i = 1; i <= JOIN_TOKENS_MAX + 1; i++)
        assert_int_equal(token_add(&w, i, true, UINT64_MAX), i <= JOIN_TOKENS_MAX ? OUTCOME_OK : OUTCOME_REFUSED);
    state_begin_incarnation(w.state, state_incarnation(w.state) + 1, w.index);
    assert_null(state_join_token_next(w.state, 0));
    world_close(&w);
}

static enum outcome_code replace(struct world *w, Conclave__Log__MemberReplace__Step step, char *address) {
    return world_apply(
        w, make_packed(COMMAND(member_replace, .id = 1, .step = step, .peer = address, .http = address, .link = address)
                           ->message));
}

static void only_a_master_that_the_leader_demoted_becomes_a_standby(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    assert_int_equal(world_apply(&w, make_member_add("d:1", 3)), OUTCOME_OK);
    assert_int_equal(replace(&w, MEMBER_REPLACE_STEP(BEGIN), NULL), OUTCOME_REFUSED);
    assert_int_equal(replace(&w, MEMBER_REPLACE_STEP(BEGIN), (char *)"a:1"), OUTCOME_OK);
    const struct member_record *first = state_member_nth(w.state, 0);
    assert_true(first->id == 1 && first->demoting && !first->awaits_vote);
    assert_int_equal(replace(&w, MEMBER_REPLACE_STEP(CANCEL), NULL), OUTCOME_OK);
    assert_int_equal(replace(&w, MEMBER_REPLACE_STEP(DEMOTED), NULL), OUTCOME_NO_CHANGE);
    assert_false(state_member(w.state, 1)->awaits_vote);
    assert_int_equal(replace(&w, MEMBER_REPLACE_STEP(BEGIN), (char *)"a:1"), OUTCOME_OK);
    assert_int_equal(replace(&w, MEMBER_REPLACE_STEP(DEMOTED), NULL), OUTCOME_OK);
    assert_true(state_member(w.state, 1)->awaits_vote && !state_member(w.state, 1)->demoting);
    world_close(&w);
}

static enum outcome_code pin(struct world *w, bool pinned, char *address) {
    return world_apply(w, make_packed(COMMAND(member_pin, .id = 1, .pinned = pinned, .peer = address, .http = address,
                                              .link = address, .has_voters = pinned, .voters = 4)
                                          ->message));
}

static bool keep_all(void *ctx, uint64_t id, const char *peer) {
    (void)ctx, (void)id, (void)peer;
    return true;
}

static void a_pin_raises_a_stored_goal_and_a_restore_forgets_the_goal(void **state) {
    (void)state;
    struct world w;
    world_start(&w);
    assert_int_equal(pin(&w, true, NULL), OUTCOME_REFUSED);
    assert_int_equal(pin(&w, true, (char *)"a:1"), OUTCOME_OK);
    assert_true(state_member(w.state, 1)->pinned && state_voter_goal(w.state).voters == 0);
    assert_int_equal(world_apply(&w, make_packed(COMMAND(voter_goal, .voters = 0)->message)), OUTCOME_REFUSED);
    assert_int_equal(world_apply(&w, make_packed(COMMAND(voter_goal, .voters = 3)->message)), OUTCOME_OK);
    assert_int_equal(pin(&w, false, NULL), OUTCOME_OK);
    assert_true(!state_member(w.state, 1)->pinned && state_voter_goal(w.state).voters == 3);
    assert_int_equal(pin(&w, true, NULL), OUTCOME_OK);
    assert_int_equal(state_voter_goal(w.state).voters, 4);
    state_begin_members(w.state, keep_all, NULL, 0);
    assert_int_equal(state_voter_goal(w.state).voters, 0);
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pin_raises_a_stored_goal_and_a_restore_forgets_the_goal),
        cmocka_unit_test(only_a_master_that_the_leader_demoted_becomes_a_standby),
        cmocka_unit_test(a_token_admits_one_master_who_may_ask_again_until_it_votes),
        cmocka_unit_test(tokens_are_bounded_and_end_with_their_incarnation),
        cmocka_unit_test(an_id_is_above_every_one_that_is_known_and_never_given_twice),
        cmocka_unit_test(one_that_never_came_in_makes_room_for_the_next_at_its_address),
        cmocka_unit_test(what_is_over_a_bound_is_refused),
        cmocka_unit_test(a_snapshot_keeps_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
