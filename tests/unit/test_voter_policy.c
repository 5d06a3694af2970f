/* SPDX-License-Identifier: Apache-2.0
 * Runs the policy against a model of the log. The oracle tries every set of voters and every combination of losses. */
#include "../lib/cmocka_all.h"

#include <ctype.h>
#include <string.h>

#include "scheduler/node/voter_policy.h"

#define DELAY_MS  1000
#define ZONES     5
#define STEPS_MAX 40

/* ---- the model ---- */

static void health_set(struct voter_facts *m, bool works, uint64_t for_ms) {
    m->works = m->promotable = works;
    m->working_ms = works ? for_ms : 0;
    m->failing_ms = works ? 0 : for_ms;
}

/* The letter is the zone, and u is an unknown one. An uppercase letter is a voter, and a lowercase one a standby. */
static void join(struct voter_view *v, char letter) {
    static uint64_t last_id;
    struct voter_facts *m = &v->masters[v->count++];
    *m = (struct voter_facts){
        .id = ++last_id, .voter = isupper(letter), .awaits_vote = islower(letter), .leader = v->count == 1};
    m->zone = tolower(letter) == 'u' ? 0 : (unsigned)(tolower(letter) - 'a' + 1);
    health_set(m, true, DELAY_MS);
}

static struct voter_view cluster(const char *letters) {
    struct voter_view v = {.replace_ms = DELAY_MS, .stores_goal = true};
    while (*letters)
        join(&v, *letters++);
    return v;
}

static void leave(struct voter_view *v, unsigned i) {
    v->count--;
    memmove(&v->masters[i], &v->masters[i + 1], (v->count - i) * sizeof *v->masters);
}

static void leader_change(struct voter_view *v) {
    unsigned i = 0;
    while (!v->masters[i].leader)
        i++;
    v->masters[i].leader = false;
    do
        i = (i + 1) % v->count;
    while (!v->masters[i].voter || !v->masters[i].works);
    v->masters[i].leader = true;
}

static enum voter_action step(struct voter_view *v) {
    const struct voter_step next = voter_policy_next(v);
    struct voter_facts *m = &v->masters[next.index];
    switch (next.action) {
    case VOTER_WAIT:
        break;
    case VOTER_RECORD_GOAL:
        assert_true(v->stores_goal);
        v->goal = next.goal;
        break;
    case VOTER_UNPIN:
        m->pinned = false;
        break;
    case VOTER_TRANSFER:
        leader_change(v);
        break;
    case VOTER_BEGIN:
    case VOTER_CANCEL:
    case VOTER_RECORD_DEMOTED:
    case VOTER_RECORD_PROMOTED:
        m->demoting = next.action == VOTER_BEGIN;
        m->awaits_vote = next.action == VOTER_RECORD_DEMOTED;
        break;
    case VOTER_DEMOTE:
        assert_true(m->voter && m->demoting && !m->leader);
        m->voter = false;
        break;
    case VOTER_PROMOTE:
        assert_true(!m->voter && m->awaits_vote && m->promotable);
        m->voter = true;
        break;
    }
    return next.action;
}

static void run_until(struct voter_view *v, enum voter_action action) {
    for (unsigned steps = 0; step(v) != action; steps++)
        assert_true(steps < STEPS_MAX);
}

static const char *settled(struct voter_view *v) {
    static char letters[HEALTH_MASTERS_MAX + 1];
    run_until(v, VOTER_WAIT);
    for (unsigned i = 0; i < v->count; i++)
        letters[i] = (v->masters[i].voter ? "UABCDE" : "uabcde")[v->masters[i].zone];
    letters[v->count] = '\0';
    return letters;
}

#define EXPECT(v, letters) assert_string_equal(settled(&(v)), letters)

/* ---- the oracle ---- */

