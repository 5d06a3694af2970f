/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/drills/cut.h"

#include <endian.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/kernel/interfaces.h"
#include "agent/network/kernel/nft_batch.h"
#include "base/check.h"
#include "base/clock.h"
#include "wire/drill_limits.h"

#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>

#define TABLE        "conclave_drill"
#define UPLINKS_MAX  256
#define HOOK_EGRESS  1  /* the netdev egress hook, which headers before Linux 5.16 lack */
#define TYPE_IFINDEX 20 /* tells the nft program how to print the elements */
#define PRIORITY     (-1000)
#define NOTICE_MS    100  /* the minimum time between the transaction and the start */
#define SLACK_MS     1000 /* by which a slow transaction may delay the cut */

struct uplinks {
    uint32_t own;
    size_t count; /* may exceed UPLINKS_MAX */
    struct uplink_device {
        uint32_t index;
        char name[INTERFACE_NAME_BYTES];
    } all[UPLINKS_MAX];
};

static uint32_t interface_with(const char *ip) {
    struct ifaddrs *list;
    uint32_t index = 0;
    if (getifaddrs(&list) != 0) return 0;
    for (const struct ifaddrs *a = list; a && !index; a = a->ifa_next) {
        char text[NI_MAXHOST];
        if (!a->ifa_addr) continue;
        socklen_t len = a->ifa_addr->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
        if (getnameinfo(a->ifa_addr, len, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0 && !strcmp(text, ip))
            index = if_nametoindex(a->ifa_name);
    }
    freeifaddrs(list);
    return index;
}

/* Local containers keep their connections to each other, as they would without a cable. */
static void on_link(void *ctx, struct netlink_bytes payload) {
    struct uplinks *u = ctx;
    struct ifinfomsg link;
    const struct netlink_bytes attributes = netlink_split(payload, &link, sizeof link);
    struct uplink_device device = {.index = (uint32_t)link.ifi_index};
    char kind[16];
    netlink_text(attributes, IFLA_IFNAME, device.name, sizeof device.name);
    netlink_text(netlink_find(attributes, IFLA_LINKINFO), IFLA_INFO_KIND, kind, sizeof kind);
    bool is_local = !strncmp(device.name, INTERFACE_PREFIX, strlen(INTERFACE_PREFIX)) || !strcmp(kind, "bridge") ||
                    (!strcmp(kind, "veth") && netlink_u32(attributes, IFLA_MASTER));
    if ((link.ifi_flags & IFF_LOOPBACK) || (is_local && device.index != u->own)) return;
    if (u->count < UPLINKS_MAX) u->all[u->count] = device;
    u->count++;
}

static int call_once(int protocol, struct netlink_request *r, void (*each)(void *, struct netlink_bytes), void *ctx) {
    int fd = netlink_open(protocol);
    if (fd < 0) return errno;
    int sys = netlink_call(fd, r, each, ctx);
    (void)close(fd);
    return sys;
}

static int uplinks_find(const char *own_ip, struct uplinks *ret, struct err *err) {
    struct netlink_request r;
    *ret = (struct uplinks){.own = interface_with(own_ip)};
    netlink_begin(&r, RTM_GETLINK, NLM_F_DUMP, &(struct ifinfomsg){0}, sizeof(struct ifinfomsg));
    int sys = call_once(NETLINK_ROUTE, &r, on_link, ret);
    if (sys) return err_sys(err, sys, "listing the network interfaces");
    if (ret->count && ret->count <= UPLINKS_MAX) return 0;
    return err_set(err, ERR_LIMIT, "the host has %zu external interfaces, but a drill supports 1 to %d", ret->count,
                   UPLINKS_MAX);
}

/* ---- the table ---- */

/* With a timeout of 0, the set stays empty. */
static void set_add(struct nft_batch *b, const char *name, const struct uplinks *u, uint64_t timeout_ms) {
    const uint64_t timeout = htobe64(timeout_ms);
    nft_message_begin(b, NFT_MSG_NEWSET, NLM_F_CREATE);
    netlink_put_text(&b->request, NFTA_SET_NAME, name);
    nft_put_number(b, NFTA_SET_FLAGS, NFT_SET_TIMEOUT);
    nft_put_number(b, NFTA_SET_KEY_TYPE, TYPE_IFINDEX);
    nft_put_number(b, NFTA_SET_KEY_LEN, sizeof(uint32_t));
    nft_put_number(b, NFTA_SET_ID, (uint32_t)b->messages.len); /* must be unique in the transaction */
    nft_message_end(b);
    for (size_t i = 0; timeout_ms && i < u->count; i++) {
        nft_message_begin(b, NFT_MSG_NEWSETELEM, NLM_F_CREATE);
        netlink_put_text(&b->request, NFTA_SET_ELEM_LIST_SET, name);
        size_t list = nft_nest(b, NFTA_SET_ELEM_LIST_ELEMENTS), element = nft_nest(b, NFTA_LIST_ELEM);
        nft_put_value(b, NFTA_SET_ELEM_KEY, &u->all[i].index, sizeof(uint32_t));
        netlink_put(&b->request, NFTA_SET_ELEM_TIMEOUT, &timeout, sizeof timeout);
        netlink_nest_end(&b->request, element);
        netlink_nest_end(&b->request, list);
        nft_message_end(b);
    }
}

static void rule_add(struct nft_batch *b, const char *chain, unsigned key, const char *set, int verdict) {
    nft_rule_begin(b, chain);
    nft_load_meta(b, key);
    nft_expression(b, "lookup");
    netlink_put_text(&b->request, NFTA_LOOKUP_SET, set);
    nft_put_number(b, NFTA_LOOKUP_SREG, NFT_REG_1);
    nft_rule_decide(b, verdict, NULL);
}

static void chain_add(struct nft_batch *b, const struct uplink_device *device, unsigned hook) {
    const unsigned key = hook == HOOK_EGRESS ? NFT_META_OIF : NFT_META_IIF;
    char name[24];
    (void)snprintf(name, sizeof name, "%s%u", hook == HOOK_EGRESS ? "out" : "in", device->index);
    nft_message_begin(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
    netlink_put_text(&b->request, NFTA_CHAIN_NAME, name);
    netlink_put_text(&b->request, NFTA_CHAIN_TYPE, "filter");
    size_t nest = nft_nest(b, NFTA_CHAIN_HOOK);
    nft_put_number(b, NFTA_HOOK_HOOKNUM, hook);
    nft_put_number(b, NFTA_HOOK_PRIORITY, (uint32_t)PRIORITY);
    netlink_put_text(&b->request, NFTA_HOOK_DEV, device->name);
    netlink_nest_end(&b->request, nest);
    nft_message_end(b);
    rule_add(b, name, key, "pending", NF_ACCEPT);
    rule_add(b, name, key, "cut", NF_DROP);
}

/* Replaces the table, or removes it if `u` is NULL. Returns 0 or an errno. */
static int table_replace(const struct uplinks *u, uint64_t delay_ms, uint64_t duration_ms) {
    struct nft_batch b;
    int fd = netlink_open(NETLINK_NETFILTER);
    if (fd < 0) return errno;
    nft_batch_begin(&b, NFPROTO_NETDEV, TABLE);
    nft_message_add(&b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
    nft_message_add(&b, NFT_MSG_DELTABLE, 0);
    if (u) {
        nft_message_add(&b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
        set_add(&b, "pending", u, delay_ms);
        set_add(&b, "cut", u, delay_ms + duration_ms);
    }
    for (size_t i = 0; u && i < u->count; i++) {
        chain_add(&b, &u->all[i], NF_NETDEV_INGRESS);
        chain_add(&b, &u->all[i], HOOK_EGRESS);
    }
    int sys = nft_batch_commit(&b, fd);
    (void)close(fd);
    return sys;
}

void cut_table_remove(void) {
    (void)table_replace(NULL, 0, 0);
}

struct expiries {
    size_t count; /* of the elements that expire */
    uint64_t latest_ms;
};

static void on_elements(void *ctx, struct netlink_bytes payload) {
    struct expiries *e = ctx;
    struct nfgenmsg head;
    struct netlink_bytes rest = netlink_find(netlink_split(payload, &head, sizeof head), NFTA_SET_ELEM_LIST_ELEMENTS);
    for (struct netlink_bytes element; (element = netlink_next(&rest, NFTA_LIST_ELEM)).data;) {
        uint64_t left_ms = netlink_big_endian(element, NFTA_SET_ELEM_EXPIRATION);
        e->count += left_ms > 0;
        if (left_ms > e->latest_ms) e->latest_ms = left_ms;
    }
}

static struct expiries expiries_read(void) {
    struct expiries e = {0};
    struct netlink_request r;
    netlink_begin(&r, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETSETELEM, NLM_F_DUMP,
                  &(struct nfgenmsg){.nfgen_family = NFPROTO_NETDEV}, sizeof(struct nfgenmsg));
    netlink_put_text(&r, NFTA_SET_ELEM_LIST_TABLE, TABLE);
    netlink_put_text(&r, NFTA_SET_ELEM_LIST_SET, "cut");
    (void)call_once(NETLINK_NETFILTER, &r, on_elements, &e);
    return e;
}

bool cut_is_scheduled(void) {
    return expiries_read().count > 0;
}

int cut_check(const char *own_ip, struct err *err) {
    struct uplinks u;
    if (cut_is_scheduled()) return err_set(err, ERR_BUSY, "an earlier cut has not ended");
    int rc = uplinks_find(own_ip, &u, err);
    if (rc) return rc;
    int sys = table_replace(&u, 0, 0);
    cut_table_remove();
    return sys ? err_sys(err, sys, "adding nftables hooks (requires Linux 5.16 with CONFIG_NF_TABLES_NETDEV)") : 0;
}

int cut_schedule(const char *own_ip, uint64_t start_ms, uint64_t duration_ms, struct err *err) {
    struct uplinks u;
    CHECK(duration_ms > 0 && duration_ms <= DRILL_DURATION_MAX_MS);
    int rc = uplinks_find(own_ip, &u, err);
    if (rc) return rc;
    const uint64_t now_ms = clock_boot_ms();
    if (start_ms < now_ms + NOTICE_MS) return err_set(err, ERR_TIMEOUT, "the scheduled time has passed");
    if (start_ms > now_ms + DRILL_LEAD_MS + SLACK_MS)
        return err_set(err, ERR_INVALID, "the scheduled time is too far ahead");
    int sys = table_replace(&u, start_ms - now_ms, duration_ms);
    const struct expiries e = expiries_read();
    if (!sys && e.count == u.count && clock_boot_ms() + e.latest_ms <= start_ms + duration_ms + SLACK_MS) return 0;
    cut_table_remove();
    if (sys) return err_sys(err, sys, "adding the nftables table " TABLE);
    return err_set(err, ERR_IO, "the kernel did not confirm that the cut would end on time");
}
