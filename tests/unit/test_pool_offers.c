/* SPDX-License-Identifier: Apache-2.0
 * The pool's offers over a real state, with the clock in the test's hands: who is offered what, what is taken back from
 * a framework that does not answer, and how long a framework waits whose tasks are refused. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "base/rng.h"
#include "pool_players.h"

#define SECOND UINT64_C(1000)

static void begin(struct rig *l) {
    rig_open(l, 0, (struct make_amount){0});
}

static uint32_t subscribed(struct rig *l) {
    uint32_t framework = world_framework(&l->w, 0, 0);
    pool_subscribed(l->pool, framework);
    return framework;
}

static void pass(struct rig *l, uint64_t ms) {
    for (uint64_t until = l->now_ms + ms;; l->now_ms += SECOND / 4) {
        rig_tick(l);
        if (l->now_ms >= until) return;
    }
}

static void decline(struct rig *l, struct offer *offer, uint64_t refuse_ms) {
    assert_non_null(offer);
    pool_answered(l->pool, offer->framework);
    pool_declined(l->pool, offer, refuse_ms);
}

static void accept(struct rig *l, struct offer *offer, bool launched) {
    assert_non_null(offer);
    pool_answered(l->pool, offer->framework);
    pool_accepting(l->pool, offer);
    pool_accepted(l->pool, offer, launched);
}

static void suppress(struct rig *l, uint32_t framework, bool suppressed) {
    assert_int_equal(world_apply(&l->w, make_suppress(framework, NULL, suppressed)), OUTCOME_OK);
}

/* ---- a framework that does not answer ---- */

/* A framework that has answered before has 30 s, any other 3. */
static void goes_to_the_next_framework(bool answered, uint64_t after_ms) {
    struct rig l;
    begin(&l);
    uint32_t silent = subscribed(&l), next = subscribed(&l);
    if (answered) pool_answered(l.pool, silent);
    world_agent(&l.w, 1);
    pass(&l, after_ms - SECOND);
    assert_non_null(offer_held(&l, silent));
    assert_null(offer_held(&l, next));
    pass(&l, 2 * SECOND);
    assert_null(offer_held(&l, silent));
    assert_non_null(offer_held(&l, next));
    assert_int_equal(l.unanswered, 1);
    rig_close(&l);
}

static void an_offer_that_nobody_answers_goes_to_the_next_framework(void **state) {
    (void)state;
    goes_to_the_next_framework(true, 30 * SECOND);
    goes_to_the_next_framework(false, 3 * SECOND);
}

static void a_leader_that_is_behind_with_reading_waits_the_full_time(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t first = subscribed(&l), next = subscribed(&l);
    world_agent(&l.w, 1);
    pool_input_waits(l.pool, true);
    pass(&l, 29 * SECOND);
    assert_int_equal(l.unanswered, 0);
    pass(&l, 2 * SECOND);
    assert_non_null(offer_held(&l, next));
    pool_answered(l.pool, first);
    pool_input_waits(l.pool, false);
    pass(&l, 4 * SECOND);
    assert_non_null(offer_held(&l, first));
    rig_close(&l);
}

static void it_is_taken_back_only_if_somebody_else_could_use_it(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t next = subscribed(&l);
    world_agent(&l.w, 1);
    pass(&l, 0);
    decline(&l, offer_held(&l, next), 300 * SECOND);
    suppress(&l, next, true);
    uint32_t silent = subscribed(&l);
    pass(&l, 200 * SECOND);
    suppress(&l, next, false);
    pass(&l, 99 * SECOND);
    assert_non_null(offer_held(&l, silent));
    assert_int_equal(l.unanswered, 0);
    pass(&l, 3 * SECOND);
    assert_non_null(offer_held(&l, next));
    rig_close(&l);
}

static void with_a_timeout_of_0_no_offer_is_taken_back(void **state) {
    struct rig l;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)state;
    begin(&l);
    config.has_offer_timeout_ms = 1;
    assert_int_equal(world_apply(&l.w, make_config(&config)), OUTCOME_OK);
    uint32_t silent = subscribed(&l);
    subscribed(&l);
    world_agent(&l.w, 1);
    pass(&l, 500 * SECOND);
    assert_non_null(offer_held(&l, silent));
    config.offer_timeout_ms = 1000; /* holds for offers that are out already */
    assert_int_equal(world_apply(&l.w, make_config(&config)), OUTCOME_OK);
    pass(&l, 0);
    assert_null(offer_held(&l, silent));
    rig_close(&l);
}

