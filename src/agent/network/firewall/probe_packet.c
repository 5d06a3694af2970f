/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/firewall/probe_packet.h"

#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/kernel/interfaces.h"

#define IP_BYTES   20
#define BODY_BYTES (PROBE_BYTES - IP_BYTES)
#define TTL        2

/* Agents that share a host must not drop each other's probes. */
static uint32_t mark_of(const char *tag) {
    return 0x636e0000u | (uint16_t)strtoul(tag, NULL, 16);
}

static void number_put(uint8_t *at, uint32_t number, unsigned bytes) {
    for (unsigned i = 0; i < bytes; i++)
        at[i] = (uint8_t)(number >> 8 * (bytes - 1 - i));
}

static uint32_t words_add(uint32_t sum, const uint8_t *bytes, size_t len) {
    for (size_t i = 0; i < len; i += 2)
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    return sum;
}

static void checksum_put(uint8_t *at, uint32_t sum) {
    while (sum >> 16)
        sum = (sum >> 16) + (sum & 0xffff);
    number_put(at, ~sum, 2);
}

static uint32_t first_word(const struct probe_packet *p) {
    return p->protocol == IPPROTO_ICMP ? ICMP_ECHO << 8 : p->from.port;
}

/* UDP needs no checksum. A reset acknowledges the sequence number plus one, and so has the mark too. */
void probe_packet_make(const struct probe_packet *p, const char *tag, uint8_t ret[PROBE_BYTES]) {
    uint8_t *body = ret + IP_BYTES;
    memset(ret, 0, PROBE_BYTES);
    ret[0] = IPVERSION << 4 | IP_BYTES / 4;
    number_put(ret + 2, PROBE_BYTES, 2);
    number_put(ret + 4, p->id, 2);
    ret[8] = TTL;
    ret[9] = p->protocol;
    number_put(ret + 12, p->from.address, 4);
    number_put(ret + 16, p->to.address, 4);
    checksum_put(ret + 10, words_add(0, ret, IP_BYTES));
    number_put(body, first_word(p), 2);
    number_put(body + 8, mark_of(tag), 4);
    if (p->protocol == IPPROTO_ICMP) {
        checksum_put(body + 2, words_add(0, body, BODY_BYTES));
        return;
    }
    number_put(body + 2, p->to.port, 2);
    if (p->protocol == IPPROTO_UDP) {
        number_put(body + 4, BODY_BYTES, 2);
        if (p->vxlan) number_put(body + 12, TUNNEL_VNI, 3);
        return;
    }
    number_put(body + 4, mark_of(tag) - 1, 4);
    body[12] = BODY_BYTES / 4 << 4;
    body[13] = TH_SYN;
    number_put(body + 14, UINT16_MAX, 2);
    checksum_put(body + 16, words_add(words_add(IPPROTO_TCP + BODY_BYTES, ret + 12, 8), body, BODY_BYTES));
}

struct set_field probe_packet_key(const struct probe_packet *p) {
    struct set_field key = {.len = 8};
    number_put(key.bytes, p->from.address, 4);
    number_put(key.bytes + 4, first_word(p), 2);
    return key;
}

/* A probe from outside comes to the input hook only if its port is not published, which is no fault of a firewall. The
 * last chain comes before the translation of sources, and an ICMP error quotes the mark at its byte 36. */
#define SET_KIND " { type ipv4_addr . inet_service; flags dynamic, timeout; timeout 3s; size 4096; }\n"
static const char rules[] =
    "set " PROBE_ENTERED_SET SET_KIND "set " PROBE_PASSED_SET SET_KIND "chain probe_enters { update @" PROBE_ENTERED_SET
    " { ip saddr . th sport }; }\n"
    "chain probe_passes { update @" PROBE_PASSED_SET " { ip saddr . th sport }; drop; }\n"
    "chain probe_arrives { ip saddr $PROBE_OUTSIDE drop; goto probe_enters; }\n"
    "chain probe_input { type filter hook input priority -1000; " PROBE_MATCH " goto probe_arrives; }\n"
    "chain probe_forward { type filter hook forward priority -1000; " PROBE_MATCH " goto probe_enters; }\n"
    "chain probe_output { type filter hook output priority -1000; " PROBE_MATCH " goto probe_enters; }\n"
    "chain probe_delivered { type filter hook input priority 100000; " PROBE_MATCH " goto probe_passes; }\n"
    "chain " PROBE_LAST_CHAIN " {\n"
    "  type filter hook postrouting priority 90;\n"
    "  " PROBE_MATCH " goto probe_passes\n"
    "  ip daddr $PROBE_OUTSIDE @th,64,32 $PROBE_MARK drop\n"
    "  ip protocol icmp @th,288,32 $PROBE_MARK drop\n"
    "}\n";

void probe_rules_print(const char *tag, struct buf *ret) {
    (void)buf_printf(ret, "define PROBE_MARK = %u\ndefine PROBE_OUTSIDE = " IPV4_FORMAT "\n%s", (unsigned)mark_of(tag),
                     IPV4_PARTS(PROBE_OUTSIDE), rules);
}
