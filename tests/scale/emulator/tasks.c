/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include <string.h>

#include "agent.h"
#include "agent/lifecycle/reporter.h"
#include "base/check.h"
#include "base/clock.h"
#include "conclave/batches.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/protobuf.h"
#include "wire/task_labels.h"

#define WHEEL_SLOTS 4096
#define NEVER       UINT64_MAX
#define QUIET_MS    1000 /* as in a real agent, a batch's task is told as running only after so long */

struct task_counts task_counts;

static struct queue wheel[WHEEL_SLOTS]; /* struct task, by the tick in which it is due, modulo the size */
static uint64_t wheel_tick;             /* the last one that was served; 0: none yet */

static uint64_t due_ms(const struct task *t) {
    return t->end_ms < t->again_ms ? t->end_ms : t->again_ms;
}

static void plan(struct task *t) {
    queue_remove(&t->on_wheel);
    if (due_ms(t) != NEVER) queue_push(&wheel[(due_ms(t) / TICK_MS + 1) % WHEEL_SLOTS], &t->on_wheel);
}

static Conclave__Log__LaunchId launch_of(const struct task *t) {
    Conclave__Log__LaunchId id = CONCLAVE__LOG__LAUNCH_ID__INIT;
    id.index = t->launch.index;
    id.n = t->launch.n;
    id.k = t->launch.k;
    return id;
}

/* ---- updates ---- */

static void uuid_of(const struct task *t, uint8_t ret[16]) {
    store_u64(ret, t->launch.index << 8 | t->told);
    store_u32(ret + 8, t->launch.n);
    store_u32(ret + 12, t->launch.k);
}

static size_t end_pack(const struct task *t, uint8_t *ret) {
    Conclave__Batches__TaskEnd end = CONCLAVE__BATCHES__TASK_END__INIT;
    end.has_exit_status = end.has_run_ms = end.has_peak_bytes = 1;
    end.exit_status = t->told != TASK_FINISHED;
    end.run_ms = QUIET_MS;
    end.peak_bytes = (uint64_t)t->mem_mb << 20;
    return conclave__batches__task_end__pack(&end, ret);
}

static void report(struct task *t) {
    uint8_t uuid[16], end[32], packed[1024];
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__AgentID agent = MESOS__V1__AGENT_ID__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Conclave__Link__Report r = CONCLAVE__LINK__REPORT__INIT;
    Conclave__Log__LaunchId launch = launch_of(t);
    uuid_of(t, uuid);
    id.value = r.task_id = t->id;
    agent.value = t->agent->store.agent_id;
    status.task_id = &id;
    status.agent_id = &agent;
    status.state = (Mesos__V1__TaskState)t->told;
    status.message = t->told == TASK_FAILED ? (char *)"Command exited with status 1" : NULL;
    status.has_uuid = status.has_source = status.has_timestamp = 1;
    status.uuid = r.uuid = (ProtobufCBinaryData){.data = uuid, .len = sizeof uuid};
    status.source = MESOS__V1__TASK_STATUS__SOURCE__SOURCE_EXECUTOR;
    status.timestamp = (double)clock_wall_ms() / 1000;
    status.has_data = t->of_batch && t->told != TASK_RUNNING;
    if (status.has_data) status.data = (ProtobufCBinaryData){.data = end, .len = end_pack(t, end)};
    CHECK(mesos__v1__task_status__get_packed_size(&status) <= sizeof packed);
    r.status = (ProtobufCBinaryData){.data = packed, .len = mesos__v1__task_status__pack(&status, packed)};
    r.framework_id = (char *)t->framework;
    r.launch = &launch;
    r.state = t->told;
    r.latest_state = t->state;
    master_link_hurry(t->agent->masters);
    (void)master_link_send(t->agent->masters, LINK_BULK, FRAME(REPORT), &r.base);
    t->again_ms = now_ms() + reporter_pause_ms(++t->sends);
    plan(t);
}

static void update_begin(struct task *t) {
    t->told = t->state;
    t->unacknowledged = true;
    t->sends = 0;
    task_counts.busy++;
    t->agent->unacknowledged++;
    report(t);
}

void tasks_report_again(struct agent *a) {
    for (struct queue *q = a->tasks.next; a->unacknowledged && q != &a->tasks; q = q->next) {
        struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
        if (t->unacknowledged) report(t);
    }
}

