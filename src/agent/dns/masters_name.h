/* SPDX-License-Identifier: Apache-2.0
 * Answers for MASTERS_NAME (net/ports.h), the one name by which tasks reach a living master. */
#ifndef CONCLAVE_AGENT_DNS_MASTERS_NAME_H
#define CONCLAVE_AGENT_DNS_MASTERS_NAME_H

#include "agent/dns/listener.h"
#include "net/ports.h"

struct masters_source {
    size_t (*addresses)(void *ctx, uint32_t ret[MASTERS_MAX]); /* IPv4, the best first; returns their count */
    void *ctx;
};

bool masters_name_is_asked(const struct dns_request *request);
/* Replies, and so frees the request. Without an address that is SERVFAIL, which resolvers do not remember. */
void masters_name_answer(const struct masters_source *source, struct dns_request *request);

#endif
