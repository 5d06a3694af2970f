/* SPDX-License-Identifier: Apache-2.0
 * The commands of one log entry and their tickets: on the way into the log with both, on the way back with the tickets
 * alone. */
#ifndef CONCLAVE_CONSENSUS_BATCH_H
#define CONCLAVE_CONSENSUS_BATCH_H

#include <raft.h>
#include <stddef.h>
#include <stdint.h>

#include "base/queue.h"
#include "consensus/log/entry.h"

struct proposal_batch {
    struct queue queue; /* its owner's */
    void *owner;
    struct raft_apply apply; /* the core's, while the entry is not committed */
    struct entry_builder builder;
    void **tickets; /* one a command; NULL: it has been given back */
    uint32_t count, capacity;
    uint64_t bytes;    /* of the commands */
    uint64_t begun_us; /* the owner's: when it was made */
};

struct proposal_batch *batch_new(void *owner); /* NULL: no memory */
void batch_free(struct proposal_batch *batch); /* takes it out of its queue */
/* Copies the command. Returns 0, ERR_BUSY when the entry is full, or ERR_NOMEM. */
int batch_add(struct proposal_batch *batch, const uint8_t *command, size_t len, void *ticket);
/* Takes the ticket of command `n`. NULL: it has none. */
void *batch_ticket(struct proposal_batch *batch, uint32_t n);

#endif
