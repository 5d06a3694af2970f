/* SPDX-License-Identifier: Apache-2.0
 * Prepares examples/floating-ip to run with the hosts' own programs. Its settings are environment variables, which
 * default to those of the deployed service. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "cli/cluster/status.h"
#include "cli/proxy/proxy.h"
#include "cli/service/stack_client.h"
#include "cli/term/interrupt.h"

#define AWAIT_MS   60000
#define SETTLED_MS 3000 /* Agents report once a second, so a second holder or a problem may appear late. */
#define POLL_MS    500

#define HOOK_SECRET   "floating-ip_hook"
#define ASSIGNED_FILE "floating-ip.assigned" /* in the sandbox of a copy whose hook has succeeded */

static const struct cloud {
    const char *name, *file, *hook, *secret, *credential_variable;
} clouds[] = {
    {"hetzner", "hetzner.yaml", "hooks/hetzner.sh", "floating-ip_hetzner", "HCLOUD_TOKEN"},
    {"openstack", "openstack.yaml", "hooks/openstack.sh", "floating-ip_openstack", "OS_APPLICATION_CREDENTIAL_SECRET"},
};

static const struct cloud *cloud_named(const char *name) {
    for (size_t i = 0; i < ARRAY_SIZE(clouds); i++)
        if (!strcmp(clouds[i].name, name)) return &clouds[i];
    return NULL;
}

int address_settings_check(const struct address_settings *s, struct err *err) {
    uint32_t number;
    if (s->address && (!ipv4_parse(s->address, strlen(s->address), &number) || !number || ipv4_is_loopback(number)))
        return err_set(err, ERR_INVALID, "invalid --address '%.60s': expected an IPv4 address such as 203.0.113.10",
                       s->address);
    if (s->cloud && !cloud_named(s->cloud))
        return err_set(err, ERR_INVALID, "unknown cloud '%.40s': use hetzner or openstack, or pass --hook", s->cloud);
    if (s->cloud && s->hook) return err_set(err, ERR_INVALID, "--cloud and --hook cannot be combined");
    if (!s->peers || !strcmp(s->peers, "all")) return 0;
    for (const char *peer = s->peers;; peer++) {
        size_t len = strcspn(peer, ",");
        if (!ipv4_parse(peer, len, &number))
            return err_set(err, ERR_INVALID, "invalid --peers: expected all, or IPv4 addresses separated by commas");
        peer += len;
        if (!*peer) return 0;
    }
}

/* ---- the deployed settings ---- */

static bool has_stored_secret(const struct example *e, const char *name) {
    for (size_t i = 0; e->stored && i < e->stored->n_secrets; i++)
        if (!strcmp(e->stored->secrets[i]->name, name)) return true;
    return false;
}

static const struct cloud *stored_cloud(const struct example *e) {
    for (size_t i = 0; i < ARRAY_SIZE(clouds); i++)
        if (has_stored_secret(e, clouds[i].secret)) return &clouds[i];
    return NULL;
}

static void setting_export(const struct example *e, const char *name, const char *given) {
    CHECK(setenv(name, given ? given : example_variable(e->stored, name), true) == 0);
}

/* Makes a secret external, so that the deployment uses the stored value. After a rollback, the latest version is the
 * one that did not work. */
static void secret_keep(struct example *e, const char *name) {
    struct stack_value **value = &e->project.stack.values;
    while (*value && strcmp((*value)->name, name) != 0)
        value = &(*value)->next;
    CHECK(*value);
    *value = (*value)->next;
    e->up.values.keeps_external = true;
}

/* ---- the new settings ---- */

static int peers_export(struct example *e, const char *given) {
    struct service_client *c = &e->client;
    const Conclave__Admin__Agents *agents = NULL;
    bool all = !*example_variable(e->stored, "FLOATING_PEERS") || *example_variable(e->stored, "FLOATING_PEERS_ALL");
    if (given) all = !strcmp(given, "all");
    int rc = service_get(c, API(list_agents, &agents, .limit = 100000));
    if (rc) return rc;
    char *list = arena_alloc(&c->arena, agents->n_agents * IPV4_TEXT_BYTES + 1), *end = list;
    const char *address = getenv("FLOATING_IP");
    CHECK(list && address);
    *list = '\0';
    for (size_t i = 0; i < agents->n_agents; i++) {
        const Conclave__Admin__Agent *agent = agents->agents[i];
        size_t len = strcspn(agent->http, ":");
        uint32_t number;
        if (!strcmp(agent->status, "gone") || !strcmp(agent->status, "forgotten")) continue;
        if (len == strlen(address) && !strncmp(agent->http, address, len))
            return err_set(&c->err, ERR_INVALID, "%s is the address of %.60s; choose an unused address", address,
                           agent->hostname);
        if (!all || agent->ephemeral) continue;
        if (!ipv4_parse(agent->http, len, &number))
            return err_set(&c->err, ERR_INVALID, "%.60s does not advertise an IPv4 address; pass --peers",
                           agent->hostname);
        end += snprintf(end, IPV4_TEXT_BYTES + 1, "%s" IPV4_FORMAT, end == list ? "" : ",", IPV4_PARTS(number));
    }
    setting_export(e, "FLOATING_PEERS_ALL", all ? "true" : "");
    setting_export(e, "FLOATING_PEERS", all ? list : given);
    return 0;
}

