/* SPDX-License-Identifier: Apache-2.0
 * turn_bench [AGENTS]: the longest pieces of the leader's own work on the thread that also replicates. One line a
 * figure: CPU time of one piece in microseconds, the longest of several. None should take more than 10 ms.
 * pool_bench has the pieces of the allocator. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "command_make.h"
#include "fake_stream.h"
#include "scheduler/frameworks/frameworks.h"
#include "scheduler/frameworks/sessions.h"
#include "wire/json.h"
#include "wire/protobuf.h"

#define FRAMEWORKS 100
#define NAMES      20000 /* of one RECONCILE */
#define OFFERS     512   /* of one event */

struct bench {
    struct state *state;
    struct outcome *outcome;
    struct effects effects;
    uint64_t index;
    struct sessions *sessions;
};

static void apply(struct bench *b, struct made m) {
    struct err err;
    CHECK(made_apply(b->state, ++b->index, 0, m, b->outcome, &b->effects, &err) == 0);
    CHECK(b->outcome->code == OUTCOME_OK);
}

static uint64_t longest(uint64_t so_far, uint64_t begun_us) {
    uint64_t us = clock_cpu_us() - begun_us;
    return us > so_far ? us : so_far;
}

static void print(const char *what, uint64_t us) {
    printf("%-44s %8" PRIu64 " us\n", what, us);
}

/* ---- offers ---- */

/* The largest OFFERS event. */
static void bench_event(struct bench *b) {
    struct http_exchange stream = {.room = SIZE_MAX};
    uint64_t us = 0;
    static struct offer offers[OFFERS], *list[OFFERS];
    size_t count = 0;
    for (const struct agent *a = NULL; count < OFFERS && (a = state_agent_next(b->state, a ? a->number : 0)); count++) {
        offers[count] = (struct offer){.number = count, .framework = 1, .agent = a->number, .resources = a->total};
        list[count] = &offers[count];
    }
    sessions_subscribed(b->sessions, 1, &stream, ENCODING_JSON, NULL);
    while (!sessions_take_offers(b->sessions, 1))
        (void)uv_run(uv_default_loop(), UV_RUN_ONCE);
    for (unsigned i = 0; i < 10; i++) {
        uint64_t begun = clock_cpu_us();
        (void)sessions_offers(b->sessions, 1, list, count);
        us = longest(us, begun);
    }
    printf("an event of %zu offers\n", count);
    print("  encoding", us);
    sessions_reset(b->sessions);
}

/* ---- calls ---- */

static void bench_reconcile(struct bench *b) {
    struct buf json, packed;
    uint64_t json_us = 0, packed_us = 0, take_us = 0;
    struct http_exchange stream = {.room = 0};
    buf_init(&json, 16u << 20);
    buf_init(&packed, 16u << 20);
    (void)buf_append_str(&json, "{\"type\":\"RECONCILE\",\"reconcile\":{\"tasks\":[");
    for (unsigned i = 0; i < NAMES; i++)
        (void)buf_printf(&json,
                         "%s{\"task_id\":{\"value\":\"service-%u.1a2b3c4d-0000-1111-2222-333344445555\"},"
                         "\"agent_id\":{\"value\":\"30313233-0-A%06u\"}}",
                         i ? "," : "", i, i);
    (void)buf_append_str(&json, "]}}");
    for (unsigned i = 0; i < 10; i++) {
        struct arena arena;
        ProtobufCMessage *message = NULL;
        arena_init(&arena, 32u << 20);
        uint64_t begun = clock_cpu_us();
        CHECK(json_parse(&mesos__v1__scheduler__call__descriptor, json.data, json.len, &arena, &message, NULL) == 0);
        json_us = longest(json_us, begun);
        if (packed.len == 0) CHECK(protobuf_print(message, &packed) == 0);
        const Mesos__V1__Scheduler__Call *call = (const Mesos__V1__Scheduler__Call *)message;
        sessions_subscribed(b->sessions, 1, &stream, ENCODING_JSON, NULL);
        begun = clock_cpu_us();
        CHECK(sessions_reconcile_tasks(b->sessions, 1, call->reconcile) == 0);
        take_us = longest(take_us, begun);
        sessions_reset(b->sessions);
        arena_done(&arena);
        arena_init(&arena, 32u << 20);
        begun = clock_cpu_us();
        CHECK(protobuf_parse(&mesos__v1__scheduler__call__descriptor, packed.data, packed.len, 0, &arena, &message,
                             NULL) == 0);
        packed_us = longest(packed_us, begun);
        arena_done(&arena);
    }
    printf("a RECONCILE that names %d tasks, %zu bytes of JSON\n", NAMES, json.len);
    print("  parsing JSON", json_us);
    print("  parsing protobuf", packed_us);
    print("  keeping its names", take_us);
    buf_done(&json);
    buf_done(&packed);
}

static void ignore(void *ctx, uint32_t number) {
    (void)ctx, (void)number;
}

static void on_beat(uv_timer_t *timer) {
    (void)timer; /* the loop is not to wait */
}

int main(int argc, char **argv) {
    uint32_t agents = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : 100000;
    static struct master_config config = {.http_advertise = "127.0.0.1:5050"};
    static struct bench b;
    struct leader lead;
    CHECK(leader_init(&lead, &config) == 0);
    lead.state = b.state = state_new();
    lead.current = true;
    b.outcome = calloc(1, sizeof *b.outcome);
    CHECK(b.state && b.outcome && sessions_new(&lead, uv_default_loop(), &b.sessions) == 0);
    lead.listener = (struct leader_listener){
        .on_framework_ready = ignore, .on_framework_gone = ignore, .on_agent_ready = ignore, .on_agent_away = ignore};
    apply(&b, make_leader(1, "0123456789abcdef"));
    for (unsigned i = 0; i < FRAMEWORKS; i++)
        apply(&b, make_subscribe(NULL, 0, 0));
    for (uint32_t i = 0; i < agents; i++) {
        uint8_t uuid[16] = {1};
        memcpy(uuid + 1, &i, sizeof i);
        apply(&b, make_agent_uuid(
                      uuid, (struct make_amount){.cpus = 8, .mem = 8000, .port_begin = 31000, .port_end = 32000}));
    }
    uv_timer_t beat;
    CHECK(uv_timer_init(uv_default_loop(), &beat) == 0 && uv_timer_start(&beat, on_beat, 1, 1) == 0);
    log_setup(LOG_ERROR, NULL);
    printf("%u agents, CPU time of one piece\n", agents);
    bench_event(&b);
    bench_reconcile(&b);
    return 0;
}
