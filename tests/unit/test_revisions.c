/* SPDX-License-Identifier: Apache-2.0
 * Stack revisions: apply, the planner and the leader's verdicts together. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "deployment_random.h"
#include "planner_rig.h"
#include "scheduler/planner/stack_watch.h"
#include "scheduler/state/principals.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/deployments.h"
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

static void revision_fail(void) {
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
    revision_fail();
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
    revision_fail();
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

static void removed_stacks_are_forgotten_in_order_after_the_clock_is_set_back(void **unused) {
    (void)unused;
    char name[16];
    begin(false);
    for (int i = 0; i < STACKS_REMOVED_OF_ROLE + 2; i++) {
        rig.clock_ahead_s = i < STACKS_REMOVED_OF_ROLE ? 3600 : 0;
        run(200);
        (void)snprintf(name, sizeof name, "s%d", i);
        assert_int_equal(put_in(name, name, "web", "v1"), OUTCOME_OK);
        assert_int_equal(DO(service_remove, .name = (char *)"web"), OUTCOME_OK);
    }
    assert_true(state_stack(rig.w.state, "*", "s20") && state_stack(rig.w.state, "*", "s21"));
    assert_true(!state_stack(rig.w.state, "*", "s1") && state_stack(rig.w.state, "*", "s2"));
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
    struct made (*const generators[])(struct draw *, const struct state *) = {deployment_random, stack_random,
                                                                              stack_file_random};
    for (uint64_t seed = 1; seed <= (more ? strtoull(more, NULL, 10) : 6); seed++) {
        struct rng rng;
        struct world w, twin;
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        struct buf bytes;
        rng_seed(&rng, seed);
        world_open(&w);
        world_open(&twin);
        twin.checked = false;
        for (int step = 0; step < 1500; step++) {
            const struct made command = generators[seed % 3](&draw, w.state);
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

/* ---- deployments that the leader runs ---- */

#define STEP(...)                                                                                                      \
    (&(Conclave__Log__DeploymentStep){PROTOBUF_C_MESSAGE_INIT(&conclave__log__deployment_step__descriptor),            \
                                      .has_marks = true, __VA_ARGS__})
#define ENTRY(index)                                                                                                   \
    .n_entries = 1, .entries = &(uint32_t) {                                                                           \
        index                                                                                                          \
    }

static uint8_t zeros[1 << 19];

static enum outcome_code submit(uint64_t number, size_t intent_bytes, size_t definition_bytes, bool more) {
    return DO(deployment_submit, .has_number = number != 0, .number = number, .role = (char *)"*",
              .source = (char *)"shop", .intent = {intent_bytes, zeros}, .services = 2,
              .has_definitions = definition_bytes != 0, .definitions = {definition_bytes, zeros}, .has_more = true,
              .more = more);
}

static const struct deployment_record *newest(void) {
    const struct deployment_record *last = NULL;
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(rig.w.state, d ? d->number : 0));)
        last = d;
    return last;
}

/* Returns a new deployment of two services that has reached this phase. */
static const struct deployment_record *submitted(enum deployment_phase phase) {
    assert_int_equal(submit(0, 1, 2, phase == DEPLOY_STAGING), OUTCOME_OK);
    assert_int_equal(DO(deployment_step, .deployment = newest()->number, .phase = phase), OUTCOME_OK);
    return newest();
}

static enum outcome_code step_take(Conclave__Log__DeploymentStep *step) {
    return user_apply(COMMAND_OF(deployment_step, step)->message);
}

static enum outcome_code stop_with(const char *name, Conclave__Log__DeploymentStep *step) {
    Conclave__Log__Command command = *COMMAND(service_stop, .name = (char *)name)->message;
    command.step = step;
    return user_apply(&command);
}

static bool has_parts(const struct deployment_record *d) {
    return deployment_part_next(rig.w.state, d->number, 0) != NULL;
}

