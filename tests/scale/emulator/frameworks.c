/* SPDX-License-Identifier: Apache-2.0
 * A framework wants so many tasks of one size alive. It launches as many as fit into each offer, declines an offer
 * that it cannot use, and acknowledges every update. It never suppresses or revives. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/queue.h"
#include "session.h"
#include "wire/json.h"
#include "wire/resources_mesos.h"
#include "wire/task_state.h"

#define FRAMEWORKS_MAX 10000
#define ACCEPT_MAX     250 /* tasks */
#define TEXT_BYTES     32

struct manner { /* of the frameworks of one order */
    uint64_t want, total, shortest_ms, longest_ms, staggered, think_ms, refuse_ms;
    int64_t cpu_milli, mem_milli;
    struct arena arena;
    size_t n_resources;
    Mesos__V1__Resource **resources;
};

struct framework {
    struct manner *manner;
    struct session *session;
    Mesos__V1__FrameworkInfo *info;
    uint64_t launched, ended;
    uint64_t stream_number; /* how often it has subscribed */
    struct buf has_ended;   /* a byte for each task, because an update may come twice */
    uint64_t offered_ms;    /* when its last offer came, or when it began */
};

struct thought { /* an offer that is declined later */
    struct queue on_list;
    struct framework *framework;
    uint64_t due_ms;
    char offer[];
};

static struct framework *frameworks[FRAMEWORKS_MAX];
static struct queue thoughts = {&thoughts, &thoughts};
static uint64_t framework_count, offer_count, lost_count, refused_count;
static uint64_t newest_stream;  /* the highest stream_number that has had an offer */
static uint64_t first_offer_ms; /* when it first had one: after a change of leader, the new one's first offer */

/* ---- offers ---- */

static Mesos__V1__Filters filters_of(uint64_t refuse_ms) {
    Mesos__V1__Filters filters = MESOS__V1__FILTERS__INIT;
    filters.has_refuse_seconds = 1;
    filters.refuse_seconds = (double)refuse_ms / 1000;
    return filters;
}

static void decline(const struct framework *f, char *offer) {
    Mesos__V1__Scheduler__Call call = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Decline body = MESOS__V1__SCHEDULER__CALL__DECLINE__INIT;
    Mesos__V1__OfferID id = MESOS__V1__OFFER_ID__INIT, *ids[] = {&id};
    Mesos__V1__Filters filters = filters_of(f->manner->refuse_ms);
    id.value = offer;
    body.offer_ids = ids;
    body.n_offer_ids = 1;
    body.filters = &filters;
    call.type = CALL(DECLINE);
    call.decline = &body;
    session_call(f->session, &call);
}

static void decline_later(struct framework *f, const char *offer) {
    struct thought *t = must_alloc(sizeof *t + strlen(offer) + 1);
    t->framework = f;
    t->due_ms = now_ms() + f->manner->think_ms;
    (void)stpcpy(t->offer, offer);
    queue_push(&thoughts, &t->on_list);
}

void frameworks_tick(void) {
    for (struct queue *q = thoughts.next, *next; q != &thoughts; q = next) {
        struct thought *t = QUEUE_ENTRY(q, struct thought, on_list);
        next = q->next;
        if (t->due_ms > now_ms()) continue;
        decline(t->framework, t->offer);
        queue_remove(q);
        free(t);
    }
}

struct task_room {
    Mesos__V1__TaskInfo info;
    Mesos__V1__TaskID id;
    Mesos__V1__CommandInfo command;
    char id_text[TEXT_BYTES], command_text[TEXT_BYTES];
};

