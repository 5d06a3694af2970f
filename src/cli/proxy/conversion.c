/* SPDX-License-Identifier: Apache-2.0
 * Converts the single proxy into the proxy on every host. The volume, the resolver and the way of publishing ports
 * change. All other edits stay.
 *
 * The scheduler proves a new version with one copy before it starts others, and a `mode: host` port serves only its own
 * host. A single update would therefore leave the other hosts without a proxy. So there are three, and the sites work
 * after each of them:
 *   1. One copy serves the cluster's certificates without a volume. All hosts still forward their ports to it.
 *   2. Each selected host gets a copy.
 *   3. Each copy takes the ports of its own host. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/files/whole_file.h"
#include "cli/proxy/proxy.h"
#include "services/spec/authority.h"
#include "services/spec/spec_networks.h"

#define PORTS_FILE       "ports.yaml"
#define INTERIM_DRAIN_MS 1000 /* for the copies of the first two updates */
#define RESOLVERS_PREFIX "TRAEFIK_CERTIFICATESRESOLVERS_"

int conversion_ports_add(struct example *e) {
    struct service_client *c = &e->client;
    const char *ports = "";
    for (size_t i = 0; i < spec_public_port_count(e->stored); i++) {
        const struct public_port port = spec_public_port(e->stored, i);
        ports = text_format(&c->arena, "%s{published: %u, target: %u, protocol: %s, mode: host},", ports, port.port,
                            port.inside, port.udp ? "udp" : "tcp");
    }
    const char *file = text_format(&c->arena, "services:\n  traefik:\n    ports: !override [%s]\n", ports);
    example_file_add(e, PORTS_FILE);
    return whole_file_write(example_path(e, PORTS_FILE), 0600, file, &c->err);
}

/* ---- certificates ---- */

static bool is_replaced_setting(const char *name) {
    static const char *const names[] = {RESOLVER_VARIABLE("STORAGE"), RESOLVER_VARIABLE("CASERVER"),
                                        RESOLVER_VARIABLE("EMAIL"), RESOLVER_VARIABLE("CACERTIFICATES"),
                                        ACME_CA_VARIABLE};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (!strcmp(name, names[i])) return true;
    return text_begins(name, RESOLVER_VARIABLE("HTTPCHALLENGE"));
}

static const char *resolver_advice(const char *name) {
    if (strstr(name, "_DNSCHALLENGE")) return "the cluster uses DNS challenges only for wildcards, through a hook";
    if (strstr(name, "_EAB_")) return "the cluster does not support external account binding";
    return "the cluster orders the certificates, and has no such setting";
}

static void resolver_remove(struct migration *m) {
    struct arena *arena = &m->e->client.arena;
    const Spec before = *m->spec;
    for (size_t i = 0; i < before.n_environment; i++) {
        const char *name = before.environment[i]->key;
        if (text_begins(name, RESOLVERS_PREFIX) || text_begins(name, "LEGO_") || strstr(name, "_HTTP_TLS_DOMAINS")) {
            if (!is_replaced_setting(name)) migration_obstacle(m, "%.200s; %s", name, resolver_advice(name));
            variables_remove(arena, m->spec, name);
        } else if (text_ends(name, "_HTTP_TLS_CERTRESOLVER")) {
            variables_remove(arena, m->spec, name);
            variable_set(arena, m->spec, text_format(arena, "%.*s", (int)(strrchr(name, '_') - name), name), "true");
        }
    }
    if (before.n_arguments && strstr(before.arguments[0], RESOLVERS_PREFIX))
        migration_obstacle(m, "the resolver settings in the command; the cluster orders the certificates");
    if (!has_variable_with_prefix(&before, "TRAEFIK_ENTRYPOINTS_WEB_") ||
        !has_variable_with_prefix(&before, "TRAEFIK_ENTRYPOINTS_WEBSECURE_"))
        migration_obstacle(m, "the names of the entry points; ACME challenges require web and websecure");
    variable_set(arena, m->spec, "TRAEFIK_ENTRYPOINTS_WEB_ALLOWACMEBYPASS", "true");
}

int conversion_acme_read(struct example *e, Conclave__Sites__Acme *acme) {
    const char *paths = example_variable(e->stored, RESOLVER_VARIABLE("CACERTIFICATES"));
    if (!*paths) paths = example_variable(e->stored, ACME_CA_VARIABLE);
    if (!acme->server) acme->server = (char *)example_variable(e->stored, RESOLVER_VARIABLE("CASERVER"));
    if (!acme->email) acme->email = (char *)example_variable(e->stored, RESOLVER_VARIABLE("EMAIL"));
    if (!acme->ca && !*paths) acme->ca = (char *)"";
    if (acme->ca || container_run(e, "IFS=:,; cat $1", paths, &acme->ca) == 0) return 0;
    return err_wrap(&e->client.err, "cannot read the ACME server's CA from %.60s", paths);
}

