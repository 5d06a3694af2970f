/* SPDX-License-Identifier: Apache-2.0
 * Handles PULL_REQUEST: pulls images before their tasks are launched, and protects them from eviction. The leader
 * repeats each request, which also starts queued pulls and retries. A request that is not repeated expires.
 * A request that `saves` ends with an import into the store of pushed images.
 * A start check is a request of its own, and is queued and retried in the same way. */
#ifndef CONCLAVE_AGENT_LINK_PULL_REQUESTS_H
#define CONCLAVE_AGENT_LINK_PULL_REQUESTS_H

#include "agent/host/pull_process.h"
#include "agent/images/images.h"
#include "agent/link/master_link.h"

struct pull_requests { /* private */
    struct pull_host host;
    struct master_link *masters;
    struct images *images; /* may be NULL */
    struct queue all;
};

void pull_requests_open(struct pull_requests *r, const struct pull_host *host, int work_fd, struct images *images,
                        struct master_link *masters);
void pull_requests_tick(struct pull_requests *r);
/* Cancels all pulls. */
void pull_requests_close(struct pull_requests *r);
int pull_requests_take(struct pull_requests *r, const uint8_t *payload, size_t len, struct err *err);
/* Implements pull_host.check_order. */
int pull_requests_check_order(void *engine, const Conclave__Images__PullRequest *request, struct buf *ret,
                              struct err *err);

#endif