static void an_offer_whose_accept_is_in_the_log_is_not_taken_back(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t slow = subscribed(&l);
    subscribed(&l);
    world_agent(&l.w, 1);
    pass(&l, 0);
    pool_accepting(l.pool, offer_held(&l, slow));
    pass(&l, 100 * SECOND);
    assert_non_null(offer_held(&l, slow));
    rig_close(&l);
}

/* It has the smallest share of all and would be first at every offer. */
static void a_framework_that_does_not_answer_is_last_until_it_does(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t silent = subscribed(&l), next = subscribed(&l);
    world_agent(&l.w, 1);
    pass(&l, 31 * SECOND);
    for (int i = 0; i < 5; i++) { /* the other has work for a moment only, again and again */
        decline(&l, offer_held(&l, next), 0);
        pass(&l, SECOND);
        assert_null(offer_held(&l, silent));
    }
    decline(&l, offer_held(&l, next), 2 * SECOND);
    pass(&l, SECOND);
    assert_non_null(offer_held(&l, silent));
    pass(&l, 5 * SECOND); /* and waits no other 30 s for the machine */
    assert_null(offer_held(&l, silent));
    decline(&l, offer_held(&l, next), 2 * SECOND);
    pass(&l, SECOND);
    decline(&l, offer_held(&l, silent), 0); /* an answer */
    pass(&l, 2 * SECOND);
    assert_null(offer_held(&l, next));
    assert_non_null(offer_held(&l, silent));
    rig_close(&l);
}

static void frameworks_that_do_not_answer_take_turns(void **state) {
    struct rig l;
    uint32_t frameworks[3], seen[3] = {0};
    (void)state;
    begin(&l);
    for (int i = 0; i < 3; i++) {
        frameworks[i] = subscribed(&l);
        pool_answered(l.pool, frameworks[i]);
    }
    world_agent(&l.w, 1);
    for (int turn = 0; turn < 9; turn++) {
        pass(&l, 31 * SECOND);
        for (int i = 0; i < 3; i++)
            seen[i] += offer_held(&l, frameworks[i]) != NULL;
    }
    for (int i = 0; i < 3; i++)
        assert_int_equal(seen[i], 3);
    rig_close(&l);
}

/* Each newcomer has the smallest share of all, and a reputation that nothing speaks against. */
static void silent_frameworks_that_keep_coming_hold_up_an_honest_one_for_3_seconds(void **state) {
    enum { SILENT = 30, EACH_MS = 2000, JOBS = 40 };
    static const unsigned agents[] = {1, 3};
    (void)state;
    for (size_t round = 0; round < sizeof agents / sizeof *agents; round++) {
        struct rig l;
        uint32_t silent[SILENT];
        uint64_t longest_ms = 0, next_ms;
        begin(&l);
        l.w.checked = false;
        for (unsigned i = 1; i <= agents[round]; i++)
            world_agent(&l.w, (uint8_t)i);
        uint32_t honest = subscribed(&l);
        pass(&l, 0);
        (void)world_running(&l.w, honest, offer_held(&l, honest)->agent,
                            "service"); /* its share is never the smallest */
        accept(&l, offer_held(&l, honest), true);
        for (int i = 0; i < SILENT; i++)
            silent[i] = subscribed(&l);
        next_ms = l.now_ms + EACH_MS;
        for (unsigned job = 0, gone = 0; job < JOBS; job++) {
            uint64_t since_ms = l.now_ms;
            pool_revive(l.pool, honest, UINT32_MAX);
            for (;; l.now_ms += SECOND / 4) {
                if (l.now_ms >= next_ms) {
                    uint32_t *oldest = &silent[gone++ % SILENT];
                    pool_unsubscribed(l.pool, *oldest);
                    assert_int_equal(world_apply(&l.w, make_teardown(*oldest)), OUTCOME_OK);
                    *oldest = subscribed(&l);
                    next_ms += EACH_MS;
                }
                pass(&l, 0);
                if (offer_held(&l, honest)) break;
                assert_true(l.now_ms - since_ms < 60 * SECOND);
            }
            if (l.now_ms - since_ms > longest_ms) longest_ms = l.now_ms - since_ms;
            while (offer_held(&l, honest)) /* the job is done at once, and there is none for a moment */
                decline(&l, offer_held(&l, honest), 5 * SECOND);
            l.now_ms += SECOND / 4;
        }
        assert_in_range(longest_ms, 0, 4 * SECOND); /* 3 s, and a look each second */
        rig_close(&l);
    }
}

