/* SPDX-License-Identifier: Apache-2.0
 * Ties a Java scheduler object to a session and its thread. The three scheduler classes share this. */
#ifndef CONCLAVE_JAVA_BINDING_H
#define CONCLAVE_JAVA_BINDING_H

#include "callbacks.h"
#include "session.h"

struct binding_class {
    struct callback_class callbacks;
    const char *framework_signature, *credential_signature;
    struct session_listener listener; /* its `ctx` will be the binding */
};

struct binding {
    struct callbacks callbacks;
    struct driver *driver;
    struct session *session;
    bool was_registered;
};

/* Reads the fields of `self`, and starts the driver unless it was started before. A failure aborts the driver. */
int binding_start(JNIEnv *env, jobject self, struct driver *driver, const struct binding_class *of,
                  enum session_style style, struct err *err);

#endif
