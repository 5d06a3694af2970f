/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent.h"
#include "base/check.h"
#include "conclave/networks.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"

#define AGENTS_MAX     100000
#define IDLE_CPU_MILLI 20 /* what a machine uses by itself */
#define IDLE_MEMORY_MB 256
#define TUNNEL_HOSTS   0x7f800000u /* 127.128.0.0, to which a machine adds its number */
#define TASKS_MAX      10000       /* that an agent says it can hold */

static struct agent *agents[AGENTS_MAX];
static uint64_t agent_count, welcome_count, losses, welcomed_ms;
static struct { uint64_t rate, begun_ms, done; } churn;

/* ---- what master_link.c calls ---- */

static void info_make(struct agent *a, struct arena *arena, struct buf *ret) {
    Mesos__V1__AgentInfo info = MESOS__V1__AGENT_INFO__INIT;
    Mesos__V1__Attribute zone = MESOS__V1__ATTRIBUTE__INIT, *attributes[] = {&zone};
    Mesos__V1__Value__Text text = MESOS__V1__VALUE__TEXT__INIT;
    text.value = a->zone;
    zone.name = (char *)"zone";
    zone.type = MESOS__V1__VALUE__TYPE__TEXT;
    zone.text = &text;
    info.hostname = a->host;
    info.attributes = attributes;
    info.n_attributes = 1;
    CHECK(resources_to_mesos(a->resources, NULL, arena, &info.n_resources, &info.resources) == 0);
    CHECK(protobuf_print(&info.base, ret) == 0);
}

static int make_hello(void *ctx, bool watch_only, struct buf *ret) {
    struct agent *a = ctx;
    Conclave__Link__Hello hello = CONCLAVE__LINK__HELLO__INIT;
    Conclave__Link__Fence fence = CONCLAVE__LINK__FENCE__INIT;
    uint8_t digest[16];
    struct arena arena;
    struct buf info;
    arena_init(&arena, 16u << 20);
    buf_init(&info, 65536);
    info_make(a, &arena, &info);
    fence.cluster_id = (ProtobufCBinaryData){.data = a->store.fence.cluster_id, .len = 16};
    fence.incarnation = a->store.fence.incarnation;
    fence.term = a->store.fence.term;
    fence.has_began_ms = 1;
    fence.began_ms = a->store.fence.began_ms;
    hello.fence = a->store.fence.set ? &fence : NULL;
    hello.agent_id = *a->store.agent_id ? a->store.agent_id : NULL;
    hello.uuid = (ProtobufCBinaryData){.data = a->store.uuid, .len = sizeof a->store.uuid};
    hello.hostname = a->host;
    hello.http = (char *)"127.0.0.1:1";
    hello.resources = resources_to_log(a->resources, &arena.allocator);
    hello.info = (ProtobufCBinaryData){.data = info.data, .len = info.len};
    hello.version = (char *)"emulated";
    hello.has_protocol = hello.has_capabilities = hello.has_process = hello.has_watch_only = 1;
    hello.protocol = CONCLAVE__LINK__PROTOCOL__CURRENT;
    hello.capabilities = CONCLAVE__LINK__CAPABILITY__KEEPS_VOLUMES | CONCLAVE__LINK__CAPABILITY__JOINS_NETWORKS |
                         CONCLAVE__LINK__CAPABILITY__RUNS_HOST_STEPS;
    hello.process = a->process;
    hello.watch_only = watch_only;
    if (!watch_only) tasks_hello(a, &arena, digest, &hello);
    int rc = protobuf_print(&hello.base, ret);
    buf_done(&info);
    arena_done(&arena);
    return rc;
}

static int make_condition(void *ctx, struct buf *ret) {
    Conclave__Link__Condition condition = CONCLAVE__LINK__CONDITION__INIT;
    (void)ctx;
    condition.has_tasks_max = 1;
    condition.tasks_max = TASKS_MAX;
    return protobuf_print(&condition.base, ret);
}

static bool measure(void *ctx, struct host_meter *meter, struct host_use *ret) {
    (void)meter;
    *ret = ((const struct agent *)ctx)->use;
    return true;
}

