/* SPDX-License-Identifier: Apache-2.0
 * The keys `ports` and `expose` of a stack. A port with a public side is published on every machine. One without it, or
 * with `mode: host`, is a port of the copy's own machine, as in a plain file. The leader decides whether such a port
 * is a resource (scheduler/api/services/host_ports.h). */
#include <string.h>

#include "base/ipv4.h"
#include "base/number.h"
#include "services/spec/spec_networks.h"
#include "services/compose/keys.h"
#include "wire/resources_need.h"

struct port_range {
    uint32_t first, count; /* count 0: any free port */
};

static bool range_read(struct stack_reader *r, const struct tree_item *item, const char *text, struct port_range *ret) {
    size_t len = strcspn(text, "-");
    uint64_t first = 0, last = 0;
    bool valid = number_parse(text, len, UINT16_MAX, &first) && first > 0;
    if (!text[len]) last = first;
    if (text[len]) valid = valid && number_parse(text + len + 1, strlen(text + len + 1), UINT16_MAX, &last);
    if (!valid || last < first)
        stack_mistake(r, item, "invalid port or port range '%.40s'; ports must be between 1 and 65535", text);
    else if (last - first >= SPEC_PUBLIC_PORTS_MAX)
        stack_mistake(r, item, "a service can have at most %d ports; if you need more, use network_mode: host",
                      SPEC_PUBLIC_PORTS_MAX);
    else
        *ret = (struct port_range){(uint32_t)first, (uint32_t)(last - first + 1)};
    return ret->count > 0;
}

/* Returns "" or "/udp", or NULL after a mistake. */
static const char *protocol_read(struct stack_reader *r, const struct tree_item *item, const char *text) {
    if (stack_is_among(text, "||tcp|udp|")) return (*text | ' ') == 'u' ? "/udp" : "";
    stack_mistake(r, item, "the protocol '%.20s' is not supported; use tcp or udp", text);
    return NULL;
}

/* Appends the text unless the list has it. What is too much is reported by the check of the whole service. */
static void once_add(struct stack_reader *r, char ***list, size_t *count, char *text) {
    for (size_t i = 0; i < *count; i++)
        if (!strcmp((*list)[i], text)) return;
    if (*count > SPEC_PUBLIC_PORTS_MAX) return;
    *list = stack_grow(r, *list, *count);
    (*list)[(*count)++] = text;
}

/* Returns "" or "ADDRESS:", or NULL if the entry is not to be published. */
static const char *address_read(struct stack_reader *r, const struct port_entry *e) {
    uint32_t address;
    if (stack_is_among(e->address, "||0.0.0.0|::|[::]|")) return "";
    if (ipv4_parse(e->address, strlen(e->address), &address)) return stack_format(r, "%s:", e->address);
    if (strchr(e->address, ':'))
        stack_note(r, e->item,
                   "%.50s is not published, because a port cannot be bound to a single IPv6 address; use [::], and "
                   "list the address in the public_ipv6_addresses cluster setting",
                   e->address);
    else
        stack_mistake(r, e->item, "invalid IP address '%.50s'", e->address);
    return NULL;
}

static void port_add(struct stack_reader *r, const struct port_entry *e, const char *address, uint32_t port,
                     const char *inside) {
    Conclave__Services__Spec *spec = r->spec;
    bool is_public = port && spec->n_networks && !e->of_machine;
    if (is_public)
        stack_note(
            r, e->item,
            "connections forwarded by another machine appear to come from a private network_pool address, or from "
            "240.0.0.0/8 if the client is public; mode: host "
            "preserves the client address but only listens on the copy's machine, so pin the copy with a constraint");
    if (is_public && strncmp(address, "127.", strlen("127.")) != 0)
        stack_note(r, e->item,
                   "a public port is open on every machine%s, even if the firewall's input chain blocks it, unless "
                   "restricted by the public_addresses cluster setting; to see where it is open, run conclave doctor",
                   *address ? " with the specified address" : "");
    if (is_public)
        once_add(r, &spec->public_ports, &spec->n_public_ports,
                 stack_format(r, "%s%u:%s", address, (unsigned)port, inside));
    else if (*address)
        stack_mistake(r, e->item,
                      "only public ports can be bound to an address; use ADDRESS:PORT:PORT without mode: host");
    else
        once_add(r, &spec->port_names, &spec->n_port_names,
                 port ? stack_format(r, "%u:%s", (unsigned)port, inside) : (char *)inside);
}

/* Both wildcard addresses are stored as "all addresses", and the cluster decides whether that includes IPv6. */
static void family_note(struct stack_reader *r, const struct port_entry *e, bool udp) {
    bool ipv6 = stack_is_among(e->address, "|::|[::]|");
    if (ipv6 && udp)
        stack_note(r, e->item, "UDP ports are published on IPv4 only, and not on IPv6");
    else if (ipv6)
        stack_note_scoped(r, e->item, STACK_NOTE_WITHOUT_IPV6,
                          "[::] is published on IPv4 only, until an administrator enables IPv6 addresses with conclave "
                          "config set public_ipv6_addresses LIST");
    else if (!udp && !strcmp(e->address, "0.0.0.0"))
        stack_note_scoped(r, e->item, STACK_NOTE_WITH_IPV6,
                          "0.0.0.0 is also published on the IPv6 addresses in the public_ipv6_addresses cluster "
                          "setting; to prevent that, bind the port to a specific IPv4 address");
}

