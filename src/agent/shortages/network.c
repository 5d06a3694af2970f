/* SPDX-License-Identifier: Apache-2.0 */
#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/network/kernel/connections.h"
#include "agent/network/kernel/netlink.h"
#include "agent/shortages/proc_lines.h"
#include "agent/shortages/survey.h"
#include "agent/store/container_dir.h"
#include "base/clock.h"
#include "base/ipv4.h"

#define PORTS            65536
#define PORT_RANGE       "/proc/sys/net/ipv4/ip_local_port_range"
#define SOCKET_LINK      "socket:["
#define OVERFLOWS_COLUMN 12 /* of the neighbor statistics */
#define OVERFLOW_HOLD_MS 30000

/* ---- the sockets of the host's network namespace ---- */

struct host_socket {
    struct socket_line line;
    uint64_t amount; /* to be added to the tally for its process */
};

struct sockets {
    struct survey *survey;
    struct buf list;
    struct host_socket *items;
    size_t count;
};

static void on_socket_line(void *ctx, char *line) {
    struct host_socket found = {0};
    if (socket_line_parse(line, &found.line)) (void)buf_append(ctx, &found, sizeof found);
}

static void sockets_read(struct survey *s, bool udp, struct sockets *ret) {
    ret->survey = s;
    buf_init(&ret->list, SURVEY_LIST_BYTES);
    survey_lines(s, udp ? "/proc/net/udp" : "/proc/net/tcp", on_socket_line, &ret->list);
    survey_lines(s, udp ? "/proc/net/udp6" : "/proc/net/tcp6", on_socket_line, &ret->list);
    ret->items = (void *)ret->list.data;
    ret->count = ret->list.len / sizeof *ret->items;
}

static int inode_order(const void *first, const void *second) {
    const struct host_socket *a = first, *b = second;
    return (a->line.inode > b->line.inode) - (a->line.inode < b->line.inode);
}

static void on_socket_file(void *ctx, const struct open_file *file) {
    struct sockets *all = ctx;
    if (strncmp(file->target, SOCKET_LINK, strlen(SOCKET_LINK)) != 0) return;
    const struct host_socket key = {.line.inode = strtoull(file->target + strlen(SOCKET_LINK), NULL, 10)};
    struct host_socket *found = bsearch(&key, all->items, all->count, sizeof key, inode_order);
    if (!found || !found->amount) return;
    tally_process(all->survey, file->process, "", found->amount);
    found->amount = 0;
}

/* Returns the amount for which no process was found. */
static uint64_t sockets_tally(struct sockets *all) {
    uint64_t rest = 0;
    if (!all->count) return 0;
    qsort(all->items, all->count, sizeof *all->items, inode_order);
    for (const struct process *p = NULL; (p = survey_process_next(all->survey, p));)
        survey_open_files(all->survey, p, on_socket_file, all);
    for (size_t i = 0; i < all->count; i++)
        rest += all->items[i].amount;
    return rest;
}

/* ---- local ports ---- */

static int route_order(const void *first, const void *second) {
    const struct socket_line *a = first, *b = second;
    if (a->route != b->route) return a->route < b->route ? -1 : 1;
    return a->port - b->port;
}

/* A UDP socket takes its port from everyone. TCP reuses a port for each destination, so only the busiest destination
 * counts. Leaves an amount of 1 on the sockets that count, and returns their number. */
static uint64_t ports_count(struct sockets *all, bool udp, uint64_t low, uint64_t high, unsigned *ret_remote_port) {
    uint64_t reuse = survey_number("/proc/sys/net/ipv4/tcp_tw_reuse", "", 0); /* 1: always; 2: on loopback */
    uint64_t sum = 0, most = 0, busiest = 0;
    for (size_t i = 0; udp && i < all->count; i++)
        all->items[i].line.route = 0;
    if (all->count) qsort(all->items, all->count, sizeof *all->items, route_order);
    for (size_t i = 0; i < all->count; i++) {
        const struct socket_line *line = &all->items[i].line;
        if (i && line->route != all->items[i - 1].line.route) sum = 0;
        bool reusable = !line->inode && (reuse == 1 || (reuse == 2 && line->to_self));
        if (reusable || line->port < low || line->port > high || (i && !route_order(line, &all->items[i - 1])))
            continue;
        all->items[i].amount = 1;
        if (++sum <= most) continue;
        most = sum;
        busiest = line->route;
        *ret_remote_port = line->remote_port;
    }
    for (size_t i = 0; i < all->count; i++)
        if (all->items[i].line.route != busiest) all->items[i].amount = 0;
    return most;
}

