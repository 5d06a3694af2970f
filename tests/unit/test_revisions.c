/* SPDX-License-Identifier: Apache-2.0
 * Stack revisions: apply, the planner and the leader's verdicts together. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "planner_rig.h"
#include "scheduler/planner/stack_watch.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/stack_plan.h"
#include "stack_random.h"

#define DO(...) user_apply(COMMAND(__VA_ARGS__)->message)

static struct rig rig;
static struct stack_watch watch;
static Conclave__Log__Deployment deployment;
static const char *user;

static void on_proposal(void *ctx, const struct command *command) {
    (void)rig_apply(ctx, make_packed(command->message));
}

static int opened(void **unused) {
    (void)unused;
    user = "ada";
    rig_open(&rig, 1, (struct make_amount){.cpus = 8, .mem = 8000});
    stack_watch_init(&watch, on_proposal, &rig);
    (void)RIG_DO(&rig, agent_inventory, .agent = 1, .registered = state_agent(rig.w.state, 1)->registered,
                 .capabilities = CAPABILITY_HOLDS_SECRETS);
    return 0;
}

static int closed(void **unused) {
    (void)unused;
    stack_watch_reset(&watch);
    rig_close(&rig);
    return 0;
}

static enum outcome_code user_apply(Conclave__Log__Command *command) {
    command->principal = (char *)user;
    return rig_apply(&rig, make_packed(command));
}

static void run(uint64_t ms) {
    for (uint64_t passed = 0; passed < ms; passed += 200) {
        rig_run(&rig, 200);
        stack_watch_run(&watch, rig.w.state, rig.now_ms, RIG_WALL_S * UINT64_C(1000) + rig.now_ms);
    }
}

static void begin(bool atomic) {
    assert_int_equal(DO(deployment_begin, ), OUTCOME_OK);
    conclave__log__deployment__init(&deployment);
    deployment.ticket = state_last_ticket(rig.w.state);
    deployment.has_atomic = deployment.has_more = true;
    deployment.atomic = atomic;
}

/* The service "api" mounts the secret "key". Without `source`, it is not a deployment. */
static enum outcome_code put_in(const char *stack, const char *source, const char *name, const char *command) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Rollout update = CONCLAVE__SERVICES__ROLLOUT__INIT;
    Conclave__Services__SecretUse use = CONCLAVE__SERVICES__SECRET_USE__INIT, *uses[] = {&use};
    use.name = (char *)"key";
    use.version = 1;
    use.has_version = update.has_monitor_ms = true;
    update.monitor_ms = 200;
    spec.update = spec.rollback = &update;
    spec.command = (char *)command;
    spec.stack = (char *)stack;
    spec.stack_service = (char *)name;
    spec.secrets = uses;
    spec.n_secrets = !strcmp(name, "api");
    return DO(service_put, .name = (char *)name, .spec = &spec, .source = (char *)source,
              .deployment = source ? &deployment : NULL);
}

static enum outcome_code put(const char *name, const char *command) {
    return put_in("shop", "shop", name, command);
}

static void deploy(const char *name, const char *command, bool atomic) {
    begin(atomic);
    assert_int_equal(put(name, command), OUTCOME_OK);
    run(3000);
}

static const struct stack_record *shop(void) {
    return state_stack(rig.w.state, "*", "shop");
}

static enum outcome_code roll_back(void) {
    return DO(stack_rollback, .stack = shop()->name, .role = shop()->role,
              .to = stack_rollback_default(shop())->ordinal, .latest = stack_latest(shop())->number);
}

static const char *wanted(const char *name) {
    const struct service *service = state_service_by_name(rig.w.state, name);
    return service ? state_version(rig.w.state, service->version)->parsed->command : "";
}

static void key_set(void) {
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {1};
    assert_int_equal(DO(secret_set, .role = (char *)"*", .name = (char *)"key", .version = 1, .kind = (char *)"secret",
                        .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes}, .has_of_file = true, .of_file = true),
                     OUTCOME_OK);
}

static void only_a_manual_rollback_overtakes_a_deployment(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    begin(true);
    assert_int_equal(put("web", "v2"), OUTCOME_OK);
    begin(false);
    assert_int_equal(DO(stack_verdict, .stack = shop()->name, .role = shop()->role,
                        .latest = stack_latest(shop())->number, .failure = (char *)"it crashed"),
                     OUTCOME_OK);
    assert_string_equal(wanted("web"), "v1");
    assert_int_equal(put("web", "v3"), OUTCOME_OK);
    run(3000);
    begin(false);
    assert_int_equal(roll_back(), OUTCOME_OK);
    assert_int_equal(put("web", "v4"), OUTCOME_REFUSED);
    assert_int_equal(put("added", "v4"), OUTCOME_REFUSED);
    deploy("web", "v4", false);
}

