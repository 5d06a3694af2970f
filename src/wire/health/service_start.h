/* SPDX-License-Identifier: Apache-2.0
 * What it takes to start or recreate a service, as the Compose commands do. Pure. The leader takes the facts from its
 * state. Below feature level 6 the CLI takes the steps, and gets the facts from API responses. */
#ifndef CONCLAVE_WIRE_HEALTH_SERVICE_START_H
#define CONCLAVE_WIRE_HEALTH_SERVICE_START_H

#include <stdbool.h>

struct start_facts {
    bool is_stopped, is_job;
    bool runs_once;        /* a job that has no schedule, and is not off */
    bool is_active;        /* a copy runs, or will */
    bool is_running;       /* a copy has started, and has not ended */
    bool is_backing_off;   /* every copy waits for its restart delay after a failure */
    bool has_unsuccessful; /* a copy has failed, and is not restarted */
};

struct start_steps { /* in this order */
    bool retries;    /* only the unsuccessful copies */
    bool stops;      /* A copy that has exited starts again only after its service was stopped. */
    bool restarts;
    bool runs;
};

struct start_steps start_steps_of(const struct start_facts *facts, bool recreates);

#endif
