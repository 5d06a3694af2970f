/* SPDX-License-Identifier: Apache-2.0
 * The directory operations/roll drives rolls and upgrades, which take the hosts in waves of one or more. This header
 * has what its files share.
 *
 *   roll.c          the phases of a wave
 *   plan.c          finds the hosts of a request
 *   wave.c          decides which hosts the cluster can spare
 *   workloads.c     follows the services of a wave, from the evacuation to their recovery
 *   host_work.c     has the hosts perform a step, through host_channel.c
 *   describe.c      the plan and the report
 *   schedule.c      starts rolls at the times of a cron expression */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROLL_ROLL_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROLL_ROLL_H

#include "scheduler/operations/roll/host_channel.h"
#include "scheduler/operations/run.h"
#include "scheduler/state/operations/spare_hosts.h"

#define ROLL_HOSTS_MAX     20000
#define ROLL_DOWNTIMES_MAX 200
#define ROLL_WATCHED_MAX   5000
#define ROLL_IGNORED_MAX   5000
#define ROLL_PHASE(name)   CONCLAVE__ROLL__PROGRESS__PHASE__##name

typedef Conclave__RollApi__RollRequest RollRequest;
typedef Conclave__Roll__Plan RollPlan;
typedef Conclave__Roll__Progress RollProgress;
typedef Conclave__Roll__Downtime RollDowntime;
typedef Conclave__Roll__Forecast RollForecast;

enum host_mark { /* the log stores these */
                 MARK_DONE = 1,
                 MARK_SKIPPED = 2,  /* with MARK_DONE: it needed nothing, or has left the cluster */
                 MARK_RAN = 4,      /* the command has succeeded, so it is not repeated */
                 MARK_REBOOTS = 8,  /* it is to be rebooted; with MARK_DONE, it was */
                 MARK_CHECKED = 16, /* since the start or the last halt */
                 MARK_BEGUN = 32,   /* a step may have changed it */
};

struct roll { /* one tick's view of the running roll or upgrade */
    struct op_run *run;
    const struct state *state;
    const RollPlan *plan;
    RollProgress *progress;
    uint8_t *marks;
    struct arena *scratch;
    struct replica_status masters;
};

extern const struct op_driver roll_driver, schedule_driver;

static inline bool roll_is_upgrade(const RollPlan *plan) {
    return plan->package != NULL;
}

static inline const RollHost *wave_host(const struct roll *r, size_t i) {
    return r->plan->hosts[r->progress->wave[i]];
}

const char *roll_host_name(const struct state *state, const RollHost *host);
/* Returns "h2", or "h2 and 49 other hosts". */
const char *wave_name(const struct roll *r);
void roll_describe(const struct op_view *view, OpReport *ret);
/* Starts the rolls that are due. The leader must be current. */
void schedules_tick(struct master_parts *parts, uint64_t wall_ms);
/* Whether the running roll is expected to disturb this service now. */
bool roll_affects_service(const struct op_run *run, uint64_t service);

#endif
