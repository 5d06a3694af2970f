/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/orders.h"

#include <string.h>

#include "agent/task/supervisor.h"
#include "wire/arena.h"
#include "wire/protobuf.h"

#define ARENA_BYTES_MAX    (1u << 20)
#define REPORT_BACKLOG_MAX (2u << 20)

#define FRAME(name) CONCLAVE__LINK__FRAME_TYPE__##name

static struct launch_key key_of(const char *framework_id, const char *task_id, const Conclave__Log__LaunchId *launch) {
    return (struct launch_key){framework_id, task_id, {launch->index, launch->n, launch->k}};
}

static int launch_take(struct master_link *masters, struct engine *engine, const uint8_t *payload, size_t len,
                       struct err *err) {
    struct launch *launch;
    int rc = launch_read(payload, len, &launch, err);
    if (rc) return rc;
    if (master_link_obeys(masters, launch->fence))
        engine_launch(engine, launch);
    else
        launch_free(launch);
    return 0;
}

static void kill_take(struct master_link *masters, struct engine *engine, const Conclave__Link__Kill *k) {
    if (!master_link_obeys(masters, k->fence)) return;
    if (!id_valid(k->framework_id) || !record_id_valid(k->task_id)) return;
    struct launch_key key = key_of(k->framework_id, k->task_id, k->launch);
    const struct instance *task = task_table_find(engine_tasks(engine), &key);
    uint64_t grace_ms = k->has_grace_ms ? k->grace_ms : UINT64_MAX;
    bool drains = task && k->has_max_grace_ms;
    if (drains && k->max_grace_ms < supervisor_grace(grace_ms, task->grace_ms)) grace_ms = k->max_grace_ms;
    if (drains && executors_drain(engine_executors(engine), task, grace_ms, k->max_grace_ms)) return;
    engine_kill(engine, &key, grace_ms);
}

static void ack_take(struct master_link *masters, struct engine *engine, const Conclave__Link__Ack *ack) {
    if (!master_link_obeys(masters, ack->fence) || ack->uuid.len != 16) return;
    struct launch_key key = key_of(ack->framework_id, ack->task_id, ack->launch);
    engine_ack(engine, &key, ack->uuid.data);
}

static void time_limit_take(struct master_link *masters, struct engine *engine,
                            const Conclave__Link__TimeLimit *order) {
    if (!master_link_obeys(masters, order->fence)) return;
    struct launch_key key = key_of(order->framework_id, order->task_id, order->launch);
    engine_time_limit_set(engine, &key, order->limit_ms);
}

static const ProtobufCMessageDescriptor *small_descriptor(uint16_t type) {
    if (type == FRAME(KILL)) return &conclave__link__kill__descriptor;
    return type == FRAME(ACK) ? &conclave__link__ack__descriptor : &conclave__link__time_limit__descriptor;
}

/* Orders about a task that is known: small, and done with when they have been read. */
static int small_take(struct master_link *masters, struct engine *engine, uint16_t type, const uint8_t *payload,
                      size_t len, struct err *err) {
    struct arena arena;
    ProtobufCMessage *message;
    arena_init(&arena, ARENA_BYTES_MAX);
    int rc = protobuf_parse(small_descriptor(type), payload, len, 0, &arena, &message, err);
    if (rc == 0 && type == FRAME(KILL)) kill_take(masters, engine, (const Conclave__Link__Kill *)message);
    if (rc == 0 && type == FRAME(ACK)) ack_take(masters, engine, (const Conclave__Link__Ack *)message);
    if (rc == 0 && type == FRAME(TIME_LIMIT))
        time_limit_take(masters, engine, (const Conclave__Link__TimeLimit *)message);
    arena_done(&arena);
    return rc;
}

static int message_take(struct engine *engine, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    ProtobufCMessage *message;
    arena_init(&arena, ARENA_BYTES_MAX + EXECUTOR_MESSAGE_MAX);
    int rc = protobuf_parse(&conclave__link__executor_message__descriptor, payload, len, 0, &arena, &message, err);
    if (rc == 0) executors_message(engine_executors(engine), (const Conclave__Link__ExecutorMessage *)message);
    arena_done(&arena);
    return rc;
}

int order_take(struct master_link *masters, struct engine *engine, uint16_t type, const uint8_t *payload, size_t len,
               struct err *err) {
    if (type == FRAME(LAUNCH)) return launch_take(masters, engine, payload, len, err);
    if (type == FRAME(SECRETS)) return engine_secrets(engine, payload, len, err);
    if (type == FRAME(KILL) || type == FRAME(ACK) || type == FRAME(TIME_LIMIT))
        return small_take(masters, engine, type, payload, len, err);
    if (type == FRAME(EXECUTOR_MESSAGE)) return message_take(engine, payload, len, err);
    return 0;
}

int report_send(struct master_link *masters, const struct instance *task, const struct update *update) {
    Conclave__Link__Report report = CONCLAVE__LINK__REPORT__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    if (masters) master_link_hurry(masters);
    if (!masters || !master_link_is_welcome(masters)) return ERR_CLOSED;
    /* The task list must still fit into the lane. The next acknowledgement or tick sends more reports. */
    if (update == updates_head(&task->updates) && master_link_backlog(masters) > REPORT_BACKLOG_MAX) return ERR_BUSY;
    launch.index = task->key.launch.index;
    launch.n = task->key.launch.n;
    launch.k = task->key.launch.k;
    report.framework_id = (char *)(uintptr_t)task->key.framework_id;
    report.task_id = (char *)(uintptr_t)task->key.task_id;
    report.launch = &launch;
    report.state = update->state;
    report.latest_state = task->updates.latest;
    report.uuid.data = (uint8_t *)(uintptr_t)update->uuid;
    report.uuid.len = sizeof update->uuid;
    report.status.data = update->status;
    report.status.len = update->len;
    report.has_healthy = update->health != HEALTH_UNKNOWN;
    report.healthy = update->health == HEALTH_GOOD;
    return master_link_send(masters, LINK_BULK, FRAME(REPORT), &report.base);
}
