/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/proxy implements conclave proxy. It deploys examples/proxy and examples/floating-ip, which are
 * embedded in the program, as ordinary stacks. */
#ifndef CONCLAVE_CLI_PROXY_PROXY_H
#define CONCLAVE_CLI_PROXY_PROXY_H

#include "cli/proxy/spec_edits.h"
#include "cli/service/up.h"

#define PROXY_SERVICE   "proxy-traefik"
#define ADDRESS_SERVICE "floating-ip-keepalived"

#define RESOLVER_VARIABLE(setting) "TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_" setting
#define ENDPOINT_VARIABLE          "TRAEFIK_PROVIDERS_HTTP_ENDPOINT"
#define ACME_CA_VARIABLE           "LEGO_CA_CERTIFICATES"
#define ACME_CA_TARGET             "/acme-ca.pem"

/* ---- owner.c ---- */

struct owner_check {
    struct service_client *client;            /* names the stack and its role, and receives the error */
    bool adopts;                              /* --adopt: every check passes */
    const Conclave__Admin__Principals *users; /* private */
};

#define ADOPT_FLAG(adopts)                                                                                             \
    {                                                                                                                  \
        "adopt", FLAG_BOOL, &(adopts), .value = "",                                                                    \
                                       .help = "trust a stack of a user without the admin, root or host permission"    \
    }

static inline const char *owner_role(const struct owner_check *o) {
    return o->client->role ? o->client->role : "*";
}

/* Extends --adopt to the masters' own check of the client's puts. */
int owner_check_begin(struct owner_check *o);
/* Each check returns ERR_EXISTS, and names the user, if the object may come from a tenant. A missing object passes. */
int owner_check_service(struct owner_check *o, const ServiceView *view);
/* Checks the services that a new one would join. */
int owner_check_stack(struct owner_check *o);
/* Checks the newest version, unless the stack already uses it. `deployed_version` may be 0. */
int owner_check_secret(struct owner_check *o, const char *name, uint64_t deployed_version);
/* Checks the build that a tag in the cluster's image store selects. Any other image passes. */
int owner_check_image(struct owner_check *o, const char *image);
/* Checks a volume that is left from an earlier stack. */
int owner_check_volume(struct owner_check *o, const char *name);
/* Whether an unprivileged user can run services in the stack's role, or could earlier. */
bool owner_role_is_shared(struct owner_check *o);
/* Warns if a tenant shares the stack's role, because permissions do not separate the users of one role. */
void owner_warn_of_tenants(struct owner_check *o);

struct example { /* one stack that is being deployed */
    struct service_client client;
    struct project project;
    struct up up;
    struct owner_check owner;
    const char *directory;            /* of the extracted examples */
    ServiceView *before;              /* its deployed service, or NULL */
    Conclave__Services__Spec *stored; /* the wanted version of that service, or NULL */
};

/* ---- examples.c ---- */

int examples_extract(const char *directory, struct err *err);
/* Looks up the deployed service, and checks its owner. Call example_end afterwards, even if this fails. */
int example_begin(struct example *e, const struct options *o, const char *stack, const char *service);
const char *example_path(struct example *e, const char *name);
void example_file_add(struct example *e, const char *name);
/* Sets an environment variable to the absolute path of a user's file. */
int example_path_export(struct example *e, const char *variable, const char *path);
/* Reads the added files. The caller may edit the service before it is deployed. */
int example_read(struct example *e, struct compose_service **ret);
int example_deploy(struct example *e);
/* Prints any error, and returns the exit status. */
int example_end(struct example *e, int rc);

/* ---- traefik.c ---- */

struct traefik_settings {
    const char *image, *hosts, *acme_server, *acme_ca, *acme_email;
    uint64_t acme_order_limit; /* 0: not given */
    struct flag_list trust;
    bool every_host, update, no_failover;
};

