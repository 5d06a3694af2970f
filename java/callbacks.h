/* SPDX-License-Identifier: Apache-2.0
 * Calls methods of a framework's Java object from the driver's thread. */
#ifndef CONCLAVE_JAVA_CALLBACKS_H
#define CONCLAVE_JAVA_CALLBACKS_H

#include "jvm.h"

#define CALLBACK_TYPES_MAX 8

/* Describes one of the Java classes that have a driver. */
struct callback_class {
    const char *field, *field_signature;   /* where its objects keep the receiver of the callbacks */
    const char *types[CALLBACK_TYPES_MAX]; /* the classes of the messages that callbacks take */
};

struct callbacks {
    const struct callback_class *of;
    JavaVM *vm;
    JNIEnv *env; /* of the thread that owns this struct now */
    jweak owner; /* weak, so that an abandoned driver is finalized */
    jclass types[CALLBACK_TYPES_MAX];
    jmethodID parsers[CALLBACK_TYPES_MAX];
};

/* Must be called within a native method, because only there the framework's classes can be found. It may throw. */
void callbacks_init(struct callbacks *c, const struct callback_class *of, JNIEnv *env, jobject owner);
void callbacks_done(struct callbacks *c);
/* Attaches the calling thread to the JVM, calls `run`, and then callbacks_done. */
void callbacks_run_attached(struct callbacks *c, void (*run)(void *ctx), void *ctx);

/* Opens a frame for the arguments of one callback. Returns the owner, or NULL if no callback can be made. */
jobject callback_begin(struct callbacks *c);
/* `type` is an index into the class's `types`. */
jobject callback_message(struct callbacks *c, unsigned type, struct span bytes);
/* Returns an ArrayList of the fields of `message` that have this number. */
jobject callback_list(struct callbacks *c, unsigned type, struct span message, uint32_t number);
/* The variable arguments are those of the Java method. */
void callback_call(struct callbacks *c, const char *name, const char *signature, ...);
/* Closes the frame. If an exception was thrown, it prints and clears it, and returns false. */
bool callback_end(struct callbacks *c);

#endif
