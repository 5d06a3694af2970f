/* SPDX-License-Identifier: Apache-2.0
 * conclave proxy up. Both stacks are read before either is deployed, so that an invalid flag changes nothing. */
#include <fcntl.h>
#include <limits.h>

#include "base/check.h"
#include "base/files/tree.h"
#include "cli/proxy/proxy.h"

#define CONVERSION_UPDATES_MAX 5

struct proxy_up {
    struct options o;
    struct waiting waiting;
    bool adopts;
    struct traefik_settings traefik;
    struct address_settings floating;
    struct example proxy, address;
};

static void result_print(struct example *proxy) {
    struct service_client *c = &proxy->client;
    ServiceView *view = NULL;
    if (c->o.output == OUTPUT_TABLE && proxy->before) return;
    if (c->o.output == OUTPUT_TABLE)
        service_say(c, "add Traefik labels to a service to publish it, then check it with conclave proxy status");
    else if (service_look(c, PROXY_SERVICE, &c->arena, &view) == 0 && view)
        print_row(&view->services[0]->base);
}

static int proxy_begin(struct proxy_up *u, const char *directory) {
    u->proxy = (struct example){.directory = directory, .up.waiting = u->waiting, .owner.adopts = u->adopts};
    return example_begin(&u->proxy, &u->o, "proxy", PROXY_SERVICE);
}

static bool is_converted(const struct example *e) {
    CHECK(e->project.file.services);
    return conversion_is_complete(e->project.file.services[0].spec);
}

/* A conversion takes several updates (conversion.c). With --detach, only the last one is not awaited. */
static int proxy_deploy(struct proxy_up *u) {
    struct example *e = &u->proxy;
    for (int updates = 0; u->traefik.every_host && !is_converted(e);) {
        if (++updates > CONVERSION_UPDATES_MAX)
            return err_set(&e->client.err, ERR_EXISTS,
                           "the conversion makes no progress; see conclave why " PROXY_SERVICE);
        e->up.waiting.detach = false;
        int rc = example_deploy(e);
        if (rc) return rc;
        (void)example_end(e, 0);
        rc = proxy_begin(u, e->directory);
        if (rc == 0) rc = traefik_prepare(e, &(struct traefik_settings){.every_host = true});
        if (rc) return rc;
    }
    return example_deploy(e);
}

/* Returns the exit status. Each stack has its own client, which holds its error. */
static int stacks_deploy(struct proxy_up *u, const char *directory) {
    bool has_address = false;
    u->address.directory = directory;
    u->address.up.waiting = u->waiting;
    u->address.owner.adopts = u->adopts;
    const Conclave__Admin__Principals *users = NULL;
    int rc = proxy_begin(u, directory);
    if (rc == 0) rc = service_get(&u->proxy.client, API(list_users, &users)); /* Only administrators get further. */
    if (rc) return example_end(&u->proxy, rc);
    if (u->proxy.stored && !u->traefik.every_host) conversion_warn_if_unfinished(u->proxy.stored);
    u->floating.every_host = traefik_is_every_host(&u->proxy, &u->traefik);
    int address_rc = example_begin(&u->address, &u->o, "floating-ip", ADDRESS_SERVICE);
    if (address_rc == 0) address_rc = address_prepare(&u->address, &u->floating, &has_address);
    if (address_rc == 0) rc = traefik_prepare(&u->proxy, &u->traefik);
    const uint64_t working = rc == 0 && address_rc == 0 && has_address ? address_working_revision(&u->address) : 0;
    /* Traefik requests its certificates as it starts, so the address comes first. */
    if (rc == 0 && address_rc == 0 && has_address) address_rc = example_deploy(&u->address);
    if (rc == 0 && address_rc == 0) rc = proxy_deploy(u);
    if (rc == 0 && address_rc == 0 && !u->floating.every_host && !u->waiting.detach)
        rc = container_start_confirm(&u->proxy);
    if (rc == 0 && address_rc == 0 && has_address && !u->waiting.detach) {
        address_rc = address_await(&u->address);
        if (address_rc == ERR_IO && working) address_restore(&u->address, working);
        if (address_rc == 0 && !u->proxy.before && !u->floating.every_host) rc = traefik_certificates_retry(&u->proxy);
    }
    if (rc == 0 && address_rc == 0) result_print(&u->proxy);
    int status = example_end(&u->proxy, rc), address_status = example_end(&u->address, address_rc);
    return status ? status : address_status;
}