static void the_phase_of_a_deployment_only_advances(void **unused) {
    (void)unused;
    const struct deployment_record *d = submitted(DEPLOY_STAGING);
    user = "eve";
    assert_int_equal(submit(d->number, 1, 2, false), OUTCOME_REFUSED);
    user = "ada";
    assert_int_equal(submit(d->number, 1, 2, false), OUTCOME_OK);
    assert_true(d->phase == DEPLOY_CHECKING && deployment_size(d) == 4);
    assert_int_equal(submit(d->number, 1, 2, false), OUTCOME_REFUSED);
    assert_int_equal(step_take(STEP(.deployment = d->number, .phase = DEPLOY_SWITCHING)), OUTCOME_OK);
    assert_true(has_parts(d));
    static const uint32_t refused[] = {DEPLOY_PREPARING, DEPLOY_RELEASING, DEPLOY_FAILED, DEPLOY_FAILED + 1};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_int_equal(step_take(STEP(.deployment = d->number, .phase = refused[i])), OUTCOME_REFUSED);
    assert_string_equal(stack_phase_name(rig.w.state, "*", "shop"), "switching");
    assert_int_equal(step_take(STEP(.deployment = d->number, .phase = DEPLOY_DONE)), OUTCOME_OK);
    assert_true(d->phase == DEPLOY_DONE && !has_parts(d));
    assert_null(stack_phase_name(rig.w.state, "*", "shop"));
    assert_int_equal(step_take(STEP(.deployment = d->number, .phase = DEPLOY_DONE)), OUTCOME_REFUSED);
}

static void a_stack_shows_its_latest_active_deployment(void **unused) {
    (void)unused;
    const struct deployment_record *first = submitted(DEPLOY_STOPPING), *second = submitted(DEPLOY_CHECKING);
    assert_ptr_equal(stack_active_deployment(rig.w.state, "*", "shop"), second);
    assert_null(stack_active_deployment(rig.w.state, "red", "shop"));
    assert_int_equal(DO(deployment_cancel, .deployment = second->number), OUTCOME_OK);
    assert_ptr_equal(stack_active_deployment(rig.w.state, "*", "shop"), first);
    assert_int_equal(DO(deployment_cancel, .deployment = first->number), OUTCOME_OK);
    assert_null(stack_active_deployment(rig.w.state, "*", "shop"));
}

static void a_change_and_its_step_are_recorded_together(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    const struct service *web = state_service_by_name(rig.w.state, "web");
    const struct deployment_record *d = submitted(DEPLOY_CHECKING);
    Conclave__Log__DeploymentStep *step =
        STEP(.deployment = d->number, .phase = DEPLOY_STOPPING, ENTRY(1), .marks = MARK_STOP_SENT);
    assert_int_equal(stop_with("none", step), OUTCOME_NOT_FOUND);
    assert_true(d->phase == DEPLOY_CHECKING && deployment_entry(d, 1).marks == 0);
    assert_int_equal(stop_with("web", STEP(.deployment = d->number, .phase = DEPLOY_STAGING)), OUTCOME_REFUSED);
    assert_int_equal(stop_with("web", STEP(.deployment = d->number, .phase = DEPLOY_STOPPING, ENTRY(2))),
                     OUTCOME_REFUSED);
    assert_false(web->stopped);
    assert_int_equal(stop_with("web", step), OUTCOME_OK);
    assert_true(web->stopped && d->phase == DEPLOY_STOPPING && deployment_entry(d, 0).marks == 0);
    assert_true(deployment_entry(d, 1).marks == MARK_STOP_SENT && deployment_entry(d, 1).revision == web->revision);
    step->entries[0] = 0; /* A command that changes nothing must also make progress. */
    assert_int_equal(stop_with("web", step), OUTCOME_OK);
    assert_int_equal(deployment_entry(d, 0).marks, MARK_STOP_SENT);
}

/* Puts "web" in place of "old". */
static enum outcome_code switch_with(uint64_t ticket, Conclave__Log__DeploymentStep *step) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Log__ServicePut one = CONCLAVE__LOG__SERVICE_PUT__INIT, *puts[] = {&one};
    Conclave__Log__Deployment d = CONCLAVE__LOG__DEPLOYMENT__INIT;
    char *old = (char *)"old";
    d.ticket = ticket;
    d.replaces = d.removes = &old;
    d.n_replaces = d.n_removes = 1;
    spec.command = (char *)"v2";
    spec.stack = one.source = (char *)"shop";
    spec.stack_service = one.name = (char *)"web";
    one.spec = &spec;
    one.deployment = &d;
    Conclave__Log__Command command = *COMMAND(service_put_all, .n_puts = 1, .puts = puts)->message;
    command.step = step;
    return user_apply(&command);
}

static void a_later_stop_keeps_a_deployment_from_starting_the_service(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    const struct service *web = state_service_by_name(rig.w.state, "web");
    const struct deployment_record *d = submitted(DEPLOY_CHECKING), *other = submitted(DEPLOY_CHECKING);
    assert_int_equal(stop_with("web", STEP(.deployment = d->number, .phase = DEPLOY_STOPPING, ENTRY(0))), OUTCOME_OK);
    assert_int_equal(stop_with("web", STEP(.deployment = other->number, .phase = DEPLOY_STOPPING)), OUTCOME_OK);
    assert_int_equal(deployment_entry(d, 0).revision, web->revision); /* The other one would start it too. */
    assert_int_equal(stop_with("web", NULL), OUTCOME_OK);
    assert_int_not_equal(deployment_entry(d, 0).revision, web->revision);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number), OUTCOME_OK);
    assert_int_equal(DO(deployment_cancel, .deployment = other->number), OUTCOME_OK);
    assert_int_equal(stop_with("web", NULL), OUTCOME_NO_CHANGE);
}

