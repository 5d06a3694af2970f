/* SPDX-License-Identifier: Apache-2.0
 * Events: which ones a command has, and that a reader gets each once or is told of the gap. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "batch_random.h"
#include "net/http.h"
#include "scheduler/events/cursor.h"
#include "scheduler/events/watch.h"
#include "scheduler/state/services/services.h"
#include "service_random.h"
#include "stack_random.h"
#include "state_world.h"

/* ---- the events of commands ---- */

#define TOLD_MAX 32

struct told { /* what a reader knows of a service from its events alone */
    char name[64];
    uint64_t count, version;
    bool stopped, removed, changing;
};

struct watched {
    struct world w;
    struct command_batch *batch;
    struct event_watch watch;
    struct buf lines; /* of the last command, with a terminator */
    uint64_t counts[EVENT_TYPE_COUNT];
    struct told services[TOLD_MAX];
};

static struct told *told_of(struct watched *m, const char *name) {
    struct told *told = m->services;
    while (*told->name && strcmp(told->name, name) != 0)
        assert_true(++told < m->services + TOLD_MAX);
    (void)snprintf(told->name, sizeof told->name, "%s", name);
    return told;
}

static uint64_t number_behind(const struct cluster_event *event, const char *word) {
    const char *at = strstr(event->texts[EVENT_DETAIL], word);
    return at ? strtoull(at + strlen(word), NULL, 10) : 0;
}

static void told_follow(struct told *told, const struct cluster_event *event) {
    enum cluster_event_type type = event->type;
    if (type == EVENT_service_created) {
        told->count = number_behind(event, "with ");
        told->version = 1;
        told->stopped = told->removed = false;
    }
    assert_true(told->version > 0); /* also a copy names a service that was created */
    if (type == EVENT_service_scaled) told->count = number_behind(event, "to ");
    if (type == EVENT_service_updated || type == EVENT_service_rolled_back || type == EVENT_service_same_build) {
        told->version = number_behind(event, "version ");
        told->changing = true;
    }
    if (type == EVENT_service_stopped || type == EVENT_service_removed) told->stopped = true;
    if (type == EVENT_service_started) told->stopped = false;
    if (type == EVENT_service_removed) told->removed = true;
    if (type == EVENT_service_update_done || told->stopped) told->changing = false;
}

static void told_check(struct watched *m) {
    for (const struct service *s = NULL; (s = state_service_next(m->w.state, s ? s->number : 0));) {
        const struct told *told = told_of(m, s->name);
        assert_int_equal(told->count, s->count);
        assert_int_equal(told->version, state_version(m->w.state, s->version)->ordinal);
        assert_int_equal(told->stopped, s->stopped);
        assert_int_equal(told->removed, s->removed);
        assert_int_equal(told->changing, s->phase != SERVICE_STEADY);
    }
}

static void on_event(void *ctx, const struct cluster_event *event) {
    struct watched *m = ctx;
    m->counts[event->type]++;
    if (event->texts[EVENT_SERVICE]) told_follow(told_of(m, event->texts[EVENT_SERVICE]), event);
    event_write(event, &m->lines);
}

static void watched_open(struct watched *m) {
    *m = (struct watched){.batch = command_batch_new(), .watch = {.on_event = on_event, .ctx = m}};
    buf_init(&m->lines, 1u << 24);
    world_start(&m->w);
}

static void watched_close(struct watched *m) {
    world_close(&m->w);
    command_batch_free(m->batch);
    buf_done(&m->lines);
}

static const char *events_of(struct watched *m, struct made made) {
    struct world *w = &m->w;
    buf_clear(&m->lines);
    command_batch_clear(m->batch);
    if (state_admit(w->state, m->batch, made.data, made.len, &w->err) != 0) return "";
    const struct command *command = command_batch_next(m->batch);
    event_watch_before(&m->watch, w->state, command->message);
    assert_int_equal(state_apply(w->state, ++w->index, 0, command, w->outcome, &w->effects, &w->err), 0);
    event_watch_after(&m->watch, w->state, w->index, 0, command->message, w->outcome);
    assert_int_equal(buf_append_byte(&m->lines, 0), 0);
    return (const char *)m->lines.data;
}

static void has(const char *lines, const char *part) {
    if (!strstr(lines, part)) fail_msg("%s is not in %.2000s", part, lines);
}