static void entry_take(struct stack_reader *r, const struct port_entry *e) {
    struct port_range published = {0}, target = {0};
    const char *protocol = protocol_read(r, e->item, e->protocol), *address = address_read(r, e);
    if (!protocol || !address || !range_read(r, e->item, e->target, &target)) return;
    if (!stack_is_among(e->published, "||0|") && !range_read(r, e->item, e->published, &published)) return;
    if (published.count && target.count > 1 && published.count != target.count) {
        stack_mistake(r, e->item, "the published and target port ranges must have the same length");
        return;
    }
    if (r->spec->n_networks) family_note(r, e, *protocol != '\0');
    if (published.count > target.count)
        stack_note(r, e->item, "all copies share one public port, so only the first port in the range is published");
    for (uint32_t i = 0; i < target.count; i++)
        port_add(r, e, address, published.count ? published.first + i : 0,
                 stack_format(r, "%u%s", (unsigned)(target.first + i), protocol));
}

/* Cuts the text behind its last `sign`, and returns that part, or "" if there is no such sign. */
static const char *tail_cut(char *text, char sign) {
    char *at = strrchr(text, sign);
    if (at) *at = '\0';
    return at ? at + 1 : "";
}

/* [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL] */
struct port_entry stack_port_split(struct stack_reader *r, const struct tree_item *item) {
    char *text = stack_format(r, "::%s", item->value->text);
    struct port_entry e = {.item = item, .protocol = tail_cut(text, '/')};
    e.target = tail_cut(text, ':');
    e.published = tail_cut(text, ':');
    e.address = text + strnlen(text, 2);
    return e;
}

static void short_read(struct stack_reader *r, const struct tree_item *item) {
    const struct port_entry e = stack_port_split(r, item);
    entry_take(r, &e);
}

static const char *part_of(struct stack_reader *r, const struct tree_item *item, const char *key) {
    const struct tree_item *part = stack_find(item, key);
    const char *text = part ? stack_text(r, part) : NULL;
    return text ? text : "";
}

static void long_read(struct stack_reader *r, const struct tree_item *item) {
    if (!stack_keys_read(r, stack_port_keys, item)) return;
    const char *mode = part_of(r, item, "mode");
    const struct port_entry e = {item,
                                 part_of(r, item, "host_ip"),
                                 part_of(r, item, "published"),
                                 part_of(r, item, "target"),
                                 part_of(r, item, "protocol"),
                                 !strcmp(mode, "host")};
    if (!stack_is_among(mode, "||host|ingress|"))
        stack_mistake(r, item, "invalid mode '%.20s'; must be host or ingress", mode);
    else if (!*e.target)
        stack_mistake(r, item, "the target key is required; set it to the container port");
    else
        entry_take(r, &e);
}

static void ports_read(struct stack_reader *r, const struct tree_item *item) {
    Conclave__Services__Spec *spec = r->spec;
    const struct tree_item *first = stack_list(r, item);
    if (first && spec->network_of) {
        stack_mistake(r, item, "this service uses another service's network; publish the port on that service instead");
    } else if (first && spec->image && spec->network_mode && stack_is_among(spec->network_mode, "|host|none|")) {
        stack_note(r, item, "this has no effect with network_mode %s", spec->network_mode);
        return;
    }
    for (const struct tree_item *entry = spec->network_of ? NULL : first; entry; entry = entry->next) {
        if (entry->value->kind != TREE_TEXT)
            long_read(r, entry);
        else if (!spec->image && *entry->value->text >= 'a') /* a name, as a plain file may have it */
            once_add(r, &spec->port_names, &spec->n_port_names, (char *)entry->value->text);
        else
            short_read(r, entry);
    }
}

static void expose_read(struct stack_reader *r, const struct tree_item *item) {
    for (const struct tree_item *entry = stack_list(r, item); entry; entry = entry->next) {
        char *text = stack_text(r, entry) ? stack_format(r, "%s", entry->value->text) : NULL;
        const char *protocol = text ? protocol_read(r, entry, tail_cut(text, '/')) : NULL;
        struct port_range range = {0};
        if (!protocol) continue;
        /* All ports of a copy are open to its networks, so the first of a range says enough. */
        text[strcspn(text, "-")] = '\0';
        if (strchr(text, ':')) text = strrchr(text, ':') + 1;
        if (range_read(r, entry, text, &range))
            once_add(r, &r->spec->expose, &r->spec->n_expose, stack_format(r, "%u%s", (unsigned)range.first, protocol));
    }
}

void stack_ports_take(struct stack_reader *r) {
    const struct tree_item *ports = stack_find(r->definition, RESOURCES_PORTS_KEY),
                           *expose = stack_find(r->definition, "expose");
    size_t entered = stack_enter(r, RESOURCES_PORTS_KEY);
    if (ports) ports_read(r, ports);
    stack_leave(r, entered);
    entered = stack_enter(r, "expose");
    if (expose) expose_read(r, expose);
    stack_leave(r, entered);
}
