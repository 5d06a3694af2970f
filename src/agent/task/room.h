/* SPDX-License-Identifier: Apache-2.0
 * Whether this agent can start tasks. The leader hears what it lacks, and offers nothing of an agent that is full.
 * Otherwise its free cpus would swallow jobs that others could run. Pure: facts go in, what is lacking comes out.
 *
 * A shortage ends at a higher threshold than it begins, so that an agent at the edge does not go back and forth. */
#ifndef CONCLAVE_AGENT_TASK_ROOM_H
#define CONCLAVE_AGENT_TASK_ROOM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/task/halt.h"

#define ROOM_DISK_FULL   (64ull << 20) /* free bytes below which nothing is offered; a twentieth if that is less */
#define ROOM_DISK_SHORT  (1ull << 30)  /* below which old sandboxes go; a tenth if that is less */
#define ROOM_INODES_FULL 1000          /* a twentieth if that is less */
#define ROOM_MEMORY_MB   256           /* available, below which nothing is offered; a twentieth if that is less */
#define ROOM_UNREMOVED   10000         /* sandboxes beyond --keep, above which nothing is offered */
#define ROOM_HOLD_MIN_MS 5000          /* without starts after one that failed; doubles each time */
#define ROOM_HOLD_MAX_MS 300000
#define ROOM_TEXT_MAX    256

#define ROOM_ALARMS_MAX 8 /* the leader accepts no more at a time */

enum room_lack {
    ROOM_SHUTDOWN,    /* the host shuts down */
    ROOM_HALT,        /* all tasks are being stopped for another reason */
    ROOM_DISK,        /* free space or inodes of the work directory's file system */
    ROOM_MEMORY,      /* the host's real memory, whoever uses it */
    ROOM_TASKS,       /* The agent holds at least 95% of --tasks-max. */
    ROOM_PROCESSES,   /* no further process can be made */
    ROOM_DESCRIPTORS, /* no further file can be opened */
    ROOM_GONE,        /* the work directory is not where it was */
    ROOM_READ_ONLY,   /* the work directory cannot be written */
    ROOM_STARTS,      /* a start has failed for a reason of the host */
    ROOM_REMOVALS,    /* tasks end faster than their sandboxes are removed */
    ROOM_SANDBOX,     /* Sandboxes cannot be removed. This and the following raise an alarm, but stop no offers. */
    ROOM_KILL,        /* a task that was killed does not end */
    ROOM_WORK,        /* work has lacked room on the disk, with nothing left to drop */
    ROOM_LACKS
};

struct room_facts {
    uint64_t now_ms;
    enum halt halt;
    uint64_t disk_total, disk_free, inodes_total, inodes_free; /* a total of 0: not known */
    uint64_t memory_mb, memory_free_mb;                        /* likewise */
    size_t tasks, tasks_max;
    size_t unremoved;   /* sandboxes that wait for their removal */
    bool few_files;     /* engine.h */
    const char *holder; /* the framework with most ended tasks that it has not acknowledged; NULL: none */
    size_t held;        /* how many */
    int process_errno, descriptor_errno; /* of a try; 0: it went well */
    int directory_errno;                 /* of the work directory (store.h) */
    const char *sandbox_stays;           /* which, and why; NULL: all were removed */
    const char *kill_stays;              /* which tasks do not end; NULL: none */
    const char *work_lacks;              /* the text of ROOM_WORK, or NULL */
};

struct room {
    bool lacks[ROOM_LACKS];
    char texts[ROOM_LACKS][ROOM_TEXT_MAX]; /* of a lack: as it was when it began */
    enum halt halt;
    bool disk_short;      /* the sandboxes of ended tasks shall go, the oldest first */
    uint64_t disk_relief; /* freeing this many bytes ends ROOM_DISK; 0 if space is not what it lacks */
    uint64_t hold_until_ms;
    uint64_t hold_ms; /* how long the last hold was; 0: none since a start went well */
};

/* True if what is lacking, or an alarm, has changed. */
bool room_judge(struct room *r, const struct room_facts *facts);
/* Returns whether ROOM_TASKS is about to be raised. Only then does the caller need to fill in `facts->holder`. */
bool room_tasks_begin(const struct room *r, const struct room_facts *facts);
/* Whether it can start nothing. */
bool room_full(const struct room *r);

/* A start failed for a reason that is no fault of the task: the next judgement holds new ones off for a while. */
void room_start_failed(struct room *r, const char *why, uint64_t now_ms);
void room_start_done(struct room *r);

/* The free amounts below which a shortage begins. It ends at twice as much. */
uint64_t room_disk_threshold(uint64_t total_bytes);
uint64_t room_inodes_threshold(uint64_t total_inodes);
uint64_t room_memory_threshold_mb(uint64_t total_mb);

/* The alarm's code, and what an operator can do. */
const char *room_code(enum room_lack lack);
const char *room_next(enum room_lack lack);

#endif
