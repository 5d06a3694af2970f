/* SPDX-License-Identifier: Apache-2.0
 * A framework's two connections to the leader: its stream of events, and one for calls. As in the library of Mesos,
 * calls are sent without waiting for the answers to earlier ones. A session finds a new leader by itself. */
#ifndef CONCLAVE_TESTS_EMULATOR_SESSION_H
#define CONCLAVE_TESTS_EMULATOR_SESSION_H

#include "emulator.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "wire/arena.h"

#define CALL(name) MESOS__V1__SCHEDULER__CALL__TYPE__##name

struct session;

struct session_counts {
    uint64_t subscribed;             /* now */
    uint64_t streams_lost, refusals; /* of calls */
};

extern struct session_counts session_counts;

typedef void (*session_event)(void *ctx, const Mesos__V1__Scheduler__Event *event, struct arena *arena);

/* `info` is borrowed for ever, and gets the framework's id. */
struct session *session_open(Mesos__V1__FrameworkInfo *info, session_event on_event, void *ctx);
/* Fills in the framework's id and sends the call. Without a stream it is dropped. */
void session_call(struct session *s, Mesos__V1__Scheduler__Call *call);

#endif
