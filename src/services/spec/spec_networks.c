/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_networks.h"

#include <string.h>

#include "base/check.h"
#include "base/number.h"
#include "services/spec/exposed_ports.h"
#include "services/spec/spec_container.h"
#include "wire/overlay/layout.h"
#include "wire/container_values.h"
#include "wire/resources_need.h"

static uint16_t port_number(const char *text, size_t len) {
    uint64_t number;
    return number_parse(text, len, UINT16_MAX, &number) ? (uint16_t)number : 0;
}

/* Reads PORT[/udp]. Returns 0 for any other text. */
static uint16_t inside_parse(const char *text, bool *ret_udp) {
    size_t len = strcspn(text, "/");
    *ret_udp = !strcmp(text + len, "/udp");
    return text[len] && !*ret_udp ? 0 : port_number(text, len);
}

bool public_port_parse(const char *text, struct public_port *ret) {
    const char *first = strchr(text, ':'), *last = strrchr(text, ':');
    struct public_port port = {0};
    if (!first || (first != last && !ipv4_parse(text, (size_t)(first - text), &port.address))) return false;
    if (first != last) text = first + 1;
    port.port = port_number(text, (size_t)(last - text));
    port.inside = inside_parse(last + 1, &port.udp);
    if (port.port && port.inside) *ret = port;
    return port.port && port.inside;
}

bool spec_has_local_ports(const Conclave__Services__Spec *spec) {
    return spec->ports_local && spec->n_networks && !spec->app && spec->n_port_names && spec_port(spec, 0).host;
}

size_t spec_public_port_count(const Conclave__Services__Spec *spec) {
    return spec->n_public_ports + (spec_has_local_ports(spec) ? spec->n_port_names : 0);
}

struct public_port spec_public_port(const Conclave__Services__Spec *spec, size_t index) {
    struct public_port port = {0};
    if (index >= spec->n_public_ports) {
        const struct spec_port own = spec_port(spec, index - spec->n_public_ports);
        return (struct public_port){
            .port = own.host, .inside = own.inside ? own.inside : own.host, .udp = own.udp, .local = true};
    }
    CHECK(public_port_parse(spec->public_ports[index], &port));
    return port;
}

uint16_t spec_first_inside_port(const Conclave__Services__Spec *spec) {
    struct public_port port = {0};
    for (size_t i = 0; i < spec->n_public_ports; i++)
        if (public_port_parse(spec->public_ports[i], &port) && !port.udp) return port.inside;
    for (size_t i = spec->n_public_ports; i < spec_public_port_count(spec); i++)
        if (!spec_public_port(spec, i).udp) return spec_public_port(spec, i).inside;
    for (size_t i = 0; i < spec->n_expose; i++)
        if ((port.inside = inside_parse(spec->expose[i], &port.udp)) && !port.udp) return port.inside;
    return 0;
}

size_t spec_exposed_ports(const Conclave__Services__Spec *spec, uint32_t *ret, size_t max) {
    size_t count = 0;
    for (size_t i = 0; i < spec_public_port_count(spec) && count < max; i++)
        if (!spec_public_port(spec, i).udp) ret[count++] = spec_public_port(spec, i).inside;
    for (size_t i = 0; i < spec->n_expose && count < max; i++) {
        bool udp = false;
        uint16_t port = inside_parse(spec->expose[i], &udp);
        if (port && !udp) ret[count++] = port;
    }
    for (size_t i = 0; i < spec->n_port_names && count < max; i++)
        if (spec_port(spec, i).inside && !spec_port(spec, i).udp) ret[count++] = spec_port(spec, i).inside;
    return count;
}

static bool on_network(const Conclave__Services__Spec *spec, size_t among, const char *name, size_t len) {
    for (size_t i = 0; i < among; i++)
        if (!strncmp(spec->networks[i], name, len) && !spec->networks[i][len]) return true;
    return false;
}

bool spec_on_network(const Conclave__Services__Spec *spec, const char *name) {
    return on_network(spec, spec->n_networks, name, strlen(name));
}

static int refuse(const char *key, const char *value, const char *rule, struct err *err) {
    return err_set(err, ERR_INVALID, "%s: '%.80s' %s", key, value, rule);
}

bool host_name_valid(const char *name) {
    return container_name_valid(name, NETWORK_HOST_NAMES, NETWORK_HOST_MAX);
}

