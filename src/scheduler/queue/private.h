/* SPDX-License-Identifier: Apache-2.0
 * The tables of the queue, for the files of this directory. */
#ifndef CONCLAVE_SCHEDULER_QUEUE_PRIVATE_H
#define CONCLAVE_SCHEDULER_QUEUE_PRIVATE_H

#include "base/map.h"
#include "base/ranking.h"
#include "base/slab.h"
#include "scheduler/pool/demand.h"
#include "scheduler/queue/queue.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/command.h"
#include "wire/resources_use.h"

/* What the pool knows a batch by, where it asks for the number of a service. */
#define BATCH_TAG(number) (UINT64_C(1) << 63 | (number))

struct user_key { /* without padding */
    uint32_t framework;
    int32_t priority;
    char name[BATCH_TEXT_MAX]; /* padded with zeros */
};

struct queue_user { /* One user of a role, at one priority. */
    struct user_key key;
    uint64_t id; /* the number of the batch that joined first */
    struct batch_lane *lane;
    uint32_t members;
};

struct entry { /* A batch that has not ended, or for which something is due. */
    uint64_t number;
    struct kind *kind;     /* NULL: nothing of it could start yet */
    struct ranked in_kind; /* while `wanted` is not 0 */
    uint32_t wanted;       /* tasks, or 1 for a gang */
    struct bits granted;   /* the places, plus 1, whose launch is not applied yet */
    uint32_t cursor;       /* the search for a place begins here */
    uint64_t returns;      /* changes when places may wait again */
    struct proposal *open; /* the launch that takes its next grant */
    bool sweeping;
    uint32_t refusals;   /* commands in a row that did nothing */
    uint64_t backoff_ms; /* nothing is proposed for it before then */
    struct ranked reminder;
    struct bits followers;           /* batches that wait for single indices of it */
    uint32_t succeeded;              /* when those were last marked as due */
    struct batch_suspects *suspects; /* NULL until one of its tasks has ended */
    struct queue_user *user;         /* NULL before its first visit */
    struct resources_size task_size;
    uint32_t charged; /* the tasks for which its user is charged */
};

struct start {
    uint32_t place, attempt, agent;
    struct resources taken; /* empty: the amounts of the specification */
    bool allocates;         /* false: an earlier start's allocation has it too */
    uint64_t offer;
};

struct proposal { /* A command that is being gathered, or is in the log. */
    struct ranked by_ticket;
    enum { PROPOSAL_LAUNCH, PROPOSAL_SWEEP, PROPOSAL_EVICT } type;
    uint64_t batch;
    struct start *starts;
    uint32_t count, capacity;
    struct bits victims;
    struct queue in_gathered;
};

struct batch_queue {
    struct batch_queue_view view;
    bool leads;
    uint64_t now_ms, wall_ms;
    bool loading; /* the batches behind `loaded` have not been visited in this term */
    uint64_t loaded, audited;
    struct slab_table entries; /* by number */
    struct bits due;           /* batches that have to be visited */
    uint64_t due_at;
    struct ranking reminders;
    struct map kinds, users;

    struct ranking proposals;
    struct queue gathered; /* struct proposal.in_gathered: not proposed yet */
    uint64_t last_ticket, grants;
    uint32_t starts, sweeps; /* under way */
    struct bits unswept;     /* batches that wait until fewer sweeps are under way */
    struct bits victims;     /* tasks whose TaskEvict has to be proposed */
    uint64_t evict_ms;       /* but not before then */
    uint64_t back_ms;        /* when the first machine came back from the last outage; 0: none has */

    /* suspects.c */
    struct slab_table suspects; /* by batch */
    struct bits ended_suspects; /* those batches that have no entry */
    uint32_t suspect_count;
};

/* kinds.c */
/* Returns how many tasks of the batch the pool should place. */
uint32_t entry_wants(const struct batch_queue *q, const struct entry *e, const struct batch *batch);
/* Sets the count of its demand. `batch` may be NULL if nothing is wanted. */
void kind_follow(struct batch_queue *q, struct entry *e, const struct batch *batch, uint32_t wanted);
void kind_leave(struct batch_queue *q, struct entry *e);
void kind_retry(const struct entry *e);

/* users.c */
/* Charges the batch's user for its running and granted tasks. */
void queue_user_follow(struct batch_queue *q, struct entry *e, const struct batch *batch);
void queue_user_charge(struct entry *e, uint32_t tasks);
/* The entry must have left its kind. */
void queue_user_leave(struct batch_queue *q, struct entry *e);

/* launches.c */
struct proposal *proposal_new(struct batch_queue *q, struct proposal like);
void proposal_free(struct batch_queue *q, struct proposal *proposal);
/* Returns the first place from `from` on that could start and was not granted, or BATCH_NO_PLACE. */
uint32_t place_next(const struct batch_queue *q, const struct entry *e, const struct batch *batch, uint32_t from);
/* Adds the next place to the entry's launch. False: there is none, or `free_now` is too little. */
bool launch_add(struct batch_queue *q, struct entry *e, struct demand *demand, const struct agent *agent,
                const struct resources *free_now);
int launch_propose(struct batch_queue *q, struct proposal *launch);
/* Gives back what it has allocated. Returns whether it has launched anything. */
bool launch_settle(struct batch_queue *q, struct entry *e, const struct proposal *launch,
                   const struct outcome *outcome);
/* Notes whether a command for the batch has done something. If not, the next one waits, longer each time. */
void entry_answered(struct batch_queue *q, struct entry *e, bool effective);

/* suspects.c */
void batch_suspects_init(struct batch_queue *q);
void batch_suspects_forget(struct batch_queue *q); /* there is no entry */
void batch_suspects_attach(struct batch_queue *q, struct entry *e);
void batch_suspects_detach(struct batch_queue *q, const struct entry *e);
bool entry_has_suspects(const struct entry *e);
/* The task's state has changed. `killed`: somebody wanted it to end, so its end says nothing about its machine. */
void batch_suspects_follow(struct batch_queue *q, struct entry *e, const struct task *task, bool killed);
void batch_suspects_launched(const struct batch_queue *q, const struct entry *e, uint32_t agent, uint64_t task);
/* Apply has refused a start. That may lie with the machine, which is then tried last. */
void batch_suspects_refused(struct batch_queue *q, struct entry *e, uint32_t agent);
/* Returns whether a machine that took no task may take one now. */
bool batch_suspects_review(struct batch_queue *q, struct entry *e, const struct batch *batch);
/* Returns when the next review is due, or 0. */
uint64_t batch_suspects_review_ms(const struct entry *e);
enum trust { TRUST_FULL, TRUST_REDUCED /* it is tried last */, TRUST_TRIAL /* and gets one task */, TRUST_NONE };
enum trust batch_suspects_trust(const struct entry *e, const struct agent *agent);

#endif