/* ---- a framework whose tasks are refused ---- */

/* Seconds until the framework is offered something, at most 20. */
static uint64_t waits(struct rig *l, uint32_t framework) {
    uint64_t since = l->now_ms;
    while (!offer_held(l, framework) && l->now_ms < since + 20 * SECOND)
        pass(l, SECOND / 4);
    return (l->now_ms - since) / SECOND;
}

static void what_failed_comes_again_after_1_2_4_and_5_seconds(void **state) {
    static const uint64_t expected[] = {1, 2, 4, 5, 5, 5};
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t framework = subscribed(&l);
    world_agent(&l.w, 1);
    pass(&l, 0);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        accept(&l, offer_held(&l, framework), false);
        pool_revive(l.pool, framework, UINT32_MAX); /* does not end it */
        assert_int_equal(waits(&l, framework), expected[i]);
    }
    accept(&l, offer_held(&l, framework), true); /* this does */
    assert_int_equal(waits(&l, framework), 0);
    accept(&l, offer_held(&l, framework), false);
    assert_int_equal(waits(&l, framework), 1);
    rig_close(&l);
}

static void others_are_offered_it_at_once_and_so_is_more_than_what_failed(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t failing = subscribed(&l);
    uint32_t agent = world_agent(&l.w, 1);
    const struct task *task = world_running(&l.w, failing, agent, "t");
    pass(&l, 0);
    accept(&l, offer_held(&l, failing), false);
    uint32_t other = subscribed(&l);
    pass(&l, 0);
    assert_non_null(offer_held(&l, other));
    decline(&l, offer_held(&l, other), 60 * SECOND);
    pass(&l, 0);
    assert_null(offer_held(&l, failing));
    suppress(&l, other, true);
    assert_int_equal(world_report(&l.w, task, TASK_FINISHED, TASK_FINISHED, 2), OUTCOME_OK);
    pass(&l, 0);
    assert_non_null(offer_held(&l, failing));
    rig_close(&l);
}

static void a_failure_on_one_agent_keeps_no_other_away(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t framework = subscribed(&l), first = world_agent(&l.w, 1);
    pass(&l, 0);
    accept(&l, offer_held(&l, framework), false);
    uint32_t second = world_agent(&l.w, 2);
    pass(&l, 0);
    assert_int_equal(offer_held(&l, framework)->agent, second);
    accept(&l, offer_held(&l, framework), true); /* a launch there says nothing about the first */
    pass(&l, SECOND / 2);
    assert_int_equal(offer_held(&l, framework)->agent, second);
    l.silent = second;
    accept(&l, offer_held(&l, framework), true);
    assert_int_equal(waits(&l, framework), 0);
    assert_int_equal(offer_held(&l, framework)->agent, first);
    rig_close(&l);
}

/* ---- a framework that never acknowledges ---- */

static void fill_with_ends(uint32_t tasks_max, unsigned bound) {
    struct rig l;
    const struct task *first = NULL;
    begin(&l);
    l.tasks_max = tasks_max;
    l.w.checked = false;
    uint32_t deaf = subscribed(&l), agent = world_agent(&l.w, 1);
    for (unsigned i = 0; i < bound; i++) {
        pass(&l, 0);
        accept(&l, offer_held(&l, deaf), true);
        char id[16];
        (void)snprintf(id, sizeof id, "t%u", i);
        const struct task *task = world_task(&l.w, deaf, agent, id);
        if (!first) first = task;
        assert_int_equal(world_report(&l.w, task, TASK_FINISHED, TASK_FINISHED, 1), OUTCOME_OK);
    }
    assert_int_equal(state_check(l.w.state, &l.w.err), 0);
    pass(&l, SECOND);
    assert_null(offer_held(&l, deaf));
    uint32_t other = subscribed(&l);
    pass(&l, 0);
    decline(&l, offer_held(&l, other), 60 * SECOND);
    pass(&l, 0);
    assert_null(offer_held(&l, deaf));
    assert_int_equal(world_ack(&l.w, first, 1), OUTCOME_OK); /* nothing was thrown away */
    pass(&l, 0);
    assert_non_null(offer_held(&l, deaf));
    rig_close(&l);
}

