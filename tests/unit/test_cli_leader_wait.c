/* SPDX-License-Identifier: Apache-2.0
 * Which failures the CLI tries again while it waits for a leader, and when it stops. */
#include "../lib/cmocka_all.h"

#include <signal.h>

#include "base/clock.h"
#include "cli/client/leader_wait.h"
#include "cli/term/interrupt.h"

#define LONG_MS 3600000

struct script {
    const int *results; /* of the attempts, in their order */
    unsigned attempts, pauses;
};

static int attempt(void *ctx, struct err *err) {
    struct script *s = ctx;
    int rc = s->results[s->attempts++];
    return rc ? err_set(err, rc, "attempt %u", s->attempts) : 0;
}

static void on_pause(void *ctx, const struct err *why) {
    struct script *s = ctx;
    assert_int_equal(why->code, s->results[s->pauses++]);
}

/* Checks the result of the wait and the number of its attempts. Returns whether it is unsure. */
static bool ends_with(struct leader_wait wait, const int *results, int rc, unsigned attempts) {
    struct script s = {.results = results};
    struct err err = {0};
    wait.pause_ms = 1;
    wait.on_pause = on_pause;
    wait.ctx = &s;
    assert_int_equal(leader_wait_run(&wait, attempt, &s, &err), rc);
    assert_int_equal(s.attempts, attempts);
    assert_int_equal(s.pauses, attempts - 1);
    return wait.unsure;
}

static void only_the_lack_of_a_leader_is_waited_for(void **state) {
    (void)state;
    const struct leader_wait wait = {.limit_ms = LONG_MS};
    assert_false(ends_with(wait, (const int[]){ERR_NO_QUORUM, ERR_NO_QUORUM, 0}, 0, 3));
    assert_false(ends_with(wait, (const int[]){ERR_NO_QUORUM, ERR_FORBIDDEN, 0}, ERR_FORBIDDEN, 2));
}

static void a_change_that_may_have_been_made_is_sent_again_only_if_it_is_repeatable(void **state) {
    (void)state;
    const int results[] = {ERR_UNKNOWN_OUTCOME, ERR_NO_QUORUM, 0};
    assert_true(ends_with((struct leader_wait){.limit_ms = LONG_MS}, results, ERR_UNKNOWN_OUTCOME, 1));
    assert_true(ends_with((struct leader_wait){.limit_ms = LONG_MS, .repeatable = true}, results, 0, 3));
}

static int leaderless(void *ctx, struct err *err) {
    (void)ctx;
    return err_set(err, ERR_NO_QUORUM, "there is no leader");
}

static void the_wait_ends_at_its_limit_and_not_before(void **state) {
    (void)state;
    struct leader_wait wait = {.limit_ms = 30, .pause_ms = 1};
    struct err err = {0};
    uint64_t begin_ms = clock_mono_ms();
    assert_int_equal(leader_wait_run(&wait, leaderless, NULL, &err), ERR_NO_QUORUM);
    assert_true(clock_mono_ms() - begin_ms >= wait.limit_ms);
    (void)ends_with((struct leader_wait){.limit_ms = 0}, (const int[]){ERR_NO_QUORUM, 0}, ERR_NO_QUORUM, 1);
}

/* This test is the last one, because a process stays interrupted. */
static void a_signal_ends_the_wait(void **state) {
    (void)state;
    interrupt_catch();
    assert_int_equal(raise(SIGINT), 0);
    (void)ends_with((struct leader_wait){.limit_ms = LONG_MS}, (const int[]){ERR_NO_QUORUM, 0}, ERR_NO_QUORUM, 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_lack_of_a_leader_is_waited_for),
        cmocka_unit_test(a_change_that_may_have_been_made_is_sent_again_only_if_it_is_repeatable),
        cmocka_unit_test(the_wait_ends_at_its_limit_and_not_before),
        cmocka_unit_test(a_signal_ends_the_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