static int names_check(const Conclave__Services__Spec *spec, struct err *err) {
    for (size_t i = 0; i < spec->n_networks; i++) {
        const char *name = spec->networks[i];
        if (!container_name_valid(name, "._-", NETWORK_NAME_MAX))
            return refuse("networks", name, "must consist of at most 128 letters, digits and ._-", err);
        if (on_network(spec, i, name, strlen(name))) return refuse("networks", name, "is listed twice", err);
    }
    for (size_t i = 0; i < spec->n_aliases; i++) {
        const char *alias = spec->aliases[i], *colon = strchr(alias, ':');
        if (!colon || !on_network(spec, spec->n_networks, alias, (size_t)(colon - alias)))
            return refuse("x-aliases", alias, "must be NETWORK:NAME, where NETWORK is one of the service's networks",
                          err);
        if (!host_name_valid(colon + 1))
            return refuse("networks.aliases", colon + 1, "must consist of letters, digits and ._-", err);
    }
    for (size_t i = 0; i < spec->n_links; i++) {
        const char *link = spec->links[i], *colon = strchr(link, ':');
        if (!colon || colon == link || !host_name_valid(colon + 1))
            return refuse("links", link, "must be SERVICE:NAME, where NAME contains only letters, digits and ._-", err);
    }
    return 0;
}

static int ports_check(const Conclave__Services__Spec *spec, struct err *err) {
    uint32_t keys[SPEC_PUBLIC_PORTS_MAX];
    struct public_port port;
    for (size_t i = 0; i < spec->n_public_ports; i++) {
        if (!public_port_parse(spec->public_ports[i], &port))
            return refuse(RESOURCES_PORTS_KEY, spec->public_ports[i], "must be [ADDRESS:]PORT:PORT[/udp]", err);
        keys[i] = public_port_key(port);
        for (size_t before = 0; before < i; before++)
            if (keys[before] == keys[i])
                return refuse(RESOURCES_PORTS_KEY, spec->public_ports[i], "uses a duplicate public port", err);
    }
    for (size_t i = 0; i < spec->n_expose; i++)
        if (!inside_parse(spec->expose[i], &port.udp))
            return refuse("expose", spec->expose[i], "must be a port such as 8080 or 53/udp", err);
    return 0;
}

int spec_networks_check(const Conclave__Services__Spec *spec, struct err *err) {
    if (!spec->n_networks &&
        (spec->n_aliases || spec->n_links || spec->n_public_ports || spec->isolated || spec->direct || spec->encrypted))
        return err_set(err, ERR_INVALID, "networks: public ports, aliases and links require a stack network");
    if (spec->n_networks && !spec->stack)
        return err_set(err, ERR_INVALID, "networks: this key is only supported in stacks");
    if (spec->n_networks && spec->network_mode)
        return err_set(err, ERR_INVALID, "network_mode: cannot be combined with networks; remove one of the two keys");
    if (spec->network_of && (!spec->stack || !spec->image || spec->n_networks || spec->network_mode ||
                             spec->n_port_names || !container_name_valid(spec->network_of, "-", 63)))
        return err_set(err, ERR_INVALID,
                       "network_mode: a service that shares another service's network requires an image and cannot set "
                       "networks or ports");
    if (spec->network_of && spec->confined)
        return err_set(err, ERR_INVALID,
                       "network_mode: a confined service cannot share another service's network; remove this key");
    if (spec->n_networks > SPEC_NETWORKS_MAX)
        return err_set(err, ERR_INVALID, "networks: a service can join at most %d networks", SPEC_NETWORKS_MAX);
    if (spec->n_aliases > SPEC_ALIASES_MAX || spec->n_links > SPEC_ALIASES_MAX)
        return err_set(err, ERR_INVALID,
                       "networks: a service can have at most %d aliases; the same limit applies to links",
                       SPEC_ALIASES_MAX);
    if (spec_public_port_count(spec) > SPEC_PUBLIC_PORTS_MAX || spec->n_expose > SPEC_PUBLIC_PORTS_MAX)
        return err_set(err, ERR_INVALID,
                       "ports: a service can have at most %d ports; if you need more, use network_mode: host",
                       SPEC_PUBLIC_PORTS_MAX);
    int rc = names_check(spec, err);
    return rc ? rc : ports_check(spec, err);
}
