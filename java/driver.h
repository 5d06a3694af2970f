/* SPDX-License-Identifier: Apache-2.0
 * The state machine of a Mesos driver, and the mailbox between the framework's threads and the driver's own thread.
 * This is the only state that threads share. It knows nothing of schedulers, so an executor driver can use it too.
 * No lock is held during a callback, because frameworks hold their own locks when they call the driver. */
#ifndef CONCLAVE_JAVA_DRIVER_H
#define CONCLAVE_JAVA_DRIVER_H

#include "base/err.h"
#include "call_queue.h"

enum driver_status { DRIVER_NOT_STARTED = 1, DRIVER_RUNNING = 2, DRIVER_ABORTED = 3, DRIVER_STOPPED = 4 };

struct driver;

/* ---- for any thread; a result is what the Java method returns ---- */

struct driver *driver_new(void);
/* Stops the driver without a teardown. Its memory is freed once its thread has ended. */
void driver_release(struct driver *d);
enum driver_status driver_status(struct driver *d);
/* Returns true to the one caller that starts the driver. That caller goes on with driver_spawn or driver_cancel. */
bool driver_start(struct driver *d);
int driver_spawn(struct driver *d, void (*run)(void *ctx), void *ctx, struct err *err);
/* Aborts a driver that could not get its thread. */
void driver_cancel(struct driver *d);
enum driver_status driver_stop(struct driver *d, bool teardown);
enum driver_status driver_abort(struct driver *d);
enum driver_status driver_join(struct driver *d);
/* Takes over the memory of `call`, and queues it if the driver runs. */
enum driver_status driver_send(struct driver *d, struct buf call);
void driver_reconnect(struct driver *d);
/* Waits until the queued calls are answered or dropped. It gives up if a callback is blocked, perhaps by the caller. */
void driver_flush(struct driver *d);

/* ---- for the driver's own thread ---- */

struct driver_mail {
    enum driver_status status;
    bool teardown, reconnect;
    struct call_queue calls;
};

/* Returns a descriptor that is readable while there is new mail. */
int driver_mail_fd(const struct driver *d);
struct driver_mail driver_mail_take(struct driver *d);
/* Says that all mail taken so far has been dealt with. */
void driver_mail_done(struct driver *d);
/* Returns false if the driver does not run, and then no callback may begin. `last` aborts the driver first. */
bool driver_callback_begin(struct driver *d, bool last);
void driver_callback_end(struct driver *d);

#endif