static void on_welcome(void *ctx, enum lost_reports lost) {
    (void)lost;
    welcome_count++;
    welcomed_ms = now_ms();
    tasks_report_again(ctx);
}

/* It keeps no views of networks, so it asks for all of them after each welcome. */
static void on_level(void *ctx, uint32_t level) {
    const struct agent *a = ctx;
    Conclave__Networks__Holdings holdings = CONCLAVE__NETWORKS__HOLDINGS__INIT;
    Conclave__Link__Volumes none = CONCLAVE__LINK__VOLUMES__INIT;
    holdings.host = TUNNEL_HOSTS + (uint32_t)load_u64(a->store.uuid);
    if (level < 2) return;
    (void)master_link_send(a->masters, LINK_BULK, FRAME(VOLUMES), &none.base);
    (void)master_link_send(a->masters, LINK_BULK, FRAME(NETWORKS_HELD), &holdings.base);
}

static void on_lost(void *ctx) {
    welcome_count--;
    losses++;
    tasks_report_again(ctx);
}

static void on_order(void *ctx, uint16_t type, const uint8_t *payload, size_t len) {
    if (type == FRAME(HOST_ORDER))
        step_order(ctx, payload, len);
    else
        tasks_order(ctx, type, payload, len);
}

static void on_writable(void *ctx) {
    tasks_report_again(ctx);
}

static void on_gone(void *ctx, const char *why) {
    die(((const struct agent *)ctx)->host, why);
}

static void on_fatal(void *ctx, int code, const char *why) {
    (void)code;
    on_gone(ctx, why);
}

/* ---- orders ---- */

static struct agent *agent_open(uint64_t number, const struct resources *resources) {
    struct agent *a = must_alloc(sizeof *a);
    struct err err = {0};
    (void)snprintf(a->host, sizeof a->host, "e%" PRIu64, number);
    (void)strcpy(a->zone, "a");
    store_u64(a->store.uuid, number);
    a->store.uuid[15] = 1; /* A UUID of zeros is invalid. */
    a->resources = resources;
    a->process = rng_next(&emulator.rng) | 1;
    a->use = (struct host_use){.cpu_milli = IDLE_CPU_MILLI,
                               .processors = (uint64_t)resources_amount(resources, "cpus") / 1000,
                               .mem_used_mb = IDLE_MEMORY_MB,
                               .mem_mb = (uint64_t)RESOURCES_MEMORY_MB(resources) / 8 * 9};
    queue_init(&a->tasks);
    const struct master_link_options options = {.net = emulator.net,
                                                .store = &a->store,
                                                .masters = emulator.links,
                                                .master_n = emulator.master_count,
                                                .tls = emulator.tls,
                                                .make_hello = make_hello,
                                                .make_condition = make_condition,
                                                .measure = measure,
                                                .on_welcome = on_welcome,
                                                .on_lost = on_lost,
                                                .on_level = on_level,
                                                .on_order = on_order,
                                                .on_writable = on_writable,
                                                .on_gone = on_gone,
                                                .on_fatal = on_fatal,
                                                .ctx = a};
    if (master_link_open(&options, &a->masters, &err)) die(a->host, err.text);
    return a;
}

void order_agents(const struct order *order) {
    uint64_t first = 1, count = 1;
    const char *text = NULL;
    struct err err = {0};
    struct resources *resources = must_alloc(sizeof *resources);
    const struct flag table[] = {
        {"first", FLAG_U64, &first, 1, UINT32_MAX, false, "N", "machine N is called eN, and is in the zone a"},
        {"count", FLAG_U64, &count, 1, AGENTS_MAX, false, "N", "machines to add"},
        {"resources", FLAG_STRING, &text, 0, 0, true, "TEXT", "of each"},
        {0}};
    order_flags(order, table);
    if (resources_parse_text(text, resources, &err)) die("--resources", err.text);
    if (agent_count + count > AGENTS_MAX) die("--count", "there would be too many agents");
    tasks_tick();
    for (uint64_t i = 0; i < count; i++)
        agents[agent_count++] = agent_open(first + i, resources);
}

