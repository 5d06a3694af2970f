/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/stack_network.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "agent/network/kernel/forwards.h"
#include "agent/network/kernel/interfaces.h"
#include "agent/network/kernel/netlink.h"
#include "agent/network/kernel/resolver.h"
#include "base/number.h"
#include "base/text_file.h"
#include "wire/overlay/layout.h"

#define INNER           "eth0"
#define PAUSE_MS        10
#define QUIET_PAUSES    200 /* before people are told what the copy waits for */
#define PROBE_S         4   /* allows for retransmissions, because a new link may drop its first packets */
#define HOSTS_BYTES_MAX (8u << 20)

static int rules_await(const struct job *job, char ret_tag[TAG_BYTES], uint32_t *ret_mtu, struct err *err) {
    char answer[sizeof err->text];
    uint64_t mtu;
    for (unsigned pauses = 0; !text_file_read(job->dir_fd, PREPARER_JOINED, answer, sizeof answer); pauses++) {
        if (pauses == QUIET_PAUSES)
            job_progress(job, "Waiting for the agent and the leader to set up the task's networks");
        (void)usleep(PAUSE_MS * 1000);
    }
    size_t len = strlen(answer);
    if (len <= TAG_BYTES || !number_parse(answer + TAG_BYTES, len - TAG_BYTES, UINT16_MAX, &mtu))
        return err_set(err, ERR_IO, "%s", answer);
    memcpy(ret_tag, answer, TAG_BYTES - 1);
    *ret_mtu = (uint32_t)mtu;
    return 0;
}

/* An interface of that name is of the address's last owner, whose namespace has not gone yet. Returns an errno. */
static int outer_make(int fd, const char *name, uint32_t address, uint32_t mtu, int namespace) {
    struct interface outer = {0};
    int sys = interface_remove(fd, name);
    if (!sys) sys = interface_make_pair(fd, name, address, INNER, namespace);
    if (!sys) sys = interface_get(fd, name, &outer);
    /* No rule judges IPv6. With the second, 127.0.0.1 answers at public ports, and a rule keeps the copy from it. */
    (void)text_file_write(text_of("/proc/sys/net/ipv6/conf/%s/disable_ipv6", name), "1");
    (void)text_file_write(text_of("/proc/sys/net/ipv4/conf/%s/route_localnet", name), "1");
    if (!sys) sys = interface_address_add(fd, outer.index, gateway_of(address));
    if (!sys) sys = interface_up(fd, outer.index, mtu);
    return sys ? sys : route_add(fd, (struct ipv4_range){address, 32}, 0, outer.index);
}

static int inner_make(int fd, uint32_t address, uint32_t mtu) {
    struct interface inner = {0};
    int sys = interface_get(fd, INNER, &inner);
    if (!sys) sys = interface_address_add(fd, inner.index, address);
    if (!sys) sys = interface_up(fd, inner.index, mtu);
    if (!sys) sys = route_add(fd, (struct ipv4_range){gateway_of(address), 32}, 0, inner.index);
    return sys ? sys : route_add(fd, (struct ipv4_range){0, 0}, gateway_of(address), inner.index);
}

/* A guest finds the interfaces made. Its host lacks the resolver if an older agent has started it, and may have changed
 * the network so that it cannot have one. */
static int network_make(const char *tag, uint32_t address, uint32_t mtu, bool guest, int *ret_probe, struct err *err) {
    char name[INTERFACE_NAME_BYTES];
    int host = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC), own = open("/proc/1/ns/net", O_RDONLY | O_CLOEXEC);
    if (host < 0 || own < 0 || setns(own, CLONE_NEWNET) != 0)
        return err_sys(err, errno, "entering the container's network namespace");
    int inside = netlink_open(NETLINK_ROUTE), firewall = netlink_open(NETLINK_NETFILTER);
    *ret_probe = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (setns(host, CLONE_NEWNET) != 0) return err_sys(err, errno, "restoring the host network namespace");
    int outside = netlink_open(NETLINK_ROUTE);
    if (inside < 0 || outside < 0 || firewall < 0) return err_sys(err, errno, "opening netlink");
    interface_name(tag, address, name);
    int sys = guest ? 0 : outer_make(outside, name, address, mtu, own);
    if (!sys && !guest) sys = inner_make(inside, address, mtu);
    if (sys) return err_sys(err, sys, "creating the interface %s", name);
    /* The kernel activates a link some time after its peer comes up, but newer kernels do so when it is queried. */
    (void)interface_get(outside, name, &(struct interface){0});
    sys = resolver_redirect(inside, firewall, address, gateway_of(address));
    return sys && !guest ? err_sys(err, sys, "redirecting DNS server " RESOLVER_TEXT " to the gateway") : 0;
}

/* The host's firewall may block the gateway's port. The kernel completes the handshake even while the agent is busy. */
static bool resolver_suffices(const struct job *job, int probe) {
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(53), .sin_addr = {inet_addr(RESOLVER_TEXT)}};
    const struct timeval timeout = {.tv_sec = PROBE_S};
    return probe >= 0 && faccessat(job->dir_fd, PREPARER_GATEWAY_DNS, F_OK, 0) == 0 &&
           setsockopt(probe, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
           connect(probe, (const struct sockaddr *)&at, sizeof at) == 0;
}

/* A reset leaves no lingering socket in the container's network. */
static void probe_close(int probe) {
    if (probe < 0) return;
    (void)setsockopt(probe, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    (void)close(probe);
}

int stack_network_join(const struct job *job, struct cni_result *ret, struct err *err) {
    uint32_t address = job->order->address, mtu = 0;
    char tag[TAG_BYTES] = "";
    int probe = -1;
    struct buf lines;
    buf_init(&lines, HOSTS_BYTES_MAX);
    int rc = rules_await(job, tag, &mtu, err);
    if (rc == 0) (void)forwards_await(); /* Otherwise an alarm says why the host does not forward. */
    if (rc == 0) rc = network_make(tag, address, mtu, job->order->guest, &probe, err);
    ret->sole_resolver = rc == 0 && resolver_suffices(job, probe);
    probe_close(probe);
    if (rc == 0) rc = file_load(job->dir_fd, PREPARER_HOSTS, &lines, err);
    if (rc) return rc;
    ret->hosts = text_of("%.*s", (int)lines.len, lines.len ? (const char *)lines.data : "");
    ret->resolver = RESOLVER_TEXT;
    ret->address = text_of(IPV4_FORMAT, IPV4_PARTS(address));
    return file_replace(job->dir_fd, PREPARER_ADDRESS, ret->address, strlen(ret->address), false, err);
}
