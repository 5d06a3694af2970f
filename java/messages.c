/* SPDX-License-Identifier: Apache-2.0 */
#include "messages.h"

#define RECONCILE_TASKS_MAX 10000 /* in one call; the master refuses more than 20,000 */

enum { EVENT_TYPE = 1 };
enum { LAUNCH_GROUP_TASKS = 2 };
enum { ACKNOWLEDGE_AGENT = 1, ACKNOWLEDGE_TASK = 2, ACKNOWLEDGE_UUID = 3 };
enum { STATUS_MESSAGE = 4, STATUS_TIMESTAMP = 6, STATUS_SOURCE = 9, STATUS_REASON = 10 };
enum { STATE_LOST = 5, STATE_DROPPED = 9, STATE_GONE = 11, STATE_UNKNOWN = 13 };
enum { SOURCE_MASTER = 0, REASON_MASTER_DISCONNECTED = 7 };

/* The field that holds the body, by type. */
static const uint8_t call_fields[] = {
    [CALL_SUBSCRIBE] = 3,
    [CALL_ACCEPT] = 4,
    [CALL_DECLINE] = 5,
    [CALL_REVIVE] = 15,
    [CALL_KILL] = 6,
    [CALL_ACKNOWLEDGE] = 8,
    [CALL_RECONCILE] = 9,
    [CALL_MESSAGE] = 10,
    [CALL_REQUEST] = 11,
    [CALL_SUPPRESS] = 16,
    [CALL_UPDATE_FRAMEWORK] = 19,
    [CALL_ACCEPT_INVERSE] = 13,
    [CALL_DECLINE_INVERSE] = 14,
};
static const uint8_t event_fields[] = {
    [EVENT_SUBSCRIBED] = 2, [EVENT_OFFERS] = 3,         [EVENT_RESCIND] = 4,
    [EVENT_UPDATE] = 5,     [EVENT_MESSAGE] = 6,        [EVENT_FAILURE] = 7,
    [EVENT_ERROR] = 8,      [EVENT_INVERSE_OFFERS] = 9, [EVENT_RESCIND_INVERSE] = 10,
};

struct buf message_new(void) {
    struct buf message;
    buf_init(&message, MESSAGE_BYTES_MAX);
    return message;
}

uint64_t call_type_of(struct span call) {
    return pb_number(call, CALL_TYPE);
}

const char *call_type_name(uint64_t type) {
    static const char *const names[] = {
        [CALL_TEARDOWN] = "TEARDOWN",
        [CALL_ACCEPT] = "ACCEPT",
        [CALL_DECLINE] = "DECLINE",
        [CALL_REVIVE] = "REVIVE",
        [CALL_KILL] = "KILL",
        [CALL_ACKNOWLEDGE] = "ACKNOWLEDGE",
        [CALL_RECONCILE] = "RECONCILE",
        [CALL_MESSAGE] = "MESSAGE",
        [CALL_REQUEST] = "REQUEST",
        [CALL_SUPPRESS] = "SUPPRESS",
        [CALL_UPDATE_FRAMEWORK] = "UPDATE_FRAMEWORK",
    };
    return type < sizeof names / sizeof *names && names[type] ? names[type] : "of another type";
}

struct span call_body(struct span call) {
    uint64_t type = call_type_of(call);
    return pb_get(call, type < sizeof call_fields ? call_fields[type] : 0);
}

uint64_t event_type_of(struct span event) {
    return pb_number(event, EVENT_TYPE);
}

struct span event_body(struct span event) {
    uint64_t type = event_type_of(event);
    return pb_get(event, type < sizeof event_fields ? event_fields[type] : 0);
}

void call_wrap(struct buf *body, enum call_type type) {
    if (call_fields[type]) pb_wrap(body, 0, call_fields[type]);
    pb_put_number(body, CALL_TYPE, type);
}

struct buf event_new(enum event_type type, struct span field) {
    struct buf event = message_new();
    pb_put(&event, ONLY_FIELD, field);
    pb_wrap(&event, 0, event_fields[type]);
    pb_put_number(&event, EVENT_TYPE, type);
    return event;
}