static void a_restart_by_a_deployment_belongs_to_its_revision(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    deploy("db", "v1", false);
    const struct deployment_record *d = submitted(DEPLOY_DEPLOYING);
    deployment.ticket = d->ticket;
    deployment.atomic = true;
    assert_int_equal(put("web", "v2"), OUTCOME_OK);
    const struct revision *own = stack_latest(shop());
    Conclave__Log__Command restart = *COMMAND(service_restart, .name = (char *)"db")->message;
    restart.step = STEP(.deployment = d->number, .phase = DEPLOY_DEPLOYING, ENTRY(0), .marks = MARK_ACTED);
    assert_int_equal(user_apply(&restart), OUTCOME_OK);
    assert_true(own->status == REVISION_DEPLOYING && revision_find(rig.w.state, own, "db").changed);
    restart.step = NULL;
    assert_int_equal(user_apply(&restart), OUTCOME_OK);
    assert_int_equal(own->status, REVISION_SUPERSEDED);
}

static void the_switch_puts_and_removes_in_one_command(void **unused) {
    (void)unused;
    const struct deployment_record *overtaken = submitted(DEPLOY_CHECKING);
    deploy("old", "v1", false);
    const struct service *old = state_service_by_name(rig.w.state, "old");
    Conclave__Log__DeploymentStep *step =
        STEP(.deployment = overtaken->number, .phase = DEPLOY_SWITCHING, ENTRY(0), .marks = MARK_SWITCHED);
    assert_int_equal(switch_with(overtaken->ticket, step), OUTCOME_REFUSED);
    assert_true(!old->removed && !overtaken->switched && !*wanted("web"));
    const struct deployment_record *d = submitted(DEPLOY_CHECKING);
    step->deployment = d->number;
    assert_int_equal(switch_with(d->ticket, step), OUTCOME_OK);
    assert_true(old->removed && old->ticket == d->ticket && d->switched && deployment_entry(d, 0).version == 1);
    const struct audit *last = NULL;
    for (const struct audit *entry = NULL; (entry = state_audit_after(rig.w.state, entry));)
        last = entry;
    assert_non_null(strstr(last->detail, "removed=old"));
    run(10000);
    assert_string_equal(wanted("web"), "v2");
    assert_int_equal(stack_latest(shop())->status, REVISION_DEPLOYED);
}

static void secret_stage(const char *author, const char *name, uint64_t ticket) {
    uint8_t bytes[SECRET_SEAL_BYTES + 4] = {1};
    user = author;
    assert_int_equal(DO(secret_set, .role = (char *)"*", .name = (char *)name, .version = 1, .kind = (char *)"secret",
                        .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes}, .has_ticket = true, .ticket = ticket),
                     OUTCOME_OK);
    user = "ada";
}

static bool has_secret(const char *name) {
    return state_secret(rig.w.state, "*", name, 0) != NULL;
}

static void a_failure_before_the_switch_drops_only_what_its_user_staged(void **unused) {
    (void)unused;
    const struct deployment_record *d = submitted(DEPLOY_STAGING), *other = submitted(DEPLOY_SWITCHING);
    assert_int_equal(submit(d->number, 1, 2, false), OUTCOME_OK);
    secret_stage("ada", "own", d->ticket);
    secret_stage("eve", "foreign", d->ticket);
    secret_stage("ada", "later", other->ticket);
    assert_int_equal(step_take(STEP(.deployment = d->number, .phase = DEPLOY_STOPPING, ENTRY(0),
                                    .marks = MARK_WAS_ACTIVE, .failure = (char *)"first")),
                     OUTCOME_OK);
    assert_true(d->phase == DEPLOY_RELEASING && d->failed_phase == DEPLOY_STOPPING);
    assert_true(!has_parts(d) && has_parts(other));
    assert_true(!has_secret("own") && has_secret("foreign") && has_secret("later"));
    assert_int_equal(step_take(STEP(.deployment = d->number, .phase = DEPLOY_DONE)), OUTCOME_OK);
    assert_int_equal(d->phase, DEPLOY_FAILED);
    assert_string_equal(d->failure, "first");
    assert_int_equal(
        step_take(STEP(.deployment = other->number, .phase = DEPLOY_DEPLOYING, .failure = (char *)"after the switch")),
        OUTCOME_OK);
    assert_true(other->phase == DEPLOY_FAILED && has_secret("later"));
}

