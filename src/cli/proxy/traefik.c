/* SPDX-License-Identifier: Apache-2.0
 * Prepares examples/proxy. A deployed proxy keeps its specification, which its user may have edited. Without --update
 * or --every-host, it receives only the given settings, the current CA and failover. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/files/whole_file.h"
#include "cli/access/user.h"
#include "cli/client/connection.h"
#include "cli/cluster/survey.h"
#include "cli/proxy/proxy.h"
#include "cli/service/secret_client.h"
#include "cli/service/stack_client.h"
#include "conclave/point_api.pb-c.h"
#include "net/address.h"
#include "services/spec/authority.h"
#include "services/spec/spec_failover.h"
#include "services/spec/spec_secrets.h"

#define FILE_PROVIDER_LEVEL 6
#define ACME_CA_BYTES_MAX   131072

static Conclave__Services__SecretUse *acme_ca_of(const Spec *spec) {
    for (size_t i = 0; i < spec->n_configs; i++)
        if (spec->configs[i]->target && !strcmp(spec->configs[i]->target, ACME_CA_TARGET)) return spec->configs[i];
    return NULL;
}

static void resolver_configure(struct arena *arena, const struct traefik_settings *settings, const Spec *example,
                               Spec *spec) {
    if (settings->acme_server) variable_set(arena, spec, RESOLVER_VARIABLE("CASERVER"), settings->acme_server);
    if (settings->acme_email) variable_set(arena, spec, RESOLVER_VARIABLE("EMAIL"), settings->acme_email);
    if (!settings->acme_ca) return;
    variable_set(arena, spec, ACME_CA_VARIABLE, ACME_CA_TARGET);
    if (acme_ca_of(spec)) return;
    spec->configs = pointers_grow(arena, spec->configs, spec->n_configs);
    spec->configs[spec->n_configs++] = acme_ca_of(example);
}

/* The example assumes the default port of the API. */
static void endpoint_set(struct service_client *c, const Conclave__Admin__Status *status, Spec *spec) {
    struct address leader;
    char url[100];
    if (!status->leader || !status->leader->http || address_parse(status->leader->http, 0, 0, &leader, NULL)) return;
    const char *example = example_variable(spec, ENDPOINT_VARIABLE), *port = strrchr(example, ':');
    CHECK(port);
    (void)snprintf(url, sizeof url, "%.*s:%u%s", (int)(port - example), example, leader.port,
                   port + strcspn(port, "/"));
    variable_set(&c->arena, spec, ENDPOINT_VARIABLE, url);
}

/* Omits the secrets, which may not exist yet. */
static int dry_run(struct example *e, struct compose_service put, const Spec *spec) {
    struct service_client *c = &e->client;
    Spec trial = *spec;
    trial.n_secrets = trial.n_configs = 0;
    put.spec = &trial;
    const struct service_change change = {CHANGE_PUT, e->before, &put, c->stack, .dry_run = true, .checked = true};
    uint64_t version;
    return service_send(c, &change, &version);
}

/* Failover is impossible if the masters reject the service with it, but accept the service without it. */
static int failover_enable(struct example *e, const Spec *example, const struct compose_service *service) {
    Spec wanted = *service->spec;
    wanted.failover = example->failover;
    wanted.replicated = example->replicated;
    wanted.n_replicated = example->n_replicated;
    int rc = dry_run(e, *service, &wanted);
    if (rc == 0) *service->spec = wanted;
    if (rc != ERR_EXISTS && rc != ERR_INVALID) return rc;
    const struct err obstacle = e->client.err;
    e->client.err = (struct err){0};
    rc = dry_run(e, *service, service->spec);
    if (rc) return rc;
    service_warn("the proxy will not survive the loss of its machine: %s, then run conclave proxy up again",
                 obstacle.text);
    return 0;
}