int traefik_settings_check(const struct traefik_settings *settings, struct err *err);
/* Whether the proxy is, or is becoming, the proxy on every host. */
bool traefik_is_every_host(const struct example *e, const struct traefik_settings *settings);
/* Reads the stack. Once the masters accept it, this also stores what the proxy needs before it starts: its user and
 * secret, or the ACME settings and the certificates. */
int traefik_prepare(struct example *e, const struct traefik_settings *settings);
/* Restarts the proxy if a site has no certificate. A new proxy may have requested it before the address arrived, and
 * Traefik does not retry. */
int traefik_certificates_retry(struct example *e);

/* ---- settings.c ---- */

/* Applies --image and --trust. */
int settings_apply(struct example *e, const struct traefik_settings *settings, Spec *spec);
/* Moves to the example's image, unless the proxy's image is as new, or does not come from Docker Hub. */
void image_update(struct example *e, const Spec *example, Spec *spec);

/* ---- container.c ---- */

/* Returns NULL unless a copy of the deployed proxy is running. */
const CopyRow *container_find(const struct example *e);
/* The single proxy has no health check, so it counts as up before Traefik has read its settings. This fails if the copy
 * exits within a few seconds. It returns at once if the proxy ran without failures before this command. */
int container_start_confirm(struct example *e);
/* Runs a shell script in the running copy, and returns its output in the client's arena. `argument` becomes $1. */
int container_run(struct example *e, const char *script, const char *argument, char **ret);

/* ---- migration.c ---- */

struct migration { /* of a deployed proxy to the settings of an example */
    struct example *e;
    const Spec *example;
    Spec *spec;
    unsigned obstacles;
};

/* Prints an edit that cannot be kept. */
void migration_obstacle(struct migration *m, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Adds the example's newer settings. If the example has x-proxy, a polling proxy changes to the file provider. */
int migration_apply(struct migration *m);
/* Returns ERR_EXISTS if there was an obstacle. */
int migration_end(const struct migration *m, const char *flag);
/* Removes the lines of the proxy's start script that begin with `prefix`. */
void script_lines_remove(struct arena *arena, Spec *spec, const char *prefix);

/* ---- conversion.c ---- */

/* Adds a file that publishes the single proxy's ports with `mode: host`. Call it before example_read. */
int conversion_ports_add(struct example *e);
/* Edits a copy of the single proxy's specification for the first update. */
void conversion_begin(struct migration *m, bool has_hosts);
bool conversion_is_complete(const Spec *spec);
void conversion_warn_if_unfinished(const Spec *spec);
/* Edits a copy of the specification of a partly converted proxy for the next update. */
void conversion_continue(struct arena *arena, const Spec *example, Spec *spec);
/* Fills the absent settings with those of the single proxy. */
int conversion_acme_read(struct example *e, Conclave__Sites__Acme *acme);

/* ---- acme_storage.c ---- */

/* Reads the single proxy's acme.json, and stores its certificates in the cluster's state. It may be repeated. */
int acme_storage_import(struct example *e);

/* ---- hosts.c ---- */

/* Sets the proxy's hosts from --hosts, which may be NULL, and checks that at least one of them exists. */
int hosts_select(struct example *e, const Conclave__Admin__Status *status, const char *names, Spec *spec);

/* ---- address.c ---- */

struct address_settings {
    const char *address, *peers, *interface, *cloud, *hook;
    bool every_host; /* the proxy is, or is becoming, a global service with `mode: host` ports */
};

int address_settings_check(const struct address_settings *settings, struct err *err);
/* Reads the stack, unless there is nothing to deploy. It changes nothing in the cluster. */
int address_prepare(struct example *e, const struct address_settings *settings, bool *ret_deploys);
/* Waits until exactly one host holds the prepared address. */
int address_await(struct example *e);
/* Returns the current revision of the address's stack if the address works, or else 0. */
uint64_t address_working_revision(struct example *e);
/* Returns to that revision if this command's deployment has replaced it, and is still the latest one. */
void address_restore(struct example *e, uint64_t revision);

#endif