void order_agent(const struct order *order) {
    const char *host = NULL, *zone = NULL;
    bool failing = false;
    const struct flag table[] = {{"host", FLAG_STRING, &host, 0, 0, true, "NAME", "the machine to change"},
                                 {"zone", FLAG_STRING, &zone, 1, 16, false, "TEXT", "it comes back in this zone"},
                                 {"failing", FLAG_BOOL, &failing, 0, 0, false, "", "new tasks fail there at once"},
                                 {0}};
    order_flags(order, table);
    for (uint64_t i = 0; i < agent_count; i++) {
        struct agent *a = agents[i];
        if (strcmp(a->host, host) != 0) continue;
        a->failing = failing;
        if (!zone) continue;
        (void)snprintf(a->zone, sizeof a->zone, "%s", zone);
        master_link_drop(a->masters, "its attribute has changed");
    }
}

/* Returns the oldest task that runs and whose role is this one, or any for NULL. */
static struct task *running_task(const struct agent *a, const char *role) {
    for (struct queue *q = a->tasks.next; q != &a->tasks; q = q->next) {
        struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
        if (t->state == TASK_RUNNING && (!role || strcmp(t->role, role) == 0)) return t;
    }
    return NULL;
}

void order_exit(const struct order *order) {
    const char *role = NULL;
    struct task *t = NULL;
    const struct flag table[] = {{"role", FLAG_STRING, &role, 0, 0, true, "NAME", "one of its tasks fails"}, {0}};
    order_flags(order, table);
    for (uint64_t i = 0; i < agent_count && !t; i++)
        t = running_task(agents[i], role);
    if (!t) die(role, "no task of this role runs");
    task_end(t, TASK_FAILED);
}

void order_churn(const struct order *order) {
    const struct flag table[] = {
        {"rate", FLAG_U64, &churn.rate, 0, 1000000, false, "N", "tasks that finish in a second, on random machines"},
        {0}};
    order_flags(order, table);
    churn.begun_ms = now_ms();
    churn.done = 0;
}

void order_tasks(const struct order *order) {
    struct json_writer *w = order->answer;
    member_array(w, "tasks");
    for (uint64_t i = 0; i < agent_count; i++) {
        for (struct queue *q = agents[i]->tasks.next; q != &agents[i]->tasks; q = q->next) {
            const struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
            if (t->state != TASK_RUNNING) continue;
            json_begin_object(w);
            member_string(w, "id", t->id);
            member_string(w, "host", agents[i]->host);
            member_string(w, "role", t->role);
            member_string(w, "framework", t->framework);
            json_key(w, "cpus"), json_milli(w, t->cpu_milli);
            json_end_object(w);
        }
    }
    json_end_array(w);
    member_object(w, "launches");
    for (uint64_t i = 0; i < agent_count; i++)
        member_u64(w, agents[i]->host, agents[i]->launches);
    json_end_object(w);
    member_object(w, "agent_ids");
    for (uint64_t i = 0; i < agent_count; i++)
        member_string(w, agents[i]->host, agents[i]->store.agent_id);
    json_end_object(w);
}

void agents_count(struct json_writer *w) {
    member_u64(w, "welcome", welcome_count);
    member_u64(w, "last_welcome_ms", welcomed_ms);
    member_u64(w, "links_lost", losses);
    member_u64(w, "running", task_counts.running);
    member_u64(w, "unacknowledged", task_counts.busy);
    member_u64(w, "launched", task_counts.launched);
    member_u64(w, "finished", task_counts.finished);
    member_u64(w, "failed", task_counts.failed);
    member_u64(w, "killed", task_counts.killed);
    member_u64(w, "reboots", reboot_counts.reboots);
    member_u64(w, "rebooted_tasks", reboot_counts.tasks);
}

void agents_tick(void) {
    tasks_tick();
    for (; agent_count && churn.done < (now_ms() - churn.begun_ms) * churn.rate / 1000; churn.done++) {
        struct task *t = running_task(agents[rng_below(&emulator.rng, agent_count)], NULL);
        if (t) task_end(t, TASK_FINISHED);
    }
}
