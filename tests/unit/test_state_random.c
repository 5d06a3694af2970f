/* SPDX-License-Identifier: Apache-2.0
 * Long random histories: every invariant after each command (later: each hundredth), replicas that agree byte for byte,
 * snapshots that lose nothing. The seed is printed; STATE_RANDOM_SEED and STATE_RANDOM_STEPS give others. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "cluster_op_random.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "service_random.h"
#include "state_world.h"

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static uint64_t number_of(const char *name, uint64_t otherwise) {
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

/* What every history must have met, or the test tests nothing. */
struct coverage {
    uint64_t codes[OUTCOME_NOT_FOUND + 1], effects[EFFECT_VOLUMES_CHANGED + 1], states[14], refused_tasks, trimmed;
};

static void coverage_note(struct coverage *c, const struct world *w) {
    c->codes[w->outcome->code]++;
    for (size_t i = 0; i < w->effects.count; i++)
        c->effects[w->effects.items[i].type]++;
    for (uint32_t i = 0; i < w->outcome->task_count; i++)
        c->refused_tasks += !w->outcome->tasks[i].launched;
    /* Every number in the effects can be looked up. */
    for (size_t i = 0; i < w->effects.count; i++) {
        const struct effect *e = &w->effects.items[i];
        if (e->task) assert_non_null(state_task(w->state, e->task));
        if (e->framework) assert_non_null(state_framework(w->state, e->framework));
    }
}

static void coverage_check(const struct world *w, const struct coverage *c) {
    struct state_counts counts;
    state_counts(w->state, &counts);
    for (int i = 0; i <= OUTCOME_NOT_FOUND; i++)
        assert_true(c->codes[i] > 0);
    for (int i = 0; i <= EFFECT_RESOURCES_FREED; i++)
        assert_true(c->effects[i] > 0);
    for (uint32_t i = 0; i < 14; i++)
        if (i != TASK_UNKNOWN && i != TASK_DROPPED && counts.tasks_ever[i] == 0)
            fail_msg("never %s", task_state_name(i));
    assert_true(c->refused_tasks > 0);
}

static void snapshot_same(const struct state *a, const struct state *b) {
    struct buf x, y;
    buf_init(&x, 64u << 20);
    buf_init(&y, 64u << 20);
    assert_int_equal(state_snapshot(a, &x), 0);
    assert_int_equal(state_snapshot(b, &y), 0);
    assert_int_equal(x.len, y.len);
    assert_memory_equal(x.data, y.data, x.len);
    buf_done(&x);
    buf_done(&y);
}

static struct state *restored(const struct state *state) {
    struct buf bytes;
    struct err err = {0};
    struct state *made = state_new();
    buf_init(&bytes, 64u << 20);
    assert_int_equal(state_snapshot(state, &bytes), 0);
    if (state_restore(made, bytes.data, bytes.len, &err)) fail_msg("restore: %s", err.text);
    buf_done(&bytes);
    assert_true(hash128_equal(state_hash(made), state_hash(state)));
    return made;
}

/* A snapshot that is taken while commands go on, and what the state was when it began. */
struct sliced {
    bool active;
    struct buf whole, bits;
    uint64_t taken, abandoned, with_changes;
    struct hash128 hash;
};

static void sliced_begin(struct sliced *s, struct state *state) {
    buf_init(&s->whole, 64u << 20);
    buf_init(&s->bits, 64u << 20);
    assert_int_equal(state_snapshot(state, &s->whole), 0);
    s->hash = state_hash(state);
    state_snapshot_begin(state);
    s->active = true;
}