static void a_rollback_or_removal_loses_to_a_later_deployment(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    begin(false);
    const uint64_t ticket = deployment.ticket;
    deploy("web", "v2", false);
    assert_int_equal(DO(stack_rollback, .stack = shop()->name, .role = shop()->role, .to = 1,
                        .latest = stack_latest(shop())->number, .has_ticket = true, .ticket = ticket),
                     OUTCOME_REFUSED);
    assert_int_equal(DO(service_rollback, .name = (char *)"web", .has_ticket = true, .ticket = ticket),
                     OUTCOME_REFUSED);
    assert_int_equal(DO(service_remove, .name = (char *)"web", .has_ticket = true, .ticket = ticket), OUTCOME_REFUSED);
}

/* No service version holds on to registry credentials, for example. */
static void a_withdrawn_secret_leaves_the_previous_value(void **unused) {
    (void)unused;
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {2};
    char *role = (char *)"*", *name = (char *)"key";
    key_set();
    begin(false);
    assert_int_equal(DO(secret_set, .role = role, .name = name, .version = 2, .kind = (char *)"secret",
                        .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes}, .has_ticket = true,
                        .ticket = deployment.ticket),
                     OUTCOME_OK);
    assert_int_equal(DO(secret_remove, .role = role, .name = name, .has_ticket = true), OUTCOME_NO_CHANGE);
    assert_int_equal(DO(secret_remove, .role = role, .name = name, .has_ticket = true, .ticket = deployment.ticket),
                     OUTCOME_OK);
    assert_int_equal(state_secret(rig.w.state, role, name, 0)->version, 1);
}

static void a_client_that_dies_after_a_removal_is_rolled_back(void **unused) {
    (void)unused;
    key_set();
    deploy("api", "v1", false);
    begin(true);
    deployment.more = true;
    assert_int_equal(DO(service_remove, .name = (char *)"api", .deployment = &deployment), OUTCOME_OK);
    run(SUBMIT_TIMEOUT_MS - 1000);
    assert_string_equal(wanted("api"), "");
    run(5000);
    assert_string_equal(wanted("api"), "v1");
    assert_int_equal(stack_latest(shop())->status, REVISION_DEPLOYED);
    assert_int_equal(put("web", "v2"), OUTCOME_REFUSED); /* the client was only slow */
    assert_int_equal(DO(service_remove, .name = (char *)"api"), OUTCOME_OK);
    run(1000);
    assert_null(state_secret(rig.w.state, "*", "key", 0));
    assert_int_equal(roll_back(), OUTCOME_REFUSED);
    key_set();
    assert_int_equal(roll_back(), OUTCOME_OK);
}

static void failures_and_updates_do_not_evict_the_last_good_revision(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    deploy("web", "v2", false);
    for (int i = 0; i < 12; i++)
        deploy("web", "exit", false);
    for (int i = 0; i < 12; i++) {
        assert_int_equal(put_in("shop", NULL, "web", i % 2 ? "a" : "b"), OUTCOME_OK);
        run(1000);
    }
    assert_int_equal(shop()->revision_count, STACK_REVISIONS);
    assert_null(state_saved_version_next(rig.w.state, 0));
    assert_int_equal(roll_back(), OUTCOME_OK);
    assert_string_equal(wanted("web"), "v2");
}

static void an_atomic_rollback_keeps_changes_made_outside_of_up(void **unused) {
    (void)unused;
    assert_int_equal(put_in("shop", NULL, "web", "v1"), OUTCOME_OK);
    run(1000);
    assert_null(shop()); /* as after an upgrade */
    deploy("web", "v2", true);
    assert_int_equal(stack_rollback_default(shop())->action, REVISION_SNAPSHOT);
    assert_int_equal(put_in("shop", NULL, "web", "hotfix"), OUTCOME_OK);
    run(1000);
    deploy("worker", "exit", true);
    run(40000);
    assert_string_equal(wanted("worker"), "");
    assert_string_equal(wanted("web"), "hotfix");
}

static void deployment_fail(void) {
    assert_int_equal(DO(stack_verdict, .stack = shop()->name, .role = shop()->role,
                        .latest = stack_latest(shop())->number, .failure = (char *)"failed"),
                     OUTCOME_OK);
}