/* Returns how many more voters may fail after the loss of `lost_zones`. It is negative without a quorum. */
static int margin(const struct voter_view *v, uint32_t set, uint32_t lost_zones) {
    int alive = 0;
    for (unsigned i = 0; i < v->count; i++)
        alive += (set >> i & 1) && v->masters[i].works && !(lost_zones >> (v->masters[i].zone - 1) & 1);
    return alive - (__builtin_popcount(set) / 2 + 1);
}

static int score(const struct voter_view *v, uint32_t set, int changes) {
    int fatal_zones = ZONES;
    for (uint32_t lost = 0; lost < 1u << ZONES; lost++)
        if (__builtin_popcount(lost) < fatal_zones && margin(v, set, lost) < 0) fatal_zones = __builtin_popcount(lost);
    return 10000 * margin(v, set, 0) + 100 * fatal_zones - changes;
}

/* With `restless`, the leader changes after each role change. */
static void oracle_compare(struct voter_view v, unsigned size, bool restless) {
    const uint32_t start = voter_set_current(&v);
    int best = 0, changes = 0;
    for (uint32_t set = 0; set < 1u << v.count; set++) {
        int found = voter_set_size(set) == size ? score(&v, set, __builtin_popcount(set ^ start)) : 0;
        if (found > best) best = found;
    }
    uint32_t voters = start;
    for (unsigned steps = 0; step(&v) != VOTER_WAIT; steps++) {
        uint32_t after = voter_set_current(&v);
        assert_true(steps < STEPS_MAX && margin(&v, after, 0) >= margin(&v, voters, 0));
        changes += after != voters;
        if (restless && after != voters) leader_change(&v);
        voters = after;
    }
    assert_int_equal(voter_set_size(voters), size);
    assert_int_equal(score(&v, voters, changes), best);
    assert_int_equal(voters | voter_set_standbys(&v), (1u << v.count) - 1);
}

/* Tries every division into zones from master `next` on, and every set of failures that leaves a quorum. */
static unsigned layouts_compare(struct voter_view v, unsigned size, unsigned next, unsigned zones) {
    unsigned cases = 0;
    for (unsigned zone = 1; next < v.count && zone <= zones + 1 && zone <= ZONES; zone++) {
        v.masters[next].zone = zone;
        cases += layouts_compare(v, size, next + 1, zone > zones ? zone : zones);
    }
    for (uint32_t dead = 0; next == v.count && dead < 1u << v.count; dead += 2) { /* master 0 leads */
        for (unsigned i = 0; i < v.count; i++)
            health_set(&v.masters[i], !voter_set_has(dead, i), DELAY_MS);
        if (margin(&v, voter_set_current(&v), 0) < 0) continue;
        unsigned standbys = voter_set_size(voter_set_standbys(&v) & ~dead);
        bool grows = standbys >= 2 + voter_set_size(voter_set_current(&v) & dead);
        oracle_compare(v, grows ? size + 2 : size, false);
        oracle_compare(v, grows ? size + 2 : size, true);
        cases++;
    }
    return cases;
}

static void every_cluster_reaches_the_best_set_without_losing_tolerance(void **unused) {
    (void)unused;
    static const struct {
        const char *roles;
        unsigned intended;
    } starts[] = {{"Aa", 1},     {"Aaa", 1},   {"AAA", 3},    {"AAAa", 3},   {"AAAA", 3},   {"AAAaa", 3},
                  {"AAAaaa", 3}, {"AAAAA", 5}, {"AAAAAa", 5}, {"AAAAAA", 5}, {"AAAAAaa", 5}};
    unsigned cases = 0;
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        struct voter_view v = cluster(starts[i].roles);
        v.goal = (struct voter_goal){.voters = starts[i].intended, .masters = v.count};
        cases += layouts_compare(v, starts[i].intended, 0, 0);
    }
    print_message("%u clusters\n", cases);
    assert_true(cases > 50000);
}

/* ---- histories ---- */

