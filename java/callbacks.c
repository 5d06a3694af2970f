/* SPDX-License-Identifier: Apache-2.0 */
#include "callbacks.h"

#include <stdio.h>

#include "note.h"

void callbacks_init(struct callbacks *c, const struct callback_class *of, JNIEnv *env, jobject owner) {
    *c = (struct callbacks){.of = of, .env = env};
    if (jvm_failed(env)) return;
    (*env)->GetJavaVM(env, &c->vm);
    c->owner = (*env)->NewWeakGlobalRef(env, owner);
    for (size_t i = 0; i < CALLBACK_TYPES_MAX && of->types[i]; i++) {
        char signature[128];
        (void)snprintf(signature, sizeof signature, "([B)L%s;", of->types[i]);
        jclass type = jvm_class(env, of->types[i]);
        if (!type) return;
        c->types[i] = (*env)->NewGlobalRef(env, type);
        c->parsers[i] = (*env)->GetStaticMethodID(env, type, "parseFrom", signature);
        (*env)->DeleteLocalRef(env, type);
    }
}

void callbacks_done(struct callbacks *c) {
    JNIEnv *env = c->env;
    if (c->owner) (*env)->DeleteWeakGlobalRef(env, c->owner);
    for (size_t i = 0; i < CALLBACK_TYPES_MAX && c->types[i]; i++)
        (*env)->DeleteGlobalRef(env, c->types[i]);
}

void callbacks_run_attached(struct callbacks *c, void (*run)(void *ctx), void *ctx) {
    JavaVMAttachArgs thread = {.version = JNI_VERSION_1_6, .name = (char *)"mesos-driver"};
    /* A thread that is no daemon would keep the JVM alive after main has returned. */
    if ((*c->vm)->AttachCurrentThreadAsDaemon(c->vm, (void **)&c->env, &thread) != JNI_OK) {
        note("The JVM does not accept the driver's thread, so the driver is aborted.");
        return;
    }
    run(ctx);
    callbacks_done(c);
    (*c->vm)->DetachCurrentThread(c->vm);
}

jobject callback_begin(struct callbacks *c) {
    JNIEnv *env = c->env;
    if ((*env)->PushLocalFrame(env, 32)) (*env)->FatalError(env, "libmesos has no memory for a callback");
    jobject owner = (*env)->NewLocalRef(env, c->owner);
    if (!owner) (*env)->PopLocalFrame(env, NULL);
    return owner;
}

jobject callback_message(struct callbacks *c, unsigned type, struct span bytes) {
    JNIEnv *env = c->env;
    jobject array = jvm_new_bytes(env, bytes);
    if (jvm_failed(env)) return NULL;
    jobject message = (*env)->CallStaticObjectMethod(env, c->types[type], c->parsers[type], array);
    (*env)->DeleteLocalRef(env, array);
    return jvm_failed(env) ? NULL : message;
}

jobject callback_list(struct callbacks *c, unsigned type, struct span message, uint32_t number) {
    JNIEnv *env = c->env;
    jobject list = jvm_new(env, "java/util/ArrayList", "()V");
    jmethodID add = jvm_method(env, list, "add", "(Ljava/lang/Object;)Z");
    for (struct span bytes; pb_next(&message, number, &bytes);) {
        jobject item = callback_message(c, type, bytes);
        if (!item) return NULL;
        (*env)->CallBooleanMethod(env, list, add, item);
        (*env)->DeleteLocalRef(env, item);
    }
    return list;
}

void callback_call(struct callbacks *c, const char *name, const char *signature, ...) {
    JNIEnv *env = c->env;
    jobject receiver = jvm_field(env, c->owner, c->of->field, c->of->field_signature);
    jmethodID method = jvm_method(env, receiver, name, signature);
    if (!method) return;
    va_list arguments;
    va_start(arguments, signature);
    (*env)->CallVoidMethodV(env, receiver, method, arguments);
    va_end(arguments);
}

bool callback_end(struct callbacks *c) {
    JNIEnv *env = c->env;
    bool failed = jvm_failed(env);
    if (failed) (*env)->ExceptionDescribe(env);
    (*env)->ExceptionClear(env);
    (*env)->PopLocalFrame(env, NULL);
    return !failed;
}
