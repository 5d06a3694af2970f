/* SPDX-License-Identifier: Apache-2.0
 * A length, a DNS query, and then both the leader's answer and another server's. The whole is also a resolv.conf. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "agent/dns/domain.h"
#include "agent/dns/resolv_conf.h"
#include "wire/protobuf.h"
#include "fuzz_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void as_resolv_conf(const uint8_t *data, size_t len) {
    struct resolv_servers servers;
    struct buf out;
    char *text = fuzz_text((const char *)data, len);
    CHECK(text);
    buf_init(&out, 2 * len + 256);
    resolv_conf_for_tasks(text, "::1", "::2", &out);
    CHECK(buf_append_byte(&out, 0) == 0);
    resolv_conf_servers((char *)out.data, "", &servers);
    CHECK(servers.count == 2 && !strcmp(servers.hosts[0], "::1"));
    buf_done(&out);
    free(text);
}

static void forward(const struct dns_query *query, const uint8_t *response, size_t len) {
    uint8_t bytes[DNS_QUERY_MAX];
    struct dns_query again;
    (void)dns_reverse_read(query->text, &(uint32_t){0});
    CHECK(dns_query_read(bytes, dns_query_write(query, bytes), false, &again));
    CHECK(!again.fault && !strcmp(again.text, query->text) && again.udp_max == query->udp_max);
    if (dns_response_matches(response, len, query->id, query)) (void)dns_response_failed(response);
}

static void answer(const struct dns_query *query, const uint8_t *data, size_t len) {
    static struct dns_reply reply;
    struct domain_name name;
    struct arena arena;
    struct rng rng;
    ProtobufCMessage *endpoints = NULL;
    rng_seed(&rng, len);
    arena_init(&arena, 1u << 20);
    domain_name_read(query, &name);
    if (query->fault || name.kind == DOMAIN_OUTSIDE ||
        (*name.service &&
         protobuf_parse(&conclave__link__endpoints__descriptor, data, len, 0, &arena, &endpoints, NULL))) {
        dns_reply_begin(&reply, query, query->fault);
        dns_reply_end(&reply);
    } else {
        domain_reply(query, (Conclave__Link__Endpoints *)endpoints, 5, &rng, &reply);
    }
    CHECK(query->stream || reply.len <= query->udp_max);
    CHECK(!query->name_len || dns_response_matches(reply.data, reply.len, query->id, query));
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct dns_query query;
    as_resolv_conf(data, len);
    if (len < 2) return 0;
    size_t used = 2u + dns_load16(data) < len ? 2u + dns_load16(data) : len;
    if (!dns_query_read(data + 2, used - 2, len % 2, &query)) return 0;
    if (!query.fault) forward(&query, data + used, len - used);
    answer(&query, data + used, len - used);
    return 0;
}
