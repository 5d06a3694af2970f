/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/tunnel_setup.h"

#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/firewall/docker_rules.h"
#include "agent/network/firewall/filters.h"
#include "agent/network/kernel/netlink.h"
#include "agent/network/wireguard/device.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "net/own_address.h"

#define ASK_MS 10000

void tunnel_encryption_begin(const struct options *o) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    struct err err = {0};
    config.has_encryption = true;
    config.encryption = 1;
    if (wireguard_in_kernel() && api_change(o, API_BODY(update_config, &config, NULL), NULL, &err))
        fprintf(stderr, "conclave: warning: could not enable encryption: %s\n", err.text);
}

struct tunnel_terms tunnel_terms_ask(const struct options *o, struct arena *arena) {
    const Conclave__Admin__ClusterConfig *config = NULL;
    struct err err = {0};
    uint64_t port = 0;
    if (api_read(o, API(get_config, &config), ASK_MS, arena, &err)) return (struct tunnel_terms){0};
    if (config->tunnel_port) (void)number_parse(config->tunnel_port, strlen(config->tunnel_port), UINT16_MAX, &port);
    return (struct tunnel_terms){(uint32_t)port, config->encryption != 0};
}

void tunnel_terms_print(struct tunnel_terms terms, bool open) {
    if (!terms.port) return;
    printf("Stack networks require UDP port %u to be open between all hosts.\n", (unsigned)terms.port);
    if (terms.encrypted)
        printf("Stack traffic is encrypted with WireGuard.\n");
    else if (open)
        printf("Stack traffic is not encrypted.\n");
    else
        printf("Stack traffic is not encrypted. %s\nenable encryption with `conclave config set encryption on`.\n",
               wireguard_lack() ? "Once all hosts have the wireguard kernel module or the wireguard-go package,"
                                : "This host supports WireGuard. If all other hosts do too,");
}

static void ipv4_check(const struct this_host *h) {
    struct address first = {0};
    own_address_first(&first);
    if (address_is_loopback(&first) && !ipv4_parse(h->address.host, strlen(h->address.host), &(uint32_t){0}))
        fprintf(stderr,
                "conclave: warning: this host has no IPv4 address, and stacks are not supported on IPv6-only hosts. To "
                "run stacks here, add an IPv4 address, which may be private, and restart the agent\n");
}

static void docker_check(const struct this_host *h) {
    struct filters filters;
    bool drops = false;
    if (settings_get(&h->settings, "agent", "docker-forwarding", NULL)) return;
    int fd = netlink_open(NETLINK_NETFILTER);
    if (fd < 0) return;
    filters_scan(fd, &filters);
    (void)close(fd);
    for (const struct filter_chain *c = filters.chains; c < filters.chains + filters.count; c++)
        drops |= c->hook == FILTER_FORWARD && c->drops && filters.docker[c->kind] && !filters.managed[c->kind];
    if (drops)
        fprintf(stderr, "conclave: warning: Docker runs on this host, and the iptables FORWARD policy drops the "
                        "traffic of Conclave's containers. To allow it, run once:\n  " DOCKER_FORWARDING_COMMANDS "\n");
}

/* A host that is set up again may have its own tunnel at the port. */
void tunnel_host_check(const struct this_host *h, struct tunnel_terms terms) {
    ipv4_check(h);
    docker_check(h);
    const char *lack = terms.encrypted ? wireguard_lack() : NULL;
    if (lack)
        fprintf(stderr,
                "conclave: warning: the cluster uses network encryption, which is unavailable on this host because %s. "
                "Services on stack networks will not be scheduled here until you run modprobe wireguard or apt install "
                "wireguard-go\n",
                lack);
    if (terms.port && !if_nametoindex(INTERFACE_TUNNEL) && udp_port_try(terms.port) == EADDRINUSE)
        fprintf(
            stderr,
            "conclave: warning: UDP port %u is required for stack networks but is already in use on this host. Stop "
            "the process that uses it (see ss -lunp), or choose another port with conclave config set tunnel_port\n",
            (unsigned)terms.port);
}