void task_end(struct task *t, enum task_state state) {
    CHECK(t->state == TASK_RUNNING);
    t->state = (uint8_t)state;
    t->end_ms = NEVER;
    t->agent->use.cpu_milli -= t->cpu_milli;
    t->agent->use.mem_used_mb -= t->mem_mb;
    task_counts.running--;
    task_counts.finished += state == TASK_FINISHED;
    task_counts.failed += state == TASK_FAILED;
    task_counts.killed += state == TASK_KILLED;
    if (t->unacknowledged)
        report(t); /* for its latest state */
    else
        update_begin(t);
}

void tasks_tick(void) {
    uint64_t tick = now_ms() / TICK_MS;
    for (size_t i = 0; wheel_tick == 0 && i < WHEEL_SLOTS; i++)
        queue_init(&wheel[i]);
    if (wheel_tick == 0) wheel_tick = tick;
    while (wheel_tick < tick) {
        struct queue *slot = &wheel[++wheel_tick % WHEEL_SLOTS];
        for (struct queue *q = slot->next, *next; q != slot; q = next) {
            struct task *t = QUEUE_ENTRY(q, struct task, on_wheel);
            next = q->next;
            if (t->end_ms <= now_ms())
                task_end(t, t->killed ? TASK_KILLED : TASK_FINISHED);
            else if (t->again_ms <= now_ms())
                (t->unacknowledged ? report : update_begin)(t);
        }
    }
}

/* ---- orders ---- */

static struct task *task_find(const struct agent *a, const Conclave__Log__LaunchId *id) {
    for (struct queue *q = a->tasks.prev; q != &a->tasks; q = q->prev) {
        struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
        if (t->launch.index == id->index && t->launch.n == id->n && t->launch.k == id->k) return t;
    }
    return NULL;
}

static bool is_of_batch(const Mesos__V1__TaskInfo *info) {
    for (size_t i = 0; info && info->labels && i < info->labels->n_labels; i++)
        if (strcmp(info->labels->labels[i]->key, LABEL_BATCH) == 0) return true;
    return false;
}

static uint64_t end_of(const Mesos__V1__TaskInfo *info) {
    const char *command = info && info->command && info->command->value ? info->command->value : "";
    char *rest;
    if (strncmp(command, "sleep ", 6) != 0) return NEVER;
    double seconds = strtod(command + 6, &rest);
    return *rest || !(seconds >= 0 && seconds < 1e9) ? NEVER : now_ms() + (uint64_t)(seconds * 1000);
}

static uint32_t linger_of(const Mesos__V1__TaskInfo *info) {
    const Mesos__V1__DurationInfo *grace = info && info->kill_policy ? info->kill_policy->grace_period : NULL;
    bool lingers = grace && info->command && info->command->value && strcmp(info->command->value, "linger") == 0;
    return lingers ? (uint32_t)(grace->nanoseconds / 1000000) : 0;
}

static void launch_take(struct agent *a, const Conclave__Link__Launch *l, struct arena *arena) {
    struct resources taken;
    if (!master_link_obeys(a->masters, l->fence) || task_find(a, l->launch)) return;
    CHECK(l->n_tasks == 1 && l->role && resources_from_log(l->resources, &taken, NULL) == 0);
    const char *id = l->tasks[0]->task_id;
    struct task *t = must_alloc(sizeof *t + strlen(id) + strlen(l->framework_id) + strlen(l->role) + 3);
    char *framework = stpcpy(t->id, id) + 1, *role = stpcpy(framework, l->framework_id) + 1;
    (void)stpcpy(role, l->role);
    t->framework = framework;
    t->role = role;
    t->agent = a;
    t->launch = (struct launch_id){l->launch->index, l->launch->n, l->launch->k};
    t->cpu_milli = (uint32_t)resources_amount(&taken, "cpus");
    t->mem_mb = (uint32_t)RESOURCES_MEMORY_MB(&taken);
    t->state = TASK_RUNNING;
    const Mesos__V1__TaskInfo *info =
        protobuf_load(&mesos__v1__task_info__descriptor, l->tasks[0]->info.data, l->tasks[0]->info.len, arena);
    t->end_ms = end_of(info);
    t->linger_ms = linger_of(info);
    t->of_batch = is_of_batch(info);
    t->told = TASK_STAGING;
    t->again_ms = now_ms() + QUIET_MS;
    resources_done(&taken);
    queue_init(&t->on_wheel);
    queue_push(&a->tasks, &t->on_agent);
    a->use.cpu_milli += t->cpu_milli;
    a->use.mem_used_mb += t->mem_mb;
    a->launches++;
    task_counts.launched++;
    task_counts.running++;
    (t->of_batch ? plan : update_begin)(t);
    if (a->failing) task_end(t, TASK_FAILED);
}

