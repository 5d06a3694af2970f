/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/batch.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/err.h"

struct proposal_batch *batch_new(void *owner) {
    struct proposal_batch *batch = calloc(1, sizeof *batch);
    if (!batch) return NULL;
    queue_init(&batch->queue);
    batch->owner = owner;
    batch->apply.data = batch;
    entry_builder_init(&batch->builder);
    return batch;
}

void batch_free(struct proposal_batch *batch) {
    queue_remove(&batch->queue);
    entry_builder_done(&batch->builder);
    free(batch->tickets);
    free(batch);
}

int batch_add(struct proposal_batch *batch, const uint8_t *command, size_t len, void *ticket) {
    if (batch->count == batch->capacity) {
        uint32_t capacity = batch->capacity == 0 ? 4 : batch->capacity * 2;
        void **tickets = realloc(batch->tickets, capacity * sizeof *tickets);
        if (!tickets) return ERR_NOMEM;
        batch->tickets = tickets;
        batch->capacity = capacity;
    }
    int rc = entry_builder_add(&batch->builder, command, len);
    if (rc != 0) return rc;
    batch->tickets[batch->count++] = ticket;
    batch->bytes += len;
    return 0;
}

void *batch_ticket(struct proposal_batch *batch, uint32_t n) {
    CHECK(n < batch->count);
    void *ticket = batch->tickets[n];
    batch->tickets[n] = NULL;
    return ticket;
}
