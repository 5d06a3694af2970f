/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/requests.h"

#include "scheduler/pool/private.h"

void request_init(struct pending_request *request, struct node *leaf) {
    *request = (struct pending_request){.leaf = leaf};
    request_reservations_init(&request->machine_reservations);
    request_nominations_init(&request->nominations);
    request_preemption_init(&request->preemption);
    quota_watch_init(&request->quota_watch);
}

void request_set_count(struct pool *pool, struct pending_request *request, uint32_t count) {
    if (request->count == 0) request->since_ms = pool->now_ms;
    pool->requests.pending_count += (uint64_t)(count > 0) - (request->count > 0);
    request->count = count;
    while (request_reserved_machines(&request->machine_reservations) > count)
        machine_reservation_release(pool, reserved_machine_next(request, NULL));
}
