/* SPDX-License-Identifier: Apache-2.0
 * The natives of MesosSchedulerDriver. Each method becomes a v1 call, and each v1 event becomes a callback. */
#include "binding.h"
#include "messages.h"
#include "note.h"

#define DRIVER_FIELD          "__driver"
#define SIGNATURE(parameters) "(L" MESOS_PACKAGE "SchedulerDriver;" parameters ")V"
#define METHOD(name, ...)     NATIVE(jobject, MesosSchedulerDriver_##name, ##__VA_ARGS__)

enum { TYPE_FRAMEWORK_ID, TYPE_MASTER_INFO, TYPE_OFFER, TYPE_OFFER_ID, TYPE_STATUS, TYPE_EXECUTOR_ID, TYPE_AGENT_ID };

/* ---- callbacks ---- */

static void on_subscribed(struct binding *b, jobject self, struct span body) {
    struct callbacks *c = &b->callbacks;
    jobject master = callback_message(c, TYPE_MASTER_INFO, pb_get(body, SUBSCRIBED_MASTER));
    if (b->was_registered)
        callback_call(c, "reregistered", SIGNATURE(PROTO("MasterInfo")), self, master);
    else
        callback_call(c, "registered", SIGNATURE(PROTO("FrameworkID") PROTO("MasterInfo")), self,
                      callback_message(c, TYPE_FRAMEWORK_ID, pb_get(body, SUBSCRIBED_ID)), master);
    b->was_registered = true;
}

static void on_message(struct callbacks *c, jobject self, struct span body) {
    callback_call(c, "frameworkMessage", SIGNATURE(PROTO("ExecutorID") PROTO("SlaveID") "[B"), self,
                  callback_message(c, TYPE_EXECUTOR_ID, pb_get(body, MESSAGE_EXECUTOR)),
                  callback_message(c, TYPE_AGENT_ID, pb_get(body, MESSAGE_AGENT)),
                  jvm_new_bytes(c->env, pb_get(body, MESSAGE_DATA)));
}

static void on_failure(struct callbacks *c, jobject self, struct span body) {
    struct span agent_id = pb_get(body, FAILURE_AGENT), executor_id = pb_get(body, FAILURE_EXECUTOR);
    if (!agent_id.data) return;
    jobject agent = callback_message(c, TYPE_AGENT_ID, agent_id);
    if (executor_id.data)
        callback_call(c, "executorLost", SIGNATURE(PROTO("ExecutorID") PROTO("SlaveID") "I"), self,
                      callback_message(c, TYPE_EXECUTOR_ID, executor_id), agent, (jint)pb_number(body, FAILURE_STATUS));
    else
        callback_call(c, "slaveLost", SIGNATURE(PROTO("SlaveID")), self, agent);
}

static void on_error(struct callbacks *c, jobject self, struct span text) {
    callback_call(c, "error", SIGNATURE("Ljava/lang/String;"), self, jvm_new_string(c->env, text));
}

static void callback_finish(struct binding *b) {
    if (callback_end(&b->callbacks)) return;
    note("A callback of the scheduler threw an exception, so the driver is aborted.");
    driver_abort(b->driver);
}

static void on_received(void *ctx, struct span event) {
    struct binding *b = ctx;
    struct callbacks *c = &b->callbacks;
    struct span body = event_body(event), first = pb_get(body, ONLY_FIELD);
    jobject self = callback_begin(c);
    if (!self) return;
    switch (event_type_of(event)) {
    case EVENT_SUBSCRIBED:
        on_subscribed(b, self, body);
        break;
    case EVENT_OFFERS:
        if (first.data)
            callback_call(c, "resourceOffers", SIGNATURE("Ljava/util/List;"), self,
                          callback_list(c, TYPE_OFFER, body, ONLY_FIELD));
        break;
    case EVENT_RESCIND:
        callback_call(c, "offerRescinded", SIGNATURE(PROTO("OfferID")), self,
                      callback_message(c, TYPE_OFFER_ID, first));
        break;
    case EVENT_UPDATE:
        callback_call(c, "statusUpdate", SIGNATURE(PROTO("TaskStatus")), self, callback_message(c, TYPE_STATUS, first));
        break;
    case EVENT_MESSAGE:
        on_message(c, self, body);
        break;
    case EVENT_FAILURE:
        on_failure(c, self, body);
        break;
    case EVENT_ERROR:
        on_error(c, self, first);
        break;
    default: /* the other events have no callback */
        break;
    }
    callback_finish(b);
}

static void on_disconnected(void *ctx) {
    struct binding *b = ctx;
    jobject self = callback_begin(&b->callbacks);
    if (!self) return;
    callback_call(&b->callbacks, "disconnected", SIGNATURE(""), self);
    callback_finish(b);
}

