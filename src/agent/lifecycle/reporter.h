/* SPDX-License-Identifier: Apache-2.0
 * Status updates on their way to the leader. The first unacknowledged update of a task is sent, and repeated ever less
 * often until it is acknowledged. Then the next one is due. An update is written, without a sync, before it is sent.
 * The agent's own update is sent even if that write fails.
 *
 * Good news of a batch's task waits a moment for more, so that many tasks share one commit of the masters, and their
 * successors one sync of the journal. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_REPORTER_H
#define CONCLAVE_AGENT_LIFECYCLE_REPORTER_H

#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "mesos/v1/mesos.pb-c.h"

struct reporter; /* opaque */

struct reporter_options {
    const struct store *store; /* borrowed, as all pointers here */
    struct task_table *tasks;
    const char *ip; /* for container_status; NULL: none */
    /* Sends an update to the leader. 0: queued; ERR_BUSY: call reporter_pump when it can go on; ERR_CLOSED: there is no
     * leader, call reporter_all when there is one. */
    int (*send)(void *ctx, const struct instance *task, const struct update *update);
    /* Something is due: call reporter_pump at the end of this turn of the loop. */
    void (*on_due)(void *ctx);
    void *ctx;
};

struct reporter_stats {
    uint64_t started, finished, failed, killed, lost; /* updates made, by state */
    uint64_t errors;                                  /* those of `failed` that are TASK_ERROR */
    uint64_t gone;                                    /* those of `lost` that are TASK_GONE */
    uint64_t launch_errors, shims_ended;              /* of containers: they could not start; they have ended */
    uint64_t reports, acks;
};

struct reporter *reporter_new(const struct reporter_options *options); /* NULL without memory */
void reporter_free(struct reporter *r);

/* Adds an update to the task's own and keeps it on disk, if the task has a directory. */
void reporter_add(struct reporter *r, struct instance *task, const struct workload_update *update,
                  const uint8_t uuid[16]);
/* Adds an update of a custom executor. `anew` compacts the file. The errors are those of updates_add, and ERR_IO
 * if it cannot be written. Nothing is added then. */
int reporter_relay(struct reporter *r, struct instance *task, const Mesos__V1__TaskStatus *given, bool anew);
/* Reports the task's current health if it has changed. The report waits until all earlier updates are acknowledged, so
 * a flapping check cannot fill the queue. */
void reporter_health(struct reporter *r, struct instance *task);
/* Takes the acknowledged update off, also on disk. False: `uuid` is not that of the first one, and nothing changed. */
bool reporter_ack(struct reporter *r, struct instance *task, const uint8_t uuid[16]);
/* The first unacknowledged update of the task is due now. */
void reporter_due(struct reporter *r, struct instance *task);
/* The same, but it goes behind all others that are due, also if it was due before them. */
void reporter_due_last(struct reporter *r, struct instance *task);
/* As reporter_due; of a task without one, the last acknowledged update is sent once more. */
void reporter_repeat(struct reporter *r, struct instance *task);

/* Sends the updates that are due until the link is busy. */
void reporter_pump(struct reporter *r);
/* Returns when reporter_pump must be called for the updates that wait for more; 0 if none do. */
uint64_t reporter_gathers_until_ms(const struct reporter *r);
/* There is a new leader: the first update of every task is due. */
void reporter_all(struct reporter *r);
/* Each second: sends again what was not acknowledged in time. */
void reporter_tick(struct reporter *r);

/* The pause before an update is sent again, when it has been sent so often: at least once. */
static inline uint64_t reporter_pause_ms(unsigned sends) {
    return sends < 5 ? UINT64_C(5000) << (sends - 1) : 60000;
}

/* How long such news may wait, of a task that was ordered so long ago. Its resources idle meanwhile. */
static inline uint64_t reporter_gather_ms(uint64_t age_ms) {
    return age_ms / 8 < 100 ? age_ms / 8 : 100;
}

const struct reporter_stats *reporter_stats(const struct reporter *r);

#endif