static void an_agent_full_of_unacknowledged_ends_is_offered_to_others_only(void **state) {
    (void)state;
    fill_with_ends(0, OFFER_ENDED_MAX);
}

static void a_small_agent_is_kept_from_who_never_acknowledges_at_a_tenth(void **state) {
    (void)state;
    fill_with_ends(100, 10);
}

/* ---- refusals ---- */

static void a_refusal_ends_on_time_with_revive_or_when_more_is_free(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t framework = subscribed(&l), agent = world_agent(&l.w, 1);
    const struct task *task = world_running(&l.w, framework, agent, "t");
    pass(&l, 0);
    decline(&l, offer_held(&l, framework), 7 * SECOND);
    assert_int_equal(waits(&l, framework), 7);
    decline(&l, offer_held(&l, framework), 3600 * SECOND);
    assert_int_equal(waits(&l, framework), 20);
    pool_revive(l.pool, framework, 1);
    assert_int_equal(waits(&l, framework), 0);
    decline(&l, offer_held(&l, framework), 3600 * SECOND);
    assert_int_equal(world_report(&l.w, task, TASK_FINISHED, TASK_FINISHED, 2), OUTCOME_OK);
    assert_int_equal(waits(&l, framework), 0);
    decline(&l, offer_held(&l, framework), 2 * SECOND); /* the hour was about less */
    assert_int_equal(waits(&l, framework), 2);
    rig_close(&l);
}

/* ---- everything at once ---- */

enum { FRAMEWORKS = 4, AGENTS = 3, STEPS = 1500 };

struct refusal { /* the plain form of a filter */
    struct resources amount;
    uint64_t until_ms;
};

struct game {
    struct rig l;
    struct rng rng;
    uint32_t frameworks[FRAMEWORKS], launched;
    struct refusal refusals[FRAMEWORKS][AGENTS + 1];
    uint64_t judged; /* the offers before this number */
};

static const char *const game_roles[FRAMEWORKS] = {"a", "a", "a/b", "c"};

/* No whole offer is made against a refusal. A trimmed one may be less than what is free. */
static void game_pass(struct game *g, uint64_t ms) {
    for (uint64_t until = g->l.now_ms + ms; g->l.now_ms <= until; g->l.now_ms += SECOND / 4) {
        struct resources offered[AGENTS + 1] = {{0}};
        rig_tick(&g->l);
        for (int pass = 0; pass < 2; pass++)
            for (struct offer *o = NULL; (o = pool_offer_from(g->l.pool, o ? o->number + 1 : g->judged));) {
                const struct refusal *r = &g->refusals[o->framework - g->frameworks[0]][o->agent];
                if (pass == 0) assert_int_equal(resources_add(&offered[o->agent], &o->resources), 0);
                if (pass == 1 && r->until_ms > g->l.now_ms)
                    assert_false(resources_contains(&r->amount, &offered[o->agent]));
            }
        g->judged = pool_next_offer(g->l.pool);
        for (int i = 0; i <= AGENTS; i++)
            resources_done(&offered[i]);
    }
    g->l.now_ms -= SECOND / 4;
}

static void game_decline(struct game *g, unsigned who, struct offer *offer) {
    struct refusal *r = &g->refusals[who][offer->agent];
    uint64_t refuse_ms = rng_below(&g->rng, 10) * SECOND;
    if (refuse_ms) {
        resources_copy(&r->amount, &offer->resources);
        r->until_ms = g->l.now_ms + refuse_ms;
    }
    decline(&g->l, offer, refuse_ms);
}

static void game_launch(struct game *g, unsigned who, struct offer *offer) {
    char id[16];
    if (resources_amount(&offer->resources, "cpus") < 1000 || resources_amount(&offer->resources, "mem") < 100000)
        return;
    (void)snprintf(id, sizeof id, "t%u", g->launched++);
    make_role(game_roles[who]);
    (void)world_running(&g->l.w, offer->framework, offer->agent, id);
    accept(&g->l, offer, true);
}