static const struct binding_class scheduler_driver = {
    .callbacks.field = "scheduler",
    .callbacks.field_signature = "L" MESOS_PACKAGE "Scheduler;",
    .callbacks.types = {[TYPE_FRAMEWORK_ID] = PROTO_CLASS("FrameworkID"),
                        [TYPE_MASTER_INFO] = PROTO_CLASS("MasterInfo"),
                        [TYPE_OFFER] = PROTO_CLASS("Offer"),
                        [TYPE_OFFER_ID] = PROTO_CLASS("OfferID"),
                        [TYPE_STATUS] = PROTO_CLASS("TaskStatus"),
                        [TYPE_EXECUTOR_ID] = PROTO_CLASS("ExecutorID"),
                        [TYPE_AGENT_ID] = PROTO_CLASS("SlaveID")},
    .framework_signature = PROTO("FrameworkInfo"),
    .credential_signature = PROTO("Credential"),
    .listener = {.disconnected = on_disconnected, .received = on_received},
};

/* ---- the life of a driver ---- */

static jobject apply(JNIEnv *env, jobject self, enum driver_status (*function)(struct driver *d)) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    return driver ? jvm_status(env, function(driver)) : NULL;
}

NATIVE(void, MesosSchedulerDriver_initialize) {
    (void)jvm_driver_create(env, self, DRIVER_FIELD);
}

NATIVE(void, MesosSchedulerDriver_finalize) {
    jvm_driver_release(env, self, DRIVER_FIELD);
}

/* As in Mesos, a driver that cannot start calls `error` on the caller's thread. */
static void start_failed(JNIEnv *env, jobject self, const char *text) {
    struct callbacks c;
    callbacks_init(&c, &scheduler_driver.callbacks, env, self);
    if (!jvm_failed(env) && callback_begin(&c)) {
        on_error(&c, self, span_of_text(text));
        (void)callback_end(&c);
    }
    callbacks_done(&c);
}

METHOD(start) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    struct err err;
    if (!driver || driver_status(driver) != DRIVER_NOT_STARTED) return apply(env, self, driver_status);
    if (binding_start(env, self, driver, &scheduler_driver, SESSION_DRIVER, &err) == 0)
        return jvm_status(env, DRIVER_RUNNING);
    start_failed(env, self, err.text);
    return jvm_status(env, DRIVER_ABORTED);
}

METHOD(stop, jboolean failover) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    return driver ? jvm_status(env, driver_stop(driver, !failover)) : NULL;
}

METHOD(abort) {
    return apply(env, self, driver_abort);
}

METHOD(join) {
    return apply(env, self, driver_join);
}

/* ---- calls ---- */

/* Queues a call, unless reading its arguments has thrown. It takes over the memory of `body`. */
static jobject submit(JNIEnv *env, jobject self, enum call_type type, struct buf body) {
    struct driver *driver = jvm_driver(env, self, DRIVER_FIELD);
    if (!driver) {
        buf_done(&body);
        return NULL;
    }
    call_wrap(&body, type);
    return jvm_status(env, driver_send(driver, body));
}

static struct buf body_of(JNIEnv *env, uint32_t number, jobject message) {
    struct buf body = message_new();
    jvm_put(env, &body, number, jvm_encode_message, message);
    return body;
}

static struct buf body_of_all(JNIEnv *env, uint32_t number, jvm_encoder encode, jobject collection) {
    struct buf body = message_new();
    jvm_put_all(env, &body, number, encode, collection);
    return body;
}

static void encode_launch(JNIEnv *env, struct buf *out, jobject tasks) {
    pb_put_number(out, OPERATION_TYPE, OPERATION_TYPE_LAUNCH);
    size_t start = out->len;
    jvm_put_all(env, out, ONLY_FIELD, jvm_encode_message, tasks);
    pb_wrap(out, start, OPERATION_LAUNCH);
}

static jobject launch(JNIEnv *env, jobject self, struct buf body, jobject tasks, jobject filters) {
    jvm_put(env, &body, ACCEPT_OPERATIONS, encode_launch, tasks);
    jvm_put(env, &body, ACCEPT_FILTERS, jvm_encode_message, filters);
    return submit(env, self, CALL_ACCEPT, body);
}

/* The symbol of an overloaded method spells out the types of its parameters. */
#define LAUNCH_TASKS(first)                                                                                            \
    METHOD(launchTasks__##first##Ljava_util_Collection_2Lorg_apache_mesos_Protos_00024Filters_2, jobject offers,       \
           jobject tasks, jobject filters)