/* Restores in pieces of random sizes: the state that was, byte for byte. */
static void sliced_check(struct sliced *s, struct rng *rng) {
    struct state *made = state_new();
    struct state_loader *loader = state_loader_new();
    struct err err = {0};
    struct buf again;
    for (size_t at = 0, n = 0; at < s->bits.len; at += n) {
        n = 1 + rng_below(rng, rng_below(rng, 3) == 0 ? 16 : 5000);
        if (n > s->bits.len - at) n = s->bits.len - at;
        if (state_loader_data(loader, s->bits.data + at, n, &err)) fail_msg("byte %zu: %s", at, err.text);
    }
    if (state_loader_end(loader, &err)) fail_msg("%s", err.text);
    state_loader_swap(loader, made);
    state_loader_free(loader);
    buf_init(&again, 64u << 20);
    assert_int_equal(state_snapshot(made, &again), 0);
    assert_int_equal(again.len, s->whole.len);
    assert_memory_equal(again.data, s->whole.data, again.len);
    if (state_check(made, &err)) fail_msg("%s", err.text);
    buf_done(&again);
    state_free(made);
}

static void sliced_done(struct sliced *s) {
    buf_done(&s->whole);
    buf_done(&s->bits);
    s->active = false;
}

static void sliced_step(struct sliced *s, struct state *state, struct rng *rng) {
    bool end = false;
    if (!s->active) {
        if (rng_below(rng, 20) == 0) sliced_begin(s, state);
        return;
    }
    if (rng_below(rng, 150) == 0) {
        state_snapshot_end(state);
        sliced_done(s);
        s->abandoned++;
        return;
    }
    if (rng_below(rng, 3) != 0) return;
    assert_int_equal(state_snapshot_more(state, rng_below(rng, 4000), &s->bits, &end), 0);
    if (!end) return;
    assert_int_equal(state_snapshot_more(state, 1, &s->bits, &end), ERR_CLOSED);
    sliced_check(s, rng);
    s->taken++;
    if (!hash128_equal(s->hash, state_hash(state))) s->with_changes++;
    sliced_done(s);
}

static void a_snapshot_in_slices_is_the_state_when_it_began(void **unused) {
    (void)unused;
    uint64_t seed = number_of("STATE_RANDOM_SEED", 20261128), steps = number_of("STATE_RANDOM_STEPS", 120000);
    print_message("seed %llu, %llu commands\n", (unsigned long long)seed, (unsigned long long)steps);
    struct rng rng;
    struct world w;
    struct sliced sliced = {0};
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    rng_seed(&rng, seed);
    world_open(&w);
    w.checked = false;
    for (uint64_t step = 0; step < steps; step++) {
        sliced_step(&sliced, w.state, &rng);
        world_try(&w, service_random(&draw, w.state));
    }
    print_message("%llu taken, %llu of them while the state changed, %llu given up\n", (unsigned long long)sliced.taken,
                  (unsigned long long)sliced.with_changes, (unsigned long long)sliced.abandoned);
    assert_true(sliced.taken > steps / 500 && sliced.with_changes > sliced.taken / 2 && sliced.abandoned > 0);
    sliced_done(&sliced);
    world_close(&w);
}

/* Chance seldom gives up an agent that has a live task. Returns such an agent if that has not happened yet, or 0. */
static uint32_t agent_to_give_up(const struct state *state) {
    struct state_counts counts;
    state_counts(state, &counts);
    if (counts.tasks_ever[TASK_GONE_BY_OPERATOR] > 0) return 0;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        for (const struct task *task = agent_task_first(a); task; task = agent_task_after(a, task))
            if (task->holds) return a->number;
    return 0;
}

/* Applies the command that `w` has just applied, and compares the results. */
static void follower_apply(struct world *follower, const struct world *w, struct made command) {
    follower->index++;
    assert_int_equal(
        made_apply(follower->state, follower->index, 0, command, follower->outcome, &follower->effects, &follower->err),
        0);
    assert_int_equal(follower->outcome->code, w->outcome->code);
    assert_int_equal(follower->effects.count, w->effects.count);
    assert_true(hash128_equal(state_hash(follower->state), state_hash(w->state)));
    if (w->index % 977 == 0) { /* the follower goes on from a snapshot of itself */
        struct state *next = restored(follower->state);
        snapshot_same(next, w->state);
        state_free(follower->state);
        follower->state = next;
    }
}

