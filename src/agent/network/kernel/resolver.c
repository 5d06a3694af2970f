/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/kernel/resolver.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/ip.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>

#include "agent/network/kernel/netlink.h"
#include "base/buf.h"

#define RESOLVER       0x7f00000b
#define LOOPBACK_INDEX 1
#define TABLE          "conclave"
#define CHAIN          "resolver"
#define PRIORITY       (-110) /* before the translations of a copy that has rules of its own */
#define PORT_AT        2      /* of the destination, in the headers of UDP and TCP */
#define BATCH_BYTES    (8 * NETLINK_REQUEST_BYTES)

/* Queries then come from the copy's own address, by which the gateway knows it. */
static int source_choose(int fd, uint32_t address) {
    const struct rtmsg fixed = {.rtm_family = AF_INET,
                                .rtm_dst_len = 32,
                                .rtm_table = RT_TABLE_LOCAL,
                                .rtm_protocol = RTPROT_STATIC,
                                .rtm_scope = RT_SCOPE_HOST,
                                .rtm_type = RTN_LOCAL};
    struct netlink_request r;
    netlink_begin(&r, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, &fixed, sizeof fixed);
    netlink_put_address(&r, RTA_DST, RESOLVER);
    netlink_put_address(&r, RTA_PREFSRC, address);
    netlink_put_u32(&r, RTA_OIF, LOOPBACK_INDEX);
    return netlink_call(fd, &r, NULL, NULL);
}

/* ---- the rules ---- */

static void number_put(struct netlink_request *r, unsigned type, uint32_t number) {
    netlink_put_u32(r, type, htonl(number));
}

static size_t nest(struct netlink_request *r, unsigned type) {
    return netlink_nest(r, type | NLA_F_NESTED, NULL, 0);
}

static void value_put(struct netlink_request *r, unsigned type, const void *data, size_t len) {
    size_t value = nest(r, type);
    netlink_put(r, NFTA_DATA_VALUE, data, len);
    netlink_nest_end(r, value);
}

struct expression {
    size_t element, data;
};

static struct expression expression_begin(struct netlink_request *r, const char *name) {
    size_t element = nest(r, NFTA_LIST_ELEM);
    netlink_put_text(r, NFTA_EXPR_NAME, name);
    return (struct expression){element, nest(r, NFTA_EXPR_DATA)};
}

static void expression_end(struct netlink_request *r, struct expression e) {
    netlink_nest_end(r, e.data);
    netlink_nest_end(r, e.element);
}

static void match_put(struct netlink_request *r, unsigned header, uint32_t offset, const void *data, uint32_t len) {
    struct expression e = expression_begin(r, "payload");
    number_put(r, NFTA_PAYLOAD_DREG, NFT_REG_1);
    number_put(r, NFTA_PAYLOAD_BASE, header);
    number_put(r, NFTA_PAYLOAD_OFFSET, offset);
    number_put(r, NFTA_PAYLOAD_LEN, len);
    expression_end(r, e);
    e = expression_begin(r, "cmp");
    number_put(r, NFTA_CMP_SREG, NFT_REG_1);
    number_put(r, NFTA_CMP_OP, NFT_CMP_EQ);
    value_put(r, NFTA_CMP_DATA, data, len);
    expression_end(r, e);
}

static void translation_put(struct netlink_request *r, uint32_t to) {
    struct expression e = expression_begin(r, "immediate");
    number_put(r, NFTA_IMMEDIATE_DREG, NFT_REG_1);
    value_put(r, NFTA_IMMEDIATE_DATA, &(uint32_t){htonl(to)}, sizeof to);
    expression_end(r, e);
    e = expression_begin(r, "nat");
    number_put(r, NFTA_NAT_TYPE, NFT_NAT_DNAT);
    number_put(r, NFTA_NAT_FAMILY, NFPROTO_IPV4);
    number_put(r, NFTA_NAT_REG_ADDR_MIN, NFT_REG_1);
    expression_end(r, e);
}

static void request_begin(struct netlink_request *r, unsigned type, unsigned flags) {
    netlink_begin(r, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | type), NLM_F_CREATE | flags,
                  &(struct nfgenmsg){.nfgen_family = NFPROTO_IPV4}, sizeof(struct nfgenmsg));
}

static void batch_add(struct buf *batch, struct netlink_request *r) {
    r->head.nlmsg_flags &= (uint16_t)~NLM_F_ACK;
    (void)buf_append(batch, r->bytes, r->head.nlmsg_len);
}

static void mark_add(struct buf *batch, uint16_t type) {
    struct netlink_request r;
    netlink_begin(&r, type, 0, &(struct nfgenmsg){.res_id = htons(NFNL_SUBSYS_NFTABLES)}, sizeof(struct nfgenmsg));
    batch_add(batch, &r);
}

static void chain_add(struct buf *batch) {
    struct netlink_request r;
    request_begin(&r, NFT_MSG_NEWTABLE, NLM_F_EXCL);
    netlink_put_text(&r, NFTA_TABLE_NAME, TABLE);
    batch_add(batch, &r);
    request_begin(&r, NFT_MSG_NEWCHAIN, 0);
    netlink_put_text(&r, NFTA_CHAIN_TABLE, TABLE);
    netlink_put_text(&r, NFTA_CHAIN_NAME, CHAIN);
    netlink_put_text(&r, NFTA_CHAIN_TYPE, "nat");
    size_t hook = nest(&r, NFTA_CHAIN_HOOK);
    number_put(&r, NFTA_HOOK_HOOKNUM, NF_INET_LOCAL_OUT);
    number_put(&r, NFTA_HOOK_PRIORITY, (uint32_t)PRIORITY);
    netlink_nest_end(&r, hook);
    batch_add(batch, &r);
}

/* ip daddr 127.0.0.11 ip protocol PROTOCOL th dport 53 dnat to GATEWAY */
static void rule_add(struct buf *batch, uint8_t protocol, uint32_t gateway) {
    struct netlink_request r;
    request_begin(&r, NFT_MSG_NEWRULE, NLM_F_APPEND);
    netlink_put_text(&r, NFTA_RULE_TABLE, TABLE);
    netlink_put_text(&r, NFTA_RULE_CHAIN, CHAIN);
    size_t list = nest(&r, NFTA_RULE_EXPRESSIONS);
    match_put(&r, NFT_PAYLOAD_NETWORK_HEADER, offsetof(struct iphdr, daddr), &(uint32_t){htonl(RESOLVER)}, 4);
    match_put(&r, NFT_PAYLOAD_NETWORK_HEADER, offsetof(struct iphdr, protocol), &protocol, 1);
    match_put(&r, NFT_PAYLOAD_TRANSPORT_HEADER, PORT_AT, &(uint16_t){htons(53)}, 2);
    translation_put(&r, gateway);
    netlink_nest_end(&r, list);
    batch_add(batch, &r);
}

int resolver_redirect(int routes_fd, int firewall_fd, uint32_t address, uint32_t gateway) {
    struct buf batch;
    int sys = source_choose(routes_fd, address);
    if (sys) return sys;
    buf_init(&batch, BATCH_BYTES);
    mark_add(&batch, NFNL_MSG_BATCH_BEGIN);
    chain_add(&batch);
    rule_add(&batch, IPPROTO_UDP, gateway);
    rule_add(&batch, IPPROTO_TCP, gateway);
    mark_add(&batch, NFNL_MSG_BATCH_END);
    sys = batch.failed ? ENOMEM : netlink_batch(firewall_fd, batch.data, batch.len);
    buf_done(&batch);
    return sys == EEXIST ? 0 : sys;
}