LAUNCH_TASKS(Lorg_apache_mesos_Protos_00024OfferID_2) {
    return launch(env, self, body_of(env, ACCEPT_OFFERS, offers), tasks, filters);
}

LAUNCH_TASKS(Ljava_util_Collection_2) {
    return launch(env, self, body_of_all(env, ACCEPT_OFFERS, jvm_encode_message, offers), tasks, filters);
}

METHOD(acceptOffers, jobject offers, jobject operations, jobject filters) {
    struct buf body = body_of_all(env, ACCEPT_OFFERS, jvm_encode_message, offers);
    jvm_put_all(env, &body, ACCEPT_OPERATIONS, jvm_encode_message, operations);
    jvm_put(env, &body, ACCEPT_FILTERS, jvm_encode_message, filters);
    return submit(env, self, CALL_ACCEPT, body);
}

METHOD(declineOffer, jobject offer, jobject filters) {
    struct buf body = body_of(env, DECLINE_OFFERS, offer);
    jvm_put(env, &body, DECLINE_FILTERS, jvm_encode_message, filters);
    return submit(env, self, CALL_DECLINE, body);
}

METHOD(killTask, jobject task) {
    return submit(env, self, CALL_KILL, body_of(env, TARGET_TASK, task));
}

METHOD(acknowledgeStatusUpdate, jobject update) {
    if (jvm_flag(env, self, "implicitAcknowledgements")) {
        note("acknowledgeStatusUpdate is ignored, because this driver was created with implicit acknowledgements.");
        return apply(env, self, driver_status);
    }
    struct buf status = message_new(), body = message_new();
    jvm_encode_message(env, &status, update);
    bool needed = acknowledge_put(&body, span_of_buf(&status));
    buf_done(&status);
    return needed ? submit(env, self, CALL_ACKNOWLEDGE, body) : apply(env, self, driver_status);
}

METHOD(reconcileTasks, jobject updates) {
    struct buf statuses = body_of_all(env, ONLY_FIELD, jvm_encode_message, updates), body = message_new();
    for (struct span rest = span_of_buf(&statuses), status; pb_next(&rest, ONLY_FIELD, &status);)
        reconcile_put(&body, pb_get(status, STATUS_TASK), pb_get(status, STATUS_AGENT));
    body.failed |= statuses.failed;
    buf_done(&statuses);
    return submit(env, self, CALL_RECONCILE, body);
}

/* An empty collection means no role to the Java driver, but all roles to the master. */
static jobject submit_roles(JNIEnv *env, jobject self, enum call_type type, jobject roles) {
    struct buf body = body_of_all(env, ONLY_FIELD, jvm_encode_string, roles);
    return body.len ? submit(env, self, type, body) : apply(env, self, driver_status);
}

METHOD(reviveOffers__) {
    return submit(env, self, CALL_REVIVE, message_new());
}

METHOD(reviveOffers__Ljava_util_Collection_2, jobject roles) {
    return submit_roles(env, self, CALL_REVIVE, roles);
}

METHOD(suppressOffers__) {
    return submit(env, self, CALL_SUPPRESS, message_new());
}

METHOD(suppressOffers__Ljava_util_Collection_2, jobject roles) {
    return submit_roles(env, self, CALL_SUPPRESS, roles);
}

METHOD(requestResources, jobject requests) {
    return submit(env, self, CALL_REQUEST, body_of_all(env, ONLY_FIELD, jvm_encode_message, requests));
}

METHOD(sendFrameworkMessage, jobject executor, jobject agent, jobject data) {
    struct buf body = body_of(env, MESSAGE_AGENT, agent);
    jvm_put(env, &body, MESSAGE_EXECUTOR, jvm_encode_message, executor);
    jvm_put(env, &body, MESSAGE_DATA, jvm_encode_bytes, data);
    return submit(env, self, CALL_MESSAGE, body);
}

static jobject update(JNIEnv *env, jobject self, jobject info, jobject suppressed, jobject constraints) {
    struct buf body = body_of(env, SUBSCRIBE_INFO, info);
    jvm_put_all(env, &body, SUBSCRIBE_SUPPRESSED, jvm_encode_string, suppressed);
    if (constraints) jvm_put(env, &body, SUBSCRIBE_CONSTRAINTS, jvm_encode_message, constraints);
    return submit(env, self, CALL_UPDATE_FRAMEWORK, body);
}

METHOD(updateFramework, jobject info, jobject suppressed) {
    return update(env, self, info, suppressed, NULL);
}

METHOD(updateFrameworkWithConstraints, jobject info, jobject suppressed, jobject constraints) {
    return update(env, self, info, suppressed, constraints);
}