bool acknowledge_put(struct buf *body, struct span status) {
    struct span agent = pb_get(status, STATUS_AGENT), uuid = pb_get(status, STATUS_UUID);
    if (agent.len == 0 || uuid.len == 0) return false;
    pb_put(body, ACKNOWLEDGE_AGENT, agent);
    pb_put(body, ACKNOWLEDGE_TASK, pb_get(status, STATUS_TASK));
    pb_put(body, ACKNOWLEDGE_UUID, uuid);
    return true;
}

void reconcile_put(struct buf *body, struct span task_id, struct span agent_id) {
    size_t start = body->len;
    pb_put(body, TARGET_TASK, task_id);
    pb_put(body, TARGET_AGENT, agent_id);
    pb_wrap(body, start, ONLY_FIELD);
}

struct buf reconcile_part(struct span call, struct span *rest) {
    struct buf part = message_new();
    struct span task;
    for (size_t n = 0; n < RECONCILE_TASKS_MAX && pb_next(rest, ONLY_FIELD, &task); n++)
        pb_put(&part, ONLY_FIELD, task);
    pb_wrap(&part, 0, call_fields[CALL_RECONCILE]);
    pb_copy(&part, call, PB_BIT(call_fields[CALL_RECONCILE]));
    return part;
}

static bool is_launch(struct span operation) {
    return pb_number(operation, OPERATION_TYPE) == OPERATION_TYPE_LAUNCH;
}

void call_visit_tasks(struct span call, void (*visit)(void *ctx, struct span task), void *ctx) {
    if (call_type_of(call) != CALL_ACCEPT) return;
    for (struct span rest = call_body(call), operation; pb_next(&rest, ACCEPT_OPERATIONS, &operation);) {
        struct span tasks = is_launch(operation)
                                ? pb_get(operation, OPERATION_LAUNCH)
                                : pb_get(pb_get(operation, OPERATION_LAUNCH_GROUP), LAUNCH_GROUP_TASKS);
        for (struct span task; pb_next(&tasks, ONLY_FIELD, &task);)
            visit(ctx, task);
    }
}

size_t call_make_repeatable(struct buf *call) {
    if (call_type_of(span_of_buf(call)) != CALL_ACCEPT) return 0;
    struct span body = call_body(span_of_buf(call));
    struct buf kept = message_new();
    size_t removed = 0;
    pb_copy(&kept, body, PB_BIT(ACCEPT_OPERATIONS));
    for (struct span operation; pb_next(&body, ACCEPT_OPERATIONS, &operation);) {
        if (is_launch(operation) || pb_get(operation, OPERATION_LAUNCH_GROUP).data ||
            pb_get(operation, OPERATION_ID).data)
            pb_put(&kept, ACCEPT_OPERATIONS, operation);
        else
            removed++;
    }
    call_wrap(&kept, CALL_ACCEPT);
    pb_put(&kept, CALL_FRAMEWORK_ID, pb_get(span_of_buf(call), CALL_FRAMEWORK_ID));
    buf_done(call);
    *call = kept;
    return removed;
}

struct buf event_task_lost(struct span task, bool partition_aware, uint64_t wall_ms) {
    struct buf status = message_new();
    pb_put(&status, STATUS_TASK, pb_get(task, TASK_ID));
    pb_put_number(&status, STATUS_STATE, partition_aware ? STATE_DROPPED : STATE_LOST);
    pb_put(&status, STATUS_MESSAGE, span_of_text("Master disconnected"));
    pb_put(&status, STATUS_AGENT, pb_get(task, TASK_AGENT));
    pb_put_double(&status, STATUS_TIMESTAMP, (double)wall_ms / 1000);
    pb_put_number(&status, STATUS_SOURCE, SOURCE_MASTER);
    pb_put_number(&status, STATUS_REASON, REASON_MASTER_DISCONNECTED);
    struct buf event = event_new(EVENT_UPDATE, span_of_buf(&status));
    buf_done(&status);
    return event;
}

bool status_says_unknown(struct span status) {
    uint64_t state = pb_number(status, STATUS_STATE);
    return pb_get(status, STATUS_UUID).len == 0 &&
           (state == STATE_LOST || state == STATE_GONE || state == STATE_UNKNOWN);
}

struct buf event_with_message(struct span status, struct span message) {
    struct buf changed = message_new();
    pb_copy(&changed, status, PB_BIT(STATUS_MESSAGE));
    pb_put(&changed, STATUS_MESSAGE, message);
    struct buf event = event_new(EVENT_UPDATE, span_of_buf(&changed));
    buf_done(&changed);
    return event;
}
