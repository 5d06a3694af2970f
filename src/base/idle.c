/* SPDX-License-Identifier: Apache-2.0 */
#include "base/idle.h"

#include <pthread.h>
#include <sched.h>

#include "base/check.h"

struct idle_work {
    void (*work)(void *ctx);
    void *ctx;
};

static void *thread_main(void *arg) {
    const struct idle_work *w = arg;
    (void)sched_setscheduler(0, SCHED_IDLE, &(struct sched_param){0}); /* on Linux: of this thread */
    w->work(w->ctx);
    return NULL;
}

/* Without privileges a thread cannot leave SCHED_IDLE, so the work has a thread of its own. */
void idle_run(void (*work)(void *ctx), void *ctx) {
    struct idle_work w = {work, ctx};
    pthread_t thread;
    if (pthread_create(&thread, NULL, thread_main, &w) == 0)
        CHECK(pthread_join(thread, NULL) == 0);
    else
        work(ctx);
}