static Mesos__V1__TaskInfo *task_make(struct framework *f, const Mesos__V1__Offer *offer, struct arena *arena) {
    const struct manner *m = f->manner;
    uint64_t ms = rng_between(&emulator.rng, m->shortest_ms, m->longest_ms);
    struct task_room *t = arena_alloc(arena, sizeof *t);
    CHECK(t && buf_append_byte(&f->has_ended, 0) == 0);
    *t = (struct task_room){MESOS__V1__TASK_INFO__INIT, MESOS__V1__TASK_ID__INIT, MESOS__V1__COMMAND_INFO__INIT, "",
                            "serve"};
    if (ms && f->launched < m->staggered) ms = rng_between(&emulator.rng, 1, ms);
    if (ms) (void)snprintf(t->command_text, TEXT_BYTES, "sleep %" PRIu64 ".%03" PRIu64, ms / 1000, ms % 1000);
    (void)snprintf(t->id_text, TEXT_BYTES, "task-%" PRIu64, f->launched++);
    t->id.value = t->id_text;
    t->command.value = t->command_text;
    t->info.name = f->info->name;
    t->info.task_id = &t->id;
    t->info.agent_id = offer->agent_id;
    t->info.command = &t->command;
    t->info.resources = m->resources;
    t->info.n_resources = m->n_resources;
    return &t->info;
}

/* Returns the offer's scalar of that name which is dynamically reserved, or the one which is not; or NULL. */
static const Mesos__V1__Resource *offered(const Mesos__V1__Offer *offer, const char *name, bool reserved) {
    for (size_t i = 0; i < offer->n_resources; i++) {
        const Mesos__V1__Resource *r = offer->resources[i];
        if (r->scalar && (r->reservation != NULL) == reserved && strcmp(r->name, name) == 0) return r;
    }
    return NULL;
}

static void task_take_reserved(Mesos__V1__TaskInfo *task, const Mesos__V1__Offer *offer, struct arena *arena) {
    Mesos__V1__Resource **all = arena_alloc(arena, task->n_resources * sizeof(Mesos__V1__Resource *));
    CHECK(all);
    for (size_t i = 0; i < task->n_resources; i++) {
        const Mesos__V1__Resource *like = offered(offer, task->resources[i]->name, true);
        all[i] = arena_message(arena, sizeof *like, like ? like : task->resources[i]);
        all[i]->scalar = task->resources[i]->scalar;
    }
    task->resources = all;
}

/* The first `reserved` tasks take the role's reservation. */
static void launch(struct framework *f, Mesos__V1__Offer *offer, uint64_t count, uint64_t reserved,
                   struct arena *arena) {
    Mesos__V1__Scheduler__Call call = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Accept body = MESOS__V1__SCHEDULER__CALL__ACCEPT__INIT;
    Mesos__V1__Offer__Operation operation = MESOS__V1__OFFER__OPERATION__INIT, *operations[] = {&operation};
    Mesos__V1__Offer__Operation__Launch list = MESOS__V1__OFFER__OPERATION__LAUNCH__INIT;
    Mesos__V1__Filters filters = filters_of(0);
    Mesos__V1__TaskInfo *tasks[ACCEPT_MAX];
    while (list.n_task_infos < count)
        tasks[list.n_task_infos++] = task_make(f, offer, arena);
    for (uint64_t i = 0; i < count && i < reserved; i++)
        task_take_reserved(tasks[i], offer, arena);
    list.task_infos = tasks;
    operation.has_type = 1;
    operation.type = MESOS__V1__OFFER__OPERATION__TYPE__LAUNCH;
    operation.launch = &list;
    body.offer_ids = &offer->id;
    body.operations = operations;
    body.n_offer_ids = body.n_operations = 1;
    body.filters = &filters;
    call.type = CALL(ACCEPT);
    call.accept = &body;
    session_call(f->session, &call);
}

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static uint64_t room_for(const Mesos__V1__Resource *r, int64_t milli) {
    return r ? (uint64_t)(r->scalar->value * 1000 + 0.5) / (uint64_t)milli : 0;
}

static uint64_t tasks_that_fit(const struct manner *m, const Mesos__V1__Offer *offer, bool reserved) {
    return least(room_for(offered(offer, "cpus", reserved), m->cpu_milli),
                 room_for(offered(offer, "mem", reserved), m->mem_milli));
}

