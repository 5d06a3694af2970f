/* SPDX-License-Identifier: Apache-2.0
 * Commands on their way into the log: batching without a timer.
 *
 * A command goes into the youngest waiting batch, or begins a new batch if that one is full. At the end of the turn
 * batches become entries, one after another, while fewer than PROPOSALS_IN_FLIGHT of ours are uncommitted. So an idle
 * leader sends a lone command at once, and a busy one fills entries while it waits.
 *
 *   waiting --guard_propose--> in flight --committed--> the applier --applied--> the ticket comes back through apply
 *      \                           \--leadership lost--> lost --> the ticket comes back through dropped
 *       \--leadership lost--> lost */
#ifndef CONCLAVE_CONSENSUS_PROPOSALS_H
#define CONCLAVE_CONSENSUS_PROPOSALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/latency.h"
#include "base/queue.h"
#include "consensus/log/entry.h"
#include "consensus/replica/applier.h"
#include "consensus/replica/local.h"

#define PROPOSALS_IN_FLIGHT    2u          /* own entries submitted and not yet committed */
#define PROPOSALS_BYTES_MAX    (64u << 20) /* commands that wait to be submitted, unless the configuration says less */
#define PROPOSALS_COMMANDS_MAX 200000u

struct proposals {
    struct local *local;
    struct applier *applier;
    struct queue waiting, in_flight, lost; /* of struct proposal_batch */
    unsigned in_flight_count;
    uint64_t waiting_commands, waiting_bytes;
    struct entry_builder spare;
    struct latency commits; /* of entries, from their first command on */
};

void proposals_init(struct proposals *p, struct local *local, struct applier *applier);
/* Copies the command. Returns 0 and the ticket comes back once, or ERR_BUSY: the queue is full. */
int proposals_add(struct proposals *p, const uint8_t *command, size_t len, void *ticket);
/* Submits waiting batches while there is room in flight. */
void proposals_submit(struct proposals *p);
/* Leadership is lost: what waits will not be submitted. */
void proposals_drop_waiting(struct proposals *p);
/* Gives lost tickets back to the application. */
void proposals_return_lost(struct proposals *p);
bool proposals_lost(const struct proposals *p); /* there are some */
/* Nothing waits and nothing is in flight. */
bool proposals_idle(const struct proposals *p);
/* At the end, when the core has let go of everything: gives back all tickets, those of `unapplied` batches too. */
void proposals_close(struct proposals *p, struct queue *unapplied);

#endif
