/* SPDX-License-Identifier: Apache-2.0
 * When an attempt has an identity (scheduler/state/batches/identity.h), and which agents may run it. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "batch_random.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/command.h"
#include "state_world.h"

#define DO(...) world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))
#define ADA     ((char *)"ada")

static struct world w;
static uint8_t hash[16];

static enum outcome_code user_add(void) {
    return DO(principal_add, .name = ADA, .kind = (char *)"person", .rights = (char *)"admin",
              .secret_hash = {sizeof hash, hash});
}

static int begin(void **unused) {
    (void)unused;
    make_time(1000, 1000);
    world_start(&w);
    return world_agent(&w, 1) != 1 || user_add() != OUTCOME_OK;
}

static int finish(void **unused) {
    (void)unused;
    if (state_check(w.state, &w.err)) fail_msg("%s", w.err.text);
    world_close(&w);
    return 0;
}

/* Returns NULL if the batch is refused. */
static const struct batch *put_as(const char *owner, const char *role, const char *identity, const char *by_job) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Batches__Terms terms = CONCLAVE__BATCHES__TERMS__INIT;
    uint8_t sealed[60] = {1};
    spec.command = (char *)"true";
    spec.resources = (char *)"cpus:0.001;mem:1";
    terms.spec = &spec;
    (void)DO(batch_put, .terms = &terms, .owner = (char *)owner, .role = (char *)role, .identity = (char *)identity,
             .by_job = (char *)by_job, .has_environment = true, .environment = {sizeof sealed, sealed});
    return state_batch(w.state, w.outcome->batch);
}

static const struct task *attempt_start(const struct batch *batch) {
    assert_non_null(batch);
    const struct make_start start = {0, batch_cell(batch, 0).attempts + 1, 1, 0};
    assert_int_equal(world_apply(&w, make_batch_launch(batch, &start, 1)), OUTCOME_OK);
    return batch_task_at(w.state, batch, 0);
}

static const struct task *run(const char *identity, const struct task *parent) {
    return attempt_start(put_as(ADA, "lab", identity, parent ? parent->id : NULL));
}

static void end(const struct task *task, uint32_t state) {
    assert_int_equal(world_apply(&w, make_batch_end(w.state, task, state, 1, -1)), OUTCOME_OK);
}

static enum job_identity identity_of(const char *task_id) {
    return job_identity_now(w.state, job_attempt_find(w.state, task_id));
}

static void an_identity_lasts_through_the_grace_period_and_no_longer(void **unused) {
    (void)unused;
    const struct task *task = run("job", NULL);
    assert_int_equal(DO(task_evict, .n_tasks = 1, .tasks = &(uint64_t){task->number}), OUTCOME_OK);
    assert_int_equal(identity_of("batch-1.1.1"), JOB_IDENTITY_JOB);
    end(task, TASK_KILLED);
    (void)attempt_start(state_batch(w.state, 1));
    assert_int_equal(identity_of("batch-1.1.1"), JOB_IDENTITY_NONE);
    assert_int_equal(identity_of("batch-1.1.2"), JOB_IDENTITY_JOB);
    assert_int_equal(identity_of(run(NULL, NULL)->id), JOB_IDENTITY_NONE);
}

static void a_revocation_ends_it_and_a_rotation_does_not(void **unused) {
    (void)unused;
    const struct task *task = run("submit", NULL);
    (void)DO(principal_secret, .name = ADA, .secret_hash = {sizeof hash, hash}, .has_keep_old_ms = true,
             .keep_old_ms = 1);
    assert_int_equal(identity_of(task->id), JOB_IDENTITY_SUBMIT);
    (void)DO(principal_secret, .name = ADA, .secret_hash = {sizeof hash, hash});
    assert_int_equal(identity_of(task->id), JOB_IDENTITY_NONE);
    task = run("submit", NULL);
    assert_int_equal(identity_of(task->id), JOB_IDENTITY_SUBMIT);
    assert_int_equal(DO(principal_remove, .name = ADA), OUTCOME_OK);
    assert_int_equal(user_add(), OUTCOME_OK);
    assert_int_equal(identity_of(task->id), JOB_IDENTITY_NONE);
}

static void a_descendant_submits_only_while_all_its_ancestors_do(void **unused) {
    (void)unused;
    const struct task *line[JOB_ANCESTORS_MAX + 2] = {run("submit", NULL)};
    for (size_t i = 1; i <= JOB_ANCESTORS_MAX + 1; i++)
        line[i] = run("submit", line[i - 1]);
    assert_int_equal(identity_of(line[JOB_ANCESTORS_MAX]->id), JOB_IDENTITY_SUBMIT);
    assert_int_equal(identity_of(line[JOB_ANCESTORS_MAX + 1]->id), JOB_IDENTITY_JOB);
    end(line[1], TASK_FAILED);
    assert_int_equal(identity_of(line[0]->id), JOB_IDENTITY_SUBMIT);
    assert_int_equal(identity_of(line[3]->id), JOB_IDENTITY_JOB);
}

static void apply_refuses_what_a_job_may_not_submit(void **unused) {
    (void)unused;
    const struct task *task = run("submit", NULL);
    assert_null(put_as(ADA, "lab", NULL, run("job", NULL)->id));
    assert_null(put_as(ADA, "shop", NULL, task->id));
    assert_null(put_as("bob", "lab", NULL, task->id));
    assert_null(put_as(ADA, "lab", "none", NULL));
    assert_int_equal(put_as(ADA, "lab", NULL, task->id)->parent, 1);
    end(task, TASK_FAILED);
    assert_null(put_as(ADA, "lab", NULL, "batch-1.1.1"));
}

static void an_old_agent_gets_no_task_with_an_identity(void **unused) {
    (void)unused;
    struct agent agent = *state_agent(w.state, 1);
    agent.capabilities = ~(uint64_t)CAPABILITY_GIVES_IDENTITY;
    assert_int_equal(placement_batch_beside(w.state, put_as(ADA, "lab", NULL, NULL), &agent, 0).misfit, MISFIT_NONE);
    assert_int_equal(placement_batch_beside(w.state, put_as(ADA, "lab", "job", NULL), &agent, 0).misfit,
                     MISFIT_TOO_OLD);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_identity_lasts_through_the_grace_period_and_no_longer, begin, finish),
        cmocka_unit_test_setup_teardown(a_revocation_ends_it_and_a_rotation_does_not, begin, finish),
        cmocka_unit_test_setup_teardown(a_descendant_submits_only_while_all_its_ancestors_do, begin, finish),
        cmocka_unit_test_setup_teardown(apply_refuses_what_a_job_may_not_submit, begin, finish),
        cmocka_unit_test_setup_teardown(an_old_agent_gets_no_task_with_an_identity, begin, finish),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