static uint64_t sockets_in_use(bool udp) {
    return survey_number("/proc/net/sockstat", udp ? "UDP: inuse" : "TCP: inuse", 0) +
           survey_number("/proc/net/sockstat6", udp ? "UDP6: inuse" : "TCP6: inuse", 0) +
           (udp ? 0 : survey_number("/proc/net/sockstat", " tw ", 0));
}

/* Returns whether the ports of this protocol are short. */
static bool ports_judge(struct survey *s, bool udp) {
    uint64_t low = survey_number(PORT_RANGE, "", 0), high = survey_number(PORT_RANGE, "", 1), size = high - low + 1;
    char things[64] = "local UDP ports", closed[SHORTAGE_USER_BYTES];
    unsigned remote_port = 0;
    struct sockets all;
    if (!low || !survey_is_short(s, SHORTAGE_PORTS, sockets_in_use(udp), size)) return false;
    sockets_read(s, udp, &all);
    uint64_t used = ports_count(&all, udp, low, high, &remote_port);
    bool is_short = survey_is_short(s, SHORTAGE_PORTS, used, size);
    if (is_short) {
        if (!udp) TEXT_SET(things, "local TCP ports for one destination (port %u)", remote_port);
        TEXT_SET(closed, "closed connections to port %u", remote_port);
        tally_add(s, udp ? "unknown processes" : closed, "", sockets_tally(&all));
        tally_finish(s, (struct tally_terms){0},
                     shortage_judge(s, SHORTAGE_PORTS, used, size, things, "the size of net.ipv4.ip_local_port_range"));
    }
    buf_done(&all.list);
    return is_short;
}

/* ---- connection tracking ---- */

struct local_address {
    uint32_t address;           /* first, for ipv4_order */
    struct surveyed_task *task; /* NULL: the host's own */
    uint64_t entries;
};

struct table_walk {
    struct local_address *addresses;
    size_t address_count;
    uint32_t by_host_port[2][PORTS]; /* TCP, then UDP */
    uint64_t seen, of_others;
};

static void addresses_list(const struct survey *s, struct buf *ret) {
    struct ifaddrs *own;
    for (size_t i = 0; i < s->task_count; i++) {
        struct local_address local = {.task = &s->tasks[i]};
        char text[64];
        if (local.task->shim &&
            container_dir_text(s->work_fd, local.task->container, PREPARER_ADDRESS, text, sizeof text) == 0 &&
            ipv4_parse(text, strlen(text), &local.address))
            (void)buf_append(ret, &local, sizeof local);
    }
    if (getifaddrs(&own) != 0) return;
    for (const struct ifaddrs *at = own; at; at = at->ifa_next) {
        if (!at->ifa_addr || at->ifa_addr->sa_family != AF_INET) continue;
        const struct sockaddr_in *address = (const void *)at->ifa_addr;
        const struct local_address local = {.address = ntohl(address->sin_addr.s_addr)};
        (void)buf_append(ret, &local, sizeof local);
    }
    freeifaddrs(own);
}

static struct local_address *local_find(const struct table_walk *w, uint32_t address) {
    return bsearch(&address, w->addresses, w->address_count, sizeof *w->addresses, ipv4_order);
}

/* An entry belongs to its client if that is on this host, and otherwise to its server. */
static void on_connection(void *ctx, const struct connection *c) {
    struct table_walk *w = ctx;
    const struct socket_address *end = local_find(w, c->client.address) ? &c->client : &c->server;
    struct local_address *local = local_find(w, end->address);
    w->seen++;
    if (!local)
        w->of_others++;
    else if (local->task)
        local->entries++;
    else
        w->by_host_port[c->udp][end->port]++;
}