/* ---- files ---- */

static void volumes_remove(struct migration *m) {
    Spec *spec = m->spec;
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (!text_begins(spec->volumes[i], PROXY_VOLUME ":"))
            migration_obstacle(m, "the volume %.200s; the proxy on every host is stateless, so use configs and secrets",
                               spec->volumes[i]);
    spec->n_volumes = spec->n_replicated = spec->n_storage = spec->n_no_copy = spec->n_beside = 0;
    spec->n_per_copy = spec->n_subpaths = spec->n_caches = 0;
    spec->failover = NULL;
    spec->has_exclusive = spec->exclusive = spec->has_lease_ms = false;
    spec->lease_ms = 0;
}

static bool mentions(const Spec *spec, const char *path) {
    for (size_t i = 0; i < spec->n_environment; i++)
        if (strstr(spec->environment[i]->value, path)) return true;
    return spec->n_arguments && strstr(spec->arguments[0], path);
}

/* Removes a file of the single proxy's example, unless one of the user's settings needs it. */
static void file_remove(struct migration *m, Conclave__Services__SecretUse ***uses, size_t *count, const char *path) {
    Conclave__Services__SecretUse **kept = pointers_grow(&m->e->client.arena, *uses, *count);
    size_t kept_count = 0;
    if (mentions(m->spec, path)) return;
    for (size_t i = 0; i < *count; i++) {
        const char *target = (*uses)[i]->target;
        if (target && *target != '/') target = text_format(&m->e->client.arena, "/run/secrets/%s", target);
        if (!target || strcmp(target, path) != 0) kept[kept_count++] = (*uses)[i];
    }
    *uses = kept;
    *count = kept_count;
}

/* ---- placement and updates ---- */

static void placement_convert(struct migration *m, bool has_hosts) {
    Spec *spec = m->spec;
    const Spec *example = m->example;
    if ((spec->n_constraints || spec->n_rules) && !has_hosts)
        migration_obstacle(m, "the placement constraints; pass --hosts to replace them");
    for (size_t i = 0; i < spec_public_port_count(spec); i++)
        if (spec_public_port(spec, i).address)
            migration_obstacle(m, "the host address of port %u", spec_public_port(spec, i).port);
    spec->n_constraints = spec->n_rules = 0;
    spec->has_drain_ms = true;
    spec->drain_ms = INTERIM_DRAIN_MS;
    spec->update = example->update;
    spec->rollback = example->rollback;
}

/* Only the example's check shows that Traefik has loaded the routes. */
static void health_convert(struct migration *m) {
    const char *port = strrchr(example_variable(m->spec, "TRAEFIK_ENTRYPOINTS_CONCLAVE_ADDRESS"), ':');
    if (m->spec->health && !m->spec->health->of_image)
        service_note(&m->e->client, "the proxy's health check is replaced with the built-in one");
    m->spec->health = m->example->health;
    if (port) m->spec->health->port = (uint32_t)strtoul(port + 1, NULL, 10);
}

void conversion_begin(struct migration *m, bool has_hosts) {
    Spec *spec = m->spec;
    spec->proxy = m->example->proxy;
    script_lines_remove(&m->e->client.arena, spec, "sleep 2\n");
    resolver_remove(m);
    volumes_remove(m);
    file_remove(m, &spec->secrets, &spec->n_secrets, "/run/secrets/token");
    file_remove(m, &spec->configs, &spec->n_configs, "/ca.pem");
    file_remove(m, &spec->configs, &spec->n_configs, ACME_CA_TARGET);
    placement_convert(m, has_hosts);
    health_convert(m);
}

bool conversion_is_complete(const Spec *spec) {
    return spec_proxy_delivery(spec) == PROXY_GETS_CERTIFICATES && !spec_proxy_is_partly_converted(spec);
}

void conversion_warn_if_unfinished(const Spec *spec) {
    if (!spec_proxy_is_partly_converted(spec)) return;
    service_warn("the proxy is only partly converted, so its hosts do not serve their own ports yet; to finish, run "
                 "conclave proxy up --every-host");
}

void conversion_continue(struct arena *arena, const Spec *example, Spec *spec) {
    if (spec->global) {
        spec->n_public_ports = 0;
        spec->port_names = example->port_names;
        spec->n_port_names = example->n_port_names;
        spec->has_ports_local = spec->ports_local = true;
        spec->has_drain_ms = example->has_drain_ms;
        spec->drain_ms = example->drain_ms;
        spec->update = example->update;
        return;
    }
    spec->has_global = spec->global = true;
    spec->has_max_per_machine = false;
    spec->max_per_machine = 0;
    /* The first update has proven this configuration, so its copies need no monitoring. */
    spec->update = arena_alloc(arena, sizeof *spec->update);
    CHECK(spec->update);
    *spec->update = *example->update;
    spec->update->has_monitor_ms = true;
    spec->update->monitor_ms = 0;
}
