/* SPDX-License-Identifier: Apache-2.0 */
#include "driver.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/clock.h"

#define FLUSH_MS            600000
#define CALLBACK_BLOCKED_MS 1000

struct driver {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct driver_mail mail;
    int mail_fd;
    bool unread;                /* the thread has not taken the newest mail */
    bool busy;                  /* the thread has not dealt with all mail */
    bool alive;                 /* the thread runs, or is about to */
    bool released;              /* the Java object is gone */
    uint64_t callback_began_ms; /* 0 outside callbacks */
    void (*run)(void *ctx);
    void *ctx;
    pid_t thread_id;
};

struct driver *driver_new(void) {
    struct driver *d = malloc(sizeof *d);
    if (d)
        *d = (struct driver){.lock = PTHREAD_MUTEX_INITIALIZER,
                             .changed = PTHREAD_COND_INITIALIZER,
                             .mail.status = DRIVER_NOT_STARTED,
                             .mail_fd = -1};
    return d;
}

static enum driver_status lock(struct driver *d) {
    pthread_mutex_lock(&d->lock);
    return d->mail.status;
}

static enum driver_status unlock(struct driver *d) {
    enum driver_status status = d->mail.status;
    pthread_mutex_unlock(&d->lock);
    return status;
}

static void unlock_and_free_if_unused(struct driver *d) {
    bool unused = d->released && !d->alive;
    unlock(d);
    if (unused) free(d);
}

static void mail_announce(struct driver *d) {
    if (!d->alive) return;
    if (!d->unread && d->mail_fd >= 0) (void)eventfd_write(d->mail_fd, 1);
    d->unread = d->busy = true;
}

static void status_set(struct driver *d, enum driver_status status) {
    d->mail.status = status;
    mail_announce(d);
}

void driver_release(struct driver *d) {
    lock(d);
    d->released = true;
    status_set(d, DRIVER_STOPPED);
    unlock_and_free_if_unused(d);
}

enum driver_status driver_status(struct driver *d) {
    lock(d);
    return unlock(d);
}

bool driver_start(struct driver *d) {
    bool first = lock(d) == DRIVER_NOT_STARTED;
    if (first) {
        d->mail.status = DRIVER_RUNNING;
        d->alive = true;
    }
    unlock(d);
    return first;
}

void driver_cancel(struct driver *d) {
    if (lock(d) == DRIVER_RUNNING) d->mail.status = DRIVER_ABORTED;
    if (d->mail_fd >= 0) close(d->mail_fd);
    call_queue_clear(&d->mail.calls);
    d->alive = d->busy = false;
    pthread_cond_broadcast(&d->changed);
    unlock_and_free_if_unused(d);
}

static void *thread_main(void *ctx) {
    struct driver *d = ctx;
    sigset_t signals; /* OpenSSL writes without MSG_NOSIGNAL */
    sigemptyset(&signals);
    sigaddset(&signals, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    lock(d);
    d->thread_id = gettid();
    unlock(d);
    d->run(d->ctx);
    driver_cancel(d);
    return NULL;
}

int driver_spawn(struct driver *d, void (*run)(void *ctx), void *ctx, struct err *err) {
    pthread_t thread;
    lock(d);
    d->run = run;
    d->ctx = ctx;
    d->mail_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int failure = d->mail_fd < 0 ? errno : 0;
    unlock(d);
    if (failure || (failure = pthread_create(&thread, NULL, thread_main, d)))
        return err_sys(err, failure, "The driver's thread cannot start");
    pthread_detach(thread);
    return 0;
}

enum driver_status driver_stop(struct driver *d, bool teardown) {
    enum driver_status before = lock(d);
    if (before == DRIVER_RUNNING || before == DRIVER_ABORTED) {
        d->mail.teardown = teardown;
        status_set(d, DRIVER_STOPPED);
    }
    unlock(d);
    return before == DRIVER_RUNNING ? DRIVER_STOPPED : before;
}

enum driver_status driver_abort(struct driver *d) {
    if (lock(d) == DRIVER_RUNNING) status_set(d, DRIVER_ABORTED);
    return unlock(d);
}

void driver_flush(struct driver *d) {
    lock(d);
    for (uint64_t now = clock_mono_ms(), end = now + FLUSH_MS; d->busy && now < end; now = clock_mono_ms()) {
        if (d->callback_began_ms && (d->thread_id == gettid() || now - d->callback_began_ms >= CALLBACK_BLOCKED_MS))
            break;
        struct timespec until;
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec++;
        pthread_cond_clockwait(&d->changed, &d->lock, CLOCK_MONOTONIC, &until);
    }
    unlock(d);
}

enum driver_status driver_join(struct driver *d) {
    bool waits = lock(d) == DRIVER_RUNNING && d->thread_id != gettid();
    while (waits && (d->mail.status == DRIVER_RUNNING || d->busy))
        pthread_cond_wait(&d->changed, &d->lock);
    unlock(d);
    driver_flush(d); /* a program that exits after stop and join must not lose its TEARDOWN */
    return driver_status(d);
}

enum driver_status driver_send(struct driver *d, struct buf call) {
    if (lock(d) == DRIVER_RUNNING) {
        call_queue_push(&d->mail.calls, call);
        mail_announce(d);
    } else {
        buf_done(&call);
    }
    return unlock(d);
}

void driver_reconnect(struct driver *d) {
    lock(d);
    d->mail.reconnect = true;
    mail_announce(d);
    unlock(d);
}

int driver_mail_fd(const struct driver *d) {
    return d->mail_fd;
}

struct driver_mail driver_mail_take(struct driver *d) {
    eventfd_t count;
    lock(d);
    if (d->unread) (void)eventfd_read(d->mail_fd, &count);
    struct driver_mail mail = d->mail;
    d->mail = (struct driver_mail){.status = mail.status};
    d->unread = false;
    unlock(d);
    return mail;
}

void driver_mail_done(struct driver *d) {
    lock(d);
    if (d->busy && !d->unread) {
        d->busy = false;
        pthread_cond_broadcast(&d->changed);
    }
    unlock(d);
}

bool driver_callback_begin(struct driver *d, bool last) {
    bool runs = lock(d) == DRIVER_RUNNING;
    if (runs) d->callback_began_ms = clock_mono_ms();
    if (runs && last) status_set(d, DRIVER_ABORTED);
    unlock(d);
    return runs;
}

void driver_callback_end(struct driver *d) {
    lock(d);
    d->callback_began_ms = 0;
    unlock(d);
}
