/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/masters_name.h"

#include <arpa/inet.h>
#include <string.h>

#define TTL_S 1

bool masters_name_is_asked(const struct dns_request *request) {
    return request->query.class_code == DNS_CLASS_IN && !strcmp(request->query.text, MASTERS_NAME);
}

void masters_name_answer(const struct masters_source *source, struct dns_request *request) {
    const struct dns_query *query = &request->query;
    uint32_t addresses[MASTERS_MAX];
    struct dns_reply reply;
    size_t count = source->addresses ? source->addresses(source->ctx, addresses) : 0;
    if (!count) {
        dns_request_fail(request, DNS_SERVFAIL);
        return;
    }
    dns_reply_begin(&reply, query, DNS_NOERROR);
    for (size_t i = 0; i < count && (query->type == DNS_A || query->type == DNS_ANY); i++) {
        const uint32_t address = htonl(addresses[i]);
        (void)dns_reply_add(&reply, DNS_ANSWER,
                            (struct dns_record){DNS_HEADER_BYTES, DNS_A, TTL_S, &address, sizeof address});
    }
    dns_reply_end(&reply);
    dns_request_reply(request, reply.data, reply.len);
}