static void a_lost_agent_comes_first_and_then_its_tasks(void **unused) {
    (void)unused;
    struct watched m;
    watched_open(&m);
    uint32_t framework = world_framework(&m.w, 0, CAP_PARTITION_AWARE), agent = world_agent(&m.w, 1);
    has(events_of(&m, make_accept(framework, agent, "a", (struct make_amount){.cpus = 1})),
        "{\"id\":\"4.0.0\",\"type\":\"task_launched\"");
    world_running(&m.w, framework, agent, "b");
    uint64_t since = state_agent(m.w.state, agent)->since;
    const char *lines = events_of(&m, make_unreachable(agent, since));
    has(lines, "\"8.0.0\",\"type\":\"agent_unreachable\",\"level\":\"warning\"");
    has(lines, "\"8.0.2\",\"type\":\"task_unreachable\",\"level\":\"warning\",\"time_ms\":1000,\"term\":1,\"leader\":1,"
               "\"task\":\"b\"");
    assert_string_equal(events_of(&m, make_unreachable(agent, since)), "");
    has(events_of(&m, make_kill(framework, "b", -1)), "task_kill_requested");
    assert_string_equal(events_of(&m, make_kill(framework, "b", 5)), "");
    has(events_of(&m, make_gone(agent)), "is lost: Agent was marked gone.\"");
    watched_close(&m);
}

#define EVENTS_OF(m, ...) events_of(m, make_packed(COMMAND(__VA_ARGS__)->message))

static const struct batch *batch_put(struct watched *m, uint32_t count) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Batches__Indices range = CONCLAVE__BATCHES__INDICES__INIT, *ranges = &range;
    Conclave__Batches__Terms terms = CONCLAVE__BATCHES__TERMS__INIT;
    spec.command = (char *)"true";
    range.last = count - 1;
    terms.spec = &spec;
    terms.array = &ranges;
    terms.n_array = 1;
    (void)world_agent(&m->w, 1);
    has(EVENTS_OF(m, batch_put, .terms = &terms, .name = (char *)"a"), "Batch 1 was submitted: a, with ");
    return state_batch(m->w.state, 1);
}

static const char *batch_starts(struct watched *m, const struct batch *b, uint32_t place) {
    return events_of(m, make_batch_launch(b, &(struct make_start){place, batch_cell(b, place).attempts + 1, 1, 0}, 1));
}

static const char *batch_ends(struct watched *m, const struct batch *b, uint32_t place, uint32_t end) {
    const struct task *task = batch_task_at(m->w.state, b, place);
    return events_of(m, make_batch_end(m->w.state, task, end, end != TASK_FINISHED, -1));
}

static const char *batch_changes(struct watched *m, const char *what) {
    return EVENTS_OF(m, batch_change, .batch = 1, .what = (char *)what);
}

static void a_batch_tells_each_change_of_its_phase_once(void **unused) {
    (void)unused;
    struct watched m;
    watched_open(&m);
    const struct batch *b = batch_put(&m, 1);
    has(batch_changes(&m, "hold"), "batch_held");
    has(batch_changes(&m, "release"), "batch_released");
    assert_string_equal(batch_changes(&m, "release"), "");
    has(batch_starts(&m, b, 0), "\"batch\":\"1\",\"state\":\"TASK_STAGING\"");
    has(batch_ends(&m, b, 0, TASK_FAILED), "Batch 1 failed: 1 of 1 task failed.");
    has(EVENTS_OF(&m, batch_change, .batch = 1, .what = (char *)"update", .has_time_limit_ms = true,
                  .time_limit_ms = 90000),
        "Batch 1 was updated: time limit 90 s, concurrency limit none");
    has(batch_changes(&m, "retry"), "batch_retried");
    (void)batch_starts(&m, b, 0);
    has(batch_changes(&m, "cancel"), "batch_cancelling");
    has(batch_ends(&m, b, 0, TASK_KILLED), "Batch 1 was cancelled: 0 of 1 task done.");
    has(batch_changes(&m, "remove"), "Batch 1 was removed.");
    for (unsigned type = EVENT_batch_submitted; type <= EVENT_batch_removed; type++)
        assert_int_equal(m.counts[type], type != EVENT_batch_succeeded);
    watched_close(&m);
}

static void a_large_batch_tells_only_its_first_failures_and_no_id_depends_on_that(void **unused) {
    (void)unused;
    enum { COUNT = 2 * EVENT_BATCH_TASKS };
    struct event_id last[2];
    for (unsigned every = 0; every < 2; every++) {
        struct watched m;
        watched_open(&m);
        m.watch.every_task = every;
        const struct batch *b = batch_put(&m, COUNT);
        for (uint32_t place = 0; place < COUNT; place++) {
            (void)batch_starts(&m, b, place);
            (void)batch_ends(&m, b, place, place % 2 ? TASK_FAILED : TASK_FINISHED);
        }
        assert_int_equal(m.counts[EVENT_task_launched] + m.counts[EVENT_task_finished], every ? COUNT * 3 / 2 : 0);
        assert_int_equal(m.counts[EVENT_task_failed], every ? COUNT / 2 : EVENT_BATCH_WARNINGS);
        assert_int_equal(m.counts[EVENT_batch_failed], 1);
        last[every] = m.watch.next.id;
        watched_close(&m);
    }
    assert_int_equal(last[0].k, last[1].k);
}