static void a_partly_deployed_state_never_becomes_the_good_revision(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    deploy("worker", "v1", false);
    begin(false);
    assert_int_equal(put("worker", "v2"), OUTCOME_OK);
    assert_int_equal(put("web", "exit"), OUTCOME_OK);
    run(5000);
    for (uint32_t i = 0; i < 8; i++) {
        bool atomic = i % 4 != 3;
        if (!atomic) assert_int_equal(DO(service_scale, .name = (char *)"worker", .count = 2 + i / 4), OUTCOME_OK);
        deploy("web", "exit", atomic);
        run(5000);
        assert_string_equal(wanted("worker"), "v2");
        assert_int_equal(stack_rollback_default(shop())->ordinal, 2);
    }
    deploy("web", "v2", true);
    assert_int_equal(roll_back(), OUTCOME_OK);
    assert_string_equal(wanted("worker"), "v1");
}

static void an_atomic_rollback_keeps_a_count_that_was_set_during_the_deployment(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    deploy("worker", "v1", false);
    begin(true);
    assert_int_equal(put("web", "v2"), OUTCOME_OK);
    assert_int_equal(DO(service_scale, .name = (char *)"web", .count = 3), OUTCOME_OK);
    assert_int_equal(DO(service_scale, .name = (char *)"worker", .count = 0), OUTCOME_OK);
    assert_int_equal(put("other", "v2"), OUTCOME_OK);
    deployment_fail();
    assert_string_equal(wanted("web"), "v1");
    assert_int_equal(state_service_by_name(rig.w.state, "web")->count, 3);
    assert_int_equal(state_service_by_name(rig.w.state, "worker")->count, 0);
    assert_non_null(strstr(stack_latest(shop())->notes, "web was scaled to 3"));
}

static void a_user_cannot_add_to_the_deployment_of_another(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    begin(true);
    deployment.more = true;
    assert_int_equal(put("web", "v2"), OUTCOME_OK);
    run(3000);
    user = "bob";
    assert_int_equal(put("worker", "exit"), OUTCOME_OK);
    assert_string_equal(stack_latest(shop())->user, "bob");
    deployment_fail();
    assert_string_equal(wanted("web"), "v2");
}

static void a_replaced_service_that_moves_to_another_stack_is_not_removed(void **unused) {
    (void)unused;
    char *old = (char *)"web";
    deploy("web", "v1", false);
    begin(false);
    deployment.replaces = &old;
    deployment.n_replaces = 1;
    assert_int_equal(put("site", "v2"), OUTCOME_OK);
    begin(false);
    assert_int_equal(put_in("blog", "blog", "web", "v3"), OUTCOME_OK);
    run(5000);
    assert_string_equal(wanted("web"), "v3");
}

static void a_renamed_service_stays_until_its_successor_is_up_in_both_directions(void **unused) {
    (void)unused;
    char *old = (char *)"web";
    deploy("web", "v1", false);
    begin(false);
    deployment.replaces = &old;
    deployment.n_replaces = 1;
    assert_int_equal(put("site", "v2"), OUTCOME_OK);
    run(600);
    assert_string_equal(wanted("web"), "v1");
    run(3000);
    assert_string_equal(wanted("web"), "");
    assert_int_equal(roll_back(), OUTCOME_OK);
    run(600);
    assert_string_equal(wanted("site"), "v2");
    run(3000);
    assert_true(!*wanted("site") && *wanted("web"));
}

static void an_earlier_deployment_may_repeat_a_later_one_but_not_undo_it(void **unused) {
    (void)unused;
    deploy("old", "v1", false);
    begin(false);
    const Conclave__Log__Deployment earlier = deployment;
    begin(false);
    assert_int_equal(put("web", "v3"), OUTCOME_OK);
    assert_int_equal(DO(service_remove, .name = (char *)"old", .deployment = &deployment), OUTCOME_OK);
    run(3000);
    deployment = earlier;
    assert_int_equal(put("web", "v2"), OUTCOME_REFUSED);
    assert_int_equal(put("old", "v1"), OUTCOME_REFUSED);
    assert_int_equal(DO(service_remove, .name = (char *)"web", .deployment = &deployment), OUTCOME_REFUSED);
    assert_int_equal(put("web", "v3"), OUTCOME_NO_CHANGE);
    assert_int_equal(put("other", "v2"), OUTCOME_OK);
    deployment.ticket = UINT64_MAX;
    assert_int_equal(put("web", "v4"), OUTCOME_REFUSED);
}