static void a_cancellation_never_splits_the_switch(void **unused) {
    (void)unused;
    deploy("web", "v1", false);
    const struct deployment_record *d = submitted(DEPLOY_SNAPSHOTTING);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number, .has_if_unchanged = true, .if_unchanged = true),
                     OUTCOME_OK);
    assert_true(d->phase == DEPLOY_FAILED && !has_parts(d));
    assert_int_equal(DO(deployment_cancel, .deployment = d->number), OUTCOME_NO_CHANGE);
    assert_int_equal(stop_with("web", STEP(.deployment = d->number, .phase = DEPLOY_STOPPING)), OUTCOME_REFUSED);
    d = submitted(DEPLOY_STOPPING);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number, .has_if_unchanged = true, .if_unchanged = true),
                     OUTCOME_NO_CHANGE);
    assert_int_equal(
        step_take(STEP(.deployment = d->number, .phase = DEPLOY_SWITCHING, ENTRY(0), .marks = MARK_SWITCHED)),
        OUTCOME_OK);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number), OUTCOME_REFUSED);
    assert_int_equal(step_take(STEP(.deployment = d->number, .phase = DEPLOY_DEPLOYING)), OUTCOME_OK);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number), OUTCOME_OK);
    assert_true(d->phase == DEPLOY_FAILED && d->failed_phase == DEPLOY_DEPLOYING);
}

static void only_an_action_that_has_not_begun_is_skipped(void **unused) {
    (void)unused;
    const struct deployment_record *d = submitted(DEPLOY_STOPPING);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number, ENTRY(1)), OUTCOME_NO_CHANGE);
    Conclave__Log__DeploymentStep *step =
        STEP(.deployment = d->number, .phase = DEPLOY_DEPLOYING, ENTRY(0), .marks = MARK_ACTION_BEGUN);
    assert_int_equal(step_take(step), OUTCOME_OK);
    assert_int_equal(DO(deployment_cancel, .deployment = d->number, .n_entries = 3, .entries = (uint32_t[]){0, 1, 2}),
                     OUTCOME_OK);
    assert_int_equal(step_take(step), OUTCOME_OK);
    step->entries[0] = 1;
    assert_int_equal(step_take(step), OUTCOME_REFUSED);
    assert_true(d->phase == DEPLOY_DEPLOYING && deployment_entry(d, 1).marks == MARK_SKIPPED);
}

/* Returns how many such requests the user can send. With a number, they continue that deployment. */
static unsigned fill(const char *author, uint64_t number, size_t intent_bytes, size_t definition_bytes) {
    unsigned count = 0;
    user = author;
    rig.w.checked = false;
    while (count < 5000 && submit(number, intent_bytes, definition_bytes, true) == OUTCOME_OK)
        count++;
    return count;
}

static void all_cancel(void) {
    for (const struct deployment_record *d = NULL; (d = state_deployment_next(rig.w.state, d ? d->number : 0));)
        (void)DO(deployment_cancel, .deployment = d->number);
}

static void one_user_gets_a_quarter_of_the_deployments(void **unused) {
    (void)unused;
    assert_int_equal(fill("ada", 0, 1, 0), 256);
    assert_int_equal(fill("eve", 0, 1, 0), 192);
    assert_int_equal(fill("bob", 0, 1, 0), 144);
    assert_int_equal(fill("dee", 0, 1, 0), 108);
    assert_int_equal(fill("admin", 0, 1, 0), 81);
    assert_int_equal(fill("", 0, 1, 0), 243);
    all_cancel();
    user = "eve";
    const uint64_t watched = submitted(DEPLOY_DONE)->number;
    user = "ada";
    for (int i = 0; i < DEPLOYMENTS_MAX; i++)
        (void)submitted(DEPLOY_DONE);
    assert_non_null(state_deployment(rig.w.state, watched));
    user = "";
    const uint64_t number = submitted(DEPLOY_CHECKING)->number;
    for (int i = 0; i < DEPLOYMENTS_MAX; i++)
        (void)submitted(DEPLOY_DONE);
    assert_ptr_equal(state_deployment_next(rig.w.state, 0), state_deployment(rig.w.state, number));
    assert_int_equal(newest()->number - state_deployment_next(rig.w.state, number)->number, DEPLOYMENTS_MAX - 2);
    make_time(newest()->ended_ms + DEPLOYMENT_KEEP_MS, RIG_WALL_S * UINT64_C(1000));
    const struct deployment_record *last = submitted(DEPLOY_CHECKING);
    assert_ptr_equal(state_deployment_next(rig.w.state, number), last);
}

