/* SPDX-License-Identifier: Apache-2.0
 * Says what a command has done to the replication of a volume that it has changed. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_REPLICA_NEWS_H
#define CONCLAVE_SCHEDULER_EVENTS_REPLICA_NEWS_H

#include "conclave/log.pb-c.h"
#include "scheduler/events/event.h"
#include "scheduler/state/volumes/replicas.h"

struct replica_news {
    enum cluster_event_type type;
    char more[EVENT_TEXT_MAX + 1]; /* what follows the volume's name in the event's detail */
};

/* Whether a volume of the task has begun to become replicated or plain since its launch. */
bool task_awaits_conversion(const struct state *state, const struct task *task, uint64_t version);
/* Whether the command has completed the volume's move by a change of roles. */
bool replica_has_arrived(const struct volume *volume, struct volume_before before);
/* Whether the step will end a comparison. It is asked before the step is applied. */
bool replica_step_ends_comparison(const struct state *state, const Conclave__Log__ReplicaStep *step);
/* `compared` is the answer of the last function. Returns false if there is nothing to tell. */
bool replica_news_find(const struct state *state, const struct volume *volume, struct volume_before before,
                       const Conclave__Log__Command *command, bool compared, struct replica_news *ret);

#endif
