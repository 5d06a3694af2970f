/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/restarts.h"

#include "wire/arena.h"
#include "wire/protobuf.h"

#define ARENA_BYTES_MAX (1u << 20)

static void request_send(void *ctx, const struct instance *task, uint64_t asked_ms) {
    Conclave__RestartLink__Request request = CONCLAVE__RESTART_LINK__REQUEST__INIT;
    Conclave__Link__TaskKey key = CONCLAVE__LINK__TASK_KEY__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    if (task) {
        launch.index = task->key.launch.index;
        launch.n = task->key.launch.n;
        launch.k = task->key.launch.k;
        key.framework_id = (char *)(uintptr_t)task->key.framework_id;
        key.task_id = (char *)(uintptr_t)task->key.task_id;
        key.launch = &launch;
        key.state = engine_task_state(task);
        request.task = &key;
    }
    request.has_asked_ms = asked_ms != 0;
    request.asked_ms = asked_ms;
    (void)master_link_ask(ctx, CONCLAVE__RESTART_LINK__FRAME_TYPE__REQUEST, &request.base);
}

void restarts_welcome(struct master_link *masters, struct engine *engine) {
    local_restarts_leader_found(engine_local_restarts(engine), request_send, masters);
}

static void policy_take(struct engine *engine, const Conclave__RestartLink__Response *response) {
    const Conclave__Link__TaskKey *of = response->task;
    const Conclave__RestartLink__Policy *given = response->policy;
    const struct launch_key key = {of->framework_id, of->task_id, {of->launch->index, of->launch->n, of->launch->k}};
    if (!given) {
        struct instance *task = task_table_find(engine_tasks(engine), &key);
        if (task) local_restart_deny(task, response->ask_again);
        return;
    }
    const struct restart_policy policy = {.after_success = given->after_success,
                                          .delay_ms = given->delay_ms,
                                          .max_delay_ms = given->max_delay_ms,
                                          .window_ms = given->window_ms,
                                          .growth_percent = given->growth_percent,
                                          .max_attempts = given->max_attempts};
    engine_restart_allow(engine, &key, &policy, given->failures);
}

int restarts_response_take(struct master_link *masters, struct engine *engine, const uint8_t *payload, size_t len,
                           struct err *err) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, ARENA_BYTES_MAX);
    int rc = protobuf_parse(&conclave__restart_link__response__descriptor, payload, len, 0, &arena, &message, err);
    const Conclave__RestartLink__Response *response = (const Conclave__RestartLink__Response *)message;
    if (rc == 0 && master_link_obeys(masters, response->fence)) {
        local_restarts_leader_responded(engine_local_restarts(engine), response->asked_ms);
        if (response->task) policy_take(engine, response);
    }
    arena_done(&arena);
    return rc;
}
