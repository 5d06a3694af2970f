/* SPDX-License-Identifier: Apache-2.0
 * The natives of MesosExecutorDriver. Each method becomes a v1 call, and each v1 event becomes a callback. */
#include <stdlib.h>

#include "callbacks.h"
#include "executor_session.h"
#include "messages.h"
#include "note.h"

#define DRIVER_FIELD          "__driver"
#define SIGNATURE(parameters) "(L" MESOS_PACKAGE "ExecutorDriver;" parameters ")V"
#define METHOD(name, ...)     NATIVE(jobject, MesosExecutorDriver_##name, ##__VA_ARGS__)

enum { TYPE_EXECUTOR, TYPE_FRAMEWORK, TYPE_AGENT, TYPE_TASK, TYPE_TASK_ID };
enum { FIELD_EXECUTOR = 1, FIELD_FRAMEWORK = 2, FIELD_AGENT = 3 }; /* of Event.Subscribed */

static const struct callback_class executor_class = {
    .field = "executor",
    .field_signature = "L" MESOS_PACKAGE "Executor;",
    .types = {[TYPE_EXECUTOR] = PROTO_CLASS("ExecutorInfo"),
              [TYPE_FRAMEWORK] = PROTO_CLASS("FrameworkInfo"),
              [TYPE_AGENT] = PROTO_CLASS("SlaveInfo"),
              [TYPE_TASK] = PROTO_CLASS("TaskInfo"),
              [TYPE_TASK_ID] = PROTO_CLASS("TaskID")},
};

struct executor_binding {
    struct callbacks callbacks;
    struct driver *driver;
    bool was_registered;
};

static void on_subscribed(struct executor_binding *b, jobject self, struct span body) {
    struct callbacks *c = &b->callbacks;
    jobject agent = callback_message(c, TYPE_AGENT, pb_get(body, FIELD_AGENT));
    if (b->was_registered)
        callback_call(c, "reregistered", SIGNATURE(PROTO("SlaveInfo")), self, agent);
    else
        callback_call(c, "registered", SIGNATURE(PROTO("ExecutorInfo") PROTO("FrameworkInfo") PROTO("SlaveInfo")), self,
                      callback_message(c, TYPE_EXECUTOR, pb_get(body, FIELD_EXECUTOR)),
                      callback_message(c, TYPE_FRAMEWORK, pb_get(body, FIELD_FRAMEWORK)), agent);
    b->was_registered = true;
}

static void on_event(void *ctx, enum executor_event type, struct span body) {
    struct executor_binding *b = ctx;
    struct callbacks *c = &b->callbacks;
    struct span first = pb_get(body, ONLY_FIELD);
    jobject self = callback_begin(c);
    if (!self) return;
    if (type == EXECUTOR_SUBSCRIBED)
        on_subscribed(b, self, body);
    else if (type == EXECUTOR_LAUNCH)
        callback_call(c, "launchTask", SIGNATURE(PROTO("TaskInfo")), self, callback_message(c, TYPE_TASK, first));
    else if (type == EXECUTOR_KILL)
        callback_call(c, "killTask", SIGNATURE(PROTO("TaskID")), self, callback_message(c, TYPE_TASK_ID, first));
    else if (type == EXECUTOR_MESSAGE)
        callback_call(c, "frameworkMessage", SIGNATURE("[B"), self, jvm_new_bytes(c->env, first));
    else if (type == EXECUTOR_ERROR)
        callback_call(c, "error", SIGNATURE("Ljava/lang/String;"), self, jvm_new_string(c->env, first));
    else
        callback_call(c, type == EXECUTOR_SHUTDOWN ? "shutdown" : "disconnected", SIGNATURE(""), self);
    if (callback_end(c)) return;
    note("A callback of the executor threw an exception, so the driver is aborted.");
    driver_abort(b->driver);
}

static void run_session(void *ctx) {
    struct executor_binding *b = ctx;
    executor_session_run(b->driver, on_event, b);
}

static void run_thread(void *ctx) {
    struct executor_binding *b = ctx;
    callbacks_run_attached(&b->callbacks, run_session, b);
    free(b);
}

static bool thread_start(JNIEnv *env, jobject self, struct driver *driver) {
    struct executor_binding *b = calloc(1, sizeof *b);
    struct err err = {0};
    if (!b) return false;
    b->driver = driver;
    callbacks_init(&b->callbacks, &executor_class, env, self);
    if (!jvm_failed(env) && driver_spawn(driver, run_thread, b, &err) == 0) return true;
    if (err.code) note("%s", err.text);
    callbacks_done(&b->callbacks);
    free(b);
    return false;
}

NATIVE(void, MesosExecutorDriver_initialize) {
    (void)jvm_driver_create(env, self, DRIVER_FIELD);
}

NATIVE(void, MesosExecutorDriver_finalize) {
    jvm_driver_release(env, self, DRIVER_FIELD);
}

METHOD(start) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    if (!driver) return NULL;
    if (driver_start(driver) && !thread_start(env, self, driver)) driver_cancel(driver);
    return jvm_status(env, driver_status(driver));
}

METHOD(stop) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    return driver ? jvm_status(env, driver_stop(driver, false)) : NULL;
}

METHOD(abort) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    return driver ? jvm_status(env, driver_abort(driver)) : NULL;
}

METHOD(join) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    return driver ? jvm_status(env, driver_join(driver)) : NULL;
}

static jobject submit(JNIEnv *env, jobject self, jvm_encoder encode, jobject value,
                      struct buf (*call_of)(struct span)) {
    struct buf bytes = message_new();
    encode(env, &bytes, value);
    if (bytes.failed) jvm_throw(env, "java/lang/IllegalArgumentException", "The call has more than 64 MiB");
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    jobject status = driver ? jvm_status(env, driver_send(driver, call_of(span_of_buf(&bytes)))) : NULL;
    buf_done(&bytes);
    return status;
}

METHOD(sendStatusUpdate, jobject status) {
    return submit(env, self, jvm_encode_message, status, executor_call_update);
}

METHOD(sendFrameworkMessage, jobject data) {
    return submit(env, self, jvm_encode_bytes, data, executor_call_message);
}