static int token_create(struct service_client *c, const Conclave__Admin__Principals *users) {
    Conclave__Secrets__Secrets *found = NULL;
    Conclave__Secrets__Changed *changed = NULL;
    char token[CREDENTIAL_SECRET_BYTES];
    int rc = secrets_get(c, "*", PROXY_TOKEN_SECRET, &found);
    if (rc == 0 && found->n_secrets) return 0;
    if (rc && rc != ERR_NOT_FOUND) return rc;
    if (!users->n_principals)
        return err_set(&c->err, ERR_EXISTS,
                       "the proxy requires a user, and the first user disables anonymous access; add an administrator "
                       "first with conclave user add NAME admin");
    for (size_t i = 0; i < users->n_principals; i++)
        if (!strcmp(users->principals[i]->name, PROXY_USER))
            return err_set(&c->err, ERR_EXISTS,
                           "user " PROXY_USER " already exists, but its token is not stored; to replace the token, run "
                           "conclave user token " PROXY_USER " | conclave secret set " PROXY_TOKEN_SECRET);
    if (user_create(&c->o, PROXY_USER, "framework", "view", token, &c->err)) return c->err.code;
    Conclave__Secrets__Put put = CONCLAVE__SECRETS__PUT__INIT;
    put.text = token;
    rc = secret_send(c, "*", PROXY_TOKEN_SECRET, &put, false, &changed);
    if (rc == 0) service_say(c, "created user " PROXY_USER " and secret " PROXY_TOKEN_SECRET);
    return rc;
}

/* Without the user's directory, a deployment would take these files for deleted. */
static bool has_shipped_directory(const Spec *spec) {
    for (size_t i = 0; i < spec->n_configs; i++)
        if (spec->configs[i]->seed) return true;
    return false;
}

static bool mounts_volumes_of(const Spec *spec, const Spec *example) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (!strcmp(spec->volumes[i], example->volumes[0])) return true;
    return false;
}

/* A deployment takes the newest version of each secret and config that it does not upload itself. */
static int values_check(struct example *e, const Spec *spec) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        if (stack_value_find(&e->project.stack, use->name)) continue;
        int rc = owner_check_secret(&e->owner, use->name, e->stored ? use->version : 0);
        if (rc) return rc;
    }
    return 0;
}

/* x-backup settings have no author, and outlive their volume. A new proxy in a shared role starts without any, as its
 * file does. Masters below feature level 5 have no such settings. */
static int backup_settings_reset(struct example *e) {
    struct service_client *c = &e->client;
    const Conclave__PointApi__Protections *stored = NULL;
    if (e->owner.adopts || !owner_role_is_shared(&e->owner)) return 0;
    int rc = service_get(c, API(list_volume_protections, &stored, .role = "*"));
    if (rc) return rc == ERR_NOT_FOUND || revisions_unsupported(c) ? 0 : rc;
    for (size_t i = 0; rc == 0 && i < stored->n_protections; i++) {
        const Conclave__PointApi__Protection *setting = stored->protections[i];
        Conclave__PointApi__Protection cleared = CONCLAVE__POINT_API__PROTECTION__INIT, *list = &cleared;
        Conclave__PointApi__Protections body = CONCLAVE__POINT_API__PROTECTIONS__INIT;
        bool is_default = !*setting->volume && setting->stack && !strcmp(setting->stack, c->stack);
        if (!is_default && strcmp(setting->volume, PROXY_VOLUME) != 0) continue;
        cleared.volume = setting->volume;
        body.protections = &list;
        body.n_protections = 1;
        rc =
            service_post(c, API_BODY(set_volume_protections, &body, NULL, .role = "*", .source = setting->stack), NULL);
        if (rc == 0) service_say(c, "removed an earlier x-backup setting for " PROXY_VOLUME);
    }
    return rc;
}

static bool converts(const struct example *e, const struct traefik_settings *settings) {
    return settings->every_host && e->stored && spec_proxy_delivery(e->stored) != PROXY_GETS_CERTIFICATES;
}

bool traefik_is_every_host(const struct example *e, const struct traefik_settings *settings) {
    return settings->every_host || (e->stored && spec_proxy_delivery(e->stored) == PROXY_GETS_CERTIFICATES);
}

static bool changes_spec(const struct example *e, const struct traefik_settings *s) {
    bool configures_resolver = !traefik_is_every_host(e, s) && (s->acme_server || s->acme_ca || s->acme_email);
    return s->image || s->hosts || s->trust.count || s->update || configures_resolver || converts(e, s);
}