static void a_zone_gets_its_vote_back_when_it_is_steady(void **unused) {
    (void)unused;
    struct voter_view v = cluster("ABCa");
    health_set(&v.masters[2], false, DELAY_MS - 1);
    EXPECT(v, "ABCa");
    health_set(&v.masters[2], false, DELAY_MS);
    v.masters[2].zone = 0; /* the leader has restarted */
    EXPECT(v, "ABuA");
    v.masters[2].zone = 3;
    health_set(&v.masters[2], true, DELAY_MS - 1);
    EXPECT(v, "ABcA");
    health_set(&v.masters[2], true, DELAY_MS);
    v.masters[2].link_broken = true;
    EXPECT(v, "ABcA");
    v.masters[2].link_broken = false;
    run_until(&v, VOTER_BEGIN);
    assert_int_equal(voter_policy_fatal_zone(&v), 0x9);
    EXPECT(v, "ABCa");
    assert_int_equal(voter_policy_fatal_zone(&v), 0);
}

static void an_interrupted_swap_ends_with_the_intended_number(void **unused) {
    (void)unused;
    struct voter_view v = cluster("AABc");
    run_until(&v, VOTER_BEGIN);
    health_set(&v.masters[3], false, 1);
    EXPECT(v, "AABc");
    assert_false(v.masters[1].demoting);
    health_set(&v.masters[3], true, DELAY_MS);
    run_until(&v, VOTER_PROMOTE);
    v.masters[3].zone_pending = true;
    EXPECT(v, "AABC");
    v.masters[3].zone_pending = false;
    EXPECT(v, "AaBC");
}

static void a_marked_voter_keeps_its_vote_only_if_it_returns(void **unused) {
    (void)unused;
    struct voter_view v = cluster("UUUu");
    health_set(&v.masters[1], false, DELAY_MS);
    run_until(&v, VOTER_BEGIN);
    struct voter_view new_leader = v, turned_off = v;
    health_set(&new_leader.masters[1], false, 1);
    assert_int_equal(step(&new_leader), VOTER_DEMOTE);
    turned_off.replace_ms = 0;
    assert_int_equal(step(&turned_off), VOTER_CANCEL);
    health_set(&v.masters[1], false, 0);
    EXPECT(v, "UUUu");
    health_set(&v.masters[1], true, 0);
    assert_int_equal(step(&v), VOTER_CANCEL);
}

static void only_a_ready_standby_replaces_a_voter(void **unused) {
    (void)unused;
    for (unsigned lacks = 0; lacks < 3; lacks++) {
        struct voter_view v = cluster("UUUu");
        health_set(&v.masters[1], false, DELAY_MS);
        v.masters[3].works = lacks != 0;
        v.masters[3].promotable = lacks != 1;
        v.masters[3].awaits_vote = lacks != 2;
        EXPECT(v, "UUUu");
    }
}

static void a_cluster_grows_and_shrinks_in_odd_steps(void **unused) {
    (void)unused;
    static const char *const sizes[] = {"", "U", "Uu", "UUU", "UUUu", "UUUUU", "UUUUUu", "UUUUUUU"};
    struct voter_view v = cluster("U");
    while (v.count < HEALTH_MASTERS_MAX) {
        join(&v, 'u');
        EXPECT(v, sizes[v.count]);
    }
    while (v.count > 1) {
        leave(&v, v.count - 1);
        EXPECT(v, v.count == 2 ? "UU" : sizes[v.count]);
    }
}

