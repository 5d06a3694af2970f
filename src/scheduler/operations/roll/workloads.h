/* SPDX-License-Identifier: Apache-2.0
 * Follows the services and tasks that a wave affects. Functions that return a text return what the roll must wait for,
 * or NULL. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROLL_WORKLOADS_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROLL_WORKLOADS_H

#include "base/bits.h"
#include "scheduler/operations/roll/roll.h"

struct wave_services {  /* begins as all zero */
    struct bits pinned; /* services with a copy that cannot leave a host of the wave */
};

/* Stops ignoring the services that have recovered since the forecast. */
void workloads_review(struct roll *r);
void wave_services_done(struct wave_services *services);
/* Decides whether the agent, which the run's hosts already include, can be part of the wave. */
const char *workloads_admit(const struct roll *r, const struct agent *agent, struct wave_services *services);
/* Records the services of the wave in the progress, before the hosts are drained. */
void workloads_watch(struct roll *r);
/* Merges a forecast into the progress. */
void workloads_predict(struct roll *r, const RollForecast *forecast);
/* Adds this time to the downtime of each watched service that has no ready copy. */
void workloads_measure(struct roll *r, uint64_t elapsed_ms);

struct evacuation {
    const char *obstacle;
    bool is_patient;                /* the obstacle is work that ends by itself, so no timeout applies */
    const struct service *stranded; /* the obstacle is this service's last ready copy, which cannot move */
};
struct evacuation workloads_evacuation(const struct roll *r);
/* Returns a task that still runs on the wave's hosts, or NULL. */
const struct task *workloads_first_running(const struct roll *r);
/* Ends the grace periods of some of those tasks. */
void workloads_kill(const struct roll *r);
/* Lets a later attempt stop the service's last ready copy. */
void workloads_accept_downtime(struct roll *r, const struct service *service);
const char *workloads_recovery(const struct roll *r);
/* Returns a volume of the held hosts whose secondary is still catching up. */
const char *workloads_resync(const struct roll *r);

#endif
