/* SPDX-License-Identifier: Apache-2.0
 * Opens the secrets of one launch. An agent thus gets a value only with a task that the log has put there. The
 * exception is registry credentials, which also go to an agent that pulls the image for such a task in advance. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_SECRET_PAYLOAD_H
#define CONCLAVE_SCHEDULER_AGENTS_SECRET_PAYLOAD_H

#include "conclave/secrets.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/node/keys.h"
#include "wire/arena.h"

struct secret_payload {
    Conclave__Secrets__Parcel message; /* without `launch` */
    struct arena arena;
    size_t bytes;     /* of the secrets */
    size_t inherited; /* the first items, which are the environment of a batch */
    struct err failure;
};

/* `version` is that of a copy, or NULL for any other task. False: the task needs no payload. Otherwise the caller
 * ends with secret_payload_done, which wipes the values. */
bool secret_payload_make(const struct state *state, const struct keys *keys, const struct task *task,
                         const struct version *version, struct secret_payload *ret);
/* Adds the token of a task whose payload has `identity` set. */
void secret_payload_token_add(const struct state *state, const struct keys *keys, const struct task *task,
                              struct secret_payload *secrets);
/* Opens only the registry credentials in the role's secret `name`, if any, for a pre-pull. Check ret->failure. */
void secret_payload_for_pull(const struct state *state, const struct keys *keys, const char *role, const char *name,
                             struct secret_payload *ret);
/* Adds an item without a value for each mounted secret or config, so that a start check knows the directories. */
void secret_payload_mounts_add(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                               struct secret_payload *secrets);
void secret_payload_done(struct secret_payload *secrets);

/* Refuses a framework's task that names a secret which the role lacks: ERR_INVALID. */
int secret_payload_check(const struct state *state, const char *role, const Mesos__V1__TaskInfo *task, struct err *err);

#endif
