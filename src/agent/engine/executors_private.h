/* SPDX-License-Identifier: Apache-2.0
 * What the files of executors.h share. A file calls only those below it:
 *
 *   executors.c        the list of executors, their timeouts and their ends
 *   executor_calls.c   SUBSCRIBE and UPDATE
 *   executor_tasks.c   delivery of tasks, and the shared fate of groups
 *   executor_limits.c  a container that grows with its tasks
 *   executor_events.c  one event on one stream */
#ifndef CONCLAVE_AGENT_ENGINE_EXECUTORS_PRIVATE_H
#define CONCLAVE_AGENT_ENGINE_EXECUTORS_PRIVATE_H

#include "agent/engine/executors.h"
#include "net/http.h"
#include "wire/message_write.h"

#define RECENT_UPDATES 32
#define HAD_TASK_FILE  "had_task" /* in the directory of a custom executor */

struct executors {
    struct executors_options options;
    struct queue list;    /* executor.in_list */
    struct queue unbound; /* member.in_executor, until their executors are looked up */
};

struct executor {
    struct queue in_list, members;
    struct executors *all;
    struct instance *instance;
    char token[33];
    struct http_exchange *stream; /* NULL: it is not subscribed */
    enum encoding encoding;
    uint64_t waiting_since_ms; /* for its SUBSCRIBE, or for its first task */
    int kill_reason;           /* for its tasks, if the agent has killed it; else REASON_NONE */
    bool subscribed_before, had_task, shutdown_sent;
    bool up;    /* It was seen running. */
    bool named; /* A task for it has arrived. */
    bool resize_due;
    /* Its end is ordered, and waits for its tasks until this time. 0: there is no such order. */
    uint64_t end_at_ms, end_grace_ms;
};

struct member { /* a task of an executor */
    struct queue in_executor;
    struct instance *task;
    struct task_group group;
    uint64_t arrived_ms;
    bool delivered; /* to the custom executor, or to lifecycle.h */
    bool too_late;  /* It came while the executor was being killed. */
    bool kill_wanted, kill_sent;
    uint64_t grace_ms;
    uint8_t recent[RECENT_UPDATES][16]; /* uuids, to recognise updates that the executor repeats */
    unsigned update_count;
};

/* `after` NULL begins, and NULL ends. */
static inline struct member *member_next(const struct executor *x, const struct member *after) {
    struct queue *next = after ? after->in_executor.next : x->members.next;
    return next == &x->members ? NULL : QUEUE_ENTRY(next, struct member, in_executor);
}

static inline bool instance_ended(const struct instance *task) {
    return task->workload.state == WORKLOAD_ENDED;
}

/* ---- executor_tasks.c ---- */

void member_free(struct member *m);
void members_release(struct queue *members);
void member_remember(struct member *m, const uint8_t uuid[16]);
/* The task ends with this update. A delivered task of the default executor is killed instead, without this update. */
void member_end(const struct executors *all, struct member *m, uint32_t state, int reason, const char *text);
/* The sweep frees ended members. Any end but TASK_FINISHED kills the group, unless a custom executor has it already. */
void members_sweep(struct executor *x);
/* Passes on the launches and kills that wait. It fails only if the journal does. */
int members_deliver(struct executor *x, struct err *err);

/* ---- executor_limits.c ---- */

/* Gives a custom executor's container the resources of its tasks. */
void executor_resize(struct executor *x);

/* ---- executor_events.c ---- */

struct executor_event {
    struct buf record;
    struct message_writer writer;
};

/* Begins a stream, and ends the one before. */
void executor_stream_open(struct executor *x, struct http_exchange *exchange, enum encoding encoding);
void executor_stream_close(struct executor *x);
/* Tells whether the executor is subscribed and keeps up with its events. */
bool executor_stream_ready(struct executor *x);
/* The event's body is the open field of the writer that is returned. */
struct message_writer *executor_event_begin(const struct executor *x, const char *type, struct executor_event *ret);
void executor_event_send(struct executor *x, struct executor_event *event);
void executor_event_bare(struct executor *x, const char *type);

#endif
