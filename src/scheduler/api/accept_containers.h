/* SPDX-License-Identifier: Apache-2.0
 * Turns the operations of an ACCEPT into those of the log. It checks rights and fields, and draws on the offers. */
#ifndef CONCLAVE_SCHEDULER_API_ACCEPT_CONTAINERS_H
#define CONCLAVE_SCHEDULER_API_ACCEPT_CONTAINERS_H

#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/state/state.h"
#include "wire/arena.h"
#include "wire/rights.h"

/* The offers that an ACCEPT names. `valid`: all exist, each is named once, and they are of one agent and one role. */
struct accept {
    struct offer **offers;
    size_t offer_count;
    bool valid;
    uint32_t agent;
    const char *agent_id; /* of `agent`; NULL: none */
    const struct caller *caller;
    const struct state *state;
    const struct framework *framework;
    const char *role;                     /* of the offers; NULL unless they are valid */
    const struct new_executor *executors; /* whose resources were taken from the pool */
    bool keeps_volumes;                   /* the agent's program does */
    unsigned groups;                      /* so far */
    struct resources pool;                /* what is left of them while tasks are taken out */
    struct resources revocable;           /* the part of that which only revocable tasks may take */
    size_t operation, task;               /* the next ones; `task` counts within the operation */
    struct draft *draft;                  /* of the container that is being made; NULL: none was yet */
};

/* Adds an offer to the pool. False: the sum is over a bound. */
bool accept_offer_add(struct accept *accept, const struct offer *offer);
void accept_done(struct accept *accept);

/* Counts the tasks, and the operations that are no launches. */
size_t accept_size(const Mesos__V1__Scheduler__Call__Accept *a);
/* Checks the next task, or the next operation without tasks, and adds it to `ret`. Each task of a LAUNCH gets a
 * container, and a LAUNCH_GROUP gets one. The work is complete when accept->operation has reached a->n_operations.
 * Between two steps the state may change and the offers may become invalid. ERR_LIMIT: the arena is full. */
int accept_step(struct accept *accept, const Mesos__V1__Scheduler__Call__Accept *a, struct arena *arena,
                Conclave__Log__Accept *ret);

#endif
