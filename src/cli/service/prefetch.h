/* SPDX-License-Identifier: Apache-2.0
 * Sends the reads and dry runs for many services at once, so that a distant cluster costs a command a few round trips
 * and not several for each service. The command then makes its calls as usual, and each response is used once. */
#ifndef CONCLAVE_CLI_SERVICE_PREFETCH_H
#define CONCLAVE_CLI_SERVICE_PREFETCH_H

#include "cli/client/api.h"

struct prefetch { /* all zeros is empty */
    struct prefetched *items;
    size_t count, sent, next;
};

/* Queues a call that changes nothing. */
void prefetch_add(struct prefetch *p, const struct api_call *call, const struct request *how);
/* If the request is queued, sends it and those after it to one master. Returns false unless that has responded with a
 * result or with 404, in which case the caller asks again in the usual way. */
bool prefetch_take(struct prefetch *p, const char *master, const struct request *request, struct answer *ret);
/* Drops the responses that were not used, because they would be out of date later. */
void prefetch_clear(struct prefetch *p);

#endif