static void removed_stacks_are_bounded_and_expire(void **unused) {
    (void)unused;
    char name[16];
    begin(false);
    for (int i = 0; i <= STACKS_REMOVED_OF_ROLE; i++) {
        (void)snprintf(name, sizeof name, "s%d", i);
        assert_int_equal(put_in(name, name, "web", "v1"), OUTCOME_OK);
        assert_int_equal(DO(stack_purge, .stack = name, .role = (char *)"*"), OUTCOME_REFUSED);
        assert_int_equal(DO(service_remove, .name = (char *)"web"), OUTCOME_OK);
        run(200);
    }
    rig.now_ms += STACK_REMOVED_KEEP_MS - 10000;
    run(1000);
    assert_true(!state_stack(rig.w.state, "*", "s0") && state_stack(rig.w.state, "*", "s1"));
    run(12000);
    assert_true(!state_stack_next(rig.w.state, 0) && !state_saved_version_next(rig.w.state, 0));
}

static void a_version_that_is_saved_during_a_snapshot_stays_out_of_it(void **unused) {
    (void)unused;
    struct state *loaded = state_new();
    struct buf bytes;
    deploy("web", "v1", false);
    const struct hash128 hash = state_hash(rig.w.state);
    state_snapshot_begin(rig.w.state);
    assert_int_equal(DO(service_remove, .name = (char *)"web"), OUTCOME_OK);
    run(1000);
    assert_non_null(state_saved_version_next(rig.w.state, 0));
    buf_init(&bytes, 1u << 20);
    for (bool end = false; !end;)
        assert_int_equal(state_snapshot_more(rig.w.state, 1000, &bytes, &end), 0);
    assert_int_equal(state_restore(loaded, bytes.data, bytes.len, &rig.w.err), 0);
    assert_true(hash128_equal(state_hash(loaded), hash));
    state_free(loaded);
    buf_done(&bytes);
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

/* A second replica is reloaded from snapshots, and must keep deciding the same. */
static void random_histories_keep_the_invariants_across_snapshots(void **unused) {
    (void)unused;
    const char *more = getenv("CONCLAVE_SEEDS");
    unsigned saved = 0, restored = 0;
    for (uint64_t seed = 1; seed <= (more ? strtoull(more, NULL, 10) : 4); seed++) {
        struct rng rng;
        struct world w, twin;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        struct buf bytes;
        rng_seed(&rng, seed);
        world_open(&w);
        world_open(&twin);
        twin.checked = false;
        for (int step = 0; step < 1500; step++) {
            const struct made command = (seed % 2 ? stack_random : stack_file_random)(&draw, w.state);
            assert_true(world_try(&w, command) == 0 && world_try(&twin, command) == 0);
            assert_true(hash128_equal(state_hash(twin.state), state_hash(w.state)));
            if (step % 20) continue;
            buf_init(&bytes, 64u << 20);
            assert_int_equal(state_snapshot(w.state, &bytes), 0);
            if (state_restore(twin.state, bytes.data, bytes.len, &w.err)) fail_msg("%s", w.err.text);
            buf_done(&bytes);
            const struct stack_record *stack = state_stack_next(w.state, 0);
            saved += state_saved_version_next(w.state, 0) != NULL;
            restored += stack && stack_latest(stack)->restored;
        }
        world_close(&w);
        world_close(&twin);
    }
    assert_true(saved > 10 && restored > 10);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, opened, closed)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_client_that_dies_after_a_removal_is_rolled_back),
        TEST(only_a_manual_rollback_overtakes_a_deployment),
        TEST(a_rollback_or_removal_loses_to_a_later_deployment),
        TEST(a_withdrawn_secret_leaves_the_previous_value),
        TEST(failures_and_updates_do_not_evict_the_last_good_revision),
        TEST(an_atomic_rollback_keeps_changes_made_outside_of_up),
        TEST(an_atomic_rollback_keeps_a_count_that_was_set_during_the_deployment),
        TEST(a_partly_deployed_state_never_becomes_the_good_revision),
        TEST(a_user_cannot_add_to_the_deployment_of_another),
        TEST(a_replaced_service_that_moves_to_another_stack_is_not_removed),
        TEST(a_renamed_service_stays_until_its_successor_is_up_in_both_directions),
        TEST(an_earlier_deployment_may_repeat_a_later_one_but_not_undo_it),
        TEST(removed_stacks_are_bounded_and_expire),
        TEST(a_version_that_is_saved_during_a_snapshot_stays_out_of_it),
        cmocka_unit_test(random_histories_keep_the_invariants_across_snapshots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
