/* SPDX-License-Identifier: Apache-2.0
 * What the API says about services in states that a cluster is slow to reach. Answers must fit catalog.proto. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "conclave/catalog.pb-c.h"
#include "scheduler/reader/answer.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/services/needs.h"
#include "scheduler/state/services/service_steps.h"
#include "services/body/compose.h"
#include "state_world.h"
#include "wire/json.h"

#define APPLY(...)                                                                                                     \
    assert_int_equal(world_apply(&world, make_packed((Conclave__Log__Command *)COMMAND(__VA_ARGS__)->message)),        \
                     OUTCOME_OK)

static struct world world;
static struct soft soft;
static struct view view;
static struct arena arena;

static int setup(void **state) {
    (void)state;
    world_start(&world);
    arena_init(&arena, 64u << 20);
    soft = (struct soft){.cluster_ms = 1000, .wall_ms = 1000};
    view = (struct view){.state = world.state, .soft = &soft};
    return 0;
}

static int teardown(void **state) {
    (void)state;
    arena_done(&arena);
    world_close(&world);
    return 0;
}

/* Makes a service with all its slots. */
static const struct service *put(const char *name, const char *yaml) {
    struct compose_service s;
    Conclave__Log__Step grow = CONCLAVE__LOG__STEP__INIT, *steps = &grow;
    grow.what = (char *)step_name(STEP_grow);
    if (compose_body_read(yaml, strlen(yaml), &arena, &s, &world.err)) fail_msg("%s", world.err.text);
    APPLY(service_put, .name = (char *)name, .spec = s.spec, .has_count = s.has_count, .count = s.count);
    const struct service *service = state_service_by_name(world.state, name);
    while (service->slot_count < service->count)
        APPLY(service_step, .name = service->name, .revision = service->revision, .n_steps = 1, .steps = &steps);
    return service;
}

static const void *answer(const struct question *q, const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = NULL;
    struct buf text;
    buf_init(&text, 1u << 20);
    answer_write(q, &view, &text);
    if (json_parse_exact(type, text.data, text.len, &arena, &message, &world.err)) fail_msg("%s", world.err.text);
    buf_done(&text);
    return message;
}

static const Conclave__Catalog__Services *list(void) {
    return answer(&(struct question){.kind = QUESTION_SERVICES, .limit = 10, .copies = true},
                  &conclave__catalog__services__descriptor);
}

static void assert_says(bool trouble, const char *part) {
    const Conclave__Catalog__Service *row = list()->services[0];
    if (!strstr(row->reason, part) || row->trouble != trouble) fail_msg("%d: %s", row->trouble, row->reason);
}

static void the_reason_follows_the_machines(void **state) {
    (void)state;
    put("web", "{command: x, deploy: {resources: {reservations: {cpus: '7.5'}}}}");
    assert_says(true, "the cluster has no machine");
    uint32_t framework = world_framework(&world, 1000, 0);
    world_task(&world, framework, world_agent(&world, 1), "a");
    world_task(&world, framework, world_agent(&world, 2), "b");
    assert_says(true, "1 copy cannot be placed: 2 machines, such as ");
    world_agent(&world, 3);
    assert_says(false, "1 copy is starting.");
    const Conclave__Catalog__Why *why =
        answer(&(struct question){.kind = QUESTION_WHY, .service = "web", .offset = 2, .limit = 5},
               &conclave__catalog__why__descriptor);
    assert_true(why->fit == 1 && why->n_machines == 1 && why->n_misfits == 1);
    assert_string_equal(why->machines[0]->kind, "fits");
    assert_string_equal(why->misfits[0]->text, "It does not have enough free cpus: it has 7, and a copy needs 7.5.");
    soft.current = true; /* a leader to which no agent has a link */
    assert_says(true, "cannot start tasks now (see conclave status)");
}

static void an_answer_judges_a_bounded_number_of_machines(void **state) {
    struct diagnosis first, second;
    int64_t budget = 1;
    (void)state;
    world_agent(&world, 1);
    const struct service *web = put("web", "{command: x, deploy: {resources: {reservations: {cpus: '9'}}}}");
    diagnose(&view, web, &budget, &first);
    diagnose(&view, web, &budget, &second);
    assert_true(first.misfits && !second.misfits && second.health.trouble);
    diagnosis_done(&first);
    diagnosis_done(&second);
}