/* Replaces the example's specification with the deployed one, and migrates that if the flags ask for it. */
static int spec_adopt(struct example *e, const struct traefik_settings *settings, const Spec *example,
                      struct compose_service *service) {
    struct migration migration = {.e = e, .example = example, .spec = service->spec};
    e->up.no_recreate = has_shipped_directory(e->stored);
    if (e->up.no_recreate && changes_spec(e, settings))
        return err_set(&e->client.err, ERR_EXISTS,
                       "the proxy mounts a directory from its Compose project; change it with conclave up instead");
    *service->spec = *e->stored;
    service->has_count = service->restart_implied = false;
    int rc = settings->update || converts(e, settings) ? migration_apply(&migration) : 0;
    if (rc == 0 && converts(e, settings)) conversion_begin(&migration, settings->hosts != NULL);
    if (rc == 0) rc = migration_end(&migration, converts(e, settings) ? "--every-host" : "--update");
    if (rc == 0 && settings->update && !settings->image) image_update(e, example, service->spec);
    return rc || e->up.no_recreate ? rc : values_check(e, service->spec);
}

static int single_adopt(struct example *e, const struct traefik_settings *settings, struct compose_service *service) {
    struct service_client *c = &e->client;
    const Spec example = *service->spec;
    if (settings->no_failover && spec_has_failover(e->stored))
        return err_set(&c->err, ERR_EXISTS,
                       "the proxy already has failover; to turn it off, deploy examples/proxy with no-failover.yaml");
    int rc = spec_adopt(e, settings, &example, service);
    if (rc == 0) rc = settings_apply(e, settings, service->spec);
    if (rc == 0) resolver_configure(&c->arena, settings, &example, service->spec);
    if (rc || settings->no_failover || spec_has_failover(e->stored)) return rc;
    bool has_own_storage =
        e->up.no_recreate || e->stored->n_replicated || e->stored->n_storage || !mounts_volumes_of(e->stored, &example);
    if (!has_own_storage && e->before->services[0]->count <= 1) return failover_enable(e, &example, service);
    service_note(c, "the proxy has custom volumes or several copies, so x-failover was not added");
    return 0;
}

int traefik_certificates_retry(struct example *e) {
    static struct survey survey;
    struct service_client *c = &e->client;
    struct awaited awaited = {.name = PROXY_SERVICE};
    ServiceView *view = NULL;
    bool missing = false;
    int rc = survey_sites(&c->o, &survey, &c->err);
    for (size_t i = 0; i < survey.site_count; i++)
        missing |= survey.sites[i].response.certificate == SITE_CERT_WRONG_NAME;
    survey_done(&survey);
    if (rc == 0 && missing) rc = service_look(c, PROXY_SERVICE, &c->arena, &view);
    if (rc || !view) return rc;
    service_say(c, "restarting the proxy to request the missing certificates");
    c->deployment = NULL;
    c->ticket = 0;
    rc = service_send(c, &(struct service_change){CHANGE_RESTART, view, .keep_build = true}, &awaited.version);
    return rc ? rc : service_wait(c, &e->up.waiting, &awaited, 1);
}

static int single_prepare(struct example *e, const struct traefik_settings *settings,
                          const Conclave__Admin__Status *status, const Conclave__Admin__Principals *users) {
    struct service_client *c = &e->client;
    struct compose_service *service = NULL;
    const bool polls = status->level < FILE_PROVIDER_LEVEL;
    if (settings->hosts || settings->acme_order_limit)
        return err_set(&c->err, ERR_INVALID, "--hosts and --acme-order-limit require --every-host");
    example_file_add(e, "compose.yaml");
    if (polls) example_file_add(e, "polling.yaml");
    if (settings->acme_ca) {
        if (example_path_export(e, "ACME_CA_FILE", settings->acme_ca)) return c->err.code;
        example_file_add(e, "acme-ca.yaml");
    }
    int rc = example_read(e, &service);
    if (rc) return rc;
    if (polls && (settings->update || !e->stored))
        service_note(c, "the proxy polls the masters, because the cluster is below feature level 6; after the upgrade, "
                        "run conclave proxy up --update");
    if (e->stored) return single_adopt(e, settings, service);
    const Spec example = *service->spec;
    service->spec->failover = NULL;
    service->spec->n_replicated = 0;
    resolver_configure(&c->arena, settings, &example, service->spec);
    if (polls) endpoint_set(c, status, service->spec);
    rc = values_check(e, service->spec);
    if (rc == 0) rc = settings_apply(e, settings, service->spec);
    if (rc == 0) rc = owner_check_volume(&e->owner, PROXY_VOLUME);
    if (rc == 0)
        rc = settings->no_failover ? dry_run(e, *service, service->spec) : failover_enable(e, &example, service);
    if (rc == 0) rc = backup_settings_reset(e);
    return rc ? rc : token_create(c, users);
}

