/* SPDX-License-Identifier: Apache-2.0
 * The natives of MesosNativeLibrary, and what happens when the JVM loads the library. */
#include <stdlib.h>

#include "jvm.h"
#include "wire/mesos_version.h"

JNIEXPORT jint JNI_OnLoad(JavaVM *vm, void *reserved) {
    JNIEnv *env;
    (void)reserved;
    if ((*vm)->GetEnv(vm, (void **)&env, JNI_VERSION_1_6) != JNI_OK) return JNI_ERR;
    /* The Java side expects the library to set this flag, and refuses to tell the version without it. */
    jclass loader = jvm_class(env, MESOS_PACKAGE "MesosNativeLibrary");
    jfieldID loaded = loader ? (*env)->GetStaticFieldID(env, loader, "loaded", "Z") : NULL;
    if (!loaded) return JNI_ERR;
    (*env)->SetStaticBooleanField(env, loader, loaded, JNI_TRUE);
    return JNI_VERSION_1_6;
}

NATIVE(jobject, MesosNativeLibrary__1version) {
    char *rest;
    jlong major = strtol(MESOS_VERSION, &rest, 10), minor = strtol(rest + 1, &rest, 10),
          patch = strtol(rest + 1, NULL, 10);
    (void)self;
    return jvm_new(env, MESOS_PACKAGE "MesosNativeLibrary$Version", "(JJJ)V", major, minor, patch);
}