static void host_entries_tally(struct survey *s, bool udp, uint32_t by_port[PORTS]) {
    struct sockets all;
    sockets_read(s, udp, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (!all.items[i].line.inode) continue;
        all.items[i].amount = by_port[all.items[i].line.port];
        by_port[all.items[i].line.port] = 0;
    }
    uint64_t rest = sockets_tally(&all);
    for (size_t port = 0; port < PORTS; port++)
        rest += by_port[port];
    tally_add(s, "closed sockets on the host network", "", rest);
    buf_done(&all.list);
}

static void entries_tally(struct survey *s, uint64_t used) {
    struct table_walk *w = calloc(1, sizeof *w);
    int fd = netlink_open(NETLINK_NETFILTER);
    struct buf addresses;
    buf_init(&addresses, SURVEY_LIST_BYTES);
    addresses_list(s, &addresses);
    if (w && addresses.len && fd >= 0 && connections_walk_begin(fd) == 0) {
        w->addresses = (void *)addresses.data;
        w->address_count = addresses.len / sizeof *w->addresses;
        qsort(w->addresses, w->address_count, sizeof *w->addresses, ipv4_order);
        for (bool more = true; more && !*s->closing;)
            more = connections_walk_step(fd, on_connection, w);
        for (size_t i = 0; i < w->address_count; i++)
            if (w->addresses[i].task) tally_task(s, w->addresses[i].task, "", w->addresses[i].entries);
        host_entries_tally(s, false, w->by_host_port[0]);
        host_entries_tally(s, true, w->by_host_port[1]);
        tally_add(s, "forwarded traffic and finished tasks", "", w->of_others);
        if (w->seen) tally_add(s, "IPv6 and other protocols", "", used - MIN(used, w->seen));
    }
    if (fd >= 0) (void)close(fd);
    buf_done(&addresses);
    free(w);
}

static void conntrack_survey(struct survey *s) {
    uint64_t used = connections_count();
    struct shortage *shortage = shortage_judge(s, SHORTAGE_CONNTRACK, used, connections_max(),
                                               "connection tracking table entries", "net.netfilter.nf_conntrack_max");
    if (!shortage || !s->full) return;
    entries_tally(s, used);
    tally_finish(s, (struct tally_terms){0}, shortage);
}

/* ---- the neighbor table ---- */

static void on_neighbor_statistics(void *ctx, char *line) {
    uint64_t value = 0;
    for (int column = 0; column <= OVERFLOWS_COLUMN; column++)
        value = strtoull(line, &line, 16);
    *(uint64_t *)ctx += value;
}

/* A table at its limit is healthy while the kernel can evict stale entries, so only failed allocations count. */
static void neighbors_survey(struct survey *s) {
    uint64_t overflows = 0, now_ms = clock_mono_ms();
    if (access("/proc/net/stat/arp_cache", R_OK) != 0) return;
    survey_lines(s, "/proc/net/stat/arp_cache", on_neighbor_statistics, &overflows);
    if (s->neighbors_read && overflows > s->neighbor_overflows) s->neighbor_overflow_ms = now_ms;
    s->neighbor_overflows = MAX(overflows, s->neighbor_overflows);
    s->neighbors_read = true;
    bool recent = s->neighbor_overflow_ms && now_ms < s->neighbor_overflow_ms + OVERFLOW_HOLD_MS;
    struct shortage *shortage = shortage_set(s, SHORTAGE_NEIGHBORS, recent);
    if (!shortage) return;
    TEXT_SET(shortage->text, "the neighbor (ARP) table, which all containers share, is full");
    TEXT_SET(shortage->remedy, "raise net.ipv4.neigh.default.gc_thresh3 on the host");
}

void network_survey(struct survey *s) {
    conntrack_survey(s);
    neighbors_survey(s);
    if (s->full && !ports_judge(s, true) && !ports_judge(s, false)) (void)shortage_set(s, SHORTAGE_PORTS, false);
}
