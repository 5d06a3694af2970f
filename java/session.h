/* SPDX-License-Identifier: Apache-2.0
 * A scheduler's session with the cluster, on the driver's thread. It takes v1 calls from the driver's mailbox and gives
 * v1 events to a listener. It hides a change of leader that takes less than 2 s. It knows nothing of Java. */
#ifndef CONCLAVE_JAVA_SESSION_H
#define CONCLAVE_JAVA_SESSION_H

#include "driver.h"
#include "pb.h"

enum session_style {
    SESSION_DRIVER, /* MesosSchedulerDriver: the session subscribes by itself, and an error aborts the driver */
    SESSION_V0,     /* V0Mesos: the same, but it waits for the framework's SUBSCRIBE and ignores its content */
    SESSION_V1,     /* V1Mesos: the framework's SUBSCRIBE counts, and an error only disconnects */
};

struct session_listener {
    void (*connected)(void *ctx); /* never called for SESSION_DRIVER */
    void (*disconnected)(void *ctx);
    void (*received)(void *ctx, struct span event);
    void *ctx;
};

struct session_config {
    enum session_style style;
    bool acknowledges; /* the session acknowledges each update after its callback */
    const char *master;
    struct span credential;
    struct span subscribe; /* the body of a SUBSCRIBE; absent for SESSION_V1 */
    struct session_listener listener;
};

struct session;

/* Copies the configuration, and opens no connection. */
int session_new(struct driver *driver, const struct session_config *config, struct session **ret, struct err *err);
/* Returns once the driver does not run any more, and nothing is left to do. */
void session_run(struct session *s);
void session_free(struct session *s);

#endif
