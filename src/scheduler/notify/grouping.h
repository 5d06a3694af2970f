/* SPDX-License-Identifier: Apache-2.0
 * Groups the entries of the incident history by their cause. Pure. The API, the metrics and the webhook all use this.
 *
 * A fault is the failure of a machine, a master or the quorum. Faults belong together if they are on one host, or if
 * they are outages that began together, as in the loss of a zone. Any other entry joins the fault that explains it, or
 * else forms its own incident. Overlapping in time is never enough. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_GROUPING_H
#define CONCLAVE_SCHEDULER_NOTIFY_GROUPING_H

#include "scheduler/reader/problem.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/sight.h"

#define GROUPING_END UINT16_MAX

struct grouping { /* borrows from the state */
    struct grouped_entry {
        const struct incident_entry *entry;
        uint16_t first;            /* the position of its incident's first entry, whose number is the incident's ID */
        uint16_t next;             /* in the same incident, or GROUPING_END */
    } items[INCIDENT_ENTRIES_MAX]; /* in the order of their numbers */
    size_t count;
};

struct incident { /* borrows from the state */
    uint64_t id;
    const struct incident_entry *entries[INCIDENT_ENTRIES_MAX]; /* in the order of their start */
    size_t count;
    const struct incident_entry *root;  /* the cause of the others */
    const struct incident_entry *drill; /* or NULL */
    uint64_t begun_wall_ms, ended_wall_ms;
    bool active;
};

void incidents_group(const struct state *state, struct grouping *ret);
/* Returns the position of an entry, or GROUPING_END. */
size_t grouping_find(const struct grouping *g, uint64_t number);
/* Collects the entries that the caller may see of the incident that has the entry at `position`. NULL sees all. Returns
 * false if there are none. */
bool incident_collect(const struct grouping *g, size_t position, const struct caller *caller, struct incident *ret);

bool entry_is_fault(const struct incident_entry *entry);
/* Whether the entry began so soon after the other one that it can be a consequence. */
bool entry_follows_soon(const struct incident_entry *entry, const struct incident_entry *cause);
/* Whether a service's reason code describes what the loss of a machine does to it. */
bool reason_follows_fault(const char *code);
enum severity entry_severity(const struct incident_entry *entry);
const char *severity_name(enum severity severity);
/* Sets the kind, name and subject of the entry that records an alarm or a service's problem. Returns false for other
 * problems. */
bool problem_entry_key(const struct state *state, const struct problem *problem, char subject[INCIDENT_NAME_MAX + 1],
                       struct incident_facts *ret);

#endif
