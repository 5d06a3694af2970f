/* SPDX-License-Identifier: Apache-2.0
 * The rule for a machine on which work fails at once. Such a machine is always the emptiest, and would get all of the
 * work. Services, jobs and batches each keep these records for their own tasks. Pure.
 *
 * From its first failure on, a machine is suspected. It then gets three more tasks of that work, one at a time and
 * each after a longer pause, and after those none. One success there ends the suspicion, and so does a restart of its
 * agent. It is the machine's fault only while the same work succeeds elsewhere. Otherwise it is neither kept from the
 * work nor named, so work that fails everywhere ends as fast as any other.
 *
 * Some tasks fail by their own fault, and that shows when a success follows on the same machine. The more of them a
 * work has, the longer a row of failures must be before it counts against a machine. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_SUSPICION_H
#define CONCLAVE_SCHEDULER_PLANNER_SUSPICION_H

#include "scheduler/state/state.h"

#define SUSPICION_TRIALS 3

struct suspicion {       /* of one machine, for one work; all zeros: there is none */
    uint64_t registered; /* of the agent */
    uint32_t failures;   /* in a row */
    uint32_t trials;     /* those of them that were tried in spite of the suspicion */
    uint64_t since;      /* the first failure or the last trial, by the work's clock */
};

struct work_record { /* the recent results of one work on all machines; all zeros at first */
    uint32_t successes, own_failures;
};

/* In the unit of the work's clock, which may count time or runs. */
typedef uint32_t suspicion_pauses[SUSPICION_TRIALS];

/* Whether the task, which has not succeeded, has ended so soon that its machine may be the cause. */
bool task_failed_at_once(const struct task *task);
/* Notes such a failure. `trial`: the task was started there while suspicion_stands. */
void suspicion_raise(struct suspicion *s, const struct agent *agent, bool trial, uint64_t now);
/* Notes a success. `s` is that of its machine, or NULL. */
void suspicion_clear(struct suspicion *s, struct work_record *work);

bool suspicion_stands(const struct suspicion *s, const struct work_record *work, const struct agent *agent);
/* Returns from when the machine may have its next trial. UINT64_MAX: it has had all. */
uint64_t suspicion_trial_due(const struct suspicion *s, const suspicion_pauses pauses);
/* Whether it is worth telling people, if the work succeeds elsewhere. */
bool suspicion_is_strong(const struct suspicion *s, const struct work_record *work, const struct agent *agent);

#endif
