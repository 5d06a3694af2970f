/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/task has the rules for tasks, without any I/O: how a launch is read and planned, which states a
 * task passes, when it is checked or killed, and what its updates say.
 *
 * One task on its agent as a declared state machine: events go in, and the status updates that follow come out. Pure:
 * no clock, no I/O; times are values of the host's monotonic clock.
 *
 *             SPAWNED             UP
 *   ACCEPTED ---------> STARTING ------> RUNNING
 *      |                   |                |
 *      | REFUSED, KILL     | EXITED, SHIM_LOST, REBOOTED
 *      +-------------------+----------------+-------> ENDED
 *
 * A container with an image, URIs, volumes or a network takes PREPARING instead of STARTING, by the event PREPARE.
 *
 * Updates that come out: RUNNING once, when the command has been exec'd, then exactly one terminal state. TASK_STARTING
 * costs a commit, so only a preparation that takes long reports it (reporter.h).
 *
 * A copy that the agent restarts (lifecycle/local_restart.h) returns to STARTING or PREPARING by workload_restart.
 * Its next UP makes no update.
 *
 * The task of a batch differs, because its last state decides whether it runs again:
 *   - RUNNING waits for workload_announce, so a short task has one update.
 *   - If the host keeps it from starting, it is TASK_DROPPED and has not failed.
 *   - A kill that comes after its command has ended changes nothing. */
#ifndef CONCLAVE_AGENT_TASK_WORKLOAD_H
#define CONCLAVE_AGENT_TASK_WORKLOAD_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/common/spec.h"

enum workload_state {
    WORKLOAD_ACCEPTED,  /* on disk, not started */
    WORKLOAD_STARTING,  /* a shim was spawned; whether the command runs is not known yet */
    WORKLOAD_PREPARING, /* a shim was spawned, and runs the preparer first */
    WORKLOAD_RUNNING,   /* the command was exec'd */
    WORKLOAD_ENDED,     /* a terminal update was made */
    WORKLOAD_STATES
};

enum workload_event {
    WORKLOAD_SPAWNED,
    WORKLOAD_REFUSED,   /* no shim could be spawned; outcome.state, reason and text say why */
    WORKLOAD_UP,        /* exec'd; outcome.pid, at_ms */
    WORKLOAD_EXITED,    /* outcome.exit */
    WORKLOAD_SHIM_LOST, /* its shim was killed, and all else with it; outcome.exit says why */
    WORKLOAD_REBOOTED,  /* the same after a reboot of the host */
    WORKLOAD_KILL,      /* outcome.cause, at_ms, grace_ms */
    WORKLOAD_PREPARE,   /* as SPAWNED, for a container that needs the preparer */
    WORKLOAD_EVENTS
};

/* mesos.v1.TaskStatus.Reason, the numbers of the wire; status.c checks them against the generated ones. */
enum workload_reason {
    REASON_NONE = -1,
    REASON_COMMAND_FAILED = 0,
    REASON_SHIM_LOST = 1, /* EXECUTOR_TERMINATED */
    REASON_MEMORY_LIMIT = 8,
    REASON_LEASE = 10, /* AGENT_DISCONNECTED */
    REASON_AGENT_RESTARTED = 12,
    REASON_TASK_INVALID = 14,
    REASON_DISK_LIMIT = 20,
    REASON_LAUNCH_FAILED = 21,
    REASON_NOT_SUBSCRIBED = 23, /* EXECUTOR_REGISTRATION_TIMEOUT */
    REASON_NOT_RESUBSCRIBED = 24,
    REASON_CHECK = 28,        /* TASK_CHECK_STATUS_UPDATED */
    REASON_HEALTH_CHECK = 29, /* TASK_HEALTH_CHECK_STATUS_UPDATED */
    REASON_KILLED_DURING_LAUNCH = 30,
    REASON_COMPLETION_TIME = 33,
    REASON_HALT = 34 /* AGENT_DRAINING */
};

enum workload_kill_cause {
    KILL_NONE,
    KILL_ORDER,           /* the framework, or the master for it */
    KILL_COMPLETION_TIME, /* max_completion_time has passed */
    KILL_DISK,            /* its sandbox takes more than the disk that it asked for */
    KILL_HEALTH,          /* its health check has failed too often */
    KILL_HALT             /* all tasks of the host end (halt.h); whatever its exit status, the task was interrupted */
};

enum task_health { HEALTH_UNKNOWN, HEALTH_GOOD, HEALTH_BAD }; /* what its health check has found */

#define WORKLOAD_TEXT_MAX EXIT_TEXT_MAX
#define WORKLOAD_WHY_MAX  256

struct workload_outcome { /* fields that the event does not name are ignored */
    uint32_t state;       /* REFUSED: mesos.v1.TaskState */
    int reason;           /* REFUSED: enum workload_reason */
    uint32_t pid;
    uint64_t at_ms;
    uint64_t grace_ms;
    enum workload_kill_cause cause;
    char why[WORKLOAD_WHY_MAX]; /* KILL: for people; "" when it was ordered */
    struct exit_record exit;
    char text[WORKLOAD_TEXT_MAX]; /* REFUSED */
};

struct workload {
    enum workload_state state;
    enum workload_kill_cause kill;   /* the first cause stays */
    bool knows_gone;                 /* a halt ends it as TASK_GONE, and not as TASK_LOST */
    bool batch;                      /* it has LABEL_BATCH */
    bool restarted;                  /* this is not the first run of its command */
    bool unannounced;                /* it runs, and no update says so yet */
    uint64_t kill_since_ms;          /* when the stop signal is due; that of a halt may lie ahead */
    uint64_t kill_grace_ms;          /* repeated kills may only shorten it */
    char kill_why[WORKLOAD_WHY_MAX]; /* of the first cause */
    uint64_t term_sent_ms;           /* 0: no SIGTERM yet */
    uint64_t force_sent_ms;          /* 0: no SIGKILL yet */
    uint64_t up_ms;                  /* when it was exec'd; 0: not yet */
    uint32_t pid;                    /* of the command; 0: not yet */
};

struct workload_update {
    uint32_t state; /* mesos.v1.TaskState */
    int reason;     /* enum workload_reason */
    enum task_health health;
    int exit_status; /* as in a shell: 128+N for signal N, 127 if it cannot be run; 0 for success or no status */
    char text[WORKLOAD_TEXT_MAX];
};

struct workload_change {
    unsigned update_n; /* updates to queue, in this order */
    struct workload_update updates[2];
};

void workload_init(struct workload *w);
/* Takes one event. Returns false, and changes nothing, if the event has no meaning in this state (a late or repeated
 * signal); *ret is then empty. */
bool workload_step(struct workload *w, enum workload_event event, const struct workload_outcome *outcome,
                   struct workload_change *ret);
/* Begins another run of a task whose command has ended, and whose end was not reported. */
void workload_restart(struct workload *w, bool prepared);
/* Makes the TASK_RUNNING of a workload that is `unannounced`. */
void workload_announce(struct workload *w, struct workload_change *ret);
/* The state of a task that has not started for a fault of its host. */
uint32_t workload_unstarted_state(bool batch);
/* The state in which a halt ends a task. */
uint32_t workload_halted_state(bool knows_gone);
const char *workload_state_name(enum workload_state state);
const char *workload_event_name(enum workload_event event);

#endif