CLI_COMMAND("proxy", "up", proxy_up_main, .help = "deploy the HTTPS proxy, optionally with a floating IP address",
            .about =
                "With --every-host, Traefik runs on each master's host, and the cluster manages the certificates.\n"
                "Otherwise, a single Traefik keeps them on a volume, with failover if two machines have DRBD.\n"
                "An existing proxy or address keeps every setting that you do not specify.",
            .examples = "conclave proxy up --every-host\n"
                        "conclave proxy up --address 203.0.113.10\n"
                        "conclave proxy up --update\n");
int proxy_up_main(int argc, char **argv) {
    static struct proxy_up u;
    const struct flag table[] = {
        OPTION_FLAGS(u.o),
        WAITING_FLAGS(u.waiting),
        {"every-host", FLAG_BOOL, &u.traefik.every_host, .value = "",
         .help = "run a stateless proxy on several hosts, or convert the single proxy"},
        {"hosts", FLAG_STRING, &u.traefik.hosts, 1, 0, false, "LIST",
         "hosts of that proxy, as NAME,...; masters and all include later hosts (default: masters)"},
        {"update", FLAG_BOOL, &u.traefik.update, .value = "",
         .help = "give an existing proxy the current Traefik and settings"},
        {"trust", FLAG_LIST, &u.traefik.trust, 1, 0, false, "CIDR",
         "accept forwarded headers and the PROXY protocol from these addresses, or from none"},
        {"address", FLAG_STRING, &u.floating.address, 1, 0, false, "IP",
         "floating IPv4 address that follows the proxy"},
        {"cloud", FLAG_STRING, &u.floating.cloud, 1, 0, false, "CLOUD",
         "move the address through this API instead of VRRP: hetzner or openstack"},
        {"hook", FLAG_STRING, &u.floating.hook, 1, 0, false, "FILE",
         "move the address with this script instead of VRRP"},
        {"interface", FLAG_STRING, &u.floating.interface, 1, 15, false, "INTERFACE",
         "network interface for the address (default: the one with a route to it)"},
        {"peers", FLAG_STRING, &u.floating.peers, 1, 0, false, "LIST",
         "addresses of the hosts that take part in VRRP, as IP,... (default: all)"},
        {"image", FLAG_STRING, &u.traefik.image, 1, 0, false, "IMAGE", "Traefik image (default: traefik:v3.8)"},
        {"acme-server", FLAG_STRING, &u.traefik.acme_server, 1, 0, false, "URL",
         "directory URL of the certificate authority (default: Let's Encrypt)"},
        {"acme-ca", FLAG_STRING, &u.traefik.acme_ca, 1, 0, false, "FILE",
         "CA certificate for verifying the ACME server"},
        {"acme-email", FLAG_STRING, &u.traefik.acme_email, 1, 254, false, "ADDRESS",
         "contact address for the certificate authority"},
        {"acme-order-limit", FLAG_U64, &u.traefik.acme_order_limit, 1, 1000000, false, "N",
         "with --every-host, the most new certificates to order in 3 hours (default: 300)"},
        {"no-failover", FLAG_BOOL, &u.traefik.no_failover, .value = "", .help = "do not replicate the certificates"},
        ADOPT_FLAG(u.adopts),
        {0}};
    char directory[PATH_MAX];
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &u.o, argc, argv, &rest, &code)) return code;
    if (traefik_settings_check(&u.traefik, &err) || address_settings_check(&u.floating, &err) ||
        builder_scratch_make(directory, &err))
        return fail(&err);
    code = examples_extract(directory, &err) ? fail(&err) : stacks_deploy(&u, directory);
    (void)tree_remove(AT_FDCWD, directory, NULL);
    return code;
}