static void a_revocation_tells_of_every_agent_with_the_certificate(void **unused) {
    (void)unused;
    struct watched m;
    Conclave__Log__Resources resources = CONCLAVE__LOG__RESOURCES__INIT;
    watched_open(&m);
    for (uint8_t n = 1; n <= 3; n++) {
        uint8_t uuid[16] = {n};
        char *certificate = n < 3 ? "conclave://c/agent/a" : "conclave://c/agent/b";
        events_of(&m, make_packed(COMMAND(agent_register, .uuid = {16, uuid}, .hostname = "h", .http = "h:5051",
                                          .resources = &resources, .version = "1", .certificate = certificate)
                                      ->message));
    }
    events_of(&m, make_packed(COMMAND(agent_revoke, .agent_id = state_agent(m.w.state, 1)->id)->message));
    assert_int_equal(m.counts[EVENT_agent_gone], 2);
    watched_close(&m);
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void events_tell_the_state_and_are_the_same_after_a_snapshot(void **unused) {
    (void)unused;
    struct watched a, b;
    struct rng rng;
    struct draw draw = {.below = below, .ctx = &rng};
    struct state_counts counts;
    rng_seed(&rng, 7);
    watched_open(&a);
    watched_open(&b);
    for (unsigned i = 1; i <= 104000; i++) {
        struct made made = (i <= 100000 ? service_random : stack_random)(&draw, a.w.state);
        assert_string_equal(events_of(&a, made), events_of(&b, made));
        told_check(&a);
        if (i % 500) continue;
        buf_clear(&b.lines);
        assert_int_equal(state_snapshot(a.w.state, &b.lines), 0);
        assert_int_equal(state_restore(b.w.state, b.lines.data, b.lines.len, &b.w.err), 0);
    }
    state_counts(a.w.state, &counts);
    for (enum cluster_event_type type = EVENT_service_created; type <= EVENT_job_cancelled; type++)
        if (a.counts[type] == 0) fail_msg("never %s", event_type_name(type));
    assert_true(counts.tasks_ever[TASK_FINISHED] > 0);
    assert_int_equal(a.counts[EVENT_task_finished], counts.tasks_ever[TASK_FINISHED]);
    assert_int_equal(a.counts[EVENT_task_killed], counts.tasks_ever[TASK_KILLED]);
    assert_int_equal(a.counts[EVENT_task_unreachable], counts.tasks_ever[TASK_UNREACHABLE]);
    watched_close(&a);
    watched_close(&b);
}

/* ---- reading ---- */

struct reading {
    struct event_ring ring;
    struct event_cursor cursor;
    struct buf lines;
    unsigned steps;
};

static int reading_open(void **state) {
    struct reading *r = *state = calloc(1, sizeof *r);
    if (!r) return -1;
    event_ring_init(&r->ring, 1u << 20);
    buf_init(&r->lines, 1u << 24);
    return 0;
}

static int reading_close(void **state) {
    struct reading *r = *state;
    event_ring_done(&r->ring);
    buf_done(&r->lines);
    free(r);
    return 0;
}

/* Entry N has two events of task tN. */
static void fill(struct reading *r, uint64_t last) {
    char task[24];
    for (uint64_t index = r->ring.newest.index + 1; index <= last; index++) {
        (void)snprintf(task, sizeof task, "t%u", (unsigned)index);
        for (uint32_t k = 0; k < 2; k++)
            event_ring_add(&r->ring, &(struct cluster_event){.id = {index, 0, k},
                                                             .type = k ? EVENT_task_failed : EVENT_task_running,
                                                             .texts = {task}});
        event_ring_reach(&r->ring, index);
    }
}

/* Returns the next lines in short: the id of an event, and TYPE@POSITION of any other line. */
static const char *more(struct reading *r) {
    struct buf step;
    buf_init(&step, EVENT_STEP_BYTES + 1024);
    buf_clear(&r->lines);
    for (bool go_on = true; go_on; r->steps++) {
        char type[16], id[EVENT_ID_BYTES];
        buf_clear(&step);
        go_on = event_cursor_step(&r->cursor, &r->ring, &step) == EVENT_STEP_MORE;
        assert_int_equal(buf_append_byte(&step, 0), 0);
        for (char *rest = (char *)step.data, *line; *(line = strsep(&rest, "\n"));) {
            if (sscanf(line, "{\"type\":\"%15[a-z]\",\"position\":\"%47[0-9.]", type, id) == 2)
                (void)buf_printf(&r->lines, "%s@", type);
            else
                assert_int_equal(sscanf(line, "{\"id\":\"%47[0-9.]", id), 1);
            (void)buf_printf(&r->lines, "%s ", id);
        }
    }
    buf_done(&step);
    assert_int_equal(buf_append_byte(&r->lines, 0), 0);
    return (const char *)r->lines.data;
}

static const char *ask(struct reading *r, const char *text) {
    struct event_query query;
    assert_int_equal(event_query_parse(text, http_query_get, &query, NULL), 0);
    event_cursor_init(&r->cursor, &query, &r->ring, 1, 5);
    r->steps = 0;
    return more(r);
}

static void a_reader_goes_on_behind_its_id_and_waits_for_a_master_that_is_behind(void **state) {
    struct reading *r = *state;
    fill(r, 3);
    assert_string_equal(ask(r, ""), "start@3 ");
    assert_string_equal(ask(r, "after=2.0.0&incarnation=5"), "start@2.0.0 2.0.1 3.0.0 3.0.1 ");
    assert_string_equal(ask(r, "after=5.0.0"), "start@5.0.0 ");
    fill(r, 4);
    assert_string_equal(more(r), "");
    fill(r, 6);
    assert_string_equal(more(r), "5.0.1 6.0.0 6.0.1 ");
}

static void the_last_events_are_found_in_bounded_steps(void **state) {
    struct reading *r = *state;
    fill(r, 8000);
    assert_string_equal(ask(r, "last=3&follow=0"), "start@7999.0.0 7999.0.1 8000.0.0 8000.0.1 end@8000 ");
    assert_string_equal(ask(r, "last=2&follow=0&before=9.0.1&level=warning"), "start@7.0.0 7.0.1 8.0.1 end@9.0.0 ");
    assert_string_equal(ask(r, "follow=0&type=agent"), "start@8000 end@8000 ");
    assert_string_equal(ask(r, "follow=0&task=t1"), "start@0 1.0.0 1.0.1 end@8000 ");
    assert_true(r->steps >= 2 * 16000 / EVENT_STEP_LOOKS);
}

static void a_gap_is_always_told(void **state) {
    struct reading *r = *state;
    fill(r, 3);
    assert_string_equal(ask(r, "after=2&incarnation=4"), "start@2 reset@3 ");
    fill(r, 20000); /* the ring overtakes the reader */
    assert_string_equal(more(r), "reset@20000 ");
    fill(r, 20001);
    assert_string_equal(more(r), "20001.0.0 20001.0.1 ");
    event_ring_restart(&r->ring, 30000);
    assert_string_equal(more(r), "reset@30000 ");
}

static void a_full_ring_has_every_event_behind_its_oldest_position(void **state) {
    struct reading *r = *state;
    char text[EVENT_ID_BYTES];
    fill(r, 30000);
    struct event_id id = r->ring.oldest;
    assert_in_range(id.index, 20000, 23000);
    const char *at = ask(r, "after=0&follow=0") + strlen("start@0 reset@");
    for (; id.index <= 30000; id = (struct event_id){id.index + id.k, 0, !id.k}) {
        size_t len = strlen(event_id_text(id, text));
        assert_memory_equal(at, text, len);
        at += len + 1;
    }
    assert_string_equal(at, "end@30000 ");
}

static void a_wrong_query_names_its_parameter(void **unused) {
    (void)unused;
    static const char *const wrong[] = {
        "after=",     "after=1.",       "after=1.2.3.4", "after=-1", "after=1.4294967296",
        "last=10001", "last=1&after=2", "before=3",      "follow=2", "task=%00",
        "type=tusk",  "level=x",        "incarnation=x"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct event_query query;
        struct err err;
        assert_int_equal(event_query_parse(wrong[i], http_query_get, &query, &err), ERR_INVALID);
        assert_memory_equal(err.text, wrong[i], strcspn(wrong[i], "="));
    }
}

#define READING(test) cmocka_unit_test_setup_teardown(test, reading_open, reading_close)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lost_agent_comes_first_and_then_its_tasks),
        cmocka_unit_test(a_batch_tells_each_change_of_its_phase_once),
        cmocka_unit_test(a_large_batch_tells_only_its_first_failures_and_no_id_depends_on_that),
        cmocka_unit_test(a_revocation_tells_of_every_agent_with_the_certificate),
        cmocka_unit_test(events_tell_the_state_and_are_the_same_after_a_snapshot),
        READING(a_reader_goes_on_behind_its_id_and_waits_for_a_master_that_is_behind),
        READING(the_last_events_are_found_in_bounded_steps),
        READING(a_gap_is_always_told),
        READING(a_full_ring_has_every_event_behind_its_oldest_position),
        cmocka_unit_test(a_wrong_query_names_its_parameter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
