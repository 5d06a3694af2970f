/* SPDX-License-Identifier: Apache-2.0
 * Opens the secrets of one launch. An agent thus gets a value only with a task that the log has put there. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_PARCELS_H
#define CONCLAVE_SCHEDULER_AGENTS_PARCELS_H

#include "conclave/secrets.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/node/keys.h"
#include "wire/arena.h"

struct parcel {
    Conclave__Secrets__Parcel message; /* without `launch` */
    struct arena arena;
    size_t bytes;
    struct err failure;
};

/* `version` is that of a copy, or NULL for any other task. False: the task needs no parcel. Otherwise the caller
 * ends with parcel_done, which wipes the values. */
bool parcel_make(const struct state *state, const struct keys *keys, const struct task *task,
                 const struct version *version, struct parcel *ret);
void parcel_done(struct parcel *parcel);

/* Refuses a framework's task that names a secret which the role lacks: ERR_INVALID. */
int parcel_check(const struct state *state, const char *role, const Mesos__V1__TaskInfo *task, struct err *err);

#endif