static bool game_end_task(struct game *g, uint32_t framework) {
    const struct task *task = framework_task_first(state_framework(g->l.w.state, framework));
    if (!task) return false;
    assert_int_equal(world_report(&g->l.w, task, TASK_FINISHED, TASK_FINISHED, 2), OUTCOME_OK);
    assert_int_equal(world_ack(&g->l.w, task, 2), OUTCOME_OK);
    return true;
}

static void game_revive(struct game *g, unsigned who, bool anew) {
    if (anew) pool_unsubscribed(g->l.pool, g->frameworks[who]);
    if (anew) pool_subscribed(g->l.pool, g->frameworks[who]);
    pool_revive(g->l.pool, g->frameworks[who], UINT32_MAX);
    for (int i = 0; i <= AGENTS; i++)
        g->refusals[who][i].until_ms = 0;
}

static void game_step(struct game *g) {
    unsigned who = (unsigned)rng_below(&g->rng, FRAMEWORKS), what = (unsigned)rng_below(&g->rng, 14);
    uint32_t framework = g->frameworks[who], agent = 1 + (uint32_t)rng_below(&g->rng, AGENTS);
    struct offer *offer = offer_held(&g->l, framework);
    if (what < 2 && offer) game_decline(g, who, offer);
    if (what == 2 && offer) accept(&g->l, offer, false);
    if (what > 2 && what < 6 && offer) game_launch(g, who, offer);
    if (what == 6) (void)game_end_task(g, framework);
    if (what == 7) (void)world_apply(&g->l.w, make_suppress(framework, NULL, rng_below(&g->rng, 3) == 0));
    if (what == 8) game_revive(g, who, rng_below(&g->rng, 4) == 0);
    if (what == 9) (void)world_apply(&g->l.w, rng_below(&g->rng, 4) ? make_undrain(agent) : make_drain(agent, -1));
    if (what == 10) g->l.silent = rng_below(&g->rng, 4) ? 0 : agent;
    if (what == 11) pool_stream_ready(g->l.pool, framework, rng_below(&g->rng, 4) != 0);
    if (what == 12) game_pass(g, rng_below(&g->rng, 12) * SECOND);
    if (what >= 10 || rng_below(&g->rng, 2)) game_pass(g, 0);
}

static void game_play(uint64_t seed) {
    static struct game g;
    g = (struct game){0};
    begin(&g.l);
    rng_seed(&g.rng, seed);
    for (int i = 0; i < FRAMEWORKS; i++) {
        assert_int_equal(world_apply(&g.l.w, make_subscribe_roles(NULL, (char **)&game_roles[i], 1)), OUTCOME_OK);
        pool_subscribed(g.l.pool, g.frameworks[i] = g.l.w.outcome->framework);
    }
    for (unsigned i = 1; i <= AGENTS; i++)
        world_agent(&g.l.w, (uint8_t)i);
    for (int step = 0; step < STEPS; step++)
        game_step(&g);
    assert_true(g.launched > 30);
    /* All is given back and wanted again: every agent is offered, whole. */
    g.l.silent = 0;
    for (unsigned i = 0; i < FRAMEWORKS; i++) {
        while (game_end_task(&g, g.frameworks[i])) {
        }
        pool_unsubscribed(g.l.pool, g.frameworks[i]);
        (void)world_apply(&g.l.w, make_undrain(1 + i % AGENTS));
        for (int a = 0; a <= AGENTS; a++)
            resources_done(&g.refusals[i][a].amount);
    }
    (void)subscribed(&g.l);
    pass(&g.l, 0);
    assert_int_equal(pool_figures(g.l.pool).offers, AGENTS);
    for (struct offer *o = NULL; (o = pool_offer_from(g.l.pool, o ? o->number + 1 : 0));)
        assert_true(resources_equal(&o->resources, &state_agent(g.l.w.state, o->agent)->total));
    make_role("*");
    rig_close(&g.l);
}

/* The rig derives the tables anew at each tick, and the oracle judges each offer and each rest. */
static void random_answers_lend_nothing_twice_and_lose_nothing(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= 12; seed++)
        game_play(seed);
}

/* ---- large clusters ---- */

#define MANY 7000