static void offer_take(struct framework *f, Mesos__V1__Offer *offer, struct arena *arena) {
    const struct manner *m = f->manner;
    uint64_t wanted = least(m->want - (f->launched - f->ended), m->total - f->launched);
    uint64_t reserved = tasks_that_fit(m, offer, true), fit = reserved + tasks_that_fit(m, offer, false);
    offer_count++;
    f->offered_ms = now_ms();
    if (wanted && fit)
        launch(f, offer, least(least(wanted, fit), ACCEPT_MAX), reserved, arena);
    else if (m->think_ms)
        decline_later(f, offer->id->value);
    else
        decline(f, offer->id->value);
}

/* ---- updates ---- */

static void update_take(struct framework *f, Mesos__V1__TaskStatus *status) {
    Mesos__V1__Scheduler__Call call = MESOS__V1__SCHEDULER__CALL__INIT;
    Mesos__V1__Scheduler__Call__Acknowledge body = MESOS__V1__SCHEDULER__CALL__ACKNOWLEDGE__INIT;
    uint64_t number = strtoull(status->task_id->value + strlen("task-"), NULL, 10);
    CHECK(number < f->launched);
    if (task_state_terminal(status->state) && !f->has_ended.data[number]) {
        f->has_ended.data[number] = 1;
        f->ended++;
    }
    bool by_master = status->source == MESOS__V1__TASK_STATUS__SOURCE__SOURCE_MASTER;
    if (by_master && !status->has_uuid) refused_count++;
    if (by_master && status->has_uuid) lost_count++;
    if (!status->has_uuid || !status->agent_id) return;
    body.agent_id = status->agent_id;
    body.task_id = status->task_id;
    body.uuid = status->uuid;
    call.type = CALL(ACKNOWLEDGE);
    call.acknowledge = &body;
    session_call(f->session, &call);
}

static void on_event(void *ctx, const Mesos__V1__Scheduler__Event *event, struct arena *arena) {
    struct framework *f = ctx;
    if (event->subscribed) f->stream_number++;
    if (event->update) update_take(f, event->update->status);
    if (!event->offers) return;
    if (f->stream_number > newest_stream) newest_stream = f->stream_number, first_offer_ms = now_ms();
    for (size_t i = 0; i < event->offers->n_offers; i++)
        offer_take(f, event->offers->offers[i], arena);
}

/* ---- orders ---- */

static Mesos__V1__FrameworkInfo *info_make(struct manner *m, const char *name, const char *role, bool states_least) {
    ProtobufCMessage *info = NULL;
    struct err err = {0};
    struct buf json;
    buf_init(&json, 4096);
    (void)buf_printf(&json,
                     "{\"user\":\"root\",\"name\":\"%s\",\"failover_timeout\":86400,\"checkpoint\":true,"
                     "\"roles\":[\"%s\"],\"capabilities\":[{\"type\":\"MULTI_ROLE\"}]",
                     name, role);
    if (states_least)
        (void)buf_printf(&json,
                         ",\"offer_filters\":{\"%s\":{\"min_allocatable_resources\":{\"quantities\":[{\"quantities\":"
                         "{\"cpus\":{\"value\":%g},\"mem\":{\"value\":%g}}}]}}}",
                         role, scalar_from_milli(m->cpu_milli), scalar_from_milli(m->mem_milli));
    (void)buf_append_byte(&json, '}');
    if (json_parse(&mesos__v1__framework_info__descriptor, json.data, json.len, &m->arena, &info, &err))
        die(name, err.text);
    buf_done(&json);
    return (Mesos__V1__FrameworkInfo *)info;
}

