/* SPDX-License-Identifier: Apache-2.0 */
#include "jvm.h"

bool jvm_failed(JNIEnv *env) {
    return (*env)->ExceptionCheck(env);
}

jclass jvm_class(JNIEnv *env, const char *name) {
    return jvm_failed(env) ? NULL : (*env)->FindClass(env, name);
}

void jvm_throw(JNIEnv *env, const char *class_name, const char *text) {
    jobject exception = jvm_new(env, class_name, "(Ljava/lang/String;)V", jvm_new_string(env, span_of_text(text)));
    if (exception) (*env)->Throw(env, exception);
}

static bool is_usable(JNIEnv *env, jobject object) {
    if (!object) jvm_throw(env, "java/lang/NullPointerException", "An argument of the Mesos driver is null");
    return !jvm_failed(env);
}

jmethodID jvm_method(JNIEnv *env, jobject object, const char *name, const char *signature) {
    if (!is_usable(env, object)) return NULL;
    jclass type = (*env)->GetObjectClass(env, object);
    jmethodID method = (*env)->GetMethodID(env, type, name, signature);
    (*env)->DeleteLocalRef(env, type);
    return method;
}

/* `argument` is ignored by a method without parameters. */
static jobject invoke(JNIEnv *env, jobject object, const char *name, const char *signature, jobject argument) {
    jmethodID method = jvm_method(env, object, name, signature);
    jobject result = method ? (*env)->CallObjectMethod(env, object, method, argument) : NULL;
    return jvm_failed(env) ? NULL : result;
}

/* ---- fields ---- */

/* Looks in the topmost class below Object, because a framework's subclass may have a field of the same name. */
static jfieldID field_find(JNIEnv *env, jobject object, const char *name, const char *signature) {
    if (jvm_failed(env) || (*env)->PushLocalFrame(env, 16)) return NULL;
    jclass type = (*env)->GetObjectClass(env, object);
    for (jclass parent; (parent = (*env)->GetSuperclass(env, type)) && (*env)->GetSuperclass(env, parent);)
        type = parent;
    jfieldID field = (*env)->GetFieldID(env, type, name, signature);
    (*env)->ExceptionClear(env);
    (*env)->PopLocalFrame(env, NULL);
    return field;
}

jobject jvm_field(JNIEnv *env, jobject object, const char *name, const char *signature) {
    jfieldID field = field_find(env, object, name, signature);
    return field ? (*env)->GetObjectField(env, object, field) : NULL;
}

bool jvm_flag(JNIEnv *env, jobject object, const char *name) {
    jfieldID field = field_find(env, object, name, "Z");
    return field && (*env)->GetBooleanField(env, object, field);
}

/* ---- drivers ---- */

struct driver *jvm_driver_create(JNIEnv *env, jobject self, const char *field) {
    jfieldID id = field_find(env, self, field, "J");
    struct driver *driver = id ? driver_new() : NULL;
    if (driver)
        (*env)->SetLongField(env, self, id, (jlong)(intptr_t)driver);
    else
        jvm_throw(env, "java/lang/IllegalStateException", "There is no memory for the driver, or its jar is too old");
    return driver;
}

static struct driver *driver_in(JNIEnv *env, jobject self, jfieldID id) {
    return id ? (struct driver *)(intptr_t)(*env)->GetLongField(env, self, id) : NULL;
}

struct driver *jvm_driver(JNIEnv *env, jobject self, const char *field) {
    struct driver *driver = driver_in(env, self, field_find(env, self, field, "J"));
    if (!driver) jvm_throw(env, "java/lang/IllegalStateException", "The Mesos driver was finalized");
    return driver;
}

void jvm_driver_release(JNIEnv *env, jobject self, const char *field) {
    jfieldID id = field_find(env, self, field, "J");
    struct driver *driver = driver_in(env, self, id);
    if (!driver) return;
    (*env)->SetLongField(env, self, id, 0);
    driver_release(driver);
}

jobject jvm_status(JNIEnv *env, enum driver_status status) {
    jclass type = jvm_class(env, PROTO_CLASS("Status"));
    jmethodID value_of = type ? (*env)->GetStaticMethodID(env, type, "valueOf", "(I)" PROTO("Status")) : NULL;
    return value_of ? (*env)->CallStaticObjectMethod(env, type, value_of, (jint)status) : NULL;
}

/* ---- from Java ---- */

static jobject charset_name(JNIEnv *env) {
    return jvm_failed(env) ? NULL : (*env)->NewStringUTF(env, "UTF-8");
}

void jvm_encode_bytes(JNIEnv *env, struct buf *out, jobject value) {
    jsize len = is_usable(env, value) ? (*env)->GetArrayLength(env, value) : 0;
    uint8_t *room = len ? buf_reserve(out, (size_t)len) : NULL;
    if (!room) return;
    (*env)->GetByteArrayRegion(env, value, 0, len, (jbyte *)room);
    out->len += (size_t)len;
}

void jvm_encode_string(JNIEnv *env, struct buf *out, jobject value) {
    jvm_encode_bytes(env, out, invoke(env, value, "getBytes", "(Ljava/lang/String;)[B", charset_name(env)));
}

void jvm_encode_message(JNIEnv *env, struct buf *out, jobject value) {
    jvm_encode_bytes(env, out, invoke(env, value, "toByteArray", "()[B", NULL));
}

void jvm_put(JNIEnv *env, struct buf *out, uint32_t number, jvm_encoder encode, jobject value) {
    size_t start = out->len;
    encode(env, out, value);
    pb_wrap(out, start, number);
}

void jvm_put_all(JNIEnv *env, struct buf *out, uint32_t number, jvm_encoder encode, jobject collection) {
    jobjectArray items = invoke(env, collection, "toArray", "()[Ljava/lang/Object;", NULL);
    jsize count = items ? (*env)->GetArrayLength(env, items) : 0;
    for (jsize i = 0; i < count && !jvm_failed(env) && (*env)->PushLocalFrame(env, 16) == 0; i++) {
        jvm_put(env, out, number, encode, (*env)->GetObjectArrayElement(env, items, i));
        (*env)->PopLocalFrame(env, NULL);
    }
}

/* ---- to Java ---- */

jobject jvm_new(JNIEnv *env, const char *class_name, const char *signature, ...) {
    jclass type = jvm_class(env, class_name);
    jmethodID constructor = type ? (*env)->GetMethodID(env, type, "<init>", signature) : NULL;
    if (!constructor) return NULL;
    va_list arguments;
    va_start(arguments, signature);
    jobject object = (*env)->NewObjectV(env, type, constructor, arguments);
    va_end(arguments);
    return jvm_failed(env) ? NULL : object;
}

jobject jvm_new_bytes(JNIEnv *env, struct span bytes) {
    jbyteArray array = jvm_failed(env) ? NULL : (*env)->NewByteArray(env, (jsize)bytes.len);
    if (array && bytes.len) (*env)->SetByteArrayRegion(env, array, 0, (jsize)bytes.len, (const jbyte *)bytes.data);
    return array;
}

/* NewStringUTF would need valid text in the JVM's own variant of UTF-8. */
jobject jvm_new_string(JNIEnv *env, struct span utf8) {
    return jvm_new(env, "java/lang/String", "([BLjava/lang/String;)V", jvm_new_bytes(env, utf8), charset_name(env));
}