static void a_cycle_is_bounded_and_the_next_one_goes_on(void **state) {
    struct rig l;
    size_t of_first = 0;
    (void)state;
    rig_open(&l, MANY, (struct make_amount){.cpus = 8, .mem = 8000});
    uint32_t first = subscribed(&l);
    (void)subscribed(&l);
    for (uint64_t before = 0; pool_busy(l.pool); before = pool_next_offer(l.pool)) {
        pool_run(l.pool);
        assert_in_range(pool_next_offer(l.pool) - before, 0, POOL_CYCLE_OFFERS);
    }
    assert_int_equal(pool_figures(l.pool).offers, MANY);
    for (struct offer *o = NULL; (o = pool_offer_from(l.pool, o ? o->number + 1 : 0));) {
        assert_ptr_equal(pool_offer(l.pool, o->number), o);
        of_first += o->framework == first;
    }
    assert_int_equal(of_first, MANY / 2);
    pool_unsubscribed(l.pool, first); /* its offers end over several cycles, but none can be answered any more */
    assert_null(offer_held(&l, first));
    pass(&l, 0);
    assert_int_equal(pool_figures(l.pool).offers, MANY);
    rig_close(&l);
}

/* That is 700,000 filters, and none is forgotten. */
static void every_framework_can_refuse_every_agent_and_the_declining_share_one_rate(void **state) {
    struct rig l;
    struct players all;
    (void)state;
    rig_open(&l, MANY, (struct make_amount){.cpus = 8, .mem = 8000});
    players_open(&all, &l, 1);
    for (int i = 0; i < 100; i++)
        (void)players_add(&all, (struct player){.refuse_ms = 3600 * SECOND});
    players_run(&all, SECOND);
    uint64_t before = pool_next_offer(l.pool);
    players_run(&all, 10 * SECOND);
    assert_in_range(pool_next_offer(l.pool) - before, 9 * POOL_DECLINING_PER_SECOND,
                    10 * POOL_DECLINING_PER_SECOND + POOL_CYCLE_OFFERS);
    players_run(&all, 200 * SECOND);
    assert_int_equal(pool_next_offer(l.pool), 100 * MANY);
    assert_false(pool_busy(l.pool));
    players_close(&all);
    rig_close(&l);
}

static void a_drained_agent_is_offered_to_nobody(void **state) {
    struct rig l;
    (void)state;
    begin(&l);
    uint32_t framework = subscribed(&l), drained = world_agent(&l.w, 1), other = world_agent(&l.w, 2);
    world_apply(&l.w, make_drain(drained, -1));
    pass(&l, 2 * SECOND);
    assert_int_equal(pool_figures(l.pool).offers, 1);
    assert_int_equal(offer_held(&l, framework)->agent, other);
    world_apply(&l.w, make_undrain(drained));
    pass(&l, 2 * SECOND);
    assert_int_equal(pool_figures(l.pool).offers, 2);
    rig_close(&l);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drained_agent_is_offered_to_nobody),
        cmocka_unit_test(a_cycle_is_bounded_and_the_next_one_goes_on),
        cmocka_unit_test(every_framework_can_refuse_every_agent_and_the_declining_share_one_rate),
        cmocka_unit_test(a_refusal_ends_on_time_with_revive_or_when_more_is_free),
        cmocka_unit_test(an_offer_that_nobody_answers_goes_to_the_next_framework),
        cmocka_unit_test(a_leader_that_is_behind_with_reading_waits_the_full_time),
        cmocka_unit_test(it_is_taken_back_only_if_somebody_else_could_use_it),
        cmocka_unit_test(with_a_timeout_of_0_no_offer_is_taken_back),
        cmocka_unit_test(an_offer_whose_accept_is_in_the_log_is_not_taken_back),
        cmocka_unit_test(a_framework_that_does_not_answer_is_last_until_it_does),
        cmocka_unit_test(frameworks_that_do_not_answer_take_turns),
        cmocka_unit_test(silent_frameworks_that_keep_coming_hold_up_an_honest_one_for_3_seconds),
        cmocka_unit_test(what_failed_comes_again_after_1_2_4_and_5_seconds),
        cmocka_unit_test(others_are_offered_it_at_once_and_so_is_more_than_what_failed),
        cmocka_unit_test(a_failure_on_one_agent_keeps_no_other_away),
        cmocka_unit_test(an_agent_full_of_unacknowledged_ends_is_offered_to_others_only),
        cmocka_unit_test(a_small_agent_is_kept_from_who_never_acknowledges_at_a_tenth),
        cmocka_unit_test(random_answers_lend_nothing_twice_and_lose_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