/* ---- the proxy on every host ---- */

static int acme_settings_store(struct example *e, const struct traefik_settings *settings) {
    struct service_client *c = &e->client;
    Conclave__Sites__Acme acme = CONCLAVE__SITES__ACME__INIT;
    acme.server = (char *)settings->acme_server;
    acme.email = (char *)settings->acme_email;
    acme.has_order_limit = settings->acme_order_limit > 0;
    acme.order_limit = (uint32_t)settings->acme_order_limit;
    if (settings->acme_ca) {
        acme.ca = arena_alloc(&c->arena, ACME_CA_BYTES_MAX);
        CHECK(acme.ca);
        if (whole_file_read(settings->acme_ca, acme.ca, ACME_CA_BYTES_MAX, &c->err)) return c->err.code;
    }
    if (converts(e, settings) && conversion_acme_read(e, &acme)) return c->err.code;
    if (!acme.server && !acme.email && !acme.ca && !acme.has_order_limit) return 0;
    return service_post(c, API_BODY(set_acme_settings, &acme, NULL), NULL);
}

/* The single proxy serves until the deployment, and ignores what is stored before it. So the command can be interrupted
 * at any point, and repeated. */
static int every_host_prepare(struct example *e, const struct traefik_settings *settings,
                              const Conclave__Admin__Status *status) {
    struct compose_service *service = NULL;
    if (status->level < FILE_PROVIDER_LEVEL)
        return err_set(&e->client.err, ERR_EXISTS,
                       "--every-host requires feature level 6, but the cluster is at level %u; upgrade all hosts, then "
                       "see conclave upgrade check",
                       status->level);
    CHECK(unsetenv("PROXY_HOSTS") == 0);
    example_file_add(e, "every-host.yaml");
    bool is_converting = settings->every_host && e->stored && !conversion_is_complete(e->stored);
    int rc = is_converting ? conversion_ports_add(e) : 0;
    if (rc == 0) rc = example_read(e, &service);
    if (rc) return rc;
    const Spec example = *service->spec;
    if (e->stored) rc = spec_adopt(e, settings, &example, service);
    if (rc == 0) rc = settings_apply(e, settings, service->spec);
    /* The update of an interrupted conversion must end before the next one begins. */
    if (rc == 0 && is_converting && !converts(e, settings) && !e->before->services[0]->deployment)
        conversion_continue(&e->client.arena, &example, service->spec);
    if (rc == 0 && (settings->hosts || !e->stored || converts(e, settings)))
        rc = hosts_select(e, status, settings->hosts, service->spec);
    if (rc == 0 && !e->up.no_recreate) rc = dry_run(e, *service, service->spec);
    if (rc == 0) rc = acme_settings_store(e, settings);
    return rc == 0 && converts(e, settings) ? acme_storage_import(e) : rc;
}

int traefik_prepare(struct example *e, const struct traefik_settings *settings) {
    struct service_client *c = &e->client;
    const Conclave__Admin__Principals *users = NULL;
    const Conclave__Admin__Status *status = NULL;
    if (service_get(c, API(list_users, &users))) return c->err.code;
    if (api_read(&c->o, API(get_status, &status), 15000, &c->arena, &c->err)) return c->err.code;
    if (!getenv("CONCLAVE_CA_PEM") && !connection_ca_pem())
        return err_set(&c->err, ERR_EXISTS,
                       "the proxy requires a cluster with TLS; create one with conclave init, or pass its CA "
                       "certificate with --ca");
    if (traefik_is_every_host(e, settings)) return every_host_prepare(e, settings, status);
    return single_prepare(e, settings, status, users);
}