static void size_take(struct manner *m, const char *text, const char *role) {
    struct resources size;
    struct err err = {0};
    if (resources_parse_text(text, &size, &err)) die("--size", err.text);
    m->cpu_milli = resources_amount(&size, "cpus");
    m->mem_milli = resources_amount(&size, "mem");
    if (!m->cpu_milli || !m->mem_milli) die("--size", "it must have cpus and mem");
    CHECK(resources_to_mesos(&size, role, &m->arena, &m->n_resources, &m->resources) == 0);
    resources_done(&size);
}

void order_frameworks(const struct order *order) {
    struct manner *m = must_alloc(sizeof *m);
    const char *role = "*", *size = "cpus:1;mem:256";
    uint64_t count = 1;
    bool states_least = false;
    *m = (struct manner){.want = UINT32_MAX, .total = UINT64_MAX, .refuse_ms = 5000};
    const struct flag table[] = {
        {"count", FLAG_U64, &count, 1, FRAMEWORKS_MAX, false, "N", "frameworks to add"},
        {"role", FLAG_STRING, &role, 1, 64, false, "NAME", "(*)"},
        {"size", FLAG_STRING, &size, 1, 0, false, "TEXT", "of a task (cpus:1;mem:256)"},
        {"want", FLAG_U64, &m->want, 0, 0, false, "N", "tasks that each wants alive (all that it can get)"},
        {"total", FLAG_U64, &m->total, 0, 0, false, "N", "tasks that each launches in all (no limit)"},
        {"shortest-ms", FLAG_U64, &m->shortest_ms, 0, 0, false, "MS", "that a task runs (for ever)"},
        {"longest-ms", FLAG_U64, &m->longest_ms, 0, 0, false, "MS", "(the same)"},
        {"staggered", FLAG_U64, &m->staggered, 0, 0, false, "N", "first tasks of each run a random part of their time"},
        {"think-ms", FLAG_U64, &m->think_ms, 0, 0, false, "MS", "before an offer is declined (0)"},
        {"refuse-ms", FLAG_U64, &m->refuse_ms, 0, 0, false, "MS", "the filter of a declined offer (5000)"},
        {"states-least", FLAG_BOOL, &states_least, 0, 0, false, "", "ask for no offer that is smaller than a task"},
        {0}};
    order_flags(order, table);
    if (framework_count + count > FRAMEWORKS_MAX) die("--count", "there would be too many frameworks");
    if (m->longest_ms < m->shortest_ms) m->longest_ms = m->shortest_ms;
    arena_init(&m->arena, 64u << 20);
    size_take(m, size, arena_strndup(&m->arena, role, strlen(role)));
    for (uint64_t i = 0; i < count; i++) {
        char name[TEXT_BYTES];
        struct framework *f = frameworks[framework_count++] = must_alloc(sizeof *f);
        (void)snprintf(name, sizeof name, "f%" PRIu64, framework_count);
        *f = (struct framework){.manner = m, .info = info_make(m, name, role, states_least), .offered_ms = now_ms()};
        buf_init(&f->has_ended, UINT32_MAX);
        f->session = session_open(f->info, on_event, f);
    }
}

void order_shares(const struct order *order) {
    struct json_writer *w = order->answer;
    member_array(w, "frameworks");
    for (uint64_t i = 0; i < framework_count; i++) {
        const struct framework *f = frameworks[i];
        json_begin_object(w);
        member_u64(w, "alive", f->launched - f->ended);
        member_u64(w, "offered_ms", f->offered_ms);
        json_end_object(w);
    }
    json_end_array(w);
}

void frameworks_count(struct json_writer *w) {
    member_u64(w, "subscribed", session_counts.subscribed);
    member_u64(w, "streams_lost", session_counts.streams_lost);
    member_u64(w, "calls_refused", session_counts.refusals);
    member_u64(w, "offers", offer_count);
    member_u64(w, "first_offer_ms", first_offer_ms);
    member_u64(w, "launches_refused", refused_count);
    member_u64(w, "tasks_lost", lost_count);
}
