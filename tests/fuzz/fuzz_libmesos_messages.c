/* SPDX-License-Identifier: Apache-2.0
 * Any bytes as a call and as an event. Whatever libmesos.so builds from them must be well-formed. */
#include "base/check.h"
#include "messages.h"
#include "registration.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void check_built(struct buf message) {
    CHECK(!message.failed && pb_valid(span_of_buf(&message)));
    buf_done(&message);
}

static void task_lose(void *ctx, struct span task) {
    struct buf event = event_task_lost(task, false, 0);
    struct span status = pb_get(event_body(span_of_buf(&event)), ONLY_FIELD);
    (void)ctx;
    CHECK(span_equal(pb_get(status, STATUS_TASK), pb_get(task, TASK_ID)));
    check_built(event);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct span input = {data, len};
    struct buf call = message_new(), acknowledge = message_new();
    struct registration registration;
    pb_copy(&call, input, 0);
    CHECK(pb_valid(input) == span_equal(span_of_buf(&call), input));
    call_visit_tasks(input, task_lose, NULL);
    (void)call_make_repeatable(&call);
    CHECK(call_make_repeatable(&call) == 0);

    registration_init(&registration);
    registration_set(&registration, call_body(input));
    registration_apply(&registration, input);
    registration_complete(&registration, &call);
    CHECK(call_type_of(span_of_buf(&call)) == call_type_of(input));
    check_built(call);
    check_built(registration_subscribe_call(&registration));
    registration_done(&registration);

    (void)pb_double(event_body(input), SUBSCRIBED_HEARTBEAT);
    (void)acknowledge_put(&acknowledge, pb_get(event_body(input), ONLY_FIELD));
    check_built(acknowledge);
    return 0;
}