static void one_user_gets_a_quarter_of_the_staged_data(void **unused) {
    (void)unused;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_state_bytes = true;
    config.state_bytes = 64 * sizeof zeros;
    assert_int_equal(rig_apply(&rig, make_config(&config)), OUTCOME_OK);
    assert_int_equal(fill("ada", submitted(DEPLOY_STAGING)->number, sizeof zeros, 0),
                     DEPLOYMENT_INTENT_MAX / sizeof zeros - 1);
    all_cancel();
    assert_int_equal(fill("ada", 0, sizeof zeros, 0), DEPLOYMENTS_BYTES_MAX / 4 / sizeof zeros - 1);
    all_cancel();
    assert_int_equal(fill("ada", 0, 1, sizeof zeros), 16);
    assert_int_equal(fill("eve", 0, 1, sizeof zeros), 12);
    assert_in_range(fill("", 0, 1, sizeof zeros), 1, 35);
    assert_non_null(strstr(rig.w.outcome->reason, "all of state_bytes"));
    all_cancel();
    user = "ada";
    assert_int_equal(fill("ada", submitted(DEPLOY_STAGING)->number, 1, 2), 1023);
    user = "eve";
    assert_true(has_parts(submitted(DEPLOY_CHECKING)));
}

static void deployments_need_feature_level_6(void **unused) {
    (void)unused;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = DEPLOYMENTS_LEVEL - 1;
    rig_close(&rig);
    rig_open_with(&rig, make_leader_seeded(1, WORLD_CLUSTER, &config), 1, (struct make_amount){.cpus = 8, .mem = 8000});
    deploy("old", "v1", false);
    assert_int_equal(submit(0, 1, 2, false), OUTCOME_REFUSED);
    assert_int_equal(DO(deployment_cancel, .deployment = 1), OUTCOME_REFUSED);
    assert_int_equal(switch_with(deployment.ticket, NULL), OUTCOME_REFUSED);
    assert_int_equal(step_take(STEP(.deployment = 1, .phase = DEPLOY_DONE)), OUTCOME_REFUSED);
    assert_non_null(strstr(rig.w.outcome->reason, "level 6"));
    assert_int_equal(stop_with("old", STEP(.deployment = 1, .phase = DEPLOY_DONE)), OUTCOME_REFUSED);
    assert_non_null(strstr(rig.w.outcome->reason, "level 6"));
}

static void a_restore_fails_the_active_deployments(void **unused) {
    (void)unused;
    const struct deployment_record *done = submitted(DEPLOY_DONE), *staging = submitted(DEPLOY_STAGING);
    const struct deployment_record *stopping = submitted(DEPLOY_STOPPING), *cleaning = submitted(DEPLOY_CLEANING);
    assert_int_equal(
        step_take(STEP(.deployment = stopping->number, .phase = DEPLOY_STOPPING, ENTRY(0), .marks = MARK_WAS_ACTIVE)),
        OUTCOME_OK);
    secret_stage("ada", "own", staging->ticket);
    state_begin_incarnation(rig.w.state, state_incarnation(rig.w.state) + 1, rig.w.index);
    assert_true(done->phase == DEPLOY_DONE && staging->phase == DEPLOY_FAILED && cleaning->phase == DEPLOY_FAILED);
    assert_true(stopping->phase == DEPLOY_RELEASING && !has_parts(stopping) && !has_secret("own"));
    assert_null(deployments_fault(rig.w.state));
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
        TEST(removed_stacks_are_forgotten_in_order_after_the_clock_is_set_back),
        TEST(a_version_that_is_saved_during_a_snapshot_stays_out_of_it),
        TEST(the_phase_of_a_deployment_only_advances),
        TEST(a_stack_shows_its_latest_active_deployment),
        TEST(a_change_and_its_step_are_recorded_together),
        TEST(a_later_stop_keeps_a_deployment_from_starting_the_service),
        TEST(a_restart_by_a_deployment_belongs_to_its_revision),
        TEST(the_switch_puts_and_removes_in_one_command),
        TEST(a_failure_before_the_switch_drops_only_what_its_user_staged),
        TEST(a_cancellation_never_splits_the_switch),
        TEST(only_an_action_that_has_not_begun_is_skipped),
        TEST(one_user_gets_a_quarter_of_the_deployments),
        TEST(one_user_gets_a_quarter_of_the_staged_data),
        TEST(deployments_need_feature_level_6),
        TEST(a_restore_fails_the_active_deployments),
        cmocka_unit_test(random_histories_keep_the_invariants_across_snapshots),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
