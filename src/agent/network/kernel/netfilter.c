/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/kernel/netfilter.h"

#include <netinet/in.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/kernel/interfaces.h"
#include "agent/network/kernel/netlink.h"
#include "base/buf.h"

#define DROPPERS_MAX    8
#define FLOWS_BYTES_MAX (16u << 20)

static void request_begin(struct netlink_request *r, unsigned system, unsigned type, unsigned flags, uint8_t family) {
    netlink_begin(r, (uint16_t)(system << 8 | type), flags, &(struct nfgenmsg){.nfgen_family = family},
                  sizeof(struct nfgenmsg));
}

static struct netlink_bytes attributes_of(struct netlink_bytes payload) {
    struct nfgenmsg fixed;
    return netlink_split(payload, &fixed, sizeof fixed);
}

/* ---- tables ---- */

static void on_generation(void *ctx, struct netlink_bytes payload) {
    *(uint32_t *)ctx = (uint32_t)netlink_big_endian(attributes_of(payload), NFTA_GEN_ID);
}

uint32_t firewall_generation(int fd) {
    struct netlink_request r;
    uint32_t generation = 0;
    request_begin(&r, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETGEN, 0, AF_UNSPEC);
    (void)netlink_call(fd, &r, on_generation, &generation);
    return generation;
}

static void on_table(void *ctx, struct netlink_bytes payload) {
    *(uint64_t *)ctx = netlink_big_endian(attributes_of(payload), NFTA_TABLE_HANDLE);
}

struct rule_counts {
    size_t all, naming_us;
};

static void on_rule(void *ctx, struct netlink_bytes payload) {
    struct rule_counts *counts = ctx;
    const struct netlink_bytes expressions = netlink_find(attributes_of(payload), NFTA_RULE_EXPRESSIONS);
    counts->all++;
    if (expressions.data && memmem(expressions.data, expressions.len, INTERFACE_PREFIX, strlen(INTERFACE_PREFIX)))
        counts->naming_us++;
}

/* `chain` may be NULL. */
static struct rule_counts rules_count(int fd, uint8_t family, const char *table, const char *chain) {
    struct netlink_request r;
    struct rule_counts counts = {0};
    request_begin(&r, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETRULE, NLM_F_DUMP, family);
    netlink_put_text(&r, NFTA_RULE_TABLE, table);
    if (chain) netlink_put_text(&r, NFTA_RULE_CHAIN, chain);
    (void)netlink_call(fd, &r, on_rule, &counts);
    return counts;
}

uint64_t firewall_table(int fd, const char *table, const char *chain) {
    struct netlink_request r;
    uint64_t handle = 0;
    request_begin(&r, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETTABLE, 0, NFPROTO_IPV4);
    netlink_put_text(&r, NFTA_TABLE_NAME, table);
    (void)netlink_call(fd, &r, on_table, &handle);
    return handle && rules_count(fd, NFPROTO_IPV4, table, chain).all ? handle : 0;
}

struct droppers {
    size_t count;
    struct {
        uint8_t family;
        char table[FIREWALL_NAME_BYTES];
    } items[DROPPERS_MAX];
};

static void on_chain(void *ctx, struct netlink_bytes payload) {
    struct droppers *d = ctx;
    struct nfgenmsg fixed;
    const struct netlink_bytes all = netlink_split(payload, &fixed, sizeof fixed);
    if (fixed.nfgen_family != NFPROTO_IPV4 && fixed.nfgen_family != NFPROTO_INET) return;
    if (netlink_big_endian(netlink_find(all, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM) != NF_INET_FORWARD) return;
    if (netlink_big_endian(all, NFTA_CHAIN_POLICY) != NF_DROP || d->count == DROPPERS_MAX) return;
    d->items[d->count].family = fixed.nfgen_family;
    netlink_text(all, NFTA_CHAIN_TABLE, d->items[d->count++].table, FIREWALL_NAME_BYTES);
}

bool firewall_drops_forwarded(int fd, char ret_table[FIREWALL_NAME_BYTES]) {
    struct netlink_request r;
    struct droppers d = {0};
    request_begin(&r, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETCHAIN, NLM_F_DUMP, AF_UNSPEC);
    (void)netlink_call(fd, &r, on_chain, &d);
    for (size_t i = 0; i < d.count; i++) {
        if (rules_count(fd, d.items[i].family, d.items[i].table, NULL).naming_us) continue;
        memcpy(ret_table, d.items[i].table, FIREWALL_NAME_BYTES);
        return true;
    }
    return false;
}

/* ---- tracked connections ---- */

struct flow_search {
    const uint32_t *addresses;
    size_t count;
    struct buf found; /* the original tuple of each, behind its length in one byte */
};

static void on_flow(void *ctx, struct netlink_bytes payload) {
    struct flow_search *s = ctx;
    const struct netlink_bytes all = attributes_of(payload), original = netlink_find(all, CTA_TUPLE_ORIG);
    const struct netlink_bytes reply = netlink_find(all, CTA_TUPLE_REPLY);
    const struct netlink_bytes tcp = netlink_find(netlink_find(all, CTA_PROTOINFO), CTA_PROTOINFO_TCP);
    uint32_t address = (uint32_t)netlink_big_endian(netlink_find(reply, CTA_TUPLE_IP), CTA_IP_V4_SRC);
    bool sticks = netlink_big_endian(netlink_find(reply, CTA_TUPLE_PROTO), CTA_PROTO_NUM) == IPPROTO_UDP ||
                  netlink_big_endian(tcp, CTA_PROTOINFO_TCP_STATE) == TCP_CONNTRACK_SYN_SENT;
    if (!sticks || !(netlink_big_endian(all, CTA_STATUS) & IPS_DST_NAT)) return;
    if (!original.len || original.len > UINT8_MAX) return; /* Without a tuple, the request would end all flows. */
    if (!bsearch(&address, s->addresses, s->count, sizeof address, ipv4_order)) return;
    uint8_t *place = buf_reserve(&s->found, 1 + original.len);
    if (!place) return;
    *place = (uint8_t)original.len;
    memcpy(place + 1, original.data, original.len);
    s->found.len += 1 + original.len;
}

size_t flows_end(int fd, const uint32_t *addresses, size_t count) {
    struct flow_search s = {.addresses = addresses, .count = count};
    struct netlink_request r;
    size_t ended = 0;
    buf_init(&s.found, FLOWS_BYTES_MAX);
    request_begin(&r, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET, NLM_F_DUMP, AF_INET);
    netlink_put_u32(&r, CTA_STATUS, htonl(IPS_DST_NAT));
    netlink_put_u32(&r, CTA_STATUS_MASK, htonl(IPS_DST_NAT));
    (void)netlink_call(fd, &r, on_flow, &s);
    for (size_t at = 0; at < s.found.len; at += 1 + (size_t)s.found.data[at]) {
        request_begin(&r, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_DELETE, 0, AF_INET);
        netlink_put(&r, CTA_TUPLE_ORIG | NLA_F_NESTED, s.found.data + at + 1, s.found.data[at]);
        ended += netlink_call(fd, &r, NULL, NULL) == 0;
    }
    buf_done(&s.found);
    return ended;
}
