/* SPDX-License-Identifier: Apache-2.0
 * An executor's session with its agent, on the driver's thread. It takes calls from the mailbox, and keeps each
 * until the agent has answered it. So no update is lost while the agent restarts. It knows nothing of Java. */
#ifndef CONCLAVE_JAVA_EXECUTOR_SESSION_H
#define CONCLAVE_JAVA_EXECUTOR_SESSION_H

#include "driver.h"
#include "pb.h"

/* The types of mesos.v1.executor.Event. The session makes DISCONNECTED itself. */
enum executor_event {
    EXECUTOR_DISCONNECTED = 0,
    EXECUTOR_SUBSCRIBED = 1,
    EXECUTOR_LAUNCH = 2,
    EXECUTOR_KILL = 3,
    EXECUTOR_ACKNOWLEDGED = 4,
    EXECUTOR_MESSAGE = 5,
    EXECUTOR_ERROR = 6,
    EXECUTOR_SHUTDOWN = 7,
    EXECUTOR_LAUNCH_GROUP = 8,
};

typedef void (*executor_listener)(void *ctx, enum executor_event type, struct span body);

/* Returns once the driver does not run any more, and its calls are sent. It finds the agent in the environment. */
void executor_session_run(struct driver *driver, executor_listener listener, void *ctx);

/* These return a call for driver_send. An update gets its uuid and its time here. */
struct buf executor_call_update(struct span status);
struct buf executor_call_message(struct span data);

#endif