/* The shell may have the credential of an unrelated project, so only --cloud reads the environment. */
static int cloud_add(struct example *e, const struct cloud *cloud, bool from_environment) {
    static const char *const variables[] = {"HCLOUD_ENDPOINT", "OS_AUTH_URL", "OS_APPLICATION_CREDENTIAL_ID",
                                            "OS_REGION_NAME"};
    const char *credential = getenv(cloud->credential_variable);
    if (from_environment && (!credential || !*credential))
        return err_set(&e->client.err, ERR_INVALID, "--cloud %s requires a credential in the environment variable %s",
                       cloud->name, cloud->credential_variable);
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++)
        if (!from_environment || !getenv(variables[i])) setting_export(e, variables[i], NULL);
    if (!from_environment) setting_export(e, cloud->credential_variable, "see secret_keep");
    example_file_add(e, cloud->file);
    return 0;
}

static int stack_prepare(struct example *e, const struct address_settings *s) {
    const struct cloud *cloud = s->hook ? NULL : stored_cloud(e);
    struct compose_service *service = NULL;
    if (s->cloud) cloud = cloud_named(s->cloud);
    bool keeps_hook = !cloud && !s->hook && has_stored_secret(e, HOOK_SECRET);
    const char *hook = cloud ? example_path(e, cloud->hook) : s->hook;
    if (keeps_hook) hook = example_path(e, "host.yaml"); /* any file, until secret_keep */
    if (!hook && *example_variable(e->stored, "FLOATING_HOOK"))
        return err_set(&e->client.err, ERR_INVALID, "the deployed address has a custom hook; pass it with --hook");
    setting_export(e, "FLOATING_IP", s->address);
    setting_export(e, "FLOATING_INTERFACE", s->interface);
    setting_export(e, "FLOATING_EVERY_HOST", s->every_host ? "true" : "");
    setting_export(e, "FLOATING_ROUTER_ID", NULL);
    setting_export(e, "PROXY_PORT", NULL);
    example_file_add(e, "host.yaml");
    int rc = peers_export(e, s->peers);
    if (rc == 0 && cloud) rc = cloud_add(e, cloud, s->cloud != NULL);
    if (rc == 0 && hook) rc = example_path_export(e, "FLOATING_HOOK_FILE", hook);
    if (hook) example_file_add(e, "host-hook.yaml");
    if (rc == 0) rc = example_read(e, &service);
    if (rc) return rc;
    if (cloud && !s->cloud) secret_keep(e, cloud->secret);
    if (keeps_hook) secret_keep(e, HOOK_SECRET);
    if (e->stored) {
        service->spec->constraints = e->stored->constraints;
        service->spec->n_constraints = e->stored->n_constraints;
    }
    return 0;
}

int address_prepare(struct example *e, const struct address_settings *s, bool *ret_deploys) {
    bool has_options = s->peers || s->interface || s->cloud || s->hook;
    bool moves = s->address && strcmp(s->address, example_variable(e->stored, "FLOATING_IP")) != 0;
    bool converts = s->every_host != !strcmp(example_variable(e->stored, "FLOATING_EVERY_HOST"), "true");
    *ret_deploys = false;
    CHECK(unsetenv("FLOATING_HOOK_FILE") == 0); /* From here on, it is set only if a hook is deployed. */
    if (!s->address && !e->stored) {
        if (!has_options) return 0;
        return err_set(&e->client.err, ERR_INVALID, "--cloud, --hook, --interface and --peers require --address");
    }
    if (!s->address && !has_options && e->before->services[0]->stopped) {
        if (converts)
            service_warn("the floating IP is stopped and is set up for another kind of proxy; to start it, run "
                         "conclave proxy up --address %s",
                         example_variable(e->stored, "FLOATING_IP"));
        return 0;
    }
    *ret_deploys = true;
    /* A deployment with an image works without programs on the hosts, so it is replaced only to change a setting. */
    e->up.no_recreate = e->stored && e->stored->image && !has_options && !moves && !converts;
    if (!e->up.no_recreate) return stack_prepare(e, s);
    setting_export(e, "FLOATING_IP", NULL);
    example_file_add(e, "host.yaml");
    return example_read(e, &(struct compose_service *){NULL});
}

