/* SPDX-License-Identifier: Apache-2.0
 * Moves values between Java and C. Each function does nothing while an exception is pending, so callers check once.
 * No class is cached in a global: each driver uses the classes of its own class loader. */
#ifndef CONCLAVE_JAVA_JVM_H
#define CONCLAVE_JAVA_JVM_H

#include <jni.h>

#include "driver.h"
#include "pb.h"

#define MESOS_PACKAGE     "org/apache/mesos/"
#define PROTO_CLASS(name) (MESOS_PACKAGE "Protos$" name)
#define PROTO(name)       "L" MESOS_PACKAGE "Protos$" name ";"

/* Begins the definition of a native method. Its parameters are `env`, `self`, and those that are given. */
#define NATIVE(result, name, ...)                                                                                      \
    JNIEXPORT result Java_org_apache_mesos_##name(JNIEnv *env, jobject self, ##__VA_ARGS__);                           \
    JNIEXPORT result Java_org_apache_mesos_##name(JNIEnv *env, jobject self, ##__VA_ARGS__)

bool jvm_failed(JNIEnv *env);
void jvm_throw(JNIEnv *env, const char *class_name, const char *text);
/* Finds a class through the loader of the native method that is running. */
jclass jvm_class(JNIEnv *env, const char *name);
/* Throws a NullPointerException if `object` is null. */
jmethodID jvm_method(JNIEnv *env, jobject object, const char *name, const char *signature);
/* A field that this version of the jar does not have reads as null or false. */
jobject jvm_field(JNIEnv *env, jobject object, const char *name, const char *signature);
bool jvm_flag(JNIEnv *env, jobject object, const char *name);

/* A Java object keeps its driver in a field of type long. */
struct driver *jvm_driver_create(JNIEnv *env, jobject self, const char *field);
/* Throws, and returns NULL, if the object was finalized. */
struct driver *jvm_driver(JNIEnv *env, jobject self, const char *field);
void jvm_driver_release(JNIEnv *env, jobject self, const char *field);
jobject jvm_status(JNIEnv *env, enum driver_status status);

/* These append the bytes of a byte[], of a String in UTF-8, and of a protobuf message. */
typedef void (*jvm_encoder)(JNIEnv *env, struct buf *out, jobject value);
void jvm_encode_bytes(JNIEnv *env, struct buf *out, jobject value);
void jvm_encode_string(JNIEnv *env, struct buf *out, jobject value);
void jvm_encode_message(JNIEnv *env, struct buf *out, jobject value);
/* These append a value, or each element of a Collection, as a protobuf field. */
void jvm_put(JNIEnv *env, struct buf *out, uint32_t number, jvm_encoder encode, jobject value);
void jvm_put_all(JNIEnv *env, struct buf *out, uint32_t number, jvm_encoder encode, jobject collection);

jobject jvm_new(JNIEnv *env, const char *class_name, const char *signature, ...);
jobject jvm_new_bytes(JNIEnv *env, struct span bytes);
jobject jvm_new_string(JNIEnv *env, struct span utf8);

#endif
