/* SPDX-License-Identifier: Apache-2.0
 * Moves stateless copies of the same role away for a constrained copy whose machines are all full. Pure.
 *
 * displacement.h chooses the copies, and each is stopped only after its replacement is ready. Moves cannot cascade or
 * loop: a replacement never requests room itself, the freed resources are reserved for the waiting slot, and a service
 * gets only a few plans unless one of its copies is launched. The search for room takes a fixed share of the time,
 * however many services wait. stranded.c handles copies whose replicated volume has failed over. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_ROOM_REQUESTS_H
#define CONCLAVE_SCHEDULER_PLANNER_ROOM_REQUESTS_H

#include "scheduler/planner/planner.h"

struct service_note;

struct room_request { /* of one service, which gets room for one slot at a time */
    uint64_t slot;    /* the last one that was examined */
    uint32_t agent;   /* on which resources are reserved for that slot; 0: none */
    /* private */
    uint64_t blocked_update; /* a slot that has no want, because its old copy must stop first */
    uint64_t review_ms, active_ms;
    uint32_t cursor; /* the search continues after this agent */
    uint32_t plans;  /* since the last launch */
};

/* A slot of the service waits for a machine. */
void room_request_open(struct planner *p, struct service_note *note);
/* The new version of the slot does not fit the machine of its volumes, even in place of the old copy. */
void room_request_for_update(struct planner *p, struct service_note *note, const struct slot *slot);
/* The slot has a copy now. */
void room_request_fulfill(struct service_note *note, const struct slot *slot);
bool room_requests_due(const struct planner *p);
void room_requests_run(struct planner *p);

#endif