/* ---- the result ---- */

static const Conclave__Admin__FloatingIp *reported(const Conclave__Admin__Status *status, const char *address) {
    for (size_t i = 0; status && i < status->n_floating_ips; i++)
        if (!strcmp(status->floating_ips[i]->address, address)) return status->floating_ips[i];
    return NULL;
}

/* A host holds the address before it calls the hook, and reports a failure only after several attempts. */
static bool hook_has_succeeded(struct service_client *c, const char *holder) {
    ServiceView *view = NULL;
    if (service_look(c, ADDRESS_SERVICE, &c->arena, &view) || !view) return false;
    for (size_t i = 0; i < view->n_copies; i++) {
        const Conclave__Catalog__Copy *copy = view->copies[i];
        if (!copy->task || !copy->host || copy->old || strcmp(copy->host, holder) != 0) continue;
        const struct api_call *call = API(download_file, NULL, .framework = view->services[0]->framework,
                                          .task = copy->task, .path = ASSIGNED_FILE);
        if (service_get(c, call) == 0) return true;
    }
    return false;
}

int address_await(struct example *e) {
    struct service_client *c = &e->client;
    const char *address = getenv("FLOATING_IP");
    const Conclave__Admin__FloatingIp *ip = NULL;
    uint64_t begun_ms = clock_mono_ms(), unsettled_ms = begun_ms;
    CHECK(address);
    for (; clock_mono_ms() < begun_ms + AWAIT_MS; interrupt_sleep_ms(POLL_MS)) {
        if (interrupted()) return EXIT_INTERRUPTED;
        const Conclave__Admin__Status *status = status_gather(&c->o, 3000, &c->arena, &c->err);
        bool is_current = clock_mono_ms() >= begun_ms + SETTLED_MS;
        ip = reported(status, address);
        if (is_current && !ip && status && status->leader && status->level < 5) {
            service_warn("the cluster is too old to report who holds %s; see conclave upgrade check", address);
            return 0;
        }
        if (is_current && ip && ip->problem)
            return err_set(&c->err, ERR_IO, "floating IP %s does not work: %s", address, ip->problem);
        if (!ip || ip->n_holders != 1) {
            unsettled_ms = clock_mono_ms();
        } else if (clock_mono_ms() >= unsettled_ms + SETTLED_MS &&
                   (!getenv("FLOATING_HOOK_FILE") || hook_has_succeeded(c, ip->holders[0]))) {
            service_say(c, "%s is held by %s", address, ip->holders[0]);
            return 0;
        }
    }
    if (ip && ip->n_holders == 1 && getenv("FLOATING_HOOK_FILE"))
        return err_set(&c->err, ERR_IO, "the hook of floating IP %s has not succeeded on %.60s; see conclave logs %s",
                       address, ip->holders[0], ADDRESS_SERVICE);
    return err_set(&c->err, ERR_IO, "%s floating IP %s; see conclave proxy status",
                   ip && ip->n_holders > 1 ? "several hosts hold" : "no host holds", address);
}

/* Returns NULL if the cluster keeps no revisions. */
static const RevisionRow *latest_revision(struct example *e) {
    struct service_client *c = &e->client;
    StackHistory *history = NULL;
    const struct err before = c->err;
    int rc = stack_history_get(&(struct stack_ref){c, c->stack, c->role}, &c->arena, &history);
    c->err = before;
    return rc ? NULL : history->revisions[0];
}

uint64_t address_working_revision(struct example *e) {
    struct service_client *c = &e->client;
    struct err ignored = {0};
    const RevisionRow *latest = e->stored ? latest_revision(e) : NULL;
    if (!latest || strcmp(latest->status, "deployed") != 0) return 0;
    const Conclave__Admin__FloatingIp *ip =
        reported(status_gather(&c->o, 3000, &c->arena, &ignored), example_variable(e->stored, "FLOATING_IP"));
    return ip && ip->n_holders == 1 && !ip->problem ? latest->revision : 0;
}

void address_restore(struct example *e, uint64_t revision) {
    struct service_client *c = &e->client;
    const RevisionRow *latest = latest_revision(e);
    if (!latest || latest->revision == revision || latest->ticket != e->up.deployment.ticket) return;
    stack_report("the new settings of the floating IP do not work; restoring the previous ones");
    (void)stack_roll_back(&(struct stack_ref){c, c->stack, c->role}, revision);
}