static void kill_take(struct agent *a, const Conclave__Link__Kill *kill) {
    struct task *t = master_link_obeys(a->masters, kill->fence) ? task_find(a, kill->launch) : NULL;
    if (!t || t->state != TASK_RUNNING || t->killed) return;
    t->killed = true;
    t->end_ms = now_ms() + t->linger_ms;
    if (t->linger_ms)
        plan(t);
    else
        task_end(t, TASK_KILLED);
}

static void ack_take(struct agent *a, const Conclave__Link__Ack *ack) {
    static const uint8_t all[16];
    uint8_t uuid[16];
    struct task *t = master_link_obeys(a->masters, ack->fence) ? task_find(a, ack->launch) : NULL;
    if (!t || !t->unacknowledged || ack->uuid.len != sizeof uuid) return;
    uuid_of(t, uuid);
    bool forget = t->state != TASK_RUNNING && memcmp(ack->uuid.data, all, sizeof all) == 0;
    if (!forget && memcmp(ack->uuid.data, uuid, sizeof uuid) != 0) return;
    t->unacknowledged = false;
    t->again_ms = NEVER;
    task_counts.busy--;
    a->unacknowledged--;
    plan(t);
    if (forget || t->told != TASK_RUNNING) {
        queue_remove(&t->on_agent);
        free(t);
    } else if (t->state != t->told) {
        update_begin(t);
    }
}

/* ---- lists ---- */

static bool is_busy(const struct task *t) {
    return t->unacknowledged || t->told == TASK_STAGING;
}

static size_t keys_make(const struct agent *a, bool only_busy, struct arena *arena, Conclave__Link__TaskKey ***ret) {
    size_t n = 0;
    for (const struct queue *q = a->tasks.next; q != &a->tasks; q = q->next)
        n++;
    CHECK((*ret = arena_alloc(arena, n * sizeof **ret)));
    n = 0;
    for (struct queue *q = a->tasks.next; q != &a->tasks; q = q->next) {
        struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
        if (only_busy && !is_busy(t)) continue;
        Conclave__Link__TaskKey *key = ARENA_MESSAGE(arena, Conclave__Link__TaskKey, CONCLAVE__LINK__TASK_KEY__INIT);
        CHECK(key && (key->launch = arena_alloc(arena, sizeof *key->launch)));
        *key->launch = launch_of(t);
        key->framework_id = (char *)t->framework;
        key->task_id = t->id;
        key->state = t->state;
        (*ret)[n++] = key;
    }
    return n;
}

void tasks_hello(const struct agent *a, struct arena *arena, uint8_t digest[16], Conclave__Link__Hello *hello) {
    struct hash128 sum = {0};
    for (struct queue *q = a->tasks.next; q != &a->tasks; q = q->next) {
        const struct task *t = QUEUE_ENTRY(q, struct task, on_agent);
        if (!is_busy(t)) sum = hash128_add(sum, task_digest(t->framework, t->id, t->launch, t->told));
    }
    store_u64(digest, sum.lo);
    store_u64(digest + 8, sum.hi);
    hello->has_digest = 1;
    hello->digest = (ProtobufCBinaryData){.data = digest, .len = 16};
    hello->n_busy = keys_make(a, true, arena, &hello->busy);
}

static void list_send(struct agent *a, struct arena *arena) {
    Conclave__Link__TaskList list = CONCLAVE__LINK__TASK_LIST__INIT;
    list.n_tasks = keys_make(a, false, arena, &list.tasks);
    if (master_link_send(a->masters, LINK_BULK, FRAME(TASK_LIST), &list.base))
        master_link_drop(a->masters, "the task list could not be sent");
}

static const void *parsed(const ProtobufCMessageDescriptor *type, const uint8_t *payload, size_t len,
                          struct arena *arena) {
    const void *message = protobuf_load(type, payload, len, arena);
    if (!message) die(type->name, "the leader has sent a malformed one");
    return message;
}

void tasks_order(struct agent *a, uint16_t type, const uint8_t *payload, size_t len) {
    struct arena arena;
    arena_init(&arena, 16u << 20);
    if (type == FRAME(LAUNCH))
        launch_take(a, parsed(&conclave__link__launch__descriptor, payload, len, &arena), &arena);
    if (type == FRAME(KILL)) kill_take(a, parsed(&conclave__link__kill__descriptor, payload, len, &arena));
    if (type == FRAME(ACK)) ack_take(a, parsed(&conclave__link__ack__descriptor, payload, len, &arena));
    if (type == FRAME(TASK_LIST_WANTED)) list_send(a, &arena);
    arena_done(&arena);
}
