/* SPDX-License-Identifier: Apache-2.0
 * What a framework's answer to an offer does to its filters, its state and the allocation (pool.h). */
#include "base/check.h"
#include "scheduler/pool/private.h"

void pool_refuse_rest(struct pool *pool, const struct offer *offer, const struct resources *rest, uint64_t refuse_ms) {
    const struct allocation *allocation = allocation_of(offer);
    if (allocation->leaf && (allocation->capped || offer->revocable))
        filter_add_capped(pool, allocation, rest, refuse_ms);
    else if (allocation->leaf)
        filter_add(pool, client_of(allocation->leaf), allocation->machine, rest, refuse_ms);
}

void pool_declined(struct pool *pool, struct offer *offer, uint64_t refuse_ms) {
    struct allocation *allocation = allocation_of(offer);
    CHECK(allocation->leaf && !offer->accepting);
    offer_timeout_note_answer(pool, allocation);
    pool_refuse_rest(pool, offer, &offer->resources, refuse_ms);
    client_declined(pool, client_of(allocation->leaf), allocation);
    allocation_end(pool, allocation);
}

void pool_accepting(struct pool *pool, struct offer *offer) {
    CHECK(!offer->accepting);
    offer_timeout_note_answer(pool, allocation_of(offer));
    offer->accepting = true;
    machine_invalidate(pool, allocation_of(offer)->machine);
}

void pool_accepted(struct pool *pool, struct offer *offer, bool launched) {
    if (allocation_of(offer)->leaf) filter_outcome(pool, allocation_of(offer), launched);
    allocation_end(pool, allocation_of(offer));
}

void pool_return(struct pool *pool, struct offer *offer) {
    allocation_end(pool, allocation_of(offer));
}