static void a_random_history_keeps_every_invariant_and_replicas_agree(void **unused) {
    (void)unused;
    uint64_t seed = number_of("STATE_RANDOM_SEED", 20261123), steps = number_of("STATE_RANDOM_STEPS", 200000);
    print_message("seed %llu, %llu commands\n", (unsigned long long)seed, (unsigned long long)steps);
    struct rng rng;
    struct world w, follower;
    struct coverage coverage = {0};
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    rng_seed(&rng, seed);
    world_open(&w);
    world_open(&follower);
    for (uint64_t step = 0; step < steps; step++) {
        uint32_t doomed = step > steps / 2 && step % 1000 == 0 ? agent_to_give_up(w.state) : 0;
        struct made command = doomed ? make_gone(doomed) : service_random(&draw, w.state);
        w.checked = step < 40000 || step % 100 == 0;
        assert_int_equal(world_try(&w, command), 0);
        coverage_note(&coverage, &w);
        follower_apply(&follower, &w, command);
    }
    coverage_check(&w, &coverage);
    world_close(&follower);
    world_close(&w);
}

static void operations_keep_every_invariant_in_replicas_and_snapshots(void **unused) {
    (void)unused;
    struct rng rng;
    struct world w, follower;
    struct sliced sliced = {0};
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    unsigned holds[HOLD_STOPPED + 1] = {0};
    rng_seed(&rng, number_of("STATE_RANDOM_SEED", 20270108));
    world_open(&w);
    world_open(&follower);
    for (unsigned step = 0; step < 8000 || sliced.active; step++) {
        sliced_step(&sliced, w.state, &rng);
        struct made command = cluster_op_random(&draw, w.state);
        assert_int_equal(world_try(&w, command), 0);
        follower_apply(&follower, &w, command);
        if (state_op_running(w.state)) holds[state_op_running(w.state)->hold]++;
    }
    for (unsigned hold = HOLD_NONE; hold <= HOLD_STOPPED; hold++)
        assert_true(holds[hold] > 20);
    assert_true(sliced.with_changes > 0);
    world_close(&follower);
    world_close(&w);
}

static void a_damaged_snapshot_is_refused_and_changes_nothing(void **unused) {
    (void)unused;
    struct rng rng;
    struct world w;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    struct err err = {0};
    struct buf bytes;
    rng_seed(&rng, 5);
    world_open(&w);
    for (int step = 0; step < 1200; step++)
        world_apply(&w, service_random(&draw, w.state));
    buf_init(&bytes, 1u << 20);
    assert_int_equal(state_snapshot(w.state, &bytes), 0);
    struct state *victim = state_new();
    struct hash128 empty = state_hash(victim);
    for (size_t len = 0; len < bytes.len; len += 1 + len / 50) { /* cut off */
        int rc = state_restore(victim, bytes.data, len, &err);
        assert_true(rc == ERR_CORRUPT || rc == ERR_INCOMPATIBLE);
    }
    for (int round = 0; round < 4000; round++) { /* one bit */
        size_t at = rng_below(&rng, bytes.len);
        uint8_t bit = (uint8_t)(1u << rng_below(&rng, 8));
        bytes.data[at] ^= bit;
        int rc = state_restore(victim, bytes.data, bytes.len, &err);
        if (rc != ERR_CORRUPT && rc != ERR_INCOMPATIBLE) fail_msg("byte %zu bit %u: %d", at, bit, rc);
        bytes.data[at] ^= bit;
    }
    assert_true(hash128_equal(state_hash(victim), empty));
    assert_int_equal(state_restore(victim, bytes.data, bytes.len, &err), 0);
    assert_true(hash128_equal(state_hash(victim), state_hash(w.state)));
    state_free(victim);
    buf_done(&bytes);
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_random_history_keeps_every_invariant_and_replicas_agree),
        cmocka_unit_test(a_snapshot_in_slices_is_the_state_when_it_began),
        cmocka_unit_test(operations_keep_every_invariant_in_replicas_and_snapshots),
        cmocka_unit_test(a_damaged_snapshot_is_refused_and_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
