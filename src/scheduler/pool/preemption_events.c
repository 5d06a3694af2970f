/* SPDX-License-Identifier: Apache-2.0
 * What other parts note for the next pass of preemption (preemption.h). */
#include "scheduler/pool/private.h"

void preemption_init(struct pool *pool) {
    queue_init(&pool->preemption.next_pass);
    queue_init(&pool->preemption.this_pass);
}

void preemption_forget(struct pool *pool) {
    bits_clear(&pool->preemption.candidate_agents);
    bits_clear(&pool->preemption.hinted_agents);
}

void preemption_enlist(struct pool *pool, struct pending_request *request, bool pending) {
    queue_remove(&request->preemption.in_pass);
    request_elastic_begin(&request->elastic, pool->now_ms);
    if (pending) queue_push(&pool->preemption.next_pass, &request->preemption.in_pass);
}

void preemption_client_launched(struct client *client) {
    if (!client->preemption.offer_outstanding) return;
    client->preemption.offers_used++;
    client->request.preemption.backoff_until_ms = client->preemption.offers_unused = 0;
    client->preemption.offer_outstanding = false;
}

void preemption_client_declined(struct client *client) {
    client->preemption.offers_used = 0;
}
