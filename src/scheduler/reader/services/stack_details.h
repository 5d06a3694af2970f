/* SPDX-License-Identifier: Apache-2.0
 * The members that GET stacks?details=1 adds to a Stack of catalog.proto: its URLs, its worst outage after the loss of
 * one machine, and its backups. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_STACK_DETAILS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_STACK_DETAILS_H

#include "base/slab.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/survival/entrances.h"
#include "services/proxy/urls.h"

struct service_outages { /* the longest outage of each service; private */
    struct slab_table by_service;
    struct entrances entrances;
};

/* Analyzes the whole cluster. Returns false if memory ran out. Call service_outages_done in either case. */
bool service_outages_init(struct service_outages *outages, const struct view *view);
void service_outages_done(struct service_outages *outages);

struct stack_details { /* starts as all zeros; private */
    struct proxy_urls urls;
    const struct service_outage *worst;
    bool has_ready_service, has_down_service;
    unsigned backup_state;
    uint64_t oldest_backup_ms;
    bool lacks_backup, has_unprotected_data;
};

/* Adds one service of the stack. */
void stack_details_add(struct stack_details *details, const struct view *view, struct service_outages *outages,
                       const struct diagnosis *member);
void stack_details_write(struct json_writer *w, const struct stack_details *details);

#endif
