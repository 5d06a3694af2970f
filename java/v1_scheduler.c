/* SPDX-License-Identifier: Apache-2.0
 * The natives of V1Mesos and V0Mesos. Their frameworks send v1 calls and receive v1 events themselves. */
#include <unistd.h>

#include "binding.h"
#include "messages.h"
#include "note.h"

#define DRIVER_FIELD          "__mesos"
#define V1_PACKAGE            MESOS_PACKAGE "v1/"
#define EVENT_CLASS           V1_PACKAGE "scheduler/Protos$Event"
#define SIGNATURE(parameters) "(L" V1_PACKAGE "scheduler/Mesos;" parameters ")V"

/* These classes have no status that could show an exception. So it ends the process, as in Mesos. */
static void call_back(struct binding *b, const char *name, const struct span *event) {
    struct callbacks *c = &b->callbacks;
    jobject self = callback_begin(c);
    if (!self) return;
    if (event)
        callback_call(c, name, SIGNATURE("L" EVENT_CLASS ";"), self, callback_message(c, 0, *event));
    else
        callback_call(c, name, SIGNATURE(""), self);
    if (callback_end(c)) return;
    note("The callback '%s' threw an exception, so the process ends.", name);
    _exit(1);
}

static void on_connected(void *ctx) {
    call_back(ctx, "connected", NULL);
}

static void on_disconnected(void *ctx) {
    call_back(ctx, "disconnected", NULL);
}

static void on_received(void *ctx, struct span event) {
    call_back(ctx, "received", &event);
}

static const struct binding_class v1_scheduler = {
    .callbacks = {"scheduler", "L" V1_PACKAGE "scheduler/Scheduler;", {EVENT_CLASS}},
    .framework_signature = "L" V1_PACKAGE "Protos$FrameworkInfo;",
    .credential_signature = "L" V1_PACKAGE "Protos$Credential;",
    .listener = {.connected = on_connected, .disconnected = on_disconnected, .received = on_received},
};

static void initialize(JNIEnv *env, jobject self, enum session_style style) {
    struct driver *driver = jvm_driver_create(env, self, DRIVER_FIELD);
    struct err err;
    if (driver && binding_start(env, self, driver, &v1_scheduler, style, &err))
        jvm_throw(env, "java/lang/IllegalArgumentException", err.text);
}

static void submit(JNIEnv *env, jobject self, jobject message) {
    struct buf call = message_new();
    jvm_encode_message(env, &call, message);
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    if (!driver) {
        buf_done(&call);
        return;
    }
    bool teardown = call_type_of(span_of_buf(&call)) == CALL_TEARDOWN;
    driver_send(driver, call);
    if (teardown) driver_flush(driver); /* frameworks exit right after it */
}

NATIVE(void, v1_scheduler_V1Mesos_initialize) {
    initialize(env, self, SESSION_V1);
}

NATIVE(void, v1_scheduler_V0Mesos_initialize) {
    initialize(env, self, SESSION_V0);
}

NATIVE(void, v1_scheduler_V1Mesos_finalize) {
    jvm_driver_release(env, self, DRIVER_FIELD);
}

NATIVE(void, v1_scheduler_V0Mesos_finalize) {
    jvm_driver_release(env, self, DRIVER_FIELD);
}

NATIVE(void, v1_scheduler_V1Mesos_send, jobject call) {
    submit(env, self, call);
}

NATIVE(void, v1_scheduler_V0Mesos_send, jobject call) {
    submit(env, self, call);
}

NATIVE(void, v1_scheduler_V1Mesos_reconnect) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    if (driver) driver_reconnect(driver);
}