static void replacing_a_master_keeps_the_number_and_the_standby(void **unused) {
    (void)unused;
    for (unsigned variant = 0; variant < 12; variant++) {
        struct voter_view v = cluster("ABCa");
        bool joins_first = variant & 1, pauses = variant & 2;
        EXPECT(v, "ABCa");
        if (variant >= 4) health_set(&v.masters[2], false, variant >= 8 ? DELAY_MS : 1);
        run_until(&v, VOTER_WAIT);
        if (joins_first) join(&v, 'c');
        if (pauses) run_until(&v, VOTER_WAIT);
        leave(&v, 2);
        if (pauses) run_until(&v, VOTER_WAIT);
        if (!joins_first) join(&v, 'c');
        EXPECT(v, "ABaC");
        assert_int_equal(v.goal.voters, 3);
    }
    struct voter_view v = cluster("UUUu");
    EXPECT(v, "UUUu");
    join(&v, 'u');
    EXPECT(v, "UUUUU");
    v.masters[1].voter = false; /* An operator's demotion does not cause a second one. */
    EXPECT(v, "UuUUU");
    leave(&v, 1);
    EXPECT(v, "UUuU");
    join(&v, 'U'); /* as members replace does it, which removes the old master as soon as it can */
    v.masters[4].pinned = true;
    v.goal.voters = 4;
    run_until(&v, VOTER_PROMOTE);
    leave(&v, 1);
    EXPECT(v, "UuUU");
}

static void an_operators_choice_stands(void **unused) {
    (void)unused;
    struct voter_view v = cluster("AABc");
    v.masters[0].pinned = v.masters[1].pinned = true;
    EXPECT(v, "AABc");
    v.masters[0].pinned = false;
    run_until(&v, VOTER_TRANSFER);
    EXPECT(v, "aABC");
    v.masters[0].voter = v.masters[0].pinned = true;
    v.goal.voters = 4;
    EXPECT(v, "AABC");
    assert_int_equal(voter_policy_fatal_zone(&v), 0);

    v = cluster("ABCa");
    v.masters[2].pinned = true;
    health_set(&v.masters[2], false, DELAY_MS);
    EXPECT(v, "ABcA");
    assert_false(v.masters[2].pinned);
}

static void no_healthy_voter_is_demoted_without_full_knowledge(void **unused) {
    (void)unused;
    struct voter_view v = cluster("AAABUc");
    EXPECT(v, "AAABUc");
    v = cluster("AABC"); /* as after an upgrade */
    EXPECT(v, "AABC");
    assert_int_equal(v.goal.voters, 0);
    v = cluster("ABCa");
    v.stores_goal = false;
    health_set(&v.masters[2], false, DELAY_MS);
    EXPECT(v, "ABcA");
    health_set(&v.masters[2], true, DELAY_MS);
    EXPECT(v, "ABcA");
    assert_int_equal(voter_policy_fatal_zone(&v), 0x9);
    v.stores_goal = true;
    assert_int_equal(voter_policy_fatal_zone(&v), 0);
    EXPECT(v, "ABCa");
}

static void a_delay_of_zero_leaves_only_promotions(void **unused) {
    (void)unused;
    struct voter_view v = cluster("AABc");
    v.replace_ms = 0;
    EXPECT(v, "AABc");
    health_set(&v.masters[1], false, DELAY_MS);
    EXPECT(v, "AABc");
    join(&v, 'c');
    EXPECT(v, "AABCC");
    leave(&v, 1);
    EXPECT(v, "ABCC");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_cluster_reaches_the_best_set_without_losing_tolerance),
        cmocka_unit_test(a_zone_gets_its_vote_back_when_it_is_steady),
        cmocka_unit_test(an_interrupted_swap_ends_with_the_intended_number),
        cmocka_unit_test(a_marked_voter_keeps_its_vote_only_if_it_returns),
        cmocka_unit_test(only_a_ready_standby_replaces_a_voter),
        cmocka_unit_test(a_cluster_grows_and_shrinks_in_odd_steps),
        cmocka_unit_test(replacing_a_master_keeps_the_number_and_the_standby),
        cmocka_unit_test(an_operators_choice_stands),
        cmocka_unit_test(no_healthy_voter_is_demoted_without_full_knowledge),
        cmocka_unit_test(a_delay_of_zero_leaves_only_promotions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
