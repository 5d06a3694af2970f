/* SPDX-License-Identifier: Apache-2.0
 * Summarizes what an incident has affected. Pure. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_IMPACT_H
#define CONCLAVE_SCHEDULER_NOTIFY_IMPACT_H

#include "scheduler/notify/grouping.h"

#define INCIDENT_SUMMARY_BYTES 4096

/* Appends ". Affected: master 2; service db (down)", or nothing. It leaves out the subject of `except`. */
void impact_write(const struct incident *incident, const struct incident_entry *except, struct buf *ret);
/* Appends the cause and the impact. */
void incident_summary_write(const struct incident *incident, struct buf *ret);
/* Returns a number that grows when more machines or masters fail, services go down, or an operator must decide. */
uint64_t impact_size(const struct incident *incident);

#endif
