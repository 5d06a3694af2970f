/* SPDX-License-Identifier: Apache-2.0
 * Schedules the checks of sites and proxies, and records their findings. Teams take turns, so one with many slow sites
 * does not delay the others. */
#ifndef CONCLAVE_SCHEDULER_SITES_CHECKS_H
#define CONCLAVE_SCHEDULER_SITES_CHECKS_H

#include "scheduler/sites/context.h"
#include "scheduler/sites/worker.h"

#define CHECK_BATCHES    3
#define CHECKS_PER_BATCH 32

struct site_checks { /* private; begins as all zeros */
    struct check_batch {
        struct site_worker worker;
        size_t count;
        struct {
            char name[CERTIFICATE_NAME_MAX + 1]; /* "": the proxy itself */
            uint32_t agent;
        } items[CHECKS_PER_BATCH];
    } batches[CHECK_BATCHES];
    size_t cursor, rotation;
    uint64_t due_ms;
};

/* Updates the list of machines that run the proxy. */
void proxy_hosts_refresh(struct site_context *c);
void proxy_hosts_check_soon(struct site_context *c);
void site_checks_tick(struct site_checks *checks, struct site_context *c, uint64_t now_ms);
void site_checks_clear(struct site_checks *checks);

#endif
