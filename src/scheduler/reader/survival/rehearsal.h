/* SPDX-License-Identifier: Apache-2.0
 * Goes through the loss of one machine after the other, and lists the outages of each. It changes nothing.
 *
 * A service is down if no other machine has a copy that serves. So it is down for at most one machine, and all losses
 * together cost as much as one walk over all tasks. What follows from such outages for other services has a budget. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_REHEARSAL_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_REHEARSAL_H

#include "scheduler/reader/survival/brake_forecast.h"
#include "scheduler/reader/survival/contention.h"
#include "scheduler/reader/survival/floating_address.h"

struct rehearsal {
    struct buf outages; /* of struct outage: those of each loss in turn, the longest first; `failed`: no memory */
    /* private */
    const struct view *view;
    struct rooms rooms;
    struct waiting_copies waiting;
    struct brake_forecast brake;        /* before any loss */
    struct slab_table notes;            /* by service */
    struct buf dependents, secondaries; /* sorted edges, from a service and from an agent */
    struct buf jobs;                    /* sorted edges, from an agent to the jobs that can run only there */
    struct buf sites;                   /* sorted edges, from a proxy to the services that it routes to */
    struct floating_address address;    /* valid if `counts_sites` */
    bool counts_sites;
    struct buf copies; /* of the machine at hand */
    uint64_t round;    /* counts the losses */
    int64_t budget, job_budget;
};

/* Unless `zone` is "", its agents count as one machine, for which its first active agent stands. */
void rehearsal_init(struct rehearsal *r, const struct view *view, const char *zone);
/* From now on, a service with Traefik labels also has an outage while its proxy or the floating address has one. */
void rehearsal_count_sites(struct rehearsal *r);
void rehearsal_done(struct rehearsal *r);
/* Appends the outages that the caller may see. `agent` is NULL for a machine that has only a master. */
void rehearsal_lose(struct rehearsal *r, const struct agent *agent, const struct quorum *quorum);

static inline size_t rehearsal_count(const struct rehearsal *r) {
    return r->outages.len / sizeof(struct outage);
}
static inline struct outage *rehearsal_outage(const struct rehearsal *r, size_t i) {
    return (struct outage *)(void *)r->outages.data + i;
}

#endif
