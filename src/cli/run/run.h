/* SPDX-License-Identifier: Apache-2.0
 * What conclave run knows of its task, and the calls that it makes for it (calls.c). */
#ifndef CONCLAVE_CLI_RUN_RUN_H
#define CONCLAVE_CLI_RUN_RUN_H

#include "base/buf.h"
#include "cli/client/options.h"
#include "cli/run/shortage.h"
#include "mesos/v1/mesos.pb-c.h"

struct run_task {
    char *const *words; /* the command: a line for the shell, or a program and its arguments */
    int word_count;
    const char *user, *role;    /* NULL: the caller, and the default role */
    struct flag_list variables; /* KEY=VALUE, or KEY for the caller's value */
    const char *image;          /* or NULL */
    const char *directory;      /* --workdir, or NULL */
    struct flag_list volumes;
    char name[64];          /* of the framework and of its task */
    char framework_id[256]; /* "" until subscribed */
    char stream_id[64];
    char leader[HOST_PORT_MAX]; /* the master that sends the stream */
};

/* Writes the body of SUBSCRIBE, with a NUL at its end. */
void run_subscribe_body(const struct run_task *t, struct buf *ret);

/* Each returns 0 if the leader took the call. */
int run_call(const struct run_task *t, const char *type); /* a call without a body: SUPPRESS, TEARDOWN */
int run_kill(const struct run_task *t);
int run_reconcile(const struct run_task *t);
int run_acknowledge(const struct run_task *t, const Mesos__V1__TaskStatus *status);
/* Launches the task, which takes these resources of the offer. ERR_INVALID with a text: the leader will not have it. */
int run_accept(const struct run_task *t, const Mesos__V1__Offer *offer, const struct resources *taken, struct err *err);
int run_decline(const struct run_task *t, const Mesos__V1__Offer *offer, unsigned refuse_seconds);

#endif