static void a_job_names_overdue_missed_and_skipped_runs(void **state) {
    (void)state;
    world_agent(&world, 1);
    const struct service *job = put("job", "{command: x, x-schedule: {cron: '* * * * *', overlap: skip}}");
#define RUN(...) APPLY(job_run, .name = job->name, .revision = job->revision, .due = job->next_due, __VA_ARGS__)
    RUN(.due_after = 1, .next_due = 60);
    assert_string_equal(list()->services[0]->status, "scheduled");
    soft.wall_ms = 245000;
    assert_says(true, "A run is overdue for 3 min");
    RUN(.due_after = 240, .next_due = 300, .label = (char *)"a", .has_late = 1, .late = 1, .has_missed = 1,
        .missed = 3);
    assert_says(false, "3 runs were missed before the run a.");
    RUN(.due_after = 300, .next_due = UINT64_MAX, .label = (char *)"b");
    assert_says(true, "The run b was skipped");
    assert_false(list()->services[0]->has_next_due_wall_ms);
    const Conclave__Catalog__Run *run = list()->copies[1]->run;
    assert_true(run->late && run->missed_from_wall_ms == 60000 && run->due_wall_ms == 240000);
}

static void long_answers_leave_the_state_thread(void **state) {
    (void)state;
    put("big", "{command: x, deploy: {replicas: 500}}");
    put("small", "{command: x}");
#define IS_SHORT(...) question_is_short(&(struct question){.limit = 1000, __VA_ARGS__}, world.state)
    assert_true(IS_SHORT(.kind = QUESTION_SERVICES));
    assert_true(IS_SHORT(.kind = QUESTION_ENDPOINTS, .service = "small"));
    assert_false(IS_SHORT(.kind = QUESTION_ENDPOINTS, .service = "big"));
    assert_false(IS_SHORT(.kind = QUESTION_SERVICES, .copies = true));
    assert_false(IS_SHORT(.kind = QUESTION_APPS));
    assert_false(question_same(&(struct question){.service = "big"}, &(struct question){.service = "small"}));
}

static void a_service_may_be_gone_when_the_reader_answers(void **state) {
    (void)state;
    const Conclave__Catalog__Services *one =
        answer(&(struct question){.kind = QUESTION_SERVICE, .service = "x"}, &conclave__catalog__services__descriptor);
    const Conclave__Catalog__Why *why =
        answer(&(struct question){.kind = QUESTION_WHY, .service = "x"}, &conclave__catalog__why__descriptor);
    const Conclave__Catalog__Endpoints *at = answer(&(struct question){.kind = QUESTION_ENDPOINTS, .service = "x"},
                                                    &conclave__catalog__endpoints__descriptor);
    assert_true(one->n_services == 0 && !why->service && at->n_endpoints == 0);
}

/* Each service needs the two before it, so a search without a cache would never end. */
static void an_outage_is_found_behind_many_dependencies(void **state) {
    (void)state;
    struct needs needs = {0};
    char name[16], json[100];
    world.checked = false;
    const struct service *db = put("s0", "{command: x}"), *last = put("s1", "{command: x, deploy: {replicas: 0}}");
    for (unsigned i = 2; i < 200; i++) {
        (void)snprintf(name, sizeof name, "s%u", i);
        (void)snprintf(json, sizeof json,
                       "{\"command\":\"x\",\"depends_on\":[{\"service\":\"s%u\"},{\"service\":\"s%u\"}]}", i - 1,
                       i - 2);
        ProtobufCMessage *spec;
        assert_int_equal(
            json_parse(&conclave__services__spec__descriptor, (uint8_t *)json, strlen(json), &arena, &spec, NULL), 0);
        APPLY(service_put, .name = name, .spec = (Conclave__Services__Spec *)spec, .has_count = true, .count = 0);
        last = state_service_by_name(world.state, name);
    }
    view.needs = &needs;
    assert_null(needs_outage(&view, last));
    needs_done(&needs);
    needs = (struct needs){0};
    soft.wall_ms = db->changed_wall_ms + 3600000;
    assert_ptr_equal(needs_outage(&view, last), db);
    needs_done(&needs);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_reason_follows_the_machines, setup, teardown),
        cmocka_unit_test_setup_teardown(an_answer_judges_a_bounded_number_of_machines, setup, teardown),
        cmocka_unit_test_setup_teardown(a_job_names_overdue_missed_and_skipped_runs, setup, teardown),
        cmocka_unit_test_setup_teardown(long_answers_leave_the_state_thread, setup, teardown),
        cmocka_unit_test_setup_teardown(a_service_may_be_gone_when_the_reader_answers, setup, teardown),
        cmocka_unit_test_setup_teardown(an_outage_is_found_behind_many_dependencies, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
